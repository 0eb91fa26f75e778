/* SPDX-License-Identifier: Apache-2.0 */
/* sql_rows.h - has the parts of the statements in sql.c that read and change
 * the rows of entities.  They refer to the requests `r` of those statements,
 * and to `done`, the ids whose records were written. */
#ifndef HTP_SQL_ROWS_H
#define HTP_SQL_ROWS_H

#include "addons/entity/base/row.h"
#include "base/os/error_message.h"

/* clang-format off */

/* The kinds of changes. */
#define PUT    "1"
#define DELETE "2"
#define CLEAR  "3"
_Static_assert(HTE_ROW_PUT == 1 && HTE_ROW_DELETE == 2 && HTE_ROW_CLEAR == 3,
               "the statements know the kinds");

/* One write deletes at most this many rows of a clearing. */
#define CLEARED_MAX "1000"

/* Keys are UTF-8.  So the first text is above all keys that begin with the
 * prefix, and the second is above the key but below all greater ones. */
#define ABOVE_PREFIX(prefix) prefix " || decode('ff', 'hex')"
#define ABOVE_KEY(key)       key " || decode('00', 'hex')"

/* If hardtack_row is missing beside hardtack_entity, the search_path may lead
 * to that of another installation.  This condition then fails with the error
 * of a missing table. */
#define HAS_OWN_ROWS                                                           \
    "    AND (SELECT (relnamespace::regnamespace || '.hardtack_row')"          \
    "        ::regclass IS NOT NULL"                                           \
    "      FROM pg_class WHERE oid = to_regclass('hardtack_entity'))"

/* Applies the changes of the requests that are done, so the record's fence
 * covers them.  A statement may change a row only once.  Therefore only the
 * latest change of each key counts, and none that the request's clearing covers.
 * The parts of a partitioned table repeat each ctid, so the deletion also
 * compares the tableoid.  IS TRUE keeps that from being planned as a join. */
#define ROWS_CHANGED                                                           \
    ", changes AS (SELECT type, id, place, (x->>0)::int AS kind,"              \
    "    decode(x->>1, 'hex') AS key, decode(x->>2, 'hex') AS data"            \
    "  FROM r, json_array_elements(of_rows::json) WITH ORDINALITY c(x, place)" \
    "  WHERE id IN (TABLE done)"                                               \
    "), clearings AS ("                                                        \
    "  SELECT type, id, kind, key, " ABOVE_PREFIX("key") " AS top"             \
    "  FROM changes WHERE kind = " CLEAR                                       \
    "), latest AS (SELECT DISTINCT ON (id, key) * FROM changes c"              \
    "  WHERE NOT EXISTS (SELECT FROM clearings"                                \
    "    WHERE id = c.id AND c.key >= key AND c.key < top)"                    \
    "  ORDER BY id, key, place DESC"                                           \
    "), put AS (INSERT INTO hardtack_row (type, id, key, data)"                \
    "  SELECT type, id, key, data FROM latest WHERE kind = " PUT               \
    "  ON CONFLICT (id, type, key) DO UPDATE SET data = EXCLUDED.data"         \
    "), doomed AS (SELECT id, kind, part, tuple FROM ("                        \
    "    TABLE clearings UNION ALL"                                            \
    "    SELECT type, id, kind, key, " ABOVE_KEY("key")                        \
    "    FROM latest WHERE kind = " DELETE ") c, LATERAL ("                    \
    "  SELECT tableoid AS part, ctid AS tuple FROM hardtack_row"               \
    "  WHERE id = c.id AND type = c.type AND key >= c.key AND key < c.top"     \
    "  ORDER BY key LIMIT " CLEARED_MAX ") w"                                  \
    "), gone AS (DELETE FROM hardtack_row"                                     \
    "  WHERE ctid = ANY (ARRAY(SELECT tuple FROM doomed))"                     \
    "    AND ((tableoid, ctid::text) IN ("                                     \
    "      SELECT part, tuple::text FROM doomed)) IS TRUE)"

/* The outcome 'clean' means 'done', and that no row of a clearing is left. */
#define ROWS_OUTCOMES                                                          \
    "SELECT n, NULL, CASE WHEN id IN ("                                        \
    "    SELECT id FROM doomed WHERE kind = " CLEAR                            \
    "    GROUP BY id HAVING count(*) = " CLEARED_MAX ") THEN 'done'"           \
    "  WHEN id IN (TABLE done) THEN 'clean'"                                   \
    "  WHEN n IN (SELECT n FROM fitting) THEN 'exists' ELSE 'denied' END"      \
    "  FROM r ORDER BY n"

/* Reads one row more than the limit, to learn whether further rows follow. */
#define ROWS_IN_ORDER(condition, order)                                        \
    "(SELECT key, data, lead(key) OVER k IS NOT NULL AS more,"                 \
    "    row_number() OVER k AS place,"                                        \
    "    sum(length(data)) OVER k - length(data) AS before"                    \
    "  FROM (SELECT key, data FROM hardtack_row"                               \
    "    WHERE id = r.id AND type = r.type AND " condition                     \
    "    ORDER BY " order " LIMIT r.number + 1) t"                             \
    "  WINDOW k AS (ORDER BY " order "))"

/* A request has the prefix as its data, the limit as its number, and one piece
 * if it reads in reverse.  greatest() and least() ignore a start of NULL. */
#define ROWS_START "decode(nullif(r.of_rows, ''), 'hex')"
#define ROWS_PAGES                                                             \
    "SELECT n, r.id, 'done', w.key, w.more::int::int8, w.data, 0::int8,"       \
    "  0::int8 FROM r LEFT JOIN LATERAL ("                                     \
    ROWS_IN_ORDER("r.pieces = 0 AND key < " ABOVE_PREFIX("r.data")             \
        " AND key >= greatest(r.data, " ABOVE_KEY(ROWS_START) ")", "key")      \
    "  UNION ALL "                                                             \
    ROWS_IN_ORDER("r.pieces = 1 AND key >= r.data AND key < least("            \
        ABOVE_PREFIX("r.data") ", " ROWS_START ")", "key DESC")                \
    "  ) w ON w.place <= r.number AND w.before < " HTI_TEXT_OF(HTE_PAGE_BYTES) \
    "  ORDER BY n, w.place"

/* clang-format on */

#endif /* HTP_SQL_ROWS_H */

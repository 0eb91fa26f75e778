/* SPDX-License-Identifier: Apache-2.0 */
#include "addons/postgres/sql.h"

#include <endian.h>
#include <hardtack/entity.h>
#include <stdlib.h>
#include <string.h>

#include "base/words.h"

#define DUE_MAX HTI_TEXT_OF(HT_ENTITY_DUE_MAX)

/* The plans are made once, perhaps while the tables are empty, and must still
 * use the indexes when they are large.  The fence needs READ COMMITTED, in
 * which a statement that has waited for a row sees its new token. */
static const char session[] =
    "SET statement_timeout = '5s';"
    "SET client_min_messages = error;"
    "SET default_transaction_isolation = 'read committed';"
    "SET plan_cache_mode = force_generic_plan;"
    "SET enable_seqscan = off;"
    "SET enable_bitmapscan = off;"
    "SET jit = off;"
    "SELECT set_config('synchronous_commit', 'on', false)"
    "  WHERE current_setting('synchronous_commit') = 'off'";

/* A user who may not create tables can use those that exist.  The lock is for
 * nodes that start at the same time. */
static const char tables[] =
    "DO $$ BEGIN"
    "  IF getdatabaseencoding() NOT IN ('UTF8', 'SQL_ASCII') THEN"
    "    RAISE 'the database does not store UTF-8';"
    "  END IF;"
    "  IF to_regclass('hardtack_piece') IS NULL THEN"
    "    PERFORM pg_advisory_xact_lock(hashtext('hardtack_entity'));"
    "    CREATE TABLE IF NOT EXISTS hardtack_shard ("
    "      type text, shard int, epoch text NOT NULL, token bigint NOT NULL,"
    "      PRIMARY KEY (type, shard));"
    "    CREATE TABLE IF NOT EXISTS hardtack_entity ("
    "      type text COLLATE \"C\", id text COLLATE \"C\", shard int NOT NULL,"
    "      number bigint NOT NULL, data bytea NOT NULL, due bigint NOT NULL,"
    "      PRIMARY KEY (id, type));"
    "    CREATE INDEX IF NOT EXISTS hardtack_entity_due"
    "      ON hardtack_entity (type, shard, due) WHERE due > 0;"
    "    CREATE TABLE IF NOT EXISTS hardtack_piece ("
    "      type text COLLATE \"C\", id text COLLATE \"C\", piece bigint,"
    "      data bytea NOT NULL, PRIMARY KEY (id, type, piece),"
    "      FOREIGN KEY (id, type) REFERENCES hardtack_entity ON DELETE "
    "CASCADE);"
    "  END IF;"
    "END $$";

#define REQUESTS                                                               \
    "WITH r AS (SELECT * FROM unnest($1::text[], $2::int8[], $3::text[],"      \
    "    $4::int8[], $5::text[], $6::int8[], $7::bytea[], $8::int8[],"         \
    "    $9::int8[]) WITH ORDINALITY"                                          \
    "  r(type, shard, epoch, token, id, number, data, due, pieces, n))"

/* The requests whose token is valid, which it then stays until the commit. */
#define VALID                                                                  \
    ", valid AS ("                                                             \
    "  SELECT r.* FROM (TABLE r ORDER BY shard) r, LATERAL ("                  \
    "    SELECT FROM hardtack_shard"                                           \
    "    WHERE type = r.type AND shard = r.shard"                              \
    "      AND epoch = r.epoch AND token = r.token FOR SHARE) fence)"

#define WRITTEN                                                                \
    ", done AS ("                                                              \
    "  INSERT INTO hardtack_entity AS e (type, id, shard, number, data, due)"  \
    "  SELECT type, id, shard, number, data, due FROM valid ORDER BY id"       \
    "  ON CONFLICT (id, type) DO UPDATE"                                       \
    "    SET shard = EXCLUDED.shard, number = EXCLUDED.number,"                \
    "      data = EXCLUDED.data, due = EXCLUDED.due"                           \
    "    WHERE e.number < EXCLUDED.number"                                     \
    "  RETURNING id)"
#define UNWRITTEN                                                              \
    "SELECT n, n IN (SELECT n FROM valid) FROM r"                              \
    "  WHERE id NOT IN (TABLE done) ORDER BY n"

enum { BYTEA = 17, INT8 = 20, TEXT = 25 };
static const Oid types[HTP_COLUMNS] = {TEXT, INT8,  TEXT, INT8, TEXT,
                                       INT8, BYTEA, INT8, INT8};

/* Each row of a result begins with n, the place of its request.  The rest is
 * either a record or, for a request that was refused, whether it was done
 * before.  Rows of shards are locked in their order, against deadlocks.
 * All requests of a batch have the same type, $1[1]. */
enum { REFUSAL_FIELDS = 2, RECORD_FIELDS = 6 };
static const struct {
    const char *name, *text;
} statements[HTP_STATEMENTS] = {
    [HTP_OPEN] =
        {"open", REQUESTS
         ", done AS ("
         "  INSERT INTO hardtack_shard AS s (type, shard, epoch, token)"
         "  SELECT type, shard, epoch, token FROM r ORDER BY shard"
         "  ON CONFLICT (type, shard) DO UPDATE SET token = EXCLUDED.token"
         "    WHERE s.epoch = EXCLUDED.epoch AND s.token <= EXCLUDED.token"
         "  RETURNING shard)"
         "SELECT n, false FROM r WHERE shard NOT IN (TABLE done) ORDER BY n"},
    [HTP_READ] =
        {"read", REQUESTS
         "SELECT n, r.id, e.number, p.data, e.due, p.piece FROM r, LATERAL ("
         "  SELECT number, data, due FROM hardtack_entity"
         "  WHERE id = r.id AND type = r.type LIMIT 1) e, LATERAL ("
         "  SELECT e.data, 0::int8 AS piece UNION ALL"
         "  SELECT data, piece FROM hardtack_piece"
         "  WHERE id = r.id AND type = r.type) p ORDER BY n, p.piece"},
    [HTP_WRITE] = {"write", REQUESTS VALID WRITTEN UNWRITTEN},
    /* Apart, so that other writes do not pay for the delete. */
    [HTP_REPLACE] =
        {"replace", REQUESTS VALID WRITTEN
         ", cleared AS (DELETE FROM hardtack_piece"
         "  WHERE type = $1[1] AND id = ANY (ARRAY(TABLE done)))" UNWRITTEN},
    /* A late copy of a request must not set the due time again.  So that is set
     * only if the piece is new, which the insert sees also after a wait. */
    [HTP_APPEND] =
        {"append", REQUESTS VALID
         ", found AS ("
         "  SELECT v.*, e.number AS stored FROM (TABLE valid ORDER BY id) v,"
         "    LATERAL (SELECT number FROM hardtack_entity"
         "      WHERE id = v.id AND type = v.type FOR UPDATE) e"
         "), done AS ("
         "  INSERT INTO hardtack_piece (type, id, piece, data)"
         "  SELECT type, id, pieces, data FROM found WHERE stored = number"
         "  ON CONFLICT DO NOTHING RETURNING id"
         "), timed AS ("
         "  UPDATE hardtack_entity e"
         "  SET due = (SELECT due FROM found WHERE id = e.id)"
         "  WHERE type = $1[1] AND id = ANY (ARRAY(TABLE done)))"
         "SELECT n, n IN (SELECT n FROM found WHERE stored >= number) FROM r"
         "  WHERE id NOT IN (TABLE done) ORDER BY n"},
    [HTP_DUE] = {"due", REQUESTS
                 "SELECT n, e.*, 0::int8 FROM r, LATERAL ("
                 "  SELECT id, number, ''::bytea, due FROM hardtack_entity"
                 "  WHERE type = r.type AND shard = r.shard"
                 "    AND due > 0 AND due < r.due"
                 "  ORDER BY due LIMIT " DUE_MAX ") e ORDER BY n, e.due"},
};

const char *htp_sql_name(enum htp_statement statement)
{
    return statements[statement].name;
}

/* ---- connecting --------------------------------------------------------- */

/* Frees result. */
static bool has_worked(PGresult *result)
{
    ExecStatusType status = PQresultStatus(result);

    PQclear(result);
    return status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK;
}

/* conninfo overrides what stands before it.  A standby would return old
 * records. */
static PGconn *dial(const char *conninfo)
{
    const char *const options[][2] = {
        {"fallback_application_name", "hardtack"},
        {"connect_timeout", "5"},
        {"keepalives_idle", "10"},
        {"keepalives_interval", "2"},
        {"tcp_user_timeout", "10000"},
        {"dbname", conninfo},
        {"client_encoding", "UTF8"},
        {"target_session_attrs", "read-write"},
        {NULL, NULL},
    };
    enum { COUNT = sizeof(options) / sizeof(options[0]) };
    const char *names[COUNT], *values[COUNT];

    for (size_t i = 0; i < COUNT; i++) {
        names[i] = options[i][0];
        values[i] = options[i][1];
    }
    return PQconnectdbParams(names, values, true);
}

/* libpq would print it to stderr. */
static void ignore_notice(void *arg, const char *text)
{
    (void)arg;
    (void)text;
}

ht_err htp_sql_connect(const char *conninfo,
                       enum htp_statement statement,
                       PGconn **ret_conn)
{
    PGconn *conn = *ret_conn = dial(conninfo);

    (void)PQsetNoticeProcessor(conn, ignore_notice, NULL);
    if (PQstatus(conn) == CONNECTION_OK && has_worked(PQexec(conn, session)) &&
        has_worked(PQexec(conn, tables)) &&
        has_worked(
            PQprepare(conn, "hardtack", statements[statement].text, 0, NULL)) &&
        PQsetnonblocking(conn, true) == 0) {
        return HT_OK;
    }
    return PQstatus(conn) == CONNECTION_OK ? HT_ECONFIG : HT_ENOCONN;
}

/* ---- requests ----------------------------------------------------------- */

#define ARRAY_HEAD_BYTES 20

static char *put_u32(char *to, size_t value)
{
    uint32_t big = htobe32((uint32_t)value);

    return mempcpy(to, &big, sizeof(big));
}

/* Writes one column of all requests as an array, and returns its end. */
static char *put_array(char *to,
                       const ht_bytes *const *requests,
                       size_t count,
                       size_t column)
{
    to = put_u32(to, 1); /* dimensions */
    to = put_u32(to, 0); /* there is no NULL */
    to = put_u32(to, types[column]);
    to = put_u32(to, count);
    to = put_u32(to, 1); /* the first index */
    for (size_t i = 0; i < count; i++) {
        ht_bytes value = requests[i][column];

        to = put_u32(to, value.len);
        to = value.len > 0 ? mempcpy(to, value.data, value.len) : to;
    }
    return to;
}

static size_t size_of_arrays(const ht_bytes *const *requests, size_t count)
{
    size_t size = 0;

    for (size_t column = 0; column < HTP_COLUMNS; column++) {
        size += ARRAY_HEAD_BYTES;
        for (size_t i = 0; i < count; i++) {
            size += sizeof(uint32_t) + requests[i][column].len;
        }
    }
    return size;
}

ht_err htp_sql_send(PGconn *conn, const ht_bytes *const *requests, size_t count)
{
    enum { BINARY = 1 };
    char *arrays = malloc(size_of_arrays(requests, count)), *at = arrays;
    const char *values[HTP_COLUMNS];
    int lengths[HTP_COLUMNS], formats[HTP_COLUMNS], sent;

    if (arrays == NULL) {
        return HT_ENOMEM;
    }
    for (size_t column = 0; column < HTP_COLUMNS; column++) {
        values[column] = at;
        at = put_array(at, requests, count, column);
        lengths[column] = (int)(at - values[column]);
        formats[column] = BINARY;
    }
    sent = PQsendQueryPrepared(conn, "hardtack", HTP_COLUMNS, values, lengths,
                               formats, BINARY);
    free(arrays);
    return sent ? HT_OK : HT_ENOCONN;
}

/* ---- results ------------------------------------------------------------ */

static bool belongs_to(const PGresult *result, int row, size_t index)
{
    uint64_t n = htobe64(index + 1);

    return row < PQntuples(result) &&
           PQgetlength(result, row, 0) == sizeof(n) &&
           memcmp(PQgetvalue(result, row, 0), &n, sizeof(n)) == 0;
}

ht_err htp_sql_outcome(const PGresult *result,
                       size_t index,
                       int *row,
                       ht_args *records)
{
    if (PQnfields(result) == REFUSAL_FIELDS &&
        belongs_to(result, *row, index)) {
        return *PQgetvalue(result, (*row)++, 1) ? HT_EEXIST : HT_EDENIED;
    }
    for (; belongs_to(result, *row, index); ++*row) {
        for (int field = 1; field < RECORD_FIELDS; field++) {
            /* The id comes with the NUL that libpq puts after each value. */
            ht_args_bytes(records, PQgetvalue(result, *row, field),
                          (size_t)PQgetlength(result, *row, field) +
                              (field == 1));
        }
    }
    return records->err;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* log_sql.c - the SQL statements for the key-value store's log.
 * config/postgres.sql defines the same tables, and explains their columns. */
#include "addons/postgres/log_sql.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/store/kv/table/calls.h"

#define FORMAT  "1"
#define STEP    HTI_TEXT_OF(HTI_KV_TABLE_STEP_MS)
#define OLD     HTI_TEXT_OF(HTI_KV_TABLE_OLD_MS)
#define WALL_MS "(1000 * extract(epoch FROM clock_timestamp()))::int8"
/* The age of the last log entry in microseconds.  It can be negative if the
 * server's clock has been set back. */
#define AGE_US "(1e6 * date_part('epoch', clock_timestamp() - wall))::int8"

/* Finds the current version of the single row in hardtack_head quickly.  While
 * a long transaction is open, PostgreSQL keeps every version of an updated row,
 * and a lookup by key visits them all.  The index orders the versions by their
 * physical location, so a backward scan finds the newest one immediately. */
#define NEWEST " ORDER BY one DESC LIMIT 1"

/* ---- the tables ---------------------------------------------------------- */

static const char make[] =
    "DO $$ BEGIN"
    "  IF to_regclass('hardtack_head') IS NOT NULL THEN RETURN; END IF;"
    "  PERFORM pg_advisory_xact_lock(hashtext('hardtack_entity'));"
    "  CREATE TABLE IF NOT EXISTS hardtack_head ("
    "    one bool PRIMARY KEY DEFAULT true CHECK (one), format int NOT NULL,"
    "    identity bigint NOT NULL, created timestamptz NOT NULL,"
    "    cluster text, store text, n bigint NOT NULL, time_us bigint NOT NULL,"
    "    jump_ms bigint NOT NULL, wall timestamptz NOT NULL,"
    "    generation text NOT NULL) WITH (fillfactor = 10);"
    "  CREATE TABLE IF NOT EXISTS hardtack_log ("
    "    n bigint PRIMARY KEY, id bigint NOT NULL, time_ms bigint NOT NULL,"
    "    jump_ms bigint NOT NULL, entry bytea NOT NULL);"
    "  CREATE TABLE IF NOT EXISTS hardtack_snapshot ("
    "    one bool PRIMARY KEY DEFAULT true CHECK (one), n bigint NOT NULL,"
    "    id bigint NOT NULL, first bigint NOT NULL, state bytea NOT "
    "NULL);"
    "  ALTER TABLE hardtack_snapshot ALTER state SET STORAGE "
    "EXTERNAL;" HTP_NO_RIGHT "END $$";

/* Creates the store unless one exists, and returns a row if it did so.  If the
 * head row is missing but the other tables still have their rows, the inserts
 * into those tables fail, and nothing is created. */
static const char create[] =
    "WITH head AS ("
    "  INSERT INTO hardtack_head SELECT true, " FORMAT ","
    "    (random() * 2 ^ 52)::int8 + 1, now(), NULL, NULL, 0,"
    "    1000 * $1::text::int8, 0, now(), ''"
    "  WHERE NOT EXISTS (SELECT FROM hardtack_head)"
    "  ON CONFLICT DO NOTHING RETURNING identity"
    "), entry AS (INSERT INTO hardtack_log SELECT 0, identity, 0, 0, '' FROM "
    "head)"
    "INSERT INTO hardtack_snapshot SELECT true, 0, identity, 0, $2::bytea"
    "  FROM head RETURNING n";

static const char set_names_sql[] =
    "UPDATE hardtack_head SET cluster = $1, store = $2"
    "  WHERE store IS NULL";

enum { IDENTITY, VERSION, CLUSTER, STORE, PROCESS, FIELDS };
static const char inspect[] = "SELECT identity::text, format::text, cluster,"
                              "  store, pg_backend_pid()::text"
                              "  FROM hardtack_head" NEWEST;

/* ---- the calls ----------------------------------------------------------- */

/* Joins the head row as `h`, and checks the tables' identity and format and the
 * server's settings.  Every statement repeats these checks, because the answers
 * can change while a connection is open (see sql.c).  The statements name the
 * tables in the order in which pg_restore drops them, so that a restore does
 * not deadlock with us. */
#define FROM_CHECKED_HEAD                                                      \
    "(SELECT identity, format, created, n, wall, ctid AS version"              \
    "    FROM hardtack_head" NEWEST ") h"                                      \
    "  WHERE s.one AND h.identity = $1::text::int8 AND h.format <= " FORMAT    \
    "  AND current_setting('transaction_read_only') = 'off'"                   \
    "  AND current_setting('synchronous_commit') <> 'off'"
/* Defines `site`, a single row with the log's current position.  Its `anchor`
 * column says whether the log contains the caller's last applied entry, whose
 * number and id are $2 and $3.  The value is an enum hts_table_anchor. */
#define SITE                                                                   \
    "WITH site AS (SELECT h.n, h.version, s.n AS saved,"                       \
    "    CASE WHEN a.n IS NOT NULL THEN 0"                                     \
    "      WHEN $2::int8 < s.first THEN 1 ELSE 2 END::int8 AS anchor,"         \
    "    abs(" AGE_US ") / 1000 AS age_ms FROM hardtack_snapshot s"            \
    "  LEFT JOIN hardtack_log a ON a.n = $2 AND a.id = "                       \
    "$3::int8, " FROM_CHECKED_HEAD ")"
#define IF_ANCHORED "(SELECT anchor FROM site) = 0"
static_assert(HTI_KV_ANCHOR_TRIMMED == 1 && HTI_KV_ANCHOR_LOST == 2 &&
                  HTI_KV_JUMP_IF_OLD == 1 && HTI_KV_JUMP_NOW == 2,
              "the statements have these numbers");

/* Selects the head, followed by those of the next `count` entries that satisfy
 * `condition`.  The condition may refer to `total`, the cumulative size of the
 * rows up to and including the current entry.
 *
 * The result needs no sorting.  The server runs the branches of a UNION ALL in
 * order unless the plan is parallel, and a branch that reads `site` cannot be
 * run in parallel. */
#define ROWS(count, condition)                                                 \
    "SELECT n, saved, anchor, age_ms, ''::bytea FROM site"                     \
    "  UNION ALL SELECT n, id, time_ms, jump_ms, entry FROM ("                 \
    "    SELECT *, sum(60 + length(entry)) OVER (ORDER BY n) AS total"         \
    "    FROM hardtack_log WHERE n > $2 AND " IF_ANCHORED                      \
    "    ORDER BY n LIMIT " count ") l WHERE " condition
#define MANY_ROWS ROWS("1000", "total - length(entry) < 4194304")
/* Like MANY_ROWS, but for statements that lock rows, whose result must fit in
 * the server's 8 kB output buffer.  With a larger result, the server writes to
 * the socket before it commits.  A frozen or dead node could then block the
 * server while it still holds the locks. */
#define FEW_ROWS ROWS("100", "total <= 6000")

/* Computes the *generation*, a string that changes when the database may have
 * been rolled back.  Restoring a dump recreates or truncates the table, which
 * changes its file node.  Restoring the data files or failing over changes the
 * server's start time. */
#define GENERATION                                                             \
    "concat_ws(' ', pg_relation_filenode('hardtack_head'),"                    \
    "  extract(epoch FROM pg_postmaster_start_time()))"

/* Advances the head row and inserts the new entry.  The head row stays locked
 * until the commit, so entries become visible in order.  We read the clock for
 * `time_us` before we read it for `wall`, so that no interval is counted twice.
 *
 * An UPDATE cannot scan an index backwards, so it locates the row by ctid
 * instead.  It starts at the row version that the statement can see.  If other
 * appends have committed since then, it moves on to the version that we have
 * locked and rechecks its condition.  The condition therefore has to accept the
 * ctids of both versions. */
#define APPENDED                                                               \
    ", head AS (UPDATE hardtack_head SET n = n + 1,"                           \
    "    time_us = time_us + least(1000 * " STEP ", greatest(0, " AGE_US "))," \
    "    jump_ms = CASE WHEN generation <> " GENERATION " OR $5::int8 = 2"     \
    "      OR ($5 = 1 AND abs(" AGE_US ") > 1000 * " OLD ")"                   \
    "      THEN " WALL_MS " ELSE 0 END,"                                       \
    "    wall = clock_timestamp(), generation = " GENERATION                   \
    "  WHERE ctid = ANY (ARRAY(SELECT unnest(ARRAY[version, ("                 \
    "    SELECT ctid FROM hardtack_head" NEWEST " FOR NO KEY UPDATE)])"        \
    "    FROM site WHERE anchor = 0))"                                         \
    "  RETURNING n, time_us, jump_ms"                                          \
    "), added AS (INSERT INTO hardtack_log"                                    \
    "  SELECT n, $4::int8, time_us / 1000, jump_ms, $6::bytea FROM head"       \
    "  RETURNING n, id, time_ms, jump_ms, ''::bytea)"

/* Replaces the snapshot, and deletes the entries that precede the old snapshot.
 * If two nodes save at the same time, the second one does nothing. */
#define SAVED                                                                  \
    ", saved AS (UPDATE hardtack_snapshot"                                     \
    "  SET first = n, n = $2, id = $3, state = $4::bytea"                      \
    "  WHERE one AND n < $2 AND n = (SELECT saved FROM site)"                  \
    "    AND " IF_ANCHORED " RETURNING first"                                  \
    "), trimmed AS (DELETE FROM hardtack_log"                                  \
    "  WHERE n >= (SELECT first FROM hardtack_snapshot WHERE one)"             \
    "    AND n < (TABLE saved))"

enum { LOAD, POLL, APPEND, SAVE, STATEMENTS, PARAMETERS_MAX = 6 };
static const struct {
    const char *method;
    int count; /* number of parameters, including the identity ($1) */
    const char *text;
} statements[STATEMENTS] = {
    [LOAD] =
        {HTI_KV_TABLE_LOAD, 1,
         "SELECT s.n, s.id, (1000 * extract(epoch FROM h.created))::int8,"
         "  0::int8, s.state FROM hardtack_snapshot s, " FROM_CHECKED_HEAD},
    [POLL] = {HTI_KV_TABLE_POLL, 3, SITE MANY_ROWS},
    [APPEND] = {HTI_KV_TABLE_APPEND, 6,
                SITE APPENDED FEW_ROWS " UNION ALL TABLE added"},
    [SAVE] = {HTI_KV_TABLE_SAVE, 4, SITE SAVED FEW_ROWS},
};

/* Sends the statement with index `which`.  The arguments need no conversion,
 * because hardtack/args.h encodes a number in the same binary format as
 * PostgreSQL's int8. */
static void send_statement(struct htp_session *session,
                           unsigned which,
                           const char *identity,
                           const ht_bytes args[PARAMETERS_MAX])
{
    const char *values[PARAMETERS_MAX] = {identity};
    int lengths[PARAMETERS_MAX] = {}, formats[PARAMETERS_MAX] = {};

    for (int i = 1; i < statements[which].count; i++) {
        values[i] = args[i].data;
        lengths[i] = (int)args[i].len;
        formats[i] = 1;
    }
    htp_session_send(session,
                     &(struct htp_query){.text = statements[which].text,
                                         .number = which + 1,
                                         .count = statements[which].count,
                                         .values = values,
                                         .lengths = lengths,
                                         .formats = formats});
}

ht_err htp_log_send(struct htp_session *session,
                    const char *identity,
                    const char *method,
                    ht_bytes args)
{
    ht_reader reader = ht_reader_block(args.data, args.len);
    ht_bytes values[PARAMETERS_MAX] = {{0}};
    unsigned which = 0;

    while (strcmp(statements[which].method, method) != 0) {
        if (++which == STATEMENTS) {
            return HT_ENOVARIANT;
        }
    }
    for (int i = 1; i < statements[which].count; i++) {
        values[i] = ht_read_bytes(&reader);
    }
    if (ht_read_end(&reader) != HT_OK) {
        return HT_EARGS;
    }
    send_statement(session, which, identity, values);
    return HT_OK;
}

/* ---- preparing a new connection ------------------------------------------ */

static ht_err run(struct htp_session *session, const struct htp_query *query)
{
    htp_session_send(session, query);
    return htp_session_wait(session);
}

/* Test-runs every statement, to detect missing columns or privileges early.  We
 * pass the identity 0, which no store has, so the statements do nothing, but
 * the server still performs those checks. */
static ht_err try_statements(struct htp_session *session)
{
    static const char zero[8];
    ht_bytes args[PARAMETERS_MAX];

    for (size_t i = 0; i < PARAMETERS_MAX; i++) {
        args[i] = (ht_bytes){zero, sizeof(zero)};
    }
    for (unsigned i = 0; i < STATEMENTS && session->err == HT_OK; i++) {
        send_statement(session, i, "0", args);
        (void)!htp_session_wait(session);
    }
    return session->err;
}

/* Creates the tables and the store, leaving an existing store untouched.  Also
 * sets those fields of `site` that are used only when a node starts. */
static ht_err create_store(struct htp_session *session,
                           ht_bytes state,
                           uint64_t time_ms,
                           struct htp_site *site)
{
    char time_text[24];

    (void)snprintf(time_text, sizeof(time_text), "%" PRIu64, time_ms);
    if (run(session, &(struct htp_query){.text = make}) != HT_OK ||
        htp_tables_locate(session, "hardtack_head", site) != HT_OK ||
        try_statements(session) != HT_OK ||
        run(session, &(struct htp_query){
                         .text = create,
                         .count = 2,
                         .values = (const char *[]){time_text, state.data},
                         .lengths = (int[]){0, (int)state.len},
                         .formats = (int[]){0, 1}}) != HT_OK) {
        return session->err;
    }
    site->created = PQntuples(session->result) > 0;
    return HT_OK;
}

ht_err htp_log_import(struct htp_session *session,
                      ht_bytes state,
                      uint64_t time_ms,
                      struct htp_site *site)
{
    if (create_store(session, state, time_ms, site) == HT_OK &&
        !site->created) {
        return htp_session_fail(
            session, HT_EEXIST,
            "the database has a store; stop its nodes, and drop the tables "
            "hardtack_head, hardtack_log and hardtack_snapshot");
    }
    return session->err;
}

/* Checks the result of the `inspect` query.  Fails with HT_ECONFIG unless the
 * tables hold the expected store, in a format that we support. */
static ht_err check_head(struct htp_session *session,
                         const struct htp_log_names *names)
{
    const char *head[FIELDS];

    if (PQntuples(session->result) != 1 ||
        PQnfields(session->result) != FIELDS) {
        return htp_session_fail(session, HT_ECONFIG,
                                "the table hardtack_head has no store");
    }
    for (int i = 0; i < FIELDS; i++) {
        head[i] = PQgetvalue(session->result, 0, i);
    }
    if (strtoll(head[VERSION], NULL, 10) > strtoll(FORMAT, NULL, 10)) {
        return htp_session_fail(session, HT_ECONFIG,
                                "the store's tables have format version %s, "
                                "and this node reads version " FORMAT,
                                head[VERSION]);
    }
    if (names->identity[0] != '\0' &&
        strcmp(head[IDENTITY], names->identity) != 0) {
        return htp_session_fail(
            session, HT_ECONFIG,
            "the store's tables have the identity %s, and this node began "
            "with %s; check the database and the role's search_path",
            head[IDENTITY], names->identity);
    }
    if (strcmp(head[CLUSTER], names->cluster) != 0 ||
        strcmp(head[STORE], names->store) != 0) {
        return htp_session_fail(
            session, HT_ECONFIG,
            "the tables hold the store \"%s\" of the cluster \"%s\", and not "
            "the store \"%s\" of the cluster \"%s\"; give each store a "
            "database or a schema of its own",
            head[STORE], head[CLUSTER], names->store, names->cluster);
    }
    return HT_OK;
}

ht_err htp_log_prepare(struct htp_session *session,
                       const void *arg,
                       struct htp_site *ret_site)
{
    const struct htp_log_names *names = arg;
    const char *const values[] = {names->cluster, names->store};
    bool first = names->identity[0] == '\0';

    if (first &&
        (create_store(session, (ht_bytes){"", 0}, 0, ret_site) != HT_OK ||
         run(session, &(struct htp_query){.text = set_names_sql,
                                          .count = 2,
                                          .values = values}) != HT_OK)) {
        return session->err;
    }
    if (run(session, &(struct htp_query){.text = inspect}) != HT_OK ||
        check_head(session, names) != HT_OK) {
        return session->err;
    }
    (void)snprintf(ret_site->identity, sizeof(ret_site->identity), "%s",
                   PQgetvalue(session->result, 0, IDENTITY));
    ret_site->pooled =
        htp_is_pooled(session, PQgetvalue(session->result, 0, PROCESS));
    return first || ret_site->pooled ? HT_OK : htp_session_settle(session);
}

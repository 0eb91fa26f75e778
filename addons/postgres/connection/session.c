/* SPDX-License-Identifier: Apache-2.0 */
/* session.c - sends transactions through libpq without blocking, and converts
 * the server's errors to the outcomes that session.h lists. */
#include "addons/postgres/connection/session.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/data/bytes.h"
#include "base/os/clock.h"

enum { BINARY = 1 };

/* The fence needs READ COMMITTED, in which a statement that has waited for a
 * row sees its new token.  This setting ends with its transaction. */
static const char isolation[] = "SET transaction_isolation = 'read committed'";

/* $1 says whether the settings end with the transaction.  Warnings must be on,
 * because one of them says that a commit has not reached the standby.  Plans
 * may be made while the tables are empty, and must still use the indexes when
 * they are large. */
static const char settings[] =
    "SELECT set_config('statement_timeout', '5s', $1),"
    "  set_config('lock_timeout', $2, $1),"
    "  set_config('client_min_messages', 'warning', $1),"
    "  set_config('default_transaction_isolation', 'read committed', $1),"
    "  set_config('plan_cache_mode', 'force_generic_plan', $1),"
    "  set_config('enable_seqscan', 'off', $1),"
    "  set_config('enable_bitmapscan', 'off', $1),"
    "  set_config('jit', 'off', $1),"
    "  CASE current_setting('synchronous_commit')"
    "    WHEN 'off' THEN set_config('synchronous_commit', 'on', $1) END";

/* The server gives up a client whose machine is gone after 10 s, and not after
 * a quarter of an hour.  It sends keepalives in case it waits for the rest of a
 * transaction.  A server that lacks or reserves these settings is left alone.
 * Behind a pooler they would concern the pooler's socket, and not ours. */
static const char socket_settings[] =
    "SELECT set_config('tcp_user_timeout', '10s', false),"
    "  set_config('tcp_keepalives_idle', '10s', false),"
    "  set_config('tcp_keepalives_interval', '2s', false)";

/* ---- failures ------------------------------------------------------------ */

/* libpq writes a line for each host that it has tried.  The indented lines
 * between them only give general advice. */
static void join_lines(char why[HTP_WHY_BYTES], const char *text)
{
    size_t used = 0;

    why[0] = '\0';
    while (*text != '\0' && used < HTP_WHY_BYTES) {
        size_t len = strcspn(text, "\n");

        if (len > 0 && *text != '\t') {
            used += (size_t)snprintf(why + used, HTP_WHY_BYTES - used, "%s%.*s",
                                     used > 0 ? "; " : "", (int)len, text);
        }
        text += len + (text[len] == '\n');
    }
}

static void
note_failure(struct htp_session *session, ht_err err, const char *text)
{
    if (session->err == HT_OK || !session->running) {
        join_lines(session->why, text);
    }
    session->err = err;
}

ht_err htp_session_fail(struct htp_session *session,
                        ht_err err,
                        const char *format,
                        ...)
{
    char text[2 * HTP_WHY_BYTES];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    note_failure(session, err, text);
    session->running = false;
    return err;
}

static ht_err lose(struct htp_session *session)
{
    return htp_session_fail(session, HT_ENOCONN, "%s",
                            PQerrorMessage(session->conn));
}

/* The first entry that begins the SQLSTATE counts.  A trigger may raise any
 * code, so one that is not listed may be due to one row. */
static ht_err outcome_of(const char *state)
{
    static const struct {
        const char *start;
        ht_err err;
    } classes[] = {
        {"08", HT_ENOCONN},    /* the connection; a pooler's own errors */
        {"0A", HT_ECONFIG},    /* a feature is not supported */
        {"22", HT_EARGS},      /* a value */
        {"23", HT_EARGS},      /* a constraint */
        {"25", HT_ECONFIG},    /* the server is read-only */
        {"26", HT_ECONFIG},    /* a prepared statement is missing */
        {"3F", HT_ECONFIG},    /* a schema is missing */
        {"42501", HT_EFAILED}, /* a right, perhaps by a policy for rows */
        {"42", HT_ECONFIG},    /* a table or a column is missing */
        {"53100", HT_ENOSPC},  /* the disk is full */
        {"57P", HT_ENOCONN},   /* the server ends the session */
        {"P0", HT_EARGS},      /* a trigger's RAISE */
    };

    for (size_t i = 0; i < sizeof(classes) / sizeof(classes[0]); i++) {
        if (hti_begins(state, classes[i].start)) {
            return classes[i].err;
        }
    }
    return HT_EFAILED;
}

/* The detail is left out, because it may quote the state of an entity. */
static void take_error(struct htp_session *session, const PGresult *result)
{
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char *text = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);

    if (state == NULL || text == NULL) {
        (void)lose(session);
    } else if (session->err == HT_OK) {
        note_failure(session, outcome_of(state), text);
        session->lacks_access =
            strcmp(state, "42P01") == 0 || strcmp(state, "42501") == 0;
    }
}

/* If the wait for a synchronous standby is cancelled, the server warns and then
 * reports success.  The warning has no SQLSTATE of its own and its text may be
 * translated, so it is known by its source file.  Other warnings, such as those
 * of a trigger, must not fail a write. */
static void on_notice(void *arg, const PGresult *notice)
{
    struct htp_session *session = arg;
    const char *level =
        PQresultErrorField(notice, PG_DIAG_SEVERITY_NONLOCALIZED);
    const char *file = PQresultErrorField(notice, PG_DIAG_SOURCE_FILE);

    if (session->running && level != NULL && strcmp(level, "WARNING") == 0 &&
        (file == NULL || strcmp(file, "syncrep.c") == 0)) {
        note_failure(session, HT_EUNKNOWN, PQresultErrorMessage(notice));
    }
}

/* ---- a session's lifecycle ----------------------------------------------- */

ht_err htp_session_open(struct htp_session *session, PGconn *conn)
{
    session->conn = conn;
    (void)PQsetNoticeReceiver(conn, on_notice, session);
    return PQsetnonblocking(conn, true) == 0 && PQenterPipelineMode(conn)
               ? HT_OK
               : lose(session);
}

/* A session that was never opened may have no libpq to call. */
void htp_session_forget(struct htp_session *session)
{
    if (session->result != NULL) {
        PQclear(session->result);
    }
    session->result = NULL;
}

void htp_session_fini(struct htp_session *session)
{
    htp_session_forget(session);
    if (session->conn != NULL) {
        PQfinish(session->conn);
    }
    session->conn = NULL;
}

/* ---- sending ------------------------------------------------------------- */

static bool send_text(PGconn *conn, const struct htp_query *query)
{
    return PQsendQueryParams(conn, query->text, query->count, NULL,
                             query->values, query->lengths, query->formats,
                             BINARY);
}

static bool send_settings(struct htp_session *session, bool local)
{
    char lock_ms[16];
    const char *const values[] = {local ? "true" : "false", lock_ms};

    (void)snprintf(lock_ms, sizeof(lock_ms), "%u", session->lock_ms);
    return send_text(session->conn, &(struct htp_query){.text = isolation}) &&
           send_text(session->conn, &(struct htp_query){.text = settings,
                                                        .count = 2,
                                                        .values = values});
}

static bool send_prepared(struct htp_session *session,
                          const struct htp_query *query)
{
    char name[] = "hardtack_?";

    name[sizeof(name) - 2] = (char)('@' + query->number);
    session->preparing = (1u << query->number) & ~session->prepared;
    return (session->preparing == 0 ||
            PQsendPrepare(session->conn, name, query->text, 0, NULL)) &&
           PQsendQueryPrepared(session->conn, name, query->count, query->values,
                               query->lengths, query->formats, BINARY);
}

static bool send_query(struct htp_session *session,
                       const struct htp_query *query)
{
    if (session->settled && query->number != 0) {
        return send_prepared(session, query);
    }
    return (session->settled || send_settings(session, true)) &&
           send_text(session->conn, query);
}

static void flush(struct htp_session *session)
{
    int left = PQflush(session->conn);

    session->sending = left > 0;
    if (left < 0) {
        (void)lose(session);
    }
}

/* All that is queued before a Sync message is one transaction, which the server
 * commits at that message.  A pooler keeps it on one server process. */
static void begin(struct htp_session *session, bool queued)
{
    htp_session_forget(session);
    session->err = HT_OK;
    session->lacks_access = false;
    session->running = true;
    if (queued && PQpipelineSync(session->conn)) {
        flush(session);
    } else {
        (void)lose(session);
    }
}

void htp_session_send(struct htp_session *session,
                      const struct htp_query *query)
{
    begin(session, send_query(session, query));
}

/* The socket's settings have their own transaction, so that the server can
 * refuse them without undoing the others. */
ht_err htp_session_settle(struct htp_session *session)
{
    const struct htp_query query = {.text = socket_settings};
    ht_err err;

    begin(session, send_settings(session, false));
    if (htp_session_wait(session) != HT_OK) {
        return session->err;
    }
    begin(session, send_text(session->conn, &query));
    err = htp_session_wait(session);
    if (err != HT_ENOCONN && err != HT_ETIMEDOUT) {
        session->err = HT_OK;
        session->settled = true;
    }
    return session->err;
}

/* ---- receiving ----------------------------------------------------------- */

/* The rows come before the commit, which may still fail.  So a transaction ends
 * only with the answer to its Sync message. */
static void take_result(struct htp_session *session, PGresult *result)
{
    ExecStatusType status = PQresultStatus(result);

    if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) {
        session->prepared |= session->preparing;
        PQclear(session->result);
        session->result = result;
        return;
    }
    if (status == PGRES_PIPELINE_SYNC) {
        session->running = false;
    } else if (status != PGRES_PIPELINE_ABORTED) {
        take_error(session, result);
    }
    PQclear(result);
}

/* PQconsumeInput() reads once, and may leave the rest of a large TLS record in
 * OpenSSL.  The socket does not become readable for those bytes. */
static bool consume_input(PGconn *conn)
{
    const void *tls;

    do {
        if (!PQconsumeInput(conn)) {
            return false;
        }
        tls = PQsslStruct(conn, "OpenSSL");
    } while (tls != NULL && htp_libpq.tls_pending != NULL &&
             htp_libpq.tls_pending(tls) > 0);
    return true;
}

void htp_session_advance(struct htp_session *session)
{
    int nulls = 0; /* one ends each statement; two mean that nothing is left */

    if (!session->running) {
        session->err = HT_OK;
    }
    if (session->sending) {
        flush(session);
    }
    if (!consume_input(session->conn)) {
        (void)lose(session);
    }
    while (!PQisBusy(session->conn) && session->running && nulls < 2) {
        PGresult *result = PQgetResult(session->conn);

        nulls = result == NULL ? nulls + 1 : 0;
        if (result != NULL) {
            take_result(session, result);
        }
    }
}

bool htp_await(int fd, short events, int *left_ms)
{
    uint64_t began_ms = hti_monotonic_ms();

    if (*left_ms <= 0) {
        return false;
    }
    (void)poll(&(struct pollfd){.fd = fd, .events = events}, 1, *left_ms);
    *left_ms -= (int)(hti_monotonic_ms() - began_ms);
    return true;
}

ht_err htp_session_wait(struct htp_session *session)
{
    int left_ms = HTP_SILENCE_MS;

    while (session->running) {
        if (!htp_await(PQsocket(session->conn),
                       session->sending ? POLLIN | POLLOUT : POLLIN,
                       &left_ms)) {
            return htp_session_fail(session, HT_ETIMEDOUT, HTP_SILENCE_TEXT);
        }
        htp_session_advance(session);
    }
    return session->err;
}

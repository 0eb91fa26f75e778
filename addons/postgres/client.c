/* SPDX-License-Identifier: Apache-2.0 */
#include "addons/postgres/client.h"

#include <fcntl.h>
#include <hardtack/metrics.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <unistd.h>

#include "addons/postgres/sql.h"

#define PREFIX          "hardtack.postgres."
#define TYPE_MAX        64
#define QUEUE_BYTES_MAX (64u << 20)
#define BATCH_MAX       128
#define BATCH_BYTES     (1u << 20)
/* A server that is silent for so long has missed its own statement_timeout. */
#define SILENCE_MS 10000
#define PAUSE_MS   200 /* after a failure */

struct request {
    STAILQ_ENTRY(request) entry;
    ht_call call;
    size_t size;
    ht_bytes values[HTP_COLUMNS]; /* point into block */
    char block[];
};

/* A statement with its connection and its queue. */
struct lane {
    struct client *client;
    enum htp_statement statement;
    PGconn *conn; /* NULL: none */
    /* A copy of its descriptor.  libpq closes its own after an error, which
     * must not happen to one that is watched. */
    int fd;
    bool connecting;
    bool failing;      /* the log has said so */
    ht_timer_id timer; /* the batch's deadline, or the end of a pause */
    STAILQ_HEAD(, request) queue;
    size_t bytes;
    size_t running;   /* so many of the first requests are the batch */
    PGresult *result; /* of the batch, until its commit is certain */
};

struct client {
    ht_actor *self;
    struct lane lanes[HTP_STATEMENTS];
    _Atomic uint64_t requests, batches, failures, refused;
    char type[TYPE_MAX + 1];
    char conninfo[];
};

#define AT(field) offsetof(struct client, field)
static const ht_metric metrics[] = {
    {"hardtack_postgres_requests_total", "Requests sent to PostgreSQL.",
     HT_COUNTER, AT(requests), NULL},
    {"hardtack_postgres_statements_total",
     "Statements, each for a batch of requests.", HT_COUNTER, AT(batches),
     NULL},
    {"hardtack_postgres_failures_total",
     "Statements and connections that have failed.", HT_COUNTER, AT(failures),
     NULL},
    {"hardtack_postgres_refused_total",
     "Requests refused because too many waited.", HT_COUNTER, AT(refused),
     NULL},
};

static void go_on(struct lane *lane);

/* ---- answers and failures ----------------------------------------------- */

static void answer_first(struct lane *lane, ht_err err, const ht_args *records)
{
    struct request *request = STAILQ_FIRST(&lane->queue);
    ht_actor *self = lane->client->self;

    if (err == HT_OK) {
        (void)ht_reply_ok(self, request->call, records->data, records->len);
    } else {
        (void)ht_reply_error(self, request->call, err,
                             err == HT_EEXIST ? HTP_NOT_NEW : NULL);
    }
    STAILQ_REMOVE_HEAD(&lane->queue, entry);
    lane->bytes -= request->size;
    free(request);
}

static void end_batch(struct lane *lane)
{
    (void)ht_timer_cancel(lane->client->self, lane->timer);
    PQclear(lane->result);
    lane->timer.id = 0;
    lane->result = NULL;
    lane->running = 0;
}

/* Closes the connection, and fails all requests. */
static void hang_up(struct lane *lane)
{
    end_batch(lane);
    if (lane->fd >= 0) {
        (void)!ht_watch(lane->client->self, lane->fd, 0, NULL, NULL);
        (void)close(lane->fd);
    }
    PQfinish(lane->conn);
    lane->conn = NULL;
    lane->fd = -1;
    while (!STAILQ_EMPTY(&lane->queue)) {
        answer_first(lane, HT_EFAILED, NULL);
    }
}

static void
log_failure(ht_node *node, const char *type, ht_err err, const PGconn *conn)
{
    const char *words = conn != NULL ? PQerrorMessage(conn) : "";
    char line[400];

    snprintf(line, sizeof(line), "%.*s", (int)strcspn(words, "\n"), words);
    ht_node_log(node, HT_LOG_ERROR, "HT-POSTGRES-FAILED",
                "type=%s err=%s text=%s", type, ht_errname(err), line);
}

/* Does nothing for HT_OK. */
static void fail_if(struct lane *lane, ht_err err)
{
    struct client *client = lane->client;

    if (err == HT_OK) {
        return;
    }
    if (!lane->failing) {
        log_failure(ht_actor_node(client->self), client->type, err, lane->conn);
    }
    lane->failing = true;
    client->failures++;
    hang_up(lane);
    (void)!ht_timer_start(client->self, PAUSE_MS, 0, lane, &lane->timer);
}

static void answer_batch(struct lane *lane)
{
    int row = 0;

    if (lane->statement == HTP_OPEN && PQntuples(lane->result) > 0) {
        ht_node_log(ht_actor_node(lane->client->self), HT_LOG_WARN,
                    "HT-POSTGRES-DENIED", "type=%s shards=%d text=%s",
                    lane->client->type, PQntuples(lane->result),
                    "they have a newer owner, or belong to another store");
    }
    for (size_t i = 0; i < lane->running; i++) {
        ht_args records = HT_ARGS_INIT;

        answer_first(lane, htp_sql_outcome(lane->result, i, &row, &records),
                     &records);
        ht_args_fini(&records);
    }
    lane->failing = false;
    end_batch(lane);
}

/* ---- the connection ----------------------------------------------------- */

/* The rows come before the commit, which may still fail.  So they count only
 * when no further result follows. */
static ht_err receive(struct lane *lane)
{
    if (!PQconsumeInput(lane->conn)) {
        return HT_ENOCONN;
    }
    while (!PQisBusy(lane->conn) && lane->running > 0) {
        PGresult *result = PQgetResult(lane->conn);

        if (result == NULL && lane->result != NULL) {
            answer_batch(lane);
            break;
        }
        PQclear(lane->result);
        lane->result = result;
        if (PQresultStatus(result) != PGRES_TUPLES_OK) {
            return HT_EFAILED;
        }
    }
    return HT_OK;
}

static ht_err on_ready(ht_actor *self, int fd, int events, void *arg);

static ht_err flush(struct lane *lane)
{
    int left = PQflush(lane->conn);

    return left < 0 ? HT_ENOCONN
                    : ht_watch(lane->client->self, lane->fd,
                               left > 0 ? HT_READ | HT_WRITE : HT_READ,
                               on_ready, lane);
}

static ht_err on_ready(ht_actor *self, int fd, int events, void *arg)
{
    ht_err err = (events & HT_WRITE) != 0 ? flush(arg) : HT_OK;

    (void)self;
    (void)fd;
    fail_if(arg, err == HT_OK ? receive(arg) : err);
    go_on(arg);
    return HT_OK;
}

/* A job of the pool, which may outlive the actor. */
struct connecting {
    enum htp_statement statement;
    ht_err err;
    PGconn *conn;
    char conninfo[];
};

static void connect_in_pool(void *arg)
{
    struct connecting *job = arg;

    job->err = htp_sql_connect(job->conninfo, job->statement, &job->conn);
}

static void on_connected(ht_actor *self, void *arg)
{
    struct client *client = ht_state(self);
    struct connecting *job = arg;
    struct lane *lane = &client->lanes[job->statement];

    lane->connecting = false;
    lane->conn = job->conn;
    if (job->err == HT_OK) {
        lane->fd = fcntl(PQsocket(lane->conn), F_DUPFD_CLOEXEC, 0);
        job->err = lane->fd >= 0 ? HT_OK : HT_EIO;
    }
    fail_if(lane, job->err);
    free(job);
    go_on(lane);
}

static void drop_connecting(void *arg)
{
    struct connecting *job = arg;

    PQfinish(job->conn);
    free(job);
}

static ht_err begin_connecting(struct lane *lane)
{
    size_t size = strlen(lane->client->conninfo) + 1;
    struct connecting *job = calloc(1, sizeof(*job) + size);
    ht_err err;

    if (job == NULL) {
        return HT_ENOMEM;
    }
    job->statement = lane->statement;
    memcpy(job->conninfo, lane->client->conninfo, size);
    err = ht_block(lane->client->self, connect_in_pool, on_connected,
                   drop_connecting, job);
    if (err != HT_OK) {
        free(job);
    }
    lane->connecting = err == HT_OK;
    return err;
}

/* ---- batches ------------------------------------------------------------ */

static bool equal(ht_bytes a, ht_bytes b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

/* One statement cannot change a row twice. */
static bool
is_in(const ht_bytes *const *batch, size_t count, const ht_bytes *values)
{
    for (size_t i = 0; i < count; i++) {
        if (equal(batch[i][HTP_SHARD], values[HTP_SHARD]) &&
            equal(batch[i][HTP_ID], values[HTP_ID])) {
            return true;
        }
    }
    return false;
}

static ht_err begin_batch(struct lane *lane)
{
    const ht_bytes *batch[BATCH_MAX] = {NULL};
    const struct request *request;
    size_t count = 0, bytes = 0;
    ht_err err;

    STAILQ_FOREACH (request, &lane->queue, entry) {
        if (count == BATCH_MAX || bytes >= BATCH_BYTES ||
            is_in(batch, count, request->values)) {
            break;
        }
        batch[count++] = request->values;
        bytes += request->size;
    }
    lane->running = count;
    lane->client->requests += count;
    lane->client->batches++;
    err = ht_timer_start(lane->client->self, SILENCE_MS, 0, lane, &lane->timer);
    if (err == HT_OK) {
        err = htp_sql_send(lane->conn, batch, count);
    }
    return err == HT_OK ? flush(lane) : err;
}

static void go_on(struct lane *lane)
{
    if (!STAILQ_EMPTY(&lane->queue) && lane->timer.id == 0 &&
        !lane->connecting) {
        fail_if(lane, lane->conn != NULL ? begin_batch(lane)
                                         : begin_connecting(lane));
    }
}

/* ---- the actor ---------------------------------------------------------- */

static void enqueue(struct lane *lane, ht_bytes block, ht_call call)
{
    size_t size = sizeof(struct request) + block.len;
    struct request *request =
        lane->bytes + size <= QUEUE_BYTES_MAX ? malloc(size) : NULL;
    ht_reader reader;

    if (request == NULL) {
        lane->client->refused++;
        (void)ht_reply_error(lane->client->self, call, HT_EOVERLOAD, NULL);
        return;
    }
    request->call = call;
    request->size = size;
    memcpy(request->block, block.data, block.len);
    reader = ht_reader_block(request->block, block.len);
    for (size_t i = 0; i < HTP_COLUMNS; i++) {
        request->values[i] = ht_read_bytes(&reader);
    }
    STAILQ_INSERT_TAIL(&lane->queue, request, entry);
    lane->bytes += size;
    go_on(lane);
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct client *client = ht_state(self);

    if (ht_msg_args(msg).len == 0) {
        return HT_EARGS;
    }
    for (enum htp_statement i = 0; i < HTP_STATEMENTS; i++) {
        if (strcmp(ht_msg_variant(msg), htp_sql_name(i)) == 0) {
            enqueue(&client->lanes[i], ht_msg_args(msg), call);
            return HT_OK;
        }
    }
    return HT_ENOVARIANT;
}

static ht_err on_event(ht_actor *self, const ht_event *event)
{
    (void)self;
    if (event->kind == HT_EVENT_TIMER) {
        struct lane *lane = event->u.timer.arg;

        lane->timer.id = 0;
        fail_if(lane, lane->running > 0 ? HT_ETIMEDOUT : HT_OK);
        go_on(lane);
    }
    return HT_OK;
}

static ht_err init(ht_actor *self, void *arg)
{
    struct client *client = arg;

    client->self = self;
    for (enum htp_statement i = 0; i < HTP_STATEMENTS; i++) {
        client->lanes[i] =
            (struct lane){.client = client, .statement = i, .fd = -1};
        STAILQ_INIT(&client->lanes[i].queue);
    }
    return ht_metrics_add(ht_actor_node(self), metrics,
                          sizeof(metrics) / sizeof(metrics[0]), NULL, client);
}

static void terminate(ht_actor *self, const ht_exit *why)
{
    struct client *client = ht_state(self);

    (void)why;
    for (size_t i = 0; i < HTP_STATEMENTS; i++) {
        hang_up(&client->lanes[i]);
    }
    ht_metrics_remove(ht_actor_node(self), client);
    free(client);
}

static ht_err spawn(ht_node *node, const char *type, const char *conninfo)
{
    static const ht_behavior behavior = {.init = init,
                                         .handle = handle,
                                         .on_event = on_event,
                                         .terminate = terminate};
    struct client *client = calloc(1, sizeof(*client) + strlen(conninfo) + 1);
    char name[sizeof(PREFIX) + TYPE_MAX];
    const ht_actor_spec spec = {.name = name,
                                .behavior = &behavior,
                                .arg = client,
                                .local_only = true,
                                .mailbox_messages_max =
                                    QUEUE_BYTES_MAX / sizeof(struct request),
                                .mailbox_bytes_max = QUEUE_BYTES_MAX};
    ht_err err;

    if (client == NULL) {
        return HT_ENOMEM;
    }
    snprintf(name, sizeof(name), PREFIX "%s", type);
    snprintf(client->type, sizeof(client->type), "%s", type);
    memcpy(client->conninfo, conninfo, strlen(conninfo) + 1);
    err = ht_spawn(node, &spec, NULL);
    if (err != HT_OK) {
        free(client);
    }
    return err;
}

ht_err htp_client_start(ht_node *node, const char *type, const char *conninfo)
{
    PGconn *conn = NULL;
    ht_err err;

    if (strlen(type) > TYPE_MAX) {
        return HT_EINVAL;
    }
    err = htp_sql_connect(conninfo, HTP_WRITE, &conn);
    if (err != HT_OK) {
        log_failure(node, type, err, conn);
    }
    PQfinish(conn);
    return err == HT_OK ? spawn(node, type, conninfo) : err;
}

ht_ref htp_client_find(ht_node *node, const char *type)
{
    char name[sizeof(PREFIX) + TYPE_MAX];

    snprintf(name, sizeof(name), PREFIX "%s", type);
    return ht_whereis(node, name);
}

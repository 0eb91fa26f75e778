/* SPDX-License-Identifier: Apache-2.0 */
/* lane.c - implements lanes.  A lane queues requests to read or write entities,
 * sends them to PostgreSQL in batches on its own connection, and reconnects
 * after a failure.  lane.h describes the design. */
#include "addons/postgres/lane.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BATCH_MAX   128
#define BATCH_BYTES (1u << 20)
#define QUEUE_MS    10000 /* until a request that has not begun fails */
#define PAUSE_MS    200   /* after a connection has failed */
/* A batch waits longer for a lock than another node's commit usually takes. */
#define BATCH_LOCK_MS 200
#define ALONE_LOCK_MS 10
#define SUSPECT_MS    30000
#define QUIET_MS      1000  /* between two log lines of a lane */
#define REMIND_MS     60000 /* until a cause that lasts is logged again */

static void go_on(struct htp_lane *lane);

static uint64_t now_ms(const struct htp_client *client)
{
    return ht_now_ms(ht_actor_node(client->self));
}

static bool is_alone(const struct htp_lane *lane)
{
    return lane == &lane->client->lanes[HTP_ALONE];
}

/* FNV-1a, which goes on from an earlier hash. */
static uint32_t hash_of(uint32_t hash, ht_bytes bytes)
{
    for (size_t i = 0; i < bytes.len; i++) {
        hash = (hash ^ ((const uint8_t *)bytes.data)[i]) * 16777619u;
    }
    return hash;
}

/* ---- suspects ------------------------------------------------------------ */

static uint32_t row_of(const struct htp_request *request)
{
    return hash_of(hash_of(request->statement + 1, request->values[HTP_SHARD]),
                   request->values[HTP_ID]);
}

static void suspect(struct htp_client *client,
                    const struct htp_request *request)
{
    uint32_t hash = row_of(request);

    client->suspects_until_ms = now_ms(client) + SUSPECT_MS;
    client->suspects[hash % HTP_SUSPECTS] =
        (struct htp_suspect){hash, client->suspects_until_ms};
}

static void acquit(struct htp_client *client, const struct htp_request *request)
{
    uint32_t hash = row_of(request);

    if (client->suspects[hash % HTP_SUSPECTS].hash == hash) {
        client->suspects[hash % HTP_SUSPECTS].until_ms = 0;
    }
}

static struct htp_lane *lane_for(struct htp_client *client,
                                 const struct htp_request *request)
{
    if (request->statement >= HTP_CHECK) {
        return &client->lanes[HTP_DUE];
    }
    if (request->since_ms < client->suspects_until_ms &&
        request->since_ms <
            client->suspects[row_of(request) % HTP_SUSPECTS].until_ms) {
        return &client->lanes[HTP_ALONE];
    }
    return &client->lanes[request->statement];
}

/* ---- queues and answers -------------------------------------------------- */

static struct htp_request *take_first(struct htp_lane *lane)
{
    struct htp_request *request = STAILQ_FIRST(&lane->queue);

    STAILQ_REMOVE_HEAD(&lane->queue, entry);
    lane->bytes -= request->size;
    return request;
}

static void refuse(struct htp_client *client, ht_call call)
{
    client->refused++;
    (void)ht_reply_error(client->self, call, HT_EOVERLOAD, NULL);
}

/* Frees the request, and returns false, if the lane has no room for it. */
static bool admit(struct htp_lane *lane, struct htp_request *request)
{
    if (lane->bytes + request->size > HTP_QUEUE_BYTES_MAX) {
        refuse(lane->client, request->call);
        free(request);
        return false;
    }
    lane->bytes += request->size;
    return true;
}

static void
answer_first(struct htp_lane *lane, ht_err err, const ht_args *records)
{
    struct htp_request *request = take_first(lane);
    ht_actor *self = lane->client->self;

    if (err == HT_OK) {
        (void)ht_reply_ok(self, request->call, records->data, records->len);
    } else {
        (void)ht_reply_error(self, request->call, HT_EFAILED, ht_errname(err));
    }
    free(request);
}

static void fail_first(struct htp_lane *lane, ht_err err)
{
    answer_first(lane, err, &(ht_args)HT_ARGS_INIT);
}

static void fail_all(struct htp_lane *lane)
{
    while (!STAILQ_EMPTY(&lane->queue)) {
        fail_first(lane, HT_EFAILED);
    }
}

static void stop_timer(struct htp_lane *lane)
{
    (void)ht_timer_cancel(lane->client->self, lane->timer);
    lane->timer.id = 0;
}

/* ---- failures ------------------------------------------------------------ */

/* Counts a failure, and logs it unless the lane's last line has that cause. */
static void
report(struct htp_lane *lane, ht_err err, const char *why, ht_bytes id)
{
    struct htp_client *client = lane->client;
    ht_node *node = ht_actor_node(client->self);
    uint32_t cause = hash_of(1, (ht_bytes){why, strlen(why)});
    uint64_t since_ms = now_ms(client) - lane->said_ms;
    char entity[256] = "";

    client->failures++;
    if (since_ms < (cause == lane->said ? REMIND_MS : QUIET_MS)) {
        return;
    }
    lane->said = cause;
    lane->said_ms += since_ms;
    if (id.len > 0 && id.len < sizeof(entity)) {
        memcpy(entity, id.data, id.len);
        ht_node_log(node, HT_LOG_ERROR, "HT-POSTGRES-FAILED",
                    "type=%s err=%s text=%s entity=%s", client->type,
                    ht_errname(err), why, entity);
    } else {
        htp_log_failure(node, client->type, err, why);
    }
}

void htp_log_failure(ht_node *node,
                     const char *type,
                     ht_err err,
                     const char *why)
{
    ht_node_log(node, HT_LOG_ERROR, "HT-POSTGRES-FAILED",
                "type=%s err=%s text=%s", type, ht_errname(err), why);
}

static void unwatch(struct htp_lane *lane)
{
    if (lane->fd >= 0) {
        (void)!ht_watch(lane->client->self, lane->fd, 0, NULL, NULL);
        (void)close(lane->fd);
    }
    lane->fd = -1;
    lane->writing = false;
}

/* Closes the connection, and fails all requests. */
static void hang_up(struct htp_lane *lane)
{
    stop_timer(lane);
    unwatch(lane);
    htp_dial_free(lane->dial);
    lane->dial = NULL;
    lane->session = NULL;
    lane->running = 0;
    fail_all(lane);
}

static void fail(struct htp_lane *lane, ht_err err, const char *why)
{
    report(lane, err, why, (ht_bytes){0});
    hang_up(lane);
    (void)!ht_timer_start(lane->client->self, PAUSE_MS, 0, lane, &lane->timer);
}

/* For the errors of the node's own functions.  Does nothing for HT_OK. */
static void fail_if(struct htp_lane *lane, ht_err err)
{
    if (err != HT_OK) {
        fail(lane, err,
             err == HT_EIO ? htp_dial_error(errno) : ht_strerror(err));
    }
}

/* ---- the end of a batch -------------------------------------------------- */

static void answer_batch(struct htp_lane *lane, size_t count)
{
    struct htp_client *client = lane->client;
    int row = 0, denied_shards = 0;

    for (size_t i = 0; i < count; i++) {
        const struct htp_request *request = STAILQ_FIRST(&lane->queue);
        ht_args records = HT_ARGS_INIT;
        ht_err err = htp_sql_outcome(lane->session->result, i, request->values,
                                     &row, &records);

        if (err == HT_EPROTO) {
            ht_args_fini(&records);
            fail(lane, HT_ECONFIG,
                 "the result does not name the request: the server has become "
                 "read-only, or its tables or settings have changed");
            return;
        }
        if (is_alone(lane)) {
            acquit(client, request);
        }
        denied_shards += request->statement == HTP_OPEN && err == HT_EDENIED;
        answer_first(lane, err, &records);
        ht_args_fini(&records);
    }
    if (denied_shards > 0) {
        ht_node_log(ht_actor_node(client->self), HT_LOG_WARN,
                    "HT-POSTGRES-DENIED", "type=%s shards=%d text=%s",
                    client->type, denied_shards,
                    "they have a newer owner, or belong to another store");
    }
    lane->said = 0;
}

/* Most of these requests will work, so they go before the suspects that wait.
 * They stay behind the one that runs. */
static void split_batch(struct htp_lane *lane, size_t count)
{
    struct htp_lane *alone = &lane->client->lanes[HTP_ALONE];
    struct htp_request *last =
        alone->running > 0 ? STAILQ_FIRST(&alone->queue) : NULL;

    lane->client->failures++;
    while (count-- > 0) {
        struct htp_request *request = take_first(lane);

        if (!admit(alone, request)) {
            continue;
        }
        if (last != NULL) {
            STAILQ_INSERT_AFTER(&alone->queue, last, request, entry);
        } else {
            STAILQ_INSERT_HEAD(&alone->queue, request, entry);
        }
        last = request;
    }
    go_on(alone);
}

/* HT_EARGS makes a host drop its change, so only a write may end with it. */
static void blame_first(struct htp_lane *lane, ht_err err)
{
    const struct htp_request *request = STAILQ_FIRST(&lane->queue);
    bool writes = request->statement == HTP_WRITE ||
                  request->statement == HTP_REPLACE ||
                  request->statement == HTP_APPEND;

    report(lane, err, lane->session->why, request->values[HTP_ID]);
    suspect(lane->client, request);
    fail_first(lane, writes ? err : HT_EFAILED);
}

static void end_batch(struct htp_lane *lane)
{
    ht_err err = lane->session->err;
    size_t count = lane->running;

    stop_timer(lane);
    lane->running = 0;
    if (err == HT_OK) {
        answer_batch(lane, count);
    } else if (err == HT_ENOSPC) {
        report(lane, err, lane->session->why, (ht_bytes){0});
        while (count-- > 0) {
            fail_first(lane, err);
        }
    } else if (err != HT_EARGS && err != HT_EFAILED) {
        fail(lane, err, lane->session->why);
    } else if (count > 1) {
        split_batch(lane, count);
    } else {
        blame_first(lane, err);
    }
    if (lane->session != NULL) {
        htp_session_forget(lane->session);
    }
}

/* ---- the connection ------------------------------------------------------ */

static ht_err on_ready(ht_actor *self, int fd, int events, void *arg);

/* Acts on what the session has come to. */
static void follow(struct htp_lane *lane)
{
    const struct htp_session *session = lane->session;

    if (lane->running > 0 && !session->running) {
        end_batch(lane);
    } else if (!session->running && session->err != HT_OK) {
        fail(lane, session->err, session->why);
    }
    if (lane->session != NULL && lane->writing != session->sending) {
        lane->writing = session->sending;
        fail_if(lane, ht_watch(lane->client->self, lane->fd,
                               lane->writing ? HT_READ | HT_WRITE : HT_READ,
                               on_ready, lane));
    }
}

static ht_err on_ready(ht_actor *self, int fd, int events, void *arg)
{
    struct htp_lane *lane = arg;

    (void)self;
    (void)fd;
    (void)events;
    htp_session_advance(lane->session);
    follow(lane);
    go_on(lane);
    return HT_OK;
}

static ht_err watch_copy(struct htp_lane *lane, int fd, ht_watch_fn fn)
{
    unwatch(lane);
    lane->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    return lane->fd < 0
               ? HT_EIO
               : ht_watch(lane->client->self, lane->fd, HT_READ, fn, lane);
}

/* If the newest connection leads to another server, the others lead to an old
 * primary, which may not know that and would return old records. */
static void keep_to_one_server(struct htp_lane *lane)
{
    struct htp_client *client = lane->client;
    const struct htp_site *site = htp_dial_site(lane->dial);

    for (size_t i = 0; i < HTP_LANES; i++) {
        struct htp_lane *other = &client->lanes[i];

        if (other->session != NULL &&
            strcmp(htp_dial_site(other->dial)->server, site->server) != 0) {
            fail(other, HT_ENOCONN, "another server has become the primary");
        }
    }
}

static ht_err on_dialled(ht_actor *self, int fd, int events, void *arg)
{
    struct htp_lane *lane = arg;
    struct htp_session *session = htp_dial_session(lane->dial);

    (void)self;
    (void)fd;
    (void)events;
    if (session != NULL && session->err != HT_OK) {
        fail(lane, session->err, session->why);
    } else if (session != NULL) {
        stop_timer(lane);
        keep_to_one_server(lane);
        lane->session = session;
        fail_if(lane, watch_copy(lane, PQsocket(session->conn), on_ready));
    }
    go_on(lane);
    return HT_OK;
}

static ht_err begin_dial(struct htp_lane *lane)
{
    struct htp_client *client = lane->client;
    ht_err err = htp_dial_start(client->conninfo, client->identity,
                                is_alone(lane) ? ALONE_LOCK_MS : BATCH_LOCK_MS,
                                &lane->dial);

    return err == HT_OK ? watch_copy(lane, htp_dial_fd(lane->dial), on_dialled)
                        : err;
}

/* ---- the beginning of a batch -------------------------------------------- */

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

static void begin_batch(struct htp_lane *lane)
{
    struct htp_client *client = lane->client;
    enum htp_statement statement = STAILQ_FIRST(&lane->queue)->statement;
    size_t count = 0, bytes = 0, count_max = is_alone(lane) ? 1 : BATCH_MAX;
    const ht_bytes *batch[BATCH_MAX] = {NULL};
    const struct htp_request *request;

    STAILQ_FOREACH (request, &lane->queue, entry) {
        if (count == count_max || bytes >= BATCH_BYTES ||
            request->statement != statement ||
            is_in(batch, count, request->values)) {
            break;
        }
        batch[count++] = request->values;
        bytes += request->size;
    }
    lane->running = count;
    client->requests += count;
    client->batches++;
    client->alone += is_alone(lane);
    htp_sql_send(lane->session, statement, client->identity, batch, count);
    follow(lane);
}

/* Whenever a request waits, a timer runs. */
static void go_on(struct htp_lane *lane)
{
    ht_err err;

    if (lane->timer.id != 0) {
        return;
    }
    while (!STAILQ_EMPTY(&lane->queue) &&
           now_ms(lane->client) - STAILQ_FIRST(&lane->queue)->since_ms >
               QUEUE_MS) {
        fail_first(lane, HT_ETIMEDOUT);
    }
    if (STAILQ_EMPTY(&lane->queue)) {
        return;
    }
    err = ht_timer_start(lane->client->self, HTP_SILENCE_MS, 0, lane,
                         &lane->timer);
    if (err == HT_OK && lane->session != NULL) {
        begin_batch(lane);
    } else if (err == HT_OK && lane->dial == NULL) {
        err = begin_dial(lane);
    }
    fail_if(lane, err);
}

/* ---- for the client ------------------------------------------------------ */

/* A slow dial goes on, because with several hosts or name servers every dial
 * may take that long, and because its thread cannot be stopped. */
void htp_lane_on_timer(struct htp_lane *lane)
{
    lane->timer.id = 0;
    if (lane->running > 0) {
        fail(lane, HT_ETIMEDOUT, HTP_SILENCE_TEXT);
    } else if (lane->dial != NULL && lane->session == NULL) {
        report(lane, HT_ETIMEDOUT, HTP_SLOW_DIAL_TEXT, (ht_bytes){0});
        fail_all(lane);
    }
    go_on(lane);
}

void htp_lanes_add(struct htp_client *client,
                   enum htp_statement statement,
                   ht_bytes block,
                   ht_call call)
{
    size_t size = sizeof(struct htp_request) + block.len;
    struct htp_request *request = malloc(size);
    struct htp_lane *lane;
    ht_reader reader;

    if (request == NULL) {
        refuse(client, call);
        return;
    }
    request->call = call;
    request->statement = statement;
    request->since_ms = now_ms(client);
    request->size = size;
    memcpy(request->block, block.data, block.len);
    reader = ht_reader_block(request->block, block.len);
    for (size_t i = 0; i < HTP_COLUMNS; i++) {
        request->values[i] = ht_read_bytes(&reader);
    }
    lane = lane_for(client, request);
    if (admit(lane, request)) {
        STAILQ_INSERT_TAIL(&lane->queue, request, entry);
        go_on(lane);
    }
}

void htp_lanes_init(struct htp_client *client)
{
    for (size_t i = 0; i < HTP_LANES; i++) {
        client->lanes[i] = (struct htp_lane){.client = client, .fd = -1};
        STAILQ_INIT(&client->lanes[i].queue);
    }
}

void htp_lanes_fini(struct htp_client *client)
{
    for (size_t i = 0; i < HTP_LANES; i++) {
        hang_up(&client->lanes[i]);
    }
}

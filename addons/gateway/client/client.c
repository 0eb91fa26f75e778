/* SPDX-License-Identifier: Apache-2.0 */
#include "addons/gateway/client/client.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/gateway/call/op.h"
#include "addons/gateway/call/reach.h"
#include "addons/gateway/client/login.h"
#include "addons/gateway/client/rights.h"
#include "addons/gateway/client/session.h"
#include "addons/gateway/net/conn.h"
#include "addons/gateway/net/state.h"

static const ht_gateway_config *config(const struct gw_client *client)
{
    return client->gateway->config;
}

void gw_client_measure(struct gw_client *client)
{
    struct gw_queue *q = &client->queue;

    gw_gauge(client->loop, GW_QUEUED_BYTES,
             (int64_t)(q->waiting_bytes - q->seen_waiting));
    gw_gauge(client->loop, GW_KEPT_BYTES,
             (int64_t)(q->kept_bytes - q->seen_kept));
    q->seen_waiting = q->waiting_bytes;
    q->seen_kept = q->kept_bytes;
    gw_session_measure(client);
}

/* ---- the actor ---------------------------------------------------------- */

static ht_err init(ht_actor *self, void *arg)
{
    struct gw_client *client = arg;
    struct gw_conn *conn = client->conn;

    ht_set_state(self, client);
    client->self = self;
    client->ref = ht_self(self);
    client->conn = NULL;
    return gw_conn_attach(conn, client);
}

static bool is(const ht_msg *msg, const char *variant)
{
    return strcmp(ht_msg_variant(msg), variant) == 0;
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct gw_client *client = ht_state(self);
    ht_err err = HT_OK;

    if (is(msg, GW_KICK)) {
        /* nothing to do: the caller settles the connection after every turn */
    } else if (is(msg, GW_ATTACH)) {
        gw_session_attach(client, msg, call);
    } else if (client->transport == GW_HTTP || client->transport == GW_GRPC ||
               client->closing) {
        err = HT_ENOVARIANT;
    } else {
        err = gw_outbound(client, msg, call);
    }
    return err != HT_OK ? err : gw_client_settle(client);
}

static ht_err on_event(ht_actor *self, const ht_event *event)
{
    struct gw_client *client = ht_state(self);

    if (event->kind == HT_EVENT_TIMER &&
        event->u.timer.arg == &client->parked) {
        client->park_timer.id = 0;
        gw_ops_unpark(client);
    } else if (event->kind == HT_EVENT_TIMER &&
               event->u.timer.arg == &client->login_wait) {
        gw_login_poll(client);
    } else if (event->kind == HT_EVENT_TIMER &&
               event->u.timer.arg == &client->conn) {
        if (client->conn != NULL) {
            client->conn->protocol->on_timer(client->conn);
        }
    } else if (event->kind == HT_EVENT_TIMER) { /* for the token's end */
        client->rights_timer.id = 0;
        gw_rights_review(client);
        gw_rights_watch(client);
    }
    return gw_client_settle(client);
}

static void say_goodbye(struct gw_conn *conn, const ht_exit *why)
{
    if (conn->gateway->stopping || why->kind == HT_EXIT_SHUTDOWN) {
        gw_conn_close(conn, GW_CLOSE_GOING_AWAY, "the server stops");
    } else {
        gw_conn_close(conn,
                      why->kind == HT_EXIT_FAILED ? GW_CLOSE_INTERNAL
                                                  : GW_CLOSE_NORMAL,
                      why->text);
    }
    if (!conn->lost) {
        gw_conn_flush(conn);
    }
}

static void client_free(struct gw_client *client)
{
    LIST_REMOVE(client, entry);
    gw_session_free(client);
    gw_queue_fini(&client->queue);
    gw_client_measure(client);
    gw_identity_free(client->identity);
    gw_login_wait_free(client->login_wait);
    gw_release(client->gateway);
    free(client);
}

static void terminate(ht_actor *self, const ht_exit *why)
{
    struct gw_client *client = ht_state(self);
    struct gw_conn *conn = client->conn;

    /* The protocol's calls refer to ops, so they must end first. */
    if (conn != NULL) {
        say_goodbye(conn, why);
    }
    gw_ops_end(client);
    gw_reach_free(client->reach);
    gw_asked_end(client);
    gw_subscriptions_leave_all(client);
    free(client->watched);
    if (conn != NULL) {
        gw_conn_detach(conn);
        gw_conn_free(conn);
    }
    client_free(client);
}

static const ht_behavior behavior = {
    .init = init,
    .handle = handle,
    .on_event = on_event,
    .terminate = terminate,
};

ht_err
gw_client_new(struct gw_loop *loop, struct gw_conn *conn, const char *address)
{
    ht_actor_spec spec = {.behavior = &behavior,
                          .scheduler = loop->scheduler,
                          .system = true,
                          .unlisted = true};
    struct gw_client *client = calloc(1, sizeof(*client));
    ht_err err;

    if (client == NULL) {
        gw_conn_free(conn);
        return HT_ENOMEM;
    }
    client->gateway = loop->gateway;
    client->loop = loop;
    client->conn = conn;
    client->made_ms = ht_now_ms(client->gateway->node);
    gw_queue_init(&client->queue);
    TAILQ_INIT(&client->waiting);
    TAILQ_INIT(&client->parked);
    TAILQ_INIT(&client->called);
    TAILQ_INIT(&client->streams_held);
    snprintf(client->address, sizeof(client->address), "%s", address);
    gw_hold(loop->gateway);
    LIST_INSERT_HEAD(&loop->clients, client, entry);
    spec.arg = client;
    err = ht_spawn(loop->node, &spec, NULL);
    if (err != HT_OK) {
        gw_conn_free(conn);
        client_free(client);
    }
    return err;
}

ht_err gw_client_upgraded(struct gw_client *client, enum gw_encoding encoding)
{
    uint64_t number;
    ht_err err;

    do {
        randombytes_buf(&number, sizeof(number));
        snprintf(client->name, sizeof(client->name), "client-%016" PRIx64,
                 number);
        err = ht_register(client->loop->node, client->name, client->ref);
    } while (err == HT_EEXIST);
    if (err != HT_OK) {
        client->name[0] = '\0';
        return err;
    }
    client->transport = GW_WEBSOCKET;
    client->encoding = encoding;
    gw_count(client->loop, GW_UPGRADED, 1);
    gw_gauge(client->loop, GW_WEBSOCKETS, 1);
    return HT_OK;
}

/* ---- after a turn ------------------------------------------------------- */

static void lost(struct gw_client *client)
{
    struct gw_conn *conn = client->conn;

    gw_conn_close(conn, GW_CLOSE_LATER, "");
    gw_conn_detach(conn);
    if (client->session != NULL && !client->closing) {
        gw_session_detach(client, conn->address);
        gw_client_measure(client);
        gw_conn_free(conn);
        return;
    }
    gw_conn_free(conn);
    (void)ht_stop(client->loop->node, client->ref, "connection closed");
}

/* Whether the connection may move to an earlier session. */
static bool may_move(const struct gw_client *client)
{
    return client->session != NULL && client->session->wanted != NULL &&
           !client->closing && client->conn != NULL && !client->conn->lost &&
           client->conn->phase == GW_PHASE_MESSAGES;
}

ht_err gw_client_settle(struct gw_client *client)
{
    if (client->conn != NULL && !client->conn->lost &&
        atomic_load(&client->conn->unauthenticated.evicted)) {
        gw_conn_give_way(client->conn);
    }
    if (may_move(client)) {
        gw_session_move(client);
    }
    if (client->conn != NULL) {
        gw_conn_settle(client->conn);
    }
    if (client->conn != NULL && client->conn->lost) {
        lost(client);
    }
    gw_streams_resume(client);
    return HT_OK;
}

void gw_client_proof(struct gw_client *client, bool right)
{
    struct ht_gateway *gateway = client->gateway;
    struct gw_conn *conn = client->conn;

    if (conn == NULL) {
        return;
    }
    if (!right) {
        hti_unauthenticated_blame(conn->from_proxy ? &gateway->proxied
                                                   : &gateway->visitors,
                                  conn->address, ht_now_ms(gateway->node));
        gw_client_log_refusal(client, "its token is not valid");
        return;
    }
    (void)gw_conn_rise(conn, HTI_RANK_PROVED);
    if (conn->from_proxy &&
        hti_unauthenticated_rise(&gateway->proxied, &conn->proxied,
                                 HTI_RANK_PROVED) != HT_OK) {
        atomic_store(&conn->unauthenticated.evicted, true);
    }
}

/* ---- the log ------------------------------------------------------------ */

static const char *user_of(const struct gw_client *client)
{
    return client->identity != NULL ? client->identity->token.user : "";
}

void gw_client_log_refusal(struct gw_client *client, const char *why)
{
    struct gw_loop *loop = client->loop;
    uint64_t now_ms = ht_now_ms(loop->node);

    if (now_ms >= loop->quiet_until_ms) {
        loop->quiet_until_ms = now_ms + 1000;
        ht_node_log(loop->node, HT_LOG_INFO, "HT-GATEWAY-REFUSED",
                    "address=\"%s\" user=\"%s\" text=\"%s\"", client->address,
                    user_of(client), why);
    }
}

void gw_client_introduce(struct gw_client *client)
{
    ht_node *node = client->loop->node;
    char ref[300] = "";

    if (!client->introduced) {
        client->introduced = true;
        (void)ht_ref_format(node, client->ref, ref, sizeof(ref));
        ht_node_log(node, HT_LOG_INFO, "HT-GATEWAY-OPERATOR-CLIENT",
                    "client=\"%s\" address=\"%s\" user=\"%s\"", ref,
                    client->address, user_of(client));
    }
}

/* ---- in ----------------------------------------------------------------- */

bool gw_client_is_within_rate(struct gw_client *client, bool is_response)
{
    struct gw_conn *conn = client->conn;

    /* A message may need two responses: the client acknowledges an item, and
     * asks for more. */
    if (is_response && client->responses < 2 * client->messages_out) {
        client->responses++;
        return true;
    }
    if (gw_bucket_take(&conn->bucket, config(client)->messages_per_second_max,
                       config(client)->messages_burst_max, conn->heard_ms)) {
        conn->refused = 0;
        return true;
    }
    gw_count(client->loop, GW_RATE_LIMITED, 1);
    if (conn->refused++ == 0) {
        gw_client_log_refusal(client, GW_TOO_MANY);
        gw_client_tell(client,
                       &(struct gw_message){.type = GW_TYPE(NOTICE),
                                            .code = ht_errname(HT_EBUSY),
                                            .reason = GW_TOO_MANY,
                                            .taken = gw_session_taken(client)});
    }
    return false;
}

void gw_client_message(struct gw_client *client,
                       const uint8_t *data,
                       size_t len)
{
    struct gw_conn *conn = client->conn;

    if (client->closing || conn->finishing) {
        return;
    }
    gw_count(client->loop, GW_MESSAGES_IN, 1);
    client->messages_in++;
    gw_inbound(client, (ht_bytes){data, len});
    /* A client that goes on sending is closed, but still gets the errors that
     * are queued. */
    if (conn->refused > config(client)->messages_burst_max) {
        gw_count(client->loop, GW_CLOSED_RATE, 1);
        gw_conn_close_later(conn, GW_CLOSE_POLICY, GW_TOO_MANY);
    }
}

void gw_client_peer_closed(struct gw_client *client, uint16_t code)
{
    /* A page that is left may come back, so its session stays.  A client that
     * closes normally needs no session any more. */
    if (code == GW_CLOSE_NORMAL) {
        client->closing = true;
    }
}

/* ---- out ---------------------------------------------------------------- */

void gw_client_written(struct gw_client *client)
{
    struct gw_queue *q = &client->queue;
    bool keep = client->session != NULL;

    gw_queue_written(q, keep);
    if (keep) {
        gw_queue_trim(q, q->next, config(client)->resume_bytes_max,
                      config(client)->resume_messages_max);
    }
    if (client->conn->warned &&
        q->waiting_bytes < config(client)->queued_bytes_max / 4) {
        client->conn->warned = false;
    }
    /* If its mailbox is full, the client's actor has a turn anyway. */
    if (!TAILQ_EMPTY(&client->streams_held) && q->waiting_bytes == 0) {
        (void)!ht_cast(client->loop->node, client->ref, GW_KICK, NULL, 0);
    }
    gw_count(client->loop, GW_MESSAGES_OUT, 1);
    client->messages_out++;
    gw_client_measure(client);
}

void gw_client_tell(struct gw_client *client, const struct gw_message *message)
{
    struct gw_frame *frame = NULL;

    if (client->conn != NULL && client->transport != GW_HTTP &&
        client->transport != GW_GRPC) {
        (void)!gw_encode(client, message, &frame);
        gw_conn_put(client->conn, frame);
    }
}

void gw_client_too_slow(struct gw_client *client)
{
    struct gw_conn *conn = client->conn;

    gw_count(client->loop, GW_CLOSED_SLOW, 1);
    gw_conn_close(conn, GW_CLOSE_LATER, "too slow");
    gw_conn_finish(conn);
}

static void warn_slow(struct gw_client *client)
{
    client->conn->warned = true;
    gw_client_tell(client, &(struct gw_message){
                               .type = GW_TYPE(SLOW),
                               .reason = "read faster, or be closed",
                               .queued = client->queue.waiting_bytes,
                               .limit = config(client)->queued_bytes_max,
                           });
}

/* Nobody is connected: keep only as much as a resume may use. */
static void keep_for_resume(struct gw_client *client)
{
    gw_queue_trim(&client->queue, client->queue.end,
                  config(client)->resume_bytes_max,
                  config(client)->resume_messages_max);
}

void gw_client_send_frame(struct gw_client *client, struct gw_frame *frame)
{
    struct gw_conn *conn = client->conn;
    bool takes =
        conn != NULL && !conn->lost &&
        (conn->phase == GW_PHASE_MESSAGES || conn->phase == GW_PHASE_STREAM);
    uint64_t max = config(client)->queued_bytes_max;

    if (client->closing || (!takes && client->session == NULL)) {
        return;
    }
    /* A client is not slow because of what it has not been offered yet. */
    if (takes && !conn->blocked && !conn->finishing &&
        client->queue.waiting_bytes + gw_frame_cost(frame) > max / 2) {
        gw_conn_flush(conn);
    }
    if (gw_queue_push(&client->queue, frame) != HT_OK) {
        gw_client_close(client, GW_CLOSE_INTERNAL, "a message was lost");
        return;
    }
    if (!takes) {
        keep_for_resume(client);
    } else if (client->queue.waiting_bytes > max) {
        gw_client_too_slow(client);
    } else {
        if (client->queue.waiting_bytes > max / 2 && !conn->warned) {
            warn_slow(client);
        }
        gw_loop_dirty(client->loop, conn);
    }
    gw_client_measure(client);
}

void gw_client_close(struct gw_client *client,
                     enum gw_close code,
                     const char *why)
{
    client->closing = true;
    if (client->conn == NULL) {
        (void)ht_stop(client->loop->node, client->ref, why);
        return;
    }
    gw_conn_close_later(client->conn, code, why);
}

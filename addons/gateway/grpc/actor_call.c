/* SPDX-License-Identifier: Apache-2.0 */
/* actor_call.c - forwards a gRPC call to an actor, group or entity.  Like an
 * HTTP call, it is turned into an op (call/op.h). */
#include <sys/param.h>

#include "addons/gateway/call/op.h"
#include "addons/gateway/client/rights.h"
#include "addons/gateway/grpc/routes.h"
#include "addons/gateway/grpc/rpc.h"
#include "addons/gateway/net/state.h"
#include "base/text/utf8.h"

ht_err gw_rpc_target(const struct gw_rpc *rpc,
                     const char *service,
                     char ret_target[GW_TO_MAX + 1],
                     char reason[GW_REASON_MAX])
{
    const struct gw_client *client = gw_rpc_enter(rpc);
    const char *target = gw_rpc_text(rpc, GW_RPC_TARGET);

    if (target[0] != '\0') {
        memcpy(ret_target, target, strlen(target) + 1);
        return HT_OK;
    }
    target = gw_routes_find(client->gateway->routes, service);
    if (target == NULL) {
        return gw_fail(reason, HT_ENOVARIANT,
                       "the service %.120s has no target: send the metadata "
                       "hardtack-target, or add it to the gateway's setting "
                       "grpc_services",
                       service);
    }
    if (gw_target_for_user(client, target, ret_target)) {
        return HT_OK;
    }
    return client->identity == NULL
               ? gw_fail(reason, HT_EAUTH, "%.150s needs a token", service)
               : gw_fail(reason, HT_EARGS, "the user's name is too long");
}

/* Returns the key to send with the call: the idempotency key if there is one
 * and the target is an entity, and otherwise the routing key.  As with HTTP,
 * only entities use idempotency keys. */
static const char *key_of(const struct gw_rpc *rpc, const char *to)
{
    const char *key = gw_rpc_text(rpc, GW_RPC_IDEMPOTENCY_KEY);
    ht_target target;

    return key[0] != '\0' && ht_target_parse(&target, to) == NULL &&
                   gw_is_entity(rpc->h2->conn->loop->node, &target)
               ? key
               : gw_rpc_text(rpc, GW_RPC_ROUTING_KEY);
}

/* Returns the milliseconds left until the call's deadline (at least 1), or 0 if
 * it has no deadline. */
static uint64_t timeout_of(const struct gw_rpc *rpc)
{
    uint64_t now_ms;

    if (rpc->deadline_ms == UINT64_MAX) {
        return 0;
    }
    now_ms = ht_now_ms(rpc->h2->conn->loop->node);
    return rpc->deadline_ms > now_ms
               ? MIN(rpc->deadline_ms - now_ms, HT_INFINITE - 1)
               : 1;
}

/* Returns how long ago the client first attempted this call, or 0 if it is not
 * a retry.  This is the age that the client reported plus the time that the
 * call has spent in the gateway. */
static uint64_t age_of(const struct gw_rpc *rpc)
{
    return rpc->age_ms == 0 ? 0
                            : rpc->age_ms - rpc->begun_ms +
                                  ht_now_ms(rpc->h2->conn->loop->node);
}

/* Converts a gRPC request into the struct gw_message from which its op
 * (call/op.h) is created.  The target and the payload are appended to
 * rpc->texts, and the message's fields point into that buffer.  The op will
 * take ownership of the buffer, because it may outlive the gRPC call. */
static ht_err make_message(struct gw_rpc *rpc,
                           ht_bytes message,
                           struct gw_message *ret_in,
                           char reason[GW_REASON_MAX])
{
    size_t to_at = rpc->texts.len;
    char to[GW_TO_MAX + 1];
    const char *key, *text;
    ht_err err =
        gw_rpc_target(rpc, gw_rpc_text(rpc, GW_RPC_SERVICE), to, reason);

    if (err != HT_OK) {
        return err;
    }
    hti_bytes_put(&rpc->texts, to, strlen(to) + 1);
    hti_bytes_put(&rpc->texts, message.data, message.len);
    if (rpc->texts.failed) {
        return HT_ENOMEM;
    }
    key = key_of(rpc, to);
    if (strlen(key) > GW_NAME_MAX || !hti_utf8_valid(key, strlen(key))) {
        return gw_fail(reason, HT_EARGS, "a key is UTF-8 of at most %d bytes",
                       GW_NAME_MAX);
    }
    text = (const char *)rpc->texts.data + to_at;
    *ret_in =
        (struct gw_message){.type = GW_TYPE(CALL),
                            .to = text,
                            .from = "",
                            .msg_id = "",
                            .method = gw_rpc_text(rpc, GW_RPC_METHOD),
                            .payload = GW_PAYLOAD_MESSAGE,
                            .data = {text + strlen(text) + 1, message.len},
                            .timeout_ms = timeout_of(rpc),
                            .key = key,
                            .age_ms = age_of(rpc),
                            .traceparent = gw_rpc_text(rpc, GW_RPC_TRACEPARENT),
                            .tracestate = gw_rpc_text(rpc, GW_RPC_TRACESTATE),
                            .bytes = rpc->texts.data};
    return HT_OK;
}

/* Returns whether the call must wait because the client already has as many
 * calls in progress as the `calls` setting allows.  A client can exceed that
 * limit by starting calls before it has learned of it.  The excess calls wait
 * for others to finish.  After call_timeout they stop waiting, and are rejected
 * for exceeding the limit. */
static bool must_wait_for_slot(struct gw_rpc *rpc)
{
    const struct gw_conn *c = rpc->h2->conn;
    const ht_gateway_config *config = c->gateway->config;
    uint64_t last_ms = rpc->begun_ms + config->call_timeout_ms;
    bool waits = c->client->ops_count >= config->calls_max &&
                 ht_now_ms(c->loop->node) < last_ms;

    if (waits) {
        rpc->h2->has_waiting_call = true;
        rpc->due_ms = last_ms;
    }
    return waits;
}

/* Creates and starts the op for a call.  `service` must point into the memory
 * of `in`, because the op takes ownership of that memory. */
static void
start_op(struct gw_rpc *rpc, struct gw_message *in, const char *service)
{
    struct gw_client *client = gw_rpc_enter(rpc);
    struct gw_op *op = gw_op_new(client, in, &gw_grpc_answerer);

    if (op == NULL) {
        gw_rpc_fail(rpc, HT_ENOMEM, "");
        return;
    }
    /* Make gw_client_log_identity() log the caller again, since the previous
     * call on this connection may have come from a different user. */
    client->introduced = false;
    op->grpc_service = service;
    op->rpc = rpc;
    rpc->state = op;
    gw_op_start(op);
}

static void on_message(struct gw_rpc *rpc, ht_bytes message)
{
    char reason[GW_REASON_MAX] = "";
    struct gw_message in;
    const char *service;
    ht_err err;

    rpc->paused = must_wait_for_slot(rpc);
    if (rpc->paused) {
        return;
    }
    err = make_message(rpc, message, &in, reason);
    if (err != HT_OK) {
        gw_rpc_fail(rpc, err, reason);
        return;
    }
    service = gw_rpc_text(rpc, GW_RPC_SERVICE);
    rpc->authority = gw_rpc_text(rpc, GW_RPC_AUTHORITY);
    rpc->texts = (struct hti_bytes){};
    start_op(rpc, &in, service);
    gw_message_fini(&in);
}

static void attend(struct gw_rpc *rpc, uint64_t)
{
    struct gw_op *op = rpc->state;

    rpc->due_ms = UINT64_MAX;
    /* Do not reread the request while the call still has to wait, since that
     * would decompress it again. */
    if (rpc->paused && !must_wait_for_slot(rpc)) {
        gw_rpc_read(rpc);
    } else if (op != NULL && op->stream != NULL) {
        gw_stream_continue(op->stream);
    }
}

static void stop(struct gw_rpc *rpc, ht_err err)
{
    struct gw_op *op = rpc->state;

    op->rpc = NULL;
    gw_op_abandon(op, err);
}

const struct gw_rpc_handler gw_actor_handler = {
    .message = on_message, .attend = attend, .stop = stop};

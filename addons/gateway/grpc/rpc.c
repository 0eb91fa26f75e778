/* SPDX-License-Identifier: Apache-2.0 */
/* rpc.c - splits the request of a gRPC call into messages, and enforces the
 * call's timeouts. */
#include "addons/gateway/grpc/rpc.h"

#include <stdlib.h>
#include <sys/param.h>

#include "addons/gateway/net/state.h"

/* How long to wait for the end of a request after its message has arrived.
 * Service descriptions do not say which methods take a stream, so a request
 * that is still open after this time is assumed to be a client stream. */
#define END_MS 2000

#define NO_STREAMS                                                             \
    "a request must have exactly one message: client streams are not "         \
    "supported"

static const ht_gateway_config *config_of(const struct gw_rpc *rpc)
{
    return rpc->h2->conn->gateway->config;
}

/* ---- lifecycle ----------------------------------------------------------- */

struct gw_rpc *gw_rpc_new(struct gw_h2 *h2, int32_t id)
{
    struct gw_rpc *rpc = calloc(1, sizeof(*rpc));

    if (rpc != NULL) {
        rpc->h2 = h2;
        rpc->id = id;
        rpc->begun_ms = h2->conn->heard_ms;
        rpc->deadline_ms = rpc->due_ms = UINT64_MAX;
        TAILQ_INSERT_TAIL(&h2->open, rpc, entry);
    }
    return rpc;
}

const char *gw_rpc_text(const struct gw_rpc *rpc, enum gw_rpc_text which)
{
    return (const char *)rpc->texts.data + rpc->text_at[which];
}

void gw_rpc_stop(struct gw_rpc *rpc, ht_err err)
{
    bool was_open = rpc->stage == GW_RPC_OPEN;

    rpc->stage = GW_RPC_FINISHED;
    rpc->due_ms = UINT64_MAX;
    if (was_open && rpc->state != NULL) {
        rpc->handler->stop(rpc, err);
        rpc->state = NULL;
    }
}

void gw_rpc_closed(struct gw_rpc *rpc)
{
    struct gw_h2 *h2 = rpc->h2;

    rpc->closed = true;
    gw_rpc_drop_output(rpc);
    TAILQ_REMOVE(&h2->open, rpc, entry);
    TAILQ_INSERT_TAIL(&h2->closed, rpc, entry);
    if (rpc->stage == GW_RPC_FINISHED) {
        return;
    }
    /* If we are processing input, the client's actor is running, so we can stop
     * the handler right away.  A cancelled call must immediately stop counting
     * toward the limit on calls in progress, because the next call may follow
     * in the same packet. */
    if (h2->conn->feeding) {
        gw_rpc_stop(rpc, HT_ECANCELLED);
    } else {
        gw_h2_attend(h2);
    }
}

/* Schedules the stream to be closed after END_MS, which gives the client time
 * to end it first.  RFC 9113, 8.1 allows a server to reset the stream
 * immediately, but HAProxy then drops the response and tells its client that
 * the call was cancelled. */
void gw_rpc_answered_early(struct gw_rpc *rpc)
{
    rpc->due_ms = ht_now_ms(rpc->h2->conn->loop->node) + END_MS;
    gw_h2_attend(rpc->h2);
}

void gw_rpc_free(struct gw_rpc *rpc)
{
    gw_rpc_stop(rpc, HT_ECANCELLED);
    gw_rpc_drop_output(rpc);
    gw_rpc_logout(rpc);
    hti_bytes_fini(&rpc->texts);
    hti_bytes_fini(&rpc->in);
    free(rpc->reason);
    free(rpc);
}

/* ---- timeouts ------------------------------------------------------------ */

/* Returns the time at which to give up on an unfinished request, or UINT64_MAX
 * for never.  Until its message is complete, data for any call on the
 * connection counts as progress, because on a slow link this call's data may be
 * queued behind that of others. */
static uint64_t request_deadline_ms(const struct gw_rpc *rpc)
{
    const ht_gateway_config *config = config_of(rpc);

    if (rpc->ended || rpc->stage == GW_RPC_FINISHED ||
        (rpc->handler != NULL && rpc->handler->takes_stream)) {
        return UINT64_MAX;
    }
    if (rpc->message_complete_ms != 0) {
        return rpc->message_complete_ms + END_MS;
    }
    return MIN(rpc->begun_ms + config->idle_ms,
               MAX(rpc->begun_ms, rpc->h2->data_ms) +
                   config->handshake_timeout_ms);
}

static void set_timer(const struct gw_rpc *rpc)
{
    uint64_t at_ms = request_deadline_ms(rpc);

    if (!rpc->closed) {
        gw_h2_wake(rpc->h2, MIN(at_ms, MIN(rpc->deadline_ms, rpc->due_ms)));
    }
}

static void expire(struct gw_rpc *rpc)
{
    rpc->deadline_ms = UINT64_MAX;
    /* If messages are still queued, the status would have to wait behind them,
     * so reset the stream instead. */
    if (rpc->out_at < rpc->out.len) {
        gw_rpc_reset(rpc, HT_ETIMEDOUT);
    } else {
        gw_rpc_fail(rpc, HT_ETIMEDOUT, "the call's deadline has passed");
    }
}

void gw_rpc_attend(struct gw_rpc *rpc, uint64_t now_ms)
{
    if (rpc->stage == GW_RPC_FINISHED && now_ms >= rpc->due_ms) {
        gw_rpc_close(rpc);
    } else if (now_ms >= rpc->deadline_ms) {
        expire(rpc);
    } else if (rpc->stage == GW_RPC_NEW && rpc->has_waited) {
        gw_rpc_admit_again(rpc);
    } else if (now_ms < request_deadline_ms(rpc)) {
        if (rpc->stage == GW_RPC_OPEN && rpc->handler->attend != NULL) {
            rpc->handler->attend(rpc, now_ms);
        }
    } else if (rpc->message_complete_ms == 0 && rpc->in.len > 0) {
        gw_rpc_fail(rpc, HT_ETIMEDOUT, "the request did not arrive in time");
    } else {
        gw_rpc_fail(rpc, HT_EUNSUPPORTED, NO_STREAMS);
    }
    set_timer(rpc);
}

/* ---- the request --------------------------------------------------------- */

static void refuse(struct gw_rpc *rpc, ht_err err, const char *reason)
{
    gw_count(rpc->h2->conn->loop, GW_BAD_MESSAGES, 1);
    gw_rpc_fail(rpc, err, reason);
}

static void refuse_size(struct gw_rpc *rpc)
{
    char reason[GW_REASON_MAX] = "";

    refuse(rpc,
           gw_fail(reason, HT_ETOOBIG,
                   "the request is larger than the gateway's setting "
                   "message_bytes, which is %u",
                   config_of(rpc)->message_bytes_max),
           reason);
}

static void deliver_inflated(struct gw_rpc *rpc, ht_bytes message)
{
    struct hti_bytes plain = {};
    ht_err err = gw_grpc_inflate(rpc->coding, message,
                                 config_of(rpc)->message_bytes_max, &plain);

    if (err == HT_OK) {
        rpc->handler->message(rpc, (ht_bytes){plain.data, plain.len});
    } else if (err == HT_ETOOBIG) {
        refuse_size(rpc);
    } else {
        refuse(rpc, err, "the request cannot be decompressed");
    }
    hti_bytes_fini(&plain);
}

/* Passes one message to the handler, decompressing it if necessary.  `data`
 * starts with the gRPC message prefix. */
static void deliver_message(struct gw_rpc *rpc, const uint8_t *data, size_t len)
{
    const ht_bytes message = {data + GW_GRPC_PREFIX_BYTES,
                              len - GW_GRPC_PREFIX_BYTES};

    rpc->given = true;
    if (data[0] == 0) {
        rpc->handler->message(rpc, message);
    } else if (data[0] != 1 || rpc->coding == GW_GRPC_IDENTITY) {
        refuse(rpc, HT_EPROTO,
               "a message is marked as compressed without a grpc-encoding");
    } else if (rpc->coding == GW_GRPC_OTHER_CODING) {
        refuse(rpc, HT_EUNSUPPORTED,
               "this grpc-encoding is not supported; use " GW_GRPC_CODINGS);
    } else {
        deliver_inflated(rpc, message);
    }
}

/* Returns the size, including the prefix, of the message at offset `at` in
 * rpc->in, or 0 if it is incomplete.  If the message is too large, fails the
 * call and returns 0. */
static size_t complete_size_at(struct gw_rpc *rpc, size_t at)
{
    size_t left = rpc->in.len - at;
    uint64_t len;

    if (left < GW_GRPC_PREFIX_BYTES) {
        return 0;
    }
    len = hti_get_be(rpc->in.data + at + 1, 4);
    if (len > config_of(rpc)->message_bytes_max) {
        refuse_size(rpc);
        return 0;
    }
    len += GW_GRPC_PREFIX_BYTES;
    return len <= left ? (size_t)len : 0;
}

static void read_stream(struct gw_rpc *rpc)
{
    size_t at = 0, len;

    while (rpc->stage == GW_RPC_OPEN && !rpc->paused && gw_rpc_has_room(rpc) &&
           (len = complete_size_at(rpc, at)) > 0) {
        deliver_message(rpc, rpc->in.data + at, len);
        /* If the handler has paused, keep the message so that it is delivered
         * again. */
        at += rpc->paused ? 0 : len;
    }
    if (at > 0) {
        rpc->in.len -= at;
        memmove(rpc->in.data, rpc->in.data + at, rpc->in.len);
    }
    if (rpc->ended && rpc->in.len == 0) {
        gw_rpc_fail(rpc, HT_OK, "");
    } else if (rpc->ended && complete_size_at(rpc, 0) == 0) {
        gw_rpc_fail(rpc, HT_EPROTO, "the request ends inside a message");
    }
}

/* Reads a request that must consist of exactly one message.  The message is
 * passed to the handler only after the request has ended. */
static void read_single(struct gw_rpc *rpc)
{
    size_t len = complete_size_at(rpc, 0);

    if (rpc->stage == GW_RPC_FINISHED) {
        return;
    }
    if (len > 0 && rpc->message_complete_ms == 0) {
        rpc->message_complete_ms = rpc->h2->conn->heard_ms;
    }
    if ((len > 0 && len < rpc->in.len) || (rpc->ended && rpc->in.len == 0)) {
        refuse(rpc, HT_EUNSUPPORTED, NO_STREAMS);
    } else if (rpc->ended && len == 0) {
        refuse(rpc, HT_EPROTO, "the request ends inside a message");
    } else if (rpc->ended) {
        deliver_message(rpc, rpc->in.data, len);
        if (!rpc->paused) {
            hti_bytes_fini(&rpc->in);
        }
    }
}

void gw_rpc_read(struct gw_rpc *rpc)
{
    if (rpc->stage == GW_RPC_OPEN && rpc->handler->takes_stream) {
        read_stream(rpc);
    } else if (rpc->stage == GW_RPC_OPEN && (!rpc->given || rpc->paused)) {
        read_single(rpc);
    }
    set_timer(rpc);
}

void gw_rpc_receive(struct gw_rpc *rpc, ht_bytes data)
{
    /* The limit on buffered input, which accumulates while a message is
     * incomplete or the handler is not ready for it. */
    size_t max = config_of(rpc)->message_bytes_max + GW_GRPC_PREFIX_BYTES;

    if (rpc->stage == GW_RPC_FINISHED || rpc->http_status != 0) {
        return;
    }
    hti_bytes_put(&rpc->in, data.data, data.len);
    if (rpc->in.failed) {
        gw_rpc_fail(rpc, HT_ENOMEM, "");
    }
    gw_rpc_read(rpc);
    if (rpc->stage != GW_RPC_FINISHED && rpc->in.len > max) {
        refuse_size(rpc);
    }
    if (rpc->stage == GW_RPC_FINISHED) {
        hti_bytes_fini(&rpc->in);
    }
}

void gw_rpc_receive_end(struct gw_rpc *rpc)
{
    rpc->ended = true;
    if (rpc->http_status != 0) {
        gw_rpc_fail(rpc, HT_EPROTO, "");
    }
    gw_rpc_read(rpc);
}

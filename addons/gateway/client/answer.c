/* SPDX-License-Identifier: Apache-2.0 */
/* answer.c - sends the gateway's answers to a web client, encoded in the format
 * that the client uses (JSON or protobuf).  If the client may repeat its
 * request, the answer is also stored, so that the repeated request can get the
 * same answer. */
#include <stdlib.h>
#include <string.h>

#include "addons/gateway/call/dedupe.h"
#include "addons/gateway/call/op.h"
#include "addons/gateway/call/span.h"
#include "addons/gateway/net/state.h"
#include "base/text/utf8.h"
#include "typed/json/json_real.h"

char *gw_repaired(const char *text)
{
    char *copy = strdup(text);

    if (copy != NULL) {
        hti_utf8_repair(copy, strlen(copy));
    }
    return copy;
}

ht_err gw_encode(const struct gw_client *client,
                 const struct gw_message *message,
                 struct gw_frame **ret_frame)
{
    struct gw_message out = *message;
    char *reason = out.reason != NULL ? gw_repaired(out.reason) : NULL;
    struct gw_frame *frame = NULL;
    char *data = NULL;
    size_t len = 0;
    ht_err err;

    out.reason = reason;
    err = gw_message_write(client->encoding, &out, &data, &len);
    if (err == HT_OK && client->canonical && client->encoding != GW_PB) {
        len = hti_json_shorten(data);
    }
    if (err == HT_OK) {
        frame = gw_frame_new(client->encoding, data, len);
    }
    free(data);
    free(reason);
    if (frame == NULL) {
        return err != HT_OK ? err : HT_ENOMEM;
    }
    /* Such a frame would close even a client that reads at once, as too slow.
     */
    if (gw_frame_cost(frame) > client->gateway->config->queued_bytes_max) {
        gw_frame_unref(frame);
        return HT_ETOOBIG;
    }
    *ret_frame = frame;
    return HT_OK;
}

void gw_send(struct gw_client *client, const struct gw_message *message)
{
    struct gw_frame *frame = NULL;
    ht_err err = gw_encode(client, message, &frame);

    if (err == HT_OK) {
        gw_client_send_frame(client, frame);
    } else if (message->type == GW_TYPE(ERROR)) {
        gw_client_close(client, GW_CLOSE_INTERNAL, "a message was lost");
    } else if (err == HT_ETOOBIG) {
        gw_send_about(client, message->to != NULL ? message->to : message->from,
                      err, "a message was lost: " GW_TOO_LARGE);
    } else {
        gw_send_about(client, message->to, HT_EPROTO,
                      "a message was lost: it cannot be written");
    }
    gw_frame_unref(frame);
}

static struct gw_message answer_to(const struct gw_message *in,
                                   Hardtack__Gateway__Type type)
{
    return (struct gw_message){
        .type = type, .to = in->from, .from = in->to, .msg_id = in->msg_id};
}

static struct gw_message
error_to(const struct gw_message *in, ht_err err, const char *reason)
{
    struct gw_message out = answer_to(in, GW_TYPE(ERROR));

    out.code = ht_errname(err);
    out.reason = reason[0] != '\0' ? reason : ht_strerror(err);
    return out;
}

void gw_send_error(struct gw_client *client,
                   const struct gw_message *in,
                   ht_err err,
                   const char *reason)
{
    struct gw_message out = error_to(in, err, reason);

    gw_send(client, &out);
}

void gw_send_about(struct gw_client *client,
                   const char *from,
                   ht_err err,
                   const char *reason)
{
    gw_send_error(client, &(struct gw_message){.to = from}, err, reason);
}

void gw_send_ok(struct gw_client *client, const struct gw_message *in)
{
    struct gw_message out = answer_to(in, GW_TYPE(OK));

    if (in->msg_id[0] != '\0') {
        gw_send(client, &out);
    }
}

/* ---- answers to ops ----------------------------------------------------- */

/* Sends the answer and stores it.  An error takes the place of an answer that
 * cannot be sent.  If even that fails the client is closed, so that it never
 * waits in vain. */
static void answer(struct gw_op *op, const struct gw_message *out)
{
    struct gw_client *client = op->client;
    struct gw_frame *frame = NULL;
    ht_err err = gw_encode(client, out, &frame);

    if (err != HT_OK) {
        const struct gw_message instead =
            error_to(&op->in, err == HT_ETOOBIG ? err : HT_EFAILED,
                     err == HT_ETOOBIG
                         ? "the call was answered, but " GW_TOO_LARGE
                         : "the call was answered, but the answer was lost");

        err = gw_encode(client, &instead, &frame);
    }
    if (err != HT_OK) {
        gw_client_close(client, GW_CLOSE_INTERNAL, "an answer was lost");
        return;
    }
    if (op->noted) {
        gw_dedupe_answer(client->dedupe, op->in.msg_id, frame);
    }
    gw_client_send_frame(client, frame);
    gw_frame_unref(frame);
}

static void ok(struct gw_op *op)
{
    struct gw_message out = answer_to(&op->in, GW_TYPE(OK));

    if (op->in.msg_id[0] != '\0') {
        answer(op, &out);
    }
}

/* Whether err means that nothing was done.  Then the message may be sent again
 * with the same msg_id.  An actor that ends with a call unanswered, and a store
 * that does not remember a large answer, have done what was asked. */
static bool was_not_done(const struct gw_op *op, ht_err err)
{
    if (op->flowed ||
        (op->called && (err == HT_ENOPROC || err == HT_ETOOBIG))) {
        return false;
    }
    if (!op->called && err == HT_EEXPIRED) { /* while the op was parked */
        return true;
    }
    return err == HT_EBUSY || err == HT_ENOCONN || err == HT_ENOPROC ||
           err == HT_EDENIED || err == HT_EAUTH || err == HT_EARGS ||
           err == HT_ENOVARIANT || err == HT_ENOMEM || err == HT_ETOOBIG ||
           err == HT_EOVERLOAD;
}

static void fail(struct gw_op *op, ht_err err, const char *reason)
{
    struct gw_message out = error_to(&op->in, err, reason);

    if (op->noted && was_not_done(op, err)) {
        gw_dedupe_forget(op->client->dedupe, op->in.msg_id);
        op->noted = false;
    }
    answer(op, &out);
}

/* Completes a message that has only its payload. */
static void address(struct gw_message *out,
                    const struct gw_op *op,
                    Hardtack__Gateway__Type type)
{
    out->type = type;
    out->to = op->in.from;
    out->from = op->in.to;
    out->msg_id = op->in.msg_id;
}

static void reply(struct gw_op *op, struct gw_message *out)
{
    address(out, op, GW_TYPE(REPLY));
    answer(op, out);
}

static ht_err
item(const struct gw_op *op, struct gw_message *out, char reason[GW_REASON_MAX])
{
    struct gw_frame *frame = NULL;
    ht_err err;

    address(out, op, GW_TYPE(ITEM));
    err = gw_encode(op->client, out, &frame);
    if (err == HT_ETOOBIG) {
        return gw_fail(reason, err, "an item was lost: " GW_TOO_LARGE);
    }
    if (err == HT_OK) {
        gw_client_send_frame(op->client, frame);
    }
    gw_frame_unref(frame);
    return err;
}

/* The service is the actor's name or the entity's type, as between actors. */
static void describe_span(const struct gw_op *op)
{
    char service[GW_SPAN_TEXT_BYTES];

    (void)hti_utf8_copy(service, sizeof(service), op->in.to,
                        strcspn(op->in.to, "/"));
    ht_span_set_text(op->span, "rpc.system", "hardtack");
    ht_span_set_text(op->span, "rpc.system.name", "hardtack");
    ht_span_set_text(op->span, "rpc.service", service);
    ht_span_set_text(op->span, "rpc.method", op->in.method);
    ht_span_set_text(op->span, "network.protocol.name", "websocket");
}

static bool end_span(const struct gw_op *op)
{
    ht_span_set_text(op->span, "rpc.response.status_code",
                     ht_errname(op->result));
    return op->result != HT_OK;
}

const struct gw_answerer gw_websocket_answerer = {
    .ok = ok,
    .reply = reply,
    .fail = fail,
    .item = item,
    .has_room = gw_stream_queue_has_room,
    .span_name = "gateway WebSocket",
    .describe_span = describe_span,
    .end_span = end_span,
    .durations = offsetof(struct gw_loop, websocket_us),
};

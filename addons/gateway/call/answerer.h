/* SPDX-License-Identifier: Apache-2.0 */
/* answerer.h - how an op (op.h) reaches the web client that waits for its
 * answer.  Each kind of client fills in one table: WebSocket in
 * client/answer.c, HTTP in http/answerer.c, and gRPC in grpc/answerer.c.
 *
 * Exactly one of ok, reply and fail is called for an op, unless its client ends
 * first.
 *
 * Thread: the actor that represents the web client, except for end_span. */
#ifndef GW_CALL_ANSWERER_H
#define GW_CALL_ANSWERER_H

#include "addons/gateway/codec/message.h"

struct gw_op;

struct gw_answerer {
    /* Makes the client's rights those of the op's caller.  It is NULL if a
     * client has only one caller at a time. */
    void (*enter)(const struct gw_op *op);

    /* A cast was accepted, or a stream has ended. */
    void (*ok)(struct gw_op *op);
    /* A call was answered.  Only the payload of out is set. */
    void (*reply)(struct gw_op *op, struct gw_message *out);
    /* A reason of "" stands for the error's usual text. */
    void (*fail)(struct gw_op *op, ht_err err, const char *reason);

    /* Sends an item of a stream.  Only the payload of out is set.  This
     * function and has_room are NULL if the client can read no streams. */
    ht_err (*item)(const struct gw_op *op,
                   struct gw_message *out,
                   char reason[GW_REASON_MAX]);
    /* Whether the client can take a further item now.  If it cannot,
     * gw_stream_go_on() is called when it can. */
    bool (*has_room)(const struct gw_op *op);

    /* NULL: the span is named after the op's gRPC service and method. */
    const char *span_name;
    /* Adds the protocol's attributes to op->span. */
    void (*describe_span)(const struct gw_op *op);
    /* Adds op->result to op->span, and returns whether that result makes the
     * span a failed one.  It must not use the op's client. */
    bool (*end_span)(const struct gw_op *op);
    /* The offset in struct gw_loop of the histogram of the ops' durations. */
    size_t durations;
};

#endif /* GW_CALL_ANSWERER_H */

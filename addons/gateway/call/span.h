/* SPDX-License-Identifier: Apache-2.0 */
/* span.h - the span of a web client's call or cast in a distributed trace.  It
 * is a server span, with the attributes that OpenTelemetry's semantic
 * conventions define for HTTP and for RPC.
 *
 * Thread: that of the op (op.h). */
#ifndef GW_CALL_SPAN_H
#define GW_CALL_SPAN_H

#include "addons/gateway/call/op.h"

/* The room for an attribute that is a part of a client's text. */
#define GW_SPAN_TEXT_BYTES 512

/* Sets op->span and op->trace, if the op is traced.  It continues the client's
 * trace, and clears in.traceparent and in.tracestate, which may be borrowed. */
void gw_span_begin(struct gw_op *op);
/* Ends op->span with op->result.  It does not use the op's client. */
void gw_span_end(struct gw_op *op);
/* Sets the attributes of the server.  authority is the HOST[:PORT] that the
 * client has asked for, or NULL. */
void gw_span_set_server(ht_span *span, const char *authority, bool tls);

#endif /* GW_CALL_SPAN_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* span.h - the span of a web client's call or cast in a distributed trace.  It
 * is a server span, with the attributes that OpenTelemetry's semantic
 * conventions define for HTTP and for RPC.
 *
 * Thread: that of the op (op.h). */
#ifndef GW_CALL_SPAN_H
#define GW_CALL_SPAN_H

#include "addons/gateway/call/op.h"

/* Sets op->span and op->trace, if the op is traced.  It continues the client's
 * trace, and clears in.traceparent and in.tracestate, which may be borrowed. */
void gw_span_begin(struct gw_op *op);
/* Ends op->span with op->result.  It does not use the op's client. */
void gw_span_end(struct gw_op *op);

#endif /* GW_CALL_SPAN_H */

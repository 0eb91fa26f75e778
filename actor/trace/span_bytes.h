/* SPDX-License-Identifier: Apache-2.0 */
/* span_bytes.h - turns a finished span into bytes and back, so that a
 * subprocess can hand its spans to its parent.  Both run the same build on one
 * machine, so the format is not stable.  The member `to` is left to the caller,
 * because a ref means something else in each process.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_TRACE_SPAN_BYTES_H
#define HTI_ACTOR_TRACE_SPAN_BYTES_H

#include "actor/trace/spans.h"
#include "base/data/bytes.h"

/* Appends a timed span to out, with its tracestate and its attributes. */
void hti_span_encode(const ht_span *span, struct hti_bytes *out);
/* Makes a span of node, for hti_spans_add().  The bytes need not be trusted.
 * Returns HT_EPROTO or HT_ENOMEM. */
HT_MUSTUSE ht_err hti_span_decode(ht_node *node,
                                  ht_bytes bytes,
                                  ht_span **ret_span);

#endif /* HTI_ACTOR_TRACE_SPAN_BYTES_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/trace.h - following one request through the cluster.
 *
 * Each callback of an actor, and each ordinary thread, is in one trace or in
 * none.  Casts and calls carry it to their handlers.  It goes on in on_reply,
 * after a wait, and in the functions of ht_block().  Other callbacks (init,
 * timers, events) begin in no trace.  So most programs need nothing from this
 * header; docs/tracing.md says how to see the traces.
 *
 * A message of ht_msg_new() is in the trace in which it was made.
 *
 * Any thread may call these functions, and none blocks. */
#ifndef HARDTACK_TRACE_H
#define HARDTACK_TRACE_H

#include <hardtack/actor.h>

#ifdef __cplusplus
extern "C" {
#endif

#define HT_TRACE_SAMPLED 1 /* the spans of the trace are exported */

/** A W3C trace context.  It is a plain value; all zero is no trace. */
typedef struct ht_trace {
    uint8_t trace_id[16];
    uint8_t span_id[8];
    uint8_t flags; /* HT_TRACE_SAMPLED; other bits are private */
    /* 0: no trace.  Each message and each on_reply takes one, so that an
     * endless exchange of messages does not make an endless trace. */
    uint8_t hops;
} ht_trace;

/** The trace of this callback or thread. */
HT_API ht_trace ht_trace_current(void);
/** Be in another trace, or with NULL in none, and return the one before.  In a
 *  callback, this holds until that returns. */
HT_API ht_trace ht_trace_set(const ht_trace *trace);
/** Be in the trace of a call that self has not answered yet, for example in a
 *  timer's callback.  In none if there is no such call. */
HT_API void ht_trace_resume(ht_actor *self, ht_call call);

#define HT_TRACEPARENT_BYTES 56
/** Read the value of a traceparent header.  HT_EINVAL: it is NULL or invalid.
 */
HT_API ht_err ht_trace_parse(const char *text, ht_trace *ret_trace);
/** Write such a value, or "" for no trace.  Returns text. */
HT_API char *ht_trace_format(const ht_trace *trace,
                             char text[HT_TRACEPARENT_BYTES]);

/** A piece of work with a name, a beginning and an end. */
typedef struct ht_span ht_span;

/** Begin a span, which is the parent of what this callback or thread sends from
 *  now on.  Outside a trace it begins one, if tracing is on.  Copies at most 63
 *  bytes of name.  Returns NULL if there is no trace, or no memory. */
HT_API ht_span *ht_span_begin(ht_node *node, const char *name);
/** End and free a span, in any callback or thread, before its node is freed.
 *  If it is the current span, its parent is that again.  NULL is fine. */
HT_API void ht_span_end(ht_span *span, ht_err result);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_TRACE_H */

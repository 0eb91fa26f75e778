/* SPDX-License-Identifier: Apache-2.0 */
/* trace.h - implements distributed tracing for actors.  It passes the trace
 * context from the sender of a message to its handler, and begins spans.
 *
 * The current context of a thread is hti_thread.trace.  It is cleared after
 * each callback of an actor, and saved while a callback waits.  A message
 * carries a copy of the context.  The caller and the callee of a call each have
 * a span, which keeps the context for their later callbacks.  An untraced
 * message pays only for a few tests of flags. */
#ifndef HTI_ACTOR_TRACE_TRACE_H
#define HTI_ACTOR_TRACE_TRACE_H

#include "actor/mailbox/item.h"
#include "actor/state/thread.h"
#include "actor/trace/spans.h"

/* Returns this thread's current trace, or NULL. */
static inline const ht_trace *hti_trace_current(void)
{
    return hti_thread.trace.hops != 0 ? &hti_thread.trace : NULL;
}

static inline void hti_trace_clear(void)
{
    hti_thread.trace.hops = 0;
}

/* Returns the trace that a message carries, or NULL. */
static inline const ht_trace *hti_msg_trace(const ht_msg *msg)
{
    return msg->item.traced ? (const ht_trace *)msg->variant - 1 : NULL;
}

/* Makes trace the current trace, with one hop used up.  NULL clears the current
 * trace. */
void hti_trace_enter(const ht_trace *trace);

/* Begins the caller's span of a call, and perhaps a new trace. view->trace then
 * points into the span.  Returns NULL if the call is not traced. */
ht_span *hti_span_of_call(ht_node *node, struct hti_view *view, bool stream);
/* Begins a trace for a call that has arrived from another node without a trace,
 * unless the callee is a system actor. view->trace then points to *room. */
void hti_trace_adopt(ht_node *node, struct hti_view *view, ht_trace *room);
/* Begins the span of a handler in the current trace, and makes it the current
 * span.  Returns NULL if no span was begun.  (run) */
ht_span *
hti_span_of_handler(ht_actor *self, const ht_msg *msg, enum hti_span_kind kind);
/* Ends a span and takes ownership of it.  The current trace does not change.
 * span may be NULL.  No lock may be held. */
void hti_span_end(ht_span *span, ht_err result);
/* Sets span->actor, if that is empty and span->to has a name here. */
void hti_span_name_actor(ht_span *span);
/* Sets span->to_node, unless it is set. */
void hti_span_name_node(ht_span *span);

#endif /* HTI_ACTOR_TRACE_TRACE_H */

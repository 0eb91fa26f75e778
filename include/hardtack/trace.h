/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/trace.h - distributed tracing, which follows one request through the
 * cluster.
 *
 * Each callback of an actor, and each thread outside the actors, has a current
 * trace or no trace.  Casts and calls carry the current trace to their
 * handlers.  The trace also continues in the callback that receives a call's
 * reply, after a blocking call has returned, and in the functions passed to
 * ht_block().  Other callbacks (init, timers and events) begin without a trace.
 * Because all this is automatic, most programs do not need this header;
 * docs/tracing.md explains how to view traces.
 *
 * A message from ht_msg_new() belongs to the trace that was current when the
 * message was created.
 *
 * Any thread may call these functions, and they never block. */
#ifndef HARDTACK_TRACE_H
#define HARDTACK_TRACE_H

#include <hardtack/actor.h>

#ifdef __cplusplus
extern "C" {
#endif

/** The bit in ht_trace.flags that says that the trace's spans are exported. */
#define HT_TRACE_SAMPLED 1

/** A W3C trace context.  It is a plain value that may be copied.  All zero
 * means no trace. */
typedef struct ht_trace {
    uint8_t trace_id[16];
    uint8_t span_id[8];
    /* HT_TRACE_SAMPLED may be set here.  The other bits are private. */
    uint8_t flags;
    /* How many more hops the trace may make; 0 means no trace.  Each message,
     * and each callback that receives a reply, uses up one hop, so that an
     * endless exchange of messages does not produce an endless trace. */
    uint8_t hops;
} ht_trace;

/** Returns the current trace of the running callback or thread. */
HT_API ht_trace ht_trace_current(void);
/**
 * Makes *trace the current trace, or clears the current trace if trace is NULL.
 * Returns the previous trace.  Inside a callback, the change lasts until the
 * callback returns.
 */
HT_API ht_trace ht_trace_set(const ht_trace *trace);
/**
 * Makes the trace of a call that self has received, but not yet answered, the
 * current trace again.  Use it when a later callback, such as a timer's,
 * continues the work on that call.  If self has no open call with this id, the
 * current trace is cleared.
 */
HT_API void ht_trace_resume(ht_actor *self, ht_call call);

/** The size of a buffer for the value of a traceparent header, with its NUL. */
#define HT_TRACEPARENT_BYTES 56
/** Parses the value of a W3C traceparent header.  Returns HT_EINVAL if text is
 * NULL or malformed. */
HT_API ht_err ht_trace_parse(const char *text, ht_trace *ret_trace);
/**
 * Writes a trace to the buffer `text` as the value of a W3C traceparent header,
 * or writes "" for an empty trace.  Returns text.
 */
HT_API char *ht_trace_format(const ht_trace *trace,
                             char text[HT_TRACEPARENT_BYTES]);

/** The size of a buffer for the value of a tracestate header, with its NUL. */
#define HT_TRACESTATE_BYTES 513
/**
 * Writes a trace's W3C tracestate to the buffer `text`, or writes "" if it has
 * none.  Returns text.  Send it as the header tracestate wherever you send the
 * header traceparent.
 */
HT_API char *ht_trace_state(const ht_trace *trace,
                            char text[HT_TRACESTATE_BYTES]);
/**
 * Gives *trace the value of a W3C tracestate header, which is copied.  NULL and
 * "" remove the tracestate.  Earlier copies of *trace keep theirs; pass trace
 * to ht_trace_set() so that your next messages carry the new one.  A text that
 * is too long loses whole members.
 *
 * Returns HT_EINVAL if *trace is empty or the text is malformed, and HT_ENOMEM
 * if there is no room for the text.  After an error, *trace is unchanged.
 */
HT_API ht_err ht_trace_set_state(ht_trace *trace, const char *text);

/** A span: a named and timed unit of work within a trace. */
typedef struct ht_span ht_span;

/**
 * Begins a span, which becomes the parent of everything that this callback or
 * thread sends from now on.  If no trace is current and tracing is on, it also
 * begins a new trace.  The span's name is copied, and cut to 63 bytes.  End the
 * span with ht_span_end().  Returns NULL if no trace is current afterwards, or
 * if memory runs out.
 */
HT_API ht_span *ht_span_begin(ht_node *node, const char *name);
/**
 * Ends a span with a result, and frees it.  Any callback or thread may call
 * this, but only before the span's node is freed.  If the span is the current
 * span, its parent becomes current again.  Does nothing for NULL.
 */
HT_API void ht_span_end(ht_span *span, ht_err result);

/** The role of a span, as OpenTelemetry defines it. */
typedef enum ht_span_kind {
    /* Work within the program.  This is the default. */
    HT_SPAN_INTERNAL = 1,
    /* Handling a request from another program, until its answer. */
    HT_SPAN_SERVER,
    /* Waiting for the answer of another program, such as a database. */
    HT_SPAN_CLIENT,
    /* Sending a message that has no answer. */
    HT_SPAN_PRODUCER,
    /* Handling a message that has no answer. */
    HT_SPAN_CONSUMER,
} ht_span_kind;

/** Returns whether a span is sampled and its node has a collector.  If not, you
 * can save the work of computing its attributes.  Returns false for NULL. */
HT_API bool ht_span_is_exported(const ht_span *span);
/** Sets the kind with which a span is exported.  Only one thread at a time may
 * change a span.  Does nothing for NULL. */
HT_API void ht_span_set_kind(ht_span *span, ht_span_kind kind);
/**
 * Sets an attribute of a span.  The key is copied and cut to 63 bytes, and the
 * value is copied and cut to 511 bytes.  A span keeps its first 32 keys.  Only
 * one thread at a time may change a span.  Does nothing if an argument is NULL,
 * if the span is not exported, or if memory runs out.
 */
HT_API void ht_span_set_text(ht_span *span, const char *key, const char *value);
/** Works like ht_span_set_text(), for a value that is an integer. */
HT_API void ht_span_set_number(ht_span *span, const char *key, int64_t value);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_TRACE_H */

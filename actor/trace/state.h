/* SPDX-License-Identifier: Apache-2.0 */
/* state.h - keeps the W3C tracestate of traces, the text in which tracing
 * systems pass on data of their own.
 *
 * An ht_trace is a small value that messages and programs copy, so it has no
 * room for the text.  The texts are in one table for the whole process.  Six
 * private bits of ht_trace.flags say which of its trace's texts a context has.
 * These bits mean nothing in another process, so a context leaves the process
 * only through hti_trace_encode().
 *
 * Every open span holds its text, so a text stays while a call or a handler of
 * its trace is in progress.  Of the texts that nobody holds, the table keeps
 * the most recently used.  A trace without a tracestate never uses the table.
 *
 * Thread: any.  No other lock is taken while the table's lock is held. */
#ifndef HTI_ACTOR_TRACE_STATE_H
#define HTI_ACTOR_TRACE_STATE_H

#include <hardtack/trace.h>

#define HTI_TRACE_STATE_BITS      0x7e
#define HTI_TRACE_STATES_IDLE_MAX 16384
#define HTI_TRACE_ENCODED_MAX     (sizeof(ht_trace) + HT_TRACESTATE_BYTES)

struct hti_trace_state;

static inline bool hti_trace_has_state(const ht_trace *trace)
{
    return (trace->flags & HTI_TRACE_STATE_BITS) != 0;
}

/* Keeps the tracestate of a context in the table until it is released.  Returns
 * NULL if the context has none. */
struct hti_trace_state *hti_trace_state_hold(const ht_trace *trace);
void hti_trace_state_release(struct hti_trace_state *state);
/* The text is printable ASCII, and is valid while state is held. */
const char *hti_trace_state_text(const struct hti_trace_state *state);

/* Writes a context for another process, and returns its length.  The encoding
 * is the ht_trace, followed by the tracestate without a NUL. */
size_t hti_trace_encode(const ht_trace *trace,
                        uint8_t out[HTI_TRACE_ENCODED_MAX]);
/* Reads an encoded context.  The result points into bytes or to room, and is
 * NULL if bytes has no valid context.  A malformed tracestate is dropped. */
const ht_trace *hti_trace_decode(ht_bytes bytes, ht_trace *room);

#endif /* HTI_ACTOR_TRACE_STATE_H */

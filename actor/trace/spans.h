/* SPDX-License-Identifier: Apache-2.0 */
/* spans.h - stores a node's finished spans, the timed operations of distributed
 * tracing.  One queue holds spans for the code that exports them.  A second
 * list keeps the latest spans for the command `hardtack trace`.
 *
 * Thread: any.  Lifetime: that of the node. */
#ifndef HTI_ACTOR_TRACE_SPANS_H
#define HTI_ACTOR_TRACE_SPANS_H

#include <hardtack.h>
#include <pthread.h>
#include <string.h>
#include <sys/queue.h>

#include "actor/registry/directory.h"
#include "actor/state/state.h"
#include "base/report/log.h"

/* In ht_trace.flags: each node keeps the spans, also if its tracing is off. */
#define HTI_TRACE_KEPT          0x80

#define HTI_SPANS_QUEUED_MAX    16384 /* then new ones are dropped */
#define HTI_SPANS_KEPT_MAX      1000  /* then the oldest is forgotten */
#define HTI_SPAN_TEXT_BYTES     64
#define HTI_SPAN_VALUE_BYTES    512
#define HTI_SPAN_ATTRIBUTES_MAX 32

/* The numbers are OpenTelemetry's. */
enum hti_span_kind {
    HTI_SPAN_NONE = 0, /* it is never timed */
    HTI_SPAN_OWN = 1,  /* ht_span_begin() */
    HTI_SPAN_SERVER =
        2, /* a call, from its handler's beginning to its answer */
    HTI_SPAN_CLIENT = 3, /* a call, until its caller takes the answer */
    HTI_SPAN_CAST = 5,   /* the handler of a cast */
};

/* An attribute from ht_span_set_text() or _number().  The texts are printable
 * UTF-8, and a number is kept as its digits. */
struct hti_span_attribute {
    struct hti_span_attribute *next;
    bool is_number;
    char key[HTI_SPAN_TEXT_BYTES];
    char value[];
};

struct ht_span {
    STAILQ_ENTRY(ht_span) entry;
    ht_node *node;
    ht_trace parent; /* its span_id is zero if this is a root */
    ht_trace context;
    struct hti_trace_state *state; /* the tracestate that it holds, or NULL */
    struct hti_span_attribute *attributes; /* a list that it owns */
    /* If this is false, the span only carries its parent's context, and the
     * fields below are not set. */
    bool timed;
    bool stream; /* A stream may last long, so it is never logged as slow. */
    enum hti_span_kind kind;
    ht_span_kind exported_kind; /* kind, unless ht_span_set_kind() changes it */
    ht_err result;
    uint64_t begin_ns, end_ns; /* by the node's clock */
    ht_ref to;                 /* the actor that gets the message, or none */
    /* Printable UTF-8; "": not known. */
    char actor[HTI_SPAN_TEXT_BYTES], method[HTI_SPAN_TEXT_BYTES];
    char to_node[HTI_NAME_BYTES_MAX + 1];
};

void hti_spans_init(struct hti_spans *spans);
void hti_spans_fini(struct hti_spans *spans);
/* Configures tracing.  Call it once, before the first scheduler runs.  Fails
 * with HT_ENOMEM. */
HT_MUSTUSE ht_err hti_spans_configure(ht_node *node,
                                      const struct hti_trace_config *config);
/* Takes a timed span that has ended. */
void hti_spans_add(ht_span *span);
/* Removes and returns the oldest queued span, or NULL.  The caller frees it
 * with hti_span_free(). */
ht_span *hti_spans_take(ht_node *node);
void hti_span_free(ht_span *span); /* does nothing for NULL */
/* Copies the kept spans of a trace, and returns their number. */
size_t hti_spans_copy_kept(ht_node *node,
                           const uint8_t trace_id[16],
                           ht_span ret_spans[HTI_SPANS_KEPT_MAX]);

static inline bool hti_span_is_root(const ht_span *span)
{
    return memcmp(span->parent.span_id, &(uint64_t){0}, sizeof(uint64_t)) == 0;
}

#endif /* HTI_ACTOR_TRACE_SPANS_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* run.h - lets a run of small casts share one frame.  A *run* is a sequence of
 * casts that differ only in their arguments.  Its frame has one Cast, and only
 * the arguments of each further cast (proto/envelope.h).  That saves both nodes
 * most of their work for a frame.
 *
 * A cast joins the frame while that waits in the outbox, as the newest frame.
 * So a run delays no cast, and changes no order.  The frame of a new run has
 * room for little more than its first cast, and each frame that fills up is
 * followed by one of twice its size.  So little room is wasted on short runs.
 */
#ifndef HTI_CLUSTER_OUTBOX_RUN_H
#define HTI_CLUSTER_OUTBOX_RUN_H

#include <string.h>

#include "base/os/spin.h"
#include "proto/envelope.h"

/* The largest arguments of a cast in a run. */
#define HTI_RUN_ARGS_MAX 256
/* The longest frame of a run.  It is still read in place, and copied for
 * writing, like the frame of a single small cast. */
#define HTI_RUN_BYTES_MAX 4000

/* While it waits, a cast that has joined a run counts for so many more bytes
 * than it has in the frame.  Otherwise the limits of an outbox would admit many
 * times as many tiny casts, and the peer makes a whole message of each. */
#define HTI_RUN_CAST_BYTES UINT64_C(24)

/* Begins as all zero.  The lock guards all other members. */
struct hti_run {
    struct hti_spin lock;
    struct hti_frame *frame;    /* it can grow; NULL if none can */
    struct hti_wire_cast first; /* points into frame */
    size_t capacity;            /* the greatest frame->len that has room */
    size_t next_capacity;       /* not 0 if the last run has filled its frame */
};

static inline bool hti_run_may_have(const struct hti_wire_cast *cast)
{
    return cast->what.len <= HTI_RUN_ARGS_MAX && cast->trace.len == 0 &&
           cast->variant.len + cast->metadata.len + cast->to_name.len <=
               HTI_RUN_BYTES_MAX / 2;
}

static inline bool hti_run_same(ht_bytes a, ht_bytes b)
{
    const uint8_t *x = a.data, *y = b.data;

    if (a.len != b.len) {
        return false;
    }
    /* For a short name, a call of memcmp() costs more than this loop. */
    if (a.len > 8) {
        return memcmp(x, y, a.len) == 0;
    }
    for (size_t i = 0; i < a.len; i++) {
        if (x[i] != y[i]) {
            return false;
        }
    }
    return true;
}

/* These fields are also sent if they are present but empty. */
static inline bool hti_run_same_optional(ht_bytes a, ht_bytes b)
{
    return a.data != NULL && b.data != NULL ? hti_run_same(a, b)
                                            : a.data == b.data;
}

/* Call the following functions with the lock held. */

/* Returns whether the cast belongs to the run and fits into its frame. */
static inline bool hti_run_takes(struct hti_run *run,
                                 const struct hti_wire_cast *cast)
{
    const struct hti_wire_cast *first = &run->first;

    if (cast->to != first->to || cast->from != first->from ||
        cast->restriction != first->restriction ||
        !hti_run_same(cast->variant, first->variant) ||
        !hti_run_same_optional(cast->to_name, first->to_name) ||
        !hti_run_same_optional(cast->metadata, first->metadata)) {
        return false;
    }
    if (run->frame->len + hti_run_item_size(cast->what) > run->capacity ||
        run->frame->joined == UINT8_MAX) {
        run->next_capacity = 2 * (size_t)run->frame->len;
        return false;
    }
    return true;
}

/* Makes the frame of a new run, which ends the previous run.  Returns NULL
 * without memory.  If the frame is not queued, call hti_run_end(). */
struct hti_frame *hti_run_begin(struct hti_run *run,
                                const struct hti_wire_cast *cast,
                                uint64_t pair);

static inline void hti_run_end(struct hti_run *run)
{
    run->frame = NULL;
}

#endif /* HTI_CLUSTER_OUTBOX_RUN_H */

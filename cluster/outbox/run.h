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

#include "base/spin.h"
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

/* Call the following functions with the lock held. */

/* Returns whether the cast belongs to the run and fits into its frame. */
bool hti_run_takes(struct hti_run *run, const struct hti_wire_cast *cast);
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

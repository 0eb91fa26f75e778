/* SPDX-License-Identifier: Apache-2.0 */
/* fanout.h - limits the broadcasts of senders that wait for room.
 *
 * One frame for many targets fills their mailboxes as much as a frame for each
 * would, and it cannot be set aside when one of them is full.  So it is charged
 * as a frame for each target, until the peer has acknowledged it.  Otherwise so
 * many would be under way that the mailboxes go far above their limits.
 *
 * The charges have an account of their own.  In the outbox or the send window,
 * they would take the room of all other senders.
 *
 * Thread: any for hti_fanout_is_full() and hti_fanout_charge(), and the link's
 * loop for the rest. */
#ifndef HTI_CLUSTER_OUTBOX_FANOUT_H
#define HTI_CLUSTER_OUTBOX_FANOUT_H

#include "proto/frame.h"

/* Begins as all zero.  The charges are in bytes. */
struct hti_fanout {
    _Atomic uint64_t charged; /* for the frames that are queued or written */
    _Atomic uint64_t more;    /* what the round trip adds to the limit */
    _Atomic bool is_awaited;
    /* The charge of the written frames, and the part of the stream that has
     * them. */
    uint64_t written, begin, end;
};

/* Lets a distant peer have more under way, up to the size of the outbox. */
void hti_fanout_set_rtt(struct hti_fanout *fanout,
                        uint64_t rtt_ns,
                        uint64_t outbox_bytes);
bool hti_fanout_is_full(const struct hti_fanout *fanout);
/* Returns the charge for a frame, which is 0 unless it has is_charged. */
uint64_t hti_fanout_charge(const struct hti_frame *frame);
/* Notes that a frame with that charge was written between these positions. */
void hti_fanout_written(struct hti_fanout *fanout,
                        uint64_t charge,
                        uint64_t begin,
                        uint64_t end);
/* Returns whether the peer should acknowledge at once.  It would otherwise wait
 * for more bytes, which a full account does not admit. */
bool hti_fanout_needs_ack(const struct hti_fanout *fanout);
/* Notes that the peer has the stream up to that position. */
void hti_fanout_arrived(struct hti_fanout *fanout, uint64_t position);

#endif /* HTI_CLUSTER_OUTBOX_FANOUT_H */

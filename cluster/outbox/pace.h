/* SPDX-License-Identifier: Apache-2.0 */
/* pace.h - keeps one fast actor from filling the outbox, the queue of frames
 * that wait to be sent to another node.  Slowing an actor down for that purpose
 * is called pacing.
 *
 * The outbox is large, so that a burst is not refused.  But without pacing, a
 * sender that is always faster than the network would keep the outbox full.
 * The casts (one-way messages) of other senders would then be refused.  The
 * fast sender's own casts would wait so long that they leave the processor's
 * cache before they are written.
 *
 * Only an actor that can cope with a refusal (HT_EBUSY) is paced.  An actor
 * shows that by calling ht_notify_writable() for a target actor.  From then on,
 * its casts to that target are refused as soon as HTI_PACE_BYTES bytes of them
 * wait.  Each outbox has a table with HTI_PACE_PAIRS places for such pairs of
 * sender and target.  If another pair has taken a pair's place, only the size
 * of the outbox limits that pair. */
#ifndef HTI_CLUSTER_OUTBOX_PACE_H
#define HTI_CLUSTER_OUTBOX_PACE_H

#include "base/os/spin.h"
#include "cluster/outbox/run.h"

/* With the last frame, this fills the largest batch (window.c). */
#define HTI_PACE_BYTES (UINT64_C(250) * 1024)
#define HTI_PACE_PAIRS 8

struct hti_paced {
    _Atomic uint64_t pair;
    _Atomic uint64_t pushed, popped; /* bytes, of all pairs that were here */
    uint64_t to;                     /* the target's pid; under the lock */
};

/* Begins as all zero. */
struct hti_pace {
    struct hti_spin lock;
    _Atomic uint64_t bytes; /* if not 0, it replaces HTI_PACE_BYTES */
    unsigned awaited;       /* a bit for each place whose sender waits */
    struct hti_paced places[HTI_PACE_PAIRS];
};

/* Returns the index of the pair's place, which depends on both its halves. */
static inline unsigned hti_pace_place(uint64_t pair)
{
    return (unsigned)(pair ^ pair >> 32) % HTI_PACE_PAIRS;
}

/* ---- senders ------------------------------------------------------------ */

/* Returns the pair's place, or NULL if the pair is not paced. */
static inline struct hti_paced *hti_pace_find(struct hti_pace *pace,
                                              uint64_t pair)
{
    struct hti_paced *paced = &pace->places[hti_pace_place(pair)];

    return atomic_load_explicit(&paced->pair, memory_order_relaxed) == pair
               ? paced
               : NULL;
}

static inline uint64_t hti_paced_bytes(const struct hti_paced *paced)
{
    uint64_t popped = atomic_load(&paced->popped);

    return atomic_load(&paced->pushed) - popped;
}

/* Returns how many bytes of one pair may wait. */
static inline uint64_t hti_pace_limit(const struct hti_pace *pace)
{
    uint64_t bytes = atomic_load_explicit(&pace->bytes, memory_order_relaxed);

    return bytes != 0 && bytes < HTI_PACE_BYTES ? bytes : HTI_PACE_BYTES;
}

/* Starts to pace the pair, if its place is free.  Returns true if too many of
 * its bytes wait.  hti_pace_next() then returns its target once the sender may
 * continue. */
bool hti_pace_await(struct hti_pace *pace, uint64_t pair, uint64_t to);

/* ---- the link's loop ---------------------------------------------------- */

/* The frame has left the outbox. */
static inline void hti_pace_popped(struct hti_pace *pace,
                                   struct hti_frame *frame)
{
    if (frame->is_paced) {
        _Atomic uint64_t *popped =
            &pace->places[hti_pace_place(frame->pair)].popped;

        frame->is_paced = false;
        atomic_store_explicit(
            popped,
            atomic_load_explicit(popped, memory_order_relaxed) + frame->len +
                frame->joined * HTI_RUN_CAST_BYTES,
            memory_order_release);
    }
}

/* Returns the target of a waiting sender that may continue, or 0 if there is
 * none. */
uint64_t hti_pace_next(struct hti_pace *pace);

#endif /* HTI_CLUSTER_OUTBOX_PACE_H */

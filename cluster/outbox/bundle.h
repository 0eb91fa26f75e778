/* SPDX-License-Identifier: Apache-2.0 */
/* bundle.h - lets the small casts of one sender to different actors of a node
 * share one allocation.  A *bundle* is a struct hti_frame that holds several
 * whole frames, one after the other, so the peer gets the usual bytes.
 *
 * Each scheduler has a *packer* for a node, which adds casts to its bundle
 * while that waits in the outbox.  So a bundle delays no cast, and adding one
 * writes to no memory that other schedulers use.  *Sealing* ends a bundle's
 * growth, and counts the added bytes and casts.  cluster/README.md has the
 * rules.
 *
 * These functions know nothing of routes or rooms.  Any thread may call them.
 * The packers belong to the cluster, which an outbox may outlive. */
#ifndef HTI_CLUSTER_OUTBOX_BUNDLE_H
#define HTI_CLUSTER_OUTBOX_BUNDLE_H

#include "cluster/outbox/run.h"

/* A peer would read the fragments of a bundle as one frame.  So a bundle is no
 * longer than a run, which is too short to be cut. */
#define HTI_BUNDLE_BYTES_MAX HTI_RUN_BYTES_MAX
/* A scheduler has so many packers.  Further nodes share them. */
#define HTI_PACKERS 16

/* The lock guards all other members, but the atomic ones may be read without
 * it.  After a scheduler handoff, two threads may send through one packer. */
struct hti_packer {
    _Alignas(128) struct hti_spin lock;
    _Atomic uint64_t last_pair; /* of the last small cast; needs no lock */
    _Atomic(struct hti_frame *) frame; /* it can grow; NULL if none can */
    uint32_t counted; /* the bytes of the last bundle that its outbox counts */

    /* These are valid only while frame is set. */
    uint32_t capacity; /* the greatest frame->len that has room */
    struct hti_bundles *bundles;
    /* The casts of this callback may pass other bundles.  If it is 0, no cast
     * may. */
    uint64_t callback;
};

/* Says who makes the bundles of an outbox, and for which link. */
struct hti_packing {
    struct hti_packer *packers; /* one for each scheduler */
    unsigned count;
    struct hti_link *link;
    _Atomic uint64_t *casts; /* Sealing counts the added casts here. */
};

/* The part of an outbox that its packers share.  Begins as all zero. */
struct hti_bundles {
    /* A packer's bit says that only bundles were queued behind its own. */
    _Atomic uint64_t only_bundles;
    _Atomic bool has_packers, may_grow;
    struct hti_packing by;
    struct hti_mpsc *queue;
    _Atomic uint64_t *bytes; /* Sealing counts the added bytes here. */
};

/* Returns so many packers, to be freed with free(), or NULL without memory. */
struct hti_packer *hti_packers_new(size_t count);

/* ---- frames ------------------------------------------------------------- */

static inline bool hti_is_from_packer(const struct hti_frame *frame)
{
    return frame->grows && frame->packer != 0;
}

/* Returns whether a frame that cannot grow any more holds several frames. */
static inline bool hti_is_bundle(const struct hti_frame *frame)
{
    return frame->grows && frame->bundled != 0;
}

/* Moves the first frame out of a sealed bundle.  Returns NULL without memory.
 */
struct hti_frame *hti_bundle_shift(struct hti_frame *bundle);

/* ---- all bundles of an outbox ------------------------------------------- */

/* The caller of these functions must hold no packer's lock, except for the last
 * one. */

void hti_bundles_start(struct hti_bundles *bundles,
                       const struct hti_packing *by,
                       struct hti_mpsc *queue,
                       _Atomic uint64_t *bytes);
/* Seals all bundles, and forgets the packers.  No push may follow. */
void hti_bundles_stop(struct hti_bundles *bundles);
void hti_bundles_seal(struct hti_bundles *bundles);
/* Seals all bundles, and sets whether later ones may grow.  That also binds a
 * sender that has read its route before this call. */
void hti_bundles_allow(struct hti_bundles *bundles, bool may_grow);
/* Seals a packer's frame that has left the queue, so that it can be read. */
void hti_bundles_popped(struct hti_bundles *bundles,
                        const struct hti_frame *frame);

/* Keeps later casts from passing what the caller has just queued.  Relaxed
 * order is enough: a packer sets its bit before its push, and each later push
 * acquires what that one has released. */
static inline void hti_bundles_end_passing(struct hti_bundles *bundles)
{
    if (atomic_load_explicit(&bundles->only_bundles, memory_order_relaxed) !=
        0) {
        atomic_store_explicit(&bundles->only_bundles, 0, memory_order_relaxed);
    }
}

/* ---- one packer --------------------------------------------------------- */

static inline struct hti_frame *
hti_packer_frame(const struct hti_packer *packer)
{
    return atomic_load_explicit(&packer->frame, memory_order_relaxed);
}

/* Returns whether a cast has the sender of the last one, and another target.
 * Casts to one target are cheaper in a run (run.h). */
static inline bool hti_packer_wants(const struct hti_packer *packer,
                                    uint64_t pair)
{
    uint64_t last =
        atomic_load_explicit(&packer->last_pair, memory_order_relaxed);

    return last != pair && hti_pair_sender(last) == hti_pair_sender(pair);
}

static inline void hti_packer_note(struct hti_packer *packer, uint64_t pair)
{
    atomic_store_explicit(&packer->last_pair, pair, memory_order_relaxed);
}

/* Call the following functions with the packer's lock held. */

/* Seals the packer's bundle, if it has one.  Returns how many bytes that has
 * added to the outbox of `bundles`, which may not be the bundle's outbox. */
size_t hti_packer_seal(struct hti_packer *packer,
                       const struct hti_bundles *bundles);
/* Makes the frame of the next bundle, with room for at most len_max bytes.  The
 * casts of that callback may pass other bundles, unless it is 0.  Returns NULL
 * without memory. */
struct hti_frame *hti_packer_begin(struct hti_packer *packer,
                                   struct hti_bundles *bundles,
                                   const struct hti_wire_cast *cast,
                                   uint64_t pair,
                                   size_t len_max,
                                   uint64_t callback);
/* Lets that frame grow, once it is queued. */
void hti_packer_open(struct hti_packer *packer, struct hti_frame *frame);

static inline uint64_t hti_packer_bit(const struct hti_frame *frame)
{
    return UINT64_C(1) << (frame->packer - 1);
}

/* Adds a cast to the packer's bundle, which must exist, and returns whether it
 * did.  `callback` is the result of hti_sender_callback().
 *
 * An added cast passes all frames behind its bundle.  Those may only be other
 * bundles, and only within the callback that has begun this one.  A later
 * callback may have been caused by the sender of such a bundle.
 *
 * The loop need not be woken, because it has yet to seal the bundle. */
static inline bool hti_packer_add(struct hti_packer *packer,
                                  const struct hti_wire_cast *cast,
                                  uint64_t pair,
                                  uint64_t callback)
{
    struct hti_frame *frame = hti_packer_frame(packer);
    const struct hti_bundles *bundles = packer->bundles;
    bool may_pass =
        callback != 0 && callback == packer->callback &&
        (atomic_load_explicit(&bundles->only_bundles, memory_order_relaxed) &
         hti_packer_bit(frame)) != 0;

    return hti_pair_sender(pair) == hti_pair_sender(frame->pair) &&
           (may_pass || hti_mpsc_is_last(bundles->queue, &frame->node)) &&
           hti_run_may_have(cast) &&
           hti_frame_append_cast(frame, packer->capacity, cast);
}

#endif /* HTI_CLUSTER_OUTBOX_BUNDLE_H */

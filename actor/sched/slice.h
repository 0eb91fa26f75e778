/* SPDX-License-Identifier: Apache-2.0 */
/* slice.h - limits a scheduler's round, and each slice of an actor's turn, by
 * time.  Most turns are a single slice (share.h).
 *
 * Reading the clock costs a fraction of a quick message.  So a thread reads it
 * only after a number of items, which is called the stride.  Each round begins
 * with a stride of one, which doubles while the items are quick.
 *
 * A stride would hide an actor with slow callbacks among quick actors in every
 * round anew.  So an actor remembers that it was slow, and then gets slices of
 * a single item, each of which is timed. */
#ifndef HTI_ACTOR_SCHED_SLICE_H
#define HTI_ACTOR_SCHED_SLICE_H

#include "actor/state/thread.h"

/* After this time, a scheduler returns to its timers and to the host's loop. */
#define HTI_ROUND_NS UINT64_C(500000)
/* After this time, a slice ends.  A callback that takes as long
 * is slow, and waking another thread costs little in comparison. */
#define HTI_SLICE_NS   UINT64_C(50000)
#define HTI_STRIDE_MAX 16

/* The host calls it when it has read from its connections for so long, just
 * before a round of this thread. */
void hti_round_follows_reading(uint64_t ns);
/* Call it before the first turn of a round, when its timers have fired. */
void hti_round_begin(struct hti_sched *sched, uint64_t now_ns);
/* Call it before a slice of an actor that is marked as slow. */
void hti_slow_slice_begin(struct hti_sched *sched, const ht_actor *actor);
/* Call it before the turn of a quick actor that passes busy ones. */
void hti_passing_turn_begin(struct hti_sched *sched);
/* Call it now and then in a callback that may be long.  If it is, the actors
 * behind it get help at once, and not only from the actor's next slice on. */
void hti_callback_time(void);
/* The slow path of hti_slice_has_time(), which reads the clock. */
bool hti_stride_end(ht_actor *actor);

/* Counts an item that the actor has handled.  Returns whether its slice may go
 * on.  If the round is over too, it sets hti_thread.round_ends.  (run) */
static inline bool hti_slice_has_time(ht_actor *actor)
{
    return HTI_MOSTLY(--hti_thread.round.untimed != 0) || hti_stride_end(actor);
}

/* Call it after a slice that may have been cut short. */
static inline void hti_slice_forget(void)
{
    hti_thread.slice_ends = hti_thread.round.passes = false;
    hti_thread.round.actor = hti_thread.round.filler = NULL;
    hti_thread.round.slice_ns = 0;
}

static inline bool hti_is_slow(const ht_actor *actor)
{
    return atomic_load_explicit(&actor->slow, memory_order_relaxed) != 0;
}

#endif /* HTI_ACTOR_SCHED_SLICE_H */

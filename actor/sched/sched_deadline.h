/* SPDX-License-Identifier: Apache-2.0 */
/* sched_deadline.h - the deadlines that a scheduler watches: those of timers,
 * and those of calls in flight.
 *
 * Each scheduler has a heap of deadlines (base/data/deadline_heap.h).  Only the
 * thread that runs the scheduler may call these functions.  Another thread that
 * wants a deadline removed pushes it to the queue hti_sched.back.
 *
 * A thread that has lost its scheduler in a callback must not wait for the new
 * thread.  So it adds its deadlines to a second heap, hti_sched.incoming, which
 * the scheduler moves into its own before it fires or removes a deadline. */
#ifndef HTI_ACTOR_SCHED_SCHED_DEADLINE_H
#define HTI_ACTOR_SCHED_SCHED_DEADLINE_H

#include <assert.h>

#include "actor/state/state.h"

struct hti_sched_deadline {
    struct hti_deadline entry;
    bool is_timer; /* It is part of a struct hti_timer, or else of a hti_flight.
                    */
    uint16_t sched; /* the index of the scheduler that it belongs to */
    struct hti_mpsc_node back; /* in hti_sched.back */
};

/* Adds a deadline that is not armed to the scheduler's heap. */
static inline void hti_sched_arm(struct hti_sched *sched,
                                 struct hti_sched_deadline *deadline,
                                 uint64_t at_ns)
{
    assert(!hti_deadline_is_armed(&deadline->entry));

    /* Other threads read this field while an interval timer is armed again, so
     * it is written only when it changes. */
    if (deadline->sched != sched->index) {
        deadline->sched = (uint16_t)sched->index;
    }
    hti_heap_add(&sched->deadlines, &deadline->entry, at_ns);
}

/* Works like hti_sched_arm() in a thread that has lost the scheduler. */
void hti_sched_arm_incoming(struct hti_sched *sched,
                            struct hti_sched_deadline *deadline,
                            uint64_t at_ns);
void hti_sched_move_incoming(struct hti_sched *sched);

static inline void hti_sched_admit_incoming(struct hti_sched *sched)
{
    if (HTI_SELDOM(atomic_load(&sched->has_incoming))) {
        hti_sched_move_incoming(sched);
    }
}

/* Removes a deadline from the heap.  Does nothing if it is not armed. */
static inline void hti_sched_disarm(struct hti_sched *sched,
                                    struct hti_sched_deadline *deadline)
{
    hti_sched_admit_incoming(sched);
    if (hti_deadline_is_armed(&deadline->entry)) {
        assert(deadline->sched == sched->index);
        hti_heap_remove(&sched->deadlines, &deadline->entry);
    }
}

/* Removes and returns the earliest deadline if it is due.  Otherwise returns
 * NULL. */
static inline struct hti_sched_deadline *
hti_sched_pop_due(struct hti_sched *sched, uint64_t now_ns)
{
    struct hti_deadline *first = sched->deadlines;

    if (first == NULL || first->at > now_ns) {
        return NULL;
    }
    hti_heap_remove(&sched->deadlines, first);
    return HTI_CONTAINER(first, struct hti_sched_deadline, entry);
}

#endif /* HTI_ACTOR_SCHED_SCHED_DEADLINE_H */

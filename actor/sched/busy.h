/* SPDX-License-Identifier: Apache-2.0 */
/* busy.h - estimates which share of the time each actor spends in callbacks.
 *
 * The watchdog looks at all threads every 10 ms anyway (handoff.h), and notes
 * here whose callbacks it finds.  So a message pays nothing for the estimate.
 * The share is a moving average, so it says who is busy now, and not who has
 * been busy since the start.
 *
 * A single-threaded node has no watchdog, and all its shares are 0.
 *
 * Thread: any, unless a comment says otherwise. */
#ifndef HTI_ACTOR_SCHED_BUSY_H
#define HTI_ACTOR_SCHED_BUSY_H

#include "actor/state/state.h"

/* Above this number of actors, the least busy one is forgotten. */
#define HTI_BUSY_MAX 1024

/* It is zero at first.  The last two fields are guarded by node->handoff_lock,
 * and only the watchdog uses the others. */
struct hti_busy {
    uint64_t looked_ns;
    bool was_active; /* the look before has found that callbacks run */
    double weight;   /* of a sample of the present look */
    size_t count;
    struct hti_busy_actor {
        uint64_t pid;
        double share;
    } actors[HTI_BUSY_MAX];
};

/* The watchdog calls the first function once for each look, and then the second
 * for each actor that it finds in a callback.  The lock must be held. */
void hti_busy_look(struct hti_busy *busy, uint64_t now_ns);
void hti_busy_sample(struct hti_busy *busy, uint64_t pid);

/* Returns the actor's share, from 0 to 100. */
uint32_t hti_busy_percent(ht_node *node, uint64_t pid);
/* Calls fn, with the lock held, for the actors that may have a share above 0.
 * Some of them may have ended. */
void hti_busy_each(ht_node *node,
                   void (*fn)(uint64_t pid, uint32_t percent, void *arg),
                   void *arg);

#endif /* HTI_ACTOR_SCHED_BUSY_H */

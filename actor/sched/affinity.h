/* SPDX-License-Identifier: Apache-2.0 */
/* affinity.h - sender affinity: an actor that does little but send to one
 * receiver runs on that receiver's scheduler.  affinity.c explains why. */
#ifndef HTI_ACTOR_SCHED_AFFINITY_H
#define HTI_ACTOR_SCHED_AFFINITY_H

#include "actor/sched/slice.h"

/* A mailbox that holds this many messages counts as long. */
#define HTI_AFFINITY_MESSAGES 32
/* A slice ends when it has sent this many messages to one long mailbox, because
 * affinity is decided only between slices. */
#define HTI_SLICE_SENDS_MAX 128

/* Counts messages that this thread sends to a long mailbox. */
static inline void hti_affinity_count(ht_actor *to, unsigned messages)
{
    if (hti_thread.receiver != to) {
        if (to->node != hti_thread.node) {
            return;
        }
        hti_thread.receiver = to;
        hti_thread.sends = 0;
    }
    hti_thread.sends += messages;
    /* The slice would have ended by now, so these are of a single callback. */
    if (HTI_SELDOM(hti_thread.sends % (2 * HTI_SLICE_SENDS_MAX) == 0)) {
        hti_callback_time();
    }
}

/* Starts to time the slice of an actor that was a busy sender in its last
 * slice, unless its speed is trusted.  (run) */
void hti_affinity_begin(const ht_actor *actor);
/* Decides where the actor runs next.  handled is the number of items in the
 * slice that has just ended.  (run) */
void hti_affinity_judge(ht_actor *actor, unsigned handled);

#endif /* HTI_ACTOR_SCHED_AFFINITY_H */

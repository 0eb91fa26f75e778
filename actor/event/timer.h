/* SPDX-License-Identifier: Apache-2.0 */
/* timer.h - the timers of actors, as the rest of the runtime uses them.
 * timer.c explains who holds references to a timer. */
#ifndef HTI_ACTOR_EVENT_TIMER_H
#define HTI_ACTOR_EVENT_TIMER_H

#include "actor/mailbox/item.h"
#include "actor/sched/sched_deadline.h"

struct hti_timer {
    struct hti_item item; /* kind HTI_ITEM_TIMER */
    struct hti_sched_deadline deadline;
    _Atomic unsigned refs; /* held by the actor, the heap and the mailbox */
    _Atomic bool stopped;
    /* It is in the mailbox.  An interval timer is never queued twice. */
    _Atomic bool queued;
    ht_node *node;
    uint64_t pid;
    uint64_t id; /* a number << 32 | its index in the table + 1 */
    /* Once it is armed, only the deadline's scheduler writes this. */
    _Atomic uint64_t deadline_ns;
    uint64_t interval_ns;
    void *arg;
    bool for_answers; /* calls hti_answer_expire() */
    bool is_spare;    /* see hti_timer_spare_new() */
    /* Its share of the memory gauge; 0 for the timers of calls and waits. */
    uint32_t counted_bytes;
    ht_msg *msg; /* of ht_send_after() */
    ht_ref to;
};

ht_err hti_timer_new(ht_actor *self,
                     uint64_t deadline_ns,
                     uint64_t interval_ns,
                     struct hti_timer **ret_timer);
/* A spare timer can be started when there is no memory.  The first function
 * makes one that does not run, or returns NULL.  It lives as long as the actor.
 * The second starts it, unless its previous event is still to come.  (run) */
struct hti_timer *hti_timer_spare_new(ht_actor *self, void *arg);
void hti_timer_spare_start(struct hti_timer *spare, uint32_t after_ms);
void hti_timer_stop(ht_actor *self, struct hti_timer *timer); /* (run) */
/* Stops all timers of an actor that ends.  (run) */
void hti_timer_end(ht_actor *self);
/* Returns the timer at an index below self->timers_cap, or NULL.  (run) */
const struct hti_timer *hti_timer_at(const ht_actor *self, uint32_t index);
/* Returns whether the actor has started a timer that has not ended.  (run) */
bool hti_timer_any(const ht_actor *self);

/* The timer's scheduler calls the first function when the timer is due, and the
 * second when it takes a stopped timer back. */
void hti_timer_fire(struct hti_timer *timer);
void hti_timer_back(struct hti_sched *sched, struct hti_timer *timer);

/* Whether hti_timer_run() would call nothing of the program's. (run) */
static inline bool hti_timer_is_silent(const struct hti_timer *timer)
{
    return timer->for_answers || timer->msg != NULL ||
           atomic_load(&timer->stopped);
}

/* Releases a timer that no actor will handle. */
void hti_timer_bounce(struct hti_timer *timer);

/* Notes that a timer has left the mailbox, and ends it unless it repeats.
 * Returns false if it was stopped before, so that it must not be delivered.
 * The caller then has the mailbox's reference.  (run) */
bool hti_timer_arrive(ht_actor *self, struct hti_timer *timer);
void hti_timer_unref(struct hti_timer *t);

#endif /* HTI_ACTOR_EVENT_TIMER_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* run_queue.h - implements a scheduler's run queue, which holds the actors that
 * are ready to run.  Every message uses these functions, so they are inline.
 *
 * The run queue is a FIFO under a spinlock that is rarely contended.  Mostly
 * the scheduler's thread pushes and pops.  Other threads push only when they
 * wake an idle actor, and other schedulers steal from it (steal.c).
 *
 * The queue consists of three lists.  Most actors are in `movable`.  Those that
 * must stay on this scheduler are in `staying`, so that a thief need not skip
 * them.  The actors that keep the node alive are in `urgent`.  Each queued
 * actor gets a sequence number (run_ticket), which keeps the FIFO order between
 * the lists.
 *
 * If a round cannot empty the queue, the urgent actors pass all others at the
 * start of the next round.  So each of their steps waits for a round or two,
 * however long the queue is.  They pass only after a round in which some actor
 * has had its turn in order, so they starve nobody. */
#ifndef HTI_ACTOR_SCHED_RUN_QUEUE_H
#define HTI_ACTOR_SCHED_RUN_QUEUE_H

#include "actor/sched/handoff.h"

void hti_wake(ht_node *node, unsigned sched);
/* Wakes an idle scheduler, unless one is on its way already.  That one wakes
 * the next if it finds work (steal.c). */
void hti_wake_helper(ht_node *node);
/* Works like hti_wake_helper(), but between two rounds a scheduler's thread
 * waits until the next round shows whether the actors are slow. */
void hti_call_for_help(ht_node *node);
/* The slow path of hti_schedule(), for other threads and for actors that stay
 * at home. */
void hti_schedule_anywhere(ht_actor *actor);
/* Removes an actor from the queue, to run it early.  Returns false if it is not
 * near the front of its list, or may not run now. */
bool hti_queue_take(struct hti_sched *sched, ht_actor *actor);
/* These remove the actor that runs next, and the first actor that may be
 * stolen.  They return NULL if there is none.  The lock must be held. */
ht_actor *hti_queue_shift(struct hti_sched *sched);
ht_actor *hti_queue_shift_stealable(struct hti_sched *sched);

/* Adds n to a counter of the queue, and returns the sum.  The lock must be
 * held. */
static inline unsigned hti_queue_add(_Atomic unsigned *count, int n)
{
    unsigned sum =
        atomic_load_explicit(count, memory_order_relaxed) + (unsigned)n;

    atomic_store_explicit(count, sum, memory_order_release);
    return sum;
}

static inline bool hti_stays_home(const ht_actor *a)
{
    return atomic_load_explicit(&a->pinned, memory_order_relaxed) ||
           a->affinity >= HTI_AFFINITY_BOUND;
}

/* Counts that a has entered (n is 1) or left (-1) staying or urgent.  Returns
 * the length of the queue.  The lock must be held. */
static inline unsigned
hti_queue_count(struct hti_sched *s, const ht_actor *a, int n)
{
    if (a->affinity >= HTI_AFFINITY_BOUND) {
        hti_queue_add(&s->bound, n);
    }
    if (hti_stays_home(a)) {
        hti_queue_add(&s->unmovable, n);
    }
    if (a->urgent) {
        hti_queue_add(&s->urgents, n);
    }
    return hti_queue_add(&s->queued, n);
}

/* Appends a, and returns the new length of the queue.  stays is the result of
 * hti_stays_home().  The lock must be held. */
static inline unsigned
hti_queue_append(struct hti_sched *s, ht_actor *a, bool stays)
{
    if (HTI_SELDOM(stays || a->urgent)) {
        struct hti_run_queue *list = a->urgent ? &s->urgent : &s->staying;

        a->run_ticket = s->stayed++;
        STAILQ_INSERT_TAIL(list, a, run_entry);
        return hti_queue_count(s, a, 1);
    }
    a->run_ticket = s->stayed;
    STAILQ_INSERT_TAIL(&s->movable, a, run_entry);
    return hti_queue_add(&s->queued, 1);
}

static inline unsigned
hti_queue_push(struct hti_sched *s, ht_actor *a, bool stays)
{
    unsigned n;

    hti_spin_lock(&s->lock);
    n = hti_queue_append(s, a, stays);
    hti_spin_unlock(&s->lock);
    return n;
}

/* Removes the first actor of the list movable, or returns NULL.  The lock must
 * be held. */
static inline ht_actor *hti_queue_shift_movable(struct hti_sched *s)
{
    ht_actor *a = STAILQ_FIRST(&s->movable);

    if (a != NULL) {
        STAILQ_REMOVE_HEAD(&s->movable, run_entry);
        hti_queue_add(&s->queued, -1);
    }
    return a;
}

static inline ht_actor *hti_queue_pop(struct hti_sched *s)
{
    ht_actor *a;

    if (atomic_load_explicit(&s->queued, memory_order_acquire) == 0) {
        return NULL;
    }
    hti_spin_lock(&s->lock);
    a = HTI_MOSTLY(STAILQ_EMPTY(&s->staying) && STAILQ_EMPTY(&s->urgent))
            ? hti_queue_shift_movable(s)
            : hti_queue_shift(s);
    hti_spin_unlock(&s->lock);
    return a;
}

/* Returns whether the watchdog may have taken the scheduler.  Call it after a
 * push.  Either this thread sees the watchdog's request, or the scheduler's
 * next thread sees the push.  The watchdog's barrier guarantees that, or else
 * the fence here. */
static inline bool hti_is_asked(void)
{
    struct hti_sched_thread *w = hti_thread.sched_thread;

    atomic_signal_fence(memory_order_seq_cst);
    return w != NULL && atomic_load(&w->asks) != 0 &&
           (atomic_fetch_or(&w->asks, 0) & HTI_ASKED) != 0;
}

/* Queues a on s, and wakes a thread if necessary.  awake says that this thread
 * runs s and will check the queue by itself.  stays is the result of
 * hti_stays_home(); no helper is woken for that kind of actor, because it could
 * not steal it. */
static inline void
hti_schedule_on(struct hti_sched *s, ht_actor *a, bool awake, bool stays)
{
    unsigned n = hti_queue_push(s, a, stays);

    if (n == 1) {
        /* If the watchdog has asked, another thread may have the scheduler by
         * now. */
        if (!awake || hti_is_asked()) {
            hti_wake(s->node, s->index);
        } else if (HTI_SELDOM(atomic_load_explicit(&s->in_slow_turn,
                                                   memory_order_relaxed)) &&
                   !stays) {
            hti_call_for_help(s->node);
        }
    } else if (!stays && !(awake && hti_thread.help_withheld) &&
               atomic_load(&s->node->idle_scheds) != 0 &&
               n >= 2 + atomic_load(&s->bound)) {
        hti_call_for_help(s->node);
    }
}

static inline void hti_schedule_inline(ht_actor *a)
{
    if (HTI_MOSTLY(hti_thread.node == a->node && !hti_stays_home(a))) {
        hti_schedule_on(hti_thread.sched, a, true, false);
    } else {
        hti_schedule_anywhere(a);
    }
}

/* Queues the parked actors again, when the settled actor that had lost s has
 * finished its turn. */
void hti_queue_unpark(struct hti_sched *s);

#endif /* HTI_ACTOR_SCHED_RUN_QUEUE_H */

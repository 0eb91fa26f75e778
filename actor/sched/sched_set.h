/* SPDX-License-Identifier: Apache-2.0 */
/* sched_set.h - the schedulers' part of a node.  Other modules get it through
 * sched.h. */
#ifndef HTI_ACTOR_SCHED_SCHED_SET_H
#define HTI_ACTOR_SCHED_SCHED_SET_H

#include "actor/state/state.h"

/* The state that a node's schedulers share.  Owned by sched/.  The atomic
 * fields can be read without a lock. */
struct hti_sched_set {
    /* The threads that run schedulers.  These three fields are set once; the
     * structs that they point to say what protects their contents.  See
     * handoff.c. */
    struct hti_sched_thread *threads;
    unsigned threads_count;
    struct hti_busy *busy; /* NULL in a single-threaded node */
    /* In a single-threaded node, identifies the thread that drives the node by
     * the address of its hti_thread. */
    _Atomic uintptr_t owner;

    /* Protects the record of which thread has which scheduler.  `moved` is
     * signalled when that changes. */
    pthread_mutex_t handoff_lock;
    pthread_cond_t moved;
    _Atomic unsigned staying; /* threads that are staying with a slow actor */
    _Atomic uint64_t taken;   /* number of handoffs so far */
    _Atomic uint64_t slow;    /* callbacks that took over a second */
    /* The number of items handled by threads that had lost their scheduler. */
    _Atomic uint64_t handled_after_handoff;
    _Atomic unsigned fibers; /* stacks allocated, in use or free */
    /* Spreads new actors over the schedulers.  See run/spawn.c. */
    _Atomic unsigned next_home;

    /* A bit mask of the schedulers that are about to sleep.  It is written
     * whenever a scheduler goes idle, hence the alignment. */
    alignas(128) _Atomic uint64_t idle_scheds;
    /* A scheduler has been woken to help, but has not noticed yet. */
    _Atomic bool helper_is_waking;
    /* The number of schedulers that are resting, that is, temporarily not
     * stealing.  See steal.c. */
    _Atomic unsigned resting;

    alignas(128) _Atomic uint64_t wakes; /* scheduler wakeups so far */
};

#endif /* HTI_ACTOR_SCHED_SCHED_SET_H */

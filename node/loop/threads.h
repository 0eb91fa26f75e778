/* SPDX-License-Identifier: Apache-2.0 */
/* threads.h - manages the threads that run a node's event loops, and a watchdog
 * thread.  If an actor's callback runs too long, the watchdog takes the loop
 * from the blocked thread and gives it to another thread
 * (actor/sched/handoff.c).
 *
 * Any of these threads may run any loop.  A thread that has lost its loop
 * finishes its callback, and then takes the next loop that has no thread.  If
 * it finds none for a minute, it ends.  While more than HTI_SPARES_MAX threads
 * have lost their loop and are still in their callbacks, the loops serve timers
 * and the connections to other nodes, but run no actors.  So the node stays
 * connected however many handlers block.
 *
 * The watchdog checks every 10 ms.  When no callback runs and all loops sleep,
 * it dozes: it checks only once a second, until an actor runs.  It also follows
 * the node's memory, and starts a thread when the heap needs a trim (trim.h).
 *
 * Thread: any.  Lifetime: that of the node's struct hti_server. */
#ifndef HTI_NODE_LOOP_THREADS_H
#define HTI_NODE_LOOP_THREADS_H

#include <pthread.h>
#include <stdatomic.h>

#include "actor/runtime.h"
#include "node/loop/trim.h"

struct hti_loop;
struct hti_loop_threads;

struct hti_loop_thread {
    struct hti_loop_threads *threads;
    pthread_t id;
    bool started; /* and not joined yet */
    bool ended;
};

struct hti_loop_threads {
    struct hti_loop *loops; /* NULL: the threads were not started */
    unsigned loops_count;
    ht_node *node;
    const sigset_t *unblocked; /* see hti_thread_start() */
    bool trims;                /* The owner sets it before the start. */
    /* The watchdog dozes until hti_loop_threads_rouse() is called. */
    _Atomic bool dozes;
    /* Too many threads are in long callbacks, so the loops run no actors. */
    _Atomic bool is_full;

    pthread_mutex_t lock;
    /* Signalled when a loop needs a thread, and when ending is set. */
    pthread_cond_t loop_waits;
    /* Signalled when an actor runs, and when ending is set. */
    pthread_cond_t wake_watchdog;
    uint64_t waiting; /* a bit for each loop that has no thread */
    unsigned free;    /* threads that have no loop and no callback */
    /* Threads that are in a callback and have lost their loop.  It is negative
     * for a moment if one comes back before the watchdog has counted it. */
    int away;
    int start_code; /* the error number of a thread that did not start */
    bool is_short;  /* there are too few threads */
    bool is_news;   /* the shortage has not been logged yet */
    bool ending;
    struct hti_trim trim;
    struct hti_loop_thread watchdog;
    struct hti_loop_thread reporter; /* lives while there is something to log */
    struct hti_loop_thread trimmer;  /* lives while it trims the heap */
    struct hti_loop_thread all[HTI_THREADS_MAX(HTI_SCHEDS_MAX)];
};

/* Starts one thread for each loop, and the watchdog.  loops and unblocked are
 * borrowed until hti_loop_threads_stop().  Returns 0, or an error number of
 * hti_thread_start().  Call hti_loop_threads_stop() in either case. */
HT_MUSTUSE int hti_loop_threads_start(struct hti_loop_threads *threads,
                                      struct hti_loop *loops,
                                      unsigned loops_count,
                                      const sigset_t *unblocked);
/* Ends the threads and waits for them.  Does nothing if they were never
 * started. */
void hti_loop_threads_stop(struct hti_loop_threads *threads);
/* Wakes the dozing watchdog, because an actor is about to run. */
void hti_loop_threads_rouse(struct hti_loop_threads *threads);

#endif /* HTI_NODE_LOOP_THREADS_H */

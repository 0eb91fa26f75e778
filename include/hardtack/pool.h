/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/pool.h - worker pools: one actor that passes each of its messages to
 * one of several workers.
 *
 *   static ht_pool_spec pool = {.worker = {.behavior = &resizer},
 *                               .workers = 2,
 *                               .workers_max = 16};
 *   ht_actor_spec spec = {.behavior = &ht_pool, .arg = &pool};
 *   err = ht_spawn(node, &spec, NULL);
 *
 * A worker is an ordinary actor.  It gets the message as it was sent, with its
 * sender and deadline, and answers the caller itself.  It is busy until its
 * handler has returned and it has no open call, and gets nothing else from the
 * pool meanwhile.  A call is closed at its deadline, and one without when
 * nobody waits for it; ht_call_watch() tells the worker.  Its handler may wait
 * (ht_actor_spec.waits), but a loop with ht_receive() cannot take its place.
 *
 * A worker that ends is replaced, after a pause that grows from 1 ms to 1 s if
 * it fails again and again.  Its message is not tried again: the caller gets
 * the error.  Messages that wait are kept.
 *
 * The pool can be a supervisor's child or a singleton.  If it is killed, so are
 * its workers.  If it ends otherwise they are stopped, and a handler that waits
 * for a call may outlast it by shutdown_ms.  After ht_drain() it ends when they
 * have finished all its messages.
 *
 * The rules at the top of actor.h apply. */
#ifndef HARDTACK_POOL_H
#define HARDTACK_POOL_H

#include <hardtack/actor.h>

#ifdef __cplusplus
extern "C" {
#endif

/** What happens to a message for which no worker is free or can be started. */
typedef enum ht_pool_busy {
    /* It waits.  Until a worker has finished it, it counts against the limits
     * of the pool's mailbox, so senders get HT_EBUSY as from any actor. */
    HT_POOL_QUEUE = 0,
    /* A call is answered HT_EOVERLOAD; a cast is counted as dropped.  A worker
     * becomes free a moment after its answer, not before it. */
    HT_POOL_REFUSE,
} ht_pool_busy;

/** All fields but worker.behavior may be zero. */
typedef struct ht_pool_spec {
    ht_actor_spec worker; /* without a name; each init gets the same arg */
    uint32_t workers;     /* always there; 0: one for each scheduler */
    uint32_t workers_max; /* it grows to so many when needed; 0: it is fixed */
    /* It shrinks by the workers that it did not need for so long; 0: 60,000. */
    uint32_t idle_ms;
    uint32_t shutdown_ms; /* as in ht_child_spec */
    /* HT_BY_TURN  the worker that has been free longest
     * HT_BY_LOAD  the worker that became free last, so that few are used
     * HT_BY_KEY   always the same worker for a key, so that the messages of a
     *             key are handled in order, one at a time */
    ht_route_by by;
    ht_pool_busy when_busy;
    /* The key of a message; it runs in the pool's turn.  NULL: the metadata is
     * the key, or the arguments if there is none. */
    uint64_t (*key)(const ht_msg *msg);
    /* The pool joins this group of the default scope, so that ht_group_route()
     * chooses among the pools of many nodes.  NULL: none. */
    const char *group;
    uint64_t reserved[4]; /* 0 */
} ht_pool_spec;

/** The behaviour of a pool.  Its arg is an ht_pool_spec, which its init copies.
 *  The behavior and arg of the workers must exist until they have ended, which
 *  is after the pool.  ht_spawn() also fails with the error of a worker's init,
 *  unless that has waited, or of ht_group_join(). */
HT_API extern const ht_behavior ht_pool;

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_POOL_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/pool.h - worker pools.  A pool is an actor that distributes its
 * incoming messages among several worker actors.
 *
 *   static ht_pool_spec pool = {.worker = {.behavior = &resizer},
 *                               .workers = 2,
 *                               .workers_max = 16};
 *   ht_actor_spec spec = {.behavior = &ht_pool, .arg = &pool};
 *   err = ht_spawn(node, &spec, NULL);
 *
 * A worker is an ordinary actor.  It gets each message unchanged, with the
 * original sender and deadline, and replies directly to the caller.  The pool
 * gives a worker one message at a time.  The worker counts as busy until its
 * handler has returned and, if the message is a call, until that call is over.
 * A call that the worker does not reply to is over when its deadline passes or,
 * if it has none, when its caller stops waiting.  The worker can detect this
 * with ht_call_watch().  A worker's handler may wait (ht_actor_spec.waits), but
 * a worker cannot use an ht_receive() loop in place of a handler.
 *
 * A worker that ends is replaced, after a delay that grows from 1 ms to 1 s if
 * workers keep failing.  The message that it was handling is not retried, and
 * the caller gets the error.  Queued messages are kept.
 *
 * A pool can be a supervisor's child or a singleton (an actor that runs on only
 * one node of the cluster).  If the pool is killed, its workers are killed too.
 * If it ends in any other way, its workers are asked to stop, and its exit is
 * reported after theirs.  A worker that is waiting for the reply to one of its
 * own calls may delay this by up to ht_pool_spec.shutdown_ms.  After
 * ht_drain(), the pool ends once the workers have finished all of its messages.
 *
 * The rules at the top of actor.h apply. */
#ifndef HARDTACK_POOL_H
#define HARDTACK_POOL_H

#include <hardtack/actor.h>

#ifdef __cplusplus
extern "C" {
#endif

/**
 * What a pool does with a message when no worker is free to handle it and no
 * more workers can be started.
 */
typedef enum ht_pool_busy {
    /* The message is queued.  It counts against the limits of the pool's
     * mailbox until a worker has finished it, so senders get HT_EBUSY when too
     * many messages are pending. */
    HT_POOL_QUEUE = 0,
    /* The message is refused: a call fails with HT_EOVERLOAD, and a cast is
     * counted as dropped.  A worker still counts as busy for a moment after it
     * replies, so a caller that makes its next call as soon as it gets the
     * reply may still be refused. */
    HT_POOL_REFUSE,
} ht_pool_busy;

/** Describes a worker pool.  Only worker.behavior is required; all other
 * members may be zero. */
typedef struct ht_pool_spec {
    /* The spec for each worker, which must not have a name.  All workers get
     * the same arg. */
    ht_actor_spec worker;
    /* The minimum number of workers.  Default: one for each of the node's
     * scheduler threads. */
    uint32_t workers;
    /* The number of workers that the pool may grow to under load, or 0 for a
     * pool of fixed size. */
    uint32_t workers_max;
    /* Workers in excess of the minimum are stopped once they have not been
     * needed for this long.  Default: 60,000. */
    uint32_t idle_ms;
    /* How long a worker may take to stop before it is killed.  Default:
     * 5000. */
    uint32_t shutdown_ms;
    /* How the pool chooses a worker for each message:
     *
     *   HT_BY_TURN  The worker that has been free the longest.
     *   HT_BY_LOAD  The most recently freed worker, so that few are used.
     *   HT_BY_KEY   Always the same worker for a given key, so that messages
     *               with that key are handled in order, one at a time. */
    ht_route_by by;
    ht_pool_busy when_busy;
    /* For HT_BY_KEY, computes a message's routing key.  The function runs in
     * the pool's actor.  If NULL, the key is the message's metadata, or its
     * arguments if it has no metadata. */
    uint64_t (*key)(const ht_msg *msg);
    /* The name of a process group in the default scope for the pool to join, or
     * NULL.  This lets ht_group_route() choose among the pools on several
     * nodes. */
    const char *group;
} ht_pool_spec;

/**
 * The behavior that makes an actor a worker pool.  Pass an ht_pool_spec as the
 * actor's arg; the spec is copied.  The workers' behavior and arg must stay
 * valid until the workers have ended.
 *
 * In addition to its usual errors, ht_spawn() can return an error from joining
 * ht_pool_spec.group.  It can also return an error from a worker's init
 * callback, unless that callback blocked (ht_actor_spec.waits) before failing.
 */
HT_API extern const ht_behavior ht_pool;

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_POOL_H */

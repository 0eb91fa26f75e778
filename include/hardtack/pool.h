/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/pool.h - provides worker pools.  A pool is an actor that distributes
 * the messages that it receives among several worker actors.
 *
 *   static ht_pool_spec pool = {.worker = {.behavior = &resizer},
 *                               .workers = 2,
 *                               .workers_max = 16};
 *   ht_actor_spec spec = {.behavior = &ht_pool, .arg = &pool};
 *   err = ht_spawn(node, &spec, NULL);
 *
 * A worker is an ordinary actor.  It gets each message unchanged, with the
 * original sender and deadline, and answers the caller directly.  The pool
 * gives a worker one message at a time: the worker is busy until its handler
 * has returned and, if the message is a call, that call is over.  A call that
 * the worker does not answer is over at its deadline or, if it has no deadline,
 * when its caller stops waiting.  The worker can learn of that with
 * ht_call_watch().  A worker's handler may wait (ht_actor_spec.waits), but a
 * worker cannot use a loop around ht_receive() instead of a handler.
 *
 * A worker that ends is replaced, after a pause that grows from 1 ms to 1 s if
 * workers keep failing.  The message that the worker was handling is not
 * retried, and the message's caller gets the error.  Queued messages are kept.
 *
 * A pool can be a supervisor's child or a singleton (an actor that runs on only
 * one node of the cluster).  If the pool is killed, its workers are killed too.
 * If the pool ends in another way, its workers are asked to stop, and its end
 * is reported after theirs.  A worker that is waiting for the answer to a call
 * of its own may delay that by up to ht_pool_spec.shutdown_ms.  After
 * ht_drain(), the pool ends when the workers have finished all its messages.
 *
 * The rules at the top of actor.h apply. */
#ifndef HARDTACK_POOL_H
#define HARDTACK_POOL_H

#include <hardtack/actor.h>

#ifdef __cplusplus
extern "C" {
#endif

/**
 * What a worker pool does with a message if no worker is free to take it and no
 * further worker can be started.
 */
typedef enum ht_pool_busy {
    /* The message is queued.  It counts against the limits of the pool's
     * mailbox until a worker has finished it, so senders get HT_EBUSY when too
     * many messages are pending. */
    HT_POOL_QUEUE = 0,
    /* The message is refused: a call gets HT_EOVERLOAD, and a cast is counted
     * as dropped.  A worker still counts as busy for a moment after it answers,
     * so a caller that sends its next call immediately after the answer may
     * still be refused. */
    HT_POOL_REFUSE,
} ht_pool_busy;

/** Describes a worker pool.  Only worker.behavior is required; all other
 * members may be zero. */
typedef struct ht_pool_spec {
    /* The spec of every worker.  It must have no name.  All workers get the
     * same arg. */
    ht_actor_spec worker;
    /* The minimum number of workers.  With 0, the pool starts one worker for
     * each of the node's scheduler threads. */
    uint32_t workers;
    /* The pool grows to this many workers under load. 0 keeps its size
     * fixed. */
    uint32_t workers_max;
    /* Workers beyond the minimum number are stopped when they have not been
     * needed for this long. 0 means 60,000. */
    uint32_t idle_ms;
    /* How long a worker may take to stop before it is killed. 0 means 5000. */
    uint32_t shutdown_ms;
    /* How the pool chooses a worker for a message:
     *
     *   HT_BY_TURN  The worker that has been free for the longest time.
     *   HT_BY_LOAD  The worker that became free last, so that few are used.
     *   HT_BY_KEY   Always the same worker for a key, so that the messages of
     *               one key are handled in order, one at a time.
     */
    ht_route_by by;
    ht_pool_busy when_busy;
    /* Computes the key that selects a message's worker under HT_BY_KEY.  The
     * function runs in the pool's actor.  If this field is NULL, the key is the
     * message's metadata, or the message's arguments if it has no metadata. */
    uint64_t (*key)(const ht_msg *msg);
    /* The name of a process group that the pool joins, or NULL.  The group is
     * in the default scope (namespace).  With a group, ht_group_route() can
     * choose among the pools of several nodes. */
    const char *group;
    uint64_t reserved[4]; /* must be zero */
} ht_pool_spec;

/**
 * The behavior that makes an actor a worker pool.  Pass an ht_pool_spec as the
 * actor's arg; the spec is copied.  The workers' behavior and arg must stay
 * valid until the workers have ended.
 *
 * Besides its usual errors, ht_spawn() of a pool can return the error of
 * joining ht_pool_spec.group.  It can also return the error of a worker's init
 * callback, unless that callback has blocked (ht_actor_spec.waits) before it
 * fails.
 */
HT_API extern const ht_behavior ht_pool;

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_POOL_H */

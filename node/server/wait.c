/* SPDX-License-Identifier: Apache-2.0 */
/* wait.c - waits until a condition on a node becomes true.  How it waits
 * depends on the caller.  An actor sleeps and checks again.  A simulated or
 * single-threaded node has no threads of its own, so the caller runs the node
 * while it waits.  Any other thread waits for the node's event loops to signal
 * a condition variable. */
#include "actor/sched/wait.h"
#include "base/os/clock.h"
#include "node/server/server.h"

/* A waiting thread checks its condition at least this often. */
#define LOOK_AGAIN_MS  50
#define ACTOR_LOOKS_MS 5 /* a waiting actor is not told of changes */

static bool wait_single(struct hti_server *server,
                        bool (*is)(void *arg),
                        void *arg,
                        uint64_t until_ms)
{
    while (!is(arg)) {
        uint64_t now = ht_now_ms(server->node);

        if (now >= until_ms) {
            return false;
        }
        if (until_ms - now > LOOK_AGAIN_MS) {
            now = until_ms - LOOK_AGAIN_MS;
        }
        hti_loop_poll(&server->loops[0], (until_ms - now) * 1000000u);
    }
    return true;
}

static ht_err wait_in_actor(ht_node *node,
                            bool (*is)(void *arg),
                            void *arg,
                            uint64_t until_ms)
{
    ht_err err = HT_OK;

    while (err == HT_OK && !is(arg)) {
        err = ht_now_ms(node) < until_ms
                  ? hti_pause(node, ACTOR_LOOKS_MS, "other nodes")
                  : HT_ETIMEDOUT;
    }
    return err;
}

ht_err hti_server_wait(struct hti_server *server,
                       bool (*is)(void *arg),
                       void *arg,
                       uint32_t timeout_ms)
{
    uint64_t until_ms = timeout_ms == HT_INFINITE
                            ? UINT64_MAX
                            : ht_now_ms(server->node) + timeout_ms;
    bool holds = false;

    if (ht_current() != NULL && hti_may_wait(server->node)) {
        return wait_in_actor(server->node, is, arg, until_ms);
    }
    if (hti_server_is_simulated(server)) {
        return server->platform.host->wait(server->platform.arg, is, arg,
                                           timeout_ms)
                   ? HT_OK
                   : HT_ETIMEDOUT;
    }
    if (server->settings->c.single_threaded) {
        return wait_single(server, is, arg, until_ms) ? HT_OK : HT_ETIMEDOUT;
    }
    atomic_fetch_add(&server->waiters, 1);
    for (;;) {
        uint64_t seen, now;

        pthread_mutex_lock(&server->lock);
        seen = server->changes;
        pthread_mutex_unlock(&server->lock);
        holds = is(arg);
        now = ht_now_ms(server->node);
        if (holds || now >= until_ms) {
            break;
        }
        pthread_mutex_lock(&server->lock);
        if (server->changes == seen) {
            struct timespec end = hti_cond_end(until_ms - now < LOOK_AGAIN_MS
                                                   ? (uint32_t)(until_ms - now)
                                                   : LOOK_AGAIN_MS);

            (void)pthread_cond_timedwait(&server->changed, &server->lock, &end);
        }
        pthread_mutex_unlock(&server->lock);
    }
    atomic_fetch_sub(&server->waiters, 1);
    return holds ? HT_OK : HT_ETIMEDOUT;
}

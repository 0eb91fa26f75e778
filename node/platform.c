/* SPDX-License-Identifier: Apache-2.0 */
/* platform.c - connects a node to the operating system.  The actor runtime and
 * the cluster code reach the system through callbacks, which a simulation can
 * replace.  This file implements the callbacks for a real node.
 *
 * They read the clocks, generate random numbers, wake the event loops, watch
 * file descriptors for actors, start connections to other nodes, and schedule
 * the cluster's periodic work. */
#include "node/platform.h"

#include <sodium.h>
#include <stdlib.h>

#include "base/os/clock.h"
#include "node/net/dialer.h"

/* ---- per-round work ------------------------------------------------------ */

/* Schedules the cluster's next tick for at_ms, unless one is already due by
 * then. */
static void tick_at(void *arg, uint64_t at_ms)
{
    struct hti_server *server = arg;
    uint64_t before = atomic_load(&server->tick_at_ms);

    while (at_ms < before) {
        if (atomic_compare_exchange_weak(&server->tick_at_ms, &before, at_ms)) {
            /* Loop 0 need not wake itself, since it checks tick_at_ms before it
             * sleeps. */
            if (!hti_loop_is_current(&server->loops[0])) {
                hti_loop_wake(&server->loops[0]);
            }
            return;
        }
    }
}

/* Runs the cluster's tick if it is due.  Returns the time of the next one. */
static uint64_t cluster_tick(struct hti_server *server, uint64_t now_ms)
{
    uint64_t at_ms = atomic_load(&server->tick_at_ms);

    if (at_ms > now_ms || server->cluster == NULL) {
        return at_ms;
    }
    /* Clear the deadline first, so that a request made during the tick
     * schedules another one. */
    atomic_store(&server->tick_at_ms, UINT64_MAX);
    at_ms = hti_cluster_tick(server->cluster, now_ms);
    hti_dialer_report_undialled(server);
    tick_at(server, at_ms);
    return atomic_load(&server->tick_at_ms);
}

uint64_t hti_server_round(struct hti_server *server, struct hti_loop *loop)
{
    uint64_t next_ms = UINT64_MAX;

    if (loop->index == 0) {
        next_ms = cluster_tick(server, loop->now_ms);
    }
    /* Have the threads in hti_server_wait() recheck their conditions after each
     * round.  Those conditions, such as "no actors remain" or "everything is
     * sent", become true on a loop.  Both those changes and this load are
     * sequentially consistent, so either we see a new waiter here or the waiter
     * sees the change. */
    if (atomic_load(&server->waiters) > 0) {
        pthread_mutex_lock(&server->lock);
        server->changes++;
        pthread_cond_broadcast(&server->changed);
        pthread_mutex_unlock(&server->lock);
    }
    return next_ms;
}

/* ---- callbacks for the actor runtime ------------------------------------- */

static uint64_t host_now_ns(void *)
{
    return hti_clock_ns();
}

static void host_random(void *, void *buf, size_t len)
{
    randombytes_buf(buf, len);
}

static void host_wake(void *arg, unsigned sched)
{
    struct hti_server *server = arg;

    hti_loop_wake(&server->loops[sched]);
}

/* A file descriptor that is being watched on behalf of an actor. */
struct watch {
    struct hti_io io;
    ht_node *node;
    void *token;
};

static void watch_ready(struct hti_io *io, int events)
{
    struct watch *w = (struct watch *)io;

    hti_rt_fd_ready(w->node, w->token, events);
}

/* Starts or updates the watch on a descriptor, or removes it if `token` is
 * NULL.  *watch holds the watch's state between calls. */
static ht_err host_watch(
    void *arg, unsigned sched, int fd, int events, void *token, void **watch)
{
    struct hti_server *server = arg;
    struct watch *w = *watch;
    ht_err err;

    if (token == NULL) {
        if (w != NULL) {
            hti_io_fini(&w->io);
            free(w);
            *watch = NULL;
        }
        return HT_OK;
    }
    if (w == NULL) {
        w = calloc(1, sizeof(*w));
        if (w == NULL) {
            return HT_ENOMEM;
        }
        hti_io_init(&w->io, &server->loops[sched], fd, watch_ready);
        w->node = server->node;
    }
    w->token = token;
    err = hti_io_set(&w->io, events);
    if (err != HT_OK) {
        if (*watch == NULL) {
            free(w);
        }
        /* Report a descriptor that cannot be watched as an invalid argument. */
        return err == HT_ENOMEM ? err : HT_EINVAL;
    }
    *watch = w;
    return HT_OK;
}

static uint64_t host_wall_ms(void *)
{
    return hti_wall_ms();
}

const struct hti_host_ops hti_server_host_ops = {
    .now_ns = host_now_ns,
    .recent_ns = hti_clock_recent_ns,
    .wall_ms = host_wall_ms,
    .random = host_random,
    .wake = host_wake,
    .watch = host_watch,
};

/* ---- callbacks for the cluster ------------------------------------------- */

const struct hti_cluster_io hti_server_cluster_io = {
    .dial = hti_dialer_start,
    .tick_at = tick_at,
};

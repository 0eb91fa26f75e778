/* SPDX-License-Identifier: Apache-2.0 */
/* platform.c - connects a node to the operating system.  The node's actor
 * runtime and its cluster code reach the system through callbacks, which a
 * simulation can replace.  This file has the callbacks for a node that is not
 * simulated.
 *
 * They read the clocks, make random numbers, wake the node's event loops, watch
 * file descriptors for actors, start connections to other nodes, and schedule
 * the cluster's timed work. */
#include "node/platform.h"

#include <sodium.h>
#include <stdlib.h>

#include "base/os/clock.h"
#include "node/net/dialer.h"

/* ---- each round of a loop ----------------------------------------------- */

static void tick_at(void *arg, uint64_t at_ms)
{
    struct hti_server *server = arg;
    uint64_t before = atomic_load(&server->tick_at_ms);

    while (at_ms < before) {
        if (atomic_compare_exchange_weak(&server->tick_at_ms, &before, at_ms)) {
            /* This loop itself checks the time before it sleeps. */
            if (!hti_loop_is_current(&server->loops[0])) {
                hti_loop_wake(&server->loops[0]);
            }
            return;
        }
    }
}

static uint64_t cluster_tick(struct hti_server *server, uint64_t now_ms)
{
    uint64_t at_ms = atomic_load(&server->tick_at_ms);

    if (at_ms > now_ms || server->cluster == NULL) {
        return at_ms;
    }
    /* Clear this first: a tick that is requested from inside is a new one. */
    atomic_store(&server->tick_at_ms, UINT64_MAX);
    at_ms = hti_cluster_tick(server->cluster, now_ms);
    hti_dialer_tell_undialled(server);
    tick_at(server, at_ms);
    return atomic_load(&server->tick_at_ms);
}

uint64_t hti_server_round(struct hti_server *server, struct hti_loop *loop)
{
    uint64_t next_ms = UINT64_MAX;

    if (loop->index == 0) {
        next_ms = cluster_tick(server, loop->now_ms);
    }
    /* Waiting threads check their conditions again after each round, because
     * these conditions (no actor is left, nothing is unsent) become true on
     * loops.  This load and those changes are sequentially consistent, so a new
     * waiter either is seen here or sees the change. */
    if (atomic_load(&server->waiters) > 0) {
        pthread_mutex_lock(&server->lock);
        server->changes++;
        pthread_cond_broadcast(&server->changed);
        pthread_mutex_unlock(&server->lock);
    }
    return next_ms;
}

/* ---- what the runtime asks for ------------------------------------------ */

static uint64_t host_now_ns(void *arg)
{
    (void)arg;
    return hti_clock_ns();
}

static void host_random(void *arg, void *buf, size_t len)
{
    (void)arg;
    randombytes_buf(buf, len);
}

static void host_wake(void *arg, unsigned sched)
{
    struct hti_server *server = arg;

    hti_loop_wake(&server->loops[sched]);
}

/* A descriptor that an actor watches. */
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
        /* A descriptor that cannot be watched is an invalid argument. */
        return err == HT_ENOMEM ? err : HT_EINVAL;
    }
    *watch = w;
    return HT_OK;
}

static uint64_t host_wall_ms(void *arg)
{
    (void)arg;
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

/* ---- what the cluster asks for ------------------------------------------ */

const struct hti_cluster_io hti_server_cluster_io = {
    .dial = hti_dialer_start,
    .tick_at = tick_at,
};

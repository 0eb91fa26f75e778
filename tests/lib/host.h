/* SPDX-License-Identifier: Apache-2.0 */
/* host.h - two test implementations of struct hti_host_ops, through which the
 * actor runtime gets its clock, random numbers, wakeups and descriptor events.
 * Neither uses libevent.
 *
 * struct host has one scheduler, which the test drives.  The test also advances
 * the clock, and says when a descriptor is ready.  It belongs to the test's
 * thread, but other threads may send to its node.
 *
 * struct host_threads runs the schedulers on real threads, which wait on
 * condition variables.  A keeper thread hands schedulers over to other threads
 * as often as it can. */
#ifndef TESTS_LIB_HOST_H
#define TESTS_LIB_HOST_H

#include <pthread.h>
#include <stdatomic.h>

#include "actor/runtime.h"

#define HOST_HANDLE  0x1001u /* ht_ref.node of this node's own actors */
#define HOST_FDS_MAX 16

/* ---- one scheduler, with a simulated clock ------------------------------ */

struct host {
    ht_node *node;
    uint64_t now_ns;
    uint64_t random; /* random generator state; set it to seed the generator */
    atomic_uint wakes;
    struct {
        int fd;
        int events; /* 0 if this slot is unused */
        void *token;
    } watched[HOST_FDS_MAX];
    ht_err watch_err; /* if set, attempts to watch fail with this error */
};

/* Returns a configuration for a node on `host`.  The test may change it before
 * calling host_start(). */
struct hti_rt_config host_config(struct host *host, const char *name);
ht_err host_start(struct host *host, const struct hti_rt_config *config);
/* Resets `host` and starts a node with the default configuration.  Fails the
 * test on an error. */
ht_node *host_new(struct host *host);
/* Ends all actors and frees the node. */
void host_free(struct host *host);
/* Runs rounds until there is nothing to do.  The clock does not move. */
void host_run(struct host *host);
/* Advances the clock by `ms`, stopping at each deadline to run what is due. */
void host_advance(struct host *host, uint64_t ms);
/* Reports `fd` as ready if it is watched for any of `events`, and then calls
 * host_run(). */
void host_ready(struct host *host, int fd, int events);
/* Returns the events (HT_READ, HT_WRITE) that `fd` is watched for, or 0. */
int host_watched(const struct host *host, int fd);

/* ---- real threads ------------------------------------------------------- */

#define HOST_SPARES 8

struct host_sched {
    struct host_threads *host;
    unsigned index;
    pthread_mutex_t lock;
    pthread_cond_t cond;
    bool woken;
    /* The watched descriptors, which the scheduler's own thread polls. */
    struct {
        int fd;
        int events;
        void *token;
    } watched[HOST_FDS_MAX];
};

struct host_threads {
    ht_node *node;
    unsigned count;
    struct host_sched scheds[HTI_SCHEDS_MAX];
    pthread_t threads[HTI_SCHEDS_MAX + HOST_SPARES];
    pthread_t keeper;
    pthread_mutex_t lock;
    pthread_cond_t taken;
    uint64_t waiting; /* a bit for each scheduler without a thread */
    atomic_bool stop;
    atomic_ulong wakes;
};

/* Creates a node with `count` schedulers, and starts their threads. */
ht_node *host_threads_new(struct host_threads *host, unsigned count);
/* Like host_threads_new(), but if `barrier` is false, the node behaves as if
 * the kernel had no membarrier(). */
ht_node *
host_threads_start(struct host_threads *host, unsigned count, bool barrier);
/* Ends all actors, joins the threads, and frees the node. */
void host_threads_free(struct host_threads *host);

#endif /* TESTS_LIB_HOST_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* host.h - test versions of what a runtime needs from below (struct
 * hti_host_ops), without libevent.
 *
 * There are two:
 *   struct host          one scheduler that the test drives, with a clock that
 *                        only the test moves; descriptors are ready when the
 *                        test says so;
 *   struct host_threads  real threads that wait on condition variables, and a
 *                        keeper that takes schedulers as often as it can.
 *
 * Thread: struct host belongs to the test's thread; others may send to its
 * node. */
#ifndef TESTS_LIB_HOST_H
#define TESTS_LIB_HOST_H

#include <pthread.h>
#include <stdatomic.h>

#include "actor/runtime.h"

#define HOST_HANDLE  0x1001u /* ht_ref.node of this node's own actors */
#define HOST_FDS_MAX 16

/* ---- one scheduler, a clock in the test's hands ------------------------- */

struct host {
    ht_node *node;
    uint64_t now_ns;
    uint64_t random; /* state of the random numbers; set it to the seed */
    atomic_uint wakes;
    struct {
        int fd;
        int events; /* 0: not watched */
        void *token;
    } watched[HOST_FDS_MAX];
    ht_err watch_err; /* returned by the next watch */
};

/* Clears host and returns a configuration for its node, which may be changed
 * before host_start(). */
struct hti_rt_config host_config(struct host *host, const char *name);
ht_err host_start(struct host *host, const struct hti_rt_config *config);
/* host_config() and host_start(); fails the test on an error. */
ht_node *host_new(struct host *host);
/* Ends all actors and frees the node. */
void host_free(struct host *host);
/* Runs rounds until there is nothing to do.  The clock does not move. */
void host_run(struct host *host);
/* Runs rounds and moves the clock from deadline to deadline, by ms in total. */
void host_advance(struct host *host, uint64_t ms);
/* Reports fd as ready, if it is watched for one of events; then host_run(). */
void host_ready(struct host *host, int fd, int events);
/* HT_READ and HT_WRITE as watched; 0: not watched. */
int host_watched(const struct host *host, int fd);

/* ---- real threads ------------------------------------------------------- */

#define HOST_SPARES 8

struct host_sched {
    struct host_threads *host;
    unsigned index;
    pthread_mutex_t lock;
    pthread_cond_t cond;
    bool woken;
    /* Its thread polls the watched descriptors itself. */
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

/* Makes a node with count schedulers, and starts their threads. */
ht_node *host_threads_new(struct host_threads *host, unsigned count);
/* barrier false: as where the kernel has no membarrier(). */
ht_node *
host_threads_start(struct host_threads *host, unsigned count, bool barrier);
/* Ends all actors, joins the threads, and frees the node. */
void host_threads_free(struct host_threads *host);

#endif /* TESTS_LIB_HOST_H */

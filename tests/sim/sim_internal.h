/* SPDX-License-Identifier: Apache-2.0 */
/* sim_internal.h - the workload's records, shared by sim.c, sim_check.c and
 * sim_work.c. */
#ifndef TESTS_SIM_SIM_INTERNAL_H
#define TESTS_SIM_SIM_INTERNAL_H

#include "sim/net.h"
#include "tests/sim/sim.h"

#define SIM_MONITORS_MAX 256
#define SIM_WAITS_MAX    64

struct sim_monitor {
    uint64_t id;
    ht_ref ref;
};

#define SIM_TARGETS_MAX 64

struct sim_last_cast {
    ht_ref to;
    uint64_t seq;
};

/* The workload's bookkeeping for one incarnation of a node. */
struct sim_books {
    ht_ref client;
    uint64_t calls_started;
    uint64_t calls_ended;
    uint64_t timers_started;
    uint64_t timers_fired;
    bool computes; /* the client is inside a long handler */
    uint64_t casts;
    struct sim_last_cast last_casts[SIM_TARGETS_MAX]; /* by a hash of the ref */
    struct sim_monitor monitors[SIM_MONITORS_MAX];    /* not fired yet */
    size_t monitors_count;
    /* Senders that were refused and wait to be told. */
    ht_ref waits[SIM_WAITS_MAX];
    size_t waits_count;
    unsigned downs; /* the number of links lost */
};

struct sim_work {
    struct sim sim;
    struct sim_books books[SIM_NODES_MAX + SIM_CLIENTS_MAX];
    const struct sim_node
        *sick;          /* if set, only this node's links may go down */
    unsigned computing; /* long handlers in progress */
};

/* `sim` must have been created by sim_new(). */
static inline struct sim_work *sim_work(struct sim *sim)
{
    return (struct sim_work *)sim;
}

static inline struct sim_books *sim_books(const struct sim_node *n)
{
    return &sim_work(n->sim)->books[n->index];
}

/* sim_work.c */
#define SIM_NAMES 6 /* names that all nodes' actors compete for */
void sim_work_name(unsigned i, char buf[16]);
#define SIM_GROUPS 3
void sim_work_group(unsigned i, char buf[16]);
void sim_work_start(struct sim_node *n);
void sim_work_act(struct sim_node *n);
/* Checks a node's bookkeeping, once all nodes are back up and have settled. */
void sim_work_check(struct sim_node *n);

#endif /* TESTS_SIM_SIM_INTERNAL_H */

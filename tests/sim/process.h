/* SPDX-License-Identifier: Apache-2.0 */
/* process.h - subprocesses for simulated nodes, and the full shutdown sequence
 * that ht_run() performs.
 *
 * A subprocess runs on a hidden simulated node that has no links.  Its records
 * pass through the real uplink and the real parent, in fragments and after
 * random delays.  This file replaces only the sockets, and the manager that
 * starts and signals the process. */
#ifndef TESTS_SIM_PROCESS_H
#define TESTS_SIM_PROCESS_H

#include "sim/sim.h"

struct sim_process {
    struct sim_event pump; /* must be first: we cast between the two structs */
    struct sim_node *node, *parent;
    unsigned delay_ms; /* the longest pause between two transfers */
    /* Called whenever the subprocess asks its parent something, or NULL. */
    void (*on_question)(struct sim_process *p);
    /* private */
    struct hti_configured_subprocess *subprocess;
    struct hti_child_process *child;
    struct hti_uplink *uplink;
    bool is_ready, is_drained;
    ht_err stop_err;
};

/* Turns p->node, which has no actors yet, into a subprocess of p->parent. */
void sim_process_start(struct sim_process *p);
/* Stops a node and its subprocess `p`, which may be NULL, as SIGTERM does.
 * Call it from a task of that node (sim/task.h), and then call
 * sim_node_close().  Returns HT_ETIMEDOUT if either of them had to cut work
 * short. */
ht_err sim_process_stop(struct sim_node *n, struct sim_process *p);

#endif /* TESTS_SIM_PROCESS_H */

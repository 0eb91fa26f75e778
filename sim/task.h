/* SPDX-License-Identifier: Apache-2.0 */
/* task.h - a *task* simulates a thread of a node's program.
 *
 * The test's own waits run the simulation, so of two nested waits the inner one
 * has to finish first.  A task has its own stack instead, and is suspended
 * while it waits.  Several nodes can therefore be in the middle of a stop at
 * the same time.  A task does not run while its node is paused. */
#ifndef HTI_SIM_TASK_H
#define HTI_SIM_TASK_H

#include "sim/sim.h"

struct sim_task;

/* Starts a task that calls fn(n, arg), and frees itself once that
 * has returned.  Run the simulation until then before you free it.  Only the
 * task itself may end its node. */
void sim_task_start(struct sim_node *n,
                    void (*fn)(struct sim_node *n, void *arg),
                    void *arg);
/* Suspends the running task until is(arg) returns true, which is checked once
 * per millisecond.  Returns false if it is still false after `within_ms`. */
bool sim_task_wait(struct sim_task *task,
                   bool (*is)(void *arg),
                   void *arg,
                   uint64_t within_ms);

#endif /* HTI_SIM_TASK_H */

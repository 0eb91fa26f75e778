/* SPDX-License-Identifier: Apache-2.0 */
/* task.c - runs tasks as coroutines, which simulator events resume.  See
 * task.h. */
#include "sim/task.h"

#include <stdlib.h>

#include "base/os/stack.h"

struct sim_task {
    struct sim_event event; /* must be first: we cast between the two structs */
    struct sim_node *node;
    struct hti_stack *stack;
    void (*fn)(struct sim_node *n, void *arg); /* NULL once it has returned */
    void *arg;
};

static void run(void *arg)
{
    struct sim_task *task = arg;

    task->fn(task->node, task->arg);
    task->fn = NULL;
}

static void resume(struct sim_event *event)
{
    struct sim_task *task = (struct sim_task *)event;
    struct sim *sim = task->node->sim;

    if (!sim_is_frozen(sim, task->node->index)) {
        sim->task = task;
        hti_stack_run(task->stack, 0);
        sim->task = NULL;
    }
    if (task->fn != NULL) {
        sim_post(sim, event, 1000);
    } else {
        hti_stack_free(task->stack);
        free(task);
    }
}

void sim_task_start(struct sim_node *n,
                    void (*fn)(struct sim_node *n, void *arg),
                    void *arg)
{
    struct sim_task *task = sim_need(malloc(sizeof(*task)));

    *task = (struct sim_task){.event.run = resume,
                              .node = n,
                              .stack = sim_need(hti_stack_new(run, task)),
                              .fn = fn,
                              .arg = arg};
    sim_post(n->sim, &task->event, 0);
}

bool sim_task_wait(struct sim_task *task,
                   bool (*is)(void *arg),
                   void *arg,
                   uint64_t within_ms)
{
    const struct sim *sim = task->node->sim;
    const uint64_t end_ms = sim->now_ms + within_ms;

    while (!is(arg)) {
        if (sim->now_ms >= end_ms) {
            return false;
        }
        (void)hti_stack_suspend(task->stack);
    }
    return true;
}

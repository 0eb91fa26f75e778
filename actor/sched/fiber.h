/* SPDX-License-Identifier: Apache-2.0 */
/* fiber.h - declares the pool of stacks for actor callbacks that may wait.
 * Such a callback runs on a stack of its own, so that it can be suspended
 * without blocking its thread.
 *
 * An actor has a stack only while one of its callbacks runs or waits.  Mapping
 * a stack takes longer than handling a hundred messages, so free stacks are
 * kept.  Each scheduler keeps the stacks that were created for it, and each of
 * the node's threads keeps one more.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_SCHED_FIBER_H
#define HTI_ACTOR_SCHED_FIBER_H

#include "actor/state/state.h"
#include "base/os/stack.h"

/* A stack takes two mappings, and Linux allows a process 65,530. */
#define HTI_FIBERS_MAX 16384

struct hti_fiber {
    ht_trace trace; /* of its callback, while that waits */
    struct hti_stack *stack;
    ht_actor *actor; /* NULL: the function of the stack must return */
    struct hti_sched *pool;
    struct hti_fiber *next_free;
};

/* Returns a fiber whose stack calls fn with the fiber as its argument.  Every
 * call must pass the same fn, because stacks are reused.  Returns NULL if the
 * node has too many stacks or memory is short. */
struct hti_fiber *hti_fiber_take(ht_actor *actor, void (*fn)(void *fiber));
void hti_fiber_give_back(struct hti_fiber *fiber);
void hti_fibers_free(ht_node *node);

#endif /* HTI_ACTOR_SCHED_FIBER_H */

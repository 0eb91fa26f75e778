/* SPDX-License-Identifier: Apache-2.0 */
/* nest.h - calls a new actor's init, guarding against stack overflow.
 *
 * Unless it has been given its own stack, an init runs on the stack of its
 * spawner.  A chain in which each init spawns the next actor could therefore
 * overflow that stack.  We check only spawns made from within an init, because
 * no other kind can recurse.
 *
 * Only the new actor's runner may call these functions. */
#ifndef HTI_ACTOR_RUN_NEST_H
#define HTI_ACTOR_RUN_NEST_H

#include "actor/mailbox/inbox.h"
#include "actor/run/inbox_turn.h"
#include "actor/sched/fiber.h"

/* The stack position at which this thread's innermost init started. */
struct hti_nest {
    const struct hti_stack *stack; /* NULL for the thread's own stack */
    uintptr_t frame;
};

static inline ht_err hti_init_call(ht_actor *a)
{
    return a->has_inbox ? hti_inbox_run_init(a)
                        : a->behavior->init(a, a->state);
}

/* Runs the actor's init and returns its result, or returns HT_EOVERLOAD if too
 * little stack is left.  `outer` is the actor whose callback is spawning it, or
 * NULL.  If both have the same behavior, we assume that this init needs as much
 * stack as the spawner's did, since a large frame could otherwise overrun the
 * stack's reserve. */
static inline ht_err hti_init_inside(ht_actor *a, const ht_actor *outer)
{
    static thread_local struct hti_nest nest;
    struct hti_nest before;
    size_t needs = 0;
    ht_err err = HT_EOVERLOAD;

    if (outer == NULL ||
        (!outer->has_inbox && outer->lifecycle != HTI_LIFECYCLE_STARTING)) {
        return hti_init_call(a);
    }
    before = nest;
    nest.frame = (uintptr_t)__builtin_frame_address(0);
    if (outer->has_inbox && hti_inbox_of(outer)->fiber != NULL) {
        nest.stack = hti_inbox_of(outer)->fiber->stack;
    } else if (outer->behavior == a->behavior && before.frame > nest.frame) {
        needs = before.frame - nest.frame;
    }
    if (outer->lifecycle != HTI_LIFECYCLE_STARTING ||
        hti_stack_has_room(nest.stack, needs)) {
        err = hti_init_call(a);
    }
    nest = before;
    return err;
}

#endif /* HTI_ACTOR_RUN_NEST_H */

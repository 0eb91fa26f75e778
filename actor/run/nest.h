/* SPDX-License-Identifier: Apache-2.0 */
/* nest.h - calls the init of a new actor, if the stack has room for it.
 *
 * An init runs on its spawner's stack, unless it has got a stack of its own.
 * So a chain in which each init spawns the next actor could overflow that
 * stack.  Only a spawn inside an init is checked, because no other can repeat
 * without returning.
 *
 * Thread: the new actor's runner. */
#ifndef HTI_ACTOR_RUN_NEST_H
#define HTI_ACTOR_RUN_NEST_H

#include "actor/mailbox/inbox.h"
#include "actor/run/inbox_turn.h"
#include "actor/sched/fiber.h"

/* Where the innermost init of this thread has begun. */
struct hti_nest {
    const struct hti_stack *stack; /* NULL: the thread's own */
    uintptr_t frame;
};

static inline ht_err hti_init_call(ht_actor *a)
{
    return a->has_inbox ? hti_inbox_run_init(a)
                        : a->behavior->init(a, a->state);
}

/* Returns the result of the actor's init, or HT_EOVERLOAD.  outer is the actor
 * whose callback spawns it, or NULL.  An init is expected to need as much stack
 * as its spawner's did if both have the same behavior, because a large frame
 * would otherwise reach past the reserve. */
static inline ht_err hti_init_inside(ht_actor *a, const ht_actor *outer)
{
    static _Thread_local struct hti_nest nest;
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

/* SPDX-License-Identifier: Apache-2.0 */
/* inbox_turn.h - runs the callbacks of an actor that has an inbox
 * (mailbox/inbox.h).  Such a callback may wait, or handle a batch.
 *
 * Thread: the actor's runner. */
#ifndef HTI_ACTOR_RUN_INBOX_TURN_H
#define HTI_ACTOR_RUN_INBOX_TURN_H

#include "actor/mailbox/inbox.h"
#include "actor/sched/fiber.h"

/* As hti_msg_run(), for first and the messages behind it. */
ht_err hti_batch_run(ht_actor *actor, const ht_msg *first);
/* Runs the actor's init.  It also returns HT_OK if init has begun to wait. */
ht_err hti_inbox_run_init(ht_actor *actor);
/* The next three functions together run or resume one callback.  They are
 * separate so that the switch of stacks happens in the scheduler's loop,
 * because after a switch the processor mispredicts every return.  If
 * hti_inbox_step_begin() returns false, there is nothing to do, and the other
 * two must not be called.  outer is the earlier value of hti_thread.actor. */
bool hti_inbox_step_begin(ht_actor *actor);
static inline void hti_inbox_switch(const struct hti_inbox *in)
{
    if (in->fiber != NULL) {
        hti_stack_run(in->fiber->stack, in->result);
    }
}
void hti_inbox_step_end(ht_actor *actor, ht_actor *outer);
/* Makes the slot of an actor with an inbox IDLE.  Returns false instead if the
 * actor has more to do. */
bool hti_inbox_try_idle(ht_actor *actor);

#endif /* HTI_ACTOR_RUN_INBOX_TURN_H */

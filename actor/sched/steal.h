/* SPDX-License-Identifier: Apache-2.0 */
/* steal.h - moves waiting actors from one scheduler to another.  The functions
 * for an idle scheduler are in actor/runtime.h, and steal.c has the rules. */
#ifndef HTI_ACTOR_SCHED_STEAL_H
#define HTI_ACTOR_SCHED_STEAL_H

#include "actor/state/state.h"

/* Notes that a scheduler is no longer idle.  Call it when a round begins. */
void hti_steal_end_idle(struct hti_sched *sched);
/* Call it before a round runs actors.  If the scheduler was woken to help, but
 * has work of its own by now, it wakes another. */
void hti_steal_pass_wake_on(struct hti_sched *sched);
/* Call it when a round has left actors waiting.  At intervals, it takes actors
 * from another scheduler whose queue is longer. */
void hti_steal_to_even_out(struct hti_sched *sched);

#endif /* HTI_ACTOR_SCHED_STEAL_H */

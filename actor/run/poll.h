/* SPDX-License-Identifier: Apache-2.0 */
/* poll.h - lets ht_node_poll() finish the items that were waiting when it
 * was called, which are the backlog.
 *
 * The first round of a poll notes how many items each queued actor has.  The
 * poll goes on with ordinary rounds while a queued actor has not handled that
 * many.  One count for the whole node would not do, because an actor that casts
 * to itself would use it up.
 *
 * Such an actor, or one that yields in a loop, would also take an equal share
 * of the poll's limited time, so a program that polls once in each frame would
 * fall behind.  Therefore it rests after the time of one round: its slot
 * becomes idle, although it has work.  The end of the poll wakes it, and so
 * does any new item.  It does not rest again in that poll, because it may need
 * many steps for that item.
 *
 * Only the thread that polls a single-threaded node may use this. */
#ifndef HTI_ACTOR_RUN_POLL_H
#define HTI_ACTOR_RUN_POLL_H

#include "actor/state/state.h"

/* Makes the next round the first of a poll. */
void hti_poll_begin(ht_node *node);
/* Wakes the actors that have rested, and returns whether there were any. */
bool hti_poll_end(ht_node *node);
/* The first round of a poll calls this before its turns. */
void hti_poll_note_backlog(struct hti_sched *sched);
/* Call it after a slice in a poll.  Returns true if the actor now rests; the
 * caller has then given up its slot. */
bool hti_poll_try_rest(struct hti_poll *poll, ht_actor *actor);
/* Returns whether the poll should run another round. */
bool hti_poll_has_backlog(const ht_node *node);

#endif /* HTI_ACTOR_RUN_POLL_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* poll.h - lets ht_node_poll() finish the items that were waiting when it
 * was called, which are the backlog.
 *
 * The first round of a poll notes how many items each queued actor has.  The
 * poll goes on with ordinary rounds while a queued actor has not handled that
 * many.  One count for the whole node would not do, because an actor that casts
 * to itself would use it up.
 *
 * Only the thread that polls a single-threaded node may use this. */
#ifndef HTI_ACTOR_RUN_POLL_H
#define HTI_ACTOR_RUN_POLL_H

#include "actor/state/state.h"

/* With on, the next round is the first of a poll.  Otherwise the poll ends. */
void hti_poll_track(ht_node *node, bool on);
/* The first round of a poll calls this before its turns. */
void hti_poll_note_backlog(struct hti_sched *sched);
/* Returns whether the poll should run another round. */
bool hti_poll_has_backlog(const ht_node *node);

#endif /* HTI_ACTOR_RUN_POLL_H */

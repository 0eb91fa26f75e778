/* SPDX-License-Identifier: Apache-2.0 */
/* poll.h - lets ht_node_poll() finish the items that were waiting when it
 * was called, which are the backlog.
 *
 * The first round of a poll notes how many items each queued actor has, and is
 * otherwise an ordinary round.  Further rounds catch up: an actor gets turns
 * only until it has handled that many.  One count for the whole node would not
 * do, because an actor that casts to itself would use it up.
 *
 * Only the thread that polls a single-threaded node may use this. */
#ifndef HTI_ACTOR_RUN_POLL_H
#define HTI_ACTOR_RUN_POLL_H

#include "actor/state/state.h"

/* With on, the next round is the first of a poll.  Without it, the rounds are
 * ordinary again. */
void hti_poll_track(ht_node *node, bool on);
/* Returns whether the next round would catch up. */
bool hti_poll_has_backlog(const ht_node *node);
/* Replaces hti_run_actors() while the backlog is tracked. */
unsigned hti_poll_run(struct hti_sched *sched, unsigned budget);

#endif /* HTI_ACTOR_RUN_POLL_H */

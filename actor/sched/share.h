/* SPDX-License-Identifier: Apache-2.0 */
/* share.h - divides a scheduler's time among its actors.
 *
 * If each turn were one slice (slice.h), an actor that many others send to
 * would fall behind, however little time it needs.  So a turn goes on, slice by
 * slice, with its backlog: the messages that were waiting at its start. Between
 * two slices the actor is at the front of the run queue, so rounds stay short.
 *
 * A turn may always last as long as the mean slice, which is its equal share.
 * It may also use half of the spare time, which grows while other turns run.
 * So all backlogs together make a pass over the queue about twice as long.
 *
 * The turns that run in order also earn the time in which quick actors may pass
 * busy ones (run_queue.h).  So the busy ones keep three quarters of the thread.
 *
 * Only the thread that runs the scheduler may use this.  A thread that has lost
 * it still ends its slice. */
#ifndef HTI_ACTOR_SCHED_SHARE_H
#define HTI_ACTOR_SCHED_SHARE_H

#include "actor/sched/run_queue.h"

/* Call it when the run queue is empty.  No actor passes another until the
 * scheduler has been busy for a round again. */
void hti_share_reset(struct hti_sched *sched);
/* Call it before the turns of a round.  If urgent actors pass in it, they get
 * time in proportion to the length of the previous round, which began at
 * previous_ns.  One slice would be too little for them if each round has a slow
 * callback. */
void hti_share_begin_round(struct hti_sched *sched,
                           uint64_t previous_ns,
                           uint64_t now_ns);
/* Counts time that actors have used, in a turn that has passed or in order. */
void hti_share_count(struct hti_sched *sched, uint64_t ns, bool has_passed);
/* Ends a slice of so many items, and returns the actor's place in the run queue
 * if it has more to do.  With has_more, the next item counts as backlog. */
enum hti_place hti_share_end_slice(struct hti_sched *sched,
                                   const ht_actor *actor,
                                   unsigned items,
                                   bool has_more);

#endif /* HTI_ACTOR_SCHED_SHARE_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* fd_watch.h - the mailbox item that tells an actor that a file descriptor is
 * ready, as the rest of the runtime sees it. */
#ifndef HTI_ACTOR_EVENT_FD_WATCH_H
#define HTI_ACTOR_EVENT_FD_WATCH_H

#include "actor/state/state.h"

/* Handles the item: calls the program's function for the descriptor.  An error
 * must end the actor.  (run) */
ht_err hti_watch_run(ht_actor *self, struct hti_watch *watch);
/* Notes the scheduler on which an answer from another node has arrived for an
 * actor that watches descriptors.  (run) */
void hti_watch_note_answer(ht_actor *self, unsigned sched);
/* Releases an item that no actor will handle. */
void hti_watch_bounce(struct hti_watch *watch);
/* Stops watching all descriptors of an actor that is ending.  (run) */
void hti_watch_end(ht_actor *self);

#endif /* HTI_ACTOR_EVENT_FD_WATCH_H */

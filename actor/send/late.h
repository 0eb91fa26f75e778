/* SPDX-License-Identifier: Apache-2.0 */
/* late.h - logs the casts that are lost because a stop has ended their actor.
 *
 * Within one process, an actor that moves waits for a calm, and logs if it
 * misses that.  But no process sees the work of another, and a subprocess waits
 * for no calm.  So a node that has had subprocesses, and those subprocesses,
 * log each loss where it happens.  Only a cast that fails comes here.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_SEND_LATE_H
#define HTI_ACTOR_SEND_LATE_H

#include "actor/state/state.h"

/* Returns whether the stop of such a node is why a program's actor ends,
 * directly or through a link. */
bool hti_late_is_stopped(const ht_actor *actor, const ht_exit *why);
/* Remembers such an actor.  Only the latest ones are kept, because a late cast
 * follows its actor's end closely. */
void hti_late_note_end(const ht_actor *actor);
/* Logs a lost cast if it is the first one for a remembered actor. */
void hti_late_log(ht_node *node, uint64_t pid, ht_bytes variant);

#endif /* HTI_ACTOR_SEND_LATE_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* drops.h - counts the messages that an actor has lost, and tells the actor if
 * it has called ht_monitor_drops().
 *
 * Thread: any. */
#ifndef HTI_ACTOR_EVENT_DROPS_H
#define HTI_ACTOR_EVENT_DROPS_H

#include "actor/state/state.h"

/* Counts a message that the actor does not handle. */
void hti_count_dropped(ht_actor *actor);

#endif /* HTI_ACTOR_EVENT_DROPS_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* find.h - finds the local actor that should receive a message that is
 * addressed to a name, or to an actor that has been replaced.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_GROUPS_FIND_H
#define HTI_ACTOR_GROUPS_FIND_H

#include "actor/registry/directory.h"
#include "actor/state/state.h"

/* Finds the new receiver for a message that failed with HT_ENOPROC because an
 * upgrade or restart has just replaced the actor `pid`.  `name` is the name
 * that the message was sent to, if any.  Returns the successor's pid, or 0 if
 * there is none.  May take the directory lock. */
uint64_t hti_successor_of(ht_node *node, uint64_t pid, ht_bytes name);

/* Returns the pid of the local actor that receives messages sent to `name`, or
 * 0.  If the name is an entity's address, sets *ret_is_entity and returns the
 * actor named HT_ENTITIES. */
uint64_t hti_receiver_of(ht_node *node, ht_bytes name, bool *ret_is_entity);

/* Returns whether the actor, which may be remote, is a subscriber
 * (event/gaps.h).  Takes the directory lock. */
bool hti_is_subscriber(ht_node *node, ht_ref ref);

#endif /* HTI_ACTOR_GROUPS_FIND_H */

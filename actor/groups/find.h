/* SPDX-License-Identifier: Apache-2.0 */
/* find.h - finds the local actor that gets a message for a name, or for an
 * actor that was replaced.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_GROUPS_FIND_H
#define HTI_ACTOR_GROUPS_FIND_H

#include "actor/registry/directory.h"
#include "actor/state/state.h"

/* Returns who gets a message that was refused with HT_ENOPROC by the actor pid,
 * because an upgrade or a restart has just replaced that actor.  name is the
 * name that the message was sent to, if any.  Returns 0 if there is nobody.  It
 * may take the directory lock. */
uint64_t hti_successor_of(ht_node *node, uint64_t pid, ht_bytes name);

/* Returns the pid of the local actor that receives messages for a name, or 0.
 * *ret_is_entity is set if the name addresses an entity; the receiver is then
 * the actor HT_ENTITIES. */
uint64_t hti_receiver_of(ht_node *node, ht_bytes name, bool *ret_is_entity);

#endif /* HTI_ACTOR_GROUPS_FIND_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* entities.h - adds the node's busy entities to the lists of actors that the
 * administration service returns.
 *
 * The actor of an entity has no name, may run in a subprocess, and never has a
 * queue in its mailbox, because the entity manager keeps its calls.  So the
 * administration asks the manager, if the node has one.
 *
 * Thread: the administration's actor. */
#ifndef HTI_NODE_ADMIN_ENTITIES_H
#define HTI_NODE_ADMIN_ENTITIES_H

#include "node/admin/answer.h"
#include "proto/admin/admin.pb-c.h"

/* These two functions work like hti_admin_answer(), but may answer later, and
 * then take asked->memory.  max is the most actors that a list may have. */
void hti_admin_answer_look(struct hti_asked *asked,
                           Hardtack__Admin__LookReply *look,
                           size_t max);
void hti_admin_answer_actors(struct hti_asked *asked,
                             Hardtack__Admin__ActorsReply *page,
                             size_t max);

#endif /* HTI_NODE_ADMIN_ENTITIES_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* collect.h - collects the actors that the methods Actors and Look list.
 *
 * Both have the rows of node/inspect/rows.h, as List has, in the older form of
 * admin.proto.  A look asks each subprocess for its top rows.  Both also ask
 * the entity manager, because that keeps the calls that wait for an entity.
 * Whoever does not answer in time is left out.
 *
 * Thread: the administration's actor. */
#ifndef HTI_NODE_ADMIN_COLLECT_H
#define HTI_NODE_ADMIN_COLLECT_H

#include "node/admin/answer.h"
#include "proto/admin/admin.pb-c.h"

/* These answer the request now or later, and may take asked->memory.  The
 * second adds the actors to `look`, which is NULL if memory has run out. */
void hti_admin_answer_actors(struct hti_asked *asked,
                             const Hardtack__Admin__PageRequest *request);
void hti_admin_answer_look(struct hti_asked *asked,
                           const Hardtack__Admin__LookRequest *request,
                           Hardtack__Admin__LookReply *look);

#endif /* HTI_NODE_ADMIN_COLLECT_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* spawner.h - the service Spawner of proto/admin/admin.proto, by which a client
 * has this node spawn a kind on any node.
 *
 * Thread: a handler of the actor hardtack.admin. */
#ifndef HTI_NODE_ADMIN_SPAWNER_H
#define HTI_NODE_ADMIN_SPAWNER_H

#include "node/admin/answer.h"

void hti_admin_on_spawn(struct hti_asked *asked, const void *request);

#endif /* HTI_NODE_ADMIN_SPAWNER_H */

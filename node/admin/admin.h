/* SPDX-License-Identifier: Apache-2.0 */
/* admin.h - the actor "hardtack.admin", which implements the administration
 * service of proto/admin/admin.proto, and also runs that of node/inspect.
 *
 * The command-line program hardtack, the web dashboard and other nodes call
 * this actor to inspect and control the node.  Every caller that the access
 * rules allow to send to the actor can read the node's state.  Only
 * administrators (base/access/policy.h) can change the node or act with its
 * rights. The actor does not use the generated service code, because it checks
 * the caller before it decodes a request.
 *
 * Thread: any.  The actor ends with its node. */
#ifndef HTI_NODE_ADMIN_ADMIN_H
#define HTI_NODE_ADMIN_ADMIN_H

#include <hardtack.h>

#include "node/inspect/service.h"

/* The limit for the calls that are under way on behalf of clients. */
#define HTI_ADMIN_RELAYS_MAX 1024

/* Starts the actor.  Call it when the cluster exists. */
HT_MUSTUSE ht_err hti_admin_start(ht_node *node);

#endif /* HTI_NODE_ADMIN_ADMIN_H */

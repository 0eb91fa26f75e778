/* SPDX-License-Identifier: Apache-2.0 */
/* service.h - implements the service of proto/admin/inspect.proto.
 *
 * In a node's own process, the actor hardtack.admin runs it.  That checks the
 * caller's rights, and passes a request about an actor of a subprocess on to
 * that process, where an actor that lives for this one call runs the same code.
 * The parent then adds what it knows.  If the process does not answer, the
 * parent describes the actor's stand-in instead.
 *
 * Thread: a callback of the actor that has got the request. */
#ifndef HTI_NODE_INSPECT_SERVICE_H
#define HTI_NODE_INSPECT_SERVICE_H

#include <hardtack/actor.h>

/* The actor that implements this service and that of admin.proto. */
#define HTI_ADMIN_NAME "hardtack.admin"
/* The reason with which it answers HT_ENOPROC. */
#define HTI_NO_SUCH_ACTOR "no such actor is running"
/* The default and the maximum of InspectRequest.wait_ms.  The default is longer
 * than a callback needs to count as slow. */
#define HTI_INSPECT_MS     1500u
#define HTI_INSPECT_MS_MAX 60000u

/* Handles a call, and answers it now or later.  Returns false if the service
 * has no such method. */
bool hti_inspector_handle(ht_actor *self, const ht_msg *msg, ht_call call);
/* Makes the node answer its parent, if it becomes a subprocess.  Call it before
 * any thread runs the node. */
void hti_inspector_offer(ht_node *node);

#endif /* HTI_NODE_INSPECT_SERVICE_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* address.h - expands the short forms that an operator may use to name an actor
 * on another node in a request to the administration service.  The full form is
 * NODE@HOST:NAME, where NODE@HOST is the node's name and NAME is the actor's.
 * The short forms are NODE:NAME and :NAME.
 *
 * Thread: call the function only from a handler of hardtack.admin, the actor
 * that implements the service. */
#ifndef HTI_NODE_ADMIN_ADDRESS_H
#define HTI_NODE_ADMIN_ADDRESS_H

#include <hardtack/base.h>
#include <protobuf-c/protobuf-c.h>

/* Splits the name in the request's Target into a node name and an actor name,
 * if it is in one of the forms above and no actor has that literal name.  The
 * request must have been unpacked with the default allocator.  Returns false if
 * out of memory. */
HT_MUSTUSE bool hti_admin_complete_target(ht_node *node,
                                          ProtobufCMessage *request);

#endif /* HTI_NODE_ADMIN_ADDRESS_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* connect.h - connects a node to the peers that a reload has added. */
#ifndef HTI_NODE_SERVER_CONNECT_H
#define HTI_NODE_SERVER_CONNECT_H

#include <hardtack.h>

/* Works like ht_connect(), and protects the peer's name until the configuration
 * loses it. */
ht_err hti_connect_configured(ht_node *node, const ht_peer_config *peer);

#endif /* HTI_NODE_SERVER_CONNECT_H */

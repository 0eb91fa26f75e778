/* SPDX-License-Identifier: Apache-2.0 */
/* lan.h - discovers the cluster's nodes on the local network.
 *
 * Each node announces itself with a UDP packet (proto/protocol.md), sent by
 * both multicast and broadcast.  It sends five announcements in its first few
 * seconds, then one every 30 s, and an extra one whenever it hears from a new
 * node.
 *
 * This module has no thread or timer of its own.  All the work is done in
 * hti_lan_read(), which the node's cluster module calls once a second while it
 * is looking for nodes.
 *
 * Thread: any. */
#ifndef HTI_NODE_DISCOVERY_LAN_H
#define HTI_NODE_DISCOVERY_LAN_H

#include "node/discovery/lists.h"
#include "session/keys.h"
#include "session/session.h"

#define HTI_LAN_PACKET_BYTES 47

struct hti_lan;

/* The information about this node that is needed to send and verify
 * announcements. */
struct hti_lan_self {
    const struct hti_keyring *keys;
    /* The node's instance id, HTI_INSTANCE_BYTES long. */
    const uint8_t *instance;
    int port; /* 0 if the node accepts no connections */
};

/* Processes incoming announcements, sends ours if it is due, and appends the
 * addresses of recently seen nodes to `list`.  The first call creates *lan.  If
 * no node has been seen, or the socket cannot be opened, returns HT_ERESOLVE
 * with the reason in list->why. */
HT_MUSTUSE ht_err hti_lan_read(struct hti_lan **lan,
                               const struct hti_lan_self *self,
                               uint64_t now_ms,
                               struct hti_list *list);
/* Closes the socket and frees `lan`, which may be NULL. */
void hti_lan_free(struct hti_lan *lan);

/* Builds this node's announcement packet.  Returns false if the node has no
 * cookie. */
bool hti_lan_pack(const struct hti_lan_self *self,
                  uint8_t ret_packet[HTI_LAN_PACKET_BYTES]);
/* Verifies an announcement and returns the port that it advertises.  Returns 0
 * if the packet is not from another node of this cluster. */
int hti_lan_unpack(const struct hti_lan_self *self,
                   const uint8_t *packet,
                   size_t len);

#endif /* HTI_NODE_DISCOVERY_LAN_H */

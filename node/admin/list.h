/* SPDX-License-Identifier: Apache-2.0 */
/* list.h - builds the replies of the administration service that list a node's
 * metrics, peers and groups.  collect.h lists its actors.
 *
 * Each function allocates its reply in the arena allocator that the caller
 * passes, and returns NULL if the arena runs out of memory.
 *
 * Thread: any. */
#ifndef HTI_NODE_ADMIN_LIST_H
#define HTI_NODE_ADMIN_LIST_H

#include <hardtack.h>

#include "proto/admin/admin.pb-c.h"
#include "proto/arena.h"

/* Returns the node's status.  It includes the metrics of each link if the node
 * has at most links_max links. */
Hardtack__Admin__StatusReply *hti_admin_status(struct hti_arena *memory,
                                               ht_node *node,
                                               uint64_t started_ms,
                                               uint64_t links_max);
Hardtack__Admin__NodesReply *
hti_admin_nodes(struct hti_arena *memory,
                ht_node *node,
                const Hardtack__Admin__PageRequest *request);
Hardtack__Admin__GroupsReply *
hti_admin_groups(struct hti_arena *memory,
                 ht_node *node,
                 const Hardtack__Admin__GroupsRequest *request);
/* Returns the first entries of each list in one reply, as a snapshot of the
 * node for the dashboard and `hardtack top`.  It has no actors yet. */
Hardtack__Admin__LookReply *
hti_admin_look(struct hti_arena *memory,
               ht_node *node,
               uint64_t started_ms,
               const Hardtack__Admin__LookRequest *request);
/* Returns how many entries the page may have. */
size_t hti_admin_page_max(const Hardtack__Admin__PageRequest *request);

#endif /* HTI_NODE_ADMIN_LIST_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* aside.h - lets a node that drains ask about the casts that wait for full
 * mailboxes of its peers (flow.c).
 *
 * Thread: any. */
#ifndef HTI_CLUSTER_FLOW_ASIDE_H
#define HTI_CLUSTER_FLOW_ASIDE_H

#include <stdbool.h>

struct hti_cluster;

/* Returns whether any link has casts that were accepted and then set aside.
 * They would be lost if the node ended.  cluster may be NULL. */
bool hti_flow_has_aside(struct hti_cluster *cluster);

#endif /* HTI_CLUSTER_FLOW_ASIDE_H */

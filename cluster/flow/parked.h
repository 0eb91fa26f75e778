/* SPDX-License-Identifier: Apache-2.0 */
/* parked.h - lets a draining node check for casts that are parked because their
 * target's mailbox on a peer is full (flow.c).
 *
 * Thread: any. */
#ifndef HTI_CLUSTER_FLOW_PARKED_H
#define HTI_CLUSTER_FLOW_PARKED_H

struct hti_cluster;

/* Returns whether any link has parked casts.  These were accepted from their
 * senders, and would be lost if the node stopped now.  `cluster` may be
 * NULL. */
bool hti_flow_has_parked(struct hti_cluster *cluster);

#endif /* HTI_CLUSTER_FLOW_PARKED_H */

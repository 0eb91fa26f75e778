/* SPDX-License-Identifier: Apache-2.0 */
/* health.h - gathers the facts by which a node decides whether a peer that it
 * cannot reach has failed, and whether another node has replaced this one.  It
 * also reports when a link is ready. */
#ifndef HTI_CLUSTER_HEALTH_HEALTH_H
#define HTI_CLUSTER_HEALTH_HEALTH_H

#include "cluster/state/state.h"

/* ---- namesake.c: the caller holds link->lock ---------------------------- */

/* Tells the peer that a newer incarnation with its name takes over the link. */
void hti_namesake_tell(struct hti_link *link);
/* Notes that the authenticated peer has said that of this node. */
void hti_namesake_told(struct hti_link *link, const struct hti_hello *peer);
/* Notes that the link has become ready.  The caller also holds the cluster's
 * lock. */
void hti_namesake_accepted(struct hti_link *link);

/* ---- port_check.c: the caller holds the cluster's lock ------------------ */

/* Schedules the first check of the peer's port when a link has become ready, if
 * this node accepted the link and the peer is a full member. */
void hti_port_check_begin(struct hti_link *link);
/* Notes that a connection from this address has joined the link.  If it comes
 * from another host, the port is not checked any more. */
void hti_port_check_joined(struct hti_link *link, const char *address);
/* Starts the checks that are due, and releases the lock while it does so.
 * Returns the time of the next check, or next_ms if that is earlier. */
uint64_t
hti_ports_check(struct hti_cluster *c, uint64_t now_ms, uint64_t next_ms);
/* Returns the link whose check has this dial_id, or NULL. */
struct hti_link *hti_port_check_link(struct hti_cluster *c, uint64_t dial_id);
/* Records the result of the check with this dial_id, if there is one. */
void hti_port_checked(struct hti_cluster *c, uint64_t dial_id, bool is_open);

/* ---- ready.c: the caller holds link->lock ------------------------------- */

/* Reports the link as ready, once, if both nodes have sent all their names and
 * groups. */
void hti_link_check_ready(struct hti_link *link);
/* Notes that this node's names and groups will arrive before any later message,
 * so that the link becomes ready once those of the peer have come. */
void hti_link_synced(struct hti_link *link);

/* ---- witness.c ---------------------------------------------------------- */

/* These three ask the witnesses about the peer of a broken link, answer a
 * peer's question, and take in a witness's answer.  The caller holds
 * link->lock. */
void hti_witnesses_ask(struct hti_link *link);
void hti_witness_asked(struct hti_link *link, const Hardtack__Wire__Ask *m);
void hti_witness_told(struct hti_link *link, const Hardtack__Wire__Tell *m);
/* Returns until when the peer counts as alive because a witness has heard it,
 * or 0 if none has.  The caller holds the cluster's lock. */
uint64_t hti_witnesses_vouch_until(const struct hti_link *link);
/* Adds the witnesses' answers to the peer's history.  The caller holds the
 * cluster's lock. */
void hti_witnesses_record(struct hti_link *link, uint64_t now_ms);

#endif /* HTI_CLUSTER_HEALTH_HEALTH_H */

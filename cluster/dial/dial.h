/* SPDX-License-Identifier: Apache-2.0 */
/* dial.h - decides which nodes this node connects to, and when.
 *
 * A *target* (struct hti_dial) is an address that this node dials, and dials
 * again when the connection is lost.  A *source* is a target, such as a host
 * name, whose address resolves to a list of further targets.  A *waiter* is a
 * call of hti_cluster_connect() that waits for its result. */
#ifndef HTI_CLUSTER_DIAL_DIAL_H
#define HTI_CLUSTER_DIAL_DIAL_H

#include "cluster/state/state.h"

/* ---- targets.c: the caller holds the cluster's lock --------------------- */

/* Adds a target that is due at once.  Fails with HT_EINVAL, HT_EBUSY (too many
 * targets) or HT_ENOMEM. */
ht_err hti_dial_new(struct hti_cluster *c,
                    const struct hti_target *target,
                    struct hti_dial **ret_dial);
/* Keeps the target's name from ractor nodes and roles while the target exists,
 * or for as long as the configuration has that name. */
void hti_dial_pin(struct hti_cluster *c,
                  struct hti_dial *dial,
                  bool is_configured);
/* Removes a target.  Its waiters get err. */
void hti_dial_free(struct hti_cluster *c, struct hti_dial *dial, ht_err err);
struct hti_dial *hti_dial_find(struct hti_cluster *c,
                               const struct hti_target *target);
struct hti_dial *hti_dial_by_id(struct hti_cluster *c, uint64_t dial_id);
/* The name of the node that the dial leads to; "" if it is not known yet. */
const char *hti_dial_peer_name(const struct hti_dial *dial);
/* Whether the link is protected as the target requires. */
bool hti_dial_allows(const struct hti_dial *dial, const struct hti_link *link);
/* Returns a link to the target's node, or NULL if there is none. */
struct hti_link *hti_dial_find_link(struct hti_cluster *c,
                                    const struct hti_dial *dial);
/* Notes that the link leads to the target's node, so that the target need not
 * be dialled. */
void hti_dial_met(struct hti_cluster *c,
                  struct hti_dial *dial,
                  struct hti_link *link);
/* Notes that the attempt to dial has failed, or that the link which it made has
 * ended. */
void hti_dial_ended(struct hti_cluster *c,
                    struct hti_dial *dial,
                    ht_err err,
                    const char *text);
/* Notes that the peer of winner has refused our connection with this id,
 * because it keeps winner instead. */
void hti_dials_elected_away(struct hti_cluster *c,
                            struct hti_link *winner,
                            uint64_t connection_id);
/* These three update the targets that lead to a node when a link to that node
 * is attached, becomes ready, or is detached. */
void hti_dials_attached(struct hti_cluster *c, struct hti_link *link);
void hti_dials_ready(struct hti_cluster *c, const struct hti_link *link);
void hti_dials_lost(struct hti_cluster *c,
                    const char *name,
                    ht_err err,
                    const char *text);
/* Notes that the connection from this dial has joined an existing link. */
void hti_dial_joined(struct hti_cluster *c,
                     struct hti_dial *dial,
                     struct hti_link *link);
/* Dials the peer of a working link once more, with certificates.  Returns false
 * if no such target leads to it. */
bool hti_dials_again(struct hti_cluster *c, struct hti_link *link);
/* Redials the peer of a link that has lost its connection.  The dial starts at
 * once, or after a pause if the last few connections made no progress
 * either. */
void hti_dials_broken(struct hti_cluster *c,
                      struct hti_link *link,
                      bool had_progress);
/* Returns whether the target will not be dialled again, because its source no
 * longer lists it and no broken link needs it. */
bool hti_dial_is_over(const struct hti_dial *dial);
/* Ends waiters whose time is up.  Returns the earliest time at which something
 * is due. */
uint64_t hti_dials_expire(struct hti_cluster *c, uint64_t now_ms);
/* A copy of a target, which stays valid after the cluster's lock is
 * released. */
struct hti_dial_copy {
    uint64_t dial_id;
    struct hti_target target;
    char texts[4][HTI_NAME_BUF]; /* the strings of target */
};
/* Finds a target that is due, marks it HTI_TARGET_DIALLING, and copies it to
 * *ret.  Returns false if no target is due. */
bool hti_dials_next(struct hti_cluster *c,
                    uint64_t now_ms,
                    struct hti_dial_copy *ret);
/* Tells the waiters of the target, and those of its sources, that it is
 * connected. */
void hti_dial_connected(struct hti_cluster *c, struct hti_dial *dial);
/* Notes that the list of a source was read, and is to be read again after
 * again_ms. */
void hti_dial_listed(struct hti_cluster *c,
                     struct hti_dial *dial,
                     uint64_t again_ms);
/* Returns whether two targets have equal names and security settings.  Their
 * addresses may differ. */
bool hti_target_is_alike(const struct hti_target *a,
                         const struct hti_target *b);

/* ---- sources.c: the caller holds the cluster's lock --------------------- */

#define HTI_LIST_AGAIN_MS 1000 /* while an address is not connected */
/* Returns the outermost source of the target, or else the target itself. */
const struct hti_dial *hti_dial_root(const struct hti_dial *dial);
/* Returns when a waiting target is to be dialled, or UINT64_MAX for never. */
uint64_t hti_dial_due_ms(const struct hti_dial *dial);
/* Notes that an address of a source is being dialled.  If its node is not known
 * yet, the source's next address waits a moment, because both may lead to one
 * node. */
void hti_source_begins(struct hti_dial *dial, uint64_t now_ms);
/* Notes that the address has connected or failed, so that the next address of
 * its source need not wait. */
void hti_source_goes_on(struct hti_dial *dial);
/* Returns whether the source has an address that has not failed yet. */
bool hti_source_has_hope(struct hti_cluster *c, const struct hti_dial *source);
/* Dials all addresses of the source now, including disconnected ones, because a
 * caller has asked for the source again. */
void hti_source_asked(struct hti_cluster *c, struct hti_dial *source);
/* Forgets the source's addresses, once they are not connected. */
void hti_source_end(struct hti_cluster *c, const struct hti_dial *source);

/* ---- failing.c ---------------------------------------------------------- */

/* Ends an attempt that has failed before it had a link, and logs that.  The
 * caller holds the cluster's lock, which this function releases. */
void hti_dial_fail_and_unlock(struct hti_cluster *c,
                              struct hti_dial *dial,
                              ht_err err,
                              const char *text);
/* These three implement want_links, find_node and last_dial_error of
 * hti_remote_ops. */
void hti_dials_want(void *cluster);
uint64_t hti_dials_find_node(void *cluster, const char *name);
ht_err
hti_dials_last_error(void *cluster, const char *name, char *buf, size_t len);
/* Adds one attempt soon, if the target is in a pause.  The caller holds the
 * cluster's lock. */
void hti_dial_hasten(struct hti_cluster *c, struct hti_dial *dial);
/* Adds the attempts that hti_dials_want() has asked for, or returns when it may
 * do so.  The caller holds the cluster's lock. */
uint64_t hti_dials_add_wanted(struct hti_cluster *c, uint64_t now_ms);

/* ---- topology.c --------------------------------------------------------- */

/* Adds a target that was learned from a peer.  Returns NULL if there is no
 * room.  The caller holds the cluster's lock. */
struct hti_dial *hti_topology_dial(struct hti_cluster *c,
                                   const struct hti_target *target);
/* Keeps the lists of peers from making us dial that node, until it has been off
 * them.  The caller holds the cluster's lock. */
void hti_topology_avoid(struct hti_cluster *c,
                        const char *name,
                        const char *address);
/* These three make the question for a peer's nodes, answer that question of the
 * peer, and take in the peer's answer. */
struct hti_frame *hti_topology_question(const struct hti_cluster *c);
void hti_topology_answer(struct hti_link *link);
void hti_topology_learn(struct hti_link *link,
                        const Hardtack__Wire__NodeSessions *m);

/* ---- ask.c -------------------------------------------------------------- */

/* These three may ask a peer for its nodes: when the link is new, at its
 * heartbeat, and when its peer leaves.  The caller holds link->lock. */
void hti_ask_new_peer(struct hti_link *link);
void hti_ask_at_heartbeat(struct hti_link *link);
void hti_ask_after_leave(struct hti_link *link);
/* Asks all informants now.  The caller holds no lock. */
void hti_ask_all(struct hti_cluster *c);
/* Returns whether no other node can dial this one. */
bool hti_cluster_is_client(const struct hti_cluster *c);

#endif /* HTI_CLUSTER_DIAL_DIAL_H */

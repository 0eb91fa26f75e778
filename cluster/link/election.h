/* SPDX-License-Identifier: Apache-2.0 */
/* election.h - chooses which of several connections to the same node to keep.
 * Both nodes apply the same rules, taken from the Rust crate ractor_cluster, to
 * the same facts, so they reach the same result without negotiating.  Each rule
 * narrows down the connections left by the previous ones:
 *
 * 1. If there is only one connection, keep it.
 * 2. If both nodes dialled, keep the connections dialled by the node with the
 *    greater name (compared bytewise).
 * 3. If any connection has an id, which the dialling node sends in the
 *    handshake, keep the one with the smallest id.
 * 4. If all the remaining connections were dialled by the other node, keep the
 *    oldest.
 *
 * These functions modify nothing but their arguments. */
#ifndef HTI_CLUSTER_LINK_ELECTION_H
#define HTI_CLUSTER_LINK_ELECTION_H

#include <stddef.h>
#include <stdint.h>

struct hti_candidate {
    bool initiated; /* this node dialled the connection */
    uint64_t connection_id;
    uint64_t order; /* creation order on this node; unique */
    bool survives;  /* set by the election */
};

/* Runs the election and sets `survives` in each candidate.  `self` and `peer`
 * are the names of the two nodes. */
void hti_elect(const char *self,
               const char *peer,
               struct hti_candidate *candidates,
               size_t count);

/* The result of hti_elect_newcomer(), which compares a connection whose peer
 * has just sent its name with the authenticated connections to the same
 * node. */
enum hti_election {
    HTI_ELECTION_ALONE, /* there is no other connection to displace */
    HTI_ELECTION_DISPLACES,
    HTI_ELECTION_LOSES,
};
enum hti_election hti_elect_newcomer(const char *self,
                                     const char *peer,
                                     struct hti_candidate *candidates,
                                     size_t count,
                                     size_t newcomer);

#endif /* HTI_CLUSTER_LINK_ELECTION_H */

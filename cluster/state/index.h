/* SPDX-License-Identifier: Apache-2.0 */
/* index.h - lets a node count and find its links without scanning all of them.
 * On a hub with thousands of peers, a scan for every peer event would stall the
 * node whenever many peers come or go at the same time.
 *
 * The index contains only derived data.  hti_link_reindex() recomputes a link's
 * entries from the link's state, so call it after every change to that state.
 *
 * The index is protected by the cluster lock. */
#ifndef HTI_CLUSTER_STATE_INDEX_H
#define HTI_CLUSTER_STATE_INDEX_H

#include <sys/queue.h>

#include "base/data/deadline_heap.h"

struct hti_link;

/* The sets of attached links that the index maintains. */
enum hti_link_set {
    HTI_LINKS_RESUMABLE,   /* resumable links to cluster members */
    HTI_LINKS_SILENT,      /* those of the above whose peer is silent */
    HTI_LINKS_WITNESS,     /* the peer can be asked about other peers */
    HTI_LINKS_DIALABLE,    /* other nodes may be told to dial the peer */
    HTI_LINKS_OUTDATED,    /* need a new connection; see link/renew.c */
    HTI_LINKS_POLLED_PEER, /* polled for node lists; see dial/ask.c */
    HTI_LINK_SETS
};

/* A link's membership in one set. */
struct hti_index_entry {
    TAILQ_ENTRY(hti_index_entry) entry;
    struct hti_link *link; /* NULL if the link is not in the set */
};

/* The index entries that are embedded in each link. */
struct hti_link_index {
    struct hti_index_entry sets[HTI_LINK_SETS];
    struct hti_deadline grace, port_check;
};

struct hti_index {
    TAILQ_HEAD(, hti_index_entry) sets[HTI_LINK_SETS];
    unsigned counts[HTI_LINK_SETS];
    /* Heaps of the times, in milliseconds, at which link/grace.c and
     * health/port_check.c next need to examine each link. */
    struct hti_deadline *graces, *port_checks;
};

void hti_index_init(struct hti_index *index);
/* Updates the link's index entries.  If the link belongs in either deadline
 * heap, it becomes due there immediately. */
void hti_link_reindex(struct hti_link *link);
/* Moves a link that is in the given set to the end of that set. */
void hti_link_requeue(struct hti_link *link, enum hti_link_set set);

#endif /* HTI_CLUSTER_STATE_INDEX_H */

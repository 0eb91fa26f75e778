/* SPDX-License-Identifier: Apache-2.0 */
/* index.h - lets a node count and find its links without walking all of them.
 * At a hub with thousands of peers, a walk for each event of each peer would
 * stall the node when many peers come or go together.
 *
 * The index holds no facts of its own.  hti_link_reindex() derives a link's
 * entries from the link's state, so call it after each change of that state.
 *
 * Thread: the cluster's lock guards the index. */
#ifndef HTI_CLUSTER_STATE_INDEX_H
#define HTI_CLUSTER_STATE_INDEX_H

#include <sys/queue.h>

#include "base/data/deadline_heap.h"

struct hti_link;

/* The sets of attached links that the index keeps. */
enum hti_link_set {
    HTI_LINKS_RESUMABLE, /* They can resume, and lead to members. */
    HTI_LINKS_SILENT,    /* They are resumable, and their peer is silent. */
    HTI_LINKS_WITNESS,   /* Their peer can be asked about other peers. */
    HTI_LINKS_DIALABLE,  /* Other nodes may be told to dial their peer. */
    HTI_LINKS_OUTDATED,  /* They move to a new connection; see link/renew.c. */
    HTI_LINKS_INFORMANT, /* Their peer is asked for its nodes; see dial/ask.c.
                          */
    HTI_LINK_SETS
};

/* The place of a link in one set. */
struct hti_index_entry {
    TAILQ_ENTRY(hti_index_entry) entry;
    struct hti_link *link; /* NULL: it is not in the set */
};

/* The entries of one link. */
struct hti_link_index {
    struct hti_index_entry sets[HTI_LINK_SETS];
    struct hti_deadline grace, port_check;
};

struct hti_index {
    TAILQ_HEAD(, hti_index_entry) sets[HTI_LINK_SETS];
    unsigned counts[HTI_LINK_SETS];
    /* These heaps have the times, in milliseconds, at which link/grace.c and
     * health/port_check.c must look at a link again. */
    struct hti_deadline *graces, *port_checks;
};

void hti_index_init(struct hti_index *index);
/* Brings the link's entries up to date, and makes it due in both heaps. */
void hti_link_reindex(struct hti_link *link);
/* Moves a link of the set to the set's end. */
void hti_link_requeue(struct hti_link *link, enum hti_link_set set);

#endif /* HTI_CLUSTER_STATE_INDEX_H */

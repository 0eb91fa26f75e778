/* SPDX-License-Identifier: Apache-2.0 */
/* trim.h - decides when a node trims the heap, which returns its free pages to
 * the system.
 *
 * glibc keeps freed memory in the arena of the thread that has allocated it, so
 * without a trim each scheduler would keep the largest backlog that it has ever
 * read.  But a trim locks the arenas, the host program's too, and the next
 * backlog must fault its pages in again.  So a node trims only if both hold:
 *
 * - The falls of at least 16 MiB in its own counts add up to a quarter of the
 *   process's resident memory.
 * - The counts have been low for five seconds.  They are low in the lower half
 *   between their peak and their least value since that peak.
 *
 * Thread: the watchdog's.  A zeroed struct is ready for use. */
#ifndef HTI_NODE_LOOP_TRIM_H
#define HTI_NODE_LOOP_TRIM_H

#include "actor/memory.h"

/* The latest counts of a node's memory. */
struct hti_trim_counts {
    struct hti_memory runtime;
    uint64_t links;
    uint64_t next_ms; /* when they are due again */
};

/* Renews the counts if they are due, and returns their sum.  It waits for no
 * lock, because a callback that the watchdog must notice may hold it. */
uint64_t
hti_trim_count(struct hti_trim_counts *counts, ht_node *node, uint64_t now_ms);

/* What the sum of the counts has done since the latest trim, in bytes. */
struct hti_trim {
    uint64_t fallen; /* the sum of its falls */
    uint64_t top;    /* its largest value since the latest fall */
    uint64_t peak;   /* its largest value */
    uint64_t least;  /* its least value since the peak */
    uint64_t low_since_ms;
};

/* Notes the sum of the counts.  Returns true each time that it has been low for
 * another five seconds after a fall. */
bool hti_trim_note(struct hti_trim *trim, uint64_t bytes, uint64_t now_ms);
/* Returns whether the falls are worth a trim in a process of that size. */
bool hti_trim_is_worthwhile(const struct hti_trim *trim,
                            uint64_t resident_bytes);

#endif /* HTI_NODE_LOOP_TRIM_H */

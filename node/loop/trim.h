/* SPDX-License-Identifier: Apache-2.0 */
/* trim.h - decides when a node should *trim* the heap, that is, return its free
 * pages to the operating system.
 *
 * glibc keeps freed memory in the arena of the thread that allocated it.
 * Without trimming, each scheduler would therefore hold on to enough memory for
 * the largest backlog that it has ever read.  On the other hand, a trim locks
 * the arenas, including the host program's, and the next backlog has to fault
 * its pages back in.  So we trim only when both of these are true:
 *
 * - Drops of at least 16 MiB in the node's own measured memory use add up to a
 *   quarter of the process's resident size.
 * - Memory use has been *low* for five seconds, meaning in the lower half of
 *   the range between its peak and its minimum since that peak.
 *
 * A trim locks one arena at a time, and blocks any handler that allocates from
 * that arena meanwhile.  The larger the backlog was, the longer this takes.
 *
 * Only the watchdog thread calls these functions.  A zeroed struct is ready for
 * use. */
#ifndef HTI_NODE_LOOP_TRIM_H
#define HTI_NODE_LOOP_TRIM_H

#include "actor/memory.h"

/* The latest measurements of a node's memory use. */
struct hti_trim_counts {
    struct hti_memory runtime;
    uint64_t links;
    uint64_t next_ms; /* when the next measurement is due */
};

/* Returns the node's total memory use, measuring it again first if a
 * measurement is due.  This never waits for a lock, because the lock might be
 * held by the very callback that the watchdog needs to detect. */
uint64_t
hti_trim_count(struct hti_trim_counts *counts, ht_node *node, uint64_t now_ms);

/* The history of the node's memory use since the last trim.  Sizes are in
 * bytes. */
struct hti_trim {
    uint64_t fallen; /* the sum of all large drops */
    uint64_t top;    /* the maximum since the last large drop */
    uint64_t peak;   /* the overall maximum */
    uint64_t least;  /* the minimum since `peak` */
    uint64_t low_since_ms;
};

/* Records the node's current memory use.  After a drop, returns true once for
 * every five seconds that the usage stays low. */
bool hti_trim_note(struct hti_trim *trim, uint64_t bytes, uint64_t now_ms);
/* Returns whether memory use has dropped enough to justify a trim in a process
 * with the given resident size. */
bool hti_trim_is_worthwhile(const struct hti_trim *trim,
                            uint64_t resident_bytes);

#endif /* HTI_NODE_LOOP_TRIM_H */

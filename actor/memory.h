/* SPDX-License-Identifier: Apache-2.0 */
/* memory.h - estimates the memory of the runtime from the numbers of its
 * records.  Asking the allocator would lock it for as long as it takes to visit
 * every free block.  What the program allocates is not included.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_MEMORY_H
#define HTI_ACTOR_MEMORY_H

#include <hardtack/node.h>

/* All members are bytes. */
struct hti_memory {
    uint64_t actors, mailboxes, calls, timers, stacks, directory;
};

/* Call this from an ht_metrics_read_fn, because it needs the metrics' lock. */
void hti_memory_count(ht_node *node, struct hti_memory *ret);
/* Counts without waiting.  A kind whose lock is taken keeps its value. */
void hti_memory_try_count(ht_node *node, struct hti_memory *memory);
uint64_t hti_memory_total(const struct hti_memory *memory);

#endif /* HTI_ACTOR_MEMORY_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* deadline_heap.h - a priority queue of deadlines, with the earliest at the
 * root.
 *
 * Schedulers and event loops keep their deadlines in such a heap, and actors
 * use one for the calls that they have not yet replied to.  A heap is
 * represented by a pointer to its root, which is NULL if it is empty.  Entries
 * are embedded in the structs that they belong to, so insertion allocates
 * nothing and cannot fail.  Insertion takes constant time, and removal
 * amortized logarithmic time.
 *
 * Thread: a heap has no lock, so only one thread at a time may use it. */
#ifndef BASE_DATA_DEADLINE_HEAP_H
#define BASE_DATA_DEADLINE_HEAP_H

#include <stddef.h>
#include <stdint.h>

/* A heap entry.  A zeroed entry is not in any heap.  An entry must not be moved
 * or freed while it is in a heap. */
struct hti_deadline {
    uint64_t at; /* the deadline, in a unit chosen by the heap's owner */
    struct hti_deadline *child, *next, *prev;
};

/* Returns whether the entry is in a heap. */
static inline bool hti_deadline_is_armed(const struct hti_deadline *entry)
{
    return entry->prev != NULL;
}

/* Inserts an entry with the deadline `at`.  The entry must not already be in a
 * heap. */
void hti_heap_add(struct hti_deadline **root,
                  struct hti_deadline *entry,
                  uint64_t at);
/* Removes an entry, which must be in this heap.  entry->at keeps its value. */
void hti_heap_remove(struct hti_deadline **root, struct hti_deadline *entry);

#endif /* BASE_DATA_DEADLINE_HEAP_H */

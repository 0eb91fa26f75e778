/* SPDX-License-Identifier: Apache-2.0 */
/* deadline_heap.h - a priority queue of deadlines, with the earliest at the
 * root.
 *
 * Schedulers and event loops keep their deadlines in such a heap, and so does
 * an actor for the calls that it has not answered yet.  A heap is a pointer to
 * its root, and NULL is the empty heap.  Each entry is embedded in the struct
 * that has the deadline, so adding an entry allocates nothing and cannot fail.
 * Adding takes constant time, and removing takes amortised logarithmic time.
 *
 * Thread: a heap has no lock, so only one thread at a time may use it. */
#ifndef BASE_DATA_DEADLINE_HEAP_H
#define BASE_DATA_DEADLINE_HEAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* An entry of a heap.  A zeroed entry is in no heap.  An entry must not be
 * moved or freed while it is in a heap. */
struct hti_deadline {
    uint64_t at; /* The owner of the heap chooses the unit. */
    struct hti_deadline *child, *next, *prev;
};

/* Returns whether the entry is in a heap. */
static inline bool hti_deadline_is_armed(const struct hti_deadline *entry)
{
    return entry->prev != NULL;
}

/* Adds an entry that is in no heap. */
void hti_heap_add(struct hti_deadline **root,
                  struct hti_deadline *entry,
                  uint64_t at);
/* Removes an entry, which must be in this heap.  entry->at keeps its value. */
void hti_heap_remove(struct hti_deadline **root, struct hti_deadline *entry);

#endif /* BASE_DATA_DEADLINE_HEAP_H */

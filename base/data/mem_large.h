/* SPDX-License-Identifier: Apache-2.0 */
/* mem_large.h - keeps the last few freed blocks that are too large for the size
 * classes of hti_alloc(), for about a second.  They are called spare blocks.
 *
 * malloc() often maps new pages for such a block, and their faults take longer
 * than copying a message into them.
 *
 * The spare blocks belong to the process.  They are kept only while a thread
 * calls hti_large_expire() regularly, because nobody else would free them.
 *
 * Thread: any. */
#ifndef BASE_DATA_MEM_LARGE_H
#define BASE_DATA_MEM_LARGE_H

#include <stddef.h>
#include <stdint.h>

/* Returns a spare block or a new one of at least *bytes, and sets *bytes to its
 * size.  Returns NULL without memory. */
void *hti_large_take(size_t *bytes);
/* Keeps or frees a block of hti_large_take(), which has that size. */
void hti_large_put(void *block, size_t bytes);

/* Frees the blocks that have been spare for a second.  The caller promises to
 * call it again within about a second, or to call hti_large_stop(). */
void hti_large_expire(uint64_t now_ms);
/* Frees all spare blocks, and keeps none until the next hti_large_expire(). */
void hti_large_stop(void);
/* Returns the size of all spare blocks. */
uint64_t hti_large_spare_bytes(void);

#endif /* BASE_DATA_MEM_LARGE_H */

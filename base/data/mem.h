/* SPDX-License-Identifier: Apache-2.0 */
/* mem.h - memory that is allocated in one thread and freed in another.
 *
 * With glibc, freeing a block in another thread costs some 190 ns, twenty times
 * as much as a recycled block.  hti_alloc() keeps lists of free blocks for each
 * thread and size class, and moves them between threads in batches.  Use it for
 * messages, frames and call records, and plain malloc for what is allocated
 * rarely.  Under a sanitizer hti_alloc() is malloc, so that errors are found.
 *
 * Thread: any.  Every block may be freed in any thread. */
#ifndef BASE_DATA_MEM_H
#define BASE_DATA_MEM_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

/* Returns NULL without memory.  The memory is not zeroed, and 16-byte
 * aligned. */
void *hti_alloc(size_t size);
void *hti_zalloc(size_t size);
void hti_free(void *block); /* does nothing for NULL */

/* Frees the cached blocks that all threads share.  After a backlog they lie all
 * over the heap, and each would keep its page from going back to the system. */
void hti_depots_empty(void);

/* For tests: makes the nth allocation from now fail (1 is the next one); 0
 * turns it off.  Applies to the whole process. */
void hti_alloc_fail_after(long n);

/* A reference-counted buffer, in which large received messages are passed on
 * without a copy. */
struct hti_buf {
    _Atomic unsigned refs;
    size_t cap;
    uint8_t data[];
};
struct hti_buf *hti_buf_new(size_t cap); /* NULL without memory */
struct hti_buf *hti_buf_ref(struct hti_buf *buf);
struct hti_buf *hti_buf_unref(struct hti_buf *buf); /* returns NULL */

#endif /* BASE_DATA_MEM_H */

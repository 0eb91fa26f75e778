/* SPDX-License-Identifier: Apache-2.0 */
/* heap.h - counts what the process has allocated and not freed.  No cache of an
 * allocator counts.  A program that does not link heap.c preloads heap.so. */
#ifndef TESTS_AGE_HEAP_H
#define TESTS_AGE_HEAP_H

#include <stdint.h>

__attribute__((visibility("default"))) int64_t age_heap_bytes(void);
/* This exists only with glibc, and without a sanitizer. */
__attribute__((visibility("default"))) int64_t age_heap_blocks(void);

#endif /* TESTS_AGE_HEAP_H */

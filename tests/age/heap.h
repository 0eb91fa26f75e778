/* SPDX-License-Identifier: Apache-2.0 */
/* heap.h - counts the memory that the process has allocated and not freed,
 * excluding allocators' caches.  A program that does not link heap.c can
 * preload heap.so instead. */
#ifndef TESTS_AGE_HEAP_H
#define TESTS_AGE_HEAP_H

#include <stdint.h>

__attribute__((visibility("default"))) int64_t age_heap_bytes(void);
/* This exists only with glibc, and without a sanitizer. */
__attribute__((visibility("default"))) int64_t age_heap_blocks(void);

#endif /* TESTS_AGE_HEAP_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* heap.c - counts the bytes in use.  mallinfo2() would also count the free
 * blocks that each thread keeps. */
#include <errno.h>
#include <malloc.h>

#include "base/data/mem_cache.h"
#include "tests/age/heap.h"
#include "tests/lib/check.h"

#if !HTI_RECYCLE

size_t sanitizer_bytes(void) __asm__("__sanitizer_get_current_allocated_bytes");

int64_t age_heap_bytes(void)
{
    return (int64_t)sanitizer_bytes();
}

#elif defined(__GLIBC__)

void *libc_malloc(size_t size) __asm__("__libc_malloc");
void *libc_calloc(size_t count, size_t size) __asm__("__libc_calloc");
void *libc_realloc(void *block, size_t size) __asm__("__libc_realloc");
void *libc_memalign(size_t alignment, size_t size) __asm__("__libc_memalign");
void libc_free(void *block) __asm__("__libc_free");

/* Defining this symbol turns off the cache in hti_alloc(). */
REPLACES_LIBC size_t
size_of(void *block) __asm__("__sanitizer_get_allocated_size");

static _Atomic size_t used, blocks;

size_t size_of(void *block)
{
    return malloc_usable_size(block);
}

static void *counted(void *block)
{
    used += size_of(block);
    blocks += block != NULL;
    return block;
}

static void *uncounted(void *block)
{
    used -= size_of(block);
    blocks -= block != NULL;
    return block;
}

REPLACES_LIBC void *malloc(size_t size)
{
    return counted(libc_malloc(size));
}

REPLACES_LIBC void *calloc(size_t count, size_t size)
{
    return counted(libc_calloc(count, size));
}

REPLACES_LIBC void *realloc(void *block, size_t size)
{
    return counted(libc_realloc(uncounted(block), size));
}

REPLACES_LIBC void *aligned_alloc(size_t alignment, size_t size)
{
    return counted(libc_memalign(alignment, size));
}

REPLACES_LIBC int posix_memalign(void **ret, size_t alignment, size_t size)
{
    *ret = counted(libc_memalign(alignment, size));
    return *ret != NULL ? 0 : ENOMEM;
}

REPLACES_LIBC void free(void *block)
{
    libc_free(uncounted(block));
}

int64_t age_heap_bytes(void)
{
    /* Turn off mmap().  Mapped blocks are rounded up to whole pages, and glibc
     * maps fewer of them over time, which would skew the count. */
    (void)mallopt(M_MMAP_MAX, 0);
    return (int64_t)used;
}

int64_t age_heap_blocks(void)
{
    return (int64_t)blocks;
}

#else

int64_t age_heap_bytes(void)
{
    skip();
    return 0;
}

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* copy.c - copies large blocks with vector instructions; copy.h says why. */
#include "base/copy.h"

#if defined(__x86_64__)

#include <emmintrin.h>
#include <stdint.h>

#define LINE_BYTES  64
#define AHEAD_BYTES 1024

/* `to` must be the start of a cache line. */
static inline void
copy_line(uint8_t *to, const uint8_t *from, bool bypasses_cache)
{
#pragma GCC unroll 4
    for (size_t at = 0; at < LINE_BYTES; at += sizeof(__m128i)) {
        __m128i value = _mm_loadu_si128((const void *)(from + at));

        if (bypasses_cache) {
            _mm_stream_si128((void *)(to + at), value);
        } else {
            _mm_store_si128((void *)(to + at), value);
        }
    }
}

void hti_copy_large(void *to, const void *from, size_t len, bool bypasses_cache)
{
    uint8_t *out = to;
    const uint8_t *in = from;
    size_t at = -(uintptr_t)to % LINE_BYTES;
    size_t end = len - (len - at) % LINE_BYTES;

    memcpy(out, in, at);
    if (bypasses_cache) {
        for (; at < end; at += LINE_BYTES) {
            copy_line(out + at, in + at, true);
        }
        _mm_sfence();
    } else {
        for (; at < end; at += LINE_BYTES) {
            /* The target has often left the nearest caches. */
            __builtin_prefetch((void *)((uintptr_t)out + at + AHEAD_BYTES), 1);
            copy_line(out + at, in + at, false);
        }
    }
    memcpy(out + end, in + end, len - end);
}

#else

void hti_copy_large(void *to, const void *from, size_t len, bool bypasses_cache)
{
    (void)bypasses_cache;
    memcpy(to, from, len);
}

#endif

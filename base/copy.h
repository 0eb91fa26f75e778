/* SPDX-License-Identifier: Apache-2.0 */
/* copy.h - copies the payloads of large messages faster than memcpy().
 *
 * On x86-64, the glibc of Debian 12 copies large blocks with `rep movsb`.  On
 * AMD's Zen 3, the speed of that instruction depends greatly on the alignment.
 * These functions use vector instructions instead.  On other architectures they
 * call memcpy(). */
#ifndef HTI_BASE_COPY_H
#define HTI_BASE_COPY_H

#include <stdbool.h>
#include <string.h>

#define HTI_COPY_LARGE_BYTES ((size_t)16 * 1024)

/* len must be at least HTI_COPY_LARGE_BYTES.  With bypasses_cache, the bytes go
 * straight to memory by non-temporal stores.  Either way, they are ordered
 * before the stores that follow. */
void hti_copy_large(void *to,
                    const void *from,
                    size_t len,
                    bool bypasses_cache);

/* Works like memcpy(). */
static inline void hti_copy(void *to, const void *from, size_t len)
{
    if (len < HTI_COPY_LARGE_BYTES) {
        memcpy(to, from, len);
    } else {
        hti_copy_large(to, from, len, false);
    }
}

#endif /* HTI_BASE_COPY_H */

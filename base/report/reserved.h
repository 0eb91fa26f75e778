/* SPDX-License-Identifier: Apache-2.0 */
/* reserved.h - checks the spare array `reserved` in public structs, which lets
 * later versions add fields without breaking binary compatibility.
 *
 * A new field takes its space from the start of `reserved`, so that the size of
 * the struct and the offsets of all other fields stay the same.  Programs that
 * were built before the field existed have zero there.  So a zero in the new
 * field must select the behaviour that the library had without it. */
#ifndef BASE_REPORT_RESERVED_H
#define BASE_REPORT_RESERVED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Whether a newer program has set a member that this library does not know. */
#define HTI_ASKS_MORE(given)                                                   \
    hti_reserved_is_set((given)->reserved,                                     \
                        sizeof((given)->reserved) / sizeof(uint64_t))

static inline bool hti_reserved_is_set(const uint64_t *reserved, size_t count)
{
    uint64_t set = 0;

    for (size_t i = 0; i < count; i++) {
        set |= reserved[i];
    }
    return set != 0;
}

#endif /* BASE_REPORT_RESERVED_H */

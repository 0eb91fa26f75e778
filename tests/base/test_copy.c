/* SPDX-License-Identifier: Apache-2.0 */
#include <stdint.h>

#include "base/copy.h"
#include "tests/lib/check.h"

#define LINE  64
#define BYTES (HTI_COPY_LARGE_BYTES + 4 * (size_t)LINE)

static _Alignas(LINE) uint8_t source[BYTES], target[BYTES], expected[BYTES];

static void check_copy(size_t to, size_t from, size_t len, bool bypasses_cache)
{
    memset(target, 0xff, BYTES);
    memset(expected, 0xff, BYTES);
    memcpy(expected + to, source + from, len);
    hti_copy_large(target + to, source + from, len, bypasses_cache);
    CHECK(memcmp(target, expected, BYTES) == 0);
}

static void test_every_alignment_is_copied_exactly(void **state)
{
    (void)state;
    for (size_t i = 0; i < BYTES; i++) {
        source[i] = (uint8_t)(i % 251);
    }
    for (size_t to = 0; to <= LINE; to++) {
        for (size_t more = 0; more <= LINE; more++) {
            size_t from = (to + 3 * more) % LINE;

            check_copy(to, from, HTI_COPY_LARGE_BYTES + more, false);
            check_copy(to, from, HTI_COPY_LARGE_BYTES + more, true);
        }
    }
}

CHECK_MAIN(cmocka_unit_test(test_every_alignment_is_copied_exactly))

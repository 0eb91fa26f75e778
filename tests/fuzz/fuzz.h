/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz.h - what all fuzzers share. */
#ifndef TESTS_FUZZ_FUZZ_H
#define TESTS_FUZZ_FUZZ_H

#include <stdint.h>
#include <stdlib.h>

/* libFuzzer calls this function with each input. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static inline void require(bool condition)
{
    if (!condition) {
        abort();
    }
}

#endif /* TESTS_FUZZ_FUZZ_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_json_text.c - typed/json/json_text.h gives the values and the output
 * that jansson gives, and refuses the same texts.
 *
 * Input: a JSON text.  It is also written as the bytes of a string.
 */
#include "tests/fuzz/fuzz.h"
#include "tests/json/compare_json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *text = size > 0 ? (const char *)data : "";

    (void)compare_json(text, size, JSON_DECODE_ANY);
    (void)compare_json(text, size, JSON_REJECT_DUPLICATES);
    compare_json_string(text, size);
    return 0;
}

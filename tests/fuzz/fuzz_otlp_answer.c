/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_otlp_answer.c - whatever a collector answers, its message is a string
 * and its pause has a limit.
 *
 * Input: the body of an answer, which also serves as the value of Retry-After.
 */
#include <stdlib.h>
#include <string.h>

#include "node/telemetry/otlp_answer.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *header = strndup(size > 0 ? (const char *)data : "", size);
    struct hti_otlp_answer answer;

    hti_otlp_read_answer((ht_bytes){data, size}, &answer);
    if (memchr(answer.message, '\0', sizeof(answer.message)) == NULL ||
        hti_otlp_retry_after_ms(header, 784111777) > HTI_OTLP_PAUSE_MS_MAX) {
        abort();
    }
    free(header);
    return 0;
}

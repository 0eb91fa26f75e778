/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_spawn.c - the messages of a spawn: whatever is accepted is written again
 * as the same bytes, and gives no child a name that it must not have.
 *
 * Input: the arguments of a request, and also the data of an answer. */
#include <stdlib.h>
#include <string.h>

#include "actor/supervise/kind_wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const ht_bytes in = {data, size};
    struct hti_spawn_request request;
    struct hti_spawn_answer answer;
    uint8_t *out = malloc(size + 1);

    if (out != NULL && hti_spawn_request_read(in, &request) &&
        (hti_spawn_request_write(out, &request) != size ||
         memcmp(out, data, size) != 0 ||
         memchr(request.name.data, '/', request.name.len) != NULL ||
         memchr(request.name.data, '\0', request.name.len) != NULL)) {
        abort();
    }
    if (out != NULL && hti_spawn_answer_read(in, &answer) &&
        (hti_spawn_answer_write(out, &answer) != size ||
         memcmp(out, data, size) != 0)) {
        abort();
    }
    free(out);
    return 0;
}

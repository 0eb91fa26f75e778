/* SPDX-License-Identifier: Apache-2.0 */
/* usual.h - compares the envelope decoder's fast path with its general loop.  A
 * test and a fuzzer share this code. */
#ifndef TESTS_PROTO_USUAL_H
#define TESTS_PROTO_USUAL_H

#include <stdlib.h>
#include <string.h>

#include "proto/envelope.h"

#define USUAL_HEAD_BYTES 32

/* Decodes `fields` as the given member of a NodeMessage.  The headers of the
 * enclosing messages are written into the bytes before `fields`. */
static inline ht_err decode_fields(uint32_t member,
                                   uint8_t *fields,
                                   size_t len,
                                   struct hti_envelope *ret)
{
    uint32_t node = HTI_PB_KEY(2, HTI_PB_LEN);
    uint32_t key = HTI_PB_KEY(member, HTI_PB_LEN);
    size_t node_len = hti_pb_bytes_size(key, len);
    size_t total = hti_pb_bytes_size(node, node_len);
    uint8_t *start = fields + len - total;

    (void)hti_pb_put_uint(hti_pb_put_uint(start, node, node_len), key, len);
    return hti_envelope_decode(start, total, ret);
}

/* Returns whether the fields decode identically when preceded by an unknown
 * field, which disables the fast path.  They are tried as a Cast, a Call and a
 * CallReply. */
static inline bool shortcut_agrees_with_loop(const uint8_t *data, size_t len)
{
    static const uint8_t unknown[] = {HTI_PB_KEY(15, HTI_PB_VARINT), 0};
    uint8_t *block = malloc(USUAL_HEAD_BYTES + len);
    bool agrees = block != NULL;

    for (uint32_t member = 1; agrees && member <= 3; member++) {
        uint8_t *fields = memcpy(block + USUAL_HEAD_BYTES, data, len);
        struct hti_envelope quick, slow;
        ht_err err = decode_fields(member, fields, len, &quick);

        fields = memcpy(fields - sizeof unknown, unknown, sizeof unknown);
        /* The decoder clears the whole struct, including its padding. */
        agrees =
            decode_fields(member, fields, sizeof unknown + len, &slow) == err &&
            memcmp((const char *)&quick, (const char *)&slow, sizeof slow) == 0;
    }
    free(block);
    return agrees;
}

#endif /* TESTS_PROTO_USUAL_H */

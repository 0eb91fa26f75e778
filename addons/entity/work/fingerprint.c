/* SPDX-License-Identifier: Apache-2.0 */
/* fingerprint.c - hashes the request of a call.  See fingerprint.h for the
 * definition, which must never change. */
#include "addons/entity/work/fingerprint.h"

#include <string.h>

#include "addons/entity/schema/stamp.h"
#include "base/data/table.h"
#include "base/text/service_mark.h"
#include "proto/pb.h"

/* The number of nested messages in which the order of fields is ignored. */
#define DEPTH_MAX 8

static uint64_t hash_of(ht_bytes bytes)
{
    return bytes.len > 0 ? hti_hash_stable(bytes.data, bytes.len, 0) : 0;
}

static bool is_message(ht_bytes rest)
{
    struct hte_field field;

    while (hte_field_next(&rest, &field)) {
        if (field.wire > HTI_PB_LEN && field.wire != HTI_PB_FIXED32) {
            return false; /* a group */
        }
    }
    return rest.len == 0;
}

/* Returns the value of a field that is not length-delimited. */
static uint64_t integer_of(const struct hte_field *field)
{
    const uint8_t *end = (const uint8_t *)field->whole.data + field->whole.len;

    return field->wire == HTI_PB_VARINT    ? field->integer
           : field->wire == HTI_PB_FIXED32 ? hti_get_le(end - 4, 4)
                                           : hti_get_le(end - 8, 8);
}

/* Returns the digest of bytes that are nested in `depth` messages.  A short
 * string can look like a message, such as "0102", which is the numbers 49 and
 * 50 in field 6.  The positions distinguish it from "0201". */
/* NOLINTNEXTLINE(misc-no-recursion): `depth` limits the recursion */
static uint64_t digest_of(ht_bytes rest, unsigned depth)
{
    struct hte_field field;
    uint32_t previous = 0, run = 0;
    uint64_t sum = 0;

    if (depth == DEPTH_MAX || !is_message(rest)) {
        return hash_of(rest);
    }
    while (hte_field_next(&rest, &field)) {
        const bool is_nested = field.wire == HTI_PB_LEN;
        const uint64_t value =
            is_nested ? digest_of(field.value, depth + 1) : integer_of(&field);
        uint64_t position;
        uint8_t label[8];

        run = field.number == previous ? run + 1 : 0;
        previous = field.number;
        position = is_nested ? 0 : run;
        if (value != 0 || position != 0) {
            hti_put_le(label, field.number | position << 32, sizeof(label));
            sum += hti_hash_stable(label, sizeof(label), value);
        }
    }
    return sum;
}

uint32_t hte_fingerprint(const char *method, ht_bytes args)
{
    struct hti_request_parts parts;
    const uint64_t digest = hti_request_split(args, &parts)
                                ? digest_of(parts.message, 0)
                                : hash_of(args);

    return (uint32_t)hti_hash_stable(method, strlen(method), digest) | 1;
}

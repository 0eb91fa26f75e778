/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_jsonb.c - any bytes of a state give no JSON copy, or JSON without NUL,
 * which PostgreSQL therefore accepts.  The same holds for any description,
 * which a subprocess may send.
 *
 * Input: a byte that chooses the type (those of the administration service),
 * and the state.  If that byte is 255, the rest is a description, and also a
 * state of its type "T".
 */
#include <jansson.h>
#include <stdlib.h>

#include "addons/postgres/json.h"
#include "tests/fuzz/fuzz.h"
#include "typed/describe.h"

static struct htp_shape *known_shape(uint8_t choice)
{
    static Hardtack__Admin__Description types =
        HARDTACK__ADMIN__DESCRIPTION__INIT;
    static struct htp_shape *shapes[UINT8_MAX];
    static struct hti_arena *memory;
    static struct hti_bytes packed;

    if (memory == NULL) {
        memory = hti_arena_new(SIZE_MAX);
        require(memory != NULL);
        require(hti_admin_describe(memory, &hardtack__admin__admin__descriptor,
                                   &types) == HT_OK);
        require(hti_bytes_add(&packed, protobuf_c_message_get_packed_size(
                                           &types.base)) != NULL);
        (void)protobuf_c_message_pack(&types.base, packed.data);
    }
    if (shapes[choice] == NULL) {
        shapes[choice] =
            htp_shape_new((ht_bytes){packed.data, packed.len},
                          types.messages[choice % types.n_messages]->name);
    }
    require(shapes[choice] != NULL);
    return shapes[choice];
}

static void convert(const struct htp_shape *shape, ht_bytes state)
{
    struct hti_bytes out = {};

    if (shape != NULL && htp_json_write(shape, state, &out)) {
        json_t *value = json_loadb((const char *)out.data, out.len,
                                   JSON_DECODE_INT_AS_REAL, NULL);

        require(json_is_object(value));
        json_decref(value);
    }
    hti_bytes_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0 && data[0] != UINT8_MAX) {
        convert(known_shape(data[0]), (ht_bytes){data + 1, size - 1});
    } else if (size > 0) {
        ht_bytes rest = {data + 1, size - 1};
        struct htp_shape *shape = htp_shape_new(rest, "T");

        convert(shape, rest);
        htp_shape_free(shape);
    }
    return 0;
}

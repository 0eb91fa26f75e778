/* SPDX-License-Identifier: Apache-2.0 */
/* stamp.c - implements the stamp, which records the version of a serialized
 * state.  See stamp.h. */
#include "addons/entity/schema/stamp.h"

#include "proto/pb.h"

bool hte_field_next(ht_bytes *rest, struct hte_field *ret_field)
{
    struct hti_pb_in in = hti_pb_open(*rest);
    struct hte_field field = {};
    uint32_t key;

    if (!hti_pb_key(&in, &key)) {
        return false;
    }
    field.number = key >> 3;
    field.wire = key & 7;
    if (!(field.wire == HTI_PB_VARINT ? hti_pb_varint(&in, &field.integer)
          : field.wire == HTI_PB_LEN  ? hti_pb_len(&in, &field.value)
                                      : hti_pb_skip(&in, key, 0))) {
        return false;
    }
    field.whole = (ht_bytes){rest->data, rest->len - (size_t)(in.end - in.p)};
    *rest = (ht_bytes){in.p, (size_t)(in.end - in.p)};
    *ret_field = field;
    return true;
}

uint32_t hte_stamp_of(ht_bytes state)
{
    struct hte_field field;
    uint32_t version = 0;

    while (hte_field_next(&state, &field)) {
        if (field.number == HTE_STAMP_FIELD && field.wire == HTI_PB_VARINT) {
            version = (uint32_t)field.integer;
        }
    }
    return version;
}

/* Distributes a state's fields between `cut` and `rest`, dropping its version
 * stamp.  Bytes that cannot be parsed are copied to `rest`, so that whoever
 * decodes the result still rejects the state. */
void hte_stamp_split(ht_bytes state,
                     const ProtobufCMessageDescriptor *taken,
                     struct hti_bytes *cut,
                     struct hti_bytes *rest)
{
    struct hte_field field;

    while (hte_field_next(&state, &field)) {
        if (taken != NULL && protobuf_c_message_descriptor_get_field(
                                 taken, field.number) != NULL) {
            hti_bytes_put(cut, field.whole.data, field.whole.len);
        } else if (field.number != HTE_STAMP_FIELD) {
            hti_bytes_put(rest, field.whole.data, field.whole.len);
        }
    }
    if (state.len > 0) {
        hti_bytes_put(rest, state.data, state.len);
    }
}

void hte_stamp_remove(struct hti_bytes *out, ht_bytes state)
{
    hte_stamp_split(state, NULL, NULL, out);
}

size_t hte_stamp_write(uint8_t out[HTE_STAMP_BYTES_MAX],
                       size_t state_len,
                       uint32_t version)
{
    uint32_t key = HTI_PB_KEY(HTE_STAMP_FIELD, HTI_PB_VARINT);

    return state_len > 0 && version > 0
               ? (size_t)(hti_pb_put_uint(out, key, version) - out)
               : 0;
}

void hte_stamp_add(struct hti_bytes *state, uint32_t version)
{
    uint8_t stamp[HTE_STAMP_BYTES_MAX];
    size_t len = hte_stamp_write(stamp, state->len, version);

    if (len > 0) {
        hti_bytes_put(state, stamp, len);
    }
}

bool hte_stamp_is_below(ht_bytes state, uint32_t version)
{
    return version > 0 && state.len > 0 && hte_stamp_of(state) < version;
}

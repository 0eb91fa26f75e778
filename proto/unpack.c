/* SPDX-License-Identifier: Apache-2.0 */
/* unpack.c - validates, joins and decodes a message (unpack.h). */
#include "proto/unpack.h"

#include <stdlib.h>
#include <string.h>

#include "proto/join.h"
#include "proto/member.h"
#include "proto/validate.h"

static struct hti_join_field
join_field(const void *, const void *type, uint32_t number)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(type, number);

    if (field == NULL) {
        return (struct hti_join_field){};
    }
    /* The members of a oneof share one case field, so its offset serves as the
     * oneof's id. */
    return (struct hti_join_field){
        .message_type =
            field->type == PROTOBUF_C_TYPE_MESSAGE ? field->descriptor : NULL,
        .oneof = hti_field_is_in_oneof(field) ? field->quantifier_offset : 0,
        .is_repeated = field->label == PROTOBUF_C_LABEL_REPEATED};
}

static void *alloc_zeroed(void *arg, size_t size)
{
    ProtobufCAllocator *inner = arg;
    void *block = inner != NULL ? inner->alloc(inner->allocator_data, size)
                                : malloc(size);

    return block != NULL ? memset(block, 0, size) : NULL;
}

static void free_zeroed(void *arg, void *block)
{
    ProtobufCAllocator *inner = arg;

    if (inner != NULL) {
        inner->free(inner->allocator_data, block);
    } else {
        free(block);
    }
}

ProtobufCMessage *hti_pb_unpack_zeroed(const ProtobufCMessageDescriptor *type,
                                       ProtobufCAllocator *allocator,
                                       size_t len,
                                       const uint8_t *data)
{
    ProtobufCAllocator zeroing = {alloc_zeroed, free_zeroed, allocator};

    /* protobuf-c itself clears a message whose type was built at run time. */
    return protobuf_c_message_unpack(
        type, type->message_init != NULL ? &zeroing : allocator, len, data);
}

static ht_err unpack(const ProtobufCMessageDescriptor *type,
                     ht_bytes bytes,
                     ProtobufCAllocator *allocator,
                     ProtobufCMessage **ret_message)
{
    ProtobufCMessage *message =
        hti_pb_unpack_zeroed(type, allocator, bytes.len, bytes.data);

    if (message == NULL) {
        return HT_EARGS;
    }
    *ret_message = message;
    return HT_OK;
}

static ht_err join_and_unpack(const ProtobufCMessageDescriptor *type,
                              ht_bytes bytes,
                              ProtobufCAllocator *allocator,
                              ProtobufCMessage **ret_message)
{
    const struct hti_join_schema schema = {.field = join_field};
    uint8_t *joined = allocator->alloc(allocator->allocator_data, bytes.len);
    size_t len = 0;
    ht_err err;

    if (joined == NULL) {
        return HT_EARGS;
    }
    err = hti_pb_join(schema, type, bytes, joined, &len);
    if (err == HT_OK) {
        err = unpack(type, (ht_bytes){joined, len}, allocator, ret_message);
    }
    allocator->free(allocator->allocator_data, joined);
    return err;
}

ht_err hti_pb_unpack(const ProtobufCMessageDescriptor *type,
                     ht_bytes bytes,
                     ProtobufCAllocator *allocator,
                     ProtobufCMessage **ret_message)
{
    bool may_recur = false;

    if (!hti_pb_validate_for_join(type, bytes, &may_recur)) {
        return HT_EARGS;
    }
    return may_recur ? join_and_unpack(type, bytes, allocator, ret_message)
                     : unpack(type, bytes, allocator, ret_message);
}

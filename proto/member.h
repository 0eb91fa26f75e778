/* SPDX-License-Identifier: Apache-2.0 */
/* member.h - helpers for locating a field in a protobuf-c message struct, and
 * for finding out how its type is stored and encoded.  All of them are inline,
 * so that add-ons can include this file.  They may be called from any
 * thread. */
#ifndef HTI_PROTO_MEMBER_H
#define HTI_PROTO_MEMBER_H

#include <protobuf-c/protobuf-c.h>

#include "proto/pb.h"

/* Returns the size that a value of this type occupies in a message struct. */
static inline size_t hti_type_size(ProtobufCType type)
{
    switch (type) {
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_FLOAT:
    case PROTOBUF_C_TYPE_ENUM:
    case PROTOBUF_C_TYPE_BOOL:
        return sizeof(uint32_t);
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return sizeof(uint64_t);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        break;
    }
    return sizeof(void *);
}

/* Returns the wire type that encodes a single value of this type. */
static inline uint32_t hti_type_wire(ProtobufCType type)
{
    if (type == PROTOBUF_C_TYPE_SFIXED32 || type == PROTOBUF_C_TYPE_FIXED32 ||
        type == PROTOBUF_C_TYPE_FLOAT) {
        return HTI_PB_FIXED32;
    }
    if (type == PROTOBUF_C_TYPE_SFIXED64 || type == PROTOBUF_C_TYPE_FIXED64 ||
        type == PROTOBUF_C_TYPE_DOUBLE) {
        return HTI_PB_FIXED64;
    }
    return type >= PROTOBUF_C_TYPE_STRING ? HTI_PB_LEN : HTI_PB_VARINT;
}

/* Returns the address of the field's value.  For a repeated field, that value
 * is a pointer to the elements. */
static inline void *hti_field_member(const void *message,
                                     const ProtobufCFieldDescriptor *field)
{
    return (char *)(uintptr_t)message + field->offset;
}

/* Returns the address of the field's quantifier.  This is the element count for
 * a repeated field, the case selector for a member of a oneof, or the has_NAME
 * flag for an optional field. */
static inline void *hti_field_quantifier(const void *message,
                                         const ProtobufCFieldDescriptor *field)
{
    return (char *)(uintptr_t)message + field->quantifier_offset;
}

/* Returns the size of the field's value, or of one of its elements. */
static inline size_t hti_field_size(const ProtobufCFieldDescriptor *field)
{
    return hti_type_size(field->type);
}

static inline bool hti_field_is_in_oneof(const ProtobufCFieldDescriptor *field)
{
    return (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
}

/* Returns the number of elements of a repeated field. */
static inline size_t hti_field_count(const void *message,
                                     const ProtobufCFieldDescriptor *field)
{
    return *(const size_t *)hti_field_quantifier(message, field);
}

/* Returns the address of one element of a repeated field. */
static inline void *hti_field_element(const void *message,
                                      const ProtobufCFieldDescriptor *field,
                                      size_t index)
{
    return *(char **)hti_field_member(message, field) +
           index * hti_field_size(field);
}

/* Returns whether a value of the field points to memory that has to be freed.
 * Default values do not, since they belong to the generated code.  `type` is
 * the field's type, passed separately so that the codec can supply a
 * constant. */
static inline bool hti_value_owns_memory(ProtobufCType type,
                                         const ProtobufCFieldDescriptor *field,
                                         const void *value)
{
    const ProtobufCBinaryData *bytes = value, *standard = field->default_value;
    const void *const *pointer = value;

    if (type == PROTOBUF_C_TYPE_BYTES) {
        return bytes->data != NULL &&
               (standard == NULL || bytes->data != standard->data);
    }
    return hti_type_wire(type) == HTI_PB_LEN &&
           *pointer != field->default_value && *pointer != NULL;
}

#endif /* HTI_PROTO_MEMBER_H */

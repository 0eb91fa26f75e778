/* SPDX-License-Identifier: Apache-2.0 */
/* member.h - says where a field of a protobuf-c message is in its struct.  All
 * functions are inline, so that add-ons can include this file, and any thread
 * may call them. */
#ifndef HTI_PROTO_MEMBER_H
#define HTI_PROTO_MEMBER_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

/* Returns the address of the field's value.  For a repeated field, that value
 * is a pointer to the elements. */
static inline void *hti_field_member(const void *message,
                                     const ProtobufCFieldDescriptor *field)
{
    return (char *)(uintptr_t)message + field->offset;
}

/* Returns the address of the count of a repeated field, of the case of a oneof,
 * or of the flag has_NAME of an optional field. */
static inline void *hti_field_quantifier(const void *message,
                                         const ProtobufCFieldDescriptor *field)
{
    return (char *)(uintptr_t)message + field->quantifier_offset;
}

/* Returns the size of the field's value, or of one of its elements. */
static inline size_t hti_field_size(const ProtobufCFieldDescriptor *field)
{
    switch (field->type) {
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

#endif /* HTI_PROTO_MEMBER_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* validate.h - checks an encoded protobuf message before protobuf-c decodes it.
 *
 * Hardtack also talks to nodes of the Rust crate ractor_cluster.  Their
 * protobuf library, prost, refuses some input that protobuf-c accepts.  This
 * check refuses that input too: text that is not UTF-8 in any occurrence of a
 * field, field number 0, varints of more than 64 bits, and messages that nest
 * too deep.  Without the last check, a peer could make protobuf-c recurse to
 * any depth.
 *
 * The check also refuses a NUL in a field of the type string, because
 * protobuf-c would silently cut the string there. */
#ifndef HTI_PROTO_VALIDATE_H
#define HTI_PROTO_VALIDATE_H

#include <hardtack/base.h>

#include <protobuf-c/protobuf-c.h>

/* Whether a known, length-delimited field is text. */
typedef bool (*hti_is_text_fn)(const ProtobufCMessageDescriptor *message,
                               const ProtobufCFieldDescriptor *field);

/* Returns whether the bytes pass the checks.  depth is the number of messages
 * that enclose this message.  If is_text is NULL, the fields of the type string
 * are text. */
bool hti_pb_validate(const ProtobufCMessageDescriptor *message,
                     ht_bytes bytes,
                     unsigned depth,
                     hti_is_text_fn is_text);
/* Works as hti_pb_validate(message, bytes, 0, NULL).  It also tells whether a
 * message field that is not repeated may occur twice, at any depth, so that no
 * second pass has to look for that.  In rare cases it says so wrongly. */
bool hti_pb_validate_for_join(const ProtobufCMessageDescriptor *message,
                              ht_bytes bytes,
                              bool *ret_may_recur);

/* What is wrong with a message. */
enum hti_pb_fault {
    HTI_PB_SOUND,
    HTI_PB_MALFORMED, /* The bytes are no protobuf message of any type. */
    HTI_PB_MISFIT,    /* They are a message, but do not fit this type. */
    HTI_PB_NUL,       /* They fit, but a string contains a NUL. */
};

#define HTI_PB_FAULT_SIZE 256
#define HTI_PB_NUL_TEXT   "contains a NUL, at which C would cut it"

/* Finds out why bytes were refused, by hti_pb_validate() or by protobuf-c.
 * Unless the result is HTI_PB_SOUND, it writes a sentence such as "the field
 * lines.count of shop.Order has another type".  The sentence has no values.
 * If refused bytes are HTI_PB_SOUND, then memory was the cause. */
enum hti_pb_fault hti_pb_diagnose(const ProtobufCMessageDescriptor *message,
                                  ht_bytes bytes,
                                  char ret_text[HTI_PB_FAULT_SIZE]);

#endif /* HTI_PROTO_VALIDATE_H */

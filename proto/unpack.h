/* SPDX-License-Identifier: Apache-2.0 */
/* unpack.h - uses protobuf-c to decode an application's message from untrusted
 * bytes.
 *
 * The bytes are validated first (validate.h).  If a submessage field occurs
 * more than once, we merge its occurrences ourselves (join.h), because
 * protobuf-c does it incorrectly: it loses proto3 numeric fields from the
 * earlier occurrences, keeps only the last occurrence of a oneof member, and
 * rejects a type that has an unset oneof.
 *
 * These functions may be called from any thread. */
#ifndef HTI_PROTO_UNPACK_H
#define HTI_PROTO_UNPACK_H

#include <hardtack/base.h>

#include <protobuf-c/protobuf-c.h>

/* Validates and decodes a message.  The message is allocated from `allocator`,
 * as is the temporary copy of the input in which recurring submessages are
 * merged.  Returns HT_EARGS if the input is rejected or `allocator` fails, and
 * HT_ENOMEM if any other allocation fails while merging. */
HT_MUSTUSE ht_err hti_pb_unpack(const ProtobufCMessageDescriptor *type,
                                ht_bytes bytes,
                                ProtobufCAllocator *allocator,
                                ProtobufCMessage **ret_message);

/* Like protobuf_c_message_unpack(), but safe for a type that the application
 * has compiled.  The init function that protobuf-c 1.4 generates clears only
 * the first member of a oneof under GCC 15 and later, and protobuf-c then frees
 * the rest as a pointer.  We therefore give it only zeroed memory. */
ProtobufCMessage *hti_pb_unpack_zeroed(const ProtobufCMessageDescriptor *type,
                                       ProtobufCAllocator *allocator,
                                       size_t len,
                                       const uint8_t *data);

#endif /* HTI_PROTO_UNPACK_H */

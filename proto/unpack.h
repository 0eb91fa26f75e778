/* SPDX-License-Identifier: Apache-2.0 */
/* unpack.h - lets protobuf-c decode a program's message from untrusted bytes.
 *
 * The bytes are validated first (validate.h).  If a message field occurs twice,
 * its occurrences are joined (join.h), because protobuf-c merges them wrongly.
 * It forgets the earlier numbers of proto3, keeps only the last occurrence in a
 * oneof, and refuses a type that has a oneof which is not set.
 *
 * Thread: any. */
#ifndef HTI_PROTO_UNPACK_H
#define HTI_PROTO_UNPACK_H

#include <hardtack/base.h>

#include <protobuf-c/protobuf-c.h>

/* The message and the joined bytes come from the allocator.  Returns HT_EARGS
 * if the bytes are refused or the allocator fails, and HT_ENOMEM if joining
 * lacks other memory. */
HT_MUSTUSE ht_err hti_pb_unpack(const ProtobufCMessageDescriptor *type,
                                ht_bytes bytes,
                                ProtobufCAllocator *allocator,
                                ProtobufCMessage **ret_message);

#endif /* HTI_PROTO_UNPACK_H */

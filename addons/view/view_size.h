/* SPDX-License-Identifier: Apache-2.0 */
/* view_size.h - the most bytes that a part of a view takes when it is sent, as
 * JSON (typed/json/json_pb.h) or as protobuf, with what separates it from the
 * next.
 *
 * Pure. */
#ifndef HTI_VIEW_SIZE_H
#define HTI_VIEW_SIZE_H

#include <protobuf-c/protobuf-c.h>

/* An item of a repeated uint32. */
size_t htv_number_bytes(uint64_t number);
/* Its fields must have the types that a view has: uint32, uint64, double, bool,
 * string and message. */
size_t htv_message_bytes(const ProtobufCMessage *message);

#endif /* HTI_VIEW_SIZE_H */

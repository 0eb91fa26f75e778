/* SPDX-License-Identifier: Apache-2.0 */
/* compare.h - compares typed/codec with protobuf-c, for the differential test
 * and the fuzzer.  A difference is printed, and aborts the program. */
#ifndef TESTS_CODEC_COMPARE_H
#define TESTS_CODEC_COMPARE_H

#include <hardtack/base.h>

#include <protobuf-c/protobuf-c.h>

#define COMPARED_TYPES 6
extern const ProtobufCMessageDescriptor *const compared_types[COMPARED_TYPES];

/* Checks that two messages have the same values, presence flags, unknown
 * fields, NULLs and pointers to defaults.  Both messages may be NULL. */
void compare_messages(const ProtobufCMessage *one,
                      const ProtobufCMessage *other);

/* Checks that decoding gives the same result with and without the fast decoder.
 * Returns the message, or NULL if the bytes are invalid. */
ProtobufCMessage *compare_decoders(const ProtobufCMessageDescriptor *type,
                                   ht_bytes bytes);

/* Checks that both encoders produce the same bytes, and returns them in memory
 * from malloc().  protobuf-c omits -0.0, so such a value is first added to the
 * message as an unknown field. */
ProtobufCBinaryData compare_encoders(ProtobufCMessage *message);

#endif /* TESTS_CODEC_COMPARE_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* compare.h - compares typed/codec with protobuf-c, for the differential test
 * and the fuzzer.  A difference is printed, and aborts the program. */
#ifndef TESTS_CODEC_COMPARE_H
#define TESTS_CODEC_COMPARE_H

#include <hardtack/base.h>

#include <protobuf-c/protobuf-c.h>

#define COMPARED_TYPES 6
extern const ProtobufCMessageDescriptor *const compared_types[COMPARED_TYPES];

/* Demands equal values, flags, unknown fields, NULLs and pointers to defaults.
 * Both messages may be NULL. */
void compare_messages(const ProtobufCMessage *one,
                      const ProtobufCMessage *other);

/* Demands the same verdict and message with and without the quick decoder.
 * Returns the message, or NULL if the bytes are refused. */
ProtobufCMessage *compare_decoders(const ProtobufCMessageDescriptor *type,
                                   ht_bytes bytes);

/* Demands the same bytes from both encoders, and returns them in a block of
 * malloc().  protobuf-c would leave out -0.0, so that is first added to the
 * message as an unknown field. */
ProtobufCBinaryData compare_encoders(ProtobufCMessage *message);

#endif /* TESTS_CODEC_COMPARE_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* decode.h - checks and decodes usual protobuf messages in one pass along their
 * descriptors, and frees decoded messages.
 *
 * The decoder never refuses a message.  It either makes the struct that
 * protobuf-c would make, or gives up, and then hti_pb_unpack() decides.  It
 * gives up at:
 *
 *   - anything that hti_pb_unpack() would refuse;
 *   - a second value for a field or a oneof, which may have to be merged,
 *     unless it just overwrites a number;
 *   - a list whose elements do not follow each other;
 *   - a required field that is absent, or comes after a higher number;
 *   - a type without message_init, which was made at run time;
 *   - the end of its budget, or of the memory.
 *
 * Nothing is remembered about a type, so a descriptor may be unloaded.
 *
 * Thread: any. */
#ifndef HTI_TYPED_CODEC_DECODE_H
#define HTI_TYPED_CODEC_DECODE_H

#include <hardtack/base.h>

#include <protobuf-c/protobuf-c.h>

/* malloc() adds about so many bytes to each block, and a budget counts them. */
#define HTI_BLOCK_OVERHEAD_BYTES 16

/* Returns the message, or NULL if it gives up.  Each part of the message is a
 * block of malloc(), and together they take at most `budget` bytes.  It also
 * counts the tables that protobuf-c would make, so it accepts nothing that
 * protobuf-c would refuse with the same budget. */
ProtobufCMessage *hti_codec_decode(const ProtobufCMessageDescriptor *type,
                                   ht_bytes bytes,
                                   size_t budget);

/* Works as protobuf_c_message_free_unpacked(message, NULL), but keeps small
 * blocks for this thread's next message.  It does nothing for NULL.
 * (release.c) */
void hti_codec_release(ProtobufCMessage *message);

#endif /* HTI_TYPED_CODEC_DECODE_H */

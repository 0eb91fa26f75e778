/* SPDX-License-Identifier: Apache-2.0 */
/* flat.h - decodes the protobuf messages that the entity manager gets for each
 * call: a request, its reply, and the store's answer to a write.
 *
 * The manager is one actor, so its work for each call limits the whole node.
 * ht_read_message() reads a message three times, and allocates each string.
 * This decoder reads it once, into one allocation.  Any thread may use it. */
#ifndef HTE_FLAT_H
#define HTE_FLAT_H

#include <hardtack/args.h>
#include <protobuf-c/protobuf-c.h>

/* Reads a message of proto3 that has no oneof.  It decodes single fields of the
 * types bool, enum, uint32, sint32, uint64, fixed64, string and bytes, and
 * skips all others.  Fields of bytes point into the reader's data.
 *
 * Returns NULL if the message is invalid or memory is short.  The caller frees
 * the result with hti_free(). */
void *hte_read_flat(ht_reader *reader, const ProtobufCMessageDescriptor *type);

#endif /* HTE_FLAT_H */

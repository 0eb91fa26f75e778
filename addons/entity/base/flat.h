/* SPDX-License-Identifier: Apache-2.0 */
/* flat.h - a fast decoder for the protobuf messages that the entity manager
 * handles on every call: the request, its reply, and the store's response to a
 * write.
 *
 * The manager is a single actor, so its per-call cost limits the throughput of
 * the whole node.  This decoder makes one pass and one allocation.  It may be
 * used from any thread. */
#ifndef HTE_FLAT_H
#define HTE_FLAT_H

#include <hardtack/args.h>
#include <protobuf-c/protobuf-c.h>

/* Decodes a proto3 message that has no oneof.  Only singular fields of type
 * bool, enum, uint32, sint32, uint64, fixed64, string and bytes are decoded;
 * all others are skipped.  The bytes fields point into the reader's data.
 *
 * Returns NULL if the message is invalid or if out of memory.  The caller must
 * free the result with hti_free(). */
void *hte_read_flat(ht_reader *reader, const ProtobufCMessageDescriptor *type);

#endif /* HTE_FLAT_H */

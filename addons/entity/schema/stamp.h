/* SPDX-License-Identifier: Apache-2.0 */
/* stamp.h - reads, removes and adds the *stamp* of a serialized state, which
 * records the version of the code that wrote it.
 *
 * The stamp is a varint field whose number protobuf does not allow in .proto
 * files.  Code from release 0.3.0 preserves it as an unknown field.  A state
 * without a stamp has version 0.  An empty state is never stamped: it is what
 * every new entity starts with, so it is valid in every version.
 *
 * These functions may be called from any thread. */
#ifndef HTE_ENTITY_SCHEMA_STAMP_H
#define HTE_ENTITY_SCHEMA_STAMP_H

#include <protobuf-c/protobuf-c.h>

#include "base/data/bytes.h"

#define HTE_STAMP_FIELD     19999
#define HTE_STAMP_BYTES_MAX 8

/* One field of a serialized message.  `value` is set for a length-delimited
 * field, and `integer` for a varint.  `whole` spans the field's entire
 * encoding. */
struct hte_field {
    uint32_t number, wire;
    uint64_t integer;
    ht_bytes value, whole;
};
/* Parses the first field in *rest, and advances *rest past it.  Returns false,
 * leaving *rest unchanged, if it is empty or does not start with a valid
 * field. */
bool hte_field_next(ht_bytes *rest, struct hte_field *ret_field);

uint32_t hte_stamp_of(ht_bytes state);
/* Appends the state to `out`, without its stamp. */
void hte_stamp_remove(struct hti_bytes *out, ht_bytes state);
/* Splits up a state and drops its stamp.  Top-level fields that the message
 * type `taken` declares are appended to `cut`, and all others to `rest`.  If
 * `taken` is NULL, `cut` may be NULL too. */
void hte_stamp_split(ht_bytes state,
                     const ProtobufCMessageDescriptor *taken,
                     struct hti_bytes *cut,
                     struct hti_bytes *rest);
/* Appends a stamp to the state in the buffer, which must not already have
 * one. */
void hte_stamp_add(struct hti_bytes *state, uint32_t version);
/* Writes the stamp for a state of state_len bytes to `out`.  Returns the
 * stamp's size, which is 0 if the state is empty or the version is 0. */
size_t hte_stamp_write(uint8_t out[HTE_STAMP_BYTES_MAX],
                       size_t state_len,
                       uint32_t version);
/* Returns whether the state was written by code older than `version`.  Returns
 * false for an empty state. */
bool hte_stamp_is_below(ht_bytes state, uint32_t version);

#endif /* HTE_ENTITY_SCHEMA_STAMP_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* stamp.h - reads, removes and adds the *stamp* of a packed state, which is the
 * version of the code that wrote the state.
 *
 * The stamp is a varint in a field whose number protobuf forbids in schemas.
 * Code of release 0.3.0 keeps it as an unknown field.  A state without a stamp
 * has version 0.  An empty state is never stamped: it is what a new entity has,
 * and so belongs to every version.
 *
 * Any thread may call these functions. */
#ifndef HTE_ENTITY_FORM_STAMP_H
#define HTE_ENTITY_FORM_STAMP_H

#include <protobuf-c/protobuf-c.h>

#include "base/data/bytes.h"

#define HTE_STAMP_FIELD     19999
#define HTE_STAMP_BYTES_MAX 8

/* One field of a packed message.  value is set if it is length-delimited, and
 * integer if it is a varint. */
struct hte_field {
    uint32_t number, wire;
    uint64_t integer;
    ht_bytes value, whole;
};
/* Removes the first field from *rest.  Returns false, and leaves *rest as it
 * is, if that is empty or does not begin with a valid field. */
bool hte_field_next(ht_bytes *rest, struct hte_field *ret_field);

uint32_t hte_stamp_of(ht_bytes state);
/* Appends the state without its stamp to out. */
void hte_stamp_remove(struct hti_bytes *out, ht_bytes state);
/* Works like that function for rest, but the top-level fields that the message
 * `taken` has go to cut.  If taken is NULL, cut may be NULL too. */
void hte_stamp_split(ht_bytes state,
                     const ProtobufCMessageDescriptor *taken,
                     struct hti_bytes *cut,
                     struct hti_bytes *rest);
/* Stamps the state in the buffer, which must have no stamp yet. */
void hte_stamp_add(struct hti_bytes *state, uint32_t version);
/* Writes the stamp for a state of state_len bytes, and returns its size. */
size_t hte_stamp_write(uint8_t out[HTE_STAMP_BYTES_MAX],
                       size_t state_len,
                       uint32_t version);
/* Returns whether the state was written by code below that version. */
bool hte_stamp_is_below(ht_bytes state, uint32_t version);

#endif /* HTE_ENTITY_FORM_STAMP_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* join.h - rewrites an encoded message so that each message field that is not
 * repeated occurs only once.
 *
 * protobuf merges the occurrences of such a field, as if their bytes followed
 * each other.  A decoder that gets the rewritten message needs no merging of
 * its own.  This module does not know how types are described, so it serves
 * both protobuf-c and the conversion to JSON.
 *
 * Thread: any. */
#ifndef HTI_PROTO_JOIN_H
#define HTI_PROTO_JOIN_H

#include <hardtack/base.h>

/* What joining has to know of a field.  It is all zero for an unknown one. */
struct hti_join_field {
    const void *message_type; /* NULL unless the field is a message */
    uint32_t oneof;           /* 0, or what the fields of one oneof share */
    bool is_repeated;
};

struct hti_join_schema {
    struct hti_join_field (*field)(const void *arg,
                                   const void *message_type,
                                   uint32_t number);
    const void *arg;
};

/* Writes the rewritten message to `out`, which needs room for bytes.len bytes,
 * because the message never grows.  For a given schema, the time is linear in
 * bytes.len, and so is the temporary memory.
 *
 * The bytes need not be trusted.  Returns HT_EARGS if they are malformed or
 * nest too deep, or HT_ENOMEM.  A message that a later field of its oneof
 * displaces is left out without a check. */
HT_MUSTUSE ht_err hti_pb_join(struct hti_join_schema schema,
                              const void *message_type,
                              ht_bytes bytes,
                              uint8_t *out,
                              size_t *ret_len);

#endif /* HTI_PROTO_JOIN_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* random.h - generates and mutates random messages, reproducibly from a
 * seed. */
#ifndef TESTS_CODEC_RANDOM_H
#define TESTS_CODEC_RANDOM_H

#include <protobuf-c/protobuf-c.h>

#include "base/data/bytes.h"

void random_seed(uint64_t seed);
size_t random_below(size_t limit);
bool random_one_in(size_t count);

/* Returns a random message, each part of which is allocated with malloc(). */
ProtobufCMessage *random_message(const ProtobufCMessageDescriptor *type);
/* Takes, replaces and resizes parts of a message, as a handler may. */
void random_meddle(ProtobufCMessage *message);
/* Appends a corrupted copy of a packed message to `out`.  Faults occur at any
 * depth, but the lengths stay correct, so that a decoder gets far enough to
 * meet them.  Each kind of fault hits one field in `rarity`.  Returns false if
 * `packed` is not a valid message. */
bool random_damage(struct hti_bytes *out, ht_bytes packed, size_t rarity);

#endif /* TESTS_CODEC_RANDOM_H */

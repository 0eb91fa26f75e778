/* SPDX-License-Identifier: Apache-2.0 */
/* random.h - makes and changes messages at random, repeatably from a seed. */
#ifndef TESTS_CODEC_RANDOM_H
#define TESTS_CODEC_RANDOM_H

#include <protobuf-c/protobuf-c.h>

#include "base/data/bytes.h"

void random_seed(uint64_t seed);
size_t random_below(size_t limit);
bool random_one_in(size_t count);

/* Returns a message whose parts are blocks of malloc(). */
ProtobufCMessage *random_message(const ProtobufCMessageDescriptor *type);
/* Takes, replaces and resizes parts of a message, as a handler may. */
void random_meddle(ProtobufCMessage *message);
/* Appends a packed message to `out` with faults at any depth, but with right
 * lengths, so that a decoder reaches the faults.  Each kind of fault hits one
 * in `rarity` fields.  Returns false if the bytes are no message. */
bool random_damage(struct hti_bytes *out, ht_bytes packed, size_t rarity);

#endif /* TESTS_CODEC_RANDOM_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* splitmix.h - a copy of the hash in actor/groups/key_hash.c, and its inverse.
 * Tests use them to play a peer that chooses colliding ids. */
#ifndef TESTS_LIB_SPLITMIX_H
#define TESTS_LIB_SPLITMIX_H

#include <stdint.h>

static inline uint64_t splitmix(uint64_t x)
{
    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

static inline uint64_t splitmix_undo(uint64_t x)
{
    x = (x ^ x >> 31 ^ x >> 62) * UINT64_C(0x319642b2d24d8ec3);
    x = (x ^ x >> 27 ^ x >> 54) * UINT64_C(0x96de1b173f119089);
    return x ^ x >> 30 ^ x >> 60;
}

/* Returns an id whose first point is at XOR distance `distance` from the first
 * probe of `key`. */
static inline uint64_t id_near_key(uint64_t key, uint64_t distance)
{
    return splitmix_undo(splitmix_undo(splitmix(key) ^ distance));
}

#endif /* TESTS_LIB_SPLITMIX_H */

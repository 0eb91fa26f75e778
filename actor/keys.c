/* SPDX-License-Identifier: Apache-2.0 */
/* keys.c - nodes are chosen by weighted rendezvous hashing, and their members
 * by multi-probe consistent hashing.
 *
 * A member has POINTS hashes of its pid, and a key has PROBES hashes.  The pair
 * with the least XOR wins.  No member changes the distance of another, so only
 * the keys of one that comes or goes move.  With these numbers, the members'
 * shares have a standard deviation of about 6 %. */
#include "actor/keys.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define POINTS   4
#define PROBES   16
#define LOG_BITS 24 /* after the binary point */

struct point {
    LIST_ENTRY(point) entry;
    uint64_t hash;
    struct hti_dir_member *member;
};
LIST_HEAD(points, point);

struct hti_keys {
    size_t count, cap;
    unsigned shift;         /* a hash's bucket is its highest bits */
    struct points *buckets; /* in the same allocation */
    struct points unused;   /* the first point of each row that was given up */
    struct point points[];  /* a row of POINTS for each member */
};

/* The last steps of SplitMix64. */
static uint64_t mix(uint64_t x)
{
    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

/* ---- nodes -------------------------------------------------------------- */

/* -log2(x / 2^64) in fixed point.  C libraries round log2() differently. */
static uint64_t minus_log2(uint64_t x)
{
    unsigned zeros = (unsigned)__builtin_clzll(x | 1);
    uint64_t mantissa = x << zeros >> 32, result = zeros + 1;

    for (unsigned i = 0; i < LOG_BITS; i++) {
        uint64_t square = mantissa * mantissa, bit = square >> 63;

        result = 2 * result - bit;
        mantissa = square >> (31 + bit);
    }
    return result;
}

uint64_t hti_keys_distance(uint64_t key, const char *node, size_t members)
{
    uint64_t hash = hti_hash_alike(node, strlen(node), key);

    /* The low bits break ties. */
    return (minus_log2(hash) << 32 | (uint32_t)hash) / members;
}

/* ---- members ------------------------------------------------------------ */

struct hti_keys *hti_keys_new(size_t count)
{
    size_t cap = count + count / 2 + 1;
    unsigned shift = (unsigned)__builtin_clzll(cap * POINTS);
    struct hti_keys *keys =
        calloc(1, sizeof *keys + cap * POINTS * sizeof(struct point) +
                      (sizeof(struct points) << (64 - shift)));

    if (keys != NULL) {
        keys->cap = cap;
        keys->shift = shift;
        keys->buckets = (void *)&keys->points[cap * POINTS];
    }
    return keys;
}

static void enter(struct hti_keys *keys, struct hti_dir_member *m)
{
    struct point *row = LIST_FIRST(&keys->unused);
    uint64_t seed = mix(m->key.ref.pid);

    if (row != NULL) {
        LIST_REMOVE(row, entry);
    } else {
        row = &keys->points[keys->count * POINTS];
    }
    keys->count++;
    m->points = (uint32_t)(row - keys->points);
    for (struct point *p = row; p < row + POINTS; p++) {
        p->hash = mix(seed++);
        p->member = m;
        LIST_INSERT_HEAD(&keys->buckets[p->hash >> keys->shift], p, entry);
    }
}

void hti_keys_add(struct hti_keys **keys, struct hti_dir_member *m)
{
    if (*keys != NULL && (*keys)->count < (*keys)->cap) {
        enter(*keys, m);
    } else if (*keys != NULL) {
        free(*keys);
        *keys = NULL;
    }
}

void hti_keys_remove(struct hti_keys **keys, const struct hti_dir_member *m)
{
    if (*keys != NULL && --(*keys)->count > (*keys)->cap / 4) {
        struct point *row = &(*keys)->points[m->points];

        for (struct point *p = row; p < row + POINTS; p++) {
            LIST_REMOVE(p, entry);
        }
        LIST_INSERT_HEAD(&(*keys)->unused, row, entry);
    } else if (*keys != NULL) {
        free(*keys);
        *keys = NULL;
    }
}

struct nearest {
    const struct hti_dir_member *member;
    uint64_t distance;
};

static void
search(const struct points *bucket, uint64_t probe, struct nearest *best)
{
    const struct point *p;

    LIST_FOREACH (p, bucket, entry) {
        uint64_t distance = p->hash ^ probe;

        if (best->member == NULL || distance < best->distance ||
            (distance == best->distance &&
             p->member->key.ref.pid < best->member->key.ref.pid)) {
            *best = (struct nearest){p->member, distance};
        }
    }
}

/* A round finds all pairs whose distance has these highest bits.  So the result
 * does not depend on the number of buckets. */
const struct hti_dir_member *hti_keys_find(const struct hti_keys *keys,
                                           uint64_t key)
{
    struct nearest best = {0};

    assert(keys->count > 0);
    for (uint64_t high = 0; best.member == NULL; high++) {
        for (unsigned i = 0; i < PROBES; i++) {
            uint64_t probe = mix(key + i);

            search(&keys->buckets[probe >> keys->shift ^ high], probe, &best);
        }
    }
    return best.member;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* keys.c - multi-probe consistent hashing.
 *
 * An entry has POINTS hashes of its id, and a key has one hash for each probe.
 * The pair with the least XOR wins.  No entry changes the distance of another,
 * so only the keys of one that comes or goes move. */
#include "actor/keys.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/queue.h>

#define POINTS 4

struct point {
    LIST_ENTRY(point) entry;
    uint64_t hash;
    void *owner;
};
LIST_HEAD(points, point);

struct hti_keys {
    size_t count, cap;
    unsigned shift;         /* a hash's bucket is its highest bits */
    struct points *buckets; /* in the same allocation */
    struct points unused;   /* the first point of each row that was given up */
    struct point points[];  /* a row of POINTS for each entry */
};

/* The last steps of SplitMix64. */
static uint64_t mix(uint64_t x)
{
    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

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

static uint32_t enter(struct hti_keys *keys, uint64_t id, void *owner)
{
    struct point *row = LIST_FIRST(&keys->unused);
    uint64_t seed = mix(id);

    if (row != NULL) {
        LIST_REMOVE(row, entry);
    } else {
        row = &keys->points[keys->count * POINTS];
    }
    keys->count++;
    for (struct point *p = row; p < row + POINTS; p++) {
        p->hash = mix(seed++);
        p->owner = owner;
        LIST_INSERT_HEAD(&keys->buckets[p->hash >> keys->shift], p, entry);
    }
    return (uint32_t)(row - keys->points);
}

uint32_t hti_keys_add(struct hti_keys **keys, uint64_t id, void *owner)
{
    if (*keys != NULL && (*keys)->count < (*keys)->cap) {
        return enter(*keys, id, owner);
    }
    free(*keys);
    *keys = NULL;
    return 0;
}

void hti_keys_remove(struct hti_keys **keys, uint32_t place)
{
    if (*keys != NULL && --(*keys)->count > (*keys)->cap / 4) {
        struct point *row = &(*keys)->points[place];

        for (struct point *p = row; p < row + POINTS; p++) {
            LIST_REMOVE(p, entry);
        }
        LIST_INSERT_HEAD(&(*keys)->unused, row, entry);
    } else if (*keys != NULL) {
        free(*keys);
        *keys = NULL;
    }
}

uint32_t
hti_keys_place(const struct hti_keys *keys, uint64_t id, const void *owner)
{
    uint64_t hash = mix(mix(id));
    const struct point *p = LIST_FIRST(&keys->buckets[hash >> keys->shift]);

    while (p->hash != hash || p->owner != owner ||
           (p - keys->points) % POINTS != 0) {
        p = LIST_NEXT(p, entry);
    }
    return (uint32_t)(p - keys->points);
}

bool hti_keys_is_empty(const struct hti_keys *keys)
{
    return keys->count == 0;
}

struct nearest {
    const struct point *point;
    uint64_t distance;
};

static void
search(const struct points *bucket, uint64_t probe, struct nearest *best)
{
    const struct point *p;

    LIST_FOREACH (p, bucket, entry) {
        uint64_t distance = p->hash ^ probe;

        if (best->point == NULL || distance < best->distance ||
            (distance == best->distance && p->hash < best->point->hash)) {
            *best = (struct nearest){p, distance};
        }
    }
}

/* A round finds all pairs whose distance has these highest bits.  So the result
 * does not depend on the number of buckets. */
void *hti_keys_find(const struct hti_keys *keys, uint64_t key, unsigned probes)
{
    struct nearest best = {0};

    assert(keys->count > 0);
    for (uint64_t high = 0; best.point == NULL; high++) {
        for (unsigned i = 0; i < probes; i++) {
            uint64_t probe = mix(key + i);

            search(&keys->buckets[probe >> keys->shift ^ high], probe, &best);
        }
    }
    return best.point->owner;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* key_hash.c - maps a routing key to one of a set of entries, so that messages
 * with the same key go to the same actor of a process group.  An entry is a
 * node or an actor.  The method is multi-probe consistent hashing.
 *
 * The id of each entry is hashed to several values, called points; POINTS is
 * their number.  A key is also hashed to several values, called probes.  The
 * key belongs to the entry whose point has the smallest XOR distance to any
 * probe.  No entry changes the distance of another entry, so when an entry is
 * added or removed, only the keys that it gains or loses move.
 *
 * The points are stored in buckets.  All nodes must compute equal hashes, so
 * the hash function uses no secret.  A malicious peer could therefore choose
 * ids whose points crowd into one bucket and leave the others empty.  To stay
 * fast even then, a search must not scan a whole crowded bucket, or a run of
 * empty buckets. */
#include "actor/groups/key_hash.h"

#include <assert.h>
#include <stdlib.h>

#define POINTS 4

/* A bucket is a digital search tree: each further bit of a hash chooses a
 * child, and a point is at any place on the path of its hash.  So its depth is
 * bounded by the number of bits. */
struct point {
    struct point *child[2];
    uint64_t hash;
    void *owner;
};

struct hti_keys {
    size_t count, cap;
    unsigned bits;          /* a hash's bucket is so many of its highest bits */
    struct point **buckets; /* in the same allocation */
    /* Likewise.  Whether a hash begins with the bits that follow the highest 1
     * of the index, for all lengths up to that of a bucket. */
    bool *begun;
    /* The first point of each row that was given up, chained by child[0]. */
    struct point *unused;
    struct point points[]; /* a row of POINTS for each entry */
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
    unsigned bits = 64 - (unsigned)__builtin_clzll(cap * POINTS);
    struct hti_keys *keys =
        calloc(1, sizeof *keys + cap * POINTS * sizeof(struct point) +
                      ((sizeof(struct point *) + 2 * sizeof(bool)) << bits));

    if (keys != NULL) {
        keys->cap = cap;
        keys->bits = bits;
        keys->buckets = (void *)&keys->points[cap * POINTS];
        keys->begun = (void *)&keys->buckets[(size_t)1 << bits];
    }
    return keys;
}

static size_t bucket_of(const struct hti_keys *keys, uint64_t hash)
{
    return hash >> (64 - keys->bits);
}

/* The link to p on the path of hash; with NULL, the end of that path. */
static struct point **
link_to(struct hti_keys *keys, uint64_t hash, const struct point *p)
{
    struct point **at = &keys->buckets[bucket_of(keys, hash)];

    for (uint64_t path = hash << keys->bits; *at != p; path <<= 1) {
        at = &(*at)->child[path >> 63];
    }
    return at;
}

/* The bucket of hash may have become empty, or may be so no longer. */
static void update_begun(struct hti_keys *keys, uint64_t hash)
{
    size_t bucket = bucket_of(keys, hash);
    bool begun = keys->buckets[bucket] != NULL;

    for (size_t i = (size_t)1 << keys->bits | bucket;
         i > 1 && keys->begun[i] != begun; i /= 2) {
        keys->begun[i] = begun;
        begun = begun || keys->begun[i ^ 1];
    }
}

static uint32_t enter(struct hti_keys *keys, uint64_t id, void *owner)
{
    struct point *row = keys->unused;
    uint64_t seed = mix(id);

    if (row != NULL) {
        keys->unused = row->child[0];
    } else {
        row = &keys->points[keys->count * POINTS];
    }
    keys->count++;
    for (struct point *p = row; p < row + POINTS; p++) {
        *p = (struct point){.hash = mix(seed++), .owner = owner};
        *link_to(keys, p->hash, NULL) = p;
        update_begun(keys, p->hash);
    }
    return (uint32_t)(row - keys->points);
}

/* A leaf below p takes its place. */
static void take_out(struct hti_keys *keys, struct point *p)
{
    struct point **at = link_to(keys, p->hash, p), **to_leaf = at, *leaf = p;

    while (leaf->child[0] != NULL || leaf->child[1] != NULL) {
        to_leaf = &leaf->child[leaf->child[0] == NULL];
        leaf = *to_leaf;
    }
    *to_leaf = NULL;
    if (leaf != p) {
        leaf->child[0] = p->child[0];
        leaf->child[1] = p->child[1];
        *at = leaf;
    }
    update_begun(keys, p->hash);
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
            take_out(*keys, p);
        }
        row->child[0] = (*keys)->unused;
        (*keys)->unused = row;
    } else if (*keys != NULL) {
        free(*keys);
        *keys = NULL;
    }
}

uint32_t
hti_keys_place(const struct hti_keys *keys, uint64_t id, const void *owner)
{
    uint64_t hash = mix(mix(id));
    const struct point *p = keys->buckets[bucket_of(keys, hash)];

    for (uint64_t path = hash << keys->bits;
         p->hash != hash || p->owner != owner ||
         (p - keys->points) % POINTS != 0;
         path <<= 1) {
        p = p->child[path >> 63];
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

/* A peer can choose two ids that share points.  Those have different places in
 * their rows, so the order in which the ids came does not decide. */
static bool wins_tie(const struct hti_keys *keys,
                     const struct point *a,
                     const struct point *b)
{
    return a->hash != b->hash
               ? a->hash < b->hash
               : (a - keys->points) % POINTS < (b - keys->points) % POINTS;
}

/* Each point below the child with the probe's bit is nearer than all below the
 * other. */
static inline void search(const struct hti_keys *keys,
                          size_t bucket,
                          uint64_t probe,
                          struct nearest *best)
{
    const struct point *p = keys->buckets[bucket];

    for (uint64_t path = probe << keys->bits; p != NULL; path <<= 1) {
        uint64_t distance = p->hash ^ probe;
        size_t bit = path >> 63;

        if (distance <= best->distance &&
            (distance < best->distance || best->point == NULL ||
             wins_tie(keys, p, best->point))) {
            *best = (struct nearest){p, distance};
        }
        p = p->child[bit] != NULL ? p->child[bit] : p->child[!bit];
    }
}

/* Returns the nearest bucket that is not empty. */
static size_t nearest_bucket(const struct hti_keys *keys, uint64_t probe)
{
    size_t buckets = (size_t)1 << keys->bits, i = 1;

    for (; i < buckets; probe <<= 1) {
        i = 2 * i + (probe >> 63);
        i ^= !keys->begun[i];
    }
    return i - buckets;
}

/* Nearly always a probe finds a point in its own bucket, and then none in
 * another bucket can win. */
void *hti_keys_find(const struct hti_keys *keys, uint64_t key, unsigned probes)
{
    struct nearest best = {NULL, UINT64_MAX};

    assert(keys->count > 0);
    for (unsigned i = 0; i < probes; i++) {
        uint64_t probe = mix(key + i);

        search(keys, bucket_of(keys, probe), probe, &best);
    }
    if (best.point == NULL) {
        for (unsigned i = 0; i < probes; i++) {
            uint64_t probe = mix(key + i);

            search(keys, nearest_bucket(keys, probe), probe, &best);
        }
    }
    assert(best.point != NULL);
    return best.point->owner;
}

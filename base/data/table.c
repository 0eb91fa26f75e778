/* SPDX-License-Identifier: Apache-2.0 */
/* table.c - the hash functions for Hardtack's uthash tables, and the code that
 * grows those tables incrementally.  See table.h. */
#include "base/data/table.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <sodium.h>

#include "base/data/bytes.h"

/* Average entries per bucket at which a table doubles. */
#define LOAD   3
#define GROWTH 8
/* Tables are grown early only up to this many buckets (256 KiB).  Beyond that,
 * uthash decides when to grow them. */
#define EARLY_BUCKETS_MAX 16384

static void bucket_add(UT_hash_bucket *bucket, UT_hash_handle *hh)
{
    hh->hh_prev = NULL;
    hh->hh_next = bucket->hh_head;
    if (bucket->hh_head != NULL) {
        bucket->hh_head->hh_prev = hh;
    }
    bucket->hh_head = hh;
    bucket->count++;
}

/* Adds one bucket, and moves about half of an existing bucket's entries into
 * it. */
static void split(UT_hash_table *table)
{
    unsigned bit = 1u << (table->log2_num_buckets - 1);
    UT_hash_bucket *high = &table->buckets[table->num_buckets++];
    UT_hash_bucket *low = high - bit;
    UT_hash_handle *hh = low->hh_head, *next;

    *low = *high = (UT_hash_bucket){};
    for (; hh != NULL; hh = next) {
        next = hh->hh_next;
        bucket_add((hh->hashv & bit) != 0 ? high : low, hh);
    }
}

static bool is_doubling(const UT_hash_table *table)
{
    return table->num_buckets != 1u << table->log2_num_buckets;
}

static bool grow(UT_hash_table *table)
{
    unsigned count = table->num_buckets;

    if (!is_doubling(table)) {
        UT_hash_bucket *buckets =
            reallocarray(table->buckets, count, 2 * sizeof(*buckets));

        if (buckets == NULL) {
            return false;
        }
        table->buckets = buckets;
        table->log2_num_buckets++;
    }
    for (unsigned i = MIN(count, HTI_TABLE_SPLITS_MAX); i > 0; i--) {
        split(table);
    }
    return true;
}

bool hti_table_grow(UT_hash_table *table)
{
    return (is_doubling(table) ||
            table->num_items / LOAD >= table->num_buckets) &&
           grow(table);
}

bool hti_in_growing_table(const struct UT_hash_handle *hh)
{
    UT_hash_table *table = hh->tbl;

    if (table == NULL || table->num_items < table->num_buckets) {
        return table != NULL;
    }
    while (table->num_buckets < EARLY_BUCKETS_MAX &&
           table->num_buckets < GROWTH * table->num_items && grow(table)) {
    }
    return true;
}

static unsigned char hash_key[crypto_shorthash_KEYBYTES];

static void hash_key_draw(void)
{
    randombytes_buf(hash_key, sizeof hash_key);
}

unsigned hti_hash(const void *key, size_t len)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    uint64_t hash;

    pthread_once(&once, hash_key_draw);
    crypto_shorthash((unsigned char *)&hash, key, len, hash_key);
    return (unsigned)(hash ^ hash >> 32);
}

uint64_t hti_hash_stable(const void *data, size_t len, uint64_t seed)
{
    unsigned char key[crypto_shorthash_KEYBYTES] = {};
    unsigned char hash[crypto_shorthash_BYTES];

    hti_put_le(key, seed, sizeof seed);
    crypto_shorthash(hash, data, len, key);
    return hti_get_le(hash, sizeof hash);
}

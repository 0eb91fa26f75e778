/* SPDX-License-Identifier: Apache-2.0 */
/* table.c - has the hash functions for Hardtack's uthash tables (table.h).  It
 * also gives a large table more buckets earlier than uthash would. */
#include "base/data/table.h"

#include <pthread.h>
#include <string.h>

#include <sodium.h>

#include "base/data/bytes.h"

#define GROWTH            8
#define EARLY_BUCKETS_MAX 16384 /* 256 KiB; from there uthash's rule holds */

bool hti_in_growing_table(const struct UT_hash_handle *hh)
{
    UT_hash_table *table = hh->tbl;
    int no_memory = 0;

    if (table == NULL || table->num_items < table->num_buckets) {
        return table != NULL;
    }
    while (!no_memory && table->num_buckets < EARLY_BUCKETS_MAX &&
           table->num_buckets < GROWTH * table->num_items) {
        HASH_EXPAND_BUCKETS(hh, table, no_memory);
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

uint64_t hti_hash_alike(const void *data, size_t len, uint64_t seed)
{
    unsigned char key[crypto_shorthash_KEYBYTES] = {0};
    unsigned char hash[crypto_shorthash_BYTES];

    hti_put_le(key, seed, sizeof seed);
    crypto_shorthash(hash, data, len, key);
    return hti_get_le(hash, sizeof hash);
}

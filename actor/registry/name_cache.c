/* SPDX-License-Identifier: Apache-2.0 */
/* name_cache.c - implements the name cache, with a sequence lock for each
 * entry.  See name_cache.h. */
#include "actor/registry/name_cache.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define ENTRIES 1024
#define WORDS   14

struct entry {
    _Atomic uint32_t version, len;
    _Atomic uint64_t pid;
    _Atomic uint64_t words[WORDS]; /* the name, padded with zeros */
};

struct hti_name_cache {
    struct entry entries[ENTRIES];
};

struct hti_name_cache *hti_name_cache_new(void)
{
    return calloc(1, sizeof(struct hti_name_cache));
}

/* Returns up to eight bytes of a name, starting at offset `at`, as one word. */
static uint64_t word_at(const unsigned char *name, size_t len, size_t at)
{
    uint64_t word = 0;

    if (len - at >= sizeof(word)) {
        memcpy(&word, name + at, sizeof(word));
        return word;
    }
    while (at < len) {
        word = word << 8 | name[at++];
    }
    return word;
}

uint64_t hti_name_cache_find(const struct hti_name_cache *cache,
                             unsigned hash,
                             const void *name,
                             size_t len)
{
    const struct entry *e = &cache->entries[hash % ENTRIES];
    uint32_t version = atomic_load(&e->version);
    uint64_t pid = atomic_load(&e->pid);
    bool is_same = version % 2 == 0 && atomic_load(&e->len) == len;

    for (size_t at = 0; is_same && at < len; at += 8) {
        is_same = atomic_load(&e->words[at / 8]) == word_at(name, len, at);
    }
    return is_same && atomic_load(&e->version) == version ? pid : 0;
}

void hti_name_cache_set(struct hti_name_cache *cache,
                        unsigned hash,
                        const void *name,
                        size_t len,
                        uint64_t pid)
{
    struct entry *e = &cache->entries[hash % ENTRIES];
    uint32_t version = atomic_load(&e->version) & ~1u;

    if (len > sizeof(e->words) ||
        hti_name_cache_find(cache, hash, name, len) == pid) {
        return;
    }
    /* Two lookups that share the lock can race here, and the compare-and-swap
     * lets only one of them write.  The release stores below ensure that a
     * reader that sees any of the new values also sees the odd version. */
    if (!atomic_compare_exchange_strong(&e->version, &version, version + 1)) {
        return;
    }
    atomic_store_explicit(&e->pid, pid, memory_order_release);
    atomic_store_explicit(&e->len, (uint32_t)len, memory_order_release);
    for (size_t at = 0; at < len; at += 8) {
        atomic_store_explicit(&e->words[at / 8], word_at(name, len, at),
                              memory_order_release);
    }
    atomic_fetch_add(&e->version, 1);
}

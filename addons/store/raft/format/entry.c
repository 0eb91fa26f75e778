/* SPDX-License-Identifier: Apache-2.0 */
/* entry.c - allocates the entries of the Raft log in memory, and implements the
 * cache of recent entries as a ring buffer. */
#include "addons/store/raft/format/entry.h"

#include <assert.h>
#include <stdlib.h>

struct hts_entry *hts_entry_new(uint64_t term, uint8_t type, size_t len)
{
    struct hts_entry *entry = malloc(sizeof(*entry) + len);

    if (entry != NULL) {
        atomic_init(&entry->refs, 1);
        entry->type = type;
        entry->term = term;
        entry->len = len;
    }
    return entry;
}

struct hts_entry *hts_entry_ref(struct hts_entry *entry)
{
    atomic_fetch_add_explicit(&entry->refs, 1, memory_order_relaxed);
    return entry;
}

void hts_entry_unref(struct hts_entry *entry)
{
    if (entry != NULL &&
        atomic_fetch_sub_explicit(&entry->refs, 1, memory_order_acq_rel) == 1) {
        free(entry);
    }
}

static struct hts_entry **slot(const struct hts_cache *cache, uint64_t index)
{
    return &cache->ring[index & (cache->cap - 1)];
}

static ht_err grow(struct hts_cache *cache)
{
    struct hts_cache bigger = *cache;

    bigger.cap = cache->cap != 0 ? cache->cap * 2 : 64;
    bigger.ring = calloc(bigger.cap, sizeof(struct hts_entry *));
    if (bigger.ring == NULL) {
        return HT_ENOMEM;
    }
    for (size_t i = 0; i < cache->count; i++) {
        *slot(&bigger, cache->first + i) = *slot(cache, cache->first + i);
    }
    free(cache->ring);
    *cache = bigger;
    return HT_OK;
}

ht_err hts_cache_push(struct hts_cache *cache, struct hts_entry *entry)
{
    if (cache->count == cache->cap && grow(cache) != HT_OK) {
        return HT_ENOMEM;
    }
    *slot(cache, cache->first + cache->count) = entry;
    cache->count++;
    cache->bytes += entry->len;
    return HT_OK;
}

struct hts_entry *hts_cache_get(const struct hts_cache *cache, uint64_t index)
{
    if (index < cache->first || index - cache->first >= cache->count) {
        return NULL;
    }
    return *slot(cache, index);
}

static void drop(struct hts_cache *cache, uint64_t index)
{
    struct hts_entry **at = slot(cache, index);

    assert(cache->bytes >= (*at)->len);
    cache->bytes -= (*at)->len;
    hts_entry_unref(*at);
    *at = NULL;
}

void hts_cache_cut(struct hts_cache *cache, uint64_t index)
{
    while (cache->count > 0 && cache->first + cache->count > index) {
        drop(cache, cache->first + cache->count - 1);
        cache->count--;
    }
}

void hts_cache_trim(struct hts_cache *cache, uint64_t index)
{
    while (cache->count > 0 && cache->first < index) {
        drop(cache, cache->first);
        cache->first++;
        cache->count--;
    }
}

void hts_cache_reset(struct hts_cache *cache, uint64_t first)
{
    hts_cache_trim(cache, UINT64_MAX);
    cache->first = first;
}

void hts_cache_fini(struct hts_cache *cache)
{
    hts_cache_reset(cache, 0);
    free(cache->ring);
    *cache = (struct hts_cache){};
}

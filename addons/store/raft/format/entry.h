/* SPDX-License-Identifier: Apache-2.0 */
/* entry.h - an entry of the Raft log in memory, and the cache of the entries
 * that followers may still need.
 *
 * Entries are reference-counted, because the thread that writes the log to disk
 * holds an entry while it writes it.  The cache is used only by the actor that
 * runs the Raft member. */
#ifndef HTI_RAFT_FORMAT_ENTRY_H
#define HTI_RAFT_FORMAT_ENTRY_H

#include <hardtack/base.h>
#include <stdatomic.h>

#define HTI_ENTRY_COMMAND 1 /* libraft's numbers */
#define HTI_ENTRY_BARRIER 2
#define HTI_ENTRY_CHANGE  3

/* Each command's entry begins with the leader's wall clock. */
#define HTI_STAMP_BYTES 8

struct hts_entry {
    _Atomic unsigned refs;
    uint8_t type;
    uint64_t term;
    size_t len;
    uint8_t data[];
};

/* Returns an entry with one reference, for the caller to fill in; NULL without
 * memory. */
struct hts_entry *hts_entry_new(uint64_t term, uint8_t type, size_t len);
struct hts_entry *hts_entry_ref(struct hts_entry *entry);
void hts_entry_unref(struct hts_entry *entry); /* does nothing for NULL */

/* The entries first .. first + count - 1, and the sum of their bytes. */
struct hts_cache {
    struct hts_entry **ring;
    size_t cap; /* a power of two */
    uint64_t first;
    size_t count;
    uint64_t bytes;
};

void hts_cache_fini(struct hts_cache *cache);
/* Takes the reference, except on HT_ENOMEM. */
HT_MUSTUSE ht_err hts_cache_push(struct hts_cache *cache,
                                 struct hts_entry *entry);
/* Borrowed; NULL if the entry is not in the cache. */
struct hts_entry *hts_cache_get(const struct hts_cache *cache, uint64_t index);
/* hts_cache_cut() removes the entry at index and all later entries.
 * hts_cache_trim() removes all entries before index. */
void hts_cache_cut(struct hts_cache *cache, uint64_t index);
void hts_cache_trim(struct hts_cache *cache, uint64_t index);
/* Empties the cache; the next entry will be first. */
void hts_cache_reset(struct hts_cache *cache, uint64_t first);

#endif /* HTI_RAFT_FORMAT_ENTRY_H */

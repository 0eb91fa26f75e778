/* SPDX-License-Identifier: Apache-2.0 */
/* name_cache.h - remembers which local actor has a name, so that a message to a
 * name need not take the directory lock.
 *
 * The hash of a name selects one entry.  Entries are written under the
 * directory lock, and read without it: the version of an entry is odd while it
 * changes, and a reader that sees it change takes the lock after all.  So does
 * the reader of a longer name, or of one whose entry another name has taken. */
#ifndef HTI_ACTOR_REGISTRY_NAME_CACHE_H
#define HTI_ACTOR_REGISTRY_NAME_CACHE_H

#include <stddef.h>
#include <stdint.h>

struct hti_name_cache;

/* Returns NULL if memory is short.  free() frees the result. */
struct hti_name_cache *hti_name_cache_new(void);
/* Returns the pid that was stored for the name, or 0.  Any thread may call it.
 */
uint64_t hti_name_cache_find(const struct hti_name_cache *cache,
                             unsigned hash,
                             const void *name,
                             size_t len);
/* Stores the pid for the name, or forgets the name if pid is 0.  The directory
 * lock must be held, and to forget a name it must not be shared. */
void hti_name_cache_set(struct hti_name_cache *cache,
                        unsigned hash,
                        const void *name,
                        size_t len,
                        uint64_t pid);

#endif /* HTI_ACTOR_REGISTRY_NAME_CACHE_H */

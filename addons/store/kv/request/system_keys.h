/* SPDX-License-Identifier: Apache-2.0 */
/* system_keys.h - the prefixes of the keys and leases that Hardtack itself
 * keeps in the key-value store to coordinate its nodes.  Even when the store is
 * full, these keys and leases may use a reserve of space (member/room.h). */
#ifndef HTI_KV_REQUEST_SYSTEM_KEYS_H
#define HTI_KV_REQUEST_SYSTEM_KEYS_H

#include <string.h>

#include "base/data/bytes.h"

/* The key prefix for global names, including the names of singletons. */
#define HTI_KV_NAMES_PREFIX "hardtack/names/"
/* Longest name in bytes, excluding the prefix. */
#define HTI_KV_NAME_MAX 255u
/* The key prefix for recording which nodes host entities and which own their
 * shards.  The entities' state is stored elsewhere. */
#define HTI_KV_SHARDS_PREFIX "hardtack/entity/"
/* The key prefix for everything else that entities store: their records, the
 * pieces (deltas) and schemas of those records, and the index of due times.
 * HTI_KV_RECORDS_END is the first key that sorts after all of these. */
#define HTI_KV_RECORDS_PREFIX "hardtack/entity-"
#define HTI_KV_RECORDS_END    "hardtack/entity."
/* The key prefix for the index of the times at which entities are due. */
#define HTI_KV_DUE_PREFIX "hardtack/entity-due/"
/* The prefix of the client names under which Hardtack requests its own
 * leases. */
#define HTI_KV_LEASE_CLIENT "hardtack/lease/"

static inline bool hts_kv_is_record_key(const char *key)
{
    return hti_begins(key, HTI_KV_RECORDS_PREFIX);
}

static inline bool hts_kv_is_system_key(const char *key)
{
    return hti_begins(key, HTI_KV_NAMES_PREFIX) ||
           hti_begins(key, HTI_KV_SHARDS_PREFIX);
}

/* Returns whether `key` records the owner of a shard, in which case its
 * revision is that owner's fencing token.  The prefix is followed by the name
 * of the entity type, which may itself be "shard". */
static inline bool hts_kv_is_shard_key(const char *key)
{
    return hti_begins(key, HTI_KV_SHARDS_PREFIX) &&
           strstr(key + strlen(HTI_KV_SHARDS_PREFIX), "/shard/") != NULL;
}

#endif /* HTI_KV_REQUEST_SYSTEM_KEYS_H */

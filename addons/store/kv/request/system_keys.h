/* SPDX-License-Identifier: Apache-2.0 */
/* system_keys.h - the prefixes that mark the keys and leases which Hardtack
 * itself keeps in the key-value store to coordinate its nodes.  When the store
 * is full, these keys and leases may still use a reserve of space
 * (member/room.h). */
#ifndef HTI_KV_REQUEST_SYSTEM_KEYS_H
#define HTI_KV_REQUEST_SYSTEM_KEYS_H

#include <stdbool.h>
#include <string.h>

#include "base/data/bytes.h"

/* Global names, which singletons have too. */
#define HTI_KV_NAMES_PREFIX "hardtack/names/"
#define HTI_KV_NAME_MAX     255u /* bytes after that prefix */
/* The hosts of entities and the owners of their shards, but not their state. */
#define HTI_KV_SHARDS_PREFIX "hardtack/entity/"
/* All else that entities store: their records, the pieces and the forms of
 * those, and the index below.  The second text is the first key behind them. */
#define HTI_KV_RECORDS_PREFIX "hardtack/entity-"
#define HTI_KV_RECORDS_END    "hardtack/entity."
/* The index of the times at which entities are due. */
#define HTI_KV_DUE_PREFIX "hardtack/entity-due/"
/* Hardtack requests its leases under a client's name that begins with this. */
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

/* Whether the key names the owner of a shard, so that its revision is that
 * owner's fencing token.  The type's name comes first, and may be "shard". */
static inline bool hts_kv_is_shard_key(const char *key)
{
    return hti_begins(key, HTI_KV_SHARDS_PREFIX) &&
           strstr(key + strlen(HTI_KV_SHARDS_PREFIX), "/shard/") != NULL;
}

#endif /* HTI_KV_REQUEST_SYSTEM_KEYS_H */

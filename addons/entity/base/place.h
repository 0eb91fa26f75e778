/* SPDX-License-Identifier: Apache-2.0 */
/* place.h - computes where an entity should run: which shard (a group of
 * entities that are placed together) it belongs to, and which node should own
 * that shard.
 *
 * Each node computes the placement independently, so all nodes must get the
 * same results, even if they run different releases of this library.  The
 * results depend only on the functions' arguments. */
#ifndef HTE_ENTITY_BASE_PLACE_H
#define HTE_ENTITY_BASE_PLACE_H

#include <hardtack/base.h>
#include <sys/queue.h>

/* The maximum length in bytes of an entity name such as "cart/alice", a method
 * name or an idempotency key. */
#define HTE_NAME_MAX   255
#define HTE_TYPE_MAX   64
#define HTE_SHARDS_MAX 4096

/* A node that hosts an entity type, as described by its key in the store. */
struct hte_member {
    TAILQ_ENTRY(hte_member) link;
    uint64_t lease, revision; /* the key's lease and revision */
    uint32_t version, weight;
    bool leaving, no_failover, keeps_json;
    uint32_t quota; /* shards left in its share; see hte_place_next() */
    char name[];
};
TAILQ_HEAD(hte_members, hte_member); /* sorted by name */

/* Returns the length of the type name at the start of text, or 0 if text does
 * not start with a valid type name. */
size_t hte_type_len(const char *text);
/* Returns the ID part of the entity name TYPE/ID, or NULL if the name is
 * invalid.  An ID must not contain a slash, or the store keys of two entities
 * could collide (storage/kv.c). */
const char *hte_id_of(const char *name);
uint32_t hte_shard_number(const char *id, uint32_t shards);

/* Returns whether the member is eligible for a shard that has already been run
 * by `version` of the type's code.  The member must not be leaving, and its own
 * version must not be older. */
bool hte_member_fits(const struct hte_member *member, uint32_t version);
/* These two functions assign shards to members by rendezvous hashing, with a
 * quota for each member that is proportional to its weight.  Call
 * hte_place_begin() once, then hte_place_next() for each shard in ascending
 * order.  hte_place_next() returns NULL if no member is eligible. */
void hte_place_begin(struct hte_members *members, uint32_t shards);
struct hte_member *
hte_place_next(struct hte_members *members, uint32_t shard, uint32_t version);

#endif /* HTE_ENTITY_BASE_PLACE_H */

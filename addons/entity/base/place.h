/* SPDX-License-Identifier: Apache-2.0 */
/* place.h - computes where an entity should run: which shard (a group of
 * entities that are placed together) it belongs to, and which node should own
 * that shard.
 *
 * Each node computes the placement for itself, so all nodes must get equal
 * results, even if they run different releases of this library.  The results
 * depend only on the functions' arguments. */
#ifndef HTE_ENTITY_BASE_PLACE_H
#define HTE_ENTITY_BASE_PLACE_H

#include <hardtack/base.h>
#include <sys/queue.h>

#define HTE_NAME_MAX   255 /* bytes of "cart/alice", of a method and of a key */
#define HTE_TYPE_MAX   64
#define HTE_SHARDS_MAX 4096

/* A node that hosts a type. */
struct hte_member {
    TAILQ_ENTRY(hte_member) link;
    uint64_t lease, revision; /* of its key */
    uint32_t version, weight;
    bool leaving, takes_detours, no_failover, inspects, serves_data, keeps_json,
        keeps_rows;
    uint32_t quota; /* how many more shards hte_place_next() gives it */
    char name[];
};
TAILQ_HEAD(hte_members, hte_member); /* ordered by name */

/* Returns the length of the type name at the start of text, or 0 if text does
 * not start with a valid type name. */
size_t hte_type_len(const char *text);
/* Returns the ID in the entity name TYPE/ID, or NULL if the name is not valid.
 * An ID must not contain a slash, because the keys of two entities in the store
 * could then collide (storage/kv.c). */
const char *hte_id_of(const char *name);
uint32_t hte_shard_number(const char *id, uint32_t shards);

/* Returns whether the member may get a shard that has already run on this
 * version of the type.  It may if it is not leaving and its version is not
 * older. */
bool hte_member_fits(const struct hte_member *member, uint32_t version);
/* These two functions assign the shards by rendezvous hashing, with a quota for
 * each member that follows its weight.  Call hte_place_begin() once, and then
 * hte_place_next() for each shard in ascending order.  hte_place_next() returns
 * NULL if no member fits. */
void hte_place_begin(struct hte_members *members, uint32_t shards);
struct hte_member *
hte_place_next(struct hte_members *members, uint32_t shard, uint32_t version);

#endif /* HTE_ENTITY_BASE_PLACE_H */

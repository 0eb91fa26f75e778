/* SPDX-License-Identifier: Apache-2.0 */
/* find.h - declares the functions that look up the manager's objects, and that
 * mark them for a step.  They free nothing and send nothing, so any code of the
 * manager may call them.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_STATE_FIND_H
#define HTE_ENTITY_STATE_FIND_H

#include "addons/entity/state/state.h"

/* ---- find.c -------------------------------------------------------------- */

struct hte_entity *hte_entity_find(const struct hte_type *type, const char *id);
/* Returns whether all that the entity has begun is stored and answered. */
bool hte_entity_is_settled(const struct hte_entity *e);
char *hte_entity_name(const struct hte_entity *e, char name[HTE_KEY_MAX]);
/* These four functions look something up in the shard map, and return NULL if
 * it is not there.  The name of a type may be followed by "/ID", and
 * hte_shard_find() takes the name of an entity.  hte_type_get() adds a missing
 * type; it returns NULL without memory or if there are too many types. */
struct hte_type *hte_type_find(const struct hte_manager *manager,
                               const char *name);
struct hte_type *hte_type_get(struct hte_manager *manager, const char *name);
struct hte_shard *hte_shard_find(const struct hte_manager *manager,
                                 const char *name);
struct hte_member *hte_member_find(const struct hte_type *type,
                                   const char *node);
/* Returns the shard and its fencing token in the form that a storage takes. */
ht_entity_shard hte_shard_right(const struct hte_shard *shard);
/* Returns whether the shard has come free without a handover, for example
 * because its owner went down. */
bool hte_shard_was_orphan(const struct hte_shard *shard);
/* Writes to why how the shard came to its owner, and returns why. */
const char *hte_shard_why(const struct hte_shard *shard, char why[HTE_KEY_MAX]);

/* ---- mark.c -------------------------------------------------------------- */

/* Makes the entity take a step after the present callback. */
void hte_entity_mark(struct hte_entity *e);
/* Marks the entity, and makes its step look at its posts. */
void hte_posts_mark(struct hte_entity *e);
/* Returns whether this node may begin another post.  That needs a free slot, a
 * current shard map and a valid lease. */
bool hte_may_post(const struct hte_manager *manager);
void hte_slot_take(struct hte_manager *manager, struct hte_slot *slot);
void hte_slot_leave(struct hte_manager *manager, struct hte_slot *slot);
void hte_slots_tick(struct hte_manager *manager);

#endif /* HTE_ENTITY_STATE_FIND_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* restore.c - keeps a host from trusting its memory after its storage has gone
 * back to an earlier state, as it does when a backup is restored.
 *
 * A host learns of that in one of three ways:
 *
 *   - The node has met a restored copy of the replicated store.
 *   - The storage denies a write, and the entity's record is then found to be
 *     older than the one that the storage has confirmed.
 *   - The storage's check names another generation.  That also happens without
 *     any loss, for example when a database restarts.  So every entity in
 *     memory is *doubted*: it answers and posts nothing until it has compared
 *     itself with its record (record.c).
 *
 * The host then drops all shards of the type, with their entities.  It takes
 * them again with new fencing tokens, so that no write and no post that is
 * still under way with an old token has an effect. */
#include "addons/entity/host/host.h"
#include "addons/entity/state/find.h"
#include "base/text/utf8.h"

void hte_restore_report(const struct hte_type *type, const char *cause)
{
    ht_node_log(type->manager->node, HT_LOG_WARN, "HT-ENTITY-RESTORED",
                "type=%s dropped=%u text=%s", type->name,
                HASH_COUNT(type->entities), cause);
}

void hte_restore_found(struct hte_entity *e)
{
    struct hte_type *type = e->type;
    char name[HTE_KEY_MAX], cause[2 * HTE_KEY_MAX];

    (void)hti_utf8_format(cause, sizeof(cause),
                          "the storage has lost changes of %s, so this node "
                          "drops its shards and reads the entities again",
                          hte_entity_name(e, name));
    hte_restore_report(type, cause);
    for (uint32_t i = 0; i < type->shards_count; i++) {
        hte_shard_lose(type->shards[i]);
    }
    type->manager->marked_shards = true;
}

/* The earlier state may have posts that are due, in entities that sleep. */
void hte_restore_suspect(struct hte_type *type)
{
    for (struct hte_entity *e = type->entities; e != NULL; e = e->hh.next) {
        e->doubted = true;
        hte_entity_mark(e);
    }
    for (uint32_t i = 0; i < type->shards_count; i++) {
        if (type->shards[i]->state == HTE_OPEN) {
            type->shards[i]->horizon_ms = 0;
            hte_due_schedule(type->shards[i]);
        }
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* stuck.c - counts the posts that need a person, for the metric
 * hardtack_entity_posts_stuck.
 *
 * An entity sleeps between the tries of a failing post, so its shard remembers
 * the count.  Nothing of this is stored.  The next owner of a shard learns of a
 * stuck post when it loads the entity, which it does for the next try, and at
 * least once an hour (hte_record_due()). */
#include "addons/entity/host/host.h"

/* Further entities of a shard are not counted. */
#define ENTITIES_MAX 1000

struct hte_stuck {
    UT_hash_handle hh;
    uint32_t posts;
    char id[];
};

/* Returns NULL if there is no room. */
static struct hte_stuck *add(struct hte_shard *shard, const char *id)
{
    size_t len = strlen(id);
    struct hte_stuck *stuck = HASH_COUNT(shard->stuck) < ENTITIES_MAX
                                  ? calloc(1, sizeof(*stuck) + len + 1)
                                  : NULL;

    if (stuck == NULL) {
        return NULL;
    }
    memcpy(stuck->id, id, len + 1);
    HASH_ADD_KEYPTR(hh, shard->stuck, stuck->id, len, stuck);
    if (!hti_in_table(&stuck->hh)) {
        free(stuck);
        return NULL;
    }
    return stuck;
}

void hte_stuck_note(struct hte_entity *e, uint16_t posts)
{
    struct hte_shard *shard = e->shard;
    struct hte_stuck *stuck;

    e->stuck_known = posts;
    HASH_FIND_STR(shard->stuck, e->id, stuck);
    if (stuck == NULL && (posts == 0 || (stuck = add(shard, e->id)) == NULL)) {
        return;
    }
    e->type->n.posts_stuck += (uint64_t)posts - stuck->posts;
    stuck->posts = posts;
    if (stuck->posts == 0) {
        HASH_DEL(shard->stuck, stuck);
        free(stuck);
    }
}

void hte_stuck_clear(struct hte_shard *shard)
{
    struct hte_stuck *stuck = shard->stuck;

    HASH_CLEAR(hh, shard->stuck);
    while (stuck != NULL) {
        struct hte_stuck *next = stuck->hh.next;

        shard->type->n.posts_stuck -= stuck->posts;
        free(stuck);
        stuck = next;
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* streams.c - the owner's part in the streams of its entities.  The items are
 * the business of the entity's actor (instance/stream.c).  The manager counts
 * the streams, says when items may leave, and ends the streams of an entity
 * that it must give up. */
#include "addons/entity/host/host.h"
#include "addons/entity/send/send.h"
#include "addons/entity/work/job.h"

/* Streams may delay a job for this long, so that those which pause between
 * their changes stay open.  Calls wait meanwhile, so it is well below their
 * timeout. */
#define JOB_PATIENCE_MS 1000

void hte_streams_set(struct hte_entity *e, uint64_t count)
{
    count = hte_min(count, HTE_STREAMS_MAX);
    e->type->n.streams += count - e->streams;
    e->streams = (uint16_t)count;
    e->streams_cut = false;
}

/* A stream may keep its entity awake for ever.  So streams leave a quarter of
 * awake_max to the calls. */
bool hte_streams_are_crowded(const struct hte_entity *e)
{
    const struct hte_type *t = e->type;
    uint64_t in_use = HASH_COUNT(t->entities) - t->sleepy.count - t->idle.count;

    return !e->actor_waits && 4 * in_use > 3 * (uint64_t)t->spec.awake_max;
}

void hte_streams_note_refusal(struct hte_entity *e, ht_bytes reason)
{
    e->type->n.refused_streams +=
        hti_bytes_equal(reason, hti_bytes_of(HTE_STREAMS_FULL_TEXT));
    e->type->n.refused_awake +=
        hti_bytes_equal(reason, hti_bytes_of(HTE_STREAMS_CROWDED_TEXT));
}

/* With `confirm`, items may leave only after this node has checked that it
 * still owns the shard.  If the entity has a change whose write has not begun,
 * that write is the check.  Otherwise the items wait for the next read of the
 * shard's key. */
void hte_streams_note_question(struct hte_entity *e)
{
    e->items_check = e->type->spec.confirm && e->version == e->writing_version
                         ? e->shard->checks + 1
                         : 0;
}

/* An entity moves when all its changes are stored, which a stream that keeps
 * changing it would prevent.  So its actor ends first. */
void hte_streams_end_for_move(struct hte_entity *e)
{
    if (e->shard->state == HTE_CLOSING && hte_entity_is_between_calls(e)) {
        hte_entity_stop(e);
    }
}

/* A job waits until all changes are stored, too.  The changes of calls cease by
 * themselves, because no call begins meanwhile, so they end no stream. */
void hte_streams_end_for_job(struct hte_entity *e)
{
    if (e->streams > 0 && e->job->version == 0 &&
        hte_now(e->manager) >= e->job->began_ms + JOB_PATIENCE_MS &&
        hte_entity_is_between_calls(e)) {
        hte_entity_stop(e);
    }
}

/* Without memory for a letter, the next tick tries again. */
static void cut_all(const struct hte_queue *entities)
{
    for (struct hte_queue_node *s = entities->first; s != NULL; s = s->next) {
        struct hte_entity *e = HTI_CONTAINER(s, struct hte_entity, activity);
        struct hte_letter *letter =
            e->streams > 0 && !e->streams_cut
                ? hte_letter_new(HTE_SLEEP, HTE_ONLY_STREAMS, "", (ht_bytes){0})
                : NULL;

        if (letter != NULL) {
            e->streams_cut = true;
            hte_entity_send(e, letter);
        }
    }
}

/* A node that is cut off from the store keeps its entities, and does not learn
 * that they live on elsewhere.  Their readers would wait for ever. */
void hte_streams_tick(const struct hte_manager *manager)
{
    if (manager->config.alone ||
        hte_now(manager) < manager->lease.deadline_ms) {
        return;
    }
    for (struct hte_type *t = manager->types; t != NULL; t = t->hh.next) {
        if (t->n.streams > 0) {
            cut_all(&t->engaged);
            cut_all(&t->busy);
            cut_all(&t->polled);
        }
    }
}

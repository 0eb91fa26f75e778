/* SPDX-License-Identifier: Apache-2.0 */
/* rebuild.c - rebuilds a lane's damaged row from the queue's other rows.
 *
 * To the rest of the queue, this looks like a slow read of that row.  The lane
 * stays unknown meanwhile, so none of its jobs joins, ends or is cancelled, and
 * a call that needs the lane waits.  Its head can start, but that moves no row.
 * The search therefore sees each of the lane's jobs.
 *
 * Nothing is stored until the search is over.  After a crash, the next host
 * finds the same damage, and starts again. */
#include <hardtack/message.h>

#include "addons/entity/jobs/queue.h"

static void add_job(struct lane *lane, const Job *job)
{
    hte_lane_adopt_limits(&lane->row, job);
    lane->row.newest_id = MAX(lane->row.newest_id, job->id);
}

/* The lane's one job behind its level's mark is the head. */
static void visit_pending(struct lane *lane, const ht_entity_row *row)
{
    struct queue *q = lane->q;
    Job *job = hte_jobs_unpack_job(q, row);
    struct position is;
    uint32_t level;

    if (job != NULL && job->lane != NULL && job->lane->turn != 0 &&
        strcmp(job->lane->name, lane->name) == 0 &&
        hte_jobs_parse_place(row->key, &level, &is)) {
        add_job(lane, job);
        if (hte_position_compare(is, hte_level_mark(q, &q->levels[level])) >
            0) {
            lane->row.head_level = level;
            lane->row.head_time_ms = is.time_ms;
            lane->row.head_ticket = is.ticket;
            lane->row.held_turn =
                lane->row.ordered && job->attempts > 0 ? job->lane->turn : 0;
        }
    }
    ht_message_free(job);
}

static void visit_parked(struct lane *lane, const ht_entity_row *row)
{
    Job *job = hte_jobs_unpack_job(lane->q, row);

    lane->row.parked++;
    if (job != NULL && job->lane != NULL) {
        add_job(lane, job);
    }
    ht_message_free(job);
}

/* Reads the time from a key of the form TABLE/TIME/LANE, if it is this lane's.
 */
static void
read_time(const struct lane *lane, const char *key, uint64_t *ret_ms)
{
    if (strcmp(strrchr(key, '/') + 1, lane->name) == 0) {
        *ret_ms = strtoull(strchr(key, '/') + 1, NULL, 10);
    }
}

static void visit_idle(struct lane *lane, const ht_entity_row *row)
{
    read_time(lane, row->key, &lane->row.idle_ms);
}

static void visit_held(struct lane *lane, const ht_entity_row *row)
{
    read_time(lane, row->key, &lane->row.held_ms);
}

static const struct {
    const char *name;
    bool is_by_lane; /* its keys start with TABLE/LANE/ */
    void (*visit)(struct lane *lane, const ht_entity_row *row);
} tables[] = {{"pending", false, visit_pending},
              {"parked", true, visit_parked},
              {"idle", false, visit_idle},
              {"held", false, visit_held}};

/* We cannot know when the lane's last jobs started, so we assume the worst. */
static void finish(struct queue *q, struct lane *lane)
{
    char place[HTE_PLACE_SIZE];

    TAILQ_REMOVE(&q->rebuild.lanes, lane, in_broken);
    q->rebuild.table = 0;
    lane->is_broken = false;
    lane->is_known = lane->wants_parked = true;
    hte_lane_change(lane)->newest_id = MAX(lane->row.newest_id, 1);
    hte_lane_spend_burst(lane);
    hte_lane_wake(lane);
    hte_lane_unref(lane);
    (void)snprintf(place, sizeof(place), "lane/%s", lane->name);
    hte_jobs_note_repair(q, place,
                         "the lane's row has been rebuilt, with the limits "
                         "that its waiting and running jobs give");
}

static void on_page(ht_actor *, const ht_entity_page *page, void *queue)
{
    struct queue *q = queue;
    struct lane *lane = TAILQ_FIRST(&q->rebuild.lanes);

    q->rebuild.is_reading = false;
    if (page->err != HT_OK) {
        q->must_pause_reads = true;
        return;
    }
    for (size_t i = 0; i < page->count; i++) {
        tables[q->rebuild.table].visit(lane, &page->rows[i]);
    }
    (void)snprintf(q->rebuild.after, sizeof(q->rebuild.after), "%s",
                   page->next != NULL ? page->next : "");
    if (page->next == NULL &&
        ++q->rebuild.table == sizeof(tables) / sizeof(tables[0])) {
        finish(q, lane);
    }
}

void hte_lanes_rebuild(struct queue *q)
{
    const struct lane *lane = TAILQ_FIRST(&q->rebuild.lanes);
    char prefix[HTE_PLACE_SIZE];
    const ht_entity_range range = {prefix, q->rebuild.after,
                                   .limit = HT_ENTITY_PAGE_MAX};

    if (lane == NULL || q->rebuild.is_reading || q->must_pause_reads) {
        return;
    }
    (void)snprintf(prefix, sizeof(prefix),
                   tables[q->rebuild.table].is_by_lane ? "%s/%s/" : "%s/%.0s",
                   tables[q->rebuild.table].name, lane->name);
    hte_jobs_must(q, ht_entity_list_rows(&range, on_page, q));
    q->rebuild.is_reading = true;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* pending.c - puts jobs into the table `pending` and takes them out again, and
 * keeps their keys' rows, the state's count and the levels in memory in step.
 * It knows nothing of lanes or schedules. */
#include "addons/entity/jobs/queue.h"

static void
schedule_at(struct queue *q, Job *job, struct level *level, struct position is)
{
    Status status = HARDTACK__JOBS__STATUS__INIT;
    char place[HTE_PLACE_SIZE];

    job->must_repeat = false; /* The next attempt starts after any duplicate. */
    hte_jobs_put_row(q, hte_jobs_place(level->number, is, place), &job->base);
    if (hte_job_holds_key(job)) {
        status.phase = HTE_PHASE(PENDING);
        status.id = job->id;
        status.place = place;
        hte_jobs_set_key(q, job->key, &status);
    }
    hte_jobs_change(q)->pending++;
    hte_level_add(q, level, is, job);
}

struct position hte_jobs_schedule_in(struct queue *q, Job *job, uint32_t level)
{
    struct position is = hte_jobs_new_position(q, job->due_ms);

    schedule_at(q, job, &q->levels[level], is);
    return is;
}

void hte_jobs_schedule_first_in(struct queue *q, Job *job, uint32_t level)
{
    struct position is = hte_jobs_new_position(q, job->due_ms);
    struct position mark = hte_level_mark(q, &q->levels[level]);

    /* The job is not due if it was given out while the clock was ahead. */
    if (mark.ticket != 0 && job->due_ms <= hte_jobs_now(q)) {
        is.time_ms = mark.time_ms;
    }
    schedule_at(q, job, &q->levels[level], is);
}

void hte_jobs_unschedule(struct queue *q, uint32_t level, struct position is)
{
    State *state = hte_jobs_change(q);
    char place[HTE_PLACE_SIZE];

    hte_jobs_delete_row(q, hte_jobs_place(level, is, place));
    state->pending -= state->pending > 0;
    hte_damaged_remove(q, is.ticket);
}

void hte_jobs_postpone(struct queue *q, struct entry *e)
{
    struct level *level = e->level;
    struct position is = e->is;

    hte_jobs_unschedule(q, level->number, is);
    is.time_ms = hte_jobs_new_position(q, e->job->due_ms).time_ms;
    schedule_at(q, hte_level_take(e), level, is);
}

Job *hte_jobs_recall(struct queue *q, struct entry *e)
{
    hte_jobs_unschedule(q, e->level->number, e->is);
    return hte_jobs_lease_end(q, e);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* advance.c - a queue's part in ht_entity_advance(), with which tests skip
 * time; see host/advance.c for the manager's part.
 *
 * The clock stops only for posts, so the queue posts Sweep for the time of its
 * next run.  Before each jump, the manager calls Advance, and the queue replies
 * once no run of a schedule is due or running.  Other jobs do not hold up the
 * clock, since a test may want to see what happens while one of them hangs.
 * They do slow it to a minute for each jump, so that a job can end, and its
 * entity can post the next one, long before the goal. */
#include "addons/entity/jobs/queue.h"

/* A queue without workers allows this long for one that is just starting. */
#define CONNECT_MS 1000

bool hte_jobs_on_advance(struct queue *q, struct turn *turn)
{
    const Hardtack__Jobs__Goal *goal = turn->request;

    if (!turn->sees_errors) {
        return hte_turn_fail(turn, HT_EDENIED, "only the host calls Advance");
    }
    if (q->goal_ms != goal->at_ms) {
        q->goal_ms = goal->at_ms;
        q->goal_set_ms = ht_now_ms(hte_jobs_node(q));
    }
    hte_schedules_on_tick(q);
    (void)hte_jobs_stream_new(
        q, &q->advancers, (ht_bytes){&turn->call, sizeof(turn->call)}, turn);
    return true;
}

/* Returns the time of a level's first waiting run, on the queue's clock, or
 * UINT64_MAX if it has none.  Any job that has not been read may be a run. */
static uint64_t first_run_in(struct level *level)
{
    for (struct entry *e = hte_level_first(level); e != NULL;
         e = hte_level_next(e)) {
        if (e->job->schedule != NULL) {
            return e->is.time_ms;
        }
    }
    return level->is_whole ? UINT64_MAX : level->horizon.time_ms;
}

/* Returns how long it is until a run falls due that a worker could take, or
 * UINT64_MAX. */
static uint64_t next_run(struct queue *q)
{
    const State *state = hte_jobs_state(q);
    uint64_t first_ms = UINT64_MAX;

    if (!state->is_extended || state->is_paused || q->workers == NULL) {
        return UINT64_MAX;
    }
    for (size_t i = 0; i < HTE_GATE; i++) {
        uint64_t time_ms = first_run_in(&q->levels[i]);

        first_ms = MIN(first_ms, time_ms);
    }
    if (first_ms != UINT64_MAX) {
        uint64_t clock_ms = hte_jobs_clock(q);

        first_ms -= MIN(first_ms, clock_ms);
    }
    return first_ms;
}

static bool has_running_run(const struct queue *q)
{
    const struct entry *e = q->running;

    while (e != NULL && e->job->schedule == NULL) {
        e = e->hh.next;
    }
    return e != NULL;
}

/* Returns whether a job that is not a run is running, or may start soon. */
static bool has_other_work(struct queue *q)
{
    const State *state = hte_jobs_state(q);
    bool may_start = state->pending > 0 && !state->is_paused &&
                     (q->workers != NULL || ht_now_ms(hte_jobs_node(q)) <
                                                q->goal_set_ms + CONNECT_MS);
    uint64_t clock_ms = may_start ? hte_jobs_clock(q) : 0;

    for (const struct entry *e = q->running; e != NULL; e = e->hh.next) {
        if (e->job->schedule == NULL) {
            return true;
        }
    }
    for (size_t i = 0; may_start && i < HTE_GATE; i++) {
        for (struct entry *e = hte_level_first(&q->levels[i]);
             e != NULL && e->is.time_ms <= clock_ms; e = hte_level_next(e)) {
            if (e->job->schedule == NULL) {
                return true;
            }
        }
    }
    return false;
}

uint64_t hte_jobs_advance_step(struct queue *q, uint64_t due_ms)
{
    const Hardtack__Empty empty = HARDTACK__EMPTY__INIT;
    uint64_t now_ms, run_ms;

    if (q->goal_ms == 0) {
        return 0;
    }
    run_ms = next_run(q);
    if (run_ms > 0 && q->declarations == 0 && !has_running_run(q)) {
        hte_jobs_reply_all(&q->advancers, &empty.base);
    }
    now_ms = hte_jobs_now(q);
    if (now_ms >= q->goal_ms) {
        q->goal_ms = q->advancers != NULL ? q->goal_ms : 0;
        return 0;
    }
    /* A run that is already due needs no post, since we hold the clock. */
    due_ms = run_ms > 0 ? MIN(due_ms, run_ms) : due_ms;
    due_ms = has_other_work(q) ? MIN(due_ms, HTE_WAKE_MS) : due_ms;
    return MIN(due_ms, q->goal_ms - now_ms);
}

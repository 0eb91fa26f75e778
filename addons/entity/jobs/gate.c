/* SPDX-License-Identifier: Apache-2.0 */
/* gate.c - passes on the jobs that fall due at the gate, the level that is
 * never given to workers.  A lane's job joins its lane, a schedule that could
 * not be planned is tried again, and one that has been shelved is deleted. */
#include "addons/entity/jobs/queue.h"

/* The number of jobs at the gate whose lanes are read ahead. */
#define GATE_AHEAD 256

bool hte_gate_open(struct queue *q, size_t reserve)
{
    struct level *gate = &q->levels[HTE_GATE];
    uint64_t clock_ms = gate->count > 0 ? hte_jobs_clock(q) : 0;
    struct entry *e;
    size_t passed = 0, ahead = 0;

    while ((e = hte_level_first(gate)) != NULL && e->is.time_ms <= clock_ms &&
           (e->job->lane == NULL || (e->lane != NULL && e->lane->is_known)) &&
           hte_jobs_may_move(q) && hte_jobs_has_room_after(q, reserve)) {
        struct lane *lane = e->lane;
        Job *job;

        hte_jobs_unschedule(q, HTE_GATE, e->is);
        if ((job = hte_level_take(e))->lane != NULL) {
            hte_lanes_join(q, lane, job);
        } else if (job->schedule != NULL && job->schedule->is_shelved) {
            hte_jobs_end(q, job, HTE_PHASE(CANCELLED), NULL);
        } else if (job->schedule != NULL) {
            hte_schedule_plan(q, job);
        } else {
            hte_jobs_schedule(q, job);
        }
        clock_ms = hte_jobs_clock(q);
        passed++;
    }
    for (; e != NULL && e->is.time_ms <= clock_ms && ahead++ < GATE_AHEAD;
         e = hte_level_next(e)) {
        if (e->lane == NULL && e->job->lane != NULL &&
            (e->lane = hte_lane_ref(q, e->job->lane->name)) != NULL) {
            passed += e->lane->is_known;
        }
    }
    return passed > 0;
}

uint64_t hte_gate_next_due(struct queue *q)
{
    const struct entry *e = hte_level_first(&q->levels[HTE_GATE]);
    uint64_t clock_ms = e != NULL ? hte_jobs_clock(q) : 0;

    /* A due job that is not waiting for a read or for room has only just fallen
     * due. */
    return e == NULL                  ? UINT64_MAX
           : e->is.time_ms > clock_ms ? e->is.time_ms - clock_ms
           : e->lane == NULL          ? 1
                                      : UINT64_MAX;
}

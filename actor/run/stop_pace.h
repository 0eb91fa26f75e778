/* SPDX-License-Identifier: Apache-2.0 */
/* stop_pace.h - decides how many siblings are stopped together.
 *
 * Siblings stop one after the other, from the youngest to the oldest, so their
 * times add up.  If the node has a deadline (hti_rt_stop_by()), and the rest
 * would miss it at the measured pace, they stop in batches instead.  That
 * begins once half of their time has gone, two more steps would not fit, or
 * many with the same code as the rest have been too slow.  The oldest still
 * stops alone and last, since the others are most likely to need it.
 *
 * Thread: that of the actor which stops the siblings. */
#ifndef HTI_ACTOR_RUN_STOP_PACE_H
#define HTI_ACTOR_RUN_STOP_PACE_H

#include <hardtack.h>

/* Begins as all zero.  A step is the stop of one sibling, or of one batch. */
struct hti_stop_pace {
    size_t batch;      /* 0: no step has begun */
    uint64_t step_ms;  /* when the latest step began */
    uint64_t whole_ms; /* the time that the siblings had at first */
    double each_ms;    /* the result of the latest measurement */
    size_t slow_steps; /* of siblings that were like the rest */
    /* These describe the steps of the present measurement. */
    uint64_t steps, total_ms, slowest_ms;
};

/* Call it at the beginning of each step, with the number of siblings that are
 * left.  Returns how many of them to stop now, which is at least one.
 * are_alike tells whether the youngest has the same code as the middle one. */
size_t hti_stop_pace_next(struct hti_stop_pace *pace,
                          ht_node *node,
                          size_t left,
                          bool are_alike);

#endif /* HTI_ACTOR_RUN_STOP_PACE_H */

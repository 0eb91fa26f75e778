/* SPDX-License-Identifier: Apache-2.0 */
/* duration.h - the histogram of how long the calls of a node's program take.
 * Each table of calls in flight has a part of it, so that a scheduler counts
 * without atomic additions and shares no cache line with another. */
#ifndef HTI_ACTOR_CALL_DURATION_H
#define HTI_ACTOR_CALL_DURATION_H

#include "actor/state/state.h"
#include "base/report/histogram.h"

/* The buckets count microseconds, rounded up.  The sum has nanoseconds, since a
 * local call takes less than a microsecond.  here is the scheduler that the
 * calling thread holds, or NULL. */
void hti_call_duration_add(ht_node *node, struct hti_sched *here, uint64_t ns);
HT_MUSTUSE ht_err hti_call_durations_show(ht_node *node);

#endif /* HTI_ACTOR_CALL_DURATION_H */

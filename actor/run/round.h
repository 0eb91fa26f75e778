/* SPDX-License-Identifier: Apache-2.0 */
/* round.h - runs the last rounds of a node that ends, and frees its schedulers.
 * The functions with which a host runs the other rounds are in actor/runtime.h.
 *
 * Thread: the one that ends the node. */
#ifndef HTI_ACTOR_RUN_ROUND_H
#define HTI_ACTOR_RUN_ROUND_H

#include "actor/state/state.h"

/* Runs a round of a node that is single-threaded, or that ends and has no
 * running thread.  This thread may be inside of a round of another node. */
struct hti_round_result hti_sched_round_alone(struct hti_sched *s,
                                              unsigned budget);

/* Releases the timers and call records that were handed back, and frees what
 * hti_scheds_new() has made. */
void hti_scheds_free(ht_node *node);

#endif /* HTI_ACTOR_RUN_ROUND_H */

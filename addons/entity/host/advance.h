/* SPDX-License-Identifier: Apache-2.0 */
/* advance.h - the clock for tests.  advance.c decides when the clock of posts
 * jumps, and clock.c moves it.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_HOST_ADVANCE_H
#define HTE_ENTITY_HOST_ADVANCE_H

#include "addons/entity/state/state.h"

struct hte_process;

/* Begins to advance the clock by ms, and answers the call at the end. */
void hte_advance_begin(struct hte_manager *manager, uint64_t ms, ht_call call);
/* Call it while the clock is being advanced, when no other step is left.
 * Returns whether there are further steps to take now. */
bool hte_advance_step(struct hte_manager *manager);

/* Moves hte_wall() ahead of the system's wall clock. */
void hte_clock_jump(struct hte_manager *manager, uint64_t by_ms);
/* Tells a subprocess the time, if the clock has been advanced. */
void hte_clock_tell(struct hte_process *process);

#endif /* HTE_ENTITY_HOST_ADVANCE_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* worker_pool.h - what the runtime needs of pools besides hardtack/pool.h.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_SUPERVISE_WORKER_POOL_H
#define HTI_ACTOR_SUPERVISE_WORKER_POOL_H

#include "actor/state/state.h"

/* If the slot has a pool with messages, asks it to note whether its workers are
 * busy only with calls whose callers have gone (HTI_DRAIN_ABANDONED). */
void hti_pool_sweep(const ht_actor *actor);

#endif /* HTI_ACTOR_SUPERVISE_WORKER_POOL_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* advance_call.h - the call with which ht_entity_advance() moves the clock.  It
 * goes first to the workers of job queues, and then to the manager. */
#ifndef HTE_ENTITY_BASE_ADVANCE_CALL_H
#define HTE_ENTITY_BASE_ADVANCE_CALL_H

#define HTE_ADVANCE "HtAdvance"

/* The group of this process's workers that are not ready to run their schedules
 * yet.  Other nodes do not see it.  A member replies to HTE_ADVANCE once it has
 * left the group. */
#define HTE_DECLARING_GROUP "hardtack.jobs.declaring"

#endif /* HTE_ENTITY_BASE_ADVANCE_CALL_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* step.h - declares the step of an entity, which may use all other modules.
 * They cannot call it, and mark the entity instead.  So a step never frees an
 * object that a function further up the stack still uses.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_STEP_STEP_H
#define HTE_ENTITY_STEP_STEP_H

#include "addons/entity/state/state.h"

/* ---- deadlock.c ---------------------------------------------------------- */

/* Sends a deadlock probe if one is due.  Returns the time of the next probe, or
 * UINT64_MAX if none is planned. */
uint64_t hte_deadlock_look(struct hte_entity *e);
void hte_deadlock_probe(struct hte_manager *manager, const Probe *probe);

/* ---- entity.c ------------------------------------------------------------ */

/* Does all that a marked entity can do now.  It may free the entity. */
void hte_entity_step(struct hte_entity *e);

/* ---- send_posts.c -------------------------------------------------------- */

/* Sends the posts that are due, and plans the time of the next one. */
void hte_posts_step(struct hte_entity *e);

#endif /* HTE_ENTITY_STEP_STEP_H */

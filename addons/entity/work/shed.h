/* SPDX-License-Identifier: Apache-2.0 */
/* shed.h - applies the rule of base/data/overload.h to the calls that wait for
 * an entity at its host.
 *
 * A call then waits again, for a thread.  So the entity's actor judges it once
 * more (ht_layer_handle_queued()).  The entities of a type share their evidence
 * in both places, because only the manager sees an answer that comes too late
 * out of its own mailbox.
 *
 * Thread: the manager's. */
#ifndef HTE_ENTITY_WORK_SHED_H
#define HTE_ENTITY_WORK_SHED_H

#include "addons/entity/instance/instance.h"
#include "addons/entity/state/state.h"

/* Dates a new request back to when its call has entered the manager's mailbox.
 * The timeout of a local request has already lost that time. */
void hte_shed_backdate(const struct hte_entity *e,
                       struct hte_request *request,
                       ht_call call,
                       bool is_local);
/* Returns whether the entity must refuse its first request, and counts that. */
bool hte_shed_refuses(struct hte_entity *e,
                      struct hte_request *request,
                      bool is_wanted,
                      uint64_t now_ms);

/* Returns the timeout by which the actor may refuse a call, or 0.  An entity
 * that refuses here passes on calls that are just below the limit, and the
 * actor would refuse them all.  Nor can the actor see that a call has waited
 * here for its own entity. */
static inline uint32_t hte_shed_timeout(const struct hte_entity *e,
                                        const struct hte_request *request)
{
    return (hti_overload_refuses(e->overload) && !e->type->spec.interleave) ||
                   hti_overload_is_private(e->overload, request->was_behind)
               ? 0
               : request->shed_ms;
}

/* Takes the end of a running call as evidence.  If the actor has not started
 * the handler, it gives the answer the error for the caller, and returns true.
 * answer may be NULL. */
bool hte_shed_ended(struct hte_entity *e,
                    const struct hte_request *request,
                    struct hte_letter *answer);

#endif /* HTE_ENTITY_WORK_SHED_H */

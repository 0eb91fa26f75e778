/* SPDX-License-Identifier: Apache-2.0 */
/* crash.c - counts the entities that a dying process waits for.  See
 * crash.h. */
#include "addons/entity/work/crash.h"

#include <hardtack/layer.h>

#include "addons/entity/work/culprit.h"
#include "addons/entity/work/request.h"

ht_err hte_crash_error(const struct hte_request *request)
{
    return request->kind == KIND(POST) ? HT_ENODEDOWN : HT_EFAILED;
}

static struct hte_entity *find_caller_in(const struct hte_queue *entities,
                                         const struct hte_pending_call *call)
{
    for (struct hte_queue_node *at = entities->first; at != NULL;
         at = at->next) {
        struct hte_entity *e = HTI_CONTAINER(at, struct hte_entity, activity);

        if (e->running.count > 0 && e->isolated == NULL &&
            ht_ref_equal(e->actor.ref, call->caller.from) &&
            call->message.number > e->probes.number_before) {
            return e;
        }
    }
    return NULL;
}

/* Returns the entity in this process that has made the call since its own
 * latest request started, or NULL. */
static struct hte_entity *find_caller(const struct hte_manager *manager,
                                      const struct hte_request *request)
{
    struct hte_entity *e = NULL;

    if (request->kind != KIND(CALL) || request->pending == NULL) {
        return NULL;
    }
    for (const struct hte_type *type = manager->types;
         type != NULL && e == NULL; type = type->hh.next) {
        e = find_caller_in(&type->busy, request->pending);
        e = e != NULL ? e : find_caller_in(&type->polled, request->pending);
    }
    return e;
}

/* A local caller no longer runs, so it cannot pass the error on.  Its own
 * requests would be resent, and repeat the call that crashed on another host.
 */
/* NOLINTNEXTLINE(misc-no-recursion): each entity is visited only once */
static void fail_callers(const struct hte_entity *callee)
{
    for (struct hte_queue_node *at = callee->running.first; at != NULL;
         at = at->next) {
        struct hte_entity *e =
            find_caller(callee->manager, HTE_REQUEST_OF(at, in_stage));

        if (e == NULL || e->is_culprit) {
            continue;
        }
        e->has_called_crash = true;
        hte_crash_involve(e);
        fail_callers(e);
        while (e->running.count > 0) {
            struct hte_request *request =
                HTE_REQUEST_OF(e->running.first, in_stage);

            hte_request_answer(e, request, hte_crash_error(request),
                               hti_bytes_of(HT_LAYER_CRASHED));
        }
    }
}

void hte_crash_begin(struct hte_entity *e)
{
    e->manager->crashes++;
    hte_crash_involve(e);
    fail_callers(e);
}

void hte_crash_step(struct hte_entity *e)
{
    struct hte_manager *manager = e->manager;

    if (e->held.count > 0 || e->version > e->record.stored.version) {
        return;
    }
    e->is_culprit = false;
    manager->culprits--;
    for (; manager->culprits == 0 && manager->crashes > 0; manager->crashes--) {
        ht_layer_end_crash(manager->node);
    }
}

bool hte_crash_forbids_io(const struct hte_entity *e)
{
    return !e->is_culprit && ht_layer_has_crashed();
}

/* SPDX-License-Identifier: Apache-2.0 */
/* crash.c - counts the entities that a dying process waits for.  See
 * crash.h. */
#include "addons/entity/work/crash.h"

#include <hardtack/layer.h>

ht_err hte_crash_error(const struct hte_request *request)
{
    return request->kind == KIND(POST) ? HT_ENODEDOWN : HT_EFAILED;
}

void hte_crash_begin(struct hte_entity *e)
{
    e->manager->crashes++;
    hte_crash_involve(e);
}

void hte_crash_involve(struct hte_entity *e)
{
    if (e->manager->crashes > 0 && !e->is_culprit) {
        e->is_culprit = true;
        e->manager->culprits++;
    }
}

void hte_crash_step(struct hte_entity *e)
{
    struct hte_manager *manager = e->manager;

    if (e->held.count > 0 || e->version > e->stored_version) {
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

/* SPDX-License-Identifier: Apache-2.0 */
/* culprit.h - makes a dying process wait for an entity.  crash.h explains what
 * a culprit is. */
#ifndef HTE_ENTITY_WORK_CULPRIT_H
#define HTE_ENTITY_WORK_CULPRIT_H

#include "addons/entity/state/state.h"

/* Makes the entity a culprit, if this process is dying. */
static inline void hte_crash_involve(struct hte_entity *e)
{
    if (e->manager->crashes > 0 && !e->is_culprit) {
        e->is_culprit = true;
        e->manager->culprits++;
    }
}

#endif /* HTE_ENTITY_WORK_CULPRIT_H */

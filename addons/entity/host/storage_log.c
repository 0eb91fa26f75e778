/* SPDX-License-Identifier: Apache-2.0 */
/* storage_log.c - counts the failures of an entity type's storage backend, and
 * logs them at a limited rate. */
#include "addons/entity/host/host.h"

#define QUIET_MS 10000 /* minimum gap between similar log lines */

static bool may_log(const struct hte_type *type, uint64_t *quiet_ms)
{
    if (hte_now(type->manager) < *quiet_ms) {
        return false;
    }
    *quiet_ms = hte_now(type->manager) + QUIET_MS;
    return true;
}

void hte_storage_failed(struct hte_type *type, const char *what, ht_err err)
{
    type->n.storage_failed++;
    if (may_log(type, &type->health.failed_ms)) {
        ht_node_log(type->manager->node, HT_LOG_WARN, "HT-ENTITY-STORAGE",
                    "type=%s what=%s err=%s", type->name, what,
                    ht_errname(err));
    }
}

void hte_storage_refused(struct hte_type *type,
                         const char *what,
                         const char *why)
{
    type->n.refused_storage++;
    if (may_log(type, &type->health.refused_ms)) {
        ht_node_log(type->manager->node, HT_LOG_ERROR, "HT-ENTITY-REFUSED",
                    "type=%s what=%s text=%s", type->name, what, why);
    }
}

void hte_store_answered(struct hte_type *type,
                        const char *what,
                        const char *reason)
{
    if (hte_store_error(reason) == HT_ENOSPC) {
        hte_storage_refused(type, what, reason);
    }
}

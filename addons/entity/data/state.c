/* SPDX-License-Identifier: Apache-2.0 */
/* state.c - examines serialized states on a host, to determine whether a state
 * matches the schema of the type's current code or can be migrated to it. */
#include "addons/entity/data/compat_check.h"
#include "addons/entity/data/data.h"

bool hte_state_is_empty(ht_bytes state)
{
    return state.len == 0;
}

bool hte_state_is_outdated(const struct hte_type *type,
                           ht_bytes state,
                           char why[HTE_KEY_MAX])
{
    if (hte_state_is_unusable(type, state, why)) {
        return true;
    }
    if (!hte_schema_must_migrate(type->schema, state)) {
        return false;
    }
    (void)snprintf(why, HTE_KEY_MAX,
                   "its state awaits the migration to version %u; run hardtack "
                   "entities rewrite %s",
                   type->schema->migrates_to, type->name);
    return true;
}

const char *hte_state_stamp(const struct hte_type *type,
                            ht_bytes state,
                            struct hti_bytes *out)
{
    hte_stamp_remove(out, state);
    hte_stamp_add(out, type->schema != NULL ? type->schema->version : 0);
    return NULL;
}

bool hte_state_equals(const struct hte_type *type,
                      ht_bytes stored,
                      ht_bytes stamped)
{
    struct hti_bytes again = {};
    char why[HTE_KEY_MAX];
    bool equal = !hte_state_is_outdated(type, stored, why) &&
                 hte_state_stamp(type, stored, &again) == NULL &&
                 !again.failed &&
                 hti_bytes_equal((ht_bytes){again.data, again.len}, stamped);

    hti_bytes_fini(&again);
    return equal;
}

/* Records that all of the type's states have been migrated.  This is refused
 * while a host that is not leaving runs older code, since that host could still
 * store states that need the migration. */
void hte_state_rewritten(struct hte_type *type,
                         const Hardtack__Entity__WriteRequest *request,
                         ht_call call)
{
    Hardtack__Entity__WriteReply reply = HARDTACK__ENTITY__WRITE_REPLY__INIT;
    uint32_t to = type->schema != NULL ? type->schema->migrates_to : 0;
    const struct hte_member *m;

    if (to == 0 || type->changes == NULL) {
        hte_data_answer(type->manager, call, &reply.base);
        return;
    }
    TAILQ_FOREACH (m, &type->members, link) {
        if (m->version < to && !m->leaving) {
            hte_data_refuse(type->manager, call, HT_EFAILED,
                            "%s still runs version %u of %s; upgrade it, and "
                            "rewrite again",
                            m->name, m->version, type->name);
            return;
        }
    }
    if (request->version < to) {
        hte_data_refuse(type->manager, call, HT_EFAILED,
                        "%s was upgraded meanwhile; rewrite it again",
                        type->name);
    } else {
        hte_history_finish(type->changes, call);
    }
}

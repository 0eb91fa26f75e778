/* SPDX-License-Identifier: Apache-2.0 */
/* settings.c - defines the settings in the [entities] section of a
 * configuration file. */
#include "addons/entity/settings.h"

#include <string.h>

#include "addons/store/kv/request/client.h"
#include "addons/store/kv/request/limits.h"
#include "base/report/setting.h"

#define FIELD(kind, field)                                                     \
    .type = HT_SETTING_##kind, .at = offsetof(ht_entity_config, field)

const ht_setting hte_settings[] = {
    {.name = "store",
     .option = "entities-store",
     FIELD(TEXT, store),
     .value = "NAME",
     .standard_text = HTI_KV_STORE,
     .help =
         "The name of the store that records which node owns which entities."},
    {.name = "alone",
     .option = "entities-alone",
     FIELD(BOOL, alone),
     .help = "Run all entities on this node, without a store.  By default, "
             "their state is then kept only in the node's memory."},
    {.name = "lease",
     .option = "entities-lease",
     FIELD(MS, lease_ms),
     .standard = 3000,
     .min = HTI_KV_LEASE_TTL_MIN,
     .max = HTI_KV_TTL_MAX,
     .help = "If this node dies, how long other nodes wait before taking over "
             "its entities."},
    {.name = "weight",
     .option = "entities-weight",
     FIELD(COUNT, weight),
     .standard = 100,
     .max = 1000000,
     .help = "This node's share of the entities, relative to the weights of "
             "the other nodes."},
    {.name = "calls",
     .option = "entities-calls",
     FIELD(COUNT, calls_max),
     .standard = 65536,
     .max = 500000,
     .help =
         "The maximum number of outstanding calls from this node to entities."},
    {.name = "changes",
     .option = "entities-changes",
     FIELD(TEXT, changes),
     .words = "check strict warn",
     .standard_text = "check",
     .help =
         "How strictly new code is checked against stored states: check, "
         "strict or warn.  `check` refuses code that would misread the states, "
         "and warns about other risky changes.  `strict` refuses those changes "
         "too, but allows a rollback unless it would remove one of a "
         "subprocess's entity types.  `warn` only warns, and refuses nothing."},
    {HTI_END_OF_OWN_SECTION},
};

bool hte_is_name(const char *text)
{
    return text != NULL && text[0] != '\0' && text[hte_type_len(text)] == '\0';
}

const char *
hte_settings_resolve(ht_entity_config *config, char *why, size_t why_len)
{
    if (hti_settings_fill(hte_settings, config, sizeof(*config), why,
                          why_len) != HT_OK) {
        return why;
    }
    if (strcmp(config->changes, "check") != 0 &&
        strcmp(config->changes, "strict") != 0 &&
        strcmp(config->changes, "warn") != 0) {
        return "changes must be check, strict or warn";
    }
    return config->alone || hte_is_name(config->store) ? NULL
                                                       : "store " HTE_NAME_RULE;
}

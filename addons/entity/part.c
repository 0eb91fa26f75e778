/* SPDX-License-Identifier: Apache-2.0 */
/* part.c - defines ht_entity_part, the component that a program passes to
 * ht_run() in order to use entities.  ht_run() then reads the [entities]
 * section of the configuration file, and starts the node's entity manager with
 * those settings. */
#include <hardtack/entity.h>
#include <hardtack/kv.h>
#include <hardtack/layer.h>

#include "addons/entity/data/data.h"
#include "addons/entity/settings.h"

static const ht_section sections[] = {
    {.name = "entities",
     .settings = hte_settings,
     .help = "Entities are actors with persistent state, which the cluster "
             "places on its nodes and wakes on demand; see docs/entities.md.  "
             "Any node can call an entity.  A node hosts the entity types that "
             "its plugins and subprocesses provide."},
    {.name = NULL},
};

/* Returns whether the file configures a store but also sets `alone`, which
 * keeps the entities out of that store.  data/watch.c detects this at run time,
 * but not when a file is only being checked, since no store is started and no
 * type is hosted then.  Files with a [postgres] section are exempt, because all
 * the types may be stored in that database. */
static bool bypasses_store(const ht_config_file *file)
{
    const ht_entity_config *config = ht_config_get(file, &ht_entity_part);
    const ht_kv_config *kv = ht_config_get(file, &ht_kv_part);

    return config != NULL && config->alone && kv != NULL &&
           kv->directory != NULL &&
           ht_config_next(file, "postgres", NULL) == NULL;
}

static ht_err start(ht_node *node, const ht_config_file *file, void **ret_part)
{
    (void)ret_part;
    /* A subprocess uses its parent's settings, and the parent might not use
     * entities at all. */
    if (ht_is_subprocess(node)) {
        return HT_OK;
    }
    if (bypasses_store(file)) {
        hte_warn_of_unused_store(node);
        return HT_ECONFIG;
    }
    return ht_entity_start(node, ht_config_get(file, &ht_entity_part));
}

const ht_part ht_entity_part = {
    .name = "entities",
    .size = sizeof(ht_entity_config),
    .sections = sections,
    .start = start,
};

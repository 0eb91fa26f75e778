/* SPDX-License-Identifier: Apache-2.0 */
/* A plugin whose one actor is in 4000 groups. */
#include <hardtack/plugin.h>
#include <stdio.h>

static ht_err ignore(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

static ht_err load(ht_node *node, const char *)
{
    static const ht_behavior member = {.handle = ignore};
    ht_ref ref;
    ht_err err = ht_spawn(node, &(ht_actor_spec){.behavior = &member}, &ref);

    for (int i = 0; err == HT_OK && i < 4000; i++) {
        char name[160];

        snprintf(name, sizeof(name), "%0150d", i);
        err = ht_group_join(node, NULL, name, ref);
    }
    return err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "crowd", load, NULL};

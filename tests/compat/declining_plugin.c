/* SPDX-License-Identifier: Apache-2.0 */
/* declining_plugin.c - an actor "shop" and a type of entity "stall", which both
 * answer every call with HT_EREFUSED. */
#include <hardtack/entity.h>
#include <hardtack/plugin.h>

static ht_err decline(ht_actor *self, const ht_msg *, ht_call call)
{
    return ht_reply_error(self, call, HT_EREFUSED, "sold out");
}

static ht_err start(ht_node *node, const char *)
{
    static const ht_behavior behavior = {.handle = decline};
    const ht_actor_spec shop = {.name = "shop", .behavior = &behavior};
    const ht_entity_type stall = {
        .actor = {.name = "stall", .behavior = &behavior}};
    ht_err err = ht_spawn(node, &shop, NULL);

    return err == HT_OK ? ht_entity_host(node, &stall) : err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "declining", start, NULL};

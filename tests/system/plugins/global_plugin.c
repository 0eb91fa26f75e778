/* SPDX-License-Identifier: Apache-2.0 */
/* global_plugin - an actor without a name of its own, which holds the global
 * name in its arguments.  It answers every call with "holder". */
#include <hardtack/kv.h>
#include <hardtack/plugin.h>
#include <stdio.h>
#include <string.h>

static char name[64];

static ht_err claim(ht_actor *self, void *)
{
    ht_node *node = ht_actor_node(self);
    ht_err err = HT_OK;

    while (err == HT_OK &&
           ht_register_global(node, name, ht_self(self), NULL) != HT_OK) {
        err = ht_sleep(self, 50);
    }
    return err;
}

static ht_err handle(ht_actor *self, const ht_msg *, ht_call call)
{
    (void)ht_reply_ok(self, call, "holder", 6);
    return HT_OK;
}

static ht_err start(ht_node *node, const char *args)
{
    static const ht_behavior behavior = {.init = claim, .handle = handle};

    (void)snprintf(name, sizeof(name), "%s", args);
    /* The lease of this name does not expire during a test. */
    if (strcmp(name, "lasting") == 0 &&
        ht_global_start(node, &(ht_global_config){.lease_ms = 600000}) !=
            HT_OK) {
        return HT_EFAILED;
    }
    return ht_spawn(
        node, &(ht_actor_spec){.behavior = &behavior, .waits = true}, NULL);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "global", start, NULL};

/* SPDX-License-Identifier: Apache-2.0 */
/* throwing_plugin - an actor, "faulty", whose method Throw throws an exception
 * that nothing catches.  It answers every other method with "1". */
#include <hardtack/plugin.h>

#include <cstring>
#include <stdexcept>

static ht_err handle_or_throw(ht_actor *self, const ht_msg *msg, ht_call call)
{
    if (std::strcmp(ht_msg_variant(msg), "Throw") == 0) {
        throw std::runtime_error("out of biscuits");
    }
    (void)ht_reply_ok(self, call, "1", 1);
    return HT_OK;
}

static ht_err start(ht_node *node, const char *)
{
    static ht_behavior behavior = {};
    ht_actor_spec spec = {};

    behavior.handle = handle_or_throw;
    spec.name = "faulty";
    spec.behavior = &behavior;
    return ht_spawn(node, &spec, nullptr);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "throwing", start, nullptr};

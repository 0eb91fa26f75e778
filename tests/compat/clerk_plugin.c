/* SPDX-License-Identifier: Apache-2.0 */
/* clerk_plugin.c - offers two kinds for release 0.5.0, or with the argument
 * "supervise" supervises a clerk.  Do not adapt it to a later release.
 *
 * A "clerk" is in the group "clerks".  It leaves the call Hold open until the
 * call Release, and Holds fails unless it has such a call.  The arguments of
 * the kind "typed" must be a GetRequest for the key "rum". */
#include <hardtack/kv.pb-c.h>
#include <hardtack/plugin.h>

#include <string.h>

static ht_err typed_init(ht_actor *self, void *)
{
    const ProtobufCMessageDescriptor *type =
        &hardtack__kv__get_request__descriptor;
    ht_bytes args = ht_spawn_args(self);
    ht_reader in = ht_reader_block(args.data, args.len);
    Hardtack__Kv__GetRequest *request = (void *)ht_read_message(&in, type);
    bool fits = ht_read_end(&in) == HT_OK && strcmp(request->key, "rum") == 0;

    protobuf_c_message_free_unpacked((ProtobufCMessage *)request, NULL);
    ht_spawn_expect(self, type);
    return fits ? HT_OK : HT_EARGS;
}

static ht_err clerk_init(ht_actor *self, void *)
{
    return ht_group_join(ht_actor_node(self), NULL, "clerks", ht_self(self));
}

static ht_err clerk_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    static ht_call held;

    if (strcmp(ht_msg_variant(msg), "Hold") == 0) {
        held = call;
        return HT_OK;
    }
    if (held.id == 0) {
        return HT_EARGS;
    }
    ht_reply_ok(self, call, NULL, 0);
    if (strcmp(ht_msg_variant(msg), "Release") == 0) {
        ht_reply_ok(self, held, NULL, 0);
    }
    return HT_OK;
}

static ht_err start(ht_node *node, const char *args)
{
    static const ht_behavior typed = {.init = typed_init};
    static const ht_behavior clerk = {.init = clerk_init,
                                      .handle = clerk_handle};
    const ht_kind_spec kinds[] = {{.name = "typed", .actor.behavior = &typed},
                                  {.name = "clerk", .actor.behavior = &clerk}};
    const ht_remote_spec anywhere = {.kind = "clerk", .name = "clerk"};
    const ht_child_spec child = {.remote = &anywhere};
    const ht_supervisor_spec boss = {.children = &child, .children_count = 1};
    ht_err err;

    if (args != NULL && strcmp(args, "supervise") == 0) {
        return ht_supervisor_start(node, &boss, NULL);
    }
    err = ht_kind_add(node, &kinds[0]);
    return err == HT_OK ? ht_kind_add(node, &kinds[1]) : err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "clerk", start, NULL};

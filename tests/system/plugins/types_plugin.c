/* SPDX-License-Identifier: Apache-2.0 */
/* A service with as many message types as the plugin's argument says.  The
 * actor `large` and the entities `huge/ID` serve it, and the kind `vast`
 * expects a message that refers to as many.  The descriptors are made by hand,
 * because generated ones take long to compile. */
#include <hardtack.h>
#include <hardtack/entity.h>
#include <hardtack/kind.h>
#include <hardtack/plugin.h>
#include <protobuf-c/protobuf-c.h>
#include <stdio.h>
#include <stdlib.h>

enum { TYPES_MAX = 5000 };

static char names[TYPES_MAX][16];
static ProtobufCMessageDescriptor types[TYPES_MAX];
static ProtobufCMethodDescriptor methods[TYPES_MAX];
static ProtobufCServiceDescriptor descriptor = {
    .magic = PROTOBUF_C__SERVICE_DESCRIPTOR_MAGIC,
    .name = "Large",
    .methods = methods};
static const ProtobufCService service = {.descriptor = &descriptor};

/* The answer is an empty message, which has only its length. */
static ht_err handle(ht_actor *self, const ht_msg *, ht_call call)
{
    return ht_reply_ok(self, call, "", 1);
}

static ht_err expect_all(ht_actor *self, void *)
{
    static ProtobufCFieldDescriptor fields[TYPES_MAX];
    static ProtobufCMessageDescriptor all = {
        .magic = PROTOBUF_C__MESSAGE_DESCRIPTOR_MAGIC,
        .name = "All",
        .sizeof_message = sizeof(ProtobufCMessage),
        .fields = fields};

    all.n_fields = descriptor.n_methods;
    for (unsigned i = 0; i < all.n_fields; i++) {
        fields[i] = (ProtobufCFieldDescriptor){.name = names[i],
                                               .id = i + 1,
                                               .label = PROTOBUF_C_LABEL_NONE,
                                               .type = PROTOBUF_C_TYPE_MESSAGE,
                                               .descriptor = &types[i]};
    }
    ht_spawn_expect(self, &all);
    return HT_EARGS;
}

static ht_err start(ht_node *node, const char *args)
{
    static const ht_behavior behavior = {.handle = handle, .service = &service};
    static const ht_entity_type type = {
        .actor = {.name = "huge", .behavior = &behavior}, .shards = 1};
    static const ht_behavior choosy = {.init = expect_all};
    const ht_kind_spec kind = {.name = "vast", .actor.behavior = &choosy};
    ht_err err;

    descriptor.n_methods = (unsigned)strtoul(args, NULL, 10) % TYPES_MAX;
    for (unsigned i = 0; i < descriptor.n_methods; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "Do%u", i);
        types[i] = (ProtobufCMessageDescriptor){
            .magic = PROTOBUF_C__MESSAGE_DESCRIPTOR_MAGIC,
            .name = names[i],
            .sizeof_message = sizeof(ProtobufCMessage)};
        methods[i] =
            (ProtobufCMethodDescriptor){names[i], &types[i], &types[i]};
    }
    err = ht_spawn(
        node, &(ht_actor_spec){.name = "large", .behavior = &behavior}, NULL);
    err = err == HT_OK ? ht_kind_add(node, &kind) : err;
    return err == HT_OK ? ht_entity_host(node, &type) : err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "types", start, NULL};

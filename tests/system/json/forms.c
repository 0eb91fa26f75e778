/* SPDX-License-Identifier: Apache-2.0 */
/* forms.c - a plugin that gives messages back in another form, as the actor
 * "forms", in the group "formers" and as the entities "form/ID".
 * forms_scenarios.py compiles it, because it needs protobuf's own .proto files.
 */
#include <hardtack/entity.h>
#include <hardtack/gateway.h>
#include <hardtack/plugin.h>
#include <stdlib.h>
#include <string.h>

#include "forms.pb-c.h"

static void *unpack(const ProtobufCMessageDescriptor *type,
                    ProtobufCBinaryData bytes)
{
    void *message =
        protobuf_c_message_unpack(type, NULL, bytes.len, bytes.data);

    if (message == NULL) {
        abort();
    }
    return message;
}

static void
reply_packed(const void *message, Forms__Packed_Closure reply, void *call)
{
    Forms__Packed out = FORMS__PACKED__INIT;

    out.has_data = true;
    out.data.data = malloc(protobuf_c_message_get_packed_size(message) + 1);
    if (out.data.data == NULL) {
        abort();
    }
    out.data.len = protobuf_c_message_pack(message, out.data.data);
    reply(&out, call);
    free(out.data.data);
}

static void forms_unpack(Forms__Forms_Service *service,
                         const Forms__Packed *in,
                         Sample__Sample_Closure reply,
                         void *call)
{
    Sample__Sample *out = unpack(&sample__sample__descriptor, in->data);

    reply(out, call);
    sample__sample__free_unpacked(out, NULL);
}

static void forms_unpack_old(Forms__Forms_Service *service,
                             const Forms__Packed *in,
                             Forms__Old_Closure reply,
                             void *call)
{
    Forms__Old *out = unpack(&forms__old__descriptor, in->data);

    reply(out, call);
    forms__old__free_unpacked(out, NULL);
}

static void forms_pack(Forms__Forms_Service *service,
                       const Sample__Sample *in,
                       Forms__Packed_Closure reply,
                       void *call)
{
    reply_packed(in, reply, call);
}

static void forms_twice(Forms__Forms_Service *service,
                        const Forms__Packed *in,
                        Sample__Sample_Closure reply,
                        void *call)
{
    Sample__Sample *out = unpack(&sample__sample__descriptor, in->data);

    (void)!ht_service_more(ht_service_call(call), &out->base);
    reply(out, call);
    sample__sample__free_unpacked(out, NULL);
}

static void forms_publish(Forms__Forms_Service *service,
                          const Forms__Packed *in,
                          Forms__Packed_Closure reply,
                          void *call)
{
    Sample__Sample *sample = unpack(&sample__sample__descriptor, in->data);
    Forms__Packed out = FORMS__PACKED__INIT;
    char *text = NULL;

    if (ht_message_json(sample, &text) != HT_OK ||
        ht_gateway_publish(ht_actor_node(ht_current()), "news", "Changed",
                           sample) != HT_OK) {
        abort();
    }
    out.has_data = true;
    out.data = (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
    reply(&out, call);
    free(text);
    sample__sample__free_unpacked(sample, NULL);
}

static void forms_merge(Forms__Forms_Service *service,
                        const Forms__Pair *in,
                        Forms__Packed_Closure reply,
                        void *call)
{
    const ProtobufCMessageDescriptor *type =
        in->old ? &forms__old__descriptor : &sample__sample__descriptor;
    void *into = unpack(type, in->into), *from = unpack(type, in->from);

    if (ht_message_merge(into, from) != HT_OK) {
        abort();
    }
    protobuf_c_message_free_unpacked(from, NULL);
    reply_packed(into, reply, call);
    (void)ht_message_remove(into, NULL, HT_ALL);
    free(into);
}

static void forms_time(Forms__Forms_Service *service,
                       const Google__Protobuf__Timestamp *in,
                       Google__Protobuf__Timestamp_Closure reply,
                       void *call)
{
    reply(in, call);
}

static void forms_tell(Forms__Forms_Service *service,
                       const Forms__Old *in,
                       Hardtack__None_Closure reply,
                       void *call)
{
}

static void forms_secret(Forms__Forms_Service *service,
                         const Forms__Hidden *in,
                         Forms__Hidden_Closure reply,
                         void *call)
{
    reply(in, call);
}

static const Forms__Forms_Service service = FORMS__FORMS__INIT(forms_);
static const ht_behavior behavior = {.handle = ht_serve,
                                     .service = &service.base};

/* Without the argument "entities", it starts only the actors. */
static ht_err start(ht_node *node, const char *args)
{
    ht_actor_spec spec = {.name = "forms", .behavior = &behavior};
    ht_ref ref;
    ht_err err = ht_service_declare_stream(&forms__forms__descriptor, "Twice");

    if (err == HT_OK) {
        err = ht_spawn(node, &spec, &ref);
    }
    if (err == HT_OK) {
        err = ht_group_join(node, NULL, "formers", ref);
    }
    if (err == HT_OK) {
        spec.name = "odd {name}";
        err = ht_spawn(node, &spec, NULL);
    }
    if (err == HT_OK && strcmp(args, "entities") == 0) {
        spec.name = "form";
        err =
            ht_entity_host(node, &(ht_entity_type){.actor = spec, .shards = 1});
    }
    return err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "forms", start, NULL};

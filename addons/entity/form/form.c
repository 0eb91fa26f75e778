/* SPDX-License-Identifier: Apache-2.0 */
/* form.c - builds the form of a type of entity, and packs and unpacks it. */
#include "addons/entity/form/form.h"

#include <string.h>

#include "addons/entity/form.pb-c.h"
#include "proto/arena.h"
#include "proto/pb.h"
#include "typed/describe.h"

#define MEMORY_MAX     ((size_t)16 << 20)
#define ATTACHED_FIELD 19998

static ht_bytes pack(struct hti_arena *memory, const ProtobufCMessage *message)
{
    uint8_t *data = hti_arena_alloc(
        memory, protobuf_c_message_get_packed_size(message) + 1);

    return (ht_bytes){
        data, data != NULL ? protobuf_c_message_pack(message, data) : 0};
}

static char *name_of(const ProtobufCMessageDescriptor *message)
{
    return (char *)(uintptr_t)(message != NULL ? message->name : "");
}

static struct hte_form *build(struct hti_arena *memory,
                              const ht_entity_type *type)
{
    Hardtack__Admin__Description types = HARDTACK__ADMIN__DESCRIPTION__INIT;
    Hardtack__Hub__Form is = HARDTACK__HUB__FORM__INIT;
    const ProtobufCService *service = type->actor.behavior->service;
    const ProtobufCMessageDescriptor *roots[] = {
        type->state, type->migration != NULL ? type->migration->old : NULL};
    ht_bytes packed;

    if (hti_admin_describe_stored(memory,
                                  service != NULL ? service->descriptor : NULL,
                                  roots, 2, &types) != HT_OK) {
        return NULL;
    }
    packed = pack(memory, &types.base);
    is.types =
        (ProtobufCBinaryData){packed.len, (uint8_t *)(uintptr_t)packed.data};
    is.state = name_of(roots[0]);
    is.old = name_of(roots[1]);
    is.version = type->version;
    is.migrates_to = type->migration != NULL ? type->migration->to : 0;
    packed = pack(memory, &is.base);
    return hti_arena_starved(memory) ? NULL : hte_form_unpack(packed);
}

struct hte_form *hte_form_new(const ht_entity_type *type)
{
    struct hti_arena *memory = hti_arena_new(MEMORY_MAX);
    struct hte_form *form = memory != NULL ? build(memory, type) : NULL;

    hti_arena_free(memory);
    return form;
}

const Hardtack__Admin__MessageType *
hte_form_message(const struct hte_form *form, const char *name)
{
    for (size_t i = 0; i < form->description->n_messages; i++) {
        if (strcmp(form->description->messages[i]->name, name) == 0) {
            return form->description->messages[i];
        }
    }
    return NULL;
}

static bool has(const struct hte_form *form, const char *name)
{
    return name[0] == '\0' || hte_form_message(form, name) != NULL;
}

static bool fill(struct hte_form *form, ht_bytes packed)
{
    ProtobufCAllocator *allocator = hti_arena_allocator(form->memory);
    const Hardtack__Hub__Form *is =
        hardtack__hub__form__unpack(allocator, packed.len, packed.data);

    if (is == NULL) {
        return false;
    }
    form->packed = (ht_bytes){hti_arena_copy(form->memory,
                                             packed.len > 0 ? packed.data : "",
                                             packed.len),
                              packed.len};
    form->types = (ht_bytes){is->types.data, is->types.len};
    form->description = hardtack__admin__description__unpack(
        allocator, is->types.len, is->types.data);
    form->state = is->state;
    form->old = is->old;
    form->version = is->version;
    form->migrates_to = is->migrates_to;
    return form->packed.data != NULL && form->description != NULL &&
           has(form, form->state) && has(form, form->old) &&
           form->migrates_to <= form->version;
}

struct hte_form *hte_form_unpack(ht_bytes packed)
{
    struct hti_arena *memory =
        packed.len <= HTE_FORM_BYTES_MAX ? hti_arena_new(MEMORY_MAX) : NULL;
    struct hte_form *form =
        memory != NULL ? hti_arena_alloc(memory, sizeof(*form)) : NULL;

    if (form != NULL) {
        form->memory = memory;
    }
    if (form == NULL || !fill(form, packed)) {
        hti_arena_free(memory);
        return NULL;
    }
    return form;
}

void hte_form_free(struct hte_form *form)
{
    if (form != NULL) {
        hti_arena_free(form->memory);
    }
}

void hte_form_attach(struct hti_bytes *description, const struct hte_form *form)
{
    uint32_t key = HTI_PB_KEY(ATTACHED_FIELD, HTI_PB_LEN);
    uint8_t *at =
        hti_bytes_add(description, hti_pb_bytes_size(key, form->packed.len));

    if (at != NULL) {
        (void)hti_pb_put_bytes(at, key, form->packed);
    }
}

ht_bytes hte_form_detach(ht_bytes *description)
{
    ht_bytes rest = *description;
    struct hte_field field;

    while (hte_field_next(&rest, &field)) {
        if (field.number == ATTACHED_FIELD && rest.len == 0) {
            description->len -= field.whole.len;
            return field.value;
        }
    }
    return (ht_bytes){0};
}

/* SPDX-License-Identifier: Apache-2.0 */
/* schema.c - builds, serializes and parses the schema of an entity type. */
#include "addons/entity/schema/schema.h"

#include <hardtack/layer.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/data/table.h"
#include "proto/arena.h"
#include "proto/pb.h"
#include "typed/describe.h"
#include "typed/field.h"

#define MEMORY_MAX     ((size_t)16 << 20)
#define ATTACHED_FIELD 19998
#define HISTORY_FIELD  19997
#define NOTES_FIELD    6
#define NUMBER_BYTES   32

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

/* Returns a field's default value as bytes to be hashed, which are empty if the
 * default is zero or empty.  Numbers are formatted in decimal, so that widening
 * a field's type does not change its default. */
static ht_bytes default_of(const ProtobufCFieldDescriptor *field,
                           const void *value,
                           char text[NUMBER_BYTES])
{
    if (field->label == PROTOBUF_C_LABEL_REPEATED ||
        field->type == PROTOBUF_C_TYPE_MESSAGE) {
        return (ht_bytes){};
    }
    if (field->type == PROTOBUF_C_TYPE_STRING) {
        const char *string = *(const char *const *)value;

        return hti_bytes_of(string != NULL ? string : "");
    }
    if (field->type == PROTOBUF_C_TYPE_BYTES) {
        const ProtobufCBinaryData *bytes = value;

        return (ht_bytes){bytes->data, bytes->len};
    }
    if (field->type == PROTOBUF_C_TYPE_DOUBLE) {
        (void)snprintf(text, NUMBER_BYTES, "%.17g", *(const double *)value);
    } else if (field->type == PROTOBUF_C_TYPE_FLOAT) {
        (void)snprintf(text, NUMBER_BYTES, "%.9g",
                       (double)*(const float *)value);
    } else {
        (void)snprintf(text, NUMBER_BYTES, "%" PRId64,
                       hti_field_size(field) == sizeof(int64_t)
                           ? *(const int64_t *)value
                       : field->type == PROTOBUF_C_TYPE_UINT32
                           ? (int64_t)*(const uint32_t *)value
                           : (int64_t)*(const int32_t *)value);
    }
    return hti_bytes_of(strcmp(text, "0") != 0 ? text : "");
}

struct notes_builder {
    struct hti_arena *memory;
    Hardtack__Hub__Notes notes;
};

/* Appends a note, which records a field's traits and default, for each field of
 * a message type.  A note holds only a hash of the default value, because the
 * value may be large or secret. */
static void add_notes(void *arg, const ProtobufCMessageDescriptor *type)
{
    struct notes_builder *n = arg;
    const void *empty = hti_arena_message(n->memory, type);

    for (unsigned i = 0; empty != NULL && i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        bool has_traits = (field->flags & HTI_FIELD_HAS_TRAITS) != 0;
        char text[NUMBER_BYTES];
        ht_bytes value =
            has_traits
                ? hti_bytes_of(field->reserved2)
                : default_of(field, hti_field_member(empty, field), text);
        Hardtack__Hub__Note *note =
            hti_arena_add(n->memory, &n->notes.fields, &n->notes.n_fields,
                          &hardtack__hub__note__descriptor);

        if (note != NULL) {
            note->traits = has_traits ? field->reserved_flags : 0;
            note->default_hash =
                value.len > 0 ? hti_hash_stable(value.data, value.len, 0) : 0;
        }
    }
}

/* Builds the descriptor of the message HTE_TABLES, which has one field per
 * table.  The descriptor has only what we need to generate the schema from it,
 * and cannot be used to serialize a message.  Returns NULL if out of memory. */
static const ProtobufCMessageDescriptor *
describe_tables(struct hti_arena *memory, const ht_entity_table *tables)
{
    ProtobufCMessageDescriptor *all = hti_arena_alloc(memory, sizeof(*all));
    ProtobufCFieldDescriptor *fields;
    unsigned count = 0;

    while (tables[count].name != NULL) {
        count++;
    }
    fields = hti_arena_alloc(memory, (count + 1) * sizeof(*fields));
    if (all == NULL || fields == NULL) {
        return NULL;
    }
    for (unsigned i = 0; i < count; i++) {
        fields[i] =
            (ProtobufCFieldDescriptor){.name = tables[i].name,
                                       .id = i + 1,
                                       .label = PROTOBUF_C_LABEL_OPTIONAL,
                                       .type = PROTOBUF_C_TYPE_MESSAGE,
                                       .descriptor = tables[i].type};
    }
    *all =
        (ProtobufCMessageDescriptor){.name = HTE_TABLES,
                                     .sizeof_message = sizeof(ProtobufCMessage),
                                     .n_fields = count,
                                     .fields = fields};
    return all;
}

/* Returns the descriptor of HTE_TABLES for a type in C or Python, or NULL. */
static const ProtobufCMessageDescriptor *tables_of(struct hti_arena *memory,
                                                   const ht_entity_type *type)
{
    if (hte_tables_of(type) != NULL) {
        return describe_tables(memory, hte_tables_of(type));
    }
    return type->state != NULL ? type->state->reserved1 : NULL;
}

/* Builds a type's schema by serializing its description and parsing the result.
 * `memory` is used only for temporary allocations. */
static struct hte_schema *build(struct hti_arena *memory,
                                const ht_entity_type *type)
{
    Hardtack__Admin__Description types = HARDTACK__ADMIN__DESCRIPTION__INIT;
    Hardtack__Hub__Form is = HARDTACK__HUB__FORM__INIT;
    const ProtobufCService *service = type->actor.behavior->service;
    const ProtobufCMessageDescriptor *roots[] = {
        type->state, type->migration != NULL ? type->migration->old : NULL,
        tables_of(memory, type)};
    struct notes_builder notes_builder = {memory, HARDTACK__HUB__NOTES__INIT};
    ht_bytes packed;

    if (hti_admin_describe_stored(
            memory, service != NULL ? service->descriptor : NULL, roots, 3,
            add_notes, &notes_builder, &types) != HT_OK) {
        return NULL;
    }
    packed = pack(memory, &types.base);
    is.types =
        (ProtobufCBinaryData){packed.len, (uint8_t *)(uintptr_t)packed.data};
    is.state = name_of(roots[0]);
    is.old = name_of(roots[1]);
    is.version = type->version;
    is.migrates_to = type->migration != NULL ? type->migration->to : 0;
    is.notes = &notes_builder.notes;
    packed = pack(memory, &is.base);
    return hti_arena_starved(memory) ? NULL : hte_schema_unpack(packed);
}

struct hte_schema *hte_schema_new(const ht_entity_type *type)
{
    struct hti_arena *memory = hti_arena_new(MEMORY_MAX);
    struct hte_schema *schema = memory != NULL ? build(memory, type) : NULL;

    hti_arena_free(memory);
    return schema;
}

const Hardtack__Admin__MessageType *
hte_schema_message(const struct hte_schema *schema, const char *name)
{
    return hti_described(schema->description, name);
}

const Hardtack__Hub__Note *hte_schema_note(const struct hte_schema *schema,
                                           const Hardtack__Admin__Field *field)
{
    size_t at = 0, count = schema->notes != NULL ? schema->notes->n_fields : 0;

    for (size_t i = 0; i < schema->description->n_messages; i++) {
        const Hardtack__Admin__MessageType *type =
            schema->description->messages[i];

        for (size_t k = 0; k < type->n_fields && at < count; k++, at++) {
            if (type->fields[k] == field) {
                return schema->notes->fields[at];
            }
        }
    }
    return NULL;
}

bool hte_schema_equals(const struct hte_schema *a, const struct hte_schema *b)
{
    return a != NULL && b != NULL && hti_bytes_equal(a->packed, b->packed);
}

bool hte_schema_resembles(const struct hte_schema *a,
                          const struct hte_schema *b)
{
    return a != NULL && b != NULL && hti_bytes_equal(a->plain, b->plain) &&
           (a->notes == NULL || b->notes == NULL || a->traits == b->traits);
}

/* If the last field of a serialized message has this number, removes the field
 * and returns its value.  Otherwise returns empty bytes. */
static ht_bytes cut_last(ht_bytes *message, uint32_t number)
{
    ht_bytes rest = *message;
    struct hte_field field;

    while (hte_field_next(&rest, &field)) {
        if (field.number == number && rest.len == 0) {
            message->len -= field.whole.len;
            return field.value;
        }
    }
    return (ht_bytes){};
}

static bool has_message(const struct hte_schema *schema, const char *name)
{
    return name[0] == '\0' || hte_schema_message(schema, name) != NULL;
}

/* Parses a serialized schema into `schema`.  Returns false if the schema is
 * invalid or if out of memory. */
static bool parse_schema(struct hte_schema *schema, ht_bytes packed)
{
    ProtobufCAllocator *allocator = hti_arena_allocator(schema->memory);
    const Hardtack__Hub__Form *is =
        hardtack__hub__form__unpack(allocator, packed.len, packed.data);

    if (is == NULL) {
        return false;
    }
    schema->packed = (ht_bytes){
        hti_arena_copy(schema->memory, packed.len > 0 ? packed.data : "",
                       packed.len),
        packed.len};
    schema->plain = (ht_bytes){schema->packed.data,
                               schema->packed.data != NULL ? packed.len : 0};
    (void)cut_last(&schema->plain, NOTES_FIELD);
    schema->notes = is->notes;
    schema->traits = is->notes != NULL;
    for (size_t i = 0; is->notes != NULL && i < is->notes->n_fields; i++) {
        uint8_t bits = (uint8_t)(is->notes->fields[i]->traits &
                                 (HTI_TRAIT_NULLABLE | HTI_TRAIT_SET));

        schema->traits = hti_hash_stable(&bits, 1, schema->traits);
    }
    schema->types = (ht_bytes){is->types.data, is->types.len};
    schema->description = hardtack__admin__description__unpack(
        allocator, is->types.len, is->types.data);
    schema->state = is->state;
    schema->old = is->old;
    schema->version = is->version;
    schema->migrates_to = is->migrates_to;
    return schema->packed.data != NULL && schema->description != NULL &&
           has_message(schema, schema->state) &&
           has_message(schema, schema->old) &&
           schema->migrates_to <= schema->version;
}

struct hte_schema *hte_schema_unpack(ht_bytes packed)
{
    struct hti_arena *memory =
        packed.len <= HTE_SCHEMA_BYTES_MAX ? hti_arena_new(MEMORY_MAX) : NULL;
    struct hte_schema *schema =
        memory != NULL ? hti_arena_alloc(memory, sizeof(*schema)) : NULL;

    if (schema != NULL) {
        schema->memory = memory;
    }
    if (schema == NULL || !parse_schema(schema, packed)) {
        hti_arena_free(memory);
        return NULL;
    }
    return schema;
}

void hte_schema_free(struct hte_schema *schema)
{
    if (schema != NULL) {
        hti_arena_free(schema->memory);
    }
}

static void put_field(struct hti_bytes *out, uint32_t number, ht_bytes value)
{
    uint32_t key = HTI_PB_KEY(number, HTI_PB_LEN);
    uint8_t *at = hti_bytes_add(out, hti_pb_bytes_size(key, value.len));

    if (at != NULL) {
        (void)hti_pb_put_bytes(at, key, value);
    }
}

void hte_schema_attach(struct hti_bytes *description,
                       const struct hte_schema *schema,
                       bool has_history)
{
    struct hti_bytes value = {};

    hti_bytes_put(&value, schema->packed.data, schema->packed.len);
    if (has_history) {
        put_field(&value, HISTORY_FIELD, hti_bytes_of("1"));
    }
    put_field(description, ATTACHED_FIELD, (ht_bytes){value.data, value.len});
    description->failed |= value.failed;
    hti_bytes_fini(&value);
}

bool hte_schema_detach_history(ht_bytes *packed)
{
    return cut_last(packed, HISTORY_FIELD).len > 0;
}

ht_bytes hte_schema_detach(ht_bytes *description)
{
    return cut_last(description, ATTACHED_FIELD);
}

bool hte_described_service(const ht_entity_type *type,
                           const ProtobufCService **ret_service)
{
    const ProtobufCService *own = type->actor.behavior->service;

    *ret_service = own != NULL && type->streams != 0
                       ? ht_service_of_entity_streams(own)
                       : own;
    return own == NULL || *ret_service != NULL;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* descriptor.c - encodes the files of a schema as FileDescriptorProto messages.
 * The enums below give the field numbers from protobuf's descriptor.proto. */
#include <stdio.h>

#include "addons/gateway/codec/message.h"
#include "addons/gateway/grpc/own_services.h"
#include "addons/gateway/grpc/reflection/schema.h"
#include "addons/gateway/grpc/rpc.h"
#include "typed/json/json_pb.h"

#define TYPE(name) HARDTACK__ADMIN__TYPE__##name

enum { NAME = 1 }; /* `name` is field 1 in every descriptor message */
enum {
    FILE_PACKAGE = 2,
    FILE_DEPENDENCY = 3,
    FILE_MESSAGE = 4,
    FILE_ENUM = 5,
    FILE_SERVICE = 6,
    FILE_SYNTAX = 12,
};
enum {
    MESSAGE_FIELD = 2,
    MESSAGE_NESTED = 3,
    MESSAGE_ENUM = 4,
    MESSAGE_OPTIONS = 7,
    MESSAGE_ONEOF = 8,
};
enum {
    FIELD_NUMBER = 3,
    FIELD_LABEL = 4,
    FIELD_TYPE = 5,
    FIELD_TYPE_NAME = 6,
    FIELD_OPTIONS = 8,
    FIELD_ONEOF = 9,
    FIELD_JSON_NAME = 10,
};
enum { LABEL_OPTIONAL = 1, LABEL_REQUIRED = 2, LABEL_REPEATED = 3 };
enum { ENUM_VALUE = 2, ENUM_OPTIONS = 3, VALUE_NUMBER = 2 };
enum { SERVICE_METHOD = 2 };
enum {
    METHOD_INPUT = 2,
    METHOD_OUTPUT = 3,
    METHOD_CLIENT_STREAMING = 5,
    METHOD_SERVER_STREAMING = 6,
};
enum { OPTION_PACKED = 2, OPTION_ALLOW_ALIAS = 2, OPTION_MAP_ENTRY = 7 };

/* Maps our field types to the values of FieldDescriptorProto.Type. */
static const uint8_t types[] = {
    [TYPE(DOUBLE)] = 1,   [TYPE(FLOAT)] = 2,     [TYPE(INT64)] = 3,
    [TYPE(UINT64)] = 4,   [TYPE(INT32)] = 5,     [TYPE(FIXED64)] = 6,
    [TYPE(FIXED32)] = 7,  [TYPE(BOOL)] = 8,      [TYPE(STRING)] = 9,
    [TYPE(MESSAGE)] = 11, [TYPE(BYTES)] = 12,    [TYPE(UINT32)] = 13,
    [TYPE(ENUM)] = 14,    [TYPE(SFIXED32)] = 15, [TYPE(SFIXED64)] = 16,
    [TYPE(SINT32)] = 17,  [TYPE(SINT64)] = 18,
};

/* ---- helpers ------------------------------------------------------------- */

static const char *short_name(const struct gw_symbol *symbol)
{
    const char *dot = strrchr(symbol->name, '.');

    return dot != NULL ? dot + 1 : symbol->name;
}

/* Appends a type name with a leading dot, which marks it as fully qualified. */
static void
put_type_name(struct hti_bytes *out, uint32_t number, const char *name)
{
    struct hti_bytes text = {};

    hti_bytes_put(&text, ".", 1);
    hti_bytes_put(&text, name, strlen(name));
    gw_pb_put_message(out, number, &text);
}

static void
put_option(struct hti_bytes *out, uint32_t number, uint32_t option, bool value)
{
    struct hti_bytes options = {};

    gw_pb_put_number(&options, option, value);
    gw_pb_put_message(out, number, &options);
}

/* Converts a field name to its camelCase JSON name, as protoc does. */
static const char *camel_case(const char *name, char text[GW_NAME_MAX + 1])
{
    bool capital = false;
    size_t len = 0;

    for (; *name != '\0' && len < GW_NAME_MAX; name++) {
        if (*name != '_') {
            text[len++] = capital && *name >= 'a' && *name <= 'z'
                              ? (char)(*name - 'a' + 'A')
                              : *name;
        }
        capital = *name == '_';
    }
    text[len] = '\0';
    return text;
}

/* ---- enums --------------------------------------------------------------- */

static void put_value(struct hti_bytes *out,
                      const Hardtack__Admin__EnumValue *value)
{
    struct hti_bytes inner = {};

    gw_pb_put_text(&inner, NAME, value->name);
    gw_pb_put_number(&inner, VALUE_NUMBER, value->number);
    gw_pb_put_message(out, ENUM_VALUE, &inner);
}

static struct hti_bytes enum_of(const struct gw_symbol *symbol)
{
    const Hardtack__Admin__EnumType *type = symbol->enumeration;
    struct hti_bytes out = {};
    bool has_alias = false;

    gw_pb_put_text(&out, NAME, short_name(symbol));
    /* Write the value 0 first, because the first value of an enum is its
     * default. */
    for (size_t i = 0; i < type->n_values; i++) {
        if (type->values[i]->number == 0) {
            put_value(&out, type->values[i]);
        }
    }
    for (size_t i = 0; i < type->n_values; i++) {
        if (type->values[i]->number != 0) {
            put_value(&out, type->values[i]);
        }
        /* A description lists the values in ascending order, followed by any
         * aliases.  A number that does not increase is therefore an alias. */
        has_alias |=
            i > 0 && type->values[i]->number <= type->values[i - 1]->number;
    }
    if (has_alias) {
        put_option(&out, ENUM_OPTIONS, OPTION_ALLOW_ALIAS, true);
    }
    return out;
}

/* ---- messages ------------------------------------------------------------ */

/* Appends a FieldDescriptorProto.  `oneof` is the index of the oneof that
 * contains the field, or -1 if there is none. */
static void put_field(struct hti_bytes *out,
                      const Hardtack__Admin__Field *field,
                      int oneof,
                      bool proto2)
{
    bool can_pack = field->repeated && field->type != TYPE(STRING) &&
                    field->type != TYPE(BYTES) && field->type != TYPE(MESSAGE);
    struct hti_bytes inner = {};
    char text[GW_NAME_MAX + 1];

    gw_pb_put_text(&inner, NAME, field->name);
    gw_pb_put_number(&inner, FIELD_NUMBER, field->number);
    gw_pb_put_number(&inner, FIELD_LABEL,
                     field->repeated   ? LABEL_REPEATED
                     : field->required ? LABEL_REQUIRED
                                       : LABEL_OPTIONAL);
    if ((size_t)field->type < sizeof(types)) {
        gw_pb_put_number(&inner, FIELD_TYPE, types[field->type]);
    }
    if (field->type_name[0] != '\0') {
        put_type_name(&inner, FIELD_TYPE_NAME, field->type_name);
    }
    /* Write the `packed` option only if it differs from the default, which is
     * unpacked in proto2 and packed in proto3. */
    if (can_pack && field->packed == proto2) {
        put_option(&inner, FIELD_OPTIONS, OPTION_PACKED, field->packed);
    }
    if (oneof >= 0) {
        gw_pb_put_number(&inner, FIELD_ONEOF, oneof);
    }
    gw_pb_put_text(&inner, FIELD_JSON_NAME, camel_case(field->name, text));
    gw_pb_put_message(out, MESSAGE_FIELD, &inner);
}

static bool begins_oneof(const Hardtack__Admin__MessageType *type, size_t at)
{
    bool begins = type->fields[at]->oneof != 0;

    for (size_t i = 0; begins && i < at; i++) {
        begins = type->fields[i]->oneof != type->fields[at]->oneof;
    }
    return begins;
}

/* Appends a oneof and all of its fields, starting with the field at index
 * `first`.  Descriptions do not record the names of oneofs, so we make one up;
 * it appears neither on the wire nor in JSON.  The exception is
 * google.protobuf.Value, where libraries depend on the real name. */
static void put_oneof(struct hti_bytes *out,
                      const struct gw_symbol *symbol,
                      size_t first,
                      int index)
{
    const Hardtack__Admin__MessageType *type = symbol->message;
    struct hti_bytes inner = {};
    char name[32] = "kind";

    if (strcmp(symbol->name, "google.protobuf.Value") != 0) {
        snprintf(name, sizeof(name), "unnamed_oneof_%d", index + 1);
    }
    gw_pb_put_text(&inner, NAME, name);
    gw_pb_put_message(out, MESSAGE_ONEOF, &inner);
    /* The fields of a oneof must be listed consecutively. */
    for (size_t i = first; i < type->n_fields; i++) {
        if (type->fields[i]->oneof == type->fields[first]->oneof) {
            put_field(out, type->fields[i], index, symbol->top->file->proto2);
        }
    }
}

static bool is_map_entry(const struct gw_symbol *symbol)
{
    const Hardtack__Admin__MessageType *entry = symbol->message;
    const Hardtack__Admin__MessageType *outer =
        symbol->parent != NULL ? symbol->parent->message : NULL;

    for (size_t i = 0; outer != NULL && entry != NULL && i < outer->n_fields;
         i++) {
        if (hti_json_pb_is_map(outer, outer->fields[i], entry)) {
            return true;
        }
    }
    return false;
}

/* Encodes a message and its nested types as a DescriptorProto.  Each level of
 * nesting makes the name longer, so the limit on name length bounds the
 * recursion. */
static struct hti_bytes message_of(const struct gw_symbol *symbol)
{
    const Hardtack__Admin__MessageType *type = symbol->message;
    const struct gw_symbol *nested;
    struct hti_bytes out = {};
    int oneofs = 0;

    gw_pb_put_text(&out, NAME, short_name(symbol));
    for (size_t i = 0; type != NULL && i < type->n_fields; i++) {
        if (type->fields[i]->oneof == 0) {
            put_field(&out, type->fields[i], -1, symbol->top->file->proto2);
        } else if (begins_oneof(type, i)) {
            put_oneof(&out, symbol, i, oneofs++);
        }
    }
    SLIST_FOREACH (nested, &symbol->nested, sibling) {
        bool is_enum = nested->enumeration != NULL;
        struct hti_bytes inner = is_enum ? enum_of(nested) : message_of(nested);

        gw_pb_put_message(&out, is_enum ? MESSAGE_ENUM : MESSAGE_NESTED,
                          &inner);
    }
    if (is_map_entry(symbol)) {
        put_option(&out, MESSAGE_OPTIONS, OPTION_MAP_ENTRY, true);
    }
    return out;
}

/* ---- services and files -------------------------------------------------- */

static struct hti_bytes service_of(const struct gw_symbol *symbol)
{
    struct hti_bytes out = {};

    gw_pb_put_text(&out, NAME, short_name(symbol));
    for (size_t i = 0; i < symbol->methods_count; i++) {
        const Hardtack__Admin__Method *method = symbol->methods[i];
        const struct gw_rpc_handler *own =
            gw_own_handler(symbol->name, method->name);
        struct hti_bytes inner = {};

        gw_pb_put_text(&inner, NAME, method->name);
        put_type_name(&inner, METHOD_INPUT, method->input);
        put_type_name(&inner, METHOD_OUTPUT, method->output);
        if (own != NULL && own->takes_stream) {
            gw_pb_put_number(&inner, METHOD_CLIENT_STREAMING, true);
        }
        if (method->streams) {
            gw_pb_put_number(&inner, METHOD_SERVER_STREAMING, true);
        }
        gw_pb_put_message(&out, SERVICE_METHOD, &inner);
    }
    return out;
}

static struct hti_bytes file_of(const struct gw_proto_file *file)
{
    const struct gw_symbol *symbol;
    struct hti_bytes out = {}, inner;

    gw_pb_put_text(&out, NAME, file->name);
    if (file->package[0] != '\0') {
        gw_pb_put_text(&out, FILE_PACKAGE, file->package);
    }
    for (size_t i = 0; i < file->imports_count; i++) {
        gw_pb_put_text(&out, FILE_DEPENDENCY, file->imports[i]->name);
    }
    SLIST_FOREACH (symbol, &file->symbols, sibling) {
        if (symbol->methods_count > 0) {
            inner = service_of(symbol);
            gw_pb_put_message(&out, FILE_SERVICE, &inner);
        } else if (symbol->enumeration != NULL) {
            inner = enum_of(symbol);
            gw_pb_put_message(&out, FILE_ENUM, &inner);
        } else {
            inner = message_of(symbol);
            gw_pb_put_message(&out, FILE_MESSAGE, &inner);
        }
    }
    if (!file->proto2) {
        gw_pb_put_text(&out, FILE_SYNTAX, "proto3");
    }
    return out;
}

/* Appends `file` and, recursively, any of its imports that have not been
 * written yet.  The recursion depth is bounded by the number of levels (see
 * raise_levels() in schema.c) plus the number of well-known files. */
static void
put_files(struct gw_proto_file *file, uint32_t number, struct hti_bytes *out)
{
    struct hti_bytes inner = file_of(file);

    file->listed = true;
    gw_pb_put_message(out, number, &inner);
    for (size_t i = 0; i < file->imports_count; i++) {
        if (!file->imports[i]->listed) {
            put_files(file->imports[i], number, out);
        }
    }
}

void gw_schema_write(const struct gw_schema *schema,
                     struct gw_proto_file *file,
                     uint32_t number,
                     struct hti_bytes *out)
{
    for (struct gw_proto_file *f = schema->files; f != NULL; f = f->hh.next) {
        f->listed = false;
    }
    put_files(file, number, out);
}

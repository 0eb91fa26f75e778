/* SPDX-License-Identifier: Apache-2.0 */
/* field.h - says whether a field of a protobuf-c message is a map.  All
 * functions are inline, so that add-ons can include this file, and any thread
 * may call them.
 *
 * protobuf-c does not record which fields are maps.  It describes the field
 * "by_name" of the message M as protoc declares it: as a repeated field of the
 * message M.ByNameEntry, whose two fields are key and value.  So a map is
 * recognised by these names.  The Python package has the same rule in
 * described.py. */
#ifndef HTI_TYPED_FIELD_H
#define HTI_TYPED_FIELD_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <string.h>

#include "proto/member.h"

/* Returns whether `type` is the full name that protoc gives to the entries of a
 * map with the name `field` in the message with the full name `message`. */
static inline bool
hti_is_map_entry_name(const char *message, const char *field, const char *type)
{
    size_t len = strlen(message);
    bool capital = true;

    if (strncmp(type, message, len) != 0 || type[len] != '.') {
        return false;
    }
    for (type += len + 1; *field != '\0'; field++) {
        bool lower = *field >= 'a' && *field <= 'z';

        if (*field != '_' &&
            *type++ != (capital && lower ? *field - 'a' + 'A' : *field)) {
            return false;
        }
        capital = *field == '_';
    }
    return strcmp(type, "Entry") == 0;
}

/* A map's key is an integer, a bool or a string. */
static inline bool hti_is_map_key_type(ProtobufCType type)
{
    return type < PROTOBUF_C_TYPE_FLOAT || type == PROTOBUF_C_TYPE_BOOL ||
           type == PROTOBUF_C_TYPE_STRING;
}

static inline bool hti_field_is_in_entry(const ProtobufCFieldDescriptor *field,
                                         const char *name,
                                         uint32_t number)
{
    return strcmp(field->name, name) == 0 && field->id == number &&
           field->label != PROTOBUF_C_LABEL_REPEATED &&
           field->label != PROTOBUF_C_LABEL_REQUIRED &&
           !hti_field_is_in_oneof(field);
}

/* Returns whether the field was declared as map<K, V>.  Code that was generated
 * for size has no names, and so no maps. */
static inline bool hti_field_is_map(const ProtobufCMessageDescriptor *message,
                                    const ProtobufCFieldDescriptor *field)
{
    const ProtobufCMessageDescriptor *entry = field->descriptor;

    return field->label == PROTOBUF_C_LABEL_REPEATED &&
           field->type == PROTOBUF_C_TYPE_MESSAGE && entry->n_fields == 2 &&
           message->name != NULL && entry->name != NULL &&
           hti_is_map_entry_name(message->name, field->name, entry->name) &&
           hti_field_is_in_entry(&entry->fields[0], "key", 1) &&
           hti_field_is_in_entry(&entry->fields[1], "value", 2) &&
           hti_is_map_key_type(entry->fields[0].type);
}

#endif /* HTI_TYPED_FIELD_H */

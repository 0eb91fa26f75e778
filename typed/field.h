/* SPDX-License-Identifier: Apache-2.0 */
/* field.h - determines whether a field of a protobuf-c message is a map.  The
 * functions are all inline so that add-ons can use them, and may be called from
 * any thread.
 *
 * protobuf-c does not record which fields are maps.  It sees a map as protoc
 * expands it: the map "by_name" in message M becomes a repeated field of type
 * M.ByNameEntry, which has the two fields "key" and "value".  We therefore
 * recognize maps by these names.  The Python package applies the same rule in
 * described.py. */
#ifndef HTI_TYPED_FIELD_H
#define HTI_TYPED_FIELD_H

#include <protobuf-c/protobuf-c.h>
#include <string.h>

#include "proto/member.h"

/* Returns whether `type` is the name that protoc would give to the entry type
 * of a map called `field` in `message`.  Both `type` and `message` are fully
 * qualified names. */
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

/* Returns whether `type` is allowed as a map key: an integer, bool or
 * string. */
static inline bool hti_is_map_key_type(ProtobufCType type)
{
    return type < PROTOBUF_C_TYPE_FLOAT || type == PROTOBUF_C_TYPE_BOOL ||
           type == PROTOBUF_C_TYPE_STRING;
}

/* Returns whether `field` could be the key or value of a map entry.  It must
 * have the given name and number, and must not be repeated, required or in a
 * oneof. */
static inline bool hti_field_is_in_entry(const ProtobufCFieldDescriptor *field,
                                         const char *name,
                                         uint32_t number)
{
    return strcmp(field->name, name) == 0 && field->id == number &&
           field->label != PROTOBUF_C_LABEL_REPEATED &&
           field->label != PROTOBUF_C_LABEL_REQUIRED &&
           !hti_field_is_in_oneof(field);
}

/* Returns whether the field was declared as map<K, V>.  Always returns false
 * for code generated with optimize_for = CODE_SIZE, which has no names to go
 * by. */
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

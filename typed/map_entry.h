/* SPDX-License-Identifier: Apache-2.0 */
/* map_entry.h - recognises the map fields of a protobuf message.
 *
 * protobuf-c does not record which fields are maps.  It describes the field
 * "by_name" of the message M as protoc declares it: as a repeated field of the
 * message M.ByNameEntry, whose two fields are key and value.  So a map is
 * recognised by these names. */
#ifndef HTI_TYPED_MAP_ENTRY_H
#define HTI_TYPED_MAP_ENTRY_H

#include <stdbool.h>
#include <string.h>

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

#endif /* HTI_TYPED_MAP_ENTRY_H */

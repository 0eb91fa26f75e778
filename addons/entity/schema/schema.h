/* SPDX-License-Identifier: Apache-2.0 */
/* schema.h - the *schema* of an entity type, which describes the type's state,
 * methods, version and migration in one release of a program.  The stored
 * format calls it a Form (schema.proto).
 *
 * A schema is plain data, so a subprocess can send it to its parent, and a host
 * can store it.  It describes its message types in the format that typed/json
 * uses for conversions.  Its *notes* add what that description lacks: a hash of
 * each field's default value, and traits such as being a set or allowing None.
 *
 * Schemas are immutable, and these functions may be called from any thread. */
#ifndef HTE_ENTITY_SCHEMA_SCHEMA_H
#define HTE_ENTITY_SCHEMA_SCHEMA_H

#include <hardtack/entity.h>
#include <string.h>

#include "addons/entity/schema.pb-c.h"
#include "addons/entity/schema/stamp.h"
#include "proto/admin/admin.pb-c.h"

#define HTE_SCHEMA_BYTES_MAX ((size_t)512 * 1024)

/* A schema describes a type's tables as a message with this name.  The message
 * has one field per table, whose type is that of the stored rows.  This needs
 * no new field in the schema, and earlier releases see only some unused
 * messages.
 *
 * For C, schema.c builds the message from ht_entity_type.tables.  Python
 * builds its own, and passes it in `reserved1` of the state's descriptor.
 * Python also adds a field named "key" to each row type, which gives the type
 * of the keys and is never stored.  rows.py duplicates both constants. */
#define HTE_TABLES          "hardtack.Tables"
#define HTE_TABLE_KEY_FIELD 2

/* Returns the name of a row's table, which is the part of its key before the
 * first slash, or "" if there is no slash.  If the key starts with a slash,
 * returns the invalid name "/", so that the row does not end up in the table
 * "". */
static inline ht_bytes hte_table_of(const char *key)
{
    const char *slash = strchr(key, '/');

    return (ht_bytes){key, slash == NULL  ? 0
                           : slash == key ? 1
                                          : (size_t)(slash - key)};
}

/* Returns the tables that a type declares, or NULL. */
static inline const ht_entity_table *hte_tables_of(const ht_entity_type *type)
{
    return type->tables;
}

struct hte_schema {
    struct hti_arena *memory;
    ht_bytes packed; /* the whole schema, serialized as a hardtack.hub.Form */
    ht_bytes plain;  /* the prefix of `packed` that excludes the notes */
    const Hardtack__Hub__Notes *notes; /* NULL if made by release 0.4.0 */
    /* A hash that covers two traits of every field: whether it is a set, and
     * whether it may be None.  It is 0 if there are no notes. */
    uint64_t traits;
    ht_bytes types; /* `description`, serialized */
    const Hardtack__Admin__Description *description;
    /* The name of the state's message type, or "" if the type has no state. */
    const char *state;
    /* The name of the migration's input message type, or "". */
    const char *old;
    uint32_t version;
    uint32_t migrates_to; /* the migration's target version, or 0 if none */
};

/* These two functions create a schema from a type or from its serialized bytes.
 * Both return NULL if out of memory.  hte_schema_new() also returns NULL if the
 * type is too large to describe or its generated code omits names, and
 * hte_schema_unpack() if the bytes are not a valid schema. */
struct hte_schema *hte_schema_new(const ht_entity_type *type);
struct hte_schema *hte_schema_unpack(ht_bytes packed);
void hte_schema_free(struct hte_schema *schema); /* does nothing for NULL */

/* Returns the message type with this name, or NULL. */
const Hardtack__Admin__MessageType *
hte_schema_message(const struct hte_schema *schema, const char *name);

/* Returns the note (traits and hash of the default) for one of the schema's
 * fields, or NULL if there is none. */
const Hardtack__Hub__Note *hte_schema_note(const struct hte_schema *schema,
                                           const Hardtack__Admin__Field *field);

/* These two functions compare schemas, and return false if either is NULL.
 * hte_schema_equals() requires an exact match.  hte_schema_resembles() ignores
 * default values, and compares traits only if both schemas have notes. */
bool hte_schema_equals(const struct hte_schema *a, const struct hte_schema *b);
bool hte_schema_resembles(const struct hte_schema *a,
                          const struct hte_schema *b);

/* Returns whether a stored state must be migrated before it matches the schema.
 * `schema` may be NULL. */
static inline bool hte_schema_must_migrate(const struct hte_schema *schema,
                                           ht_bytes state)
{
    return schema != NULL && hte_stamp_is_below(state, schema->migrates_to);
}

/* A subprocess sends its schema as an extra field in its service's description.
 * hte_schema_attach() appends the field.  hte_schema_detach() removes it from
 * *description and returns the serialized schema, which is empty if there is
 * none.
 *
 * The schema in turn ends with an extra field if the subprocess's storage can
 * keep the history of schemas.  An older parent would reject that field
 * anywhere else in an offer.  hte_schema_detach_history() removes it, and
 * returns whether it was there. */
void hte_schema_attach(struct hti_bytes *description,
                       const struct hte_schema *schema,
                       bool has_history);
ht_bytes hte_schema_detach(ht_bytes *description);
bool hte_schema_detach_history(ht_bytes *packed);

/* Sets *ret_service to the service that describes the type to gateways and
 * tools, or to NULL if the type has none.  Returns false if out of memory. */
bool hte_described_service(const ht_entity_type *type,
                           const ProtobufCService **ret_service);

#endif /* HTE_ENTITY_SCHEMA_SCHEMA_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* value.h - judges how a single field or enum value will be read after its type
 * has changed, without regard to the enclosing message.
 *
 * These functions may be called from any thread. */
#ifndef HTE_ENTITY_SCHEMA_VALUE_H
#define HTE_ENTITY_SCHEMA_VALUE_H

#include "addons/entity/schema/compare.h"

#define HTE_TYPE_BYTES 96
#define TYPE(name)     HARDTACK__ADMIN__TYPE__##name

typedef Hardtack__Admin__Field Field;
typedef Hardtack__Admin__MessageType Message;
typedef Hardtack__Admin__EnumType Enum;

/* Returns the verdict on changing a field's type from `was` to `next`.  Does
 * not look inside message or enum types. */
enum hte_verdict hte_judge_types(const Field *was, const Field *next);
/* Returns whether a stored value reads the same after a change of type whose
 * verdict is HTE_WARNED.  A list that becomes a single value is not examined,
 * and counts as different. */
bool hte_reads_alike(const Field *was,
                     const Field *next,
                     const struct hte_field *stored);
/* Returns whether the field could have been encoded with this wire type. */
bool hte_may_have_written(const Field *field, uint32_t wire);
/* Formats the field's type for use in a warning or refusal, and returns
 * `text`. */
const char *hte_type_text(const Field *field, char text[HTE_TYPE_BYTES]);

/* Returns whether any two items of the repeated field `list` have identical
 * bytes in the serialized message.  If by_key is set, the items are messages,
 * and only their field 1 is compared.  Also returns true if out of memory. */
bool hte_has_duplicates(const Field *list, ht_bytes packed, bool by_key);

/* A field's enum type in each of the three schemas of a struct hte_change.  Any
 * of them may be NULL. */
struct hte_enums {
    const Enum *was, *now, *next;
};
/* What a schema change does to one enum number.  HTE_CONFUSED means that its
 * name has moved to another number, or that it now stands for a different value
 * than before. */
enum hte_fate { HTE_SAME, HTE_RENAMED, HTE_REMOVED, HTE_CONFUSED };

/* Returns the field's enum type, or NULL if `field` is NULL or is not an
 * enum. */
const Enum *hte_enum_of(const struct hte_schema *schema, const Field *field);
/* Returns the first name that the enum gives this number, or NULL.  `type` may
 * be NULL. */
const char *hte_enum_name(const Enum *type, int32_t number);
enum hte_fate hte_enum_fate(const struct hte_enums *enums, int32_t number);

#endif /* HTE_ENTITY_SCHEMA_VALUE_H */

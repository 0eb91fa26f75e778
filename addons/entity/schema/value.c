/* SPDX-License-Identifier: Apache-2.0 */
/* value.c - judges changes to a single field's type, and changes to enums. */
#include "addons/entity/schema/value.h"

#include <stdlib.h>
#include <string.h>

#include "base/text/utf8.h"
#include "proto/pb.h"

/* ---- types --------------------------------------------------------------- */

/* Groups the field types that share an encoding. */
enum family { NONE, VARINT, ZIGZAG, FIXED32, FIXED64, FLOAT, DOUBLE, SIZED };

static const struct kind {
    const char *name;
    enum family family;
    int bits; /* the width of an integer type, or 0 */
    bool is_signed;
} kinds[] = {
    [TYPE(INT32)] = {"int32", VARINT, 32, true},
    [TYPE(SINT32)] = {"sint32", ZIGZAG, 32, true},
    [TYPE(SFIXED32)] = {"sfixed32", FIXED32, 32, true},
    [TYPE(INT64)] = {"int64", VARINT, 64, true},
    [TYPE(SINT64)] = {"sint64", ZIGZAG, 64, true},
    [TYPE(SFIXED64)] = {"sfixed64", FIXED64, 64, true},
    [TYPE(UINT32)] = {"uint32", VARINT, 32, false},
    [TYPE(FIXED32)] = {"fixed32", FIXED32, 32, false},
    [TYPE(UINT64)] = {"uint64", VARINT, 64, false},
    [TYPE(FIXED64)] = {"fixed64", FIXED64, 64, false},
    [TYPE(FLOAT)] = {"float", FLOAT, 0, false},
    [TYPE(DOUBLE)] = {"double", DOUBLE, 0, false},
    [TYPE(BOOL)] = {"bool", VARINT, 0, false},
    [TYPE(ENUM)] = {"enum", VARINT, 0, false},
    [TYPE(STRING)] = {"string", SIZED, 0, false},
    [TYPE(BYTES)] = {"bytes", SIZED, 0, false},
    [TYPE(MESSAGE)] = {"message", SIZED, 0, false},
};

static const struct kind *kind_of(const Field *field)
{
    static const struct kind unknown = {"unknown", NONE, 0, false};
    size_t type = (size_t)field->type;

    return type > 0 && type <= TYPE(MESSAGE) ? &kinds[type] : &unknown;
}

static uint32_t wire_of(const Field *field)
{
    static const uint32_t wires[] = {
        [FIXED32] = 5, [FLOAT] = 5, [FIXED64] = 1, [DOUBLE] = 1, [SIZED] = 2};

    return wires[kind_of(field)->family];
}

bool hte_may_have_written(const Field *field, uint32_t wire)
{
    return wire == wire_of(field) || (field->repeated && wire == HTI_PB_LEN);
}

/* Returns the name of the Python type that a scalar field holds, such as
 * "Decimal", or "" if there is none. */
static const char *meaning_of(const Field *field)
{
    return field->type == TYPE(MESSAGE) || field->type == TYPE(ENUM)
               ? ""
               : field->type_name;
}

/* Returns the verdict on reading one value of type `was` as type `next`,
 * ignoring whether the fields are repeated. */
static enum hte_verdict judge_value(const Field *was, const Field *next)
{
    const struct kind *a = kind_of(was), *b = kind_of(next);

    if (a->family != b->family) {
        return HTE_MISREAD;
    }
    if (strcmp(meaning_of(was), meaning_of(next)) != 0) {
        return meaning_of(next)[0] == '\0' && next->type != TYPE(MESSAGE)
                   ? HTE_WARNED
                   : HTE_MISREAD;
    }
    if (a == b || (was->type == TYPE(STRING) && next->type == TYPE(BYTES))) {
        return HTE_SILENT;
    }
    if (a->family == SIZED) {
        return was->type == TYPE(BYTES) || next->type == TYPE(BYTES)
                   ? HTE_WARNED
                   : HTE_MISREAD;
    }
    return a->bits == 32 && b->bits == 64 && (b->is_signed || !a->is_signed)
               ? HTE_SILENT
               : HTE_WARNED;
}

const char *hte_type_text(const Field *field, char text[HTE_TYPE_BYTES])
{
    (void)hti_utf8_format(
        text, HTE_TYPE_BYTES, "%s%s", field->repeated ? "a list of " : "",
        field->type_name[0] != '\0' ? field->type_name : kind_of(field)->name);
    return text;
}

enum hte_verdict hte_judge_types(const Field *was, const Field *next)
{
    enum hte_verdict verdict = judge_value(was, next);

    if (was->repeated && !next->repeated && verdict != HTE_MISREAD) {
        return kind_of(was)->family == SIZED ? HTE_WARNED : HTE_MISREAD;
    }
    return verdict;
}

/* Returns the largest value of an integer, enum or bool type. */
static uint64_t max_of(const Field *field)
{
    const struct kind *kind = kind_of(field);

    if (kind->bits == 0) {
        return field->type == TYPE(BOOL) ? 1 : INT32_MAX;
    }
    return UINT64_MAX >> (64 - kind->bits + kind->is_signed);
}

/* Consumes one number of type `was` from `in`, and returns whether type `next`
 * has the same value for it. */
static bool
number_fits(const Field *was, const Field *next, struct hti_pb_in *in)
{
    const struct kind *a = kind_of(was), *b = kind_of(next);
    const uint8_t *at = in->p;
    uint64_t value = 0;

    if (wire_of(was) == HTI_PB_VARINT) {
        if (!hti_pb_varint(in, &value)) {
            return false;
        }
    } else if (hti_pb_skip(in, HTI_PB_KEY(was->number, wire_of(was)), 0)) {
        value = hti_get_le(at, (size_t)(in->p - at));
    } else {
        return false;
    }
    /* If both types are signed, map a negative value to the positive one that
     * needs as many bits. */
    if (a->family == ZIGZAG) {
        value >>= 1;
    } else if ((a->is_signed || was->type == TYPE(ENUM)) &&
               (b->is_signed || next->type == TYPE(ENUM)) &&
               a->family == VARINT && value > INT64_MAX) {
        value = ~value;
    }
    return value <= max_of(was) && value <= max_of(next);
}

/* Returns whether these bytes can be read whole as type `next`.  C would cut a
 * string at a NUL.  Of a message, we check only the top-level framing. */
static bool bytes_fit(const Field *next, ht_bytes value)
{
    struct hte_field field;

    if (next->type == TYPE(STRING)) {
        return value.len == 0 || (hti_utf8_valid(value.data, value.len) &&
                                  memchr(value.data, 0, value.len) == NULL);
    }
    while (next->type == TYPE(MESSAGE) && value.len > 0) {
        if (!hte_field_next(&value, &field)) {
            return false;
        }
    }
    return true;
}

bool hte_reads_alike(const Field *was,
                     const Field *next,
                     const struct hte_field *stored)
{
    const enum family family = kind_of(was)->family;
    const bool is_packed = stored->wire == HTI_PB_LEN;
    struct hti_pb_in in =
        hti_pb_open(is_packed ? stored->value : stored->whole);
    uint64_t key;
    bool fits;

    if (was->repeated && !next->repeated) {
        return false;
    }
    if (family == SIZED) {
        return bytes_fit(next, stored->value);
    }
    if (family == FLOAT || family == DOUBLE) {
        return true;
    }
    fits = is_packed || hti_pb_varint(&in, &key);
    while (fits && in.p != in.end) {
        fits = number_fits(was, next, &in);
    }
    return fits;
}

/* ---- lists --------------------------------------------------------------- */

/* Appends an ht_bytes to `items` for each list item in the field.  A packed
 * field may hold several numbers. */
static void
add_items(struct hti_bytes *items, const struct hte_field *field, uint32_t wire)
{
    struct hti_pb_in in = hti_pb_open(field->value);

    if (field->wire == wire) {
        hti_bytes_put(items, &field->whole, sizeof(ht_bytes));
        return;
    }
    for (const uint8_t *at = in.p;
         hti_pb_skip(&in, HTI_PB_KEY(field->number, wire), 0); at = in.p) {
        const ht_bytes item = {at, (size_t)(in.p - at)};

        hti_bytes_put(items, &item, sizeof(item));
    }
}

/* Appends an ht_bytes to `items` for the key of a map entry.  It is empty if
 * the entry omits its key. */
static void add_key(struct hti_bytes *items, ht_bytes entry)
{
    ht_bytes key = {entry.data, 0};
    struct hte_field field;

    while (hte_field_next(&entry, &field)) {
        key = field.number == 1 ? field.whole : key;
    }
    hti_bytes_put(items, &key, sizeof(key));
}

static int compare_items(const void *one, const void *other)
{
    const ht_bytes *a = one, *b = other;

    if (a->len != b->len) {
        return a->len < b->len ? -1 : 1;
    }
    return memcmp(a->data, b->data, a->len);
}

bool hte_has_duplicates(const Field *list, ht_bytes packed, bool by_key)
{
    const size_t size = sizeof(ht_bytes);
    struct hti_bytes items = {};
    struct hte_field field;
    bool found;

    while (hte_field_next(&packed, &field)) {
        if (field.number == list->number && by_key) {
            add_key(&items, field.value);
        } else if (field.number == list->number) {
            add_items(&items, &field, wire_of(list));
        }
    }
    found = items.failed;
    if (!found && items.len > 0) {
        qsort(items.data, items.len / size, size, compare_items);
    }
    for (size_t at = size; !found && at < items.len; at += size) {
        found = compare_items(items.data + at - size, items.data + at) == 0;
    }
    hti_bytes_fini(&items);
    return found;
}

/* ---- enums --------------------------------------------------------------- */

const Enum *hte_enum_of(const struct hte_schema *schema, const Field *field)
{
    for (size_t i = 0; field != NULL && field->type == TYPE(ENUM) &&
                       i < schema->description->n_enums;
         i++) {
        if (strcmp(schema->description->enums[i]->name, field->type_name) ==
            0) {
            return schema->description->enums[i];
        }
    }
    return NULL;
}

const char *hte_enum_name(const Enum *type, int32_t number)
{
    for (size_t i = 0; type != NULL && i < type->n_values; i++) {
        if (type->values[i]->number == number) {
            return type->values[i]->name;
        }
    }
    return NULL;
}

static const int32_t *number_of(const Enum *type, const char *name)
{
    for (size_t i = 0; i < type->n_values; i++) {
        /* protobuf-c never leaves an enum value's name NULL. */
        /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker) */
        if (strcmp(type->values[i]->name, name) == 0) {
            return &type->values[i]->number;
        }
    }
    return NULL;
}

/* Determines what happens to an enum number between two versions of the enum.
 * A number may have several names (aliases), and counts as unchanged if it
 * keeps any one of them. */
static enum hte_fate fate_of(const Enum *was, const Enum *next, int32_t number)
{
    const char *name = hte_enum_name(next, number);
    bool confused = name != NULL && number_of(was, name) != NULL;

    for (size_t i = 0; i < was->n_values; i++) {
        const int32_t *found = was->values[i]->number == number
                                   ? number_of(next, was->values[i]->name)
                                   : NULL;

        if (found != NULL && *found == number) {
            return HTE_SAME;
        }
        confused |= found != NULL;
    }
    return confused ? HTE_CONFUSED : name != NULL ? HTE_RENAMED : HTE_REMOVED;
}

enum hte_fate hte_enum_fate(const struct hte_enums *e, int32_t number)
{
    enum hte_fate fate;

    if (e->next == NULL || hte_enum_name(e->was, number) == NULL) {
        return HTE_SAME;
    }
    fate = fate_of(e->was, e->next, number);
    /* If an earlier release already removed the number, then giving it a new
     * name gives it a new meaning. */
    if (hte_enum_name(e->now, number) == NULL) {
        if (e->now != NULL && hte_enum_name(e->next, number) == NULL) {
            return HTE_SAME;
        }
        return fate == HTE_RENAMED ? HTE_CONFUSED : fate;
    }
    /* Report a change only if the number is the same in the old schema (`was`)
     * and the latest accepted one (`now`).  Any difference between those two
     * was already judged when `now` was accepted. */
    return fate_of(e->was, e->now, number) == HTE_SAME ? fate : HTE_SAME;
}

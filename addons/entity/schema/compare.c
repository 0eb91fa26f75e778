/* SPDX-License-Identifier: Apache-2.0 */
/* compare.c - lists the differences between the schemas of two releases of a
 * program. */
#include "addons/entity/schema/compare.h"

#include <stdarg.h>
#include <string.h>

#include "addons/entity/schema/view.h"
#include "base/text/utf8.h"
#include "typed/describe.h"

#define PAIRS_MAX 1024

struct listing {
    hte_finding_fn fn;
    void *arg;
    /* The name of the method whose request is being compared, or NULL. */
    const char *method;
    /* Leave out the changes that only restrict a field's values.  An SQL view
     * of the old schema can still read whatever the new code writes. */
    bool for_view;
    /* The message types already compared, as triples from `was`, `now` and
     * `next`.  They are remembered because a message type may contain
     * itself. */
    size_t count;
    const Message *pairs[PAIRS_MAX][3];
};

__attribute__((format(printf, 3, 4))) static void report(
    const struct listing *l, enum hte_verdict verdict, const char *format, ...)
{
    char text[HTE_FINDING_MAX];
    va_list args;

    text[0] = '\0';
    if (l->method != NULL) {
        (void)hti_utf8_format(text, HTE_TYPE_BYTES, "in the request of %s, ",
                              l->method);
    }
    va_start(args, format);
    (void)hti_utf8_format_v(text + strlen(text), sizeof(text) - strlen(text),
                            format, args);
    va_end(args);
    l->fn(l->arg, verdict, text);
}

static bool is_new_pair(struct listing *l, const struct hte_views *v)
{
    for (size_t i = 0; i < l->count; i++) {
        if (l->pairs[i][0] == v->was.message &&
            l->pairs[i][1] == v->now.message &&
            l->pairs[i][2] == v->next.message) {
            return false;
        }
    }
    if (l->count == PAIRS_MAX) {
        return false;
    }
    l->pairs[l->count][0] = v->was.message;
    l->pairs[l->count][1] = v->now.message;
    l->pairs[l->count++][2] = v->next.message;
    return true;
}

/* Reports the values of an enum field that were removed, renamed or renumbered.
 * Inserting one value shifts all the later ones, so only the first value that
 * would be misread is reported. */
static void list_values(const struct listing *l,
                        const struct hte_views *v,
                        const Field *was)
{
    const struct hte_enums enums = hte_views_enums(v, was);
    bool confused = false;

    for (size_t i = 0; enums.was != NULL && i < enums.was->n_values; i++) {
        const Hardtack__Admin__EnumValue *value = enums.was->values[i];
        enum hte_fate fate = hte_enum_fate(&enums, value->number);
        const char *name = hte_enum_name(enums.next, value->number);

        if (fate == HTE_REMOVED && !l->for_view) {
            report(l, HTE_MISREAD, "the value %s of %s%s was removed",
                   value->name, v->path, was->name);
        } else if (fate == HTE_RENAMED) {
            report(l, HTE_NOTED, "the value %s of %s%s was renamed to %s",
                   value->name, v->path, was->name, name);
        } else if (fate == HTE_CONFUSED && !confused) {
            confused = true;
            report(l, HTE_MISREAD, "the value %s of %s%s would be read as %s",
                   value->name, v->path, was->name,
                   name != NULL ? name : "a plain number");
        }
    }
}

/* Reports a field that has a new default, can no longer be None, or has changed
 * from a list to a set.  Defaults matter because they apply to every stored
 * message that lacks the field, and an empty list or None may be stored by
 * omitting the field.
 *
 * A schema without notes does not record its defaults.  The only sign that an
 * empty default has been replaced is then a new companion field whose name ends
 * in HTE_MARKER (see hte_marker_of()). */
static void list_traits(const struct listing *l,
                        const struct hte_views *v,
                        const Field *was,
                        const Field *next)
{
    const Hardtack__Hub__Note *a = hte_schema_note(v->was.schema, was),
                              *b = hte_schema_note(v->next.schema, next);
    bool differ = a != NULL && b != NULL
                      ? a->default_hash != b->default_hash &&
                            ((a->traits | b->traits) & HTI_TRAIT_VARIES) == 0
                      : hte_marker_of(v->was.message, was) == NULL &&
                            hte_marker_of(v->next.message, next) != NULL;

    if (hte_newly_lacks_none(v, was)) {
        report(l, HTE_MISREAD, "the field %s%s can no longer be None", v->path,
               was->name);
    } else if (differ && !was->required) {
        report(l, HTE_WARNED, "the default of %s%s has changed", v->path,
               was->name);
    }
    if (l->for_view) {
        return;
    }
    if (hte_newly_is_set(v, was)) {
        report(l, HTE_MISREAD, "the list %s%s has become a set", v->path,
               was->name);
    } else if (hte_newly_is_map(v, was)) {
        report(l, HTE_MISREAD, "the list %s%s has become a map", v->path,
               was->name);
    }
}

static void
list_oneof(const struct listing *l, const struct hte_views *v, const Field *was)
{
    for (size_t i = 0; i < v->next.message->n_fields; i++) {
        const Field *other = v->next.message->fields[i];

        /* If both fields exist in the old schema, report the pair only once. */
        if ((other->number > was->number ||
             hte_view_field(&v->was, other->number) == NULL) &&
            hte_newly_exclude(v, was->number, other->number)) {
            report(l, HTE_MISREAD,
                   "the fields %s%s and %s%s are now in one oneof", v->path,
                   was->name, v->path, other->name);
        }
    }
}

/* Returns whether proto3 omits this field from the encoding when its value is
 * zero. */
static bool omits_zero(const Field *field)
{
    return field != NULL && field->oneof == 0 && !field->optional &&
           !field->required && !field->repeated && field->type != TYPE(MESSAGE);
}

/* Returns whether the field is a proto3 `optional` field, which protobuf-c
 * represents as a oneof with a single member. */
static bool is_proto3_optional(const Message *message, const Field *field)
{
    size_t members = 0;

    for (size_t i = 0; i < message->n_fields; i++) {
        members += message->fields[i]->oneof == field->oneof;
    }
    return field->oneof != 0 && !field->optional && members == 1;
}

static void
list_field(const struct listing *l, const struct hte_views *v, const Field *was)
{
    const Field *next = hte_view_field(&v->next, was->number);
    const Field *other = hte_newly_replaced_by(v, was);
    enum hte_verdict verdict = hte_views_judge(v, was);
    char types[HTE_FINDING_MAX];

    if (next == NULL) {
        if (!hte_is_marker(was)) {
            report(l, other != NULL ? HTE_MISREAD : HTE_NOTED,
                   "the field %s%s was removed", v->path, was->name);
        }
        return;
    }
    if (other != NULL) {
        report(l, HTE_MISREAD, "the field %s%s has moved from number %u to %u",
               v->path, was->name, was->number, other->number);
        return;
    }
    if (l->for_view && verdict == HTE_WARNED &&
        hte_judge_types(next, was) == HTE_SILENT) {
        verdict = HTE_SILENT;
    }
    if (verdict != HTE_SILENT) {
        hte_views_format_types(v, was, types);
        report(l, HTE_MISREAD, "earlier code has %s", types);
    } else if (strcmp(was->name, next->name) != 0) {
        report(l, HTE_NOTED, "the field %s%s was renamed to %s", v->path,
               was->name, next->name);
    }
    if (verdict != HTE_MISREAD) {
        list_values(l, v, was);
        list_traits(l, v, was, next);
    }
    if (omits_zero(was) && omits_zero(hte_view_field(&v->now, was->number)) &&
        is_proto3_optional(v->next.message, next)) {
        report(l, HTE_WARNED,
               "the field %s%s has become optional, so a stored zero or empty "
               "value counts as not set",
               v->path, was->name);
    }
    if (next->oneof != 0) {
        list_oneof(l, v, was);
    }
}

static void list_new_field(const struct listing *l,
                           const struct hte_views *v,
                           const Field *next)
{
    const Hardtack__Hub__Note *note =
        hte_field_in(v->was.message, next->number) == NULL
            ? hte_schema_note(v->next.schema, next)
            : NULL;

    if (hte_newly_requires(v, next)) {
        report(l, HTE_MISREAD, "the field %s%s is now required", v->path,
               next->name);
    } else if (note != NULL && (note->traits & HTI_TRAIT_NO_DEFAULT) != 0) {
        report(
            l, HTE_WARNED,
            "the new field %s%s has no default, so it is zero or empty in all "
            "that is stored",
            v->path, next->name);
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): hte_views_descend() limits the depth */
static void list_message(struct listing *l, const struct hte_views *v)
{
    struct hte_views inner;

    for (size_t i = 0; i < v->was.message->n_fields; i++) {
        const Field *was = v->was.message->fields[i];

        list_field(l, v, was);
        if (hte_views_judge(v, was) != HTE_MISREAD &&
            hte_newly_replaced_by(v, was) == NULL &&
            hte_views_descend(v, was, &inner) && is_new_pair(l, &inner)) {
            list_message(l, &inner);
        }
    }
    for (size_t i = 0; i < v->next.message->n_fields; i++) {
        list_new_field(l, v, v->next.message->fields[i]);
    }
}

/* Compares the request types of all methods.  These matter because a stored
 * post contains a method's request. */
static void list_methods(struct listing *l, const struct hte_change *c)
{
    for (size_t i = 0; i < c->was->description->n_methods; i++) {
        const char *name = c->was->description->methods[i]->name;
        const struct hte_views v = hte_views_of_request(c, name);

        l->method = v.next.message != NULL ? name : NULL;
        if (v.next.message == NULL) {
            report(l, HTE_NOTED, "the method %s was removed", name);
        } else if (v.was.message != NULL) {
            list_message(l, &v);
        }
    }
}

static void
list_table(struct listing *l, const struct hte_change *c, const char *name)
{
    const struct hte_views v = hte_views_of_table(c, hti_bytes_of(name));

    if (v.was.message != NULL && v.next.message != NULL) {
        list_message(l, &v);
    } else if (v.was.message != NULL) {
        report(l,
               hte_newly_replaces_table(c, hti_bytes_of(name)) ? HTE_MISREAD
                                                               : HTE_NOTED,
               "the table %s was removed or renamed, and its rows stay stored",
               name[0] != '\0' ? name : "\"\"");
    }
}

static void list_tables(struct listing *l, const struct hte_change *c)
{
    const Message *tables = hte_schema_message(c->was, HTE_TABLES);

    for (size_t i = 0; tables != NULL && i < tables->n_fields; i++) {
        list_table(l, c, tables->fields[i]->name);
    }
}

static void note_misread(void *arg, enum hte_verdict verdict, const char *)
{
    *(bool *)arg |= verdict == HTE_MISREAD;
}

bool hte_change_misreads_posts(const struct hte_change *change)
{
    bool misreads = false;

    list_methods(&(struct listing){.fn = note_misread, .arg = &misreads},
                 change);
    return misreads;
}

bool hte_change_misreads_table(const struct hte_change *change,
                               const char *table)
{
    bool misreads = false;

    list_table(&(struct listing){.fn = note_misread, .arg = &misreads}, change,
               table);
    return misreads;
}

bool hte_change_breaks_view(const struct hte_change *change, const char *table)
{
    bool misreads = false;

    list_table(&(struct listing){.fn = note_misread,
                                 .arg = &misreads,
                                 .for_view = true},
               change, table);
    return misreads;
}

static bool enums_differ(const struct hte_enums *e)
{
    if (e->was == NULL || e->next == NULL) {
        return e->was != e->next;
    }
    if (e->was->n_values != e->next->n_values) {
        return true;
    }
    for (size_t i = 0; i < e->was->n_values; i++) {
        const Hardtack__Admin__EnumValue *a = e->was->values[i],
                                         *b = e->next->values[i];

        if (a->number != b->number || strcmp(a->name, b->name) != 0) {
            return true;
        }
    }
    return false;
}

static bool is_decimal(const Field *field)
{
    return field->type == TYPE(STRING) &&
           strcmp(field->type_name, "Decimal") == 0;
}

static bool fields_differ(const Field *a, const Field *b)
{
    return a->number != b->number || strcmp(a->name, b->name) != 0 ||
           a->type != b->type || a->repeated != b->repeated ||
           a->optional != b->optional || a->required != b->required ||
           (a->oneof == 0) != (b->oneof == 0) || is_decimal(a) != is_decimal(b);
}

/* Returns whether this is a required field with a default other than zero.  The
 * schema's description shows such a field as a plain proto3 field, but the
 * table's SQL view treats it as optional. */
static bool hides_default(const struct hte_schema *schema, const Field *field)
{
    const Hardtack__Hub__Note *note = hte_schema_note(schema, field);

    return !field->optional && !field->repeated && note != NULL &&
           note->default_hash != 0;
}

/* Returns whether the old and new message types differ in any field, at any
 * depth.  The names of the fields' types are ignored. */
/* NOLINTNEXTLINE(misc-no-recursion): hte_views_descend() limits the depth */
static bool messages_differ(struct listing *l, const struct hte_views *v)
{
    struct hte_views inner;

    if (v->was.message->n_fields != v->next.message->n_fields) {
        return true;
    }
    for (size_t i = 0; i < v->was.message->n_fields; i++) {
        const Field *was = v->was.message->fields[i];
        const Field *next = v->next.message->fields[i];
        const struct hte_enums enums = hte_views_enums(v, was);

        if (fields_differ(was, next) ||
            hides_default(v->was.schema, was) !=
                hides_default(v->next.schema, next) ||
            enums_differ(&enums) ||
            (hte_views_descend(v, was, &inner) && is_new_pair(l, &inner) &&
             messages_differ(l, &inner))) {
            return true;
        }
    }
    return false;
}

bool hte_change_alters_table(const struct hte_change *change, const char *table)
{
    const struct hte_views v = hte_views_of_table(change, hti_bytes_of(table));

    return v.was.message != NULL && v.next.message != NULL &&
           messages_differ(&(struct listing){}, &v);
}

/* Returns whether the new code's field `added` is in a oneof with a field that
 * the old code has. */
static bool joins_oneof(const struct hte_views *v, const Field *added)
{
    for (size_t i = 0; i < v->was.message->n_fields; i++) {
        if (hte_newly_exclude(v, added->number,
                              v->was.message->fields[i]->number)) {
            return true;
        }
    }
    return false;
}

/* Reports the members of oneofs that only `next` has, in a message and at any
 * depth.  Each finding is the member's path, followed by `what`. */
/* NOLINTNEXTLINE(misc-no-recursion): hte_views_descend() limits the depth */
static void
list_new_members(struct listing *l, const struct hte_views *v, const char *what)
{
    struct hte_views inner;

    if (v->was.message == NULL || v->next.message == NULL ||
        !is_new_pair(l, v)) {
        return;
    }
    for (size_t i = 0; i < v->next.message->n_fields; i++) {
        const Field *next = v->next.message->fields[i];
        const Field *was = hte_field_in(v->was.message, next->number);

        if (was == NULL && joins_oneof(v, next)) {
            report(l, HTE_MISREAD, "%s%s %s; raise the type's version", v->path,
                   next->name, what);
        } else if (was != NULL && hte_views_descend(v, was, &inner)) {
            list_new_members(l, &inner, what);
        }
    }
}

/* Calls list_new_members() for the state and for each table. */
static void list_stored_members(const struct hte_change *change,
                                struct listing l,
                                const char *what)
{
    const Message *tables = hte_schema_message(change->was, HTE_TABLES);
    struct hte_views v = hte_views_of_state(change, false);

    list_new_members(&l, &v, what);
    for (size_t i = 0; tables != NULL && i < tables->n_fields; i++) {
        v = hte_views_of_table(change, hti_bytes_of(tables->fields[i]->name));
        list_new_members(&l, &v, what);
    }
}

void hte_list_changed_oneofs(const struct hte_schema *was,
                             const struct hte_schema *next,
                             hte_finding_fn fn,
                             void *arg)
{
    const struct listing l = {.fn = fn, .arg = arg};

    list_stored_members(&(struct hte_change){was, was, next}, l,
                        "is a new member of a oneof, which older code could "
                        "not replace with another member");
    list_stored_members(&(struct hte_change){next, next, was}, l,
                        "is removed from a oneof, so older code would read it "
                        "instead of a member that the new code has set");
}

/* Reports the migration's input fields that the old code does not store.  If
 * such a name is misspelled, the migration gets the default value for every
 * state. */
static void list_migration_inputs(const struct listing *l,
                                  const struct hte_views *v)
{
    for (size_t i = 0; v->next.taken != NULL && i < v->next.taken->n_fields;
         i++) {
        const Field *taken = v->next.taken->fields[i];

        if (hte_view_field(&v->was, taken->number) == NULL &&
            !hte_is_marker(taken)) {
            report(
                l, HTE_NOTED,
                "the migration takes %s, which the code before does not store",
                taken->name);
        }
    }
}

void hte_change_list(const struct hte_change *change,
                     hte_finding_fn fn,
                     void *arg)
{
    struct listing l = {.fn = fn, .arg = arg};
    const struct hte_views v = hte_views_of_state(change, false);

    if (v.was.message != NULL && v.next.message != NULL) {
        list_message(&l, &v);
        list_migration_inputs(&l, &v);
    } else if (v.was.message != NULL) {
        report(&l, HTE_NOTED, "the type no longer has a state");
    }
    list_tables(&l, change);
    list_methods(&l, change);
}

bool hte_schema_has_table(const struct hte_schema *schema, const char *name)
{
    const Message *tables = hte_schema_message(schema, HTE_TABLES);

    for (size_t i = 0; tables != NULL && i < tables->n_fields; i++) {
        if (strcmp(tables->fields[i]->name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* compare.c - compares the forms of two releases, and looks for the differences
 * in a stored state. */
#include "addons/entity/form/compare.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/text/utf8.h"
#include "proto/pb.h"

#define DEPTH_MAX  32
#define PAIRS_MAX  1024
#define PATH_BYTES 160
#define TYPE_BYTES 96
/* Python derives the numbers from here on from the names of attributes. */
#define FIRST_HASHED 20000
/* With this suffix, Python notes that a list with a default is empty. */
#define MARKER     "_is_empty"

#define TYPE(name) HARDTACK__ADMIN__TYPE__##name

typedef Hardtack__Admin__Field Field;
typedef Hardtack__Admin__MessageType Message;
typedef Hardtack__Admin__EnumType Enum;

/* ---- two fields ---------------------------------------------------------- */

enum verdict { SILENT, WARNED, MISREAD };

/* The types of one family have the same encoding. */
enum family { NONE, VARINT, ZIGZAG, FIXED32, FIXED64, FLOAT, DOUBLE, SIZED };

static const struct kind {
    const char *name;
    enum family family;
    int bits; /* of an integer */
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

static bool may_have_written(const Field *field, uint32_t wire)
{
    static const uint32_t wires[] = {
        [FIXED32] = 5, [FLOAT] = 5, [FIXED64] = 1, [DOUBLE] = 1, [SIZED] = 2};

    return wire == wires[kind_of(field)->family] ||
           (field->repeated && wire == HTI_PB_LEN);
}

/* Returns what a Python program keeps in a scalar field, such as "Decimal". */
static const char *meaning_of(const Field *field)
{
    return field->type == TYPE(MESSAGE) || field->type == TYPE(ENUM)
               ? ""
               : field->type_name;
}

static enum verdict judge_value(const Field *was, const Field *next)
{
    const struct kind *a = kind_of(was), *b = kind_of(next);

    if (a->family != b->family) {
        return MISREAD;
    }
    if (strcmp(meaning_of(was), meaning_of(next)) != 0) {
        return meaning_of(next)[0] == '\0' && next->type != TYPE(MESSAGE)
                   ? WARNED
                   : MISREAD;
    }
    if (a == b || (was->type == TYPE(STRING) && next->type == TYPE(BYTES))) {
        return SILENT;
    }
    if (a->family == SIZED) {
        return was->type == TYPE(BYTES) || next->type == TYPE(BYTES) ? WARNED
                                                                     : MISREAD;
    }
    return a->bits == 32 && b->bits == 64 && (b->is_signed || !a->is_signed)
               ? SILENT
               : WARNED;
}

/* ---- messages ------------------------------------------------------------ */

/* A message, as one form sees it. */
struct view {
    const struct hte_form *form;
    const Message *message; /* NULL: the form has none here */
    /* The fields that a migration cuts out of the message, or NULL. */
    const Message *taken;
};

struct views {
    struct view was, now, next;
    unsigned depth;
    char path[PATH_BYTES]; /* "", or a path that ends with a dot */
};

static const Field *field_in(const Message *message, uint32_t number)
{
    for (size_t i = 0; message != NULL && i < message->n_fields; i++) {
        if (message->fields[i]->number == number) {
            return message->fields[i];
        }
    }
    return NULL;
}

static const Field *field_of(const struct view *view, uint32_t number)
{
    const Field *taken = field_in(view->taken, number);

    return taken != NULL ? taken : field_in(view->message, number);
}

static struct view inner_view(const struct view *view, const Field *field)
{
    struct view inner = {.form = view->form};

    if (field != NULL && field->type == TYPE(MESSAGE)) {
        inner.message = hte_form_message(view->form, field->type_name);
    }
    return inner;
}

/* Returns false unless the field is a message before and after the change. */
static bool descend(const struct views *v, const Field *was, struct views *in)
{
    in->was = inner_view(&v->was, was);
    in->now = inner_view(&v->now, field_of(&v->now, was->number));
    in->next = inner_view(&v->next, field_of(&v->next, was->number));
    in->depth = v->depth + 1;
    (void)hti_utf8_format(in->path, sizeof(in->path), "%s%s.", v->path,
                          was->name);
    return in->was.message != NULL && in->next.message != NULL &&
           in->depth < DEPTH_MAX;
}

/* A migration that `next` no longer has was run on all states. */
static struct views states_of(const struct hte_change *c)
{
    struct views v = {
        .was = {c->was, hte_form_message(c->was, c->was->state), NULL},
        .now = {c->now, hte_form_message(c->now, c->now->state), NULL},
        .next = {c->next, hte_form_message(c->next, c->next->state), NULL}};

    if (c->was->version < c->next->migrates_to) {
        v.next.taken = hte_form_message(c->next, c->next->old);
        if (c->now->migrates_to == c->next->migrates_to) {
            v.now.taken = hte_form_message(c->now, c->now->old);
        }
    }
    return v;
}

/* Python's maps, tuples and nested lists are messages whose fields count from
 * 1, and its classes have hashed numbers.  Neither can read the other. */
static bool are_strangers(struct view a, struct view b)
{
    if (a.message == NULL || b.message == NULL || a.message->n_fields == 0 ||
        b.message->n_fields == 0) {
        return false;
    }
    return (a.message->fields[0]->number >= FIRST_HASHED) !=
           (b.message->fields[0]->number >= FIRST_HASHED);
}

static enum verdict judge_pair(const struct view *from,
                               const Field *was,
                               const struct view *to,
                               const Field *next)
{
    enum verdict verdict = judge_value(was, next);

    if (are_strangers(inner_view(from, was), inner_view(to, next))) {
        return MISREAD;
    }
    if (was->repeated && !next->repeated && verdict != MISREAD) {
        return kind_of(was)->family == SIZED ? WARNED : MISREAD;
    }
    return verdict;
}

static enum verdict judge(const struct views *v, const Field *was)
{
    const Field *now = field_of(&v->now, was->number);
    const Field *next = field_of(&v->next, was->number);

    if (next == NULL ||
        (now != NULL && judge_pair(&v->now, now, &v->next, next) == SILENT &&
         judge_pair(&v->was, was, &v->now, now) != SILENT)) {
        return SILENT;
    }
    return judge_pair(&v->was, was, &v->next, next);
}

static bool is_newly_required(const struct views *v, const Field *next)
{
    const Field *now = field_in(v->now.message, next->number);

    return next->required && (now == NULL || !now->required);
}

static const char *type_text(const Field *field, char text[TYPE_BYTES])
{
    (void)hti_utf8_format(
        text, TYPE_BYTES, "%s%s", field->repeated ? "a list of " : "",
        field->type_name[0] != '\0' ? field->type_name : kind_of(field)->name);
    return text;
}

static void
tell_types(const struct views *v, const Field *was, char why[HTE_FINDING_MAX])
{
    char before[TYPE_BYTES], after[TYPE_BYTES];
    bool taken = field_in(v->next.taken, was->number) != NULL;

    (void)hti_utf8_format(why, HTE_FINDING_MAX, "%s%s as %s, and %s %s",
                          v->path, was->name, type_text(was, before),
                          taken ? "the migration takes" : "the new code has",
                          type_text(field_of(&v->next, was->number), after));
}

/* ---- in a state ---------------------------------------------------------- */

static bool has_field(ht_bytes packed, uint32_t number)
{
    struct hte_field field;

    while (hte_field_next(&packed, &field)) {
        if (field.number == number) {
            return true;
        }
    }
    return false;
}

static bool lacks_required(const struct views *v, ht_bytes packed, char *why)
{
    for (size_t i = 0; i < v->next.message->n_fields; i++) {
        const Field *next = v->next.message->fields[i];

        if (is_newly_required(v, next) && !has_field(packed, next->number)) {
            (void)hti_utf8_format(
                why, HTE_FINDING_MAX,
                "lacks %s%s, which the new code requires; make it optional",
                v->path, next->name);
            return true;
        }
    }
    return false;
}

/* NOLINTNEXTLINE(misc-no-recursion): descend() limits the depth */
static bool misreads(const struct views *v, ht_bytes packed, char *why)
{
    struct hte_field field;
    struct views inner;

    for (ht_bytes rest = packed; hte_field_next(&rest, &field);) {
        const Field *was = field_of(&v->was, field.number);
        char types[HTE_FINDING_MAX];

        if (was == NULL || !may_have_written(was, field.wire)) {
            continue;
        }
        if (judge(v, was) == MISREAD) {
            tell_types(v, was, types);
            (void)hti_utf8_format(why, HTE_FINDING_MAX, "stores %s; %s", types,
                                  field_in(v->next.taken, was->number) != NULL
                                      ? "give it the old type there"
                                      : "add a migration");
            return true;
        }
        if (descend(v, was, &inner) && misreads(&inner, field.value, why)) {
            return true;
        }
    }
    return lacks_required(v, packed, why);
}

bool hte_change_misreads(const struct hte_change *change,
                         ht_bytes state,
                         char why[HTE_FINDING_MAX])
{
    const struct views v = states_of(change);
    uint32_t to = change->next->migrates_to;

    return state.len > 0 && v.was.message != NULL && v.next.message != NULL &&
           hte_stamp_is_below(state, to) == (change->was->version < to) &&
           misreads(&v, state, why);
}

/* ---- the list of findings ------------------------------------------------ */

struct listing {
    hte_finding_fn fn;
    void *arg;
    /* The name of the method whose request is being compared, or NULL. */
    const char *method;
    /* The pairs of messages that were compared, since a message may contain
     * itself. */
    size_t count;
    const Message *pairs[PAIRS_MAX][2];
};

__attribute__((format(printf, 3, 4))) static void
find(const struct listing *l, bool is_misread, const char *format, ...)
{
    char text[HTE_FINDING_MAX];
    va_list args;

    text[0] = '\0';
    if (l->method != NULL) {
        (void)hti_utf8_format(text, TYPE_BYTES, "in the request of %s, ",
                              l->method);
    }
    va_start(args, format);
    (void)hti_utf8_format_v(text + strlen(text), sizeof(text) - strlen(text),
                            format, args);
    va_end(args);
    l->fn(l->arg, is_misread && l->method == NULL, text);
}

static bool is_new_pair(struct listing *l, const struct views *v)
{
    for (size_t i = 0; i < l->count; i++) {
        if (l->pairs[i][0] == v->was.message &&
            l->pairs[i][1] == v->next.message) {
            return false;
        }
    }
    if (l->count == PAIRS_MAX) {
        return false;
    }
    l->pairs[l->count][0] = v->was.message;
    l->pairs[l->count++][1] = v->next.message;
    return true;
}

static const Enum *enum_of(const struct hte_form *form, const Field *field)
{
    for (size_t i = 0;
         field->type == TYPE(ENUM) && i < form->description->n_enums; i++) {
        if (strcmp(form->description->enums[i]->name, field->type_name) == 0) {
            return form->description->enums[i];
        }
    }
    return NULL;
}

static void list_values(const struct listing *l,
                        const struct views *v,
                        const Field *was,
                        const Field *next)
{
    const Enum *a = enum_of(v->was.form, was), *b = enum_of(v->next.form, next);

    for (size_t i = 0; a != NULL && b != NULL && i < a->n_values; i++) {
        size_t k = 0;

        while (k < b->n_values &&
               b->values[k]->number != a->values[i]->number) {
            k++;
        }
        if (k == b->n_values) {
            find(l, false, "the value %s of %s%s was removed",
                 a->values[i]->name, v->path, was->name);
        }
    }
}

static bool is_marker(const Field *field)
{
    size_t len = strlen(field->name);

    return field->number >= FIRST_HASHED && len > strlen(MARKER) &&
           strcmp(field->name + len - strlen(MARKER), MARKER) == 0;
}

static void
list_field(const struct listing *l, const struct views *v, const Field *was)
{
    const Field *next = field_of(&v->next, was->number);
    enum verdict verdict = judge(v, was);
    char types[HTE_FINDING_MAX];

    if (next == NULL) {
        if (!is_marker(was)) {
            find(l, false, "the field %s%s was removed", v->path, was->name);
        }
    } else if (verdict != SILENT) {
        tell_types(v, was, types);
        find(l, verdict == MISREAD, "earlier code has %s", types);
    } else if (strcmp(was->name, next->name) != 0) {
        find(l, false, "the field %s%s was renamed to %s", v->path, was->name,
             next->name);
    } else {
        list_values(l, v, was, next);
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): descend() limits the depth */
static void list_message(struct listing *l, const struct views *v)
{
    struct views inner;

    for (size_t i = 0; i < v->was.message->n_fields; i++) {
        const Field *was = v->was.message->fields[i];

        list_field(l, v, was);
        if (judge(v, was) != MISREAD && descend(v, was, &inner) &&
            is_new_pair(l, &inner)) {
            list_message(l, &inner);
        }
    }
    for (size_t i = 0; i < v->next.message->n_fields; i++) {
        const Field *next = v->next.message->fields[i];

        if (is_newly_required(v, next)) {
            find(l, true, "the field %s%s is now required", v->path,
                 next->name);
        }
    }
}

static const Hardtack__Admin__Method *method_of(const struct hte_form *form,
                                                const char *name)
{
    for (size_t i = 0; i < form->description->n_methods; i++) {
        if (strcmp(form->description->methods[i]->name, name) == 0) {
            return form->description->methods[i];
        }
    }
    return NULL;
}

/* A stored post has the request of a method. */
static void list_methods(struct listing *l, const struct hte_change *c)
{
    for (size_t i = 0; i < c->was->description->n_methods; i++) {
        const Hardtack__Admin__Method *was = c->was->description->methods[i];
        const Hardtack__Admin__Method *next = method_of(c->next, was->name);
        struct views v = {
            .was = {c->was, hte_form_message(c->was, was->input), NULL},
            .next = {c->next, NULL, NULL}};

        l->method = NULL;
        if (next == NULL) {
            find(l, false, "the method %s was removed", was->name);
            continue;
        }
        l->method = was->name;
        v.now = v.was;
        v.next.message = hte_form_message(c->next, next->input);
        if (v.was.message != NULL && v.next.message != NULL) {
            list_message(l, &v);
        }
    }
}

/* A misspelt name would give the migration a default for every state. */
static void list_taken(const struct listing *l, const struct views *v)
{
    for (size_t i = 0; v->next.taken != NULL && i < v->next.taken->n_fields;
         i++) {
        const Field *taken = v->next.taken->fields[i];

        if (field_of(&v->was, taken->number) == NULL && !is_marker(taken)) {
            find(l, false,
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
    const struct views v = states_of(change);

    if (v.was.message != NULL && v.next.message != NULL) {
        list_message(&l, &v);
        list_taken(&l, &v);
    } else if (v.was.message != NULL) {
        find(&l, false, "the type no longer has a state");
    }
    list_methods(&l, change);
}

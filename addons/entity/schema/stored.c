/* SPDX-License-Identifier: Apache-2.0 */
/* stored.c - searches a serialized state, a row, or a stored post's arguments
 * for values that new code would misread. */
#include <stdarg.h>

#include "addons/entity/schema/view.h"
#include "base/text/utf8.h"
#include "proto/pb.h"

struct search {
    hte_finding_fn fn;
    void *arg;
    const char *method; /* the post's method; NULL for a state or a row */
    bool is_row;
};

/* Reports a value that would be misread.  `advice` is included only for states,
 * because migrations do not convert posts or rows. */
__attribute__((format(printf, 3, 4))) static void
report(const struct search *s, const char *advice, const char *format, ...)
{
    char fact[HTE_FINDING_MAX], text[HTE_FINDING_MAX];
    va_list args;

    va_start(args, format);
    (void)hti_utf8_format_v(fact, sizeof(fact), format, args);
    va_end(args);
    if (s->method != NULL) {
        (void)hti_utf8_format(
            text, sizeof(text),
            "has a post to %s that %s; keep the request while such posts wait",
            s->method, fact);
    } else if (s->is_row) {
        (void)hti_utf8_format(text, sizeof(text),
                              "has a row that %s; use a new field or table",
                              fact);
    } else {
        (void)hti_utf8_format(text, sizeof(text), "%s; %s", fact, advice);
    }
    s->fn(s->arg, HTE_MISREAD, text);
}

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

static void check_number(const struct search *s,
                         const struct hte_views *v,
                         const Field *was,
                         uint64_t stored)
{
    const struct hte_enums enums = hte_views_enums(v, was);
    int32_t number = (int32_t)(uint32_t)stored;
    enum hte_fate fate = hte_enum_fate(&enums, number);

    if (fate == HTE_CONFUSED || fate == HTE_REMOVED) {
        const char *name = hte_enum_name(enums.next, number);

        report(s,
               "give each value of the enum its old number, or add a migration",
               "stores %s%s as %s, which the new code would read as %s",
               v->path, was->name, hte_enum_name(enums.was, number),
               name != NULL ? name : "a plain number");
    }
}

/* Checks each number stored in an enum field.  A repeated field may have
 * several numbers packed into it. */
static void check_enum(const struct search *s,
                       const struct hte_views *v,
                       const Field *was,
                       const struct hte_field *field)
{
    struct hti_pb_in in;
    uint64_t number;

    if (field->wire == HTI_PB_VARINT) {
        check_number(s, v, was, field->integer);
        return;
    }
    for (in = hti_pb_open(field->value); hti_pb_varint(&in, &number);) {
        check_number(s, v, was, number);
    }
}

/* Checks a stored list that the new code declares as a set.  A release with a
 * new migration changes the stored data deliberately, so it is allowed to lose
 * the list's order.  It may lose duplicate items only if the list is one of the
 * migration's inputs. */
static void check_set(const struct search *s,
                      const struct hte_views *v,
                      const Field *was,
                      ht_bytes packed)
{
    if (s->is_row || v->next.schema->migrates_to <= v->now.schema->version) {
        report(s, "add a migration that takes its old type",
               "stores %s%s as a list, whose order and duplicates a set loses",
               v->path, was->name);
    } else if (!hte_views_is_migration_input(v, was) &&
               hte_has_duplicates(was, packed, false)) {
        report(s, "let the migration take that field",
               "stores %s%s as a list with duplicates, which a set loses",
               v->path, was->name);
    }
}

/* Runs the checks on an old field that need to see the whole message, such as
 * what it means if the field is absent.  In proto3, an absent enum has the
 * value 0. */
static void check_context(const struct search *s,
                          const struct hte_views *v,
                          const Field *was,
                          ht_bytes packed)
{
    const Field *next = hte_view_field(&v->next, was->number), *marker;

    if (was->type == TYPE(ENUM) && !was->repeated && !was->optional &&
        was->oneof == 0 && !has_field(packed, was->number)) {
        check_number(s, v, was, 0);
    }
    if (hte_newly_is_set(v, was) && has_field(packed, was->number)) {
        check_set(s, v, was, packed);
    }
    if (hte_newly_is_map(v, was) && hte_has_duplicates(was, packed, true)) {
        report(s, "add a migration that takes its old type",
               "stores %s%s as a list with duplicate keys, which a map loses",
               v->path, was->name);
    }
    if (hte_newly_lacks_none(v, was) && !has_field(packed, was->number) &&
        ((marker = hte_marker_of(v->was.message, was)) == NULL ||
         has_field(packed, marker->number))) {
        report(s, "add a migration that takes its old type",
               "stores %s%s as None, which the new code does not allow",
               v->path, was->name);
    }
    for (size_t i = 0;
         next != NULL && next->oneof != 0 && i < v->next.message->n_fields;
         i++) {
        const Field *other = v->next.message->fields[i];

        if (hte_newly_exclude(v, was->number, other->number) &&
            has_field(packed, was->number) &&
            has_field(packed, other->number)) {
            report(s, "add a migration",
                   "stores both %s%s and %s%s, which the new code has in one "
                   "oneof",
                   v->path, was->name, v->path, other->name);
        }
    }
}

static void
check_whole(const struct search *s, const struct hte_views *v, ht_bytes packed)
{
    for (size_t i = 0; i < v->was.message->n_fields; i++) {
        if (hte_field_in(v->gone, v->was.message->fields[i]->number) == NULL) {
            check_context(s, v, v->was.message->fields[i], packed);
        }
    }
    for (size_t i = 0; i < v->next.message->n_fields; i++) {
        const Field *next = v->next.message->fields[i];

        if (hte_newly_requires(v, next) && !has_field(packed, next->number)) {
            report(s, "make it optional",
                   "lacks %s%s, which the new code requires", v->path,
                   next->name);
        }
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): hte_views_descend() limits the depth */
static void check_message(const struct search *s,
                          const struct hte_views *v,
                          ht_bytes packed)
{
    struct hte_field field;
    struct hte_views inner;

    for (ht_bytes rest = packed; hte_field_next(&rest, &field);) {
        const Field *was = hte_view_field(&v->was, field.number);
        const Field *other;
        enum hte_verdict verdict;
        char types[HTE_FINDING_MAX];

        if (was == NULL || !hte_may_have_written(was, field.wire) ||
            hte_field_in(v->gone, field.number) != NULL) {
            continue;
        }
        verdict = hte_views_judge(v, was);
        if ((other = hte_newly_replaced_by(v, was)) != NULL) {
            report(s,
                   "give the new field the old number, let a migration take "
                   "the old field, or remove it in a release of its own",
                   "stores %s%s as field %u, which the new code does not read "
                   "into its new field %s",
                   v->path, was->name, was->number, other->name);
        } else if (verdict == HTE_MISREAD ||
                   (verdict == HTE_WARNED &&
                    !hte_reads_alike(was, hte_view_field(&v->next, was->number),
                                     &field))) {
            hte_views_format_types(v, was, types);
            report(s,
                   hte_field_in(v->next.taken, was->number) != NULL
                       ? "give it the old type there"
                       : "add a migration",
                   "stores %s", types);
        } else if (was->type == TYPE(ENUM)) {
            check_enum(s, v, was, &field);
        } else if (hte_views_descend(v, was, &inner)) {
            check_message(s, &inner, field.value);
        }
    }
    check_whole(s, v, packed);
}

void hte_change_check_state(const struct hte_change *change,
                            ht_bytes state,
                            hte_finding_fn fn,
                            void *arg)
{
    uint32_t to = change->next->migrates_to;
    bool is_migrated = !hte_stamp_is_below(state, to);
    const struct hte_views v = hte_views_of_state(change, is_migrated);

    if (state.len > 0 && v.was.message != NULL && v.next.message != NULL &&
        (is_migrated || change->was->version < to)) {
        check_message(&(struct search){fn, arg, NULL, false}, &v, state);
    }
}

/* Reports the values in a row that the new schema would misread.  The row's
 * key, of the form TABLE/KEY, is not part of the serialized value, so a change
 * of the key's type is checked separately. */
void hte_change_check_row(const struct hte_change *change,
                          ht_entity_row row,
                          hte_finding_fn fn,
                          void *arg)
{
    const struct search s = {fn, arg, NULL, true};
    const struct hte_views v =
        hte_views_of_table(change, hte_table_of(row.key));
    const Field *key = hte_view_field(&v.was, HTE_TABLE_KEY_FIELD);
    char types[HTE_FINDING_MAX];

    if (hte_newly_replaces_table(change, hte_table_of(row.key))) {
        (void)hti_utf8_format(
            types, sizeof(types),
            "has rows in the table \"%.*s\", which the new code replaces; keep "
            "its name, or remove it in a release of its own",
            (int)hte_table_of(row.key).len, row.key);
        fn(arg, HTE_MISREAD, types);
    }
    if (v.was.message == NULL || v.next.message == NULL) {
        return;
    }
    if (key != NULL && strcmp(key->name, "key") == 0 &&
        hte_views_judge(&v, key) == HTE_MISREAD) {
        hte_views_format_types(&v, key, types);
        report(&s, "", "stores %s", types);
    }
    check_message(&s, &v, row.value);
}

void hte_change_check_post(const struct hte_change *change,
                           const char *method,
                           ht_bytes request,
                           hte_finding_fn fn,
                           void *arg)
{
    const struct hte_views v = hte_views_of_request(change, method);

    if (v.was.message != NULL && v.next.message != NULL) {
        check_message(&(struct search){fn, arg, method, false}, &v, request);
    }
}

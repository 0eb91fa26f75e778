/* SPDX-License-Identifier: Apache-2.0 */
/* compare.h - determines whether new code can read what earlier code has
 * stored.
 *
 * Two schemas (schema.h) are compared by their field numbers, at every level of
 * nesting, and also by the names of enum values, by oneofs and by defaults.
 * Simply trying to decode the data would not be enough, because protobuf-c
 * accepts many mismatched types.  docs/data.md lists the verdicts.
 *
 * These functions may be called from any thread. */
#ifndef HTE_ENTITY_SCHEMA_COMPARE_H
#define HTE_ENTITY_SCHEMA_COMPARE_H

#include "addons/entity/schema/schema.h"

#define HTE_FINDING_MAX 400

/* A change of schema.  `was` may have written stored states, and `next` is the
 * new schema that has to read them.  `now` is the most recently accepted
 * schema, and may be the same as `was`.  A field that has the same type in
 * `now` and `next` is not judged again. */
struct hte_change {
    const struct hte_schema *was, *now, *next;
};

/* How serious a difference between two schemas is, in increasing order. */
enum hte_verdict {
    HTE_SILENT,
    HTE_NOTED,  /* worth a warning, but the values still in use read the same */
    HTE_WARNED, /* some values may read differently */
    HTE_MISREAD /* the code is refused if any stored value is affected */
};
typedef void (*hte_finding_fn)(void *arg,
                               enum hte_verdict verdict,
                               const char *text);

/* Calls fn for each difference between the old and new schemas. */
void hte_change_list(const struct hte_change *change,
                     hte_finding_fn fn,
                     void *arg);
/* Calls fn for each member of a oneof in the state or a table that only one of
 * the schemas has, if the other has another member of that oneof.  Code that
 * lacks the member keeps it as an unknown field and writes it last, so that it
 * overrides whichever member that code has set.  Such a change therefore needs
 * a higher version of the type, since an entity never moves back to a host with
 * a lower one. */
void hte_list_changed_oneofs(const struct hte_schema *was,
                             const struct hte_schema *next,
                             hte_finding_fn fn,
                             void *arg);
/* Returns whether the new schema could misread any method's request message, as
 * stored in a post. */
bool hte_change_misreads_posts(const struct hte_change *change);
bool hte_schema_has_table(const struct hte_schema *schema, const char *name);
/* Returns whether an SQL view that was made for the old schema could misread a
 * row that the new code writes to this table. */
bool hte_change_breaks_view(const struct hte_change *change, const char *table);
/* Returns whether the new schema could misread a row of this table. */
bool hte_change_misreads_table(const struct hte_change *change,
                               const char *table);
/* Returns whether both `was` and `next` have this table, and its type differs
 * in any way that could change its view in SQL, even if the change is harmless
 * for the stored rows. */
bool hte_change_alters_table(const struct hte_change *change,
                             const char *table);
/* These three functions check a serialized state, a row, and a post's
 * serialized request, respectively.  They call fn for each value that the new
 * schema would misread.  The text passed to fn continues a sentence that starts
 * with the entity's name. */
void hte_change_check_state(const struct hte_change *change,
                            ht_bytes state,
                            hte_finding_fn fn,
                            void *arg);
void hte_change_check_row(const struct hte_change *change,
                          ht_entity_row row,
                          hte_finding_fn fn,
                          void *arg);
void hte_change_check_post(const struct hte_change *change,
                           const char *method,
                           ht_bytes request,
                           hte_finding_fn fn,
                           void *arg);

#endif /* HTE_ENTITY_SCHEMA_COMPARE_H */

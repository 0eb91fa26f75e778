/* SPDX-License-Identifier: Apache-2.0 */
/* compare.h - finds out whether new code reads what earlier code has stored.
 *
 * Two forms are compared by the numbers of their fields, at every depth.  A
 * trial decode would not do, because protobuf-c accepts many wrong types.
 * docs/data.md lists the verdicts.
 *
 * Any thread may call these functions. */
#ifndef HTE_ENTITY_FORM_COMPARE_H
#define HTE_ENTITY_FORM_COMPARE_H

#include "addons/entity/form/form.h"

#define HTE_FINDING_MAX 400

/* `was` may have written states, and `next` is to read them.  `now` is the form
 * that was accepted last, and may be `was`.  A field whose type is the same in
 * `now` and `next` is not judged again. */
struct hte_change {
    const struct hte_form *was, *now, *next;
};

/* misreads is true if `next` would misread a state that has the field.
 * Otherwise the finding is only worth a warning. */
typedef void (*hte_finding_fn)(void *arg, bool misreads, const char *text);
void hte_change_list(const struct hte_change *change,
                     hte_finding_fn fn,
                     void *arg);
/* Returns whether `next` would misread this packed state.  If so, it writes the
 * rest of a sentence that begins with the entity's name to why. */
bool hte_change_misreads(const struct hte_change *change,
                         ht_bytes state,
                         char why[HTE_FINDING_MAX]);

#endif /* HTE_ENTITY_FORM_COMPARE_H */

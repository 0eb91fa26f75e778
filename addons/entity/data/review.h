/* SPDX-License-Identifier: Apache-2.0 */
/* review.h - checks new code of a type against the states that are stored.
 *
 * The *history* of a type has the forms (form/form.h) that hosts have accepted.
 * A *review* compares a new form with the history.  If the new code could
 * misread a field, the review looks for a stored state that has this field, and
 * refuses the code only if it finds one.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_DATA_REVIEW_H
#define HTE_ENTITY_DATA_REVIEW_H

#include "addons/entity/form/compare.h"
#include "addons/entity/state/state.h"

#define HTE_FORMS_MAX   64
#define HTE_REFUSAL_MAX (HTE_NAME_MAX + HTE_FINDING_MAX + 2)

struct hte_forms {
    size_t count;
    struct hte_kept_form {
        struct hte_form *form;
        uint64_t revision; /* when a host last began to run it */
    } all[HTE_FORMS_MAX];
    /* `hardtack entities rewrite` has finished the migration to this version.
     */
    uint32_t rewritten;
};

/* Receives each warning of a review, and then its end.  At the end, text is the
 * reason of a refusal, or NULL. */
typedef void (*hte_review_fn)(void *arg, bool is_end, const char *text);

struct hte_review {
    struct hte_type *type;
    const struct hte_form *form; /* NULL: no review is in progress */
    hte_review_fn fn;
    void *arg;
    struct hte_timer timer;
    /* The history must come from a read with at least this number. */
    uint64_t read;
    uint64_t until_ms;
    bool compared, reads_page;
    /* The code has run before, so the review only names what it would misread.
     */
    bool is_rollback;
    /* The page that is being read is for a review that has ended. */
    bool outdated;
    /* The forms whose states the new code could misread, and the last one. */
    struct hte_form *suspects[HTE_FORMS_MAX], *now;
    size_t suspects_count;
    /* The version of a migration that the new code lacks, or 0. */
    uint32_t dropped;
    bool at_end; /* all states were seen */
    uint32_t scanned;
    char after[HTE_NAME_MAX + 1];
    char refusal[HTE_REFUSAL_MAX];
};

/* The part of a hosted type that follows the changes of its code. */
struct hte_changes {
    struct hte_type *type;
    struct hte_forms forms;
    /* These fields are history.c's.  The forms are complete up to the read with
     * the number `read`; `arriving` collects the pages of the next one. */
    struct hte_forms arriving;
    uint64_t read, wanted;
    bool reading, unstored, storing;
    struct hte_timer timer;
    /* The review of the code that the node was started with, and of code that
     * is to replace it. */
    struct hte_review own, offered;
    /* Why the node's own code is refused; "": it is not. */
    char refusal[HTE_REFUSAL_MAX];
};

/* ---- history.c ----------------------------------------------------------- */

/* Returns when a host last began to run a form that resembles this one, or 0 if
 * none has. */
uint64_t hte_forms_revision(const struct hte_forms *forms,
                            const struct hte_form *form);
/* Returns the latest form of the highest version, or NULL if there is none. */
const struct hte_form *hte_forms_last(const struct hte_forms *forms);
void hte_history_init(struct hte_changes *changes);
/* Has the history read again.  It is current when changes->read has reached the
 * result. */
uint64_t hte_history_read(struct hte_changes *changes);
/* Adds the type's present form to the history, and has it stored. */
void hte_history_add(struct hte_changes *changes);
/* Notes that all states have the version of the type's migration, and then
 * answers the call. */
void hte_history_finish(struct hte_changes *changes, ht_call call);
void hte_history_fini(struct hte_changes *changes);

/* ---- review.c ------------------------------------------------------------ */

/* Gives a hosted type the form of its code, which may be NULL, and takes
 * ownership of it.  Unless is_reviewed is true, the node takes no shards until
 * the form has passed. */
void hte_review_adopt(struct hte_type *type,
                      struct hte_form *form,
                      bool is_reviewed);
/* Begins the review of code that is to replace that of a hosted type.  The form
 * is borrowed.  fn does not run before this function returns.  Returns false if
 * such a review is in progress already. */
bool hte_review_offer(struct hte_type *type,
                      const struct hte_form *form,
                      hte_review_fn fn,
                      void *arg);
/* Ends the review that was begun with this arg, if there is one. */
void hte_review_cancel(struct hte_type *type, const void *arg);
/* Lets the type's reviews go on, because the history has been read. */
void hte_reviews_step(struct hte_changes *changes);
void hte_review_fini(struct hte_type *type);

static inline bool hte_changes_are(const struct hte_manager *manager,
                                   const char *word)
{
    return strcmp(manager->changes, word) == 0;
}

/* Returns why this node's code for the type is refused, or NULL. */
static inline const char *hte_refusal_of(const struct hte_type *type)
{
    return type->changes != NULL && type->changes->refusal[0] != '\0'
               ? type->changes->refusal
               : NULL;
}

/* Returns whether the node must wait with its registration for the type. */
static inline bool hte_awaits_review(const struct hte_type *type)
{
    return type->changes != NULL && type->changes->own.form != NULL &&
           hte_refusal_of(type) == NULL;
}

#endif /* HTE_ENTITY_DATA_REVIEW_H */

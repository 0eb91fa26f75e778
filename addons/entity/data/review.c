/* SPDX-License-Identifier: Apache-2.0 */
/* review.c - decides whether new code of a type may run.  review.h explains the
 * terms.
 *
 * A review reads the history, compares the forms, and then looks through a
 * sample of the states if it must.  A form that was accepted before always
 * passes, so that unchanged code is never refused. */
#include "addons/entity/data/review.h"

#include "addons/entity/data/data.h"
#include "addons/entity/host/assigned.h"
#include "addons/entity/host/host.h"
#include "addons/entity/placement/placement.h"
#include "addons/entity/subprocess/parent/isolation.h"
#include "base/text/utf8.h"
#include "proto/pb.h"

#define SAMPLE    10000
#define SAMPLE_MS 5000
/* After this time, an upgrade goes on with the history that the node knows. */
#define HISTORY_MS 3000
/* A host whose code is refused looks again, since the states may be mended. */
#define AGAIN_MS     10000
#define WARNINGS_MAX 20

static bool is_own(const struct hte_review *review)
{
    return review == &review->type->changes->own;
}

static void reset(struct hte_review *review)
{
    for (size_t i = 0; i < review->suspects_count; i++) {
        hte_form_free(review->suspects[i]);
    }
    hte_form_free(review->now);
    review->form = review->now = NULL;
    review->suspects_count = review->dropped = review->scanned = 0;
    review->compared = review->at_end = review->is_rollback = false;
    review->outdated = review->reads_page;
    review->after[0] = review->refusal[0] = '\0';
}

/* ---- warnings and the verdict -------------------------------------------- */

struct telling {
    struct hte_review *review;
    enum hte_verdict least; /* that is told */
    bool may_refuse;
    unsigned count;
};

static void tell(void *arg, enum hte_verdict verdict, const char *text)
{
    struct telling *t = arg;
    struct hte_review *review = t->review;
    char line[HTE_REFUSAL_MAX];

    if (verdict < t->least || t->count++ >= WARNINGS_MAX) {
        return;
    }
    (void)hti_utf8_format(line, sizeof(line), "%s: %s", review->type->name,
                          text);
    if (!t->may_refuse) {
        review->fn(review->arg, false, line);
    } else if (review->refusal[0] == '\0') {
        (void)hti_utf8_format(review->refusal, sizeof(review->refusal),
                              "%s, and the node has changes = strict", line);
    }
}

static void tell_all(struct hte_review *review, bool may_refuse)
{
    struct telling t = {review, review->is_rollback ? HTE_WARNED : HTE_NOTED,
                        may_refuse, 0};
    struct hte_change change = {review->now, review->now, review->form};

    hte_change_list(&change, tell, &t);
    t.least = review->is_rollback ? HTE_WARNED : HTE_MISREAD;
    for (size_t i = 0; i < review->suspects_count; i++) {
        change.was = review->suspects[i];
        if (!hte_form_resembles(change.was, change.now)) {
            hte_change_list(&change, tell, &t);
        }
    }
}

static void conclude(struct hte_review *review)
{
    const struct hte_manager *manager = review->type->manager;
    char refusal[HTE_REFUSAL_MAX];

    if (review->refusal[0] == '\0' &&
        review->dropped > review->type->changes->forms.rewritten &&
        !review->at_end && review->type->abilities.list) {
        (void)snprintf(review->refusal, sizeof(review->refusal),
                       "the new code lacks the migration of %s to version %u; "
                       "first run hardtack entities rewrite %s",
                       review->type->name, review->dropped, review->type->name);
    }
    if (review->refusal[0] != '\0' && hte_changes_are(manager, "warn")) {
        review->fn(review->arg, false, review->refusal);
        review->refusal[0] = '\0';
    }
    if (review->refusal[0] == '\0' && review->now != NULL) {
        tell_all(review,
                 hte_changes_are(manager, "strict") && !review->is_rollback);
    }
    memcpy(refusal, review->refusal, sizeof(refusal));
    reset(review);
    review->fn(review->arg, true, refusal[0] != '\0' ? refusal : NULL);
}

/* ---- the forms ----------------------------------------------------------- */

static void note_worst(void *arg, enum hte_verdict verdict, const char *text)
{
    enum hte_verdict *worst = arg;

    (void)text;
    *worst = verdict > *worst ? verdict : *worst;
}

static bool has_migration(const struct hte_forms *forms, uint32_t to)
{
    for (size_t i = 0; i < forms->count; i++) {
        if (forms->all[i].form->migrates_to == to) {
            return true;
        }
    }
    return false;
}

static void check_migration(struct hte_review *review,
                            const struct hte_form *now)
{
    const struct hte_form *next = review->form;

    if (next->migrates_to != 0 && next->migrates_to <= now->version &&
        !has_migration(&review->type->changes->forms, next->migrates_to)) {
        (void)snprintf(review->refusal, sizeof(review->refusal),
                       "%s has run with version %u already, so a new migration "
                       "must lead to a higher version than that",
                       review->type->name, now->version);
    }
    /* Even after a rewrite, a raw import may have brought old states back. */
    if (now->migrates_to != next->migrates_to) {
        review->dropped = now->migrates_to;
    }
}

/* The review copies the forms, because another one may read the history.  A
 * rollback concerns only the forms that have run since its code last did. */
static void find_suspects(struct hte_review *review, uint64_t since)
{
    const struct hte_forms *forms = &review->type->changes->forms;

    for (size_t i = 0; i < forms->count; i++) {
        const struct hte_change change = {forms->all[i].form, review->now,
                                          review->form};
        enum hte_verdict worst = HTE_SILENT;
        struct hte_form *copy = NULL;

        if (forms->all[i].revision > since) {
            hte_change_list(&change, note_worst, &worst);
        }
        if (worst >= (since != 0 ? HTE_WARNED : HTE_MISREAD) &&
            (copy = hte_form_unpack(change.was->packed)) != NULL) {
            review->suspects[review->suspects_count++] = copy;
        }
    }
}

/* Returns whether a subprocess returns after a crash.  Its defaults may differ
 * then, if the program computes them when it starts. */
static bool is_restart(const struct hte_review *review)
{
    const struct hte_type *type = review->type;

    return !is_own(review) && type->isolation->offer == NULL &&
           hte_form_resembles(review->form, type->form);
}

/* Code that differs from the latest form only in its notes is new code, but
 * that difference is never worth more than a warning. */
static void compare(struct hte_review *review)
{
    const struct hte_forms *forms = &review->type->changes->forms;
    const struct hte_form *now = hte_forms_last(forms), *next = review->form;
    uint64_t since = hte_forms_revision(forms, next);

    review->compared = true;
    if (now == NULL || next->version < now->version ||
        (review->now = hte_form_unpack(now->packed)) == NULL) {
        return;
    }
    review->is_rollback =
        since != 0 && (!hte_form_resembles(now, next) || is_restart(review));
    if (since == 0) {
        check_migration(review, now);
    }
    find_suspects(review, since);
}

/* ---- the states ---------------------------------------------------------- */

struct visit {
    struct hte_review *review;
    const char *id;
};

static void on_misread(void *arg, enum hte_verdict verdict, const char *text)
{
    const struct visit *visit = arg;
    struct hte_review *review = visit->review;

    (void)verdict;
    if (review->refusal[0] == '\0') {
        (void)hti_utf8_format(review->refusal, sizeof(review->refusal),
                              "%s/%s %s", review->type->name, visit->id, text);
    }
}

/* The arguments of a post also go to its method `otherwise`, which is one of
 * the sender. */
static void check_post(struct visit *visit,
                       const struct hte_change *change,
                       const Post *post)
{
    const struct hte_type *type = visit->review->type;
    ht_reader reader = ht_reader_block(post->args.data, post->args.len);
    struct hti_pb_in in = hti_pb_open(ht_read_bytes(&reader));
    ht_bytes request;

    if (post->releasing || ht_read_end(&reader) != HT_OK ||
        !hti_pb_len(&in, &request)) {
        return;
    }
    if (post->to[0] == '\0' || hte_type_find(type->manager, post->to) == type) {
        hte_change_check_post(change, post->method, request, on_misread, visit);
    }
    hte_change_check_post(change, post->otherwise, request, on_misread, visit);
}

static bool on_record(void *arg, const struct hte_scanned *found)
{
    struct hte_review *review = arg;
    struct visit visit = {review, found->id};
    char why[HTE_FINDING_MAX];
    ht_bytes state;

    if (review->outdated || found->stored == NULL) {
        return !review->outdated;
    }
    state = hte_bytes(found->stored->state);
    if (hte_stamp_is_below(state, review->dropped)) {
        (void)snprintf(why, sizeof(why),
                       "awaits the migration to version %u, which the new code "
                       "lacks; first run hardtack entities rewrite %s",
                       review->dropped, review->type->name);
        on_misread(&visit, HTE_MISREAD, why);
    }
    for (size_t i = 0; i < review->suspects_count; i++) {
        const struct hte_change change = {review->suspects[i], review->now,
                                          review->form};

        hte_change_check_state(&change, state, on_misread, &visit);
        for (size_t k = 0; k < found->stored->n_posts; k++) {
            check_post(&visit, &change, found->stored->posts[k]);
        }
    }
    return review->refusal[0] == '\0';
}

static void on_page(void *arg, const struct hte_scan_end *end)
{
    struct hte_review *review = arg;

    if (!review->outdated && end->err == HT_OK) {
        (void)snprintf(review->after, sizeof(review->after), "%s", end->last);
        review->scanned += end->scanned;
        review->at_end = !end->more;
    }
    review->reads_page = review->outdated = false;
    if (end->err != HT_ECLOSED) {
        hte_timer_set(review->type->manager, &review->timer,
                      end->err == HT_OK ? 1 : HTE_RETRY_MS);
    }
}

static bool needs_states(const struct hte_review *review)
{
    return (review->suspects_count > 0 || review->dropped != 0) &&
           !review->is_rollback && review->refusal[0] == '\0' &&
           review->type->abilities.list && !review->at_end &&
           review->scanned < SAMPLE &&
           hte_now(review->type->manager) < review->until_ms;
}

/* ---- steps --------------------------------------------------------------- */

/* A host that starts has nothing else to do until it can read the states. */
static bool must_wait(const struct hte_review *review)
{
    const struct hte_type *type = review->type;

    if (type->changes->read < review->read) {
        return is_own(review) || hte_now(type->manager) < review->until_ms;
    }
    return is_own(review) && hte_forms_last(&type->changes->forms) != NULL &&
           hte_forms_revision(&type->changes->forms, review->form) == 0 &&
           (!type->manager->current || type->health.state == HTE_UNCHECKED ||
            type->health.state == HTE_LOST);
}

static void step(struct hte_review *review)
{
    struct hte_manager *manager = review->type->manager;

    if (review->form == NULL || manager->presence != HTE_STAYING) {
        return;
    }
    if (!review->compared && must_wait(review)) {
        hte_timer_set(manager, &review->timer, HTE_TICK_MS);
        return;
    }
    if (!review->compared) {
        compare(review);
        review->until_ms = hte_now(manager) + SAMPLE_MS;
    }
    if (!needs_states(review)) {
        conclude(review);
        return;
    }
    hte_timer_set(manager, &review->timer, HTE_RETRY_MS);
    if (!review->reads_page) {
        review->reads_page = true;
        hte_scan(review->type, &(struct hte_scan_spec){.after = review->after,
                                                       .limit = HTE_PAGE_MAX,
                                                       .visit = on_record,
                                                       .done = on_page,
                                                       .arg = review});
    }
}

void hte_reviews_step(struct hte_changes *changes)
{
    step(&changes->own);
    step(&changes->offered);
}

static void begin(struct hte_review *review, const struct hte_form *form)
{
    struct hte_type *type = review->type;

    review->form = form;
    review->until_ms = hte_now(type->manager) + HISTORY_MS;
    review->read = hte_history_read(type->changes);
    hte_timer_set(type->manager, &review->timer, 1);
}

static void on_timer(struct hte_timer *timer)
{
    struct hte_review *review = HTI_CONTAINER(timer, struct hte_review, timer);

    if (review->form == NULL && is_own(review) &&
        hte_refusal_of(review->type) != NULL) {
        begin(review, review->type->form);
    }
    step(review);
}

/* ---- the node's own code ------------------------------------------------- */

static void set_refusal(struct hte_type *type, const char *text)
{
    (void)snprintf(type->changes->refusal, HTE_REFUSAL_MAX, "%s", text);
    hte_health_step(type);
    type->manager->marked_shards = true;
    hte_shards_mark(type);
}

static void on_own(void *arg, bool is_end, const char *text)
{
    struct hte_type *type = arg;

    if (!is_end) {
        ht_node_log(type->manager->node, HT_LOG_WARN, "HT-ENTITY-CHANGED",
                    "type=%s text=%s", type->name, text);
    } else if (text != NULL) {
        set_refusal(type, text);
        hte_timer_clear(type->manager, &type->changes->own.timer);
        hte_timer_set(type->manager, &type->changes->own.timer, AGAIN_MS);
    } else {
        hte_history_add(type->changes);
        set_refusal(type, "");
    }
}

static bool has_changes(struct hte_type *type)
{
    struct hte_changes *changes;

    if (type->changes == NULL &&
        (changes = calloc(1, sizeof(*changes))) != NULL) {
        changes->type = changes->own.type = changes->offered.type = type;
        changes->own.timer.fire = changes->offered.timer.fire = on_timer;
        changes->own.fn = on_own;
        changes->own.arg = type;
        hte_history_init(changes);
        type->changes = changes;
    }
    return type->changes != NULL;
}

/* A node that is alone has no history when it starts. */
void hte_review_adopt(struct hte_type *type,
                      struct hte_form *form,
                      bool is_reviewed)
{
    if (hte_form_equals(form, type->form)) {
        hte_form_free(form);
        return;
    }
    if (type->changes != NULL) {
        reset(&type->changes->own);
        set_refusal(type, "");
    }
    hte_form_free(type->form);
    type->form = form;
    hte_assigned_describe(type, form);
    if (form == NULL || !has_changes(type)) {
        return;
    }
    if (is_reviewed || type->manager->config.alone) {
        hte_history_add(type->changes);
    } else {
        begin(&type->changes->own, form);
    }
}

/* ---- code that replaces it ----------------------------------------------- */

bool hte_review_offer(struct hte_type *type,
                      const struct hte_form *form,
                      hte_review_fn fn,
                      void *arg)
{
    if (!has_changes(type) || type->changes->offered.form != NULL) {
        return false;
    }
    type->changes->offered.fn = fn;
    type->changes->offered.arg = arg;
    begin(&type->changes->offered, form);
    return true;
}

void hte_review_cancel(struct hte_type *type, const void *arg)
{
    if (type->changes != NULL && type->changes->offered.arg == arg) {
        reset(&type->changes->offered);
    }
}

void hte_review_fini(struct hte_type *type)
{
    if (type->changes != NULL) {
        reset(&type->changes->own);
        reset(&type->changes->offered);
        hte_history_fini(type->changes);
        free(type->changes);
    }
    hte_form_free(type->form);
}

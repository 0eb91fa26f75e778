/* SPDX-License-Identifier: Apache-2.0 */
/* probation.c - looks for *witnesses*, peers that know of another store with
 * the same name as our newly created one.  See probation.h for the rules. */
#include "addons/store/kv/formation/probation.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/data/table.h"
#include "base/text/utf8.h"

#define PROBATION_MS 120000u
/* How long we consider another store withdrawn after it has announced that it
 * is.  The announcement is repeated every round, and a round takes 3 s if it
 * has to wait for an unresponsive peer. */
#define WITHDRAWN_MS 5000u

void hts_kv_probation_describe(struct hts_kv_probation *probation,
                               uint64_t now_ms,
                               Report *report)
{
    report->probation_ms = probation->ends_ms - MIN(probation->ends_ms, now_ms);
    report->waived = probation->waived;
    report->witnesses = probation->witnesses;
    report->n_witnesses = probation->count;
    report->witness = probation->near;
}

bool hts_kv_probation_is_open(const struct hts_kv_probation *probation,
                              uint64_t now_ms)
{
    return !probation->waived &&
           (now_ms < probation->ends_ms || probation->count > 0);
}

/* Adds a witness to the list if `may_add` is set and there is room.  Returns
 * true if the witness was already on the list or `may_add` is set. */
static bool
add_witness(struct hts_kv_probation *probation, uint64_t witness, bool may_add)
{
    for (size_t i = 0; i < probation->count; i++) {
        if (probation->witnesses[i] == witness) {
            return true;
        }
    }
    if (may_add && probation->count < HTI_KV_WITNESSES_MAX) {
        probation->witnesses[probation->count++] = witness;
    }
    return may_add;
}

/* Merges in the probation state that the other members of our group have
 * reported.  We adopt the end time of the probation from another member only
 * once, because the delay of each report would otherwise push it back.  The
 * probation period starts to run only when the store can accept writes. */
static void merge_reports(struct hts_kv_probation *probation,
                          const struct hts_kv_view *view,
                          uint64_t now_ms)
{
    bool is_used = !view->self->unused;

    for (size_t i = 0; i < view->count; i++) {
        const Report *other = view->reports[i];

        if (other == view->self || other->group != probation->group) {
            continue;
        }
        is_used |= !other->unused;
        probation->waived |= other->waived;
        if (probation->ends_ms == 0 && other->probation_ms != 0) {
            probation->ends_ms =
                now_ms + MIN(other->probation_ms, PROBATION_MS);
        }
        for (size_t k = 0; k < other->n_witnesses; k++) {
            (void)add_witness(probation, other->witnesses[k], true);
        }
    }
    if (!is_used && now_ms < probation->ends_ms) {
        probation->ends_ms = now_ms + PROBATION_MS;
    }
}

static uint64_t witness_of(const char *node, uint64_t store)
{
    return hti_hash_stable(node, strlen(node), store);
}

void hts_kv_probation_hear_withdrawn(struct hts_kv_probation *probation,
                                     uint64_t store,
                                     uint64_t now_ms)
{
    size_t at = store % HTI_KV_WITHDRAWN_MAX;

    probation->withdrawn[at].store = store;
    probation->withdrawn[at].until_ms = now_ms + WITHDRAWN_MS;
}

/* Returns whether `store` has withdrawn in favour of ours.  We accept this only
 * from a store with a higher id.  Otherwise, two stores that had stopped each
 * other would both resume. */
static bool gives_way(const struct hts_kv_probation *probation,
                      uint64_t store,
                      uint64_t now_ms)
{
    size_t at = store % HTI_KV_WITHDRAWN_MAX;

    return store > probation->group &&
           probation->withdrawn[at].store == store &&
           now_ms < probation->withdrawn[at].until_ms;
}

/* Returns whether `other` counts as a witness, that is, a peer that knows of
 * another store with our name.  A new witness counts, and is recorded, only
 * while the probation is still running.  A `known` value of 1 is not a store
 * id; it only means that one of that node's peers may know of a store. */
static bool is_witness(struct hts_kv_probation *probation,
                       const Report *other,
                       uint64_t now_ms)
{
    uint64_t store = other->finished ? other->store : other->known;

    return store > 1 && store != probation->group &&
           add_witness(probation, witness_of(other->node, store),
                       now_ms < probation->ends_ms) &&
           !gives_way(probation, store, now_ms);
}

/* Looks in this round's reports for a witness (a peer that knows of another
 * store with our name), and updates probation->near and probation->any.  A
 * member reports only a witness that it sees itself, so that stale information
 * cannot circulate among the members.  The previous round's witness still
 * counts if it did not reply, or if a member that might see it did not
 * reply. */
static void find_witness(struct hts_kv_probation *probation,
                         const struct hts_kv_view *view,
                         uint64_t now_ms)
{
    if (!view->is_witness_silent) {
        probation->near[0] = '\0';
    }
    if (!view->is_member_silent) {
        memcpy(probation->any, probation->near, sizeof(probation->any));
    }
    for (size_t i = 0; i < view->count; i++) {
        const Report *other = view->reports[i];

        if (other->group != probation->group &&
            is_witness(probation, other, now_ms)) {
            (void)snprintf(probation->near, sizeof(probation->near), "%s",
                           other->node);
            memcpy(probation->any, probation->near, sizeof(probation->any));
        } else if (other->group == probation->group && other != view->self &&
                   other->witness[0] != '\0') {
            (void)snprintf(probation->any, sizeof(probation->any), "%s",
                           other->witness);
        }
    }
}

void hts_kv_probation_update(struct hts_kv_probation *probation,
                             const struct hts_kv_view *view,
                             uint64_t now_ms,
                             struct hts_kv_plan *plan)
{
    const Report *self = view->self;
    bool is_restored = self->store != 0 && self->store != self->group;

    if (is_restored ||
        (probation->group != 0 && probation->group != self->group)) {
        *probation = (struct hts_kv_probation){};
    }
    probation->group = self->group;
    if (plan->step == HTI_KV_CREATE) {
        probation->ends_ms = view->forced ? 0 : now_ms + PROBATION_MS;
    }
    if (probation->group == 0) {
        return;
    }
    merge_reports(probation, view, now_ms);
    find_witness(probation, view, now_ms);
    probation->waived |= view->forced && probation->count > 0;
    if (!probation->waived && probation->any[0] != '\0' &&
        plan->standing < HTI_KV_RIVALLED) {
        plan->standing = HTI_KV_RIVALLED;
        (void)hti_utf8_format(
            plan->text, sizeof(plan->text),
            "this store is new, and %s knows another of this name, so this "
            "member does not serve; "
            "bring back or restore that store (docs/restoring.md), or run "
            "'hardtack raft create' here to keep the new one",
            probation->any);
    }
}

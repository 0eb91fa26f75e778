/* SPDX-License-Identifier: Apache-2.0 */
/* plan.c - the rules by which a store forms and heals itself.  Each function
 * that takes a plan implements one rule, and hts_kv_plan() applies the rules in
 * order. */
#include "addons/store/kv/formation/plan.h"

#include <stdarg.h>
#include <string.h>

#include "addons/store/kv/formation/list.h"
#include "base/text/utf8.h"

#define LOST_MAJORITY "see 'A lost majority' in docs/store-operations.md"

/* Sets the plan's status and formats its message.  Always returns true, so that
 * a rule can end with `return set_standing(...)`. */
static bool __attribute__((format(printf, 3, 4))) set_standing(
    struct hts_kv_plan *plan, enum hts_kv_standing is, const char *format, ...)
{
    va_list args;

    plan->standing = is;
    va_start(args, format);
    (void)hti_utf8_format_v(plan->text, sizeof(plan->text), format, args);
    va_end(args);
    return true;
}

/* ---- reading reports ----------------------------------------------------- */

static const Report *report_of(const struct hts_kv_view *view, const char *node)
{
    for (size_t i = 0; i < view->count; i++) {
        if (strcmp(view->reports[i]->node, node) == 0) {
            return view->reports[i];
        }
    }
    return NULL;
}

static const Seat *seat_of(const Report *report, const char *node)
{
    for (size_t i = 0; i < report->n_seats; i++) {
        if (strcmp(report->seats[i]->node, node) == 0) {
            return report->seats[i];
        }
    }
    return NULL;
}

static bool lists(const Report *report, const char *node)
{
    return hts_kv_list_has(report->list, report->n_list, node);
}

static bool same_list(const Report *a, const Report *b)
{
    bool same = a->n_list == b->n_list;

    for (size_t i = 0; same && i < a->n_list; i++) {
        same = strcmp(a->list[i], b->list[i]) == 0;
    }
    return same;
}

/* Returns whether `member` is a voter in the latest Raft configuration that
 * `judge` has. */
static bool is_voter_in(const Report *member, const Report *judge)
{
    const Seat *seat = seat_of(judge, member->node);

    return seat != NULL && seat->id == member->id && seat->voter;
}

static bool log_is_newer(const Report *a, const Report *b)
{
    return a->last_term != b->last_term ? a->last_term > b->last_term
                                        : a->last_index > b->last_index;
}

/* A count of the voters in one member's Raft configuration.  A voter is
 * `present` if it is running with its data intact, and `lost` if it has lost
 * its directory or some log entries.  It is neither if its node did not reply
 * or its member is down. */
struct tally {
    size_t voters, present, lost;
    /* Present voters that would not vote for the member, because their logs are
     * newer. */
    size_t ahead;
};

static struct tally count_voters(const struct hts_kv_view *view,
                                 const Report *of)
{
    struct tally tally = {};

    for (size_t i = 0; i < of->n_seats; i++) {
        const Seat *seat = of->seats[i];
        const Report *other = report_of(view, seat->node);

        tally.voters += seat->voter != 0;
        if (seat->voter && other != NULL && other->id == seat->id &&
            !other->has_lost) {
            tally.present++;
            tally.ahead += log_is_newer(other, of);
        } else if (seat->voter && other != NULL && other->id != 0) {
            tally.lost++;
        }
    }
    return tally;
}

/* Writes to `ret` the names of the nodes in `members` that have no running
 * member, omitting any that do not fit.  Returns whether there are any. */
static bool find_absent(const struct hts_kv_view *view, char ret[400])
{
    size_t len = 0;

    ret[0] = '\0';
    for (size_t i = 0; i < view->self->n_list; i++) {
        const char *node = view->self->list[i];
        const Report *other = report_of(view, node);

        if ((other == NULL || other->id == 0) && len + strlen(node) < 396) {
            if (len > 0) {
                memcpy(ret + len, ", ", 2);
                len += 2;
            }
            memcpy(ret + len, node, strlen(node) + 1);
            len += strlen(node);
        }
    }
    return len > 0;
}

/* Returns the report of a listed node whose `members` setting differs from
 * ours, or NULL if there is none. */
static const Report *find_other_list(const struct hts_kv_view *view)
{
    for (size_t i = 0; i < view->self->n_list; i++) {
        const Report *other = report_of(view, view->self->list[i]);

        if (other != NULL && other->id != 0 && !same_list(other, view->self)) {
            return other;
        }
    }
    return NULL;
}

/* ---- rules for an empty directory ---------------------------------------- */

/* Makes this node wait if the store already exists on another node.  Only the
 * leader can add a member, so there is nothing else that we can do.  If an
 * operator has run `raft create`, we consider only the listed nodes.  Returns
 * whether the rule applies. */
static bool wait_to_join(const struct hts_kv_view *view,
                         struct hts_kv_plan *plan)
{
    const Report *holder = NULL;

    for (size_t i = 0; i < view->count; i++) {
        const Report *other = view->reports[i];

        if ((other->group != 0 || other->n_seats > 0) &&
            (!view->forced || lists(view->self, other->node)) &&
            (holder == NULL || other->leads)) {
            holder = other;
        }
    }
    if (holder == NULL) {
        return false;
    }
    if (!holder->leads) {
        return set_standing(
            plan, HTI_KV_WAITING,
            "the store exists on %s, and this node waits for a leader "
            "to add it; if none comes, " LOST_MAJORITY,
            holder->node);
    }
    return set_standing(plan, HTI_KV_WAITING,
                        "this node waits for the leader %s to add it%s",
                        holder->node,
                        lists(holder, view->self->node)
                            ? ""
                            : ", but is not in that node's setting members");
}

/* Makes this node wait until all listed nodes are trusted, run a member, and
 * have the same `members` setting.  Returns whether it must wait. */
static bool wait_for_listed(const struct hts_kv_view *view,
                            struct hts_kv_plan *plan)
{
    const Report *other = find_other_list(view);
    char absent[400];

    if (other != NULL) {
        return set_standing(
            plan, HTI_KV_WAITING,
            "no store is created, because the setting members differs "
            "between this node and %s",
            other->node);
    }
    if (view->distrusted[0] != '\0') {
        return set_standing(
            plan, HTI_KV_WAITING,
            "no store is created, because %s is hidden or restricted, or "
            "is no Hardtack node",
            view->distrusted);
    }
    return find_absent(view, absent) &&
           set_standing(plan, HTI_KV_WAITING, "this node waits for %s", absent);
}

/* Makes this node wait, rather than create an empty store, if some node may
 * know of an earlier store or has not replied.  Returns whether it must
 * wait. */
static bool wait_for_restore(const struct hts_kv_view *view,
                             struct hts_kv_plan *plan)
{
    /* Search backwards, because our own report comes first and may only be
     * repeating what another node told us. */
    for (size_t i = view->count; i-- > 0;) {
        if (view->reports[i]->known != 0) {
            return set_standing(
                plan, HTI_KV_WAITING,
                "all members are empty, but %s or a peer of it may know "
                "a store of this "
                "name; restore it (docs/restoring.md), or run 'hardtack "
                "raft create' on %s for an empty store",
                view->reports[i]->node, view->self->list[0]);
        }
    }
    return view->silent[0] != '\0' &&
           set_standing(
               plan, HTI_KV_WAITING,
               "this node waits for %s to say whether it knows a store of this "
               "name; 'hardtack raft create' on %s does not wait for that",
               view->silent, view->self->list[0]);
}

/* Returns whether a peer outside `members` may know of a store.  A listed node
 * reports this on behalf of the peers that are connected only to it.  Those
 * peers never pass on what they hear from others, so the information cannot go
 * round in a loop. */
static bool hears_of_store(const struct hts_kv_view *view)
{
    bool hears = view->silent[0] != '\0';

    for (size_t i = 0; i < view->count; i++) {
        const Report *other = view->reports[i];

        hears |= !lists(other, other->node) &&
                 (other->known != 0 || other->n_seats > 0);
    }
    return hears;
}

/* Makes the plan for a node whose directory is empty.  If there is no reason to
 * wait, the first node in the sorted `members` list creates the store. */
static void plan_empty(const struct hts_kv_view *view, struct hts_kv_plan *plan)
{
    const Report *self = view->self;

    if (!lists(self, self->node)) {
        (void)set_standing(
            plan, HTI_KV_WARNED,
            "the setting members does not name this node, %s, so it keeps "
            "no copy of the store",
            self->node);
        return;
    }
    plan->hears = hears_of_store(view);
    if (wait_to_join(view, plan) || wait_for_listed(view, plan) ||
        (!view->forced && wait_for_restore(view, plan))) {
        return;
    }
    (void)set_standing(plan, HTI_KV_WAITING,
                       "this node waits for %s to create the store",
                       self->list[0]);
    if (view->steady && strcmp(self->list[0], self->node) == 0) {
        plan->step = HTI_KV_CREATE;
    }
}

/* ---- rules for a directory that must not be used ------------------------- */

/* Takes this member out of service if another group holds a newer, restored
 * copy of our store.  Returns whether the rule applies.
 *
 * The rule is skipped if our own group was also restored and we have not yet
 * applied its first command, Found, as can happen just after starting.  That
 * command sets `since`, by which we tell which copy is newer. */
static bool yield_to_restored(const struct hts_kv_view *view,
                              struct hts_kv_plan *plan)
{
    const Report *self = view->self;
    bool found = false;

    if (!self->finished && self->store != self->group) {
        return false;
    }
    for (size_t i = 0; i < view->count; i++) {
        const Report *other = view->reports[i];

        if (other->store == self->store && other->group != self->group &&
            other->store != other->group &&
            (other->finished ? other->since > self->since
                             : other->leads && other->unused) &&
            plan->standing != HTI_KV_SUPERSEDED) {
            found = set_standing(
                plan, other->finished ? HTI_KV_SUPERSEDED : HTI_KV_REFUSED,
                "%s has a restored copy of this store, so this member "
                "does not serve; to join that copy and lose all writes since "
                "its backup, stop this node, "
                "move its directory aside, and start it; to keep this store "
                "and lose all writes to that copy, "
                "stop the members that have the copy, move their directories "
                "aside, put back any old ones, and restart all nodes",
                other->node);
        }
    }
    return found;
}

/* Handles a member that has lost log entries, by waiting for the leader to
 * remove it and then setting its files aside.  The member keeps its id until
 * the removal is committed, because until then its files may be needed to
 * recover from a lost majority.  Returns whether the rule applies. */
static bool leave_after_loss(const struct hts_kv_view *view,
                             struct hts_kv_plan *plan)
{
    const Report *self = view->self;

    if (!self->has_lost) {
        return false;
    }
    for (size_t i = 0; i < view->count; i++) {
        const Report *other = view->reports[i];
        const Seat *seat = seat_of(other, self->node);

        if (other->group == self->group && other->leads &&
            other->seats_committed && log_is_newer(other, self) &&
            (seat == NULL || seat->id != self->id)) {
            plan->step = HTI_KV_SET_ASIDE;
            plan->id = self->id;
        }
    }
    return set_standing(
        plan, HTI_KV_WAITING,
        "this member has lost entries, and waits for a leader to "
        "replace it; if none comes, " LOST_MAJORITY);
}

/* Takes this member out of service if the leader's configuration shows that it
 * has been replaced or removed.  Returns whether the rule applies. */
static bool yield_to_successor(const struct hts_kv_view *view,
                               struct hts_kv_plan *plan)
{
    const Report *self = view->self;

    for (size_t i = 0; i < view->count; i++) {
        const Report *other = view->reports[i];
        const Seat *seat = seat_of(other, self->node);

        if (other->group == self->group && other->leads &&
            log_is_newer(other, self) && lists(self, self->node) &&
            (seat != NULL ? seat->id != self->id : is_voter_in(self, self))) {
            return set_standing(
                plan, HTI_KV_REFUSED,
                "this directory belongs to a member that was replaced "
                "or removed; to join again, stop this node, delete its "
                "directory, and start it");
        }
    }
    return false;
}

/* Returns whether the report is from a new group, as opposed to a restored one,
 * that has no commands yet. */
static bool is_blank(const Report *report)
{
    return report->unused && report->store == report->group;
}

/* Returns whether this node's group has never held a command, and has lost so
 * many of its directories that none of its members can win an election. */
static bool can_never_finish(const struct hts_kv_view *view)
{
    char absent[400];

    if (find_absent(view, absent)) {
        return false;
    }
    for (size_t i = 0; i < view->count; i++) {
        const Report *other = view->reports[i];
        struct tally tally = count_voters(view, other);

        /* A member that lacks the `members` setting does not report its group,
         * so it could belong to ours. */
        if (other->group == 0 && other->n_seats > 0) {
            return false;
        }
        if (other->group == view->self->group &&
            (!is_blank(other) || other->leads ||
             tally.present + tally.lost < tally.voters ||
             (is_voter_in(other, other) &&
              tally.present - tally.ahead > tally.voters / 2))) {
            return false;
        }
    }
    return true;
}

/* ---- rules for the leader ------------------------------------------------ */

/* Returns whether the group has enough voters to start accepting writes.  A new
 * group needs every node in `members`.  A restored group needs a majority of
 * them, which leaves the group that it replaces without one. */
static bool may_finish(const struct hts_kv_view *view)
{
    const Report *self = view->self;
    size_t voters = 0;

    for (size_t i = 0; i < self->n_list; i++) {
        const Report *other = report_of(view, self->list[i]);

        voters += other != NULL && is_voter_in(other, self) &&
                  is_voter_in(other, other);
    }
    return self->store == self->group ? voters == self->n_list
                                      : voters > self->n_list / 2;
}

/* Decides whether the leader should add the listed node `other`, remove it, or
 * leave it as it is. */
static enum hts_kv_step step_for(const struct hts_kv_view *view,
                                 const Report *other)
{
    const Seat *seat = seat_of(view->self, other->node);
    struct tally tally = count_voters(view, view->self);

    if (other->has_lost) {
        return seat != NULL && seat->id == other->id ? HTI_KV_REMOVE
                                                     : HTI_KV_STAY;
    }
    if (seat == NULL) {
        /* A learner may already belong to our group without being in the
         * configuration.  That happens if the entry that added it was lost
         * along with an earlier leader. */
        return other->group == 0 || (other->group == view->self->group &&
                                     !is_voter_in(other, other))
                   ? HTI_KV_ADD
                   : HTI_KV_STAY;
    }
    if (seat->id == other->id) {
        return seat->voter ? HTI_KV_STAY : HTI_KV_ADD;
    }
    return other->group == 0 && tally.present > tally.voters / 2 ? HTI_KV_REMOVE
                                                                 : HTI_KV_STAY;
}

/* Chooses the leader's next step, which is either to let a new or restored
 * group start accepting writes, or to make one membership change. */
static void plan_leader_step(const struct hts_kv_view *view,
                             struct hts_kv_plan *plan)
{
    const Report *self = view->self;

    if (!self->finished && may_finish(view)) {
        plan->step = HTI_KV_FINISH;
    }
    for (size_t i = 0; i < self->n_list && plan->step == HTI_KV_STAY; i++) {
        const Report *other =
            report_of(view, self->list[(view->round + i) % self->n_list]);

        if (other != NULL && lists(other, other->node)) {
            plan->step = step_for(view, other);
            plan->node = other->node;
        }
    }
}

/* ---- status messages ----------------------------------------------------- */

static bool warn_of_other_group(const struct hts_kv_view *view,
                                enum hts_kv_standing is,
                                struct hts_kv_plan *plan)
{
    for (size_t i = 0; i < view->self->n_list; i++) {
        const Report *other = report_of(view, view->self->list[i]);

        if (other != NULL && other->group != 0 &&
            other->group != view->self->group) {
            return set_standing(
                plan, is,
                "%s and this node have different stores, or different "
                "copies of one store; keep one, and move the "
                "directories of the other aside",
                other->node);
        }
    }
    return false;
}

static bool wait_until_finished(const struct hts_kv_view *view,
                                struct hts_kv_plan *plan)
{
    const Report *self = view->self;
    char absent[400];

    return self->unused && !self->finished &&
           (warn_of_other_group(view, HTI_KV_WAITING, plan) ||
            set_standing(
                plan, HTI_KV_WAITING, "the %s vote in it%s%s",
                is_blank(self) ? "new store waits until all members"
                               : "restored store waits until most members",
                find_absent(view, absent) ? "; absent: " : "", absent));
}

/* Warns, on the leader, about a voter that the `members` setting does not name.
 * Such a voter still counts towards the size of the majority, even if it is
 * gone for good. */
static void warn_of_unlisted_voter(const Report *self, struct hts_kv_plan *plan)
{
    for (size_t i = 0; i < self->n_seats; i++) {
        const Seat *seat = self->seats[i];

        if (self->leads && seat->voter && !lists(self, seat->node)) {
            (void)set_standing(
                plan, HTI_KV_WARNED,
                "%s is a member, but the setting members does not name "
                "it; name it there, or run 'hardtack raft remove %s'",
                seat->node, seat->node);
        }
    }
}

/* Sets the plan's status and message for a member that belongs to a group. */
static void set_member_standing(const struct hts_kv_view *view,
                                struct hts_kv_plan *plan)
{
    const Report *self = view->self;
    const Report *other = find_other_list(view);
    struct tally tally = count_voters(view, self);
    bool joins = lists(self, self->node) && !is_voter_in(self, self);

    if (!is_blank(self) && tally.lost > 0 &&
        tally.voters - tally.lost <= tally.voters / 2) {
        enum hts_kv_standing is =
            joins || !self->finished ? HTI_KV_WAITING : HTI_KV_WARNED;

        /* Check first whether the other nodes have a different group.  If they
         * were restored from a backup, the recovery procedure for a lost
         * majority would replace their store with our outdated one. */
        if (!warn_of_other_group(view, is, plan)) {
            (void)set_standing(
                plan, is,
                "%zu of %zu members have lost their directories, so the store "
                "cannot heal itself; " LOST_MAJORITY,
                tally.lost, tally.voters);
        }
        return;
    }
    if (wait_until_finished(view, plan) ||
        (joins &&
         set_standing(plan, HTI_KV_WAITING, "this node does not vote yet")) ||
        warn_of_other_group(view, HTI_KV_WARNED, plan)) {
        return;
    }
    if (other != NULL) {
        (void)set_standing(
            plan, HTI_KV_WARNED,
            "the setting members differs between this node and %s",
            other->node);
    } else {
        warn_of_unlisted_voter(self, plan);
    }
}

void hts_kv_plan(const struct hts_kv_view *view, struct hts_kv_plan *ret_plan)
{
    *ret_plan = (struct hts_kv_plan){.step = HTI_KV_STAY, .node = ""};
    if (view->self->group == 0) {
        plan_empty(view, ret_plan);
        return;
    }
    if (yield_to_restored(view, ret_plan) || leave_after_loss(view, ret_plan) ||
        yield_to_successor(view, ret_plan)) {
        return;
    }
    if (view->self->leads) {
        plan_leader_step(view, ret_plan);
    } else if (view->steady && can_never_finish(view)) {
        ret_plan->step = HTI_KV_DISCARD;
    }
    set_member_standing(view, ret_plan);
}

static uint64_t mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ (hash >> 29);
}

uint64_t hts_kv_view_digest(const struct hts_kv_view *view)
{
    uint64_t sum = 0; /* summing makes the order of reports irrelevant */

    for (size_t i = 0; i < view->count; i++) {
        const Report *report = view->reports[i];
        uint64_t hash =
            mix(mix(mix(1, report->run), report->id), report->group);

        hash = mix(mix(hash, report->n_seats), is_voter_in(report, report));
        if (report->unused) {
            hash = mix(mix(hash, report->last_term), report->last_index + 1);
        }
        /* Ignore nodes that are not running a member, since they may come and
         * go arbitrarily often. */
        sum += report->id != 0 ? hash : 0;
    }
    return sum;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* work.c - finds out which accepted work the subprocess's actors still have, so
 * that an upgrade can wait for it (parent/closing.c).
 *
 * Thread: the one that reads the parent's records. */
#include <stdlib.h>

#include "actor/call/call.h"
#include "actor/groups/groups.h"
#include "actor/inspect/inspect.h"
#include "actor/mailbox/control.h"
#include "actor/run/blocking.h"
#include "actor/run/peer_cleanup.h"
#include "actor/run/work.h"
#include "actor/send/put.h"
#include "actor/state/slot.h"
#include "actor/supervise/retire.h"
#include "subprocess/inside/state.h"

/* Returns the actor's entry, or NULL if it was spawned after the census. */
static const struct hti_elder *elder_of(const struct hti_census *census,
                                        const ht_actor *a)
{
    return a->index < census->count && census->elders[a->index].pid == a->pid
               ? &census->elders[a->index]
               : NULL;
}

/* Returns whether the actor is a *poller*: it has been in its init or in one
 * timer callback since before the upgrade, and keeps making blocking calls
 * there.  A younger callback, or one that still awaits the same reply, may be
 * doing an accepted job.
 *
 * A poller has no other work.  In particular, it has no messages queued, except
 * for a singleton's HT_GLOBAL_HELD. */
static bool is_poller(const struct hti_uplink *uplink, const ht_actor *a)
{
    const struct hti_elder *elder = elder_of(&uplink->at_start, a);
    bool is_elder = elder != NULL && elder->handled == a->handled;

    if (!hti_wait_is_own(a) ||
        (hti_slot_work(a) & HTI_WORK_ANY) != HTI_WORK_MESSAGES ||
        HTI_LOAD_MESSAGES(a->load) > (unsigned)hti_directory_is_global(
                                         uplink->node->directory, a->pid)) {
        return false;
    }
    if ((a->drain_marks & HTI_DRAIN_BACKGROUND) != 0) {
        return is_elder || a->handled == 0;
    }
    return is_elder && !uplink->is_beginning &&
           (elder->tag == 0 || !hti_rt_is_pending(uplink->node, elder->tag));
}

static bool is_carried(struct hti_carriage *carriage, uint64_t pid)
{
    bool is;

    pthread_mutex_lock(&carriage->lock);
    is = hti_carried_find(carriage, pid) != NULL;
    pthread_mutex_unlock(&carriage->lock);
    return is;
}

/* Returns whether the actor has accepted work of the given kinds.  A carried
 * actor takes its stash along, so that does not count. */
static bool
has_work(struct hti_uplink *uplink, const ht_actor *a, unsigned kinds)
{
    unsigned work = hti_slot_work(a) & kinds;

    if (work == HTI_WORK_STASH && is_carried(&uplink->carriage, a->pid)) {
        work = 0;
    }
    return (work != 0 || (a->busy && a->pid != 0)) && !is_poller(uplink, a);
}

/* Like has_work(), but false for an entity, since entities move by themselves.
 */
static bool
holds_up_pause(struct hti_uplink *uplink, const ht_actor *a, unsigned kinds)
{
    return has_work(uplink, a, kinds) &&
           ((a->drain_marks & HTI_DRAIN_LAST) == 0 ||
            hti_directory_is_global(uplink->node->directory, a->pid));
}

/* If memory runs out, the census is empty. */
static void take_census(ht_node *node, struct hti_census *census)
{
    uint32_t count = 1;

    while (hti_slot_at(node, count) != NULL) {
        count++;
    }
    free(census->elders);
    census->elders = calloc(count, sizeof(*census->elders));
    census->count = census->elders != NULL ? count : 0;
    for (uint32_t i = 1; i < census->count; i++) {
        const ht_actor *a = hti_slot_at(node, i);

        census->elders[i] =
            (struct hti_elder){.pid = a->pid,
                               .handled = a->handled,
                               .backlog = HTI_LOAD_MESSAGES(a->load)};
    }
    for (uint64_t table = 0; table <= UINT8_MAX; table++) {
        const struct hti_flight *f;

        for (uint64_t at = table << 56; (f = hti_flight_find(node, at)) != NULL;
             at++) {
            uint64_t tag = hti_flight_tag(f);
            const ht_actor *a = hti_actor_find(node, f->caller);

            if (a != NULL && a->index < census->count &&
                hti_rt_is_pending(node, tag)) {
                census->elders[a->index].tag = tag;
            }
        }
    }
}

/* Work may move to a slot that we have passed, so we make two passes, and no
 * actor may handle anything in between. */
bool hti_uplink_only_polls(struct hti_uplink *uplink,
                           unsigned kinds,
                           unsigned flags)
{
    ht_node *node = uplink->node;
    bool begins = (flags & HTI_STOP_BEGINS) != 0;
    uint64_t sums[2] = {0};
    const ht_actor *a;

    if (begins && !uplink->is_beginning) {
        take_census(node, &uplink->at_start);
    }
    uplink->is_beginning = begins;
    for (size_t pass = 0; pass < 2; pass++) {
        for (uint32_t i = 1; (a = hti_slot_at(node, i)) != NULL; i++) {
            if (holds_up_pause(uplink, a, kinds)) {
                return false;
            }
            sums[pass] += a->pid + a->handled;
        }
    }
    return sums[0] == sums[1] && node->peer_cleanups->count == 0;
}

/* Returns the actor that has spawned the actor `pid` with a link, or 0. */
static uint64_t parent_of(ht_node *node, uint64_t pid)
{
    ht_actor *a = hti_actor_lock(node, pid);
    uint64_t parent = a != NULL ? a->parent : 0;

    if (a != NULL) {
        hti_actor_unlock(a);
    }
    return parent;
}

/* Returns whether the actor `pid` is `ancestor`, or was spawned with a link by
 * it or by another such descendant. */
static bool descends_from(ht_node *node, uint64_t pid, uint64_t ancestor)
{
    while (pid != ancestor && pid != 0) {
        pid = parent_of(node, pid);
    }
    return pid == ancestor;
}

static bool is_mover(const ht_actor *a)
{
    return (a->traits & HTI_TRAIT_FAR_CHILD) != 0 ||
           hti_directory_is_global(a->node->directory, a->pid);
}

/* Returns whether the actor is a singleton or a remote child, or descends from
 * one. */
static bool ends_with_mover(const ht_actor *a)
{
    while (a != NULL && !is_mover(a)) {
        a = hti_actor_find(a->node, parent_of(a->node, a->pid));
    }
    return a != NULL;
}

void hti_uplink_log_pollers(const struct hti_uplink *uplink, uint64_t child)
{
    const ht_actor *a;

    for (uint32_t i = 1; (a = hti_slot_at(uplink->node, i)) != NULL; i++) {
        if ((a->drain_marks & HTI_DRAIN_BACKGROUND) == 0 &&
            is_poller(uplink, a) &&
            (child != 0 ? descends_from(uplink->node, a->pid, child)
                        : ends_with_mover(a))) {
            hti_slot_log_cut(a, HTI_WORK_MESSAGES);
        }
    }
}

static bool has_busy_descendant(struct hti_uplink *uplink, uint64_t pid)
{
    ht_node *node = uplink->node;
    const ht_actor *a;

    for (uint32_t i = 1; (a = hti_slot_at(node, i)) != NULL; i++) {
        if (has_work(uplink, a, ~HTI_WORK_OWN) &&
            descends_from(node, a->pid, pid)) {
            return true;
        }
    }
    return false;
}

/* During a rollover, the parent repeats its request until the child has ended.
 * The child's linked workers would end with it, so they must be idle too.  We
 * then look at the child again, since a worker may just have reported to it.
 * The calls and jobs of init and timers do not count, as they may be endless.
 *
 * Once the parent has waited for the whole process, it asks only once. */
void hti_uplink_retire(struct hti_uplink *uplink, uint64_t pid)
{
    ht_node *node = uplink->node;
    const ht_actor *a = hti_actor_find(node, pid);

    if (a != NULL && !has_work(uplink, a, ~HTI_WORK_OWN) &&
        (node->stop.retires || (!has_busy_descendant(uplink, pid) &&
                                !has_work(uplink, a, ~HTI_WORK_OWN)))) {
        if (!node->stop.retires) {
            hti_uplink_log_pollers(uplink, pid);
        }
        (void)hti_actor_control(node, pid, HTI_CONTROL_STOP, HT_EXIT_SHUTDOWN,
                                HTI_NODE_STOPS);
    } else if (node->stop.retires) {
        (void)!hti_retire_child(node, pid);
    }
}

static bool is_mover_with_calls(struct hti_uplink *uplink, const ht_actor *a)
{
    return a->answers_open != 0 &&
           (hti_slot_work(a) & (HTI_WORK_CALLS | HTI_WORK_ABANDONED)) != 0 &&
           is_mover(a) && !is_carried(&uplink->carriage, a->pid);
}

bool hti_uplink_movers_owe_replies(struct hti_uplink *uplink)
{
    const ht_actor *a;

    for (uint32_t i = 1; (a = hti_slot_at(uplink->node, i)) != NULL; i++) {
        if (is_mover_with_calls(uplink, a)) {
            return true;
        }
    }
    return false;
}

/* ---- long jobs ---------------------------------------------------------- */

/* Marks the actor's follow-ups as early, and a mover's open calls too.  The
 * actor counts as having early work until it has got round to the sweep.
 *
 * Hardtack's own actors get their work in letters rather than in messages, so
 * we cannot tell whether they are fed. */
static void mark_early_work(struct hti_uplink *uplink, ht_actor *a)
{
    if ((a->flags & HTI_ACTOR_SYSTEM) == 0) {
        hti_actor_mark_unfed(a);
    }
    hti_actor_mark(a->node, a->pid, HTI_DRAIN_EARLY);
    hti_answer_sweep(a, is_mover_with_calls(uplink, a)
                            ? HTI_SWEEP_NOTE_ALL
                            : HTI_SWEEP_NOTE_FOLLOWUPS);
}

/* Returns whether a busy actor has a *long job*, which a steady supply of short
 * ones cannot explain.  Either it is still doing work that it had when the
 * pause began, or it has been busy ever since without getting a message from
 * anyone else.  A Python actor's `handled` runs ahead of its handlers, so it
 * reports its early casts itself.  The calls of its handlers are no follow-ups,
 * so we also look at the call that it was making. */
static bool has_long_job(const struct hti_uplink *uplink, const ht_actor *a)
{
    const struct hti_elder *elder = elder_of(&uplink->at_pause, a);

    return (elder != NULL && (a->handled <= elder->handled + elder->backlog ||
                              (a->busy && elder->tag != 0 &&
                               hti_rt_is_pending(a->node, elder->tag)))) ||
           (a->drain_marks & HTI_DRAIN_EARLY) != 0 ||
           (a->busy & HTI_BUSY_EARLY) != 0 ||
           (a->control & HTI_CONTROL_UNFED) != 0;
}

/* Returns whether the actor is busy only because it has passed on calls.  A
 * pause does not wait for open calls, which may be long polls. */
static bool only_owes_replies(const ht_actor *a, unsigned kinds)
{
    return a->busy == 1 && a->answers_open != 0 &&
           (hti_slot_work(a) & kinds) == 0;
}

bool hti_uplink_has_no_long_job(struct hti_uplink *uplink,
                                unsigned kinds,
                                unsigned flags)
{
    uint64_t now_ms = ht_now_ms(uplink->node);
    bool is_awaited = (flags & HTI_STOP_PAUSES) != 0;
    bool marks = (flags & HTI_STOP_MARKS) != 0;
    bool looks = now_ms >= uplink->next_look_ms, has;
    ht_actor *a;

    if (!marks && !uplink->has_marks) {
        return false;
    }
    uplink->has_marks = is_awaited;
    if (marks) {
        uplink->node->stop.pauses++;
        take_census(uplink->node, &uplink->at_pause);
        hti_blocking_mark_early(uplink->node->pool);
    }
    has = hti_blocking_has_early(uplink->node->pool);
    for (uint32_t i = 1; (a = hti_slot_at(uplink->node, i)) != NULL; i++) {
        if (!is_awaited || !(holds_up_pause(uplink, a, kinds) ||
                             is_mover_with_calls(uplink, a))) {
            hti_actor_note_fed(a);
            continue;
        }
        if (marks) {
            mark_early_work(uplink, a);
        } else if (looks && (a->drain_marks & HTI_DRAIN_EARLY) != 0) {
            hti_answer_sweep(a, HTI_SWEEP_LOOK);
        }
        if (only_owes_replies(a, kinds)) {
            hti_actor_note_fed(a);
        }
        has = has || has_long_job(uplink, a);
    }
    if (looks) {
        uplink->next_look_ms = now_ms + HTI_SWEEP_MS;
    }
    return is_awaited && !has;
}

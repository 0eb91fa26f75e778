/* SPDX-License-Identifier: Apache-2.0 */
/* rollback.c - commits and undoes an entity's unsent changes (rollback.h).
 *
 * The changes wait as letters, each of which has a `fate`.  To undo them, we
 * drop those letters, and restore the state and the index of posts. */
#include "addons/entity/instance/rollback.h"

#include "addons/entity/instance/borrowed.h"
#include "addons/entity/instance/mistakes.h"
#include "addons/entity/instance/packed.h"
#include "addons/entity/instance/posted.h"
#include "addons/entity/instance/rows.h"
#include "addons/entity/instance/stream.h"

#define HALF_DONE "the entity has discarded a half-done change"

/* ---- the unsent letters -------------------------------------------------- */

/* Returns whether a letter is a change or a publication.  The others are
 * replies and requests, which have no fate. */
static bool is_effect(const struct hte_letter *letter)
{
    return letter->kind != HTE_ANSWER && letter->kind != HTE_KEPT &&
           letter->kind != HTE_WAITING;
}

static bool is_unsaved(const struct hte_letter *letter)
{
    return is_effect(letter) && letter->fate == HTE_UNSAVED;
}

static bool has_unsaved(const struct hte_letters *list)
{
    const struct hte_letter *l = STAILQ_FIRST(list);

    while (l != NULL && !is_unsaved(l)) {
        l = STAILQ_NEXT(l, link);
    }
    return l != NULL;
}

/* Raises the fate of the effects whose fate is at least `from` to `to`. */
static void
raise_fates(struct instance *instance, enum hte_fate from, enum hte_fate to)
{
    struct hte_letters *lists[] = {&instance->changes, &instance->others};
    struct hte_letter *l;

    for (size_t i = 0; i < 2; i++) {
        STAILQ_FOREACH (l, lists[i], link) {
            if (is_effect(l) && l->fate >= from && l->fate < to) {
                l->fate = to;
            }
        }
    }
}

/* Frees the letters in `list` for which is_dropped() returns true. */
static void drop_letters(struct hte_letters *list,
                         bool (*is_dropped)(const struct hte_letter *letter))
{
    struct hte_letter *l = STAILQ_FIRST(list), *next;

    STAILQ_INIT(list);
    for (; l != NULL; l = next) {
        next = STAILQ_NEXT(l, link);
        if (is_dropped(l)) {
            ht_letter_free(l);
        } else {
            STAILQ_INSERT_TAIL(list, l, link);
        }
    }
}

static bool is_uncommitted(const struct hte_letter *letter)
{
    return letter->fate != HTE_COMMITTED;
}

/* Frees each copy of the state that a later one with the same fate replaces, so
 * that a long call holds at most two. */
static void drop_older_states(struct instance *instance)
{
    struct hte_letter *latest[HTE_COMMITTED + 1] = {}, *l;

    STAILQ_FOREACH (l, &instance->changes, link) {
        if (l->kind == HTE_STATE) {
            if (latest[l->fate] != NULL) {
                STAILQ_REMOVE(&instance->changes, latest[l->fate], hte_letter,
                              link);
                ht_letter_free(latest[l->fate]);
            }
            latest[l->fate] = l;
        }
    }
}

/* ---- the savepoint ------------------------------------------------------- */

void hte_savepoint_move(struct instance *instance)
{
    instance->savepoint.number++;
    instance->savepoint.rows_bytes = instance->rows_bytes;
    instance->savepoint.forgotten = instance->forgotten;
    instance->call.has_changes = false;
    instance->call.has_event_changes = instance->call.is_mixed = false;
    hte_posted_save(instance);
}

/* Moves the savepoint past the unsent changes, and gives them this fate.  If
 * they cannot be stored, the actor ends instead. */
static void save(struct instance *instance, enum hte_fate fate)
{
    if (instance->changed && instance->end->err == HT_OK) {
        hte_instance_queue_state(instance);
    }
    hte_instance_check_size(instance);
    if (instance->end->err != HT_OK) {
        return;
    }
    raise_fates(instance, HTE_UNSAVED, fate);
    if (instance->changed) {
        drop_older_states(instance);
    }
    instance->call.has_spared = fate == HTE_SPARED;
    hte_savepoint_move(instance);
}

/* Returns whether a callback of the call with this tag is still to come, or a
 * read that may return its rows. */
static bool
has_work(const ht_actor *self, const struct instance *instance, uint64_t tag)
{
    return hte_instance_has_read_of(instance, tag) ||
           hte_instance_has_kept_of(instance, tag) || ht_has_work_of(self, tag);
}

bool hte_rollback_is_half_done(const ht_actor *self,
                               const struct instance *instance)
{
    return instance->call.has_changes &&
           has_work(self, instance, instance->end->number);
}

void hte_rollback_commit(ht_actor *self, struct instance *instance)
{
    if (instance->layer.cause != instance->end->number &&
        hte_rollback_is_half_done(self, instance)) {
        return;
    }
    hte_instance_compare(self, instance);
    /* A pointer to a variable that has gone would commit garbage. */
    if (instance->changed) {
        hte_report_pointers(self, instance);
    }
    save(instance, HTE_COMMITTED);
    instance->call.has_committed = true;
    instance->layer.cast_cause = 0;
    /* A C program may go on using its pointer to the state. */
    instance->changed &= instance->saved != NULL;
    instance->is_checked = false;
}

bool hte_rollback_has_changed(const struct instance *instance)
{
    return has_unsaved(&instance->changes) || has_unsaved(&instance->others) ||
           (instance->changed &&
            (instance->saved == NULL || hte_instance_differs(instance)));
}

void hte_rollback_note_callback(struct instance *instance)
{
    bool belongs = instance->layer.cause == instance->end->number;

    if (instance->call.has_changes) {
        instance->call.is_mixed |= instance->is_touched && !belongs;
    } else if (belongs) {
        instance->call.has_changes = hte_rollback_has_changed(instance);
    } else if (hte_rollback_has_changed(instance)) {
        save(instance, HTE_SPARED);
        instance->changed = false;
    } else {
        hte_savepoint_move(instance);
    }
}

/* ---- failures ------------------------------------------------------------ */

/* Undoes everything since the savepoint, and lets the actor go on. */
static void roll_back(ht_actor *self, struct instance *instance)
{
    drop_letters(&instance->changes, is_unsaved);
    drop_letters(&instance->others, is_unsaved);
    if (instance->changed &&
        !hte_instance_set_state(self, instance, instance->saved->data)) {
        hte_instance_out_of_memory(instance);
    }
    hte_posted_roll_back(instance);
    instance->rows_bytes = instance->savepoint.rows_bytes;
    if (instance->streams != NULL) {
        hte_streams_roll_back(instance->streams);
    }
}

/* Returns whether the actor can go on after a rollback.  It cannot if it has
 * data of its own, which may copy the state or point into it.  Nor can it if a
 * callback of the failed call is still to come, because that would do the
 * call's second half without the first, or if a read would return its rows. */
static bool can_go_on(ht_actor *self, struct instance *instance, uint64_t tag)
{
    return ht_state(self) == instance->arg &&
           (instance->saved != NULL || instance->state == NULL) &&
           !has_work(self, instance, tag);
}

/* Undoes the changes of a failed call.  Discarding the changes of another
 * callback ends the actor, as a crash would, so that init can start that work
 * again. */
static void undo(ht_actor *self,
                 struct instance *instance,
                 const struct hte_letter *failure)
{
    bool is_cut_short =
        failure->err == HT_ECANCELLED || failure->err == HT_ETIMEDOUT ||
        (failure->number & HTE_TAG_POST) != 0 || instance->was_refused;
    bool has_changes = hte_rollback_has_changed(instance);
    bool loses_others = (has_changes && instance->call.is_mixed) ||
                        (is_cut_short && instance->call.has_spared);

    if (loses_others || (has_changes && instance->call.has_event_changes)) {
        hte_warn_of_mixed_changes(self, instance->name);
    }
    if (has_changes && instance->layer.cast_cause == failure->number) {
        hte_warn_of_kept_cast(self, instance->name);
    }
    if (!is_cut_short) {
        raise_fates(instance, HTE_SPARED, HTE_COMMITTED);
    }
    if (loses_others ||
        (has_changes &&
         (is_cut_short || !can_go_on(self, instance, failure->number)))) {
        /* With `interleave`, the other open calls get this error too. */
        if (instance->interleave && instance->open_calls > 0) {
            hte_instance_abandon(instance, HT_EFAILED, hti_bytes_of(HALF_DONE));
        } else {
            hte_instance_end_with(instance, failure->err,
                                  hte_bytes(failure->data));
        }
    } else if (has_changes) {
        roll_back(self, instance);
    }
    instance->forgotten = instance->savepoint.forgotten;
    instance->changed = false;
}

/* Replaces HT_EOVERLOAD in the replies, because that error would invite the
 * caller to repeat changes that stay.  With streams, only committed changes are
 * taken to be the call's. */
static void discourage_retries(struct instance *instance)
{
    struct hte_letter *l;

    if (STAILQ_EMPTY(&instance->changes) ||
        (instance->may_stream && !instance->call.has_committed)) {
        return;
    }
    STAILQ_FOREACH (l, &instance->others, link) {
        if (l->kind == HTE_ANSWER && l->err == HT_EOVERLOAD) {
            l->err = HT_EFAILED;
        }
    }
}

/* With `interleave`, the callback must belong to the failed call and answer no
 * other.  Otherwise its changes stay, unless a call would be left half done or
 * a post be applied twice.  The same goes for a job queue, whose step changes
 * its data after every callback. */
void hte_rollback_undo_failure(ht_actor *self, struct instance *instance)
{
    const struct hte_letter *l, *failure = NULL;
    bool must_undo = instance->was_refused;
    size_t answers = 0;

    STAILQ_FOREACH (l, &instance->others, link) {
        answers += l->kind == HTE_ANSWER;
        if (l->kind == HTE_ANSWER && l->err < HT_OK) {
            failure = l;
            must_undo |= (l->number & HTE_TAG_POST) != 0;
        }
    }
    if (failure == NULL) {
        return;
    }
    if (!instance->interleave) {
        hte_rollback_note_callback(instance);
        undo(self, instance, failure);
    } else if (answers == 1 && failure->number == instance->layer.cause &&
               instance->step == NULL) {
        undo(self, instance, failure);
    } else if (must_undo &&
               (instance->changed || !STAILQ_EMPTY(&instance->changes))) {
        hte_instance_abandon(instance, HT_EFAILED, hti_bytes_of(HALF_DONE));
    }
    discourage_retries(instance);
}

/* Nothing is sent if the manager has ended the actor, or if the actor ends
 * without an error, because the call may then be run again.
 *
 * The HTE_KEPT letter tells the manager that the call has had an effect.  The
 * call's error goes along with the changes, rather than only in the actor's
 * last letter.  If they were stored without it, a crash would repeat them. */
void hte_rollback_send_committed(ht_actor *self, struct instance *instance)
{
    const struct hte_letter *end = instance->end;
    struct hte_letter *kept, *error;

    STAILQ_CONCAT(&instance->changes, &instance->others);
    drop_letters(&instance->changes, is_uncommitted);
    if (end->err == HT_OK || instance->phase == HTE_INSTANCE_TOLD_TO_SLEEP ||
        STAILQ_EMPTY(&instance->changes) ||
        (kept = hte_letter_new(HTE_KEPT, 0, "", (ht_bytes){})) == NULL) {
        return;
    }
    STAILQ_INSERT_TAIL(&instance->changes, kept, link);
    if (instance->owes_reply &&
        (error = hte_letter_new(HTE_ANSWER, end->number, "",
                                hte_bytes(end->data))) != NULL) {
        error->err = end->err;
        STAILQ_INSERT_TAIL(&instance->changes, error, link);
    }
    hte_instance_send_to_manager(self, instance,
                                 STAILQ_FIRST(&instance->changes));
    STAILQ_INIT(&instance->changes);
}

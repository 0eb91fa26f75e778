/* SPDX-License-Identifier: Apache-2.0 */
/* inspection.c - asks an actor's runner (the thread that is running it) to
 * describe the actor.
 *
 * The requesting actor registers a struct hti_inspection, sets HTI_CONTROL_LOOK
 * on the target, and waits for the reply to a call that never enters a mailbox.
 * The runner fills in every registered inspection of its actor, and replies to
 * their calls.  If the runner does not get to them, the calls time out. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/call/call.h"
#include "actor/event/timer.h"
#include "actor/inspect/probes.h"
#include "actor/mailbox/control.h"
#include "actor/mailbox/inbox.h"
#include "actor/sched/handoff.h"
#include "base/text/utf8.h"

/* The maximum number of mailbox items to examine, so that an inspection does
 * not hold up the actor for long. */
#define ITEMS_MAX 65536

/* ---- requesting an inspection -------------------------------------------- */

ht_err hti_inspection_take_call(const struct hti_msg_call *call, void *arg)
{
    struct hti_inspection *inspection = arg;
    struct hti_probes *probes = inspection->node->probes;

    pthread_mutex_lock(&probes->lock);
    inspection->tag = call->origin.tag;
    inspection->listed = true;
    LIST_INSERT_HEAD(&probes->inspections, inspection, entry);
    pthread_mutex_unlock(&probes->lock);
    return hti_actor_control_here(inspection->node, inspection->pid,
                                  HTI_CONTROL_LOOK, HT_EXIT_NORMAL, NULL);
}

void hti_inspection_stop(struct hti_inspection *inspection)
{
    if (inspection->listed) {
        pthread_mutex_lock(&inspection->node->probes->lock);
        LIST_REMOVE(inspection, entry);
        pthread_mutex_unlock(&inspection->node->probes->lock);
        inspection->listed = false;
    }
}

/* ---- delivering the results ---------------------------------------------- */

/* Returns a copy of show()'s output, truncated to HT_SHOW_MAX bytes, with NULs
 * and invalid UTF-8 replaced.  Returns NULL if out of memory. */
static char *state_new(ht_bytes text)
{
    size_t len = text.len < HT_SHOW_MAX ? text.len : HT_SHOW_MAX;
    char *state = malloc(len + 1);

    for (size_t i = 0; state != NULL && i < len; i++) {
        char c = ((const char *)text.data)[i];

        state[i] = (char)(c != '\0' ? c : '?');
    }
    if (state != NULL) {
        hti_utf8_repair(state, len);
        state[len] = '\0';
    }
    return state;
}

/* Finds an inspection of the actor that is in the state `shown`, and returns it
 * with probes->lock held.  If there is none, returns NULL with the lock
 * released. */
static struct hti_inspection *
lock_next(struct hti_probes *probes, uint64_t pid, enum hti_shown shown)
{
    struct hti_inspection *i;

    pthread_mutex_lock(&probes->lock);
    LIST_FOREACH (i, &probes->inspections, entry) {
        if (i->pid == pid && i->shown == shown) {
            return i;
        }
    }
    pthread_mutex_unlock(&probes->lock);
    return NULL;
}

/* Stores results in an actor's pending inspections and, unless they are being
 * deferred, replies to their calls.  If `inside` is NULL, the results go to the
 * inspections that are waiting for hti_show_finish().
 *
 * We reply without holding the lock, because the call's drop callback may run
 * immediately if the calling actor has ended. */
static void deliver_results(ht_node *node,
                            uint64_t pid,
                            const struct hti_inside *inside,
                            enum hti_shown shown,
                            ht_bytes text)
{
    enum hti_shown from =
        inside != NULL ? HTI_SHOWN_NOTHING : HTI_SHOWN_DEFERRED;
    struct hti_inspection *i;

    while ((i = lock_next(node->probes, pid, from)) != NULL) {
        const struct hti_origin origin = {.tag = i->tag};

        if (inside != NULL) {
            i->inside = *inside;
        }
        i->shown = shown;
        if (shown == HTI_SHOWN_WHOLE) {
            i->state = state_new(text);
            i->shown = i->state == NULL || text.len > HT_SHOW_MAX
                           ? HTI_SHOWN_TRUNCATED
                           : HTI_SHOWN_WHOLE;
        }
        pthread_mutex_unlock(&node->probes->lock);
        if (shown != HTI_SHOWN_DEFERRED) {
            hti_origin_answer(node, &origin, HT_OK, "", (ht_bytes){});
        }
    }
}

void hti_show_finish(ht_node *node, uint64_t pid, const char *text, size_t len)
{
    deliver_results(node, pid, NULL, HTI_SHOWN_WHOLE, (ht_bytes){text, len});
}

/* ---- data that only the runner can read ---------------------------------- */

static void count_method(struct hti_inside *inside, const char *method)
{
    for (size_t i = 0; i < HTI_QUEUED_METHODS; i++) {
        char *name = inside->queued[i].method;

        if (inside->queued[i].count == 0) {
            strncat(name, method, HTI_METHOD_SIZE - 1);
        }
        if (strncmp(name, method, HTI_METHOD_SIZE - 1) == 0) {
            inside->queued[i].count++;
            return;
        }
    }
    inside->queued_others++;
}

/* Counts the messages in a chain of mailbox items by method, examining at most
 * `budget` items.  Returns the remaining budget.  We can follow the `next`
 * pointers because this thread is running the actor, and no other thread
 * removes items. */
static unsigned count_items(const ht_actor *a,
                            struct hti_item *item,
                            unsigned budget,
                            struct hti_inside *inside)
{
    for (; item != NULL && budget > 0; budget--) {
        if (item->kind == HTI_ITEM_MESSAGE && item->pid == a->self_pid) {
            count_method(inside, hti_msg_of(item)->variant);
        }
        item = hti_item_of(
            atomic_load_explicit(&item->node.next, memory_order_acquire));
    }
    return budget;
}

static void read_mailbox(ht_actor *a, struct hti_inside *inside)
{
    struct hti_inbox *in = a->has_inbox ? hti_inbox_enter(a) : NULL;
    unsigned budget = ITEMS_MAX;

    for (int list = 0; in != NULL && list < HTI_INBOX_LISTS; list++) {
        budget = count_items(a, in->lists[list].first, budget, inside);
    }
    (void)count_items(a, hti_item_of(hti_mpsc_first(&a->mailbox)), budget,
                      inside);
    if (in != NULL) {
        inside->stashed = HTI_LOAD_MESSAGES(in->stash_load);
        hti_inbox_leave(in);
    }
}

/* Lists the actor's timers, omitting the runtime's internal ones.  For a
 * repeating timer we report only the interval, because its deadline belongs to
 * its scheduler. */
static void read_timers(const ht_actor *a,
                        const struct hti_wait *wait,
                        struct hti_inside *inside)
{
    for (uint32_t i = 0; i < a->timers_cap; i++) {
        const struct hti_timer *t = hti_timer_at(a, i);
        uint64_t at = inside->timers_total;

        if (t == NULL || t->for_answers || (wait != NULL && t == wait->timer) ||
            (a->has_inbox && t == hti_inbox_of(a)->pause)) {
            continue;
        }
        inside->timers_total++;
        if (at < HTI_TIMERS_SHOWN && t->interval_ns != 0) {
            inside->timers[at].every_ms = t->interval_ns / 1000000;
        } else if (at < HTI_TIMERS_SHOWN) {
            inside->timers[at].left_ms = hti_ms_until(a->node, t->deadline_ns);
        }
    }
}

static void read_calls(const ht_actor *a, struct hti_inside *inside)
{
    const struct hti_flight *f;

    inside->calls_open = atomic_load(&a->answers_open);
    LIST_FOREACH (f, &a->flights, entry) {
        uint64_t peer = atomic_load(&f->peer);

        hti_refs_add(&inside->calls_made,
                     (ht_ref){peer != 0 ? peer : a->node->local_handle,
                              atomic_load(&f->target)});
    }
}

/* ---- the show() callback ------------------------------------------------- */

/* The state of the show() callback that is running on this thread.  It can be
 * thread-local because show() cannot move to another thread. */
struct showing {
    const struct hti_inside *inside;
    bool deferred;
};
static thread_local struct showing *showing;

/* Marks the actor's inspections as waiting for another thread to call
 * hti_show_finish().  This is done right away, because that call may come
 * before show() has returned. */
void hti_show_defer(ht_actor *self)
{
    if (showing != NULL && !showing->deferred) {
        showing->deferred = true;
        deliver_results(self->node, self->self_pid, showing->inside,
                        HTI_SHOWN_DEFERRED, (ht_bytes){});
    }
}

static void call_show(ht_actor *a, FILE *out)
{
    ht_actor *outer = hti_thread.actor;
    struct hti_sched_thread *thread =
        outer == NULL ? hti_handoff_allow(a, "(show)") : NULL;

    hti_thread.actor = a;
    a->behavior->show(a, out);
    hti_thread.actor = outer;
    hti_handoff_end(thread);
}

/* Runs the actor's show() callback, and passes its output to the inspections.
 * The buffer has two extra bytes: one to detect truncation, and one for the NUL
 * that fmemopen() appends. */
static void show(ht_actor *a, const struct hti_inside *inside)
{
    char *text = malloc(HT_SHOW_MAX + 2);
    FILE *out = text != NULL ? fmemopen(text, HT_SHOW_MAX + 2, "w") : NULL;
    struct showing now = {.inside = inside};
    long len;

    if (out == NULL) {
        deliver_results(a->node, a->self_pid, inside, HTI_SHOWN_TRUNCATED,
                        (ht_bytes){});
        free(text);
        return;
    }
    (void)setvbuf(out, NULL, _IONBF, 0);
    showing = &now;
    call_show(a, out);
    showing = NULL;
    len = ftell(out);
    (void)fclose(out);
    if (!now.deferred) {
        deliver_results(a->node, a->self_pid, inside, HTI_SHOWN_WHOLE,
                        (ht_bytes){text, len > 0 ? (size_t)len : 0});
    }
    free(text);
}

/* Returns whether the actor is in init or restore and has not yet called
 * ht_set_state().  Until then, the state pointer holds the argument of init,
 * which show() might misinterpret. */
static bool is_being_built(const struct hti_inbox *in)
{
    return !in->has_state && (strcmp(in->item_name, "(init)") == 0 ||
                              strcmp(in->item_name, "(restore)") == 0);
}

void hti_inspection_serve(ht_actor *a)
{
    const struct hti_inbox *in = a->has_inbox ? hti_inbox_of(a) : NULL;
    const struct hti_wait *wait = in != NULL ? hti_inbox_wait(in) : NULL;
    struct hti_inside inside = {.traps_exits = a->trap_exit};

    atomic_fetch_and(&a->control, ~HTI_CONTROL_LOOK);
    if (wait != NULL) {
        strncat(inside.suspended_in, in->item_name, HTI_METHOD_SIZE - 1);
    }
    read_mailbox(a, &inside);
    read_timers(a, wait, &inside);
    read_calls(a, &inside);
    if (a->behavior->show == NULL) {
        deliver_results(a->node, a->self_pid, &inside, HTI_SHOWN_NO_SHOW,
                        (ht_bytes){});
    } else if (wait != NULL && is_being_built(in)) {
        deliver_results(a->node, a->self_pid, &inside, HTI_SHOWN_NO_STATE,
                        (ht_bytes){});
    } else {
        show(a, &inside);
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* inbox.c - implements an actor's inbox, a set of lists for messages that have
 * left its mailbox and are not handled yet (inbox.h).  This includes the stash,
 * where the actor puts messages aside for later, and the choice of what to drop
 * when the mailbox is full. */
#include "actor/mailbox/inbox.h"

#include <stdlib.h>

#include "actor/event/relation.h"
#include "actor/inspect/serve.h"

#define AHEAD_MAX 1024 /* items that are looked at in one go */

/* ---- lists -------------------------------------------------------------- */

static struct hti_item *next_of(const struct hti_item *item)
{
    return hti_item_of(
        atomic_load_explicit(&item->node.next, memory_order_relaxed));
}

static void append(struct hti_items *list, struct hti_item *item)
{
    atomic_store_explicit(&item->node.next, NULL, memory_order_relaxed);
    if (list->first == NULL) {
        list->first = item;
    } else {
        atomic_store_explicit(&list->last->node.next, &item->node,
                              memory_order_relaxed);
    }
    list->last = item;
}

static struct hti_item *shift(struct hti_items *list)
{
    struct hti_item *item = list->first;

    if (item != NULL) {
        list->first = next_of(item);
    }
    return item;
}

/* Move all of front before the items of list. */
static void prepend(struct hti_items *list, struct hti_items *front)
{
    if (front->first == NULL) {
        return;
    }
    if (list->first == NULL) {
        list->last = front->last;
    } else {
        atomic_store_explicit(&front->last->node.next, &list->first->node,
                              memory_order_relaxed);
    }
    list->first = front->first;
    front->first = NULL;
}

/* ---- taking ------------------------------------------------------------- */

static uint64_t load_of(struct hti_item *item)
{
    if (item->kind == HTI_ITEM_MESSAGE) {
        return HTI_LOAD_MESSAGE + hti_msg_of(item)->bytes;
    }
    return item->kind == HTI_ITEM_RUN ? HTI_LOAD_MESSAGE : 0;
}

/* Leave with an item, which no longer counts against the limits, or NULL. */
static struct hti_item *leave_with(ht_actor *a, struct hti_item *item)
{
    if (item != NULL && load_of(item) != 0) {
        atomic_fetch_sub(&a->load, load_of(item));
    }
    hti_inbox_leave(hti_inbox_of(a));
    return item;
}

static ht_msg *as_message(struct hti_item *item)
{
    return item != NULL ? hti_msg_of(item) : NULL;
}

static bool is_message_for(const struct hti_item *item, uint64_t pid)
{
    return item != NULL && item->kind == HTI_ITEM_MESSAGE && item->pid == pid;
}

/* The list with the oldest item, from list on; an empty one if there is none.
 */
static inline struct hti_items *
oldest(ht_actor *a, struct hti_inbox *in, enum hti_inbox_list list)
{
    struct hti_items *items = &in->lists[list];
    struct hti_item *item;

    while (items->first == NULL && items != &in->lists[HTI_UNSEEN]) {
        items++;
    }
    if (items->first == NULL && (item = hti_mailbox_pop(a)) != NULL) {
        append(items, item);
    }
    return items;
}

static struct hti_item *oldest_seen_message(struct hti_inbox *in)
{
    struct hti_item *item;

    while ((item = shift(&in->lists[HTI_SEEN])) != NULL &&
           item->kind != HTI_ITEM_MESSAGE) {
        append(&in->lists[HTI_PASSED], item);
        in->passed_load += load_of(item);
    }
    return item;
}

HTI_FLAT struct hti_item *hti_inbox_take(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_enter(a);
    struct hti_items *list = oldest(a, in, HTI_AGAIN);

    if (list == &in->lists[HTI_PASSED]) {
        in->passed_load -= load_of(list->first);
    }
    return leave_with(a, shift(list));
}

struct hti_item *hti_inbox_take_seen(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_enter(a);
    struct hti_item *item = shift(&in->lists[HTI_AGAIN]);

    if (item == NULL && (item = shift(&in->lists[HTI_PASSED])) != NULL) {
        in->passed_load -= load_of(item);
    }
    return leave_with(a, item != NULL ? item : shift(&in->lists[HTI_SEEN]));
}

ht_msg *hti_inbox_take_if_message(ht_actor *a)
{
    struct hti_items *list = oldest(a, hti_inbox_enter(a), HTI_AGAIN);

    return as_message(leave_with(
        a, is_message_for(list->first, a->self_pid) ? shift(list) : NULL));
}

ht_msg *hti_inbox_take_message(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_enter(a);
    struct hti_item *item = shift(&in->lists[HTI_AGAIN]);

    return as_message(
        leave_with(a, item != NULL ? item : oldest_seen_message(in)));
}

struct hti_item *hti_inbox_look_ahead(ht_actor *a,
                                      bool (*is_urgent)(const ht_actor *actor,
                                                        struct hti_item *item))
{
    struct hti_inbox *in = hti_inbox_enter(a);

    for (int i = 0; i < AHEAD_MAX; i++) {
        struct hti_item *item = shift(oldest(a, in, HTI_UNSEEN));

        if (item == NULL || is_urgent(a, item)) {
            return leave_with(a, item);
        }
        append(&in->lists[HTI_SEEN], item);
    }
    return leave_with(a, NULL);
}

void hti_inbox_look_again(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_enter(a);

    prepend(&in->lists[HTI_UNSEEN], &in->lists[HTI_SEEN]);
    hti_inbox_leave(in);
}

/* The news of a cancel is a letter too.  An item for an earlier actor of this
 * slot is taken so that it is bounced.  An actor that was spawned as a kind
 * must not outlive its spawner or its supervisor because it holds. */
static bool passes_hold(const ht_actor *a, struct hti_item *item)
{
    if (item->kind == HTI_ITEM_SIGNAL && a->birth != NULL &&
        hti_relation_is_fatal(a,
                              HTI_CONTAINER(item, struct hti_relation, item))) {
        return true;
    }
    return item->kind == HTI_ITEM_LETTER || item->kind == HTI_ITEM_REPLY ||
           item->pid != a->self_pid;
}

HTI_RARE struct hti_item *hti_inbox_take_unheld(ht_actor *a)
{
    return hti_inbox_look_ahead(a, passes_hold);
}

bool hti_inbox_is_empty(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_enter(a);
    bool empty = hti_mpsc_is_empty(&a->mailbox);

    for (int list = 0; list < HTI_INBOX_LISTS; list++) {
        empty = empty && in->lists[list].first == NULL;
    }
    hti_inbox_leave(in);
    return empty;
}

bool hti_inbox_is_drained(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_enter(a);
    bool drained = atomic_load(&a->load) == in->passed_load;

    hti_inbox_leave(in);
    return drained;
}

static inline void count_remote(ht_node *node, struct hti_item *item)
{
    if (item->kind == HTI_ITEM_MESSAGE && hti_msg_of(item)->via != 0 &&
        node->remote != NULL) {
        node->remote->count(node->remote_arg, hti_msg_of(item)->via,
                            HTI_CAST_HANDLED, 1);
    }
}

/* If this were inlined, every message would pay for saving registers. */
static HTI_RARE void count_tapped(ht_actor *a, struct hti_item *item)
{
    hti_tap_item(a, item);
    count_remote(a->node, item);
}

void hti_inbox_count(ht_actor *a, struct hti_item *item)
{
    hti_count_handled(a);
    if (hti_is_tapped(a)) {
        count_tapped(a, item);
    } else {
        count_remote(a->node, item);
    }
}

/* ---- a full mailbox ----------------------------------------------------- */

/* Removes the oldest message. *ret_later is set if another sender is in the
 * middle of a push, so that the caller must try again.  The inbox's lock must
 * be held. */
static struct hti_item *
oldest_message(ht_actor *a, uint64_t pid, bool *ret_later)
{
    struct hti_inbox *in = hti_inbox_of(a);
    struct hti_item *item = oldest_seen_message(in);

    if (item != NULL) {
        return item;
    }
    while ((item = hti_mailbox_pop(a)) != NULL && !is_message_for(item, pid)) {
        append(&in->lists[HTI_UNSEEN], item);
    }
    *ret_later = item == NULL && !hti_mpsc_is_empty(&a->mailbox);
    return item;
}

/* Removes and returns a message that must be dropped.  Returns NULL if there is
 * room for the sender's message, or nothing to drop. */
static ht_msg *evict(ht_actor *a, uint64_t pid, uint64_t bytes, bool *ret_later)
{
    struct hti_inbox *in = hti_inbox_of(a);
    struct hti_item *item = NULL;

    hti_spin_lock(&in->lock);
    /* A later actor in this slot may pop without the lock. */
    if (atomic_load(&a->pid) == pid &&
        hti_is_full(a, atomic_load(&a->load) - HTI_LOAD_MESSAGE - bytes,
                    bytes) &&
        (item = oldest_message(a, pid, ret_later)) != NULL) {
        atomic_fetch_sub(&a->load, load_of(item));
    }
    hti_spin_unlock(&in->lock);
    return as_message(item);
}

/* Each sender frees at most what it needs, so that others cannot keep it here.
 */
static void make_room(ht_actor *a, uint64_t pid, uint64_t bytes)
{
    uint64_t freed = 0;

    while (freed == 0 || HTI_LOAD_BYTES(freed) < bytes) {
        bool later = false;
        ht_msg *msg = evict(a, pid, bytes, &later);

        if (msg != NULL) {
            freed += load_of(&msg->item);
            hti_msg_drop(a, msg);
        } else if (later) {
            sched_yield();
        } else {
            return;
        }
    }
}

ht_mailbox_full hti_inbox_overflow(ht_actor *a, uint64_t pid, uint64_t bytes)
{
    struct hti_inbox *in = hti_inbox_of(a);
    ht_mailbox_full choice =
        in != NULL ? atomic_load(&in->when_full) : HT_REFUSE;

    if (choice == HT_DROP_OLDEST) {
        make_room(a, pid, bytes);
    }
    return choice;
}

/* ---- lifecycle ---------------------------------------------------------- */

struct hti_inbox *hti_inbox_allocate(ht_actor *a)
{
    if (hti_inbox_of(a) == NULL) {
        atomic_store(&a->inbox, calloc(1, sizeof(struct hti_inbox)));
    }
    return hti_inbox_of(a);
}

static ht_err attach(ht_actor *a)
{
    a->has_inbox = hti_inbox_allocate(a) != NULL;
    return a->has_inbox ? HT_OK : HT_ENOMEM;
}

ht_err hti_inbox_attach(ht_actor *self)
{
    if (self->has_inbox) {
        return HT_OK;
    }
    if (attach(self) != HT_OK) {
        return HT_ENOMEM;
    }
    /* An earlier actor of this slot may have left the flag set. */
    hti_inbox_of(self)->cancelled = false;
    /* The turn that runs does not look into the inbox. */
    hti_inbox_of(self)->idle = false;
    hti_sched_end_turn();
    return HT_OK;
}

ht_err hti_inbox_start(ht_actor *a, const ht_actor_spec *spec)
{
    if (!spec->waits && spec->when_full == HT_REFUSE &&
        spec->behavior->handle_batch == NULL) {
        return HT_OK;
    }
    if (attach(a) != HT_OK) {
        return HT_ENOMEM;
    }
    if (spec->waits) {
        hti_stack_find_cxx();
    }
    hti_inbox_of(a)->waits = spec->waits;
    atomic_store(&hti_inbox_of(a)->when_full, spec->when_full);
    return HT_OK;
}

static void unstash(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_enter(a);

    prepend(&in->lists[HTI_AGAIN], &in->stash);
    atomic_fetch_add(&a->load, in->stash_load);
    in->stash_load = 0;
    hti_inbox_leave(in);
}

void hti_inbox_end(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_of(a);
    struct hti_item *item;

    if (!a->has_inbox) {
        return;
    }
    hti_spin_lock(&in->lock);
    atomic_store(&in->when_full, HT_REFUSE);
    hti_spin_unlock(&in->lock);
    unstash(a);
    while ((item = hti_inbox_take(a)) != NULL) {
        hti_item_bounce(a->node, item);
    }
    in->filter = NULL;
    in->pause = NULL; /* hti_timer_end() has stopped it */
    in->jam = (struct hti_jam){0};
    in->waits = in->held = in->has_state = a->has_inbox = false;
}

/* ---- holding ------------------------------------------------------------ */

/* An actor that waits is refused, because its waits leave letters and replies
 * in HTI_SEEN, where hti_inbox_take_unheld() does not look. */
ht_err ht_hold(ht_actor *self, bool on)
{
    if (!hti_is_current(self) ||
        (self->has_inbox && hti_inbox_of(self)->waits)) {
        return HT_EINVAL;
    }
    if (on && hti_inbox_attach(self) != HT_OK) {
        return HT_ENOMEM;
    }
    if (self->has_inbox) {
        hti_inbox_of(self)->held = on;
    }
    return HT_OK;
}

/* ---- the stash ---------------------------------------------------------- */

/* Calls that have ended would fill the stash of an actor that is not ready for
 * a long time. */
static void forget_ended(ht_actor *a, struct hti_inbox *in)
{
    ht_trace trace = ht_trace_current(); /* hti_msg_open() changes it */
    while (in->stash.first != NULL &&
           hti_msg_has_ended(a, hti_msg_of(in->stash.first))) {
        in->stash_load -= load_of(in->stash.first);
        ht_msg_free(hti_msg_of(shift(&in->stash)));
    }
    (void)ht_trace_set(&trace);
}

static ht_err stash(ht_actor *a, const ht_msg *msg, ht_call call)
{
    struct hti_inbox *in = hti_inbox_of(a);
    ht_msg *copy;

    forget_ended(a, in);
    if (hti_is_full(a, in->stash_load, msg->bytes)) {
        return HT_EBUSY;
    }
    copy = hti_msg_copy_open(msg, call);
    if (copy == NULL) {
        return HT_ENOMEM;
    }
    copy->item.pid = a->self_pid;
    append(&in->stash, &copy->item);
    in->stash_load += load_of(&copy->item);
    return HT_OK;
}

ht_err ht_stash(ht_actor *self, const ht_msg *msg, ht_call call)
{
    HTI_ENTER(self);

    if (!hti_is_current(self) || msg == NULL ||
        (msg->call != NULL) != (call.id != 0) || hti_layer_answers(self)) {
        return HT_EINVAL;
    }
    return hti_inbox_attach(self) == HT_OK ? stash(self, msg, call) : HT_ENOMEM;
}

void ht_unstash(ht_actor *self)
{
    HTI_ENTER(self);

    if (hti_is_current(self) && self->has_inbox) {
        unstash(self);
    }
}

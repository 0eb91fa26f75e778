/* SPDX-License-Identifier: Apache-2.0 */
/* inbox.h - declares the inbox, a set of extra lists for an actor that does not
 * simply handle its mailbox in order.
 *
 * A mailbox yields its items (messages, replies, timers and so on) only in
 * order, and only to the thread that is running the actor.  That is not enough
 * in these cases:
 *
 * - An actor that waits in a callback, or handles batches, must look ahead.
 * - An actor that has put messages aside (the stash) must put them back.
 * - An actor that holds its messages (ht_hold()) must take letters and replies
 *   from behind them.
 * - An actor that pauses (send/pause.h) must find the end of its pause.
 * - An actor with a filter (run/filter.h) must take what the filter chooses.
 * - With HT_DROP_OLDEST, senders must remove messages from a full mailbox.
 *
 * For such an actor, items move from the mailbox into the inbox, where they
 * still count against the mailbox's limits.  The lists are handled in the order
 * of enum hti_inbox_list, and the mailbox after them.
 *
 * Separate code (run/inbox_turn.c) runs these actors, so other actors pay only
 * for one test each time they are scheduled.  An inbox stays allocated until
 * the node is freed, even after its actor has ended, so any thread may take its
 * lock.  Only the thread that is running the actor may call these functions,
 * unless a comment says otherwise. */
#ifndef HTI_ACTOR_MAILBOX_INBOX_H
#define HTI_ACTOR_MAILBOX_INBOX_H

#include "actor/mailbox/item.h"

struct hti_attachment;
struct hti_filter;
struct hti_kept_user;
struct hti_overload;
struct hti_timer;
struct hti_wait;

/* A queue, linked by hti_item.node. */
struct hti_items {
    struct hti_item *first, *last;
};

static inline struct hti_item *hti_item_next(const struct hti_item *item)
{
    return hti_item_of(
        atomic_load_explicit(&item->node.next, memory_order_relaxed));
}

static inline void hti_items_append(struct hti_items *list,
                                    struct hti_item *item)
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

/* Removes and returns the first item, or returns NULL. */
static inline struct hti_item *hti_items_shift(struct hti_items *list)
{
    struct hti_item *item = list->first;

    if (item != NULL) {
        list->first = hti_item_next(item);
    }
    return item;
}

enum hti_inbox_list {
    HTI_AGAIN, /* messages of ht_unstash() */
    /* Items that are no messages, and were skipped to take a later message. */
    HTI_PASSED,
    HTI_SEEN,   /* items in which a wait has found nothing urgent */
    HTI_UNSEEN, /* items that were popped in search of a message */
    HTI_INBOX_LISTS
};

/* In ht_actor.serving: the call was closed while its handler waited, because
 * the caller had given up.  The handler's calls still inherit due_ns. */
#define HTI_SERVING_CLOSED UINT32_MAX

/* Which message gives a callback its user. */
enum hti_user_source {
    HTI_USER_OF_OWN,
    HTI_USER_OF_RECEIVED,
    HTI_USER_OF_NONE
};

struct hti_inbox {
    /* With HT_DROP_OLDEST it guards the lists and the tail of the mailbox. */
    struct hti_spin lock;
    bool waits;     /* ht_actor_spec.waits */
    bool held;      /* ht_hold() */
    bool has_state; /* the actor has called ht_set_state() */
    bool idle;      /* its last turn has found nothing more to do */
    _Atomic(ht_mailbox_full) when_full; /* reset under the lock */

    struct hti_items lists[HTI_INBOX_LISTS];
    struct hti_items stash;
    uint64_t stash_load, passed_load; /* HTI_LOAD_* */

    struct hti_attachment *attachment; /* see event/enter.h; may be NULL */
    struct hti_filter *filter;         /* see run/filter.h; may be NULL */
    /* It is set while the mailbox is in trouble (call/shed.h), also if the
     * actor does not use the lists of the inbox. */
    struct hti_overload *overload;
    uint64_t resumed_ns; /* when a wait has last stopped holding up calls */
    bool was_hung_up;    /* see hti_shed_take_hang_up() */

    struct hti_timer *pause; /* ends the actor's pause; NULL: it has none */
    ht_ref paused_for;
    /* The pauses that have timed out in a row: see send/pause.c. */
    struct hti_jam {
        uint32_t timeouts;
        uint32_t free_casts; /* so many casts start no pause */
        uint64_t seen_ns;    /* when a target was last known to be full */
    } jam;

    uint64_t resumed; /* how many waits have ended: see run/poll.c */

    /* The callback that runs or waits. */
    struct hti_item *item;   /* that it handles; NULL: it is init */
    const char *item_name;   /* hti_item_name() */
    bool frees_item;         /* hti_item_outlives_run() */
    struct hti_fiber *fiber; /* NULL: it runs on the thread's stack */
    ht_msg *received;        /* by ht_receive() */
    uint64_t due_ns;         /* see HTI_SERVING_CLOSED */
    /* These three are for send/user.c. */
    ht_call own_call; /* that the latest handler of a call has got */
    struct hti_kept_user *kept_users;
    enum hti_user_source user_source;
    /* The result of the latest wait, and in the end that of the callback. */
    ht_err result;
    bool cancelled; /* one of its waits was cancelled */
    /* NULL: it does not wait.  It is cleared under the lock, because other
     * threads read what it points to. */
    _Atomic(struct hti_wait *) wait;

    /* The event that ht_receive_any() has returned; its kind is 0 if there is
     * none.  It may point into one of the next two. */
    ht_event event;
    struct hti_event_item *event_item;
    struct hti_buf *event_text;
    ht_event *catcher; /* If it is set, it gets events instead of on_event. */
    bool takes_events; /* The actor has called ht_receive_any(). */
};

static inline struct hti_inbox *hti_inbox_of(const ht_actor *actor)
{
    return atomic_load_explicit(&actor->inbox, memory_order_acquire);
}

/* Returns the slot's inbox, which it allocates if necessary, or NULL without
 * memory.  That does not make the actor use it. */
struct hti_inbox *hti_inbox_allocate(ht_actor *actor);

static inline struct hti_wait *hti_inbox_wait(const struct hti_inbox *inbox)
{
    return atomic_load_explicit(&inbox->wait, memory_order_acquire);
}

/* Returns whether the running callback has a stack on which it can wait. */
static inline bool hti_inbox_has_stack(const struct hti_inbox *inbox)
{
    return inbox->fiber != NULL || inbox->attachment != NULL;
}

/* Whether the actor's messages and answers go through a layer, as an entity's.
 */
static inline bool hti_layer_answers(const ht_actor *actor)
{
    return actor->layer != NULL && actor->layer->answered != NULL;
}

/* Implements ht_has_failed().  A layer's hook does not run after such a
 * callback, because it must not keep what that has half done. */
static inline bool hti_has_failed(const ht_actor *actor)
{
    return (atomic_load(&actor->control) & HTI_CONTROL_FAIL) != 0 ||
           (actor->has_inbox && hti_inbox_of(actor)->cancelled);
}

/* The runner may use the lists and the mailbox only between hti_inbox_enter()
 * and hti_inbox_leave(). */
static inline struct hti_inbox *hti_inbox_enter(const ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_of(a);

    if (atomic_load(&in->when_full) == HT_DROP_OLDEST) {
        hti_spin_lock(&in->lock);
    }
    return in;
}

static inline void hti_inbox_leave(struct hti_inbox *in)
{
    if (atomic_load(&in->when_full) == HT_DROP_OLDEST) {
        hti_spin_unlock(&in->lock);
    }
}

/* ---- taking items -------------------------------------------------------- */

/* Gives a new actor an inbox, if its spec needs it.  Fails with HT_ENOMEM. */
ht_err hti_inbox_start(ht_actor *actor, const ht_actor_spec *spec);
/* Gives an inbox to the actor whose callback is running, if it has none.  Fails
 * with HT_ENOMEM. */
ht_err hti_inbox_attach(ht_actor *self);
/* Puts the stashed messages back, before all other items. */
void hti_inbox_unstash(ht_actor *a);

/* These remove the oldest item, or the oldest message that was seen.  They
 * return NULL if there is none. */
struct hti_item *hti_inbox_take(ht_actor *actor);
ht_msg *hti_inbox_take_message(ht_actor *actor);
/* Works like hti_inbox_take(), but only among the items that were seen. */
struct hti_item *hti_inbox_take_seen(ht_actor *actor);
/* Removes and returns the oldest item if it is a message.  Otherwise returns
 * NULL. */
ht_msg *hti_inbox_take_if_message(ht_actor *actor);
/* Moves new items to HTI_SEEN until it finds an urgent item, which it removes
 * and returns. */
struct hti_item *hti_inbox_look_ahead(ht_actor *actor,
                                      bool (*is_urgent)(const ht_actor *actor,
                                                        struct hti_item *item));
/* Moves new messages and replies to HTI_SEEN, because a wait never finds them
 * urgent.  It stops at the first other item, which stays new. */
void hti_inbox_see_plain(ht_actor *actor);
/* Has hti_inbox_look_ahead() visit the items again that it has passed. */
void hti_inbox_look_again(ht_actor *actor);
/* Returns whether there are items that the actor has not seen. */
static inline bool hti_inbox_has_new(ht_actor *actor)
{
    struct hti_inbox *in = hti_inbox_enter(actor);
    bool has = in->lists[HTI_UNSEEN].first != NULL ||
               !hti_mpsc_is_empty(&actor->mailbox);

    hti_inbox_leave(in);
    return has;
}
/* Returns whether no item waits, apart from the stash. */
bool hti_inbox_is_empty(ht_actor *actor);
/* Call it after hti_inbox_take_message() has returned NULL.  Returns whether no
 * message is on its way either. */
bool hti_inbox_is_drained(ht_actor *actor);

/* Removes and returns the oldest message, to make room for one of so many bytes
 * that is charged already.  Returns NULL if there is room, or nothing to drop.
 * *ret_later is set if another sender is in the middle of a push, so that the
 * caller must try again.  Any thread may call it. */
ht_msg *
hti_inbox_evict(ht_actor *a, uint64_t pid, uint64_t bytes, bool *ret_later);

/* ---- events -------------------------------------------------------------- */

/* Passes an event to on_event(), or to ht_receive_any() if that has asked for
 * it.  (run) */
ht_err hti_actor_event(ht_actor *self, const ht_event *event);

/* Releases what hti_inbox.event points to, and clears that event. */
void hti_inbox_release_event(struct hti_inbox *inbox);
static inline void hti_inbox_forget_event(struct hti_inbox *inbox)
{
    if (HTI_SELDOM(inbox->event.kind != 0)) {
        hti_inbox_release_event(inbox);
    }
}

#endif /* HTI_ACTOR_MAILBOX_INBOX_H */

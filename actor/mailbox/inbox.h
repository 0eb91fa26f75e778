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
 * - An actor that pauses (pause.h) must find the end of its pause.
 * - An actor with a filter (filter.h) must take what the filter chooses.
 * - With HT_DROP_OLDEST, senders must remove messages from a full mailbox.
 *
 * For such an actor, items move from the mailbox into the inbox, where they
 * still count against the mailbox's limits.  The lists are handled in the order
 * of enum hti_inbox_list, and the mailbox after them.
 *
 * Separate code (inbox_turn.c) runs these actors, so other actors pay only for
 * one test each time they are scheduled.  An inbox stays allocated until the
 * node is freed, even after its actor has ended, so any thread may take its
 * lock.  Only the thread that is running the actor may call these functions,
 * unless a comment says otherwise. */
#ifndef HTI_ACTOR_MAILBOX_INBOX_H
#define HTI_ACTOR_MAILBOX_INBOX_H

#include "actor/mailbox/mailbox.h"
#include "actor/sched/fiber.h"

struct hti_filter;
struct hti_overload;
struct hti_timer;
struct hti_wait;

/* A queue, linked by hti_item.node. */
struct hti_items {
    struct hti_item *first, *last;
};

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

    struct hti_attachment *attachment; /* see attach.h; may be NULL */
    struct hti_filter *filter;         /* see filter.h; may be NULL */
    /* It is set while the mailbox is in trouble (call/shed.h), also if the
     * actor does not use the lists of the inbox. */
    struct hti_overload *overload;

    struct hti_timer *pause; /* ends the actor's pause; NULL: it has none */
    ht_ref paused_for;
    /* The pauses that have timed out in a row: see pause.c. */
    struct hti_jam {
        uint32_t timeouts;
        uint32_t free_casts; /* so many casts start no pause */
        uint64_t seen_ns;    /* when a target was last known to be full */
    } jam;

    /* The callback that runs or waits. */
    struct hti_item *item;   /* that it handles; NULL: it is init */
    const char *item_name;   /* hti_item_name() */
    bool frees_item;         /* hti_item_outlives_run() */
    struct hti_fiber *fiber; /* NULL: it runs on the thread's stack */
    ht_msg *received;        /* by ht_receive() */
    uint64_t due_ns;         /* see HTI_SERVING_CLOSED */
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

/* ---- inbox.c ------------------------------------------------------------ */

/* Gives a new actor an inbox, if its spec needs it.  Fails with HT_ENOMEM. */
ht_err hti_inbox_start(ht_actor *actor, const ht_actor_spec *spec);
/* Gives an inbox to the actor whose callback is running, if it has none.  Fails
 * with HT_ENOMEM. */
ht_err hti_inbox_attach(ht_actor *self);
/* The actor has ended: bounce what is in the lists. */
void hti_inbox_end(ht_actor *actor);

/* These remove the oldest item, or the oldest message that was seen.  They
 * return NULL if there is none. */
struct hti_item *hti_inbox_take(ht_actor *actor);
ht_msg *hti_inbox_take_message(ht_actor *actor);
/* Works like hti_inbox_take(), but only among the items that were seen. */
struct hti_item *hti_inbox_take_seen(ht_actor *actor);
/* Replaces hti_inbox_take() while the actor holds its messages. */
struct hti_item *hti_inbox_take_unheld(ht_actor *actor);
/* Removes and returns the oldest item if it is a message.  Otherwise returns
 * NULL. */
ht_msg *hti_inbox_take_if_message(ht_actor *actor);
/* Moves new items to HTI_SEEN until it finds an urgent item, which it removes
 * and returns. */
struct hti_item *hti_inbox_look_ahead(ht_actor *actor,
                                      bool (*is_urgent)(const ht_actor *actor,
                                                        struct hti_item *item));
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
/* Count an item as handled. */
void hti_inbox_count(ht_actor *actor, struct hti_item *item);

/* Decides about a message that was charged to a full mailbox, and returns the
 * actor's policy.  If that is HT_DROP_OLDEST, room has been made.  Any thread
 * may call it. */
ht_mailbox_full
hti_inbox_overflow(ht_actor *actor, uint64_t pid, uint64_t bytes);

/* ---- receive.c ---------------------------------------------------------- */

/* Releases what hti_inbox.event points to, and clears that event. */
void hti_inbox_release_event(struct hti_inbox *inbox);
static inline void hti_inbox_forget_event(struct hti_inbox *inbox)
{
    if (HTI_SELDOM(inbox->event.kind != 0)) {
        hti_inbox_release_event(inbox);
    }
}

/* ---- batch.c ------------------------------------------------------------ */

/* As hti_msg_run(), for first and the messages behind it. */
ht_err hti_batch_run(ht_actor *actor, const ht_msg *first);

/* ---- inbox_turn.c ------------------------------------------------------- */

/* Runs the actor's init.  It also returns HT_OK if init has begun to wait. */
ht_err hti_inbox_run_init(ht_actor *actor);
/* The next three functions together run or resume one callback.  They are
 * separate so that the switch of stacks happens in the scheduler's loop,
 * because after a switch the processor mispredicts every return.  If
 * hti_inbox_step_begin() returns false, there is nothing to do, and the other
 * two must not be called.  outer is the earlier value of hti_thread.actor. */
bool hti_inbox_step_begin(ht_actor *actor);
static inline void hti_inbox_switch(const struct hti_inbox *in)
{
    if (in->fiber != NULL) {
        hti_stack_run(in->fiber->stack, in->result);
    }
}
void hti_inbox_step_end(ht_actor *actor, ht_actor *outer);
/* Replaces hti_actor_let_go() for an actor with an inbox. */
void hti_inbox_let_go(ht_actor *actor);

#endif /* HTI_ACTOR_MAILBOX_INBOX_H */

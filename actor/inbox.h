/* SPDX-License-Identifier: Apache-2.0 */
/* inbox.h - for actors that do not simply handle one item after the other.
 *
 * A mailbox gives its items only in order.  An actor that waits must look ahead
 * in it, so it moves them into lists, where they still count against the
 * mailbox's limits.  From the oldest to the newest, items are in
 *
 *   passed, seen, the mailbox.
 *
 * Such an actor has turns of another kind (inbox_turn.c), so the others pay for
 * this with one test in a turn.  An inbox stays with its slot until the node is
 * freed, so any thread may take its lock.  Functions are for the runner, unless
 * a comment says otherwise. */
#ifndef HTI_ACTOR_INBOX_H
#define HTI_ACTOR_INBOX_H

#include "actor/mailbox.h"

struct hti_fiber;
struct hti_wait;

/* A queue, linked by hti_item.node. */
struct hti_items {
    struct hti_item *first, *last;
};

struct hti_inbox {
    struct hti_spin lock;
    bool waits; /* ht_actor_spec.waits */
    bool idle;  /* its last turn has found nothing more to do */

    struct hti_items passed; /* no messages: those after them were taken */
    struct hti_items seen;   /* a wait has found nothing urgent in them */

    /* The callback that runs or waits. */
    struct hti_item *item;   /* that it handles; NULL: it is init */
    const char *word;        /* hti_item_word() */
    bool frees_item;         /* hti_item_outlives_run() */
    struct hti_fiber *fiber; /* NULL: it runs on the thread's stack */
    ht_msg *received;        /* by ht_receive() */
    ht_err result;
    bool cancelled; /* one of its waits was */
    /* NULL: it does not wait.  It is cleared under the lock, because other
     * threads read what it points to. */
    _Atomic(struct hti_wait *) wait;
};

static inline struct hti_inbox *hti_inbox_of(const ht_actor *actor)
{
    return atomic_load_explicit(&actor->inbox, memory_order_acquire);
}

static inline struct hti_wait *hti_inbox_wait(const struct hti_inbox *inbox)
{
    return atomic_load_explicit(&inbox->wait, memory_order_acquire);
}

/* ---- inbox.c ------------------------------------------------------------ */

/* Give a new actor an inbox, if its spec needs one.  HT_ENOMEM. */
ht_err hti_inbox_start(ht_actor *actor, const ht_actor_spec *spec);
/* The actor has ended: bounce what is in the lists. */
void hti_inbox_end(ht_actor *actor);

/* Take the oldest item, or the oldest message of `seen`.  NULL: none. */
struct hti_item *hti_inbox_take(ht_actor *actor);
ht_msg *hti_inbox_take_message(ht_actor *actor);
/* Move new items to `seen`, until one is urgent.  Takes and returns that. */
struct hti_item *hti_inbox_look_ahead(ht_actor *actor,
                                      bool (*is_urgent)(const ht_actor *actor,
                                                        struct hti_item *item));
/* Whether there are items that it has not seen. */
bool hti_inbox_has_new(ht_actor *actor);
/* After hti_inbox_take_message() has found none: whether none is on its way. */
bool hti_inbox_is_drained(ht_actor *actor);
/* Count an item as handled. */
void hti_inbox_count(ht_actor *actor, struct hti_item *item);

/* ---- inbox_turn.c ------------------------------------------------------- */

/* Run init.  HT_OK also if it waits. */
ht_err hti_inbox_run_init(ht_actor *actor);
/* Run or resume up to limit callbacks.  Returns how many. */
unsigned hti_inbox_handle(ht_actor *actor, unsigned limit);
/* Instead of hti_actor_let_go(). */
void hti_inbox_let_go(ht_actor *actor);

#endif /* HTI_ACTOR_INBOX_H */

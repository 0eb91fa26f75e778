/* SPDX-License-Identifier: Apache-2.0 */
/* mailbox.c - into an actor's mailbox, and out of it.
 *
 * Casts and calls count against the mailbox's limits, and are refused at them.
 * Other items are never refused: their memory was allocated before.
 *
 * An actor may end, and another begin in its slot, between a sender's look and
 * its push.  That does no harm: the item has the pid that it is for, and the
 * runner bounces it.
 */
#include <assert.h>

#include "actor/call.h"
#include "actor/inbox.h"
#include "actor/lend.h"
#include "actor/relation.h"
#include "actor/timer.h"
#include "actor/trace.h"

/* What was popped is subtracted from the load before it is more than the limits
 * divided by this, and at the end of the turn. */
#define GIVE_BACK_SHARE 64
/* A thread that stays with an actor looks at the clock after so many. */
#define STAY_MESSAGES 4

/* ---- in ----------------------------------------------------------------- */

static void push(ht_actor *a, uint64_t pid, struct hti_item *item)
{
    item->pid = pid;
    hti_mpsc_push(&a->mailbox, &item->node);
    hti_actor_wake(a);
}

static struct hti_letter *letter_of(struct hti_item *item)
{
    return HTI_CONTAINER(item, struct hti_letter, item);
}

HTI_RARE void hti_item_bounce(ht_node *node, struct hti_item *item)
{
    switch (item->kind) {
    case HTI_ITEM_MESSAGE:
        hti_msg_bounce(node, HTI_CONTAINER(item, struct ht_msg, item),
                       HT_ENOPROC);
        break;
    case HTI_ITEM_REPLY:
        hti_flight_release(HTI_CONTAINER(item, struct hti_flight, item));
        break;
    case HTI_ITEM_SIGNAL:
        hti_relation_bounce(node,
                            HTI_CONTAINER(item, struct hti_relation, item));
        break;
    case HTI_ITEM_TIMER:
        hti_timer_bounce(HTI_CONTAINER(item, struct hti_timer, item));
        break;
    case HTI_ITEM_WATCH:
        hti_watch_bounce((struct hti_watch *)(void *)item);
        break;
    case HTI_ITEM_EVENT:
        HTI_CONTAINER(item, struct hti_event_item, item)->release(item);
        break;
    case HTI_ITEM_DONE:
    case HTI_ITEM_RUN:
        hti_function_drop(HTI_CONTAINER(item, struct hti_function, item));
        break;
    case HTI_ITEM_LETTER:
        letter_of(item)->drop(letter_of(item) + 1);
        break;
    }
}

ht_err hti_post(ht_node *node, uint64_t pid, struct hti_item *item)
{
    ht_actor *a = hti_actor_find(node, pid);

    if (a == NULL) {
        hti_item_bounce(node, item);
        return HT_ENOPROC;
    }
    push(a, pid, item);
    return HT_OK;
}

void hti_post_to_slot(ht_node *node, uint64_t pid, struct hti_item *item)
{
    push(hti_slot_of(node, pid), pid, item);
}

/* The runner may have seen the load with this charge, and wait for it to fall:
 * have it look again. */
static HTI_RARE void uncharge(ht_actor *a, uint64_t charge)
{
    atomic_fetch_sub(&a->load, charge);
    if (atomic_load(&a->control) != 0 || atomic_load(&a->waiters)) {
        hti_actor_wake(a);
    }
}

static HTI_RARE ht_err turn_away(ht_actor *a, uint64_t charge)
{
    uncharge(a, charge);
    return HT_ENOPROC;
}

void hti_count_dropped(ht_actor *a)
{
    atomic_fetch_add_explicit(&a->dropped, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&a->node->dropped, 1, memory_order_relaxed);
}

HTI_FLAT ht_err hti_mailbox_send(ht_node *node, uint64_t pid, ht_msg *msg)
{
    ht_actor *a = hti_actor_find(node, pid);

    return a == NULL ? HT_ENOPROC : hti_mailbox_put(a, pid, msg);
}

/* The item was charged, and has found the mailbox full. */
static HTI_RARE ht_err overflow(ht_actor *a,
                                uint64_t pid,
                                struct hti_item *item,
                                uint64_t bytes,
                                bool *full)
{
    ht_mailbox_full choice = item->kind == HTI_ITEM_MESSAGE
                                 ? hti_inbox_overflow(a, pid, bytes)
                                 : HT_REFUSE;

    if (choice == HT_DROP_OLDEST) {
        push(a, pid, item);
    } else if (choice == HT_DROP_NEWEST) {
        uncharge(a, HTI_LOAD_MESSAGE + bytes);
        hti_msg_drop(a, hti_msg_of(item));
    } else if (full != NULL) {
        *full = true;
        push(a, pid, item);
    } else {
        uncharge(a, HTI_LOAD_MESSAGE + bytes);
        hti_count_dropped(a);
        hti_flood_count(a, HTI_FLOOD_MESSAGES); /* it would have sent more */
        return HT_EBUSY;
    }
    return HT_OK;
}

/* Counts as one message of that many bytes.  full NULL: refuse it at the
 * limits, else take it and set *full. */
static inline ht_err put(ht_actor *a,
                         uint64_t pid,
                         struct hti_item *item,
                         uint64_t bytes,
                         bool *full)
{
    uint64_t charge = HTI_LOAD_MESSAGE + bytes;
    uint64_t load = atomic_fetch_add(&a->load, charge);

    if (full == NULL && HTI_LOAD_MESSAGES(load) >= HTI_FLOOD_MESSAGES) {
        hti_flood_count(a, 1);
    }
    /* Look after the charge was added: so either the runner of a draining actor
     * sees the charge and goes on, or the message is refused here. */
    if (atomic_load(&a->control) & HTI_CONTROL_DRAIN) {
        return turn_away(a, charge);
    }
    if (hti_is_full(a, load, bytes)) {
        return overflow(a, pid, item, bytes, full);
    }
    push(a, pid, item);
    return HT_OK;
}

HTI_FLAT ht_err hti_mailbox_put(ht_actor *a, uint64_t pid, ht_msg *msg)
{
    return put(a, pid, &msg->item, msg->bytes, NULL);
}

HTI_FLAT ht_err hti_mailbox_take(ht_actor *a,
                                 uint64_t pid,
                                 ht_msg *msg,
                                 bool *ret_full)
{
    return put(a, pid, &msg->item, msg->bytes, ret_full);
}

/* ---- functions ---------------------------------------------------------- */

void hti_function_drop(struct hti_function *f)
{
    if (f->drop != NULL) {
        f->drop(f->arg);
    }
    hti_free(f);
}

ht_err ht_run_in(ht_node *node,
                 ht_ref ref,
                 void (*run)(ht_actor *self, void *arg),
                 void (*drop)(void *arg),
                 void *arg)
{
    struct hti_function *f;
    ht_actor *a;
    ht_err err;

    if (node == NULL || run == NULL || ref.node != node->local_handle) {
        return HT_EINVAL;
    }
    a = hti_actor_find(node, ref.pid);
    if (a == NULL) {
        return HT_ENOPROC;
    }
    f = hti_alloc(sizeof(*f));
    if (f == NULL) {
        return HT_ENOMEM;
    }
    *f = (struct hti_function){
        .item.kind = HTI_ITEM_RUN, .run = run, .drop = drop, .arg = arg};
    err = put(a, ref.pid, &f->item, 0, NULL);
    if (err != HT_OK) {
        hti_free(f);
    }
    return err;
}

/* ---- out ---------------------------------------------------------------- */

/* Many messages at once: the word is in a cache line of the senders, and to
 * change it costs about as much as to handle a message. */
static void give_back(ht_actor *a)
{
    if (a->taken != 0) {
        atomic_fetch_sub(&a->load, a->taken);
        a->taken = 0;
    }
}

/* All bits below the highest of a limit's share. */
static uint64_t below_share(uint32_t limit)
{
    return (UINT32_MAX >> __builtin_clz(limit / GIVE_BACK_SHARE | 1)) >> 1;
}

void hti_mailbox_limit(ht_actor *a, uint32_t messages, uint32_t bytes)
{
    atomic_store_explicit(&a->messages_max, messages, memory_order_relaxed);
    atomic_store_explicit(&a->bytes_max, bytes, memory_order_relaxed);
    a->taken_due =
        ~(below_share(messages) * HTI_LOAD_MESSAGE | below_share(bytes));
}

static struct hti_item *pop(ht_actor *a)
{
    struct hti_mpsc_node *n = hti_mpsc_pop(&a->mailbox);
    struct hti_item *item;

    if (n == NULL) {
        return NULL;
    }
    item = HTI_CONTAINER(n, struct hti_item, node);
    if (HTI_MOSTLY(item->kind == HTI_ITEM_MESSAGE)) {
        a->taken +=
            HTI_LOAD_MESSAGE + HTI_CONTAINER(item, struct ht_msg, item)->bytes;
        if ((a->taken & a->taken_due) != 0) {
            give_back(a);
        }
    } else if (item->kind == HTI_ITEM_RUN) {
        a->taken += HTI_LOAD_MESSAGE;
    }
    return item;
}

void hti_mailbox_recharge(ht_actor *a, const ht_msg *msg)
{
    if (a->taken != 0) {
        a->taken -= HTI_LOAD_MESSAGE + msg->bytes;
    } else {
        atomic_fetch_add(&a->load, HTI_LOAD_MESSAGE + msg->bytes);
    }
}

void hti_mailbox_bounce(ht_actor *a)
{
    struct hti_item *item;

    while ((item = pop(a)) != NULL) {
        hti_item_bounce(a->node, item);
    }
    give_back(a);
}

/* What a log line calls the callback. */
static const char *const words[] = {
    [HTI_ITEM_REPLY] = "(reply)",  [HTI_ITEM_SIGNAL] = "(signal)",
    [HTI_ITEM_TIMER] = "(timer)",  [HTI_ITEM_WATCH] = "(descriptor)",
    [HTI_ITEM_EVENT] = "(event)",  [HTI_ITEM_DONE] = "(work done)",
    [HTI_ITEM_RUN] = "(function)", [HTI_ITEM_LETTER] = "(letter)",
    [HTI_ITEM_MESSAGE] = "(pool)",
};

static ht_err run_event(ht_actor *a, struct hti_event_item *item)
{
    ht_err err = hti_actor_event(a, &item->event);

    item->release(&item->item);
    return err;
}

static ht_err run_function(ht_actor *a, struct hti_function *f)
{
    a->jobs -= f->item.kind == HTI_ITEM_DONE;
    hti_trace_enter(&f->trace);
    f->run(a, f->arg);
    hti_free(f);
    return HT_OK;
}

/* err is that of the callback that has just run. */
static inline ht_err run_layer(ht_actor *a, ht_err err)
{
    return a->layer != NULL && err == HT_OK && a->life == HTI_LIFE_ALIVE
               ? a->layer->after(a)
               : err;
}

static ht_err run_message(ht_actor *a, ht_msg *msg)
{
    struct hti_worker *lent = hti_lend(a, msg->variant);
    ht_err err = run_layer(a, msg->call == NULL && !msg->item.traced
                                  ? hti_cast_run(a, msg)
                                  : hti_msg_run(a, msg));

    hti_unlend(lent);
    /* The keeper may read the variant until hti_unlend(). */
    hti_msg_free(msg);
    return err;
}

static ht_err run_reply(ht_actor *a, struct hti_flight *f)
{
    struct hti_worker *lent = hti_lend(a, words[HTI_ITEM_REPLY]);
    ht_err err;

    hti_flight_run(a, f);
    err = run_layer(a, HT_OK);
    hti_unlend(lent);
    hti_flight_release(f);
    return err;
}

static HTI_RARE ht_err run_other(ht_actor *a, struct hti_item *item)
{
    switch (item->kind) {
    case HTI_ITEM_SIGNAL:
        return hti_relation_run(a,
                                HTI_CONTAINER(item, struct hti_relation, item));
    case HTI_ITEM_TIMER:
        return hti_timer_run(a, HTI_CONTAINER(item, struct hti_timer, item));
    case HTI_ITEM_WATCH:
        return hti_watch_run(a, (struct hti_watch *)(void *)item);
    case HTI_ITEM_EVENT:
        return run_event(a, HTI_CONTAINER(item, struct hti_event_item, item));
    case HTI_ITEM_DONE:
    case HTI_ITEM_RUN:
        return run_function(a, HTI_CONTAINER(item, struct hti_function, item));
    case HTI_ITEM_LETTER:
        return letter_of(item)->run(a, letter_of(item) + 1);
    case HTI_ITEM_MESSAGE:
        return hti_worker_pool_take(a,
                                    HTI_CONTAINER(item, struct ht_msg, item));
    case HTI_ITEM_REPLY:
        break;
    }
    return HT_OK;
}

/* A pool passes its messages on; its workers handle and count them. */
static inline bool is_for_handle(const ht_actor *a, const struct hti_item *item)
{
    return item->kind == HTI_ITEM_MESSAGE && a->behavior != &ht_pool;
}

static HTI_RARE ht_err run_item(ht_actor *a, struct hti_item *item)
{
    struct hti_worker *lent;
    ht_err err;

    if (item->kind == HTI_ITEM_REPLY) {
        return run_reply(a, HTI_CONTAINER(item, struct hti_flight, item));
    }
    lent = hti_lend(a, words[item->kind]);
    err = run_layer(a, run_other(a, item));
    hti_unlend(lent);
    return err;
}

const char *hti_item_word(struct hti_item *item)
{
    return item->kind == HTI_ITEM_MESSAGE ? hti_msg_of(item)->variant
                                          : words[item->kind];
}

ht_err hti_item_run(ht_actor *a, struct hti_item *item)
{
    if (item->kind == HTI_ITEM_REPLY) {
        hti_flight_run(a, HTI_CONTAINER(item, struct hti_flight, item));
        return HT_OK;
    }
    return item->kind == HTI_ITEM_MESSAGE ? hti_msg_run(a, hti_msg_of(item))
                                          : run_other(a, item);
}

void hti_item_free(struct hti_item *item)
{
    if (item->kind == HTI_ITEM_MESSAGE) {
        ht_msg_free(hti_msg_of(item));
    } else {
        hti_flight_release(HTI_CONTAINER(item, struct hti_flight, item));
    }
}

/* Casts of one link that a turn has handled in a row are counted at once. */
struct row {
    uint32_t via;
    unsigned count;
};

static inline void end_row(ht_node *node, const struct row *row)
{
    if (row->via != 0 && node->remote != NULL) {
        node->remote->count(node->remote_arg, row->via, HTI_CAST_HANDLED,
                            row->count);
    }
}

static inline void add_to_row(ht_node *node, struct row *row, const ht_msg *msg)
{
    if (!HTI_MOSTLY(msg->via == row->via)) {
        end_row(node, row);
        *row = (struct row){.via = msg->via};
    }
    row->count++;
}

static void handle_item(ht_actor *a, struct hti_item *item, struct row *row)
{
    ht_actor *outer = hti_thread.actor;
    ht_err err;

    if (!HTI_MOSTLY(item->pid == a->own_pid && a->life == HTI_LIFE_ALIVE)) {
        hti_item_bounce(a->node, item);
        return;
    }
    hti_thread.actor = a;
    if (HTI_MOSTLY(is_for_handle(a, item))) {
        add_to_row(a->node, row, hti_msg_of(item));
        err = run_message(a, hti_msg_of(item));
    } else {
        err = run_item(a, item);
    }
    hti_thread.actor = outer;
    hti_trace_clear();
    hti_count_handled(a);
    if (err != HT_OK && a->life == HTI_LIFE_ALIVE) {
        hti_actor_end(
            a, &(ht_exit){.kind = HT_EXIT_FAILED, .text = ht_strerror(err)});
    }
}

static inline void obey(ht_actor *a)
{
    if (atomic_load(&a->control) != 0) {
        hti_actor_obey(a);
    }
}

static unsigned handle_some(ht_actor *a, unsigned limit)
{
    struct row row = {0};
    unsigned n = 0;

    while (n < limit && !hti_thread.end_turn) {
        struct hti_item *item;

        obey(a);
        item = pop(a);
        if (item == NULL) {
            break;
        }
        n++;
        handle_item(a, item, &row);
        if (hti_mpsc_is_empty(&a->mailbox)) {
            break;
        }
    }
    end_row(a->node, &row);
    give_back(a);
    obey(a);
    if (atomic_load(&a->waiters)) {
        hti_relation_check_writable(a);
    }
    return n;
}

/* This thread has lost its scheduler to a slow actor.  If the actor went back
 * to a run queue, its next message would hold up a loop again.  So the thread
 * stays with it while it is busy and slow.  At most as many threads do so as
 * there are schedulers, or a busy node would get a thread for each actor. */
static HTI_RARE void stay(ht_actor *a)
{
    ht_node *node = a->node;
    bool goes_on = atomic_fetch_add(&node->staying, 1) < node->scheds_count;

    while (goes_on && a->life == HTI_LIFE_ALIVE) {
        uint64_t began_ns = hti_now(node);
        unsigned n;

        hti_thread.end_turn = false;
        n = a->has_inbox ? hti_inbox_handle(a, STAY_MESSAGES)
                         : handle_some(a, STAY_MESSAGES);
        atomic_fetch_add(&node->handled_apart, n);
        goes_on = n > 0 && hti_now(node) - began_ns >= n * HTI_LONG_NS;
    }
    hti_thread.end_turn = true;
    atomic_fetch_sub(&node->staying, 1);
}

unsigned hti_actor_end_turn(ht_actor *a, unsigned n)
{
    if ((hti_thread.floods | a->flood) != 0) {
        hti_flood_judge(a, n);
    }
    /* Not with a settled actor, for which the others of its scheduler wait. */
    if (hti_thread.lost != NULL && hti_thread.worker != NULL &&
        !hti_thread.apart) {
        stay(a);
    }
    hti_actor_let_go(a);
    return n;
}

HTI_FLAT unsigned hti_actor_turn(ht_actor *a, unsigned limit)
{
    /* Before the first look into the mailbox; see enum hti_run_state. */
    atomic_exchange(&a->run_state, HTI_RUN_RUNNING);
    if (a->life == HTI_LIFE_STARTING) {
        hti_spawn_finish(a);
    }
    hti_thread.floods = 0;
    if (a->flood != HTI_FLOOD_NONE) {
        hti_thread.began_ns = hti_now(a->node);
    }
    /* A jump, not a call: after a switch of stacks, the processor predicts each
     * return wrongly. */
    if (a->has_inbox) {
        return hti_inbox_turn(a, limit);
    }
    return hti_actor_end_turn(a, handle_some(a, limit));
}

void hti_actor_let_go(ht_actor *a)
{
    if (a->has_inbox) {
        hti_inbox_let_go(a);
        return;
    }
    for (;;) {
        unsigned running = HTI_RUN_RUNNING;

        if (!hti_mpsc_is_empty(&a->mailbox)) {
            break;
        }
        if (atomic_compare_exchange_strong(&a->run_state, &running,
                                           HTI_RUN_IDLE)) {
            return;
        }
        atomic_exchange(&a->run_state, HTI_RUN_RUNNING);
        /* Only after a wake: an actor that keeps messages in its load would
         * otherwise spin while it drains, or while senders wait for it. */
        if (atomic_load(&a->control) != 0 || atomic_load(&a->waiters)) {
            break;
        }
    }
    atomic_exchange(&a->run_state, HTI_RUN_QUEUED);
    hti_schedule(a);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* put.c - puts items, such as messages, replies and timer events, into an
 * actor's mailbox.
 *
 * Casts (one-way messages), calls and functions queued with ht_run_in() count
 * against the mailbox's limits, and are refused when it is full.  Other items,
 * such as replies and timer events, are never refused, because their memory was
 * allocated earlier.
 *
 * Between a sender's lookup of the actor and its push, the actor may end, and a
 * new actor may take over its table entry and mailbox.  That does no harm: each
 * item carries the id (pid) of the actor that it is meant for, and an item with
 * an old pid is rejected when it is taken out. */
#include "actor/send/put.h"
#include "actor/call/call.h"
#include "actor/event/fd_watch.h"
#include "actor/event/relation.h"
#include "actor/event/timer.h"
#include "actor/mailbox/inbox.h"
#include "actor/registry/notes.h"
#include "base/data/bytes.h"

_Thread_local bool hti_sender_waits;

/* ---- items -------------------------------------------------------------- */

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
        hti_letter_of(item)->drop(hti_letter_of(item) + 1);
        break;
    }
}

ht_err hti_post(ht_node *node, uint64_t pid, struct hti_item *item)
{
    ht_actor *a = hti_actor_find(node, pid);

    if (a == NULL) {
        return HT_ENOPROC;
    }
    hti_push(a, pid, item);
    return HT_OK;
}

HTI_FLAT void
hti_post_to_slot(ht_node *node, uint64_t pid, struct hti_item *item)
{
    hti_push(hti_slot_of(node, pid), pid, item);
}

/* The runner may have seen the load with this charge, and wait for it to fall:
 * have it look again. */
HTI_RARE void hti_uncharge(ht_actor *a, uint64_t charge)
{
    atomic_fetch_sub(&a->load, charge);
    if (atomic_load(&a->control) != 0 || atomic_load(&a->waiters)) {
        hti_actor_wake(a);
    }
}

HTI_RARE ht_err hti_turn_away(ht_actor *a, uint64_t charge)
{
    hti_uncharge(a, charge);
    return HT_ENOPROC;
}

HTI_FLAT ht_err hti_mailbox_send(ht_node *node, uint64_t pid, ht_msg *msg)
{
    ht_actor *a = hti_actor_find(node, pid);

    return a == NULL ? HT_ENOPROC : hti_mailbox_put(a, pid, msg);
}

HTI_RARE ht_err hti_mailbox_resend(ht_node *node,
                                   uint64_t pid,
                                   ht_bytes name,
                                   ht_msg *msg)
{
    return hti_mailbox_send(node, hti_successor_of(node, pid, name), msg);
}

HTI_RARE ht_err hti_overflow(ht_actor *a,
                             uint64_t pid,
                             struct hti_item *item,
                             uint64_t bytes,
                             bool *full)
{
    ht_mailbox_full choice = item->kind == HTI_ITEM_MESSAGE
                                 ? hti_inbox_overflow(a, pid, bytes)
                                 : HT_REFUSE;

    if (choice == HT_DROP_OLDEST) {
        hti_push(a, pid, item);
    } else if (choice == HT_DROP_NEWEST) {
        hti_uncharge(a, HTI_LOAD_MESSAGE + bytes);
        hti_msg_drop(a, hti_msg_of(item));
    } else if (full != NULL) {
        *full = true;
        hti_push(a, pid, item);
    } else {
        hti_uncharge(a, HTI_LOAD_MESSAGE + bytes);
        if (!hti_sender_waits) {
            hti_count_dropped(a);
        }
        if (item->kind == HTI_ITEM_MESSAGE && hti_msg_of(item)->call == NULL) {
            hti_refusals_add(a->node, 1, (ht_ref){a->node->local_handle, pid},
                             (ht_bytes){0},
                             hti_bytes_of(hti_msg_of(item)->variant));
        }
        hti_affinity_count(a,
                           HTI_AFFINITY_MESSAGES); /* it would have sent more */
        return HT_EBUSY;
    }
    return HT_OK;
}

HTI_FLAT ht_err hti_mailbox_put(ht_actor *a, uint64_t pid, ht_msg *msg)
{
    return hti_put(a, pid, &msg->item, msg->bytes, NULL);
}

HTI_FLAT ht_err hti_mailbox_take(ht_actor *a,
                                 uint64_t pid,
                                 ht_msg *msg,
                                 bool *ret_full)
{
    return hti_put(a, pid, &msg->item, msg->bytes, ret_full);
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
    err = hti_put(a, ref.pid, &f->item, 0, NULL);
    if (err != HT_OK) {
        hti_free(f);
    }
    return err;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "actor/inbox.h"

#include <stdlib.h>

#define AHEAD_MAX 1024 /* items that are looked at in one go */

/* ---- lists -------------------------------------------------------------- */

static struct hti_item *item_of(struct hti_mpsc_node *node)
{
    return node != NULL ? HTI_CONTAINER(node, struct hti_item, node) : NULL;
}

static struct hti_item *next_of(const struct hti_item *item)
{
    return item_of(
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

/* ---- taking ------------------------------------------------------------- */

/* The item no longer counts against the limits.  NULL is fine. */
static struct hti_item *uncharge(ht_actor *a, struct hti_item *item)
{
    if (item != NULL && item->kind == HTI_ITEM_MESSAGE) {
        atomic_fetch_sub(&a->load, HTI_LOAD_MESSAGE + hti_msg_of(item)->bytes);
    } else if (item != NULL && item->kind == HTI_ITEM_RUN) {
        atomic_fetch_sub(&a->load, HTI_LOAD_MESSAGE);
    }
    return item;
}

static struct hti_item *next_new(ht_actor *a)
{
    return item_of(hti_mpsc_pop(&a->mailbox));
}

struct hti_item *hti_inbox_take(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_of(a);

    return uncharge(a, in->passed.first != NULL ? shift(&in->passed)
                       : in->seen.first != NULL ? shift(&in->seen)
                                                : next_new(a));
}

ht_msg *hti_inbox_take_message(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_of(a);
    struct hti_item *item;

    while ((item = shift(&in->seen)) != NULL) {
        if (item->kind == HTI_ITEM_MESSAGE) {
            return hti_msg_of(uncharge(a, item));
        }
        append(&in->passed, item);
    }
    return NULL;
}

struct hti_item *hti_inbox_look_ahead(ht_actor *a,
                                      bool (*is_urgent)(const ht_actor *actor,
                                                        struct hti_item *item))
{
    struct hti_inbox *in = hti_inbox_of(a);
    struct hti_item *item;

    for (int i = 0; i < AHEAD_MAX && (item = next_new(a)) != NULL; i++) {
        if (is_urgent(a, item)) {
            return uncharge(a, item);
        }
        append(&in->seen, item);
    }
    return NULL;
}

bool hti_inbox_has_new(ht_actor *a)
{
    return !hti_mpsc_is_empty(&a->mailbox);
}

bool hti_inbox_is_drained(ht_actor *a)
{
    uint64_t left = HTI_LOAD_MESSAGES(atomic_load(&a->load));

    for (struct hti_item *item = hti_inbox_of(a)->passed.first; item != NULL;
         item = next_of(item)) {
        left -= item->kind == HTI_ITEM_RUN;
    }
    return left == 0;
}

void hti_inbox_count(ht_actor *a, struct hti_item *item)
{
    ht_node *node = a->node;

    hti_count_handled(a);
    if (item->kind == HTI_ITEM_MESSAGE && hti_msg_of(item)->via != 0 &&
        node->remote != NULL) {
        node->remote->count(node->remote_arg, hti_msg_of(item)->via, 1, 0);
    }
}

/* ---- life --------------------------------------------------------------- */

static ht_err attach(ht_actor *a)
{
    if (hti_inbox_of(a) == NULL) {
        atomic_store(&a->inbox, calloc(1, sizeof(struct hti_inbox)));
    }
    a->has_inbox = hti_inbox_of(a) != NULL;
    return a->has_inbox ? HT_OK : HT_ENOMEM;
}

ht_err hti_inbox_start(ht_actor *a, const ht_actor_spec *spec)
{
    if (!spec->waits) {
        return HT_OK;
    }
    if (attach(a) != HT_OK) {
        return HT_ENOMEM;
    }
    hti_inbox_of(a)->waits = spec->waits;
    return HT_OK;
}

void hti_inbox_end(ht_actor *a)
{
    struct hti_item *item;

    if (!a->has_inbox) {
        return;
    }
    hti_inbox_of(a)->waits = false;
    while ((item = hti_inbox_take(a)) != NULL) {
        hti_item_bounce(a->node, item);
    }
    a->has_inbox = false;
}

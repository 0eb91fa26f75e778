/* SPDX-License-Identifier: Apache-2.0 */
/* filter.c - removes items from the middle of an inbox.  See filter.h. */
#include "actor/run/filter.h"

#include "actor/call/call.h"
#include "actor/event/relation.h"

/* A cursor into the inbox's lists. */
struct place {
    enum hti_inbox_list list;
    struct hti_item *before, *item;
};

ht_err hti_filter_set(ht_actor *a, struct hti_filter *filter)
{
    ht_err err = hti_inbox_attach(a);

    if (err == HT_OK) {
        hti_inbox_of(a)->filter = filter;
    }
    return err;
}

/* Advances the cursor to the next item, covering all lists up to and including
 * HTI_SEEN.  Returns false if there are no more items. */
static bool advance(struct hti_inbox *in, struct place *at)
{
    at->before = at->item;
    at->item = at->item != NULL ? hti_item_of(at->item->node.next)
                                : in->lists[at->list].first;
    while (at->item == NULL && at->list != HTI_SEEN) {
        at->list++;
        at->before = NULL;
        at->item = in->lists[at->list].first;
    }
    return at->item != NULL;
}

/* Returns whether `earlier` is a message that `item`, a message, reply or
 * signal from the same sender, must not overtake.  If a call was addressed by
 * name, we do not know who sent the reply, so the reply may not overtake any
 * message. */
static bool must_precede(struct hti_item *earlier, struct hti_item *item)
{
    uint64_t sender;

    if (earlier->kind == HTI_ITEM_MESSAGE && item->kind == HTI_ITEM_MESSAGE) {
        return ht_ref_equal(hti_msg_of(earlier)->from, hti_msg_of(item)->from);
    }
    /* A function has no sender, but can come only from this process. */
    if (earlier->kind == HTI_ITEM_MESSAGE && item->kind == HTI_ITEM_RUN) {
        return hti_msg_of(earlier)->via == 0;
    }
    if (earlier->kind != HTI_ITEM_MESSAGE ||
        (item->kind != HTI_ITEM_REPLY && item->kind != HTI_ITEM_SIGNAL)) {
        return false;
    }
    sender = item->kind == HTI_ITEM_REPLY
                 ? HTI_CONTAINER(item, struct hti_flight, item)->target
                 : HTI_CONTAINER(item, struct hti_relation, item)->from.pid;
    return sender == 0 || sender == hti_msg_of(earlier)->from.pid;
}

/* Moves the item at the cursor to the front of the inbox, so that
 * hti_inbox_take() returns it next. */
static void move_to_front(struct hti_inbox *in, const struct place *at)
{
    struct hti_items *from = &in->lists[at->list], *to = &in->lists[HTI_AGAIN];
    struct hti_item *item = at->item;

    if (at->before == NULL) {
        from->first = hti_item_of(item->node.next);
    } else {
        at->before->node.next = item->node.next;
    }
    if (from->last == item) {
        from->last = at->before;
    }
    if (at->list == HTI_PASSED && item->kind == HTI_ITEM_RUN) {
        in->passed_load -= HTI_LOAD_MESSAGE;
    }
    item->node.next = to->first != NULL ? &to->first->node : NULL;
    if (to->first == NULL) {
        to->last = item;
    }
    to->first = item;
}

static bool never(const ht_actor *, struct hti_item *)
{
    return false;
}

struct hti_item *hti_filter_take(ht_actor *a,
                                 bool (*passes)(const ht_actor *actor,
                                                struct hti_item *item),
                                 bool in_order)
{
    struct place at = {.list = HTI_AGAIN}, first = at;
    struct hti_inbox *in;
    bool found = false;

    (void)hti_inbox_look_ahead(a, never);
    in = hti_inbox_enter(a);
    while (passes != NULL && !found && advance(in, &at)) {
        found = at.item->pid != a->self_pid || passes(a, at.item);
    }
    if (found) {
        while (in_order && advance(in, &first) && first.item != at.item &&
               !must_precede(first.item, at.item)) {
        }
        move_to_front(in, in_order ? &first : &at);
    }
    hti_inbox_leave(in);
    return found ? hti_inbox_take(a) : NULL;
}

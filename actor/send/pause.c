/* SPDX-License-Identifier: Apache-2.0 */
/* pause.c - pauses an actor that has forwarded a cast to a full destination.
 * See pause.h. */
#include "actor/send/pause.h"

#include "actor/call/cancel.h"
#include "actor/event/relation.h"
#include "actor/event/timer.h"
#include "actor/groups/find.h"
#include "actor/mailbox/inbox.h"
#include "actor/send/message.h"
#include "actor/send/put.h"
#include "actor/send/send.h"
#include "actor/trace/trace.h"
#include "base/data/bytes.h"

/* ---- breaking forwarding deadlocks --------------------------------------- */

/* Records that a pause has timed out.
 *
 * Actors that forward to each other in a cycle can all end up paused, each
 * waiting for the next.  Forwarding one cast per timeout would never clear such
 * a cycle, so after a timeout we let the actor forward its whole backlog.
 * However, the target may just be slow, and for a target on another node we
 * cannot tell the difference.  To let a slow target catch up, we release the
 * backlog only after the 1st, 2nd, 4th, 8th and so on of the consecutive
 * timeouts. */
static void note_timeout(ht_actor *a, struct hti_timed_out_pauses *pauses)
{
    pauses->timeouts++;
    pauses->seen_ns = hti_now(a->node);
    if ((pauses->timeouts & (pauses->timeouts - 1)) == 0) {
        pauses->free_casts = (uint32_t)HTI_LOAD_MESSAGES(atomic_load(&a->load));
    }
}

/* Returns whether the actor may continue without pausing, even though a target
 * is full.  `pauses` is reset once no target has been full for timeout_ms. */
static bool skips_pause(ht_node *node,
                        struct hti_timed_out_pauses *pauses,
                        uint32_t timeout_ms)
{
    uint64_t now_ns = hti_now(node);

    if (now_ns - pauses->seen_ns > timeout_ms * UINT64_C(1000000)) {
        *pauses = (struct hti_timed_out_pauses){};
    }
    pauses->seen_ns = now_ns;
    if (pauses->free_casts == 0) {
        return false;
    }
    pauses->free_casts--;
    return true;
}

/* ---- the pause ---------------------------------------------------------- */

static struct hti_relation_key key_of(const ht_actor *a)
{
    return (struct hti_relation_key){HTI_RELATION_WRITABLE, ht_self(a),
                                     hti_inbox_of(a)->paused_for,
                                     HTI_WRITABLE_OF_PAUSE};
}

static void stop_pause(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_of(a);
    const struct hti_relation_key key = key_of(a);

    hti_timer_stop(a, in->pause);
    in->pause = NULL;
    (void)hti_relation_remove(a->node, &key, false);
    if (in->held) {
        hti_inbox_look_again(a);
    }
}

/* Pauses `self` until `target` has room or the timeout expires.  An actor waits
 * for only one target at a time.  If another target is still full afterwards,
 * the next cast to it starts a new pause.  If out of memory, the actor is not
 * paused. */
static void start_pause(ht_actor *self, ht_ref target, uint32_t timeout_ms)
{
    struct hti_relation_key key;
    struct hti_inbox *in;

    if (self->lifecycle == HTI_LIFECYCLE_ENDING ||
        ht_ref_equal(target, ht_self(self)) ||
        hti_inbox_attach(self) != HT_OK) {
        return;
    }
    in = hti_inbox_of(self);
    if (in->pause != NULL ||
        skips_pause(self->node, &in->timed_out_pauses, timeout_ms) ||
        hti_timer_new(self, hti_deadline(self->node, timeout_ms), 0,
                      &in->pause) != HT_OK) {
        return;
    }
    in->paused_for = target;
    key = key_of(self);
    if (hti_relation_await_room(self->node, &key) != HT_OK) {
        stop_pause(self);
    }
}

static struct hti_timer *timer_of(struct hti_item *item)
{
    return HTI_CONTAINER(item, struct hti_timer, item);
}

static struct hti_relation *relation_of(struct hti_item *item)
{
    return HTI_CONTAINER(item, struct hti_relation, item);
}

/* Checks whether `item` is the pause's timer, or a notification that the target
 * has room.  A notification left over from an earlier pause is marked as
 * `cancelled`.  We can read that flag without a lock, because only the actor
 * itself cancels its waits for room. */
bool hti_pause_is_ended_by(const ht_actor *a, struct hti_item *item)
{
    if (item->kind == HTI_ITEM_SIGNAL) {
        const struct hti_relation *r = relation_of(item);

        return r->kind == HTI_RELATION_WRITABLE &&
               r->id == HTI_WRITABLE_OF_PAUSE && !r->cancelled;
    }
    return item->kind == HTI_ITEM_TIMER &&
           timer_of(item) == hti_inbox_of(a)->pause;
}

void hti_pause_end(ht_actor *a, struct hti_item *item)
{
    struct hti_timed_out_pauses *pauses = &hti_inbox_of(a)->timed_out_pauses;

    if (item->kind == HTI_ITEM_TIMER) {
        note_timeout(a, pauses);
    } else {
        *pauses = (struct hti_timed_out_pauses){};
    }
    stop_pause(a);
    if (item->kind == HTI_ITEM_TIMER) {
        hti_timer_bounce(timer_of(item));
    } else {
        hti_relation_bounce(a->node, relation_of(item));
    }
}

/* Returns whether `item` may be handled while the actor is paused.  Anything
 * that would run the program's code has to wait, so that it does not overtake
 * earlier messages from the same sender. */
static bool may_run_while_paused(const ht_actor *a, struct hti_item *item)
{
    if (item->pid != a->self_pid || hti_pause_is_ended_by(a, item)) {
        return true;
    }
    if (item->kind == HTI_ITEM_SIGNAL) {
        return hti_relation_is_fatal(a, relation_of(item));
    }
    return item->kind == HTI_ITEM_TIMER ? hti_timer_is_silent(timer_of(item))
                                        : hti_cancel_record_is_silent(item);
}

HTI_RARE struct hti_item *hti_pause_take(ht_actor *a)
{
    struct hti_item *item = hti_inbox_look_ahead(a, may_run_while_paused);

    if (item == NULL || item->pid != a->self_pid ||
        !hti_pause_is_ended_by(a, item)) {
        return item;
    }
    hti_pause_end(a, item);
    return hti_inbox_of(a)->held ? hti_inbox_take_unheld(a) : hti_inbox_take(a);
}

/* ---- the cast ----------------------------------------------------------- */

static ht_err put(ht_node *node, uint64_t pid, ht_msg *msg, bool *ret_full)
{
    ht_actor *a = hti_actor_find(node, pid);

    if (a == NULL) {
        return HT_ENOPROC;
    }
    return hti_is_flooded(a, 1) && hti_actor_is_still(a, pid)
               ? HT_EBUSY
               : hti_mailbox_take(a, pid, msg, ret_full);
}

/* Queues `msg` for the local target of `view`, or for its successor.  Takes
 * ownership of the message on success. */
static ht_err put_local(ht_node *node,
                        const struct hti_view *view,
                        ht_msg *msg,
                        ht_ref *ret_full)
{
    uint64_t pid = view->to;
    bool full = false;
    ht_err err = put(node, pid, msg, &full);

    if (err == HT_ENOPROC) {
        pid = hti_successor_of(node, pid, view->to_name);
        err = put(node, pid, msg, &full);
    }
    if (full || err == HT_EBUSY) {
        *ret_full = (ht_ref){node->local_handle, pid};
    }
    return err;
}

/* cast_local() and cast_remote() implement hti_cast_above().  Both set
 * *ret_full to the target if it is full. */
static ht_err
cast_local(ht_node *node, const struct hti_view *view, ht_ref *ret_full)
{
    ht_msg *msg = hti_msg_build(view, hti_sender(node), NULL);
    ht_err err = msg != NULL ? put_local(node, view, msg, ret_full) : HT_ENOMEM;

    if (err != HT_OK) {
        ht_msg_free(msg);
    }
    return err;
}

static ht_err
cast_remote(ht_node *node, struct hti_view *view, ht_ref *ret_full)
{
    bool waits = hti_sender_waits;
    ht_err err;

    /* Do not count the first attempt as a dropped message. */
    hti_sender_waits = true;
    err = hti_cast_view(node, view);
    hti_sender_waits = waits;
    if (err != HT_EBUSY) {
        return err;
    }
    *ret_full = (ht_ref){view->node, view->to};
    if (view->to == 0) {
        ret_full->pid = hti_rt_name_on(node, view->node, view->to_name);
    }
    view->push = HTI_PUSH_PAST_LINK;
    return hti_cast_view(node, view);
}

ht_err hti_cast_above(ht_node *node, struct hti_view *view, ht_ref *ret_full)
{
    return view->node == node->local_handle ? cast_local(node, view, ret_full)
                                            : cast_remote(node, view, ret_full);
}

ht_err hti_send_above(ht_node *node, ht_ref to, ht_msg **msg)
{
    ht_msg *m = *msg;
    struct hti_view view = hti_view_of_msg(to, m);
    ht_ref full;
    ht_err err;

    if (hti_is_local(node, to)) {
        m->from = hti_sender(node);
        err = put_local(node, &view, m, &full);
    } else if ((err = cast_remote(node, &view, &full)) == HT_OK) {
        ht_msg_free(m);
    }
    if (err == HT_OK) {
        *msg = NULL;
    }
    return err;
}

ht_err
hti_cast_or_pause(ht_actor *self, struct hti_view *view, uint32_t timeout_ms)
{
    ht_ref full = {};
    ht_err err = hti_cast_above(self->node, view, &full);

    if (full.node != 0) {
        start_pause(self, full, timeout_ms);
    }
    return err;
}

/* Returns whether `item` may be handled while the actor is holding back its
 * messages (ht_hold()).  These items get through:
 *
 * - Replies and letters.  Cancellation notices are letters too.
 * - Items for a previous occupant of the slot, so that they are bounced.
 * - Fatal link signals, if the actor was spawned from a kind.  Holding messages
 *   must not let it outlive its spawner or supervisor. */
static bool may_run_while_held(const ht_actor *a, struct hti_item *item)
{
    if (item->kind == HTI_ITEM_SIGNAL && a->spawn_info != NULL &&
        hti_relation_is_fatal(a,
                              HTI_CONTAINER(item, struct hti_relation, item))) {
        return true;
    }
    return item->kind == HTI_ITEM_LETTER || item->kind == HTI_ITEM_REPLY ||
           item->pid != a->self_pid;
}

HTI_RARE struct hti_item *hti_inbox_take_unheld(ht_actor *a)
{
    return hti_inbox_look_ahead(a, may_run_while_held);
}

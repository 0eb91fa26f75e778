/* SPDX-License-Identifier: Apache-2.0 */
/* pause.h - propagates backpressure through an actor that forwards casts.
 *
 * A forwarded cast was accepted long ago, so its sender can no longer be given
 * HT_EBUSY.  Nor can the forwarding actor hold on to the cast, since its later
 * messages could overtake it.  We therefore deliver the cast even if the
 * destination is full, and *pause* the forwarding actor.  After its current
 * callback, it handles nothing until the destination has room or a timeout
 * expires.  Its own mailbox then fills up, and its senders get HT_EBUSY.  A
 * paused actor can still be ended by a stop, a kill or the failure of a linked
 * actor.
 *
 * Unless noted otherwise, only the thread that is running the actor may call
 * these functions. */
#ifndef HTI_ACTOR_SEND_PAUSE_H
#define HTI_ACTOR_SEND_PAUSE_H

#include "actor/mailbox/item.h"

/* Sends a cast even if the target's mailbox or link is full, in which case
 * *ret_full is set to the target.  Fails like ht_cast(), but returns HT_EBUSY
 * only if the mailbox or link is far over its limits.  May be called from any
 * thread. */
ht_err hti_cast_above(ht_node *node, struct hti_view *view, ht_ref *ret_full);
/* Like hti_cast_above(), but for a message that has already been built.  As
 * with ht_send(), *msg is set to NULL on success. */
ht_err hti_send_above(ht_node *node, ht_ref to, ht_msg **msg);
/* Like hti_cast_above(), but also pauses `self` if the target was full. */
ht_err
hti_cast_or_pause(ht_actor *self, struct hti_view *view, uint32_t timeout_ms);
/* Returns whether `item` ends the actor's pause, by reporting either a timeout
 * or that the target has room. */
bool hti_pause_is_ended_by(const ht_actor *actor, struct hti_item *item);
/* Ends the actor's pause, and releases the item that ended it. */
void hti_pause_end(ht_actor *actor, struct hti_item *item);
/* Use this instead of hti_inbox_take() while the actor is paused.  It may end
 * the pause. */
struct hti_item *hti_pause_take(ht_actor *actor);

/* Use this instead of hti_inbox_take() while the actor is holding back its
 * messages with ht_hold(). */
struct hti_item *hti_inbox_take_unheld(ht_actor *actor);

#endif /* HTI_ACTOR_SEND_PAUSE_H */

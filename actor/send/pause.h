/* SPDX-License-Identifier: Apache-2.0 */
/* pause.h - passes back pressure through an actor that forwards casts.
 *
 * A forwarded cast was accepted long ago, so nobody can be told HT_EBUSY for
 * it.  If the forwarder kept the cast, whatever it sends next could pass it.
 * So a full destination gets the cast above its limits, and the forwarder
 * *pauses*: after its present callback, it handles nothing until the
 * destination has room or a timeout has passed.  Its own mailbox then fills,
 * and its senders get HT_EBUSY.  A stop, a kill and a fatal link still end it.
 *
 * Thread: the actor's runner. */
#ifndef HTI_ACTOR_SEND_PAUSE_H
#define HTI_ACTOR_SEND_PAUSE_H

#include "actor/mailbox/item.h"

/* Sends a cast even if the target or its link is full, and then sets *ret_full
 * to the target.  Fails as ht_cast(), but with HT_EBUSY only if they are far
 * above their limits.  Any thread may call it. */
ht_err hti_cast_above(ht_node *node, struct hti_view *view, ht_ref *ret_full);
/* Works like hti_cast_above(), and pauses self if the target was full. */
ht_err
hti_cast_or_pause(ht_actor *self, struct hti_view *view, uint32_t timeout_ms);
/* Returns whether an item for the actor is one that ends its pause. */
bool hti_pause_is_ended_by(const ht_actor *actor, struct hti_item *item);
/* Ends the pause, and releases that item. */
void hti_pause_end(ht_actor *actor, struct hti_item *item);
/* Replaces hti_inbox_take() during a pause, which it may end. */
struct hti_item *hti_pause_take(ht_actor *actor);

/* Replaces hti_inbox_take() while the actor holds its messages. */
struct hti_item *hti_inbox_take_unheld(ht_actor *actor);

#endif /* HTI_ACTOR_SEND_PAUSE_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* deliver.h - delivers the events of timers, monitors and links, and bounces
 * items of any kind.
 *
 * Thread: the actor's runner. */
#ifndef HTI_ACTOR_RUN_DELIVER_H
#define HTI_ACTOR_RUN_DELIVER_H

#include "actor/event/relation.h"
#include "actor/event/timer.h"

/* Releases an item that no actor will handle. */
void hti_item_bounce(ht_node *node, struct hti_item *item);

/* Handles a timer, and releases it.  An error must end the actor. */
ht_err hti_timer_run(ht_actor *self, struct hti_timer *timer);

/* Handles a fired relation, and frees it.  An error must end the actor. */
ht_err hti_relation_run(ht_actor *self, struct hti_relation *relation);
/* Replaces hti_relation_run() for a fatal relation while the actor's callback
 * waits.  It cancels the wait, and the actor ends when the callback has
 * returned. */
void hti_relation_cancel_wait(ht_actor *self, struct hti_relation *relation);

/* Bounces what is in the lists of an actor that has ended. */
void hti_inbox_end(ht_actor *actor);
/* Counts an item as handled. */
void hti_inbox_count(ht_actor *actor, struct hti_item *item);

#endif /* HTI_ACTOR_RUN_DELIVER_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* filter.h - lets a higher layer choose which item an actor handles next.  An
 * upgrade uses it to bring an actor to rest (subprocess/inside/carried.h).
 *
 * The filter replaces ht_hold() and a pause while it is set.  It has no effect
 * on a callback that waits.  The items that it leaves stay in the inbox, in
 * their order.
 *
 * Thread: the one that runs the actor. */
#ifndef HTI_ACTOR_RUN_FILTER_H
#define HTI_ACTOR_RUN_FILTER_H

#include "actor/mailbox/inbox.h"

struct hti_filter {
    /* Returns the next item, or NULL to let the actor sleep until it is woken.
     * It may remove the filter and return NULL, and the actor then goes on as
     * usual. */
    struct hti_item *(*take)(ht_actor *actor, struct hti_filter *filter);
};

/* Sets the actor's filter.  Fails with HT_ENOMEM. */
ht_err hti_filter_set(ht_actor *actor, struct hti_filter *filter);

static inline struct hti_filter *hti_filter_of(const ht_actor *actor)
{
    return actor->has_inbox ? hti_inbox_of(actor)->filter : NULL;
}

/* Removes and returns the oldest item that passes, or NULL.  If passes is NULL,
 * none does.  With in_order, a reply or the notice of an end does not overtake
 * its sender's messages: the oldest of those is returned instead. */
struct hti_item *hti_filter_take(ht_actor *actor,
                                 bool (*passes)(const ht_actor *actor,
                                                struct hti_item *item),
                                 bool in_order);

#endif /* HTI_ACTOR_RUN_FILTER_H */

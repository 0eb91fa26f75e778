/* SPDX-License-Identifier: Apache-2.0 */
/* filter.h - lets a higher layer choose which item an actor handles next.  An
 * upgrade uses this to quiesce an actor (subprocess/inside/carried.h).
 *
 * While a filter is set, it overrides both ht_hold() and a pause
 * (send/pause.h).  It has no effect on a callback that is waiting.  Items that
 * the filter skips stay in the inbox, in their original order.
 *
 * Only the actor's runner may call these functions. */
#ifndef HTI_ACTOR_RUN_FILTER_H
#define HTI_ACTOR_RUN_FILTER_H

#include "actor/mailbox/inbox.h"

struct hti_filter {
    /* Returns the next item to handle, or NULL to let the actor sleep until it
     * is woken.  If this function removes the filter and returns NULL, the
     * actor continues as usual. */
    struct hti_item *(*take)(ht_actor *actor, struct hti_filter *filter);
};

/* Sets the actor's filter.  Fails with HT_ENOMEM. */
ht_err hti_filter_set(ht_actor *actor, struct hti_filter *filter);

static inline struct hti_filter *hti_filter_of(const ht_actor *actor)
{
    return actor->has_inbox ? hti_inbox_of(actor)->filter : NULL;
}

/* Removes and returns the oldest item that passes() accepts, or returns NULL if
 * there is none.  If `passes` is NULL, no item is accepted.  With in_order, a
 * message, reply or exit notification may not overtake earlier messages from
 * the same sender; the oldest of those messages is returned instead. */
struct hti_item *hti_filter_take(ht_actor *actor,
                                 bool (*passes)(const ht_actor *actor,
                                                struct hti_item *item),
                                 bool in_order);

#endif /* HTI_ACTOR_RUN_FILTER_H */

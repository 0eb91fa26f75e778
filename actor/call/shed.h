/* SPDX-License-Identifier: Apache-2.0 */
/* shed.h - applies the rule of base/data/overload.h to the calls that wait for
 * an actor, and counts and logs the calls that it refuses.
 *
 * System actors refuse nothing.  The runtime makes its own calls only to them,
 * whereas its proxies and gateways call other actors on behalf of users.  So it
 * is the callee that tells whose a call is, also on another node.
 *
 * Thread: the actor's runner, unless a comment says otherwise. */
#ifndef HTI_ACTOR_CALL_SHED_H
#define HTI_ACTOR_CALL_SHED_H

#include "actor/mailbox/inbox.h"
#include "base/data/overload.h"

/* hti_origin.timeout_ms holds about 35 minutes.  A call that has more time is
 * never refused. */
#define HTI_SHED_MS_MAX ((1u << 21) - 1)

/* Notes the time that a call has left when it enters a mailbox. */
static inline void hti_shed_stamp(struct hti_msg_call *call, uint32_t left_ms)
{
    call->origin.timeout_ms =
        (left_ms <= HTI_SHED_MS_MAX ? left_ms : 0) & HTI_SHED_MS_MAX;
}

/* Returns whether the rule may refuse a call to the actor. */
static inline bool hti_shed_applies(const ht_actor *actor,
                                    const struct hti_msg_call *call)
{
    return call->origin.timeout_ms != 0 && !call->origin.endless &&
           (actor->flags & HTI_ACTOR_SYSTEM) == 0;
}

/* Returns whether a call with a deadline, which has just left the mailbox, may
 * have expired or may be refused. */
static inline bool hti_shed_is_due(const ht_actor *actor,
                                   const struct hti_msg_call *call,
                                   uint64_t now_ns)
{
    const struct hti_inbox *in = hti_inbox_of(actor);

    return hti_overload_is_old(call->deadline_ns, call->origin.timeout_ms,
                               now_ns) ||
           (in != NULL && in->overload != NULL);
}

/* Judges the first call of a queue of the actor, or of its mailbox if queue is
 * NULL.  If the result is true, the call was counted, and the caller must
 * answer it with HT_EOVERLOAD and HTI_OVERLOAD_TEXT. */
bool hti_shed_refuses(ht_actor *actor,
                      struct hti_overload **queue,
                      const struct hti_msg_call *call,
                      uint64_t now_ns);
/* Counts and logs a call that the actor has refused. */
void hti_shed_count(ht_actor *actor);
/* Frees the state of the mailbox of an actor that ends. */
void hti_shed_end(ht_actor *actor);

/* Returns how many calls the actor has refused, or 0 if it has refused none
 * within the last minute.  Any thread may call it. */
uint64_t hti_shed_of(ht_node *node, uint64_t pid);
/* Returns false if hti_shed_of() is 0 for all actors.  Any thread may call it.
 */
bool hti_shed_is_recent(ht_node *node);

/* These add the node's counters to its metrics, and free them. */
ht_err hti_shed_show(ht_node *node);
void hti_shed_free(ht_node *node);

#endif /* HTI_ACTOR_CALL_SHED_H */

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

#include "actor/call/call.h"
#include "actor/call/siblings.h"
#include "actor/mailbox/inbox.h"

/* hti_origin.timeout_ms holds about 35 minutes.  A call that has more time is
 * never refused. */
#define HTI_SHED_MS_MAX ((1u << 21) - 2)
/* In that field: a pool or a layer has decided that the call is not refused. */
#define HTI_SHED_ADMITTED ((1u << 21) - 1)

/* Notes the time that a call has left when it enters a mailbox. */
static inline void hti_shed_stamp(struct hti_msg_call *call, uint32_t left_ms)
{
    call->origin.timeout_ms =
        (left_ms <= HTI_SHED_MS_MAX ? left_ms : 0) & HTI_SHED_ADMITTED;
}

/* A remote call without a deadline is stamped with this instead, for
 * ht_call_waited_ms().  It is the clock in milliseconds, which wraps around. */
static inline uint32_t hti_shed_arrival(uint64_t now_ns)
{
    return (uint32_t)(now_ns / 1000000 % HTI_SHED_MS_MAX) + 1;
}

/* Returns whether a call with a deadline, whose handler would start now, needs
 * hti_shed_judge(). */
static inline bool hti_shed_is_due(const ht_actor *actor,
                                   const struct hti_msg_call *call,
                                   uint64_t now_ns)
{
    const struct hti_inbox *in = hti_inbox_of(actor);

    return !hti_overload_is_fresh(call->deadline_ns, call->origin.timeout_ms,
                                  now_ns) ||
           (in != NULL && in->overload != NULL) ||
           hti_siblings_may_refuse(actor->node, now_ns);
}

/* Describes a call to the actor for the rule. */
struct hti_queued_call hti_shed_describe(const ht_actor *actor,
                                         const struct hti_msg_call *call);
/* Judges a call whose handler would start now.  If the call is then opened,
 * *ret_waited_us belongs into its hti_answer. */
enum hti_verdict hti_shed_judge(ht_actor *actor,
                                const struct hti_msg_call *call,
                                uint64_t now_ns,
                                uint32_t *ret_waited_us);
/* Takes the end of a call that has waited as evidence, before its answer is
 * sent. */
void hti_shed_ended(ht_actor *actor, const struct hti_answer *answer);
/* Returns and forgets whether a worker has found that the caller of a call with
 * HTI_SHED_ADMITTED was gone in the end. */
bool hti_shed_take_hang_up(ht_actor *worker);

/* An open call that goes on waiting in a queue behind the handler. */
struct hti_passed_call {
    struct hti_queued_call queued; /* deadline_ns is 0 if it must start */
    struct hti_origin origin;      /* holds no reference to its link */
    uint64_t code;                 /* for siblings.h */
};
/* Leaves it to that queue to judge the call, and to report its end. */
struct hti_passed_call hti_shed_pass(ht_actor *actor, ht_call call);
/* Answers a passed call that was refused or skipped. */
void hti_shed_answer(ht_actor *actor, ht_call call);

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

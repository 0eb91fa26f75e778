/* SPDX-License-Identifier: Apache-2.0 */
/* siblings.h - keeps the states of overload that the actors with the same code
 * share (base/data/overload.h).
 *
 * A code is any number that such actors have in common, and 0 shares nothing.
 * It has a state only for a while after it has lost a call.  A fresh call never
 * takes a lock here, and neither does a call of a code without a state.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_CALL_SIBLINGS_H
#define HTI_ACTOR_CALL_SIBLINGS_H

#include "actor/state/state.h"
#include "base/data/overload.h"

/* Returns false if no shared state of the node refuses calls. */
static inline bool hti_siblings_may_refuse(const ht_node *node, uint64_t now_ns)
{
    return now_ns < atomic_load_explicit(&node->siblings_refuse_until_ns,
                                         memory_order_relaxed);
}

/* These two call their namesakes in overload.h with the state of the code. */
enum hti_verdict hti_siblings_judge(ht_node *node,
                                    uint64_t code,
                                    struct hti_overload **own,
                                    struct hti_queued_call *call,
                                    uint64_t now_ns);
void hti_siblings_ended(ht_node *node,
                        uint64_t code,
                        struct hti_overload **own,
                        const struct hti_queued_call *call,
                        uint64_t now_ns);
void hti_siblings_free(ht_node *node);

#endif /* HTI_ACTOR_CALL_SIBLINGS_H */

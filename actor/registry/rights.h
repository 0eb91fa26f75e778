/* SPDX-License-Identifier: Apache-2.0 */
/* rights.h - checks whether a peer may send to a local actor or stop it.  The
 * rules are those of base/access/policy.h. */
#ifndef HTI_ACTOR_REGISTRY_RIGHTS_H
#define HTI_ACTOR_REGISTRY_RIGHTS_H

#include "actor/state/state.h"

/* Returns whether the policy allows the action through any of the actor's names
 * and groups.  If method.data is NULL, any method counts.  It takes the
 * directory lock. */
bool hti_rights_ask(ht_node *node,
                    const struct hti_rights *rights,
                    enum hti_verb verb,
                    uint64_t pid,
                    ht_bytes method);
bool hti_rights_may_stop(ht_node *node,
                         const struct hti_rights *rights,
                         uint64_t pid);

/* Returns whether the peer may send because it was given the pid.  This does
 * not apply if the peer has rules and some rule restricts the actor's methods,
 * since the pid would bypass that restriction.  An Erlang node always has a bit
 * in its word, so a word of 0 means that its link is being closed. */
static inline bool
hti_rights_by_pid(const struct hti_rights *rights, uint64_t pid, uint32_t flags)
{
    uint32_t word = atomic_load_explicit(&rights->word, memory_order_relaxed);

    return rights->was_shown != NULL && word != 0 &&
           (flags & (HTI_MAY_ALL | HTI_ACTOR_SYSTEM)) == HTI_MAY_ALL &&
           (word == HTI_MAY_RACTOR || (flags & HTI_MAY_METHODS) == 0) &&
           rights->was_shown(rights, pid);
}

/* Returns whether the peer may send to the actor, whose flags are given.  The
 * flags usually decide; the policy is asked only for rules that they cannot
 * express. */
static inline bool hti_rights_may_send(ht_node *node,
                                       const struct hti_rights *rights,
                                       uint64_t pid,
                                       uint32_t flags,
                                       ht_bytes method)
{
    return (flags &
            atomic_load_explicit(&rights->word, memory_order_relaxed)) != 0 ||
           ((flags & HTI_MAY_ASK) != 0 &&
            hti_rights_ask(node, rights, HTI_SEND, pid, method)) ||
           hti_rights_by_pid(rights, pid, flags);
}

#endif /* HTI_ACTOR_REGISTRY_RIGHTS_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* sender.h - numbers the senders of a node, so that other nodes can keep the
 * messages of each in order: see hti_rt_sender().
 *
 * Thread: any. */
#ifndef HTI_ACTOR_EVENT_SENDER_H
#define HTI_ACTOR_EVENT_SENDER_H

#include "actor/state/thread.h"

/* These return the sender id of a local actor, and the id that the actors of a
 * subprocess share if its records name no sender. */
uint32_t hti_sender_of_actor(const ht_node *node, uint64_t pid);
uint32_t hti_sender_of_process(unsigned process);

/* Returns the index of the node's scheduler that this thread runs, or -1.
 * Unlike hti_sched_current(), it does not count a polled node's owner between
 * polls. */
static inline int hti_sender_scheduler(const ht_node *node)
{
    return hti_thread.node == node ? (int)hti_thread.sched->index : -1;
}

/* Returns a number that tells the running callback from the other ones of its
 * actor on this scheduler.  Returns 0 unless it is an ordinary callback of the
 * node that cannot wait, and that sends under its actor's own id.  So as long
 * as the number stays the same, the sender has received nothing, and has not
 * changed its scheduler.  This thread must run a scheduler of the node. */
uint64_t hti_sender_callback(const ht_node *node);

#endif /* HTI_ACTOR_EVENT_SENDER_H */

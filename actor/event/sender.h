/* SPDX-License-Identifier: Apache-2.0 */
/* sender.h - numbers the senders of a node, so that other nodes can keep the
 * messages of each in order: see hti_rt_sender().
 *
 * Thread: any. */
#ifndef HTI_ACTOR_EVENT_SENDER_H
#define HTI_ACTOR_EVENT_SENDER_H

#include "actor/state/state.h"

/* These return the sender id of a local actor, and the id that the actors of a
 * subprocess share if its records name no sender. */
uint32_t hti_sender_of_actor(const ht_node *node, uint64_t pid);
uint32_t hti_sender_of_process(unsigned process);

#endif /* HTI_ACTOR_EVENT_SENDER_H */

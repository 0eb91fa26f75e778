/* SPDX-License-Identifier: Apache-2.0 */
/* sender.c - determines the sender of a message or signal.
 *
 * Everything bound for another node waits in its sender's queue, so it stays in
 * order no matter how it is addressed.  The sender is the running actor if
 * there is one, otherwise the actor that the thread has attached, and otherwise
 * the thread itself.  Proxies, actors that have just ended, and the parent of a
 * subprocess override this with ht_send_as().
 *
 * A sender id is a hash.  If two senders collide, they share a queue, which
 * does not affect the order of either one's messages. */
#include "actor/event/sender.h"

#include "actor/event/enter.h"

uint32_t ht_sender_id(uint64_t key)
{
    return (uint32_t)(key * UINT64_C(0x9e3779b97f4a7c15) >> 33) |
           HTI_SENDER_BIT;
}

uint32_t ht_send_as(uint32_t sender)
{
    uint32_t *id = hti_thread.actor != NULL ? &hti_thread.actor->sender
                                            : &hti_thread.sender;
    uint32_t previous = *id;

    *id = sender;
    return previous;
}

/* The key looks like a pid with slot index 0, which no actor has. */
uint32_t hti_sender_of_process(unsigned process)
{
    return ht_sender_id((uint64_t)process << HTI_INDEX_BITS);
}

uint32_t hti_rt_sender(const ht_node *node, uint64_t from)
{
    if (HTI_MOSTLY(hti_thread.actor != NULL)) {
        return hti_thread.actor->sender | HTI_SENDER_BIT;
    }
    if (hti_thread.sender != 0) {
        return hti_thread.sender | HTI_SENDER_BIT;
    }
    from = from != 0 ? from : hti_attached_ref(node).pid;
    return from != 0 ? ht_sender_id(from)
                     : ht_sender_id((uintptr_t)&hti_thread);
}

uint64_t hti_sender_callback(const ht_node *node)
{
    const ht_actor *a = hti_caller(node);

    if (a == NULL || a->has_inbox || a->lifecycle != HTI_LIFECYCLE_ALIVE ||
        a->sender != ht_sender_id(a->self_pid)) {
        return 0;
    }
    /* After a scheduler handoff, another thread advances `slices`.  That is
     * harmless: the number just changes earlier than necessary. */
    return atomic_load_explicit(&hti_thread.sched->slices, memory_order_relaxed)
               << 32 |
           (uint32_t)atomic_load_explicit(&a->handled, memory_order_relaxed);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* sender.c - decides who is the sender of a message or a signal.
 *
 * On its way to another node, everything waits in the queue of its sender, so
 * it stays in order however it is addressed.  The sender is the running actor,
 * or else the actor that the thread has attached, or else the thread.  A proxy,
 * an actor that has just ended, and the parent of a subprocess name another
 * sender with ht_send_as().
 *
 * An id is a hash.  If two senders get the same id, they share a queue, which
 * breaks no order. */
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

/* No actor has the index 0. */
uint32_t hti_sender_of_process(unsigned process)
{
    return ht_sender_id((uint64_t)process << HTI_INDEX_BITS);
}

uint32_t hti_sender_of_actor(const ht_node *node, uint64_t pid)
{
    unsigned process = hti_pid_process(pid);

    return atomic_load_explicit(&node->is_one_sender[process],
                                memory_order_relaxed)
               ? hti_sender_of_process(process)
               : ht_sender_id(pid);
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
    return from != 0 ? hti_sender_of_actor(node, from)
                     : ht_sender_id((uintptr_t)&hti_thread);
}

uint64_t hti_sender_callback(const ht_node *node)
{
    const ht_actor *a = hti_caller(node);

    if (a == NULL || a->has_inbox || a->lifecycle != HTI_LIFECYCLE_ALIVE ||
        a->sender != ht_sender_id(a->self_pid)) {
        return 0;
    }
    /* After a handoff another thread counts the slices, which only changes the
     * number early. */
    return atomic_load_explicit(&hti_thread.sched->slices, memory_order_relaxed)
               << 32 |
           (uint32_t)atomic_load_explicit(&a->handled, memory_order_relaxed);
}

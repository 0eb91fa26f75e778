/* SPDX-License-Identifier: Apache-2.0 */
/* mpsc.h - implements a lock-free queue for any number of producers and one
 * consumer, such as an actor's mailbox.  The queue is intrusive: its nodes are
 * embedded in the queued structs.
 *
 * A push never waits, and has two steps.  It atomically exchanges the head,
 * which points to the newest node, and then links the old head to the new node.
 * Between the two steps the chain is broken, so hti_mpsc_pop() may return NULL
 * although the queue is not empty.  hti_mpsc_is_empty() correctly returns false
 * then.  So a consumer must call hti_mpsc_is_empty() before it goes to sleep,
 * unless each producer wakes it after its push.
 *
 * Source: D. Vyukov, "Intrusive MPSC node-based queue", 1024cores.net.  Here
 * the dummy node (stub) always stays before the first node, as in the wfcqueue
 * of Userspace RCU. */
#ifndef BASE_DATA_MPSC_H
#define BASE_DATA_MPSC_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/data/container.h"

struct hti_mpsc_node {
    _Atomic(struct hti_mpsc_node *) next;
};

struct hti_mpsc {
    _Atomic(struct hti_mpsc_node *) head; /* producers: the node pushed last */
    /* It stands before the first node, and is the head of an empty queue. */
    struct hti_mpsc_node stub;
};

static inline void hti_mpsc_init(struct hti_mpsc *q)
{
    atomic_init(&q->stub.next, NULL);
    atomic_init(&q->head, &q->stub);
}

/* Appends a node.  Any thread may call it. */
static inline void hti_mpsc_push(struct hti_mpsc *q, struct hti_mpsc_node *n)
{
    struct hti_mpsc_node *prev;

    atomic_store_explicit(&n->next, NULL, memory_order_relaxed);
    /* Release publishes the contents of n to the producer that exchanges next;
     * acquire orders our link store after prev's.  It is sequentially
     * consistent for consumers that announce in another atomic word whether
     * they will look again (hti_actor_wake()); that costs nothing extra. */
    prev = atomic_exchange(&q->head, n);
    /* Pairs with the acquire load in pop. */
    atomic_store_explicit(&prev->next, n, memory_order_release);
}

/* Returns whether n is the node that was pushed last, and has not been removed.
 * Any thread may call it. */
static inline bool hti_mpsc_is_last(struct hti_mpsc *q,
                                    const struct hti_mpsc_node *n)
{
    return atomic_load_explicit(&q->head, memory_order_relaxed) == n;
}

/* Returns the first node without removing it, or NULL if the queue is empty or
 * a push is half done.  Only the consumer may call it. */
static inline struct hti_mpsc_node *hti_mpsc_first(struct hti_mpsc *q)
{
    return atomic_load_explicit(&q->stub.next, memory_order_acquire);
}

/* Removes and returns the first node.  Returns NULL if the queue is empty or a
 * push is half done.  Only the consumer may call it. */
static inline struct hti_mpsc_node *hti_mpsc_pop(struct hti_mpsc *q)
{
    struct hti_mpsc_node *first = hti_mpsc_first(q), *last = first, *next;

    if (first == NULL) {
        return NULL;
    }
    next = atomic_load_explicit(&first->next, memory_order_acquire);
    /* Before the exchange below: from then on a producer writes this. */
    atomic_store_explicit(&q->stub.next, next, memory_order_relaxed);
    if (next != NULL) {
        /* The next node was probably written on another core: fetch its cache
         * lines while the caller handles this one. */
        __builtin_prefetch(next);
        __builtin_prefetch((const char *)next + 64);
        __builtin_prefetch((const char *)next + 128);
        return first;
    }
    if (atomic_compare_exchange_strong(&q->head, &last, &q->stub)) {
        return first;
    }
    /* A producer links its node to the first, which must stay until then. */
    next = atomic_load_explicit(&first->next, memory_order_acquire);
    atomic_store_explicit(&q->stub.next, next != NULL ? next : first,
                          memory_order_relaxed);
    return next != NULL ? first : NULL;
}

/* Returns whether the queue is empty, and counts a half-done push as a node.
 * Only the consumer may call it. */
static inline bool hti_mpsc_is_empty(struct hti_mpsc *q)
{
    return atomic_load(&q->head) == &q->stub;
}

/* Returns whether hti_mpsc_pop() would return a node.  Only the consumer may
 * call it. */
static inline bool hti_mpsc_can_pop(struct hti_mpsc *q)
{
    struct hti_mpsc_node *first = hti_mpsc_first(q);

    return first != NULL && (atomic_load(&q->head) == first ||
                             atomic_load(&first->next) != NULL);
}

#endif /* BASE_DATA_MPSC_H */

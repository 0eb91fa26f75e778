/* SPDX-License-Identifier: Apache-2.0 */
/* mpsc.h - a lock-free multi-producer, single-consumer queue, used for example
 * as an actor's mailbox.  The queue is intrusive: its nodes are embedded in the
 * queued structs.
 *
 * A push never waits, and takes two steps.  It first atomically exchanges the
 * head, which points to the newest node, and then links the old head to the new
 * node.  Between these steps the chain is broken, so hti_mpsc_pop() may return
 * NULL even though the queue is not empty.  hti_mpsc_is_empty() does return
 * false in that state.  A consumer must therefore check hti_mpsc_is_empty()
 * before going to sleep, unless every producer wakes it after pushing.
 *
 * Source: D. Vyukov, "Intrusive MPSC node-based queue", 1024cores.net.  In
 * this variant, the dummy node (`stub`) always stays in front of the first
 * node, as in the wfcqueue of Userspace RCU. */
#ifndef BASE_DATA_MPSC_H
#define BASE_DATA_MPSC_H

#include <stdatomic.h>
#include <stddef.h>

#include "base/data/container.h"

struct hti_mpsc_node {
    _Atomic(struct hti_mpsc_node *) next;
};

struct hti_mpsc {
    _Atomic(struct hti_mpsc_node *) head; /* the most recently pushed node */
    /* A dummy node that precedes the first node.  `head` points to it while the
     * queue is empty. */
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
    /* The exchange needs release semantics to publish the contents of `n` to
     * the next producer, and acquire semantics to order our store to prev->next
     * after the one that initialized it.  We make it sequentially consistent,
     * at no extra cost, for consumers that use a separate atomic to announce
     * whether they will check the queue again (see hti_actor_wake()). */
    prev = atomic_exchange(&q->head, n);
    /* Pairs with the acquire load in hti_mpsc_pop(). */
    atomic_store_explicit(&prev->next, n, memory_order_release);
}

/* Returns whether `n` is the most recently pushed node and is still in the
 * queue.  May be called from any thread. */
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
    /* This store must precede the compare-and-swap below, after which a
     * producer may write to stub.next. */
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
    /* A producer is in the middle of linking its node to `first`, so `first`
     * has to stay in the queue until that link is visible. */
    next = atomic_load_explicit(&first->next, memory_order_acquire);
    atomic_store_explicit(&q->stub.next, next != NULL ? next : first,
                          memory_order_relaxed);
    return next != NULL ? first : NULL;
}

/* Returns whether the queue is empty.  A half-finished push makes it non-empty.
 * Only the consumer may call this. */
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

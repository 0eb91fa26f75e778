/* SPDX-License-Identifier: Apache-2.0 */
/* overflow_pool.h - an outbox's overflow pool, which keeps one sender's flood
 * from causing other senders' messages to be refused.
 *
 * A frame that is over budget (budgets.h) borrows from the pool, and repays the
 * loan when the peer acknowledges it.  A loan is granted only if neither the
 * frame nor the sender's existing debt exceeds a seventh of the pool's free
 * space.  A lone sender thus gets about an eighth of the pool, and however many
 * senders there are, they leave space for one that sends less than they do.
 * Network switches share a buffer among their ports in the same way; the scheme
 * is known as dynamic thresholds.
 *
 * Debts are tracked exactly, per sender.  With shared hash buckets, a light
 * sender could inherit the debt of a heavy one.  This code runs only when the
 * outbox is full, so it can afford a mutex.  No other lock is taken while that
 * mutex is held. */
#ifndef HTI_CLUSTER_OUTBOX_OVERFLOW_POOL_H
#define HTI_CLUSTER_OUTBOX_OVERFLOW_POOL_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct hti_overflow_pool {
    uint32_t frames_max; /* maximum frames on loan to one sender */
    pthread_mutex_t lock;
    _Atomic uint64_t lent;  /* total bytes on loan; written under the lock */
    struct hti_debt *debts; /* hash table by sender; protected by the lock */
    /* Loans for frames that are sent but not yet acknowledged, oldest first.
     * Used only by the event loop. */
    struct hti_loan *first, *last;
};

void hti_overflow_pool_init(struct hti_overflow_pool *pool,
                            uint32_t frames_max);
void hti_overflow_pool_fini(struct hti_overflow_pool *pool);

/* ---- any thread --------------------------------------------------------- */

/* Returns whether the sender could borrow len bytes right now from a pool of
 * `size` bytes.  The size is a parameter because it can vary from frame to
 * frame. */
bool hti_overflow_pool_would_lend(struct hti_overflow_pool *pool,
                                  uint64_t size,
                                  uint32_t sender,
                                  uint64_t len);
/* Returns true if the sender owes more than `each` bytes.  When the pool is
 * crowded, it returns true if the sender owes anything at all.  Crowded means
 * that both the total on loan and `each` times the number of debtors exceed
 * `all`. */
bool hti_overflow_pool_owes_over(struct hti_overflow_pool *pool,
                                 uint32_t sender,
                                 uint64_t each,
                                 uint64_t all);
/* Lends len bytes, either for a new frame or to extend one that has already
 * borrowed.  Returns false if the sender's share is used up or if out of
 * memory. */
bool hti_overflow_pool_lend(struct hti_overflow_pool *pool,
                            uint64_t size,
                            uint32_t sender,
                            uint64_t len,
                            bool is_new_frame);

/* ---- the link's loop ---------------------------------------------------- */

/* Repays the whole of one frame's loan, which is len bytes. */
void hti_overflow_pool_repay(struct hti_overflow_pool *pool,
                             uint32_t sender,
                             uint64_t len);
/* Records that a frame with a loan has been sent, ending at the stream offset
 * `end`.  The loan is not repaid until the frame is acknowledged; otherwise one
 * sender's flood could fill the entire send window of a high-latency link. */
void hti_overflow_pool_sent(struct hti_overflow_pool *pool,
                            uint32_t sender,
                            uint64_t len,
                            uint64_t end);
/* Repays the loans of all frames that end at or before the stream offset
 * `position`. */
void hti_overflow_pool_arrived(struct hti_overflow_pool *pool,
                               uint64_t position);

#endif /* HTI_CLUSTER_OUTBOX_OVERFLOW_POOL_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* overflow_pool.c - tracks what each sender has borrowed from an outbox's
 * overflow pool.  See overflow_pool.h. */
#include "cluster/outbox/overflow_pool.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/data/table.h"
#include "base/os/locked.h"

/* A sender may owe at most the pool's free space divided by this. */
#define SHARE_DIVISOR 7

/* What one sender owes.  The entry is removed when the debt reaches zero. */
struct hti_debt {
    UT_hash_handle hh;
    uint32_t sender, frames;
    uint64_t bytes;
};

/* The loan for a frame that has been sent but not yet acknowledged. */
struct hti_loan {
    struct hti_loan *next;
    uint32_t sender;
    uint64_t len, end;
};

void hti_overflow_pool_init(struct hti_overflow_pool *pool, uint32_t frames_max)
{
    *pool = (struct hti_overflow_pool){.frames_max = frames_max};
    pthread_mutex_init(&pool->lock, NULL);
}

void hti_overflow_pool_fini(struct hti_overflow_pool *pool)
{
    hti_overflow_pool_arrived(pool, UINT64_MAX);
    HTI_TABLE_FREE(pool->debts, free);
    pthread_mutex_destroy(&pool->lock);
}

/* The lock must be held. */
static struct hti_debt *debt_of(const struct hti_overflow_pool *pool,
                                uint32_t sender)
{
    struct hti_debt *debt;

    HTI_ASSERT_LOCKED(&pool->lock);
    HASH_FIND(hh, pool->debts, &sender, sizeof sender, debt);
    return debt;
}

/* Returns whether a sender with this debt (NULL for none) may borrow len more
 * bytes.  The lock must be held. */
static bool allows(const struct hti_overflow_pool *pool,
                   uint64_t size,
                   const struct hti_debt *debt,
                   uint64_t len)
{
    uint64_t lent = pool->lent;

    HTI_ASSERT_LOCKED(&pool->lock);
    return (debt == NULL || debt->frames < pool->frames_max) &&
           MAX(len, debt != NULL ? debt->bytes : 0) <=
               (size - MIN(lent, size)) / SHARE_DIVISOR;
}

bool hti_overflow_pool_would_lend(struct hti_overflow_pool *pool,
                                  uint64_t size,
                                  uint32_t sender,
                                  uint64_t len)
{
    bool would;

    pthread_mutex_lock(&pool->lock);
    would = allows(pool, size, debt_of(pool, sender), len);
    pthread_mutex_unlock(&pool->lock);
    return would;
}

bool hti_overflow_pool_owes_over(struct hti_overflow_pool *pool,
                                 uint32_t sender,
                                 uint64_t each,
                                 uint64_t all)
{
    const struct hti_debt *debt;
    bool owes;

    pthread_mutex_lock(&pool->lock);
    debt = debt_of(pool, sender);
    owes =
        debt != NULL && (debt->bytes > each ||
                         MIN(pool->lent, each * HASH_COUNT(pool->debts)) > all);
    pthread_mutex_unlock(&pool->lock);
    return owes;
}

bool hti_overflow_pool_lend(struct hti_overflow_pool *pool,
                            uint64_t size,
                            uint32_t sender,
                            uint64_t len,
                            bool is_new_frame)
{
    struct hti_debt *debt;

    pthread_mutex_lock(&pool->lock);
    debt = debt_of(pool, sender);
    if (!allows(pool, size, debt, len)) {
        debt = NULL;
    } else if (debt == NULL) {
        HTI_TABLE_NEW(pool->debts, debt, sender, &sender, sizeof sender, 0);
    }
    if (debt != NULL) {
        debt->frames += is_new_frame;
        debt->bytes += len;
        pool->lent += len;
    }
    pthread_mutex_unlock(&pool->lock);
    return debt != NULL;
}

void hti_overflow_pool_repay(struct hti_overflow_pool *pool,
                             uint32_t sender,
                             uint64_t len)
{
    struct hti_debt *debt;

    pthread_mutex_lock(&pool->lock);
    debt = debt_of(pool, sender);
    pool->lent -= len;
    debt->frames--;
    debt->bytes -= len;
    if (debt->bytes == 0) {
        HASH_DEL(pool->debts, debt);
        free(debt);
    }
    pthread_mutex_unlock(&pool->lock);
}

void hti_overflow_pool_sent(struct hti_overflow_pool *pool,
                            uint32_t sender,
                            uint64_t len,
                            uint64_t end)
{
    struct hti_loan *loan = malloc(sizeof *loan);

    /* If we cannot record the loan, repay it early rather than never. */
    if (loan == NULL) {
        hti_overflow_pool_repay(pool, sender, len);
        return;
    }
    *loan = (struct hti_loan){.sender = sender, .len = len, .end = end};
    *(pool->first != NULL ? &pool->last->next : &pool->first) = loan;
    pool->last = loan;
}

void hti_overflow_pool_arrived(struct hti_overflow_pool *pool,
                               uint64_t position)
{
    struct hti_loan *loan;

    while ((loan = pool->first) != NULL && loan->end <= position) {
        pool->first = loan->next;
        hti_overflow_pool_repay(pool, loan->sender, loan->len);
        free(loan);
    }
}

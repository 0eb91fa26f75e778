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

void hti_overflow_pool_init(struct hti_overflow_pool *spare,
                            uint32_t frames_max)
{
    *spare = (struct hti_overflow_pool){.frames_max = frames_max};
    pthread_mutex_init(&spare->lock, NULL);
}

void hti_overflow_pool_fini(struct hti_overflow_pool *spare)
{
    hti_overflow_pool_arrived(spare, UINT64_MAX);
    HTI_TABLE_FREE(spare->debts, free);
    pthread_mutex_destroy(&spare->lock);
}

/* The lock must be held. */
static struct hti_debt *debt_of(const struct hti_overflow_pool *spare,
                                uint32_t sender)
{
    struct hti_debt *debt;

    HTI_ASSERT_LOCKED(&spare->lock);
    HASH_FIND(hh, spare->debts, &sender, sizeof sender, debt);
    return debt;
}

/* Returns whether a sender with this debt (NULL for none) may borrow len more
 * bytes.  The lock must be held. */
static bool allows(const struct hti_overflow_pool *spare,
                   uint64_t size,
                   const struct hti_debt *debt,
                   uint64_t len)
{
    uint64_t lent = spare->lent;

    HTI_ASSERT_LOCKED(&spare->lock);
    return (debt == NULL || debt->frames < spare->frames_max) &&
           MAX(len, debt != NULL ? debt->bytes : 0) <=
               (size - MIN(lent, size)) / SHARE_DIVISOR;
}

bool hti_overflow_pool_would_lend(struct hti_overflow_pool *spare,
                                  uint64_t size,
                                  uint32_t sender,
                                  uint64_t len)
{
    bool would;

    pthread_mutex_lock(&spare->lock);
    would = allows(spare, size, debt_of(spare, sender), len);
    pthread_mutex_unlock(&spare->lock);
    return would;
}

bool hti_overflow_pool_owes_over(struct hti_overflow_pool *spare,
                                 uint32_t sender,
                                 uint64_t each,
                                 uint64_t all)
{
    const struct hti_debt *debt;
    bool owes;

    pthread_mutex_lock(&spare->lock);
    debt = debt_of(spare, sender);
    owes = debt != NULL &&
           (debt->bytes > each ||
            MIN(spare->lent, each * HASH_COUNT(spare->debts)) > all);
    pthread_mutex_unlock(&spare->lock);
    return owes;
}

bool hti_overflow_pool_lend(struct hti_overflow_pool *spare,
                            uint64_t size,
                            uint32_t sender,
                            uint64_t len,
                            bool is_new_frame)
{
    struct hti_debt *debt;

    pthread_mutex_lock(&spare->lock);
    debt = debt_of(spare, sender);
    if (!allows(spare, size, debt, len)) {
        debt = NULL;
    } else if (debt == NULL) {
        HTI_TABLE_NEW(spare->debts, debt, sender, &sender, sizeof sender, 0);
    }
    if (debt != NULL) {
        debt->frames += is_new_frame;
        debt->bytes += len;
        spare->lent += len;
    }
    pthread_mutex_unlock(&spare->lock);
    return debt != NULL;
}

void hti_overflow_pool_repay(struct hti_overflow_pool *spare,
                             uint32_t sender,
                             uint64_t len)
{
    struct hti_debt *debt;

    pthread_mutex_lock(&spare->lock);
    debt = debt_of(spare, sender);
    spare->lent -= len;
    debt->frames--;
    debt->bytes -= len;
    if (debt->bytes == 0) {
        HASH_DEL(spare->debts, debt);
        free(debt);
    }
    pthread_mutex_unlock(&spare->lock);
}

void hti_overflow_pool_sent(struct hti_overflow_pool *spare,
                            uint32_t sender,
                            uint64_t len,
                            uint64_t end)
{
    struct hti_loan *loan = malloc(sizeof *loan);

    /* If we cannot record the loan, repay it early rather than never. */
    if (loan == NULL) {
        hti_overflow_pool_repay(spare, sender, len);
        return;
    }
    *loan = (struct hti_loan){.sender = sender, .len = len, .end = end};
    *(spare->first != NULL ? &spare->last->next : &spare->first) = loan;
    spare->last = loan;
}

void hti_overflow_pool_arrived(struct hti_overflow_pool *spare,
                               uint64_t position)
{
    struct hti_loan *loan;

    while ((loan = spare->first) != NULL && loan->end <= position) {
        spare->first = loan->next;
        hti_overflow_pool_repay(spare, loan->sender, loan->len);
        free(loan);
    }
}

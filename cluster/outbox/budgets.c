/* SPDX-License-Identifier: Apache-2.0 */
/* budgets.c - decides whether a frame that is over budget may borrow from an
 * overflow pool, and throttles senders that keep doing so.  See budgets.h. */
#include "cluster/outbox/budgets.h"

/* Minimum size of the overflow pool for small calls.  A sender may borrow a
 * seventh of the pool, and that has to be enough for one call. */
#define CALLS_OVERFLOW_MIN (UINT64_C(40) * 1024)
/* The maximum number of frames that a sender may have on loan.  Borrowing takes
 * a lock, so a flood of tiny casts would slow down if it could keep borrowing
 * for long. */
#define BORROWED_FRAMES_MAX 256
/* A throttled sender may borrow only while it owes at most HELD_BACK_BYTES.
 * Throttling lasts until the link has sent HELD_BACK_TIMES * bytes_max more
 * bytes, counted from the last time that the sender began to wait with its
 * share used up.  That span has to cover the wait itself, during which the link
 * drains the whole outbox plus whatever other senders add. */
#define HELD_BACK_BYTES (UINT64_C(32) * 1024)
#define HELD_BACK_TIMES 8
/* Once there are enough borrowers for these small debts to add up to bytes_max
 * / CROWD_DIVISOR, each throttled sender may borrow for only one cast at a
 * time.  Otherwise a large number of senders would exhaust the pool between
 * them, and triple their own wait. */
#define CROWD_DIVISOR 4

void hti_budgets_init(struct hti_budgets *budgets, uint64_t bytes_max)
{
    *budgets = (struct hti_budgets){
        .bytes_max = bytes_max,
        .cast_bytes_max = bytes_max,
        .reserve.limit = HTI_RESERVE_TIMES * bytes_max,
    };
    hti_overflow_pool_init(&budgets->overflow, BORROWED_FRAMES_MAX);
    hti_overflow_pool_init(&budgets->overflow_of_calls, UINT32_MAX);
}

void hti_budgets_fini(struct hti_budgets *budgets)
{
    hti_overflow_pool_fini(&budgets->overflow);
    hti_overflow_pool_fini(&budgets->overflow_of_calls);
}

static struct hti_overflow_pool *overflow_for(struct hti_budgets *budgets,
                                              enum hti_budget budget)
{
    return budget == HTI_BUDGET_CALL ? &budgets->overflow_of_calls
                                     : &budgets->overflow;
}

/* Returns the size of the overflow pool for this kind of frame.  For casts, the
 * pool shrinks along with their budget.  Otherwise far more casts could be
 * queued than flow control can park for full mailboxes (flow/flow.c), and a few
 * stuck actors would make the peer stop reading from the link. */
static uint64_t overflow_size(const struct hti_budgets *budgets,
                              enum hti_budget budget)
{
    if (budget == HTI_BUDGET_CAST) {
        return hti_budget_size(budgets, budget);
    }
    return budget == HTI_BUDGET_CALL
               ? MAX(budgets->bytes_max, CALLS_OVERFLOW_MIN)
               : budgets->bytes_max;
}

bool hti_budgets_would_lend(struct hti_budgets *budgets,
                            enum hti_budget budget,
                            uint64_t pair,
                            uint64_t len)
{
    return budget != HTI_BUDGET_URGENT &&
           hti_overflow_pool_would_lend(overflow_for(budgets, budget),
                                        overflow_size(budgets, budget),
                                        hti_pair_sender(pair), len);
}

bool hti_budgets_lend(struct hti_budgets *budgets,
                      enum hti_budget budget,
                      struct hti_frame *frame)
{
    if (budget == HTI_BUDGET_URGENT ||
        !hti_overflow_pool_lend(
            overflow_for(budgets, budget), overflow_size(budgets, budget),
            hti_pair_sender(frame->pair), hti_credit(frame), true)) {
        return false;
    }
    frame->borrowed_from = budget == HTI_BUDGET_CALL
                               ? HTI_OVERFLOW_POOL_OF_CALLS
                               : HTI_OVERFLOW_POOL;
    return true;
}

void hti_budgets_note_wait(struct hti_budgets *budgets,
                           uint64_t pair,
                           uint64_t carried)
{
    uint32_t sender = hti_pair_sender(pair);
    struct hti_held_back *waiter = &budgets->waiters[sender % HTI_WAITERS];

    if (!hti_budgets_would_lend(budgets, HTI_BUDGET_CAST, pair, 0) ||
        hti_budgets_hold_back(budgets, HTI_BUDGET_CAST, pair, carried, false)) {
        waiter->sender = sender;
        waiter->until = carried + HELD_BACK_TIMES * budgets->bytes_max;
        budgets->held_until = waiter->until;
    }
}

bool hti_budgets_hold_back(struct hti_budgets *budgets,
                           enum hti_budget budget,
                           uint64_t pair,
                           uint64_t carried,
                           bool will_wait)
{
    uint32_t sender = hti_pair_sender(pair);
    const struct hti_held_back *waiter =
        &budgets->waiters[sender % HTI_WAITERS];

    return budget == HTI_BUDGET_CAST &&
           (will_wait ? carried < budgets->held_until
                      : waiter->sender == sender && carried < waiter->until) &&
           hti_overflow_pool_owes_over(&budgets->overflow, sender,
                                       HELD_BACK_BYTES,
                                       budgets->bytes_max / CROWD_DIVISOR);
}

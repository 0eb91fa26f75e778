/* SPDX-License-Identifier: Apache-2.0 */
/* budgets.h - the byte budgets of an outbox.  Each kind of frame has a budget,
 * which says how full the outbox may be for such a frame to be accepted.
 *
 * Apart from the reserve for large replies, all budgets are checked against the
 * same byte count, so a flood of one kind of frame uses up the budgets of other
 * kinds too.  To protect innocent senders, a frame that is over budget may
 * borrow from an overflow pool (overflow_pool.h), of which each sender can take
 * only a share.
 *
 * A peer that stops reading can pin at most 16 * bytes_max of memory: 8 for the
 * urgent budget, 6 for the reserve and 2 for the overflow pools.  Oversized
 * frames and the initial snapshot of names and groups come on top of that.
 *
 * These functions do only the accounting and never touch the queue.  They may
 * be called from any thread. */
#ifndef HTI_CLUSTER_OUTBOX_BUDGETS_H
#define HTI_CLUSTER_OUTBOX_BUDGETS_H

#include <sys/param.h>

#include "cluster/outbox/overflow_pool.h"
#include "cluster/outbox/reserve.h"
#include "cluster/outbox/run.h"

/* The kinds of frame and their budgets.  Frames whose senders cannot wait have
 * larger budgets, so that other traffic cannot crowd them out. */
enum hti_budget {
    HTI_BUDGET_CAST,    /* bytes_max, or less: see hti_outbox_limit_casts() */
    HTI_BUDGET_LARGE,   /* bytes_max; large calls and stream items */
    HTI_BUDGET_RESERVE, /* the reserve (reserve.h); large replies */
    HTI_BUDGET_CALL,    /* bytes_max; small calls */
    HTI_BUDGET_FORWARD, /* 6 * bytes_max; sends with HTI_PUSH_PAST_LINK */
    HTI_BUDGET_REPLY,   /* 7 * bytes_max; other replies */
    HTI_BUDGET_URGENT,  /* 8 * bytes_max; control frames and errors */
};

/* Values of hti_frame.borrowed_from: the overflow pool, if any, that the frame
 * has borrowed from. */
enum hti_borrowed_from {
    HTI_NOT_BORROWED,
    HTI_OVERFLOW_POOL,
    HTI_OVERFLOW_POOL_OF_CALLS
};

/* The extra bytes charged for each target of a queued broadcast.  The peer
 * creates one message per target, and must be able to absorb a full outbox of
 * them beyond its mailbox limits (flow/flow.c). */
#define HTI_TARGET_BYTES UINT64_C(24)
/* A broadcast that refers to target lists (flow/lists.h) is charged as if it
 * carried the pids itself, but for at most this many targets.  That way, the
 * outbox accepts as many casts in a burst to a huge group as it does to a group
 * of this size. */
#define HTI_LISTED_TARGETS_MAX 512u

/* Size of the table of throttled senders; see hti_budgets_note_wait(). */
#define HTI_WAITERS 64

struct hti_budgets {
    uint64_t bytes_max;
    _Atomic uint64_t cast_bytes_max;
    /* Size of the largest frame accepted so far that exceeded bytes_max. */
    _Atomic uint64_t largest;
    _Atomic uint64_t widened; /* extra bytes from hti_outbox_widen() */
    /* Large replies are charged here instead of to the outbox's byte count. */
    struct hti_reserve reserve;
    /* The overflow pools.  Borrowed bytes are included in the outbox's byte
     * count as well.  Small calls have a separate pool, so that casts cannot
     * exhaust it, not even casts from the same sender. */
    struct hti_overflow_pool overflow, overflow_of_calls;
    /* Throttled senders, indexed by sender id modulo the table size.  A sender
     * evicted by a collision just goes back to borrowing normally. */
    struct hti_held_back {
        _Atomic uint32_t sender;
        _Atomic uint64_t until; /* stream offset at which throttling ends */
    } waiters[HTI_WAITERS];
    _Atomic uint64_t held_until; /* the most recently set `until` */
};

void hti_budgets_init(struct hti_budgets *budgets, uint64_t bytes_max);
void hti_budgets_fini(struct hti_budgets *budgets);

static inline uint64_t hti_budgets_load(const _Atomic uint64_t *value)
{
    return atomic_load_explicit(value, memory_order_relaxed);
}

/* Returns the total number of bytes on loan from both overflow pools. */
static inline uint64_t hti_budgets_lent(const struct hti_budgets *budgets)
{
    return hti_budgets_load(&budgets->overflow.lent) +
           hti_budgets_load(&budgets->overflow_of_calls.lent);
}

/* Returns the size of a budget in bytes.  Not valid for HTI_BUDGET_RESERVE.
 *
 * Even urgent frames have a limit; without one, we would queue group changes
 * forever for a peer that has stopped reading.  `largest` is added twice
 * because an oversized frame can be charged up to twice while its fragments
 * await acknowledgement. */
static inline uint64_t hti_budget_size(const struct hti_budgets *budgets,
                                       enum hti_budget budget)
{
    uint64_t max = budgets->bytes_max, largest;

    if (budget == HTI_BUDGET_CAST) {
        return hti_budgets_load(&budgets->cast_bytes_max);
    }
    if (budget <= HTI_BUDGET_CALL) {
        return max;
    }
    largest = hti_budgets_load(&budgets->largest);
    if (budget == HTI_BUDGET_FORWARD) {
        return 6 * max + largest;
    }
    return (budget == HTI_BUDGET_REPLY ? 7 : 8) * max + 2 * largest +
           hti_budgets_load(&budgets->widened);
}

/* Returns whether an outbox holding `bytes` is within a budget of `size`.
 *
 * Borrowed bytes count only against their overflow pool.  Otherwise a sender
 * that had borrowed its full share would be refused until the link had drained
 * that much again, which takes many seconds on a slow link.  The first
 * comparison is a fast path that avoids reading the pools. */
static inline bool hti_budget_holds(const struct hti_budgets *budgets,
                                    uint64_t bytes,
                                    uint64_t size)
{
    return bytes <= size || bytes <= size + hti_budgets_lent(budgets);
}

/* Returns whether len more bytes fit into a budget of `size`, of which `bytes`
 * are in use.  A budget that is at most half used accepts a frame of any size.
 * Waiting senders are woken at the halfway mark, so this leaves space for
 * whatever they want to send. */
static inline bool hti_budget_fits(const struct hti_budgets *budgets,
                                   uint64_t len,
                                   uint64_t bytes,
                                   uint64_t size)
{
    return hti_budget_holds(budgets, bytes + len, size) || bytes <= size / 2;
}

/* Returns the bytes charged for a queued frame on top of its length. */
static inline uint64_t hti_extra_credit(const struct hti_frame *frame)
{
    if (frame->is_listed) {
        return MIN(frame->targets, HTI_LISTED_TARGETS_MAX) *
               (HTI_PID_BYTES + HTI_TARGET_BYTES);
    }
    return frame->targets * HTI_TARGET_BYTES +
           frame->joined * HTI_RUN_CAST_BYTES;
}

/* Returns the total bytes charged against the budget for a queued frame. */
static inline uint64_t hti_credit(const struct hti_frame *frame)
{
    return frame->len + hti_extra_credit(frame);
}

/* ---- borrowing ---------------------------------------------------------- */

/* Returns whether the pair's sender could borrow len bytes right now.  Urgent
 * frames never borrow. */
bool hti_budgets_would_lend(struct hti_budgets *budgets,
                            enum hti_budget budget,
                            uint64_t pair,
                            uint64_t len);
/* Tries to cover the frame's entire charge from an overflow pool.  Returns
 * false if that would exceed the sender's share.  The loan must be repaid on
 * every path by which the frame can leave the outbox. */
bool hti_budgets_lend(struct hti_budgets *budgets,
                      enum hti_budget budget,
                      struct hti_frame *frame);

/* Records that the pair's sender is waiting for space.  If it has already used
 * up its share of the overflow pool, it is throttled (*held back*): for a
 * while, its casts may borrow only a small amount.  Such a sender has shown
 * that it can handle a refusal, and whatever it borrows prolongs the wait for
 * everyone else.
 *
 * Here and below, `carried` is the total number of bytes sent on the link. */
void hti_budgets_note_wait(struct hti_budgets *budgets,
                           uint64_t pair,
                           uint64_t carried);
/* Returns true if throttling forbids an over-budget frame to borrow.
 *
 * While any sender is throttled, so is every sender that is prepared to wait
 * when refused (will_wait).  Otherwise, with many senders, each would take a
 * full share before waiting for the first time, which would triple that
 * wait. */
bool hti_budgets_hold_back(struct hti_budgets *budgets,
                           enum hti_budget budget,
                           uint64_t pair,
                           uint64_t carried,
                           bool will_wait);

/* Returns the overflow pool that the frame has borrowed from, or NULL. */
static inline struct hti_overflow_pool *
hti_budgets_borrowed_from(struct hti_budgets *budgets,
                          const struct hti_frame *frame)
{
    if (frame->borrowed_from == HTI_NOT_BORROWED) {
        return NULL;
    }
    return frame->borrowed_from == HTI_OVERFLOW_POOL
               ? &budgets->overflow
               : &budgets->overflow_of_calls;
}

#endif /* HTI_CLUSTER_OUTBOX_BUDGETS_H */

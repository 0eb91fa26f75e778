/* SPDX-License-Identifier: Apache-2.0 */
/* share.c - keeps the accounts by which a turn goes on with its backlog, and by
 * which quick actors pass busy ones (share.h). */
#include "actor/sched/share.h"

#include <sys/param.h>

#include "actor/sched/slice.h"

/* A calm scheduler has this much spare time, so a burst is handled in one turn,
 * and what follows from it is written at once. */
#define SPARE_NS INT64_C(8000000)
/* A longer slice counts as this long, as the process may have stood still. */
#define SLICE_MAX_NS UINT64_C(100000000)
/* A nanosecond of passing costs so many nanoseconds of turns in order. */
#define PASS_PRICE 3
/* The credit for passing, and the debt, are limited to the price of a round. */
#define CREDIT_MAX_NS (PASS_PRICE * (int64_t)HTI_ROUND_NS)
/* An item counts this much if the clock stands still, as in a simulation. */
#define PASS_MIN_NS UINT64_C(1000)

void hti_share_reset(struct hti_sched *s)
{
    s->share.urgent_until_ns = 0;
    s->share.credit_ns = -(int64_t)HTI_ROUND_NS;
    s->share.spare_ns = MAX(s->share.spare_ns, SPARE_NS);
}

void hti_share_begin_round(struct hti_sched *s,
                           uint64_t previous_ns,
                           uint64_t now_ns)
{
    uint64_t since_ns = MAX(previous_ns, s->share.urgent_until_ns);

    s->share.favoured = 0;
    /* A passing turn that has lost the scheduler has used up the credit. */
    if (s->share.is_passing) {
        hti_share_count(s, HTI_ROUND_NS, true);
    }
    if (s->passing > 0 && now_ns > since_ns + HTI_ROUND_NS) {
        s->share.urgent_until_ns =
            now_ns +
            MIN(now_ns - since_ns - HTI_ROUND_NS, SLICE_MAX_NS) / PASS_PRICE;
    }
}

void hti_share_count(struct hti_sched *s, uint64_t ns, bool has_passed)
{
    struct hti_share *share = &s->share;

    share->is_passing = false;
    share->spare_ns += (int64_t)ns;
    if (has_passed) {
        share->credit_ns -= PASS_PRICE * (int64_t)MAX(ns, PASS_MIN_NS);
        share->credit_ns = MAX(share->credit_ns, -CREDIT_MAX_NS);
    } else {
        share->credit_ns = MIN(share->credit_ns + (int64_t)ns, CREDIT_MAX_NS);
    }
}

/* Sets the limits of a turn after its first slice.  The mean covers about one
 * pass over the others, and so does the spare time that a turn may use. */
static void plan_turn(struct hti_share *share, int64_t slice_ns, int64_t others)
{
    share->spare_ns =
        MIN(share->spare_ns, SPARE_NS + 2 * share->mean_ns * others);
    share->left_ns = MAX(share->mean_ns, share->spare_ns / 2);
    share->backlog = (int64_t)HTI_LOAD_MESSAGES(hti_thread.round.load);
    share->mean_ns += (slice_ns - share->mean_ns) / MAX(others, 1);
}

/* Returns false if the actor must make way for the mailbox or the link that it
 * fills, or moves to another scheduler. */
static bool may_go_on(const struct hti_sched *s, const ht_actor *a)
{
    return hti_thread.round.filler != a && hti_thread.last_items == 0 &&
           (!hti_stays_home(a) || atomic_load(&a->home) == s->index);
}

enum hti_place hti_share_end_slice(struct hti_sched *s,
                                   const ht_actor *a,
                                   unsigned items,
                                   bool has_more)
{
    struct hti_share *share = &s->share;
    int64_t slice_ns = (int64_t)MIN(hti_thread.round.slice_ns, SLICE_MAX_NS);
    unsigned others = atomic_load(&s->queued);

    if (hti_thread.apart) {
        atomic_store(&share->apart_ns, slice_ns);
    }
    if (hti_thread.lost != NULL || hti_place_of(a) == HTI_PLACE_AHEAD) {
        return HTI_PLACE_BUSY;
    }
    if (hti_place_of(a) != HTI_PLACE_FRONT) {
        plan_turn(share, slice_ns, others);
    }
    /* Quick messages that pile up at a receiver would leave the cache, so their
     * sender gets no more than an equal share. */
    if (items == HTI_SLICE_ITEMS && hti_thread.sends != 0) {
        share->left_ns = MIN(share->left_ns, share->mean_ns);
    }
    share->left_ns -= slice_ns != 0 ? slice_ns : (int64_t)(items * PASS_MIN_NS);
    share->backlog -= items;
    if (others == 0 || (share->backlog <= 0 && !has_more) || !may_go_on(s, a)) {
        return HTI_PLACE_BUSY;
    }
    /* Settled actors wait for each other even after a handoff. */
    if (a->settled) {
        share->left_ns += atomic_exchange(&share->apart_ns, 0);
    }
    /* The slice has been counted as a gain, and is a cost instead. */
    share->spare_ns = MAX(share->spare_ns - 2 * slice_ns, 0);
    return share->left_ns > slice_ns / 2 ? HTI_PLACE_FRONT : HTI_PLACE_BUSY;
}

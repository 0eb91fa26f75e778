/* SPDX-License-Identifier: Apache-2.0 */
/* steal.c - implements work stealing, which spreads actors over the schedulers.
 *
 * An idle scheduler, the thief, takes actors from another's queue.  That pays
 * if the actors have much to do, or keep each other busy on the new core.  It
 * does not pay if each only sends a quick message back, and then it slows down
 * the other core too.  Nor does it pay if the other actors follow them, and
 * leave their old scheduler idle.  So each scheduler keeps an account.  When it
 * runs out of work, it gains the time since the latest steal by it or from it,
 * less the cost of that steal.  When its account is overdrawn, it rests for the
 * length of a round: it steals nothing, and nobody wakes it to help.
 *
 * Only one helper is woken at a time, because quick actors are often done
 * before it is awake.  It wakes the next one unless it has looked in vain.  For
 * actors that are not slow, a resting thief counts as a helper on its way.
 *
 * A scheduler that is never idle compares its queue with one other in each
 * round, and takes half of the difference if the actors there wait long. */
#include "actor/sched/steal.h"

#include "actor/sched/run_queue.h"
#include "actor/sched/sched.h"
#include "actor/sched/slice.h"

#define STEAL_MAX 32 /* The other scheduler waits for its lock meanwhile. */

/* Moving an actor and its messages costs both cores this much together. */
#define MOVE_NS INT64_C(2000)
/* Waking a thread costs its waker this much. */
#define WAKE_NS INT64_C(5000)
/* Earlier work pays for at most this much. */
#define CREDIT_MAX_NS INT64_C(50000)

/* Moves up to count actors from s to the thief, and returns how many. */
static unsigned
take(struct hti_sched *thief, struct hti_sched *s, unsigned count)
{
    ht_actor *taken[STEAL_MAX];
    unsigned n = 0;

    hti_spin_lock(&s->lock);
    while (n < count && n < STEAL_MAX &&
           (taken[n] = hti_queue_shift_stealable(s)) != NULL) {
        n++;
    }
    hti_spin_unlock(&s->lock);
    hti_spin_lock(&thief->lock);
    for (unsigned i = 0; i < n; i++) {
        hti_set_home(taken[i], thief->index);
        hti_queue_insert(thief, taken[i], hti_place_at_end(taken[i]));
    }
    hti_spin_unlock(&thief->lock);
    atomic_fetch_add_explicit(&thief->steals, n, memory_order_relaxed);
    return n;
}

/* Returns how many actors wait on s, apart from those bound by affinity. */
static unsigned waiting_on(struct hti_sched *s)
{
    unsigned queued;

    /* The count is stored without a barrier.  Only the look at the lock makes
     * sure that a thread which has not seen us idle is counted. */
    if (!hti_spin_is_held(&s->lock) && atomic_load(&s->queued) == 0) {
        return 0;
    }
    hti_spin_lock(&s->lock);
    queued = atomic_load(&s->queued) - atomic_load(&s->bound);
    hti_spin_unlock(&s->lock);
    return queued;
}

/* ---- idle schedulers ---------------------------------------------------- */

/* Returns how many actors a thief may take from s.  A scheduler is stuck if it
 * is in a slow slice, or has begun no slice since the thief last looked.  A
 * stuck or long queue gives half of its actors, and any other queue gives one.
 * Pairs of quick actors run more slowly if both cores have several of them. */
static unsigned share_of(struct hti_sched *thief, struct hti_sched *s)
{
    uint64_t slices = atomic_load_explicit(&s->slices, memory_order_relaxed);
    bool stuck = thief->thief.seen_slices[s->index] == slices ||
                 atomic_load_explicit(&s->in_slow_slice, memory_order_relaxed);
    unsigned waiting = waiting_on(s);

    thief->thief.seen_slices[s->index] = slices;
    return stuck || waiting >= STEAL_MAX ? (waiting + stuck) / 2 : waiting >= 2;
}

static uint64_t bit_of(const struct hti_sched *s)
{
    return UINT64_C(1) << s->index;
}

void hti_steal_end_idle(struct hti_sched *s)
{
    /* Whoever wakes a helper clears its bit. */
    if (s->thief.is_idle &&
        (atomic_fetch_and(&s->node->idle_scheds, ~bit_of(s)) & bit_of(s)) ==
            0) {
        s->thief.was_woken = true;
        atomic_store(&s->node->helper_comes, false);
    }
    if (s->thief.is_resting) {
        atomic_fetch_sub(&s->node->resting, 1);
    }
    s->thief.is_idle = s->thief.is_resting = false;
}

/* The scheduler will not look for work now.  If it was woken to help, it wakes
 * the next helper, because nobody else has done so while it was on its way. */
static void stop_looking(struct hti_sched *s)
{
    hti_steal_end_idle(s);
    if (s->thief.was_woken) {
        s->thief.was_woken = false;
        hti_wake_helper(s->node);
    }
}

void hti_steal_pass_wake_on(struct hti_sched *s)
{
    if (s->thief.was_woken && atomic_load(&s->queued) != 0) {
        stop_looking(s);
    }
}

/* Adds to the thief's account, and returns whether it must rest now.  If all
 * other schedulers are idle, there is nobody whom it could disturb. */
static bool is_overdrawn(struct hti_sched *s, int64_t gain_ns)
{
    struct hti_thief *t = &s->thief;
    ht_node *node = s->node;

    t->credit_ns += gain_ns;
    if (t->credit_ns >= 0) {
        t->credit_ns =
            t->credit_ns < CREDIT_MAX_NS ? t->credit_ns : CREDIT_MAX_NS;
        return false;
    }
    t->credit_ns = 0;
    if ((atomic_load(&node->idle_scheds) | bit_of(s)) ==
        UINT64_MAX >> (64 - node->scheds_count)) {
        return false;
    }
    stop_looking(s);
    t->is_resting = true;
    atomic_fetch_add(&node->resting, 1);
    t->rests_until_ns = hti_now(node) + HTI_ROUND_NS;
    return true;
}

/* Settles the account for the latest steal, whose work is done now. */
static bool must_rest(struct hti_sched *s)
{
    struct hti_thief *t = &s->thief;

    if (atomic_load(&t->moved) != 0) {
        int64_t cost_ns = atomic_exchange(&t->moved, 0) * MOVE_NS;
        uint64_t moved_ns = atomic_load(&t->moved_ns);

        if (is_overdrawn(s, (int64_t)(hti_now(s->node) - moved_ns) - cost_ns)) {
            return true;
        }
    }
    if (t->rests_until_ns != 0 && hti_now(s->node) >= t->rests_until_ns) {
        t->rests_until_ns = 0;
    }
    return t->rests_until_ns != 0;
}

static void note_steal(struct hti_sched *s, unsigned count, uint64_t now_ns)
{
    atomic_store_explicit(&s->thief.moved_ns, now_ns, memory_order_relaxed);
    atomic_store_explicit(&s->thief.moved, count, memory_order_release);
}

bool hti_sched_steal(ht_node *node, unsigned sched)
{
    struct hti_sched *thief = &node->scheds[sched];
    struct hti_thief *t = &thief->thief;
    bool has_rested = t->rests_until_ns != 0;

    hti_steal_end_idle(thief);
    if (node->scheds_count == 1 || must_rest(thief)) {
        return false;
    }
    /* Say that we are idle before we look: whoever queues something after we
     * looked sees it and wakes us.  The queue's lock orders the two. */
    atomic_fetch_or(&node->idle_scheds, bit_of(thief));
    t->is_idle = true;
    for (unsigned i = 1; i < node->scheds_count; i++) {
        struct hti_sched *s = &node->scheds[(sched + i) % node->scheds_count];
        unsigned count = share_of(thief, s);

        if (count != 0 && (count = take(thief, s, count)) != 0) {
            uint64_t now_ns = hti_now(node);

            note_steal(thief, count, now_ns);
            note_steal(s, count, now_ns);
            /* If they turn out to be slow, further schedulers are woken. */
            hti_thread.help_withheld = count > 1;
            t->was_woken |= has_rested;
            stop_looking(thief);
            return true;
        }
    }
    if (t->was_woken) {
        t->was_woken = false;
        (void)is_overdrawn(thief, -WAKE_NS);
    }
    return false;
}

uint64_t hti_sched_next_steal(ht_node *node, unsigned sched)
{
    uint64_t at_ns = node->scheds[sched].thief.rests_until_ns;

    return at_ns != 0 ? at_ns : UINT64_MAX;
}

/* ---- busy schedulers ---------------------------------------------------- */

void hti_steal_to_even_out(struct hti_sched *s)
{
    ht_node *node = s->node;
    struct hti_thief *t = &s->thief;
    struct hti_sched *other;
    unsigned own, theirs;
    uint64_t slices;

    if (node->scheds_count == 1 || s->now_ns - t->evened_ns < HTI_ROUND_NS) {
        return;
    }
    t->evened_ns = s->now_ns;
    t->compared = t->compared % (node->scheds_count - 1) + 1;
    other = &node->scheds[(s->index + t->compared) % node->scheds_count];
    own = atomic_load(&s->queued);
    theirs = waiting_on(other) + 1; /* with the actor that runs there */
    slices = other->slices - t->seen_slices[other->index];
    t->seen_slices[other->index] += slices;
    /* Long queues differ by chance.  And no actor gains from a move if it waits
     * for less than a slice where it is. */
    if (theirs >= own + own / 8 + 2 &&
        theirs * HTI_ROUND_NS * (node->scheds_count - 1) >=
            slices * HTI_SLICE_NS) {
        (void)take(s, other, (theirs - own) / 2);
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* sched.c - schedulers: run queues, turns, waking and stealing.
 *
 * A message makes its target runnable on the scheduler whose thread sends,
 * since that one is awake; from any other thread, on the target's home.  Waking
 * a thread costs more than handling a message, so a scheduler is woken only
 * when its queue turns from empty to busy, and an idle one is asked for help
 * only when somebody has two slots waiting.
 *
 * The run queue is a FIFO under a lock that is hardly ever contended: its owner
 * pushes and pops, strangers push on an edge, thieves come when idle.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/call.h"
#include "actor/fiber.h"
#include "actor/lend.h"
#include "actor/timer.h"

#define STEAL_SCAN 16 /* slots looked at for one that is not pinned */

_Thread_local struct hti_thread hti_thread;

/* ---- this thread -------------------------------------------------------- */

int hti_sched_current(const ht_node *node)
{
    if (hti_thread.node == node) {
        return (int)hti_thread.sched;
    }
    /* One thread may drive many single-threaded nodes, and call one from a
     * handler of another. */
    if (node->single_threaded && hti_thread.lost != node &&
        atomic_load_explicit(&node->owner, memory_order_relaxed) ==
            (uintptr_t)&hti_thread) {
        return 0;
    }
    return -1;
}

struct hti_sched *hti_here(const ht_node *node)
{
    int sched = hti_sched_current(node);

    return sched < 0 ? NULL : &node->scheds[sched];
}

ht_actor *ht_current(void)
{
    return hti_thread.actor;
}

void hti_sched_enter(ht_node *node, unsigned sched)
{
    assert(sched < node->scheds_count);
    if (node->single_threaded) {
        atomic_store_explicit(&node->owner, (uintptr_t)&hti_thread,
                              memory_order_relaxed);
        return;
    }
    assert(hti_thread.node == NULL);
    hti_thread = (struct hti_thread){.node = node, .sched = sched};
    hti_worker_enter(&node->scheds[sched]);
}

void hti_sched_leave(ht_node *node)
{
    if (hti_thread.node == node) {
        hti_worker_leave(node, node->scheds[hti_thread.sched].worker);
        hti_thread = (struct hti_thread){0};
    }
    if (node->single_threaded) {
        atomic_store_explicit(&node->owner, 0, memory_order_relaxed);
    }
}

uint64_t hti_now(ht_node *node)
{
    return node->host->now_ns(node->host_arg);
}

uint64_t hti_deadline(ht_node *node, uint32_t timeout_ms)
{
    if (timeout_ms == HT_INFINITE) {
        return UINT64_MAX;
    }
    return hti_now(node) + (uint64_t)timeout_ms * 1000000;
}

/* ---- run queues --------------------------------------------------------- */

/* Under the lock.  Returns the sum. */
static inline unsigned add(_Atomic unsigned *count, int n)
{
    unsigned sum =
        atomic_load_explicit(count, memory_order_relaxed) + (unsigned)n;

    atomic_store_explicit(count, sum, memory_order_release);
    return sum;
}

static inline bool stays_home(const ht_actor *a)
{
    return atomic_load_explicit(&a->pinned, memory_order_relaxed) ||
           a->flood >= HTI_FLOOD_FOLLOWS;
}

/* Under the lock: a has entered (1) or left (-1) the queue.  Returns its
 * length. */
static inline unsigned count(struct hti_sched *s, const ht_actor *a, int n)
{
    if (a->flood >= HTI_FLOOD_FOLLOWS) {
        add(&s->following, n);
    }
    return add(&s->queued, n);
}

/* Returns the length after. */
static unsigned queue_push(struct hti_sched *s, ht_actor *a)
{
    unsigned n;

    hti_spin_lock(&s->lock);
    STAILQ_INSERT_TAIL(&s->queue, a, run_entry);
    n = count(s, a, 1);
    hti_spin_unlock(&s->lock);
    return n;
}

static ht_actor *queue_pop(struct hti_sched *s)
{
    ht_actor *a;

    if (atomic_load_explicit(&s->queued, memory_order_acquire) == 0) {
        return NULL;
    }
    hti_spin_lock(&s->lock);
    while ((a = STAILQ_FIRST(&s->queue)) != NULL) {
        STAILQ_REMOVE_HEAD(&s->queue, run_entry);
        count(s, a, -1);
        if (!a->settled ||
            !atomic_load_explicit(&s->apart, memory_order_relaxed)) {
            break;
        }
        STAILQ_INSERT_TAIL(&s->parked, a, run_entry);
    }
    hti_spin_unlock(&s->lock);
    return a;
}

static ht_actor *queue_pop_unpinned(struct hti_sched *s)
{
    ht_actor *a;
    int scanned = 0;

    hti_spin_lock(&s->lock);
    STAILQ_FOREACH (a, &s->queue, run_entry) {
        if (!stays_home(a)) {
            STAILQ_REMOVE(&s->queue, a, ht_actor, run_entry);
            count(s, a, -1);
            break;
        }
        if (a->flood < HTI_FLOOD_FOLLOWS && ++scanned == STEAL_SCAN) {
            a = NULL;
            break;
        }
    }
    hti_spin_unlock(&s->lock);
    return a;
}

static HTI_RARE void wake(ht_node *node, unsigned sched)
{
    atomic_fetch_add_explicit(&node->wakes, 1, memory_order_relaxed);
    node->host->wake(node->host_arg, sched);
}

/* The settled actor that had lost s is back. */
static void unpark(struct hti_sched *s)
{
    ht_actor *a;
    unsigned n = 0;

    hti_spin_lock(&s->lock);
    atomic_store_explicit(&s->apart, false, memory_order_relaxed);
    STAILQ_FOREACH (a, &s->parked, run_entry) {
        n++;
    }
    STAILQ_CONCAT(&s->queue, &s->parked);
    atomic_fetch_add(&s->queued, n);
    hti_spin_unlock(&s->lock);
    wake(s->node, s->index);
}

/* Wake one scheduler that is idle, if there is one.  Each is asked once until
 * it has turned. */
static HTI_RARE void wake_helper(ht_node *node)
{
    uint64_t idle = atomic_load(&node->idle_scheds);

    while (idle != 0) {
        uint64_t bit = idle & (~idle + 1);

        if (atomic_compare_exchange_weak(&node->idle_scheds, &idle,
                                         idle & ~bit)) {
            wake(node, (unsigned)__builtin_ctzll(bit));
            return;
        }
    }
}

/* After a push.  Either this sees the keeper's question, or the next thread of
 * the scheduler sees the push: by the keeper's barrier, or else by the fence
 * here. */
static inline bool is_asked(void)
{
    struct hti_worker *w = hti_thread.worker;

    atomic_signal_fence(memory_order_seq_cst);
    return w != NULL && atomic_load(&w->asks) != 0 &&
           (atomic_fetch_or(&w->asks, 0) & HTI_ASKED) != 0;
}

/* awake: s is this thread's, and will turn again by itself. */
static inline void schedule_on(struct hti_sched *s, ht_actor *a, bool awake)
{
    unsigned n = queue_push(s, a);

    if (n == 1) {
        /* If the keeper has asked, it may be another thread's by now. */
        if (!awake || is_asked()) {
            wake(s->node, s->index);
        }
    } else if (atomic_load(&s->node->idle_scheds) != 0 &&
               n >= 2 + atomic_load(&s->following)) {
        wake_helper(s->node);
    }
}

static HTI_RARE void schedule_anywhere(ht_actor *a)
{
    ht_node *node = a->node;
    struct hti_sched *here = hti_here(node), *s = here;

    if (here == NULL || stays_home(a)) {
        s = &node->scheds[atomic_load_explicit(&a->home, memory_order_relaxed)];
    }
    /* A scheduler's thread turns after whatever it does now.  A program that
     * drives a node itself may instead go and wait for its descriptor. */
    schedule_on(
        s, a, s == here && (!node->single_threaded || hti_thread.node == node));
}

HTI_FLAT void hti_schedule(ht_actor *a)
{
    if (hti_thread.node == a->node && !stays_home(a)) {
        schedule_on(&a->node->scheds[hti_thread.sched], a, true);
    } else {
        schedule_anywhere(a);
    }
}

/* ---- turns -------------------------------------------------------------- */

void hti_sched_take_back(struct hti_sched *s)
{
    struct hti_mpsc_node *n;

    while ((n = hti_mpsc_pop(&s->back)) != NULL) {
        struct hti_alarm *alarm = HTI_CONTAINER(n, struct hti_alarm, back);

        if (alarm->is_timer) {
            hti_timer_back(s, HTI_CONTAINER(alarm, struct hti_timer, alarm));
        } else {
            hti_flight_back(s, HTI_CONTAINER(alarm, struct hti_flight, alarm));
        }
    }
}

static void fire_alarms(struct hti_sched *s)
{
    struct hti_alarm *alarm;

    while ((alarm = hti_alarm_due(s, s->now_ns)) != NULL) {
        if (alarm->is_timer) {
            hti_timer_fire(HTI_CONTAINER(alarm, struct hti_timer, alarm));
        } else {
            hti_flight_timeout(HTI_CONTAINER(alarm, struct hti_flight, alarm));
        }
    }
}

static void run_actors(struct hti_sched *s, unsigned budget)
{
    ht_actor *a;
    uint64_t handled = 0;
    unsigned ran = 0;

    while (handled < budget && !hti_thread.end_turn &&
           (a = queue_pop(s)) != NULL) {
        ran++;
        atomic_store_explicit(
            &s->actor_turns,
            atomic_load_explicit(&s->actor_turns, memory_order_relaxed) + 1,
            memory_order_relaxed);
        handled += hti_actor_turn(a, HTI_TURN_MESSAGES);
        /* A slot that only bounces must use up the budget too. */
        if (ran >= budget) {
            break;
        }
    }
    if (hti_thread.lost != NULL) {
        atomic_fetch_add(&s->node->handled_apart, handled);
        return;
    }
    atomic_store_explicit(
        &s->handled,
        atomic_load_explicit(&s->handled, memory_order_relaxed) + handled,
        memory_order_relaxed);
}

static struct hti_turn turn(struct hti_sched *s, unsigned budget)
{
    ht_node *node = s->node;
    uint64_t bit = UINT64_C(1) << s->index;
    uint64_t turns =
        atomic_load_explicit(&s->actor_turns, memory_order_relaxed);

    if (atomic_load_explicit(&s->guests, memory_order_relaxed) != 0) {
        hti_sched_stand_aside(s);
    }
    if (atomic_load_explicit(&node->idle_scheds, memory_order_relaxed) & bit) {
        atomic_fetch_and(&node->idle_scheds, ~bit);
    }
    atomic_store_explicit(&s->now_ns, hti_now(node), memory_order_relaxed);
    hti_sched_take_back(s);
    fire_alarms(s);
    budget += s->extra_budget;
    s->extra_budget = 0;
    run_actors(s, budget);
    if (hti_thread.lost != NULL) {
        if (hti_thread.apart) {
            unpark(s);
        }
        return (struct hti_turn){.more = true, .lost = true};
    }
    return (struct hti_turn){
        .more = atomic_load(&s->queued) != 0,
        .ran = atomic_load_explicit(&s->actor_turns, memory_order_relaxed) !=
               turns,
        .deadline_ns = s->alarms != NULL ? s->alarms->deadline_ns : UINT64_MAX,
    };
}

/* The node is single-threaded, or ends.  This thread may be inside of a turn of
 * another node. */
static struct hti_turn turn_alone(struct hti_sched *s, unsigned budget)
{
    struct hti_thread outer = hti_thread;
    struct hti_turn done;

    hti_thread = (struct hti_thread){.node = s->node,
                                     .sched = s->index,
                                     .in_turn = true,
                                     .actor = outer.actor};
    if (s->node->single_threaded) {
        atomic_store_explicit(&s->node->owner, (uintptr_t)&hti_thread,
                              memory_order_relaxed);
    }
    done = turn(s, budget);
    hti_thread = outer;
    return done;
}

struct hti_turn hti_sched_turn(ht_node *node, unsigned sched, unsigned budget)
{
    struct hti_sched *s = &node->scheds[sched];
    struct hti_worker *worker = s->worker;
    struct hti_turn done;

    assert(sched < node->scheds_count);
    if (worker == NULL) {
        return turn_alone(s, budget);
    }
    hti_thread.in_turn = true;
    hti_thread.worker = worker;
    done = turn(s, budget);
    if (done.lost) {
        hti_worker_leave(node, worker);
        hti_thread = (struct hti_thread){0};
        return done;
    }
    hti_thread.in_turn = false;
    hti_thread.end_turn = false;
    hti_thread.worker = NULL;
    return done;
}

/* Whether a thief may take from s: it has more than it can do now, or one slot
 * and has not moved on since this thief last looked. */
static bool is_behind(struct hti_sched *thief, struct hti_sched *s)
{
    unsigned queued;
    uint64_t turns =
        atomic_load_explicit(&s->actor_turns, memory_order_relaxed);
    bool stuck = thief->seen_turns[s->index] == turns;

    thief->seen_turns[s->index] = turns;
    if (atomic_load(&s->queued) == 0) {
        return false;
    }
    hti_spin_lock(&s->lock);
    queued = atomic_load(&s->queued) - atomic_load(&s->following);
    hti_spin_unlock(&s->lock);
    return queued >= 2 || (queued == 1 && stuck);
}

bool hti_sched_steal(ht_node *node, unsigned sched)
{
    struct hti_sched *thief = &node->scheds[sched];
    uint64_t bit = UINT64_C(1) << sched;

    if (node->scheds_count == 1) {
        return false;
    }
    /* Say that we are idle before we look: whoever queues something after we
     * looked sees it and wakes us.  The queue's lock orders the two. */
    atomic_fetch_or(&node->idle_scheds, bit);
    for (unsigned i = 1; i < node->scheds_count; i++) {
        struct hti_sched *s = &node->scheds[(sched + i) % node->scheds_count];
        ht_actor *a;

        if (!is_behind(thief, s) || (a = queue_pop_unpinned(s)) == NULL) {
            continue;
        }
        atomic_fetch_and(&node->idle_scheds, ~bit);
        atomic_store_explicit(&a->home, sched, memory_order_relaxed);
        atomic_fetch_add_explicit(&thief->steals, 1, memory_order_relaxed);
        queue_push(thief, a);
        return true;
    }
    return false;
}

struct hti_turn hti_sched_peek(ht_node *node, unsigned sched)
{
    struct hti_sched *s = &node->scheds[sched];

    return (struct hti_turn){
        .more = atomic_load(&s->queued) != 0 || !hti_mpsc_is_empty(&s->back),
        .deadline_ns = s->alarms != NULL ? s->alarms->deadline_ns : UINT64_MAX,
    };
}

void hti_sched_end_turn(void)
{
    hti_thread.end_turn = hti_thread.in_turn;
}

/* ---- life --------------------------------------------------------------- */

ht_err hti_scheds_new(ht_node *node)
{
    size_t size = node->scheds_count * sizeof(*node->scheds);

    node->scheds = aligned_alloc(_Alignof(struct hti_sched), size);
    if (node->scheds == NULL) {
        return HT_ENOMEM;
    }
    memset((void *)node->scheds, 0, size);
    for (unsigned i = 0; i < node->scheds_count; i++) {
        struct hti_sched *s = &node->scheds[i];

        s->node = node;
        s->index = i;
        STAILQ_INIT(&s->queue);
        STAILQ_INIT(&s->parked);
        hti_mpsc_init(&s->back);
        s->now_ns = hti_now(node);
    }
    return hti_workers_new(node);
}

void hti_scheds_free(ht_node *node)
{
    hti_workers_free(node);
    if (node->scheds == NULL) {
        return;
    }
    for (unsigned i = 0; i < node->scheds_count; i++) {
        struct hti_sched *s = &node->scheds[i];
        struct hti_alarm *alarm;

        hti_fibers_free(s);
        hti_sched_take_back(s);
        while ((alarm = hti_alarm_due(s, UINT64_MAX)) != NULL) {
            assert(!alarm->is_timer);
        }
    }
    free(node->scheds);
    node->scheds = NULL;
}

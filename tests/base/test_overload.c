/* SPDX-License-Identifier: Apache-2.0 */
/* test_overload.c - the rule for overloaded queues, in a seeded simulation of
 * one queue and its workers.  Each pattern runs with the rule, and with the
 * plain rule that only skips expired calls.  SIM_SEEDS=N runs more seeds. */
#include "base/data/overload.h"
#include "tests/lib/check.h"
#include "tests/lib/splitmix.h"

#define MS        UINT64_C(1000000)
#define SECOND    (1000 * MS)
#define CALLS_MAX 400000

enum fate { SKIPPED, REFUSED, WASTED, ANSWERED };

static struct call {
    uint64_t at, cost;
    uint32_t timeout_ms; /* 0: it is a cast */
    enum fate plain, fate;
} calls[CALLS_MAX];

static struct {
    size_t count;
    uint64_t seed, random;
    unsigned workers;
    uint64_t trip; /* to the queue and back */
    bool gives_up; /* a handler ends at its deadline */
} sim;

static bool next_seed(void)
{
    const char *given = getenv("SIM_SEEDS");

    sim.count = sim.trip = 0;
    sim.workers = 1;
    sim.gives_up = sim.seed % 4 >= 2;
    sim.random = splitmix(++sim.seed);
    return sim.seed <= (given != NULL ? strtoull(given, NULL, 10) : 12);
}

static int setup(void **state)
{
    (void)state;
    sim.seed = 0;
    return 0;
}

static uint64_t below(uint64_t limit)
{
    return splitmix(++sim.random) % limit;
}

static void add(uint64_t at, uint64_t cost, uint32_t timeout_ms)
{
    CHECK(sim.count < CALLS_MAX);
    calls[sim.count++] = (struct call){at, cost, timeout_ms, SKIPPED, SKIPPED};
}

/* Adds calls that need `percent` of one worker's time.  With odd seeds they
 * come at random times, and otherwise evenly. */
static void offer(uint64_t from,
                  uint64_t to,
                  unsigned percent,
                  uint64_t cost,
                  uint32_t timeout_ms)
{
    uint64_t gap = cost * 100 / percent;

    for (uint64_t at = from; at < to; at += gap) {
        add(sim.seed % 2 == 1 ? from + below(to - from) : at, cost, timeout_ms);
    }
}

/* Adds calls that arrive at once, and need this much time together. */
static void
burst(uint64_t at, uint64_t work, uint64_t cost, uint32_t timeout_ms)
{
    for (uint64_t i = 0; i < work / cost; i++) {
        add(at + i, cost, timeout_ms);
    }
}

static int by_arrival(const void *a, const void *b)
{
    const struct call *x = a, *y = b;

    return (x->at > y->at) - (x->at < y->at);
}

/* The caller gives up half a trip before the deadline at the queue.  Its cancel
 * needs the same time as its call, or with some seeds a little less. */
static enum fate
take(const struct call *c, struct hti_overload **q, uint64_t now)
{
    uint64_t deadline = c->at + c->timeout_ms * MS;
    uint64_t cancel = deadline - (sim.seed % 3 == 0 ? sim.trip / 8 : 0);
    enum hti_verdict verdict =
        now >= cancel ? HTI_VERDICT_SKIP : HTI_VERDICT_START;

    if (c->timeout_ms == 0) {
        return ANSWERED;
    }
    if (q != NULL &&
        (*q != NULL || hti_overload_is_old(deadline, c->timeout_ms, now))) {
        verdict = hti_overload_judge_lazily(
            q, (struct hti_queued_call){deadline, c->timeout_ms, now >= cancel},
            now);
    }
    if (verdict != HTI_VERDICT_START) {
        return verdict == HTI_VERDICT_SKIP ? SKIPPED : REFUSED;
    }
    return now + c->cost + sim.trip <= deadline ? ANSWERED : WASTED;
}

static void serve(struct hti_overload **q)
{
    struct worker {
        uint64_t free_at;
        struct hti_started_call started;
    } workers[8] = {0};

    for (struct call *c = calls; c < calls + sim.count; c++) {
        struct worker *w = workers;
        uint64_t now, deadline = c->at + c->timeout_ms * MS;

        for (unsigned i = 1; i < sim.workers; i++) {
            w = workers[i].free_at < w->free_at ? &workers[i] : w;
        }
        if (q != NULL && *q != NULL && sim.workers > 1) {
            hti_overload_ended(*q, w->started, w->free_at);
        }
        now = w->free_at > c->at ? w->free_at : c->at;
        c->plain = c->fate;
        c->fate = take(c, q, now);
        *w =
            (struct worker){.free_at = now + (c->fate >= WASTED ? c->cost : 0)};
        if (c->fate == WASTED && sim.gives_up && deadline < w->free_at) {
            w->free_at = deadline;
        }
        if (c->fate >= WASTED && c->timeout_ms != 0 && q != NULL &&
            *q != NULL) {
            w->started = (*q)->started;
        }
    }
}

/* Returns whether the queue has no state in the end. */
static bool run(void)
{
    struct hti_overload *q = NULL;
    bool is_calm;

    qsort(calls, sim.count, sizeof(calls[0]), by_arrival);
    serve(NULL);
    serve(&q);
    is_calm = q == NULL;
    free(q);
    return is_calm;
}

/* Checks the share of the workers' time that has led to answers, for the calls
 * that have arrived between two times. */
static void expect_served(uint64_t from, uint64_t to, unsigned percent)
{
    uint64_t work = 0;

    for (const struct call *c = calls; c < calls + sim.count; c++) {
        work +=
            c->fate == ANSWERED && c->at >= from && c->at < to ? c->cost : 0;
    }
    if (work * 100 < (to - from) * sim.workers * percent) {
        fail_msg("seed %llu: %.1f %% of the capacity",
                 (unsigned long long)sim.seed,
                 100.0 * (double)work / (double)((to - from) * sim.workers));
    }
}

/* Checks that the rule has cost no call that has at least this timeout, and has
 * arrived at this time or later. */
static void expect_no_harm(uint64_t from, uint32_t timeout_ms)
{
    for (const struct call *c = calls; c < calls + sim.count; c++) {
        if (c->at >= from && c->timeout_ms >= timeout_ms &&
            (c->fate == REFUSED ||
             (c->plain == ANSWERED && c->fate != ANSWERED))) {
            fail_msg("seed %llu: the call at %llu ms",
                     (unsigned long long)sim.seed,
                     (unsigned long long)(c->at / MS));
        }
    }
}

static uint64_t any_cost(void)
{
    return (2 + below(99)) * MS;
}

TEST(test_steady_overload_is_served_at_the_capacity)
{
    while (next_seed()) {
        uint64_t cost = 6 * MS + any_cost();

        sim.workers = 1 + (unsigned)below(4);
        sim.trip = below(200) * MS;
        offer(0, 60 * SECOND, sim.workers * (150 + (unsigned)below(850)), cost,
              5000);
        (void)run();
        expect_served(20 * SECOND, 60 * SECOND, 97);
    }
}

TEST(test_handlers_that_need_much_of_the_timeout)
{
    while (next_seed()) {
        offer(0, 300 * SECOND, 1000, (100 + below(700)) * MS, 1000);
        (void)run();
        expect_served(50 * SECOND, 300 * SECOND, 80);
    }
}

TEST(test_overload_with_mixed_costs_and_casts)
{
    while (next_seed()) {
        offer(0, 200 * SECOND, 150, 5 * MS, 5000);
        offer(0, 200 * SECOND, 150, 300 * MS, 5000);
        offer(0, 200 * SECOND, 20, any_cost(), 0);
        (void)run();
        expect_served(20 * SECOND, 200 * SECOND, 97);
    }
}

TEST(test_overload_with_mixed_timeouts)
{
    while (next_seed()) {
        uint64_t cost = any_cost();

        offer(0, 90 * SECOND, 150, cost, 1000);
        offer(0, 90 * SECOND, 200, cost, 5000);
        offer(0, 90 * SECOND, 100, cost, 4900);
        offer(0, 90 * SECOND, 100, cost, 1);
        (void)run();
        expect_served(30 * SECOND, 90 * SECOND, 95);
    }
}

TEST(test_bursts_that_just_fit_lose_nothing)
{
    while (next_seed()) {
        for (uint64_t at = 0; at < 100 * SECOND; at += 5 * SECOND) {
            burst(at, 4990 * MS, any_cost(), 5000);
        }
        offer(0, 100 * SECOND, 1, MS / 20, 1);
        (void)run();
        expect_no_harm(0, 5000);
    }
}

TEST(test_a_ramp_that_just_fits_loses_nothing)
{
    while (next_seed()) {
        uint64_t cost = any_cost(), gap = cost * (50 + below(45)) / 100;

        for (uint64_t i = 0; i * (cost - gap) + cost < 5 * SECOND; i++) {
            add(i * gap, cost, 5000);
        }
        (void)run();
        expect_no_harm(0, 5000);
    }
}

TEST(test_bursts_that_are_too_large_lose_only_their_ends)
{
    while (next_seed()) {
        uint64_t period = (2700 + below(5000)) * MS;

        for (uint64_t i = 0; i < 20; i++) {
            burst(i * period, 15 * SECOND, any_cost(), 5000);
        }
        (void)run();
        expect_no_harm(0, 5000);
    }
}

TEST(test_an_overload_of_short_calls_costs_no_long_call)
{
    while (next_seed()) {
        offer(0, 40 * SECOND, 300, 5 * MS, 100);
        burst(20 * SECOND, 4800 * MS, any_cost(), 5000);
        (void)run();
        expect_no_harm(0, 5000);
        expect_served(5 * SECOND, 20 * SECOND, 95);
    }
}

TEST(test_one_slow_callback_costs_no_further_call)
{
    while (next_seed()) {
        uint64_t cost = any_cost();

        add(SECOND, (3000 + below(6000)) * MS, 0);
        offer(0, 60 * SECOND, sim.seed % 2 == 1 ? 50 : 95, cost, 5000);
        burst(4 * SECOND, SECOND / 2, cost, 5000);
        (void)run();
        expect_no_harm(0, 5000);
    }
}

/* A backlog of casts makes quick calls wait for most of their time.  With some
 * seeds it follows an overload of calls. */
TEST(test_a_standing_backlog_of_casts_costs_no_call)
{
    while (next_seed()) {
        if (sim.seed % 3 == 0) {
            offer(0, 20 * SECOND, 300, any_cost(), 5000);
        }
        add(20 * SECOND, (sim.seed % 3 == 0 ? 700 : 2600 + below(1500)) * MS,
            0);
        for (uint64_t at = 20 * SECOND; at < 600 * SECOND; at += 50 * MS) {
            add(at, 50 * MS, 0);
        }
        for (uint64_t at = 20 * SECOND; at < 600 * SECOND;
             at += below(3000) * MS) {
            add(at, 0, 5000);
        }
        (void)run();
        expect_no_harm(35 * SECOND, 5000);
    }
}

TEST(test_a_queue_forgets_its_overload)
{
    while (next_seed()) {
        uint64_t cost = any_cost();

        offer(0, 20 * SECOND, 300, cost, 5000);
        burst((22700 + below(5000)) * MS, 4900 * MS, cost, 5000);
        offer(40 * SECOND, 50 * SECOND, 50, cost, 5000);
        CHECK(run());
        expect_no_harm(20 * SECOND, 5000);
    }
}

/* Handlers that need most of the timeout make the queue strict. */
TEST(test_bursts_do_not_keep_a_queue_strict)
{
    while (next_seed()) {
        offer(0, 200 * SECOND, 1000, 3 * SECOND, 5000);
        for (uint64_t at = 205; at < 300; at += 5) {
            burst(at * SECOND, SECOND, 10 * MS, 5000);
        }
        (void)run();
        expect_no_harm(210 * SECOND, 5000);
    }
}

CHECK_MAIN(setup, NULL)

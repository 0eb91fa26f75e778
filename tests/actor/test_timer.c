/* SPDX-License-Identifier: Apache-2.0 */
/* Timers, watched descriptors, and the heap of deadlines. */
#include "actor/sched/sched_deadline.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"
#include "tests/lib/tracer.h"

static struct host host;
static ht_node *node;
static struct tracer a, b;

static int setup(void **)
{
    node = host_new(&host);
    a = b = (struct tracer){.echo = false};
    tracer_spawn(node, &a, NULL);
    tracer_spawn(node, &b, NULL);
    return 0;
}

static int teardown(void **)
{
    host_free(&host);
    return 0;
}

static uint32_t after, interval;

static void start(ht_actor *self, void *arg)
{
    a.err = ht_timer_start(self, after, interval, arg, &a.timer);
}

static void cancel(ht_actor *self, void *)
{
    a.err = ht_timer_cancel(self, a.timer);
}

static void a_starts(const char *name, uint32_t after_ms, uint32_t interval_ms)
{
    after = after_ms;
    interval = interval_ms;
    tracer_do(node, &a, start, name);
    host_run(&host);
    CHECK_OK(a.err);
}

TEST(test_timers_fire_in_order_and_once)
{
    a_starts("30", 30, 0);
    a_starts("10", 10, 0);
    a_starts("20", 20, 0);
    host_advance(&host, 9);
    TRACER_CHECK(&a, "");
    host_advance(&host, 1);
    TRACER_CHECK(&a, "timer(10) ");
    host_advance(&host, 1000);
    TRACER_CHECK(&a, "timer(20) timer(30) ");
}

TEST(test_an_interval_repeats_until_cancelled)
{
    a_starts("i", 5, 10);
    host_advance(&host, 25);
    TRACER_CHECK(&a, "timer(i) timer(i) timer(i) ");
    tracer_do(node, &a, cancel, NULL);
    host_advance(&host, 100);
    CHECK_OK(a.err);
    TRACER_CHECK(&a, "");
    tracer_do(node, &a, cancel, NULL);
    host_run(&host);
    CHECK_ERR(a.err, HT_ENOENT);
}

TEST(test_an_interval_does_not_pile_up)
{
    a_starts("i", 10, 10);
    host.now_ns += UINT64_C(1000000000);
    host_run(&host);
    TRACER_CHECK(&a, "timer(i) ");
    host_advance(&host, 10);
    TRACER_CHECK(&a, "timer(i) ");
}

TEST(test_a_cancelled_timer_is_not_heard_of)
{
    a_starts("x", 10, 0);
    tracer_do(node, &a, cancel, NULL);
    host_advance(&host, 100);
    CHECK_OK(a.err);
    TRACER_CHECK(&a, "");
}

TEST(test_the_clock_is_the_host_s)
{
    uint64_t began_ms = ht_now_ms(node);

    host_advance(&host, 1234);
    assert_int_equal(ht_now_ms(node) - began_ms, 1234);
}

/* The event is queued behind the step that cancels. */
TEST(test_cancel_with_the_event_on_its_way)
{
    a_starts("x", 10, 0);
    tracer_do(node, &a, cancel, NULL);
    host.now_ns += 10000000;
    host_run(&host);
    CHECK_OK(a.err);
    TRACER_CHECK(&a, "");
    a_starts("i", 10, 10);
    tracer_do(node, &a, cancel, NULL);
    host.now_ns += 10000000;
    host_advance(&host, 100);
    TRACER_CHECK(&a, "");
}

#define MANY 1000

/* Cancel every other one, start as many again: an id names one timer only. */
static void use_many(ht_actor *self, void *)
{
    static char first[] = "first", second[] = "again";
    static ht_timer_id timers[MANY];
    ht_timer_id again;

    for (unsigned i = 0; i < MANY; i++) {
        CHECK_OK(ht_timer_start(self, i, 0, first, &timers[i]));
    }
    for (unsigned i = 0; i < MANY; i += 2) {
        CHECK_OK(ht_timer_cancel(self, timers[i]));
        CHECK_OK(ht_timer_start(self, MANY + i, 0, second, &again));
        CHECK_ERR(ht_timer_cancel(self, timers[i]), HT_ENOENT);
    }
}

TEST(test_many_timers)
{
    tracer_do(node, &a, use_many, NULL);
    host_run(&host);
    a.trace[0] = '\0';
    host_advance(&host, 20);
    TRACER_CHECK(&a, "timer(first) timer(first) timer(first) timer(first) "
                     "timer(first) timer(first) timer(first) timer(first) "
                     "timer(first) timer(first) ");
    host_advance(&host, MANY - 20);
    a.trace[0] = '\0';
    host_advance(&host, 3);
    TRACER_CHECK(&a, "timer(again) ");
}

TEST(test_timers_end_with_their_actor)
{
    a_starts("x", 10, 0);
    a_starts("i", 10, 10);
    CHECK_OK(ht_kill(node, a.ref));
    host_run(&host);
    CHECK(hti_sched_round(node, 0, 1).deadline_ns == UINT64_MAX);
    TRACER_CHECK(&a, "end(killed:killed) ");
}

static void send_after(ht_actor *self, void *)
{
    ht_msg *msg;

    CHECK_OK(ht_msg_new("later", "x", 1, &msg));
    CHECK_OK(ht_send_after(self, 20, b.ref, &msg, &a.timer));
    CHECK(msg == NULL);
}

TEST(test_send_after)
{
    tracer_do(node, &a, send_after, NULL);
    host_advance(&host, 19);
    TRACER_CHECK(&b, "");
    host_advance(&host, 1);
    TRACER_CHECK(&b, "later(x) ");
    CHECK(ht_ref_equal(b.from, a.ref));
    tracer_do(node, &a, send_after, NULL);
    tracer_do(node, &a, cancel, NULL);
    host_advance(&host, 100);
    TRACER_CHECK(&b, "");
    /* to somebody who is gone by then */
    tracer_do(node, &a, send_after, NULL);
    CHECK_OK(ht_kill(node, b.ref));
    host_advance(&host, 100);
    CHECK(ht_is_alive(node, a.ref));
}

static void bad_timers(ht_actor *self, void *)
{
    ht_timer_id id = {12345};
    ht_msg *none = NULL;

    CHECK_ERR(ht_timer_start(self, HT_INFINITE, 0, NULL, &id), HT_EINVAL);
    CHECK_ERR(ht_send_after(self, 1, b.ref, &none, NULL), HT_EINVAL);
    CHECK_ERR(ht_timer_cancel(self, id), HT_ENOENT);
}

TEST(test_bad_timers)
{
    ht_timer_id id = {12345};

    tracer_do(node, &a, bad_timers, NULL);
    host_run(&host);
    CHECK_ERR(ht_timer_start(NULL, 1, 0, NULL, &id), HT_EINVAL);
    CHECK_ERR(ht_timer_cancel(NULL, id), HT_EINVAL);
}

TEST(test_an_error_of_on_event_ends_the_actor)
{
    a_starts("x", 10, 0);
    a.ret = HT_EPROTO;
    host_advance(&host, 10);
    TRACER_CHECK(&a, "timer(x) end(failed:peer broke the protocol) ");
}

/* ---- the heap ----------------------------------------------------------- */

static uint64_t next_random(uint64_t *state)
{
    *state = *state * UINT64_C(6364136223846793005) + 1442695040888963407u;
    return *state >> 33;
}

/* Against the obvious: a scan for the smallest. */
TEST(test_the_heap_gives_the_earliest_whatever_was_disarmed)
{
    enum { N = 400 };
    static struct hti_sched_deadline deadlines[N];
    struct hti_sched sched = {.index = 0};
    uint64_t seed = 7;

    memset(deadlines, 0, sizeof(deadlines));
    for (int round = 0; round < 20000; round++) {
        struct hti_sched_deadline *a1 = &deadlines[next_random(&seed) % N];
        const struct hti_sched_deadline *least = NULL;

        if (hti_deadline_is_armed(&a1->entry)) {
            hti_sched_disarm(&sched, a1);
        } else {
            hti_sched_arm(&sched, a1, 1 + next_random(&seed) % 1000);
        }
        if (round % 7 != 0) {
            continue;
        }
        for (int i = 0; i < N; i++) {
            if (hti_deadline_is_armed(&deadlines[i].entry) &&
                (least == NULL || deadlines[i].entry.at < least->entry.at)) {
                least = &deadlines[i];
            }
        }
        if (least == NULL) {
            CHECK(hti_sched_pop_due(&sched, UINT64_MAX) == NULL);
            continue;
        }
        CHECK(hti_sched_pop_due(&sched, least->entry.at - 1) == NULL);
        CHECK(hti_sched_pop_due(&sched, UINT64_MAX)->entry.at ==
              least->entry.at);
    }
}

/* ---- descriptors -------------------------------------------------------- */

static ht_err watch_ret;

static ht_err on_ready(ht_actor *, int fd, int events, void *arg)
{
    tracer_note(arg, "fd%d(%s%s) ", fd, events & HT_READ ? "r" : "",
                events & HT_WRITE ? "w" : "");
    return watch_ret;
}

static int watch_events;

static void watch(ht_actor *self, void *)
{
    a.err = ht_watch(self, 3, watch_events, on_ready, &a);
}

static void a_watches(int events)
{
    watch_events = events;
    tracer_do(node, &a, watch, NULL);
    host_run(&host);
}

TEST(test_a_watched_descriptor)
{
    watch_ret = HT_OK;
    a_watches(HT_READ);
    CHECK_OK(a.err);
    CHECK(host_watched(&host, 3) == HT_READ);
    host_ready(&host, 3, HT_READ | HT_WRITE);
    TRACER_CHECK(&a, "fd3(r) ");
    a_watches(HT_READ | HT_WRITE);
    host_ready(&host, 3, HT_READ | HT_WRITE);
    TRACER_CHECK(&a, "fd3(rw) ");
    a_watches(0);
    CHECK_OK(a.err);
    CHECK(host_watched(&host, 3) == 0);
    host_ready(&host, 3, HT_READ);
    TRACER_CHECK(&a, "");
    a_watches(0);
    CHECK_OK(a.err);
}

/* Reports the descriptor as a loop does whose rounds do not reach the actor.
 * Returns the number of reports until the watch has paused. */
static unsigned report_until_paused(void)
{
    unsigned reports = 0;
    void *token = NULL;

    for (int i = 0; i < HOST_FDS_MAX; i++) {
        token = host.watched[i].events != 0 ? host.watched[i].token : token;
    }
    for (; host_watched(&host, 3) != 0 && reports < 100; reports++) {
        hti_rt_fd_ready(node, token, HT_READ);
    }
    return reports;
}

TEST(test_a_watch_pauses_only_if_its_actor_waits_for_long)
{
    watch_ret = HT_OK;
    a_watches(HT_READ);
    for (int turn = 0; turn < 2; turn++) {
        assert_int_equal(report_until_paused(), 1 + 8);
        host_run(&host);
        TRACER_CHECK(&a, "fd3(r) ");
        CHECK(host_watched(&host, 3) == HT_READ);
    }
}

TEST(test_readiness_that_is_removed_is_not_heard_of)
{
    watch_ret = HT_OK;
    a_watches(HT_READ);
    watch_events = 0;
    tracer_do(node, &a, watch, NULL); /* queued before the readiness */
    host_ready(&host, 3, HT_READ);
    TRACER_CHECK(&a, "");
}

TEST(test_an_error_of_a_watch_ends_the_actor)
{
    watch_ret = HT_EIO;
    a_watches(HT_READ);
    host_ready(&host, 3, HT_READ);
    TRACER_CHECK(&a, "fd3(r) end(failed:input or output failed) ");
    CHECK(host_watched(&host, 3) == 0);
}

TEST(test_watches_end_with_their_actor)
{
    a_watches(HT_READ);
    CHECK_OK(ht_kill(node, a.ref));
    host_ready(&host, 3, HT_READ);
    TRACER_CHECK(&a, "end(killed:killed) ");
    CHECK(host_watched(&host, 3) == 0);
}

static void bad_watches(ht_actor *self, void *)
{
    CHECK_ERR(ht_watch(self, -1, HT_READ, on_ready, NULL), HT_EINVAL);
    CHECK_ERR(ht_watch(self, 3, 8, on_ready, NULL), HT_EINVAL);
    CHECK_ERR(ht_watch(self, 3, HT_READ, NULL, NULL), HT_EINVAL);
}

TEST(test_bad_watches)
{
    tracer_do(node, &a, bad_watches, NULL);
    host_run(&host);
    host.watch_err = HT_ENOMEM;
    a_watches(HT_READ);
    CHECK_ERR(a.err, HT_ENOMEM);
    CHECK_ERR(ht_watch(NULL, 3, HT_READ, on_ready, NULL), HT_EINVAL);
}

CHECK_MAIN(setup, teardown)

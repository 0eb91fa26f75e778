/* SPDX-License-Identifier: Apache-2.0 */
/* test_shed.c - overloaded actors and pools, on simulated time.  The rule
 * itself has its tests in tests/base/test_overload.c. */
#include <hardtack/wait.h>

#include "tests/lib/check.h"
#include "tests/lib/host.h"

#define WORK_MS    10
#define TIMEOUT_MS 500
#define MS         UINT64_C(1000000)

static struct host host;
static ht_node *node;
static ht_ref client;
static ht_dest dest;

static struct {
    uint32_t sent, started, casts, casts_sent, answered, refused, failed, lines;
    bool is_started[4096];
    bool fails_first; /* the first try of each call fails */
    char line[256];
} seen;

/* ---- workers ------------------------------------------------------------ */

static uint32_t note_start(const ht_msg *msg, ht_call call)
{
    uint32_t number;

    if (call.id == 0) {
        seen.casts++;
        return 0;
    }
    memcpy(&number, ht_msg_args(msg).data, sizeof(number));
    CHECK(number > seen.started || dest.tries > 1);
    seen.started = number;
    seen.is_started[number] = true;
    return WORK_MS;
}

static ht_err answer(ht_actor *self, ht_call call)
{
    (void)ht_reply_ok(self, call, NULL, 0); /* it may have expired */
    return HT_OK;
}

static ht_err computes(ht_actor *self, const ht_msg *msg, ht_call call)
{
    host.now_ns += note_start(msg, call) * MS;
    return answer(self, call);
}

static ht_err sleeps(ht_actor *self, const ht_msg *msg, ht_call call)
{
    uint32_t ms = note_start(msg, call);

    return ms == 0 || ht_sleep(self, ms) == HT_OK ? answer(self, call) : HT_OK;
}

static ht_err receives(ht_actor *self, void *)
{
    const ht_msg *msg;
    ht_call call;

    while (ht_receive(self, HT_INFINITE, &msg, &call) == HT_OK) {
        (void)sleeps(self, msg, call);
    }
    return HT_OK;
}

static ht_err batches(ht_actor *self,
                      const ht_msg *const *msgs,
                      const ht_call *calls,
                      size_t count)
{
    for (size_t i = 0; i < count; i++) {
        (void)sleeps(self, msgs[i], calls[i]);
    }
    return HT_OK;
}

static ht_err forwards(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_bytes args = ht_msg_args(msg);
    uint32_t number = 0;

    if (call.id != 0) {
        memcpy(&number, args.data, sizeof(number));
    }
    if (seen.fails_first && call.id != 0 && !seen.is_started[number]) {
        seen.is_started[number] = true;
        return ht_reply_error(self, call, HT_EFAILED, "half done");
    }
    return ht_forward(self, call, &(ht_dest){.name = "work"}, "Work", args.data,
                      args.len);
}

static void start(ht_behavior like, ht_actor_spec spec)
{
    static ht_behavior behavior;

    behavior = like;
    spec.behavior = &behavior;
    spec.name = "work";
    CHECK_OK(ht_spawn(node, &spec, NULL));
}

static void start_forwarder(void)
{
    static const ht_behavior behavior = {.handle = forwards};

    start((ht_behavior){.handle = sleeps}, (ht_actor_spec){.waits = true});
    dest.name = "front";
    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &behavior, .name = "front"}, NULL));
}

/* ---- the client --------------------------------------------------------- */

static void on_answer(ht_actor *, const ht_reply *reply, void *number)
{
    seen.answered += reply->err == HT_OK;
    seen.failed += reply->err == HT_EFAILED;
    if (reply->err == HT_EOVERLOAD) {
        CHECK(!seen.is_started[(uintptr_t)number]);
        seen.refused++;
    }
}

static ht_err calls(ht_actor *self, const ht_msg *, ht_call)
{
    uint32_t number = ++seen.sent;

    CHECK_OK(ht_ask_async(self, &dest, "Work", &number, sizeof(number),
                          on_answer, (void *)(uintptr_t)number, NULL));
    return HT_OK;
}

/* Offers three times the capacity of one worker, and a cast with each three
 * calls.  A handler that computes moves the clock itself, so the calls that
 * have become due meanwhile are made between two turns. */
static void offer(uint32_t for_ms)
{
    for (uint32_t ms = 0; ms < for_ms; ms += WORK_MS) {
        for (int i = 0; i < 3; i++) {
            CHECK_OK(ht_cast(node, client, "Go", NULL, 0));
            host_advance(&host, i == 0 ? 4 : 3);
        }
        CHECK_OK(ht_cast(node, ht_whereis(node, "work"), "Note", NULL, 0));
        seen.casts_sent++;
    }
}

static void add_shed(const ht_sample *sample, void *sum)
{
    if (strcmp(sample->name, "hardtack_calls_shed_total") == 0 &&
        strcmp(sample->labels, "actor=\"work\"") == 0) {
        *(uint32_t *)sum += (uint32_t)sample->value;
    }
}

static uint32_t shed(void)
{
    uint32_t sum = 0;

    CHECK_OK(ht_metric_each(node, add_shed, &sum));
    return sum;
}

static void expect_capacity(void)
{
    offer(2000);
    seen.answered = 0;
    offer(2000);
    assert_in_range(seen.answered, 1900 / WORK_MS, 2100 / WORK_MS);
    host_advance(&host, 2 * TIMEOUT_MS);
    assert_int_equal(seen.casts, seen.casts_sent);
    assert_int_equal(shed(), seen.refused);
    assert_int_equal(seen.lines, 1);
    assert_non_null(strstr(seen.line, "actor=\"work\""));
}

static void on_log(ht_log_level, const char *id, const char *text, void *)
{
    if (strcmp(id, "HT-ACTOR-OVERLOAD") == 0) {
        seen.lines++;
        (void)snprintf(seen.line, sizeof(seen.line), "%s", text);
    }
}

static int setup(void **)
{
    static const ht_behavior behavior = {.handle = calls};
    struct hti_rt_config config = host_config(&host, "a@test");

    memset(&seen, 0, sizeof(seen));
    dest = (ht_dest){.name = "work", .timeout_ms = TIMEOUT_MS};
    hti_log_init(&config.log, on_log, NULL, HT_LOG_WARN);
    CHECK_OK(host_start(&host, &config));
    node = host.node;
    CHECK_OK(hti_rt_show_metrics(node));
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &client));
    return 0;
}

static int teardown(void **)
{
    host_free(&host);
    return 0;
}

/* ---- tests -------------------------------------------------------------- */

/* The handler makes the calls that arrive while it computes. */
static ht_err
computes_under_load(ht_actor *self, const ht_msg *msg, ht_call call)
{
    for (int i = 0; i < 3 && seen.sent < 1200; i++) {
        ht_call_detach(self);
        (void)calls(self, msg, call);
    }
    return computes(self, msg, call);
}

TEST(test_a_plain_actor_refuses_its_excess)
{
    start((ht_behavior){.handle = computes_under_load}, (ht_actor_spec){});
    CHECK_OK(ht_cast(node, client, "Go", NULL, 0));
    host_advance(&host, 2 * TIMEOUT_MS);
    CHECK(seen.sent >= 1200 && shed() > 600);
}

TEST(test_an_actor_that_waits_serves_its_capacity)
{
    start((ht_behavior){.handle = sleeps}, (ht_actor_spec){.waits = true});
    expect_capacity();
}

TEST(test_an_actor_that_receives_serves_its_capacity)
{
    start((ht_behavior){.init = receives}, (ht_actor_spec){.waits = true});
    expect_capacity();
}

TEST(test_batches_serve_their_capacity)
{
    start((ht_behavior){.handle_batch = batches, .batch_max = 4},
          (ht_actor_spec){.waits = true});
    expect_capacity();
}

TEST(test_a_pool_serves_its_capacity)
{
    static const ht_behavior worker = {.handle = sleeps};
    ht_pool_spec pool = {.worker = {.behavior = &worker, .waits = true},
                         .workers = 1};

    CHECK_OK(ht_spawn(
        node,
        &(ht_actor_spec){.behavior = &ht_pool, .arg = &pool, .name = "work"},
        NULL));
    expect_capacity();
}

/* The worker is free again at the deadline of its call. */
static ht_err answers_later(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_timer_id timer;

    return note_start(msg, call) == 0
               ? HT_OK
               : ht_timer_start(self, 4 * WORK_MS, 0,
                                (void *)(uintptr_t)call.id, &timer);
}

static ht_err on_timer(ht_actor *self, const ht_event *event)
{
    return answer(self, (ht_call){(uintptr_t)event->u.timer.arg});
}

TEST(test_workers_that_give_up_serve_their_capacity)
{
    static const ht_behavior worker = {.handle = answers_later,
                                       .on_event = on_timer};
    ht_pool_spec pool = {.worker.behavior = &worker, .workers = 4};

    CHECK_OK(ht_spawn(
        node,
        &(ht_actor_spec){.behavior = &ht_pool, .arg = &pool, .name = "work"},
        NULL));
    expect_capacity();
}

TEST(test_forwarded_calls_are_refused_too)
{
    start_forwarder();
    expect_capacity();
}

TEST(test_calls_of_a_proxy_are_refused_too)
{
    start((ht_behavior){.handle = sleeps}, (ht_actor_spec){.waits = true});
    dest.try_ms = TIMEOUT_MS;
    expect_capacity();
}

TEST(test_a_call_that_may_have_been_done_is_not_reported_as_refused)
{
    start_forwarder();
    seen.fails_first = true;
    dest.tries = 2;
    dest.retry = HT_RETRY_FAILED;
    dest.timeout_ms = 2000;
    dest.try_ms = TIMEOUT_MS;
    offer(2000);
    host_advance(&host, 2000);
    CHECK(seen.refused == 0 && seen.failed > 0 && seen.failed == shed());
}

TEST(test_calls_without_a_deadline_are_not_refused)
{
    start((ht_behavior){.handle = sleeps}, (ht_actor_spec){.waits = true});
    offer(2000);
    dest.timeout_ms = HT_INFINITE;
    offer(1000);
    host_advance(&host, 4000);
    for (uint32_t i = 0; i < 3 * 1000 / WORK_MS; i++) {
        CHECK(seen.is_started[seen.sent - i]);
    }
}

TEST(test_a_system_actor_refuses_nothing)
{
    start((ht_behavior){.handle = sleeps},
          (ht_actor_spec){.waits = true, .system = true});
    offer(3000);
    CHECK(seen.refused == 0 && shed() == 0);
}

/* ---- siblings, later answers and callers that hang up ---------------------
 */

#define SIBLINGS 300

static ht_ref siblings[SIBLINGS];
static struct {
    uint32_t targets, hops, in_time;
    uint64_t from_ns, until_ns;
} load;

static void ignore(ht_actor *, const ht_reply *, void *)
{
}

struct later {
    ht_call call;
    uint32_t hops;
};

static ht_err hops_and_answers(ht_actor *self, void *letter)
{
    struct later *later = letter;

    if (later->hops-- > 0) {
        ht_letter_send(node, ht_self(self), later, hops_and_answers,
                       ht_letter_free);
        return HT_OK;
    }
    load.in_time += host.now_ns >= load.from_ns &&
                    host.now_ns < load.until_ns &&
                    ht_call_left_ms(self, later->call) > 0;
    (void)answer(self, later->call);
    ht_letter_free(later);
    return HT_OK;
}

/* Computes, and makes the three calls that arrive meanwhile. */
static ht_err keeps_load_up(ht_actor *self, const ht_msg *, ht_call call)
{
    struct later *later = ht_letter_new(sizeof(*later));

    ht_call_detach(self);
    for (int i = 0; i < 3 && host.now_ns < load.until_ns; i++) {
        const ht_dest to = {.ref = siblings[++seen.sent % load.targets],
                            .timeout_ms = TIMEOUT_MS};

        host.now_ns += WORK_MS * MS / 3;
        CHECK_OK(ht_ask_async(self, &to, "Work", NULL, 0, ignore, NULL, NULL));
    }
    *later = (struct later){call, load.hops};
    return hops_and_answers(self, later);
}

static void start_siblings(ht_actor_spec spec)
{
    for (size_t i = 0; i < SIBLINGS; i++) {
        CHECK_OK(ht_spawn(node, &spec, &siblings[i]));
    }
}

static void expect_capacity_of(uint32_t targets, uint32_t hops)
{
    static const ht_behavior behavior = {.handle = keeps_load_up};

    start_siblings((ht_actor_spec){.behavior = &behavior});
    load.targets = targets;
    load.hops = hops;
    load.in_time = 0;
    load.from_ns = host.now_ns + 4000 * MS;
    load.until_ns = load.from_ns + 2000 * MS;
    CHECK_OK(ht_cast(node, siblings[0], "Go", NULL, 0));
    host_run(&host);
    assert_in_range(load.in_time, 1800 / WORK_MS, 2200 / WORK_MS);
}

TEST(test_an_actor_that_answers_later_serves_its_capacity)
{
    expect_capacity_of(1, 1);
    expect_capacity_of(1, 4);
}

TEST(test_many_siblings_serve_their_capacity)
{
    expect_capacity_of(SIBLINGS, 0);
}

static ht_err naps(ht_actor *self, const ht_msg *, ht_call call)
{
    return ht_sleep(self, WORK_MS) == HT_OK ? answer(self, call) : HT_OK;
}

/* Calls the sibling whose index is the argument.  Only the first one counts. */
static ht_err calls_sibling(ht_actor *self, const ht_msg *msg, ht_call)
{
    uint8_t index = *(const uint8_t *)ht_msg_args(msg).data;
    const ht_dest to = {.ref = siblings[index], .timeout_ms = TIMEOUT_MS};

    return ht_ask_async(self, &to, "Work", NULL, 0,
                        index == 0 ? on_answer : ignore, NULL, NULL);
}

static void expect_whole_bursts_beside(uint8_t hot, uint32_t casts)
{
    static const ht_behavior napper = {.handle = naps},
                             caller = {.handle = calls_sibling};
    const uint32_t fitting = TIMEOUT_MS / WORK_MS - 1 - casts;

    start_siblings((ht_actor_spec){.behavior = &napper, .waits = true});
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &caller}, &client));
    for (uint32_t ms = 0; ms < 3000; ms += 4) {
        for (uint8_t i = 1; i <= hot; i++) {
            CHECK_OK(ht_cast(node, client, "Go", &i, 1));
        }
        for (uint32_t i = 0; ms % 1000 == 200 && i < casts; i++) {
            CHECK_OK(ht_cast(node, siblings[0], "Note", NULL, 0));
        }
        for (uint32_t i = 0; ms % 1000 == 200 && i < fitting; i++) {
            CHECK_OK(ht_cast(node, client, "Go", "", 1));
        }
        host_advance(&host, 4);
    }
    CHECK(seen.lines > 0);
    assert_int_equal(seen.answered, 3 * fitting);
}

TEST(test_a_hot_sibling_costs_a_burst_nothing)
{
    expect_whole_bursts_beside(1, 0);
}

TEST(test_many_hot_siblings_cost_a_burst_nothing_if_it_gets_a_thread)
{
    expect_whole_bursts_beside(12, 0);
}

TEST(test_many_hot_siblings_cost_a_burst_nothing_if_it_waits_for_its_actor)
{
    expect_whole_bursts_beside(24, 5);
}

static ht_err calls_hastily(ht_actor *self, const ht_msg *, ht_call)
{
    static ht_call_id ids[45]; /* the calls of 150 ms */
    uint32_t number = ++seen.sent;

    if (number > 45) {
        (void)ht_call_cancel(self, ids[number % 45]);
    }
    return ht_ask_async(self, &dest, "Work", &number, sizeof(number), on_answer,
                        (void *)(uintptr_t)number, &ids[number % 45]);
}

static const ht_behavior hasty = {.handle = calls_hastily};

TEST(test_an_actor_serves_its_capacity_to_callers_that_hang_up)
{
    start((ht_behavior){.handle = sleeps}, (ht_actor_spec){.waits = true});
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &hasty}, &client));
    expect_capacity();
}

TEST(test_a_pool_serves_its_capacity_to_callers_that_hang_up)
{
    static const ht_behavior worker = {.handle = sleeps};
    ht_pool_spec pool = {.worker = {.behavior = &worker, .waits = true},
                         .workers = 1};

    start(ht_pool, (ht_actor_spec){.arg = &pool});
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &hasty}, &client));
    expect_capacity();
}

CHECK_MAIN(setup, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_overload.c - entities that get more calls than they can handle. */
#include "tests/entity/fixture.h"

#define HOST    1u /* of A; node 0 is a front only */
#define WORK_MS 50

static void start_with_host(void)
{
    start(2);
    CHECK_OK(move(A, "n1@sim"));
    watch_log("HT-ENTITY-OVERLOAD");
}

/* Offers a multiple of the capacity, and returns how many of these calls were
 * answered in time. */
static unsigned
offer(unsigned node, struct world_call like, unsigned factor, unsigned for_ms)
{
    size_t first = calls_count;
    unsigned answered = 0;

    for (unsigned i = 0; i < for_ms / WORK_MS * factor; i++) {
        (void)begin(node, like, DEED(.wait_ms = WORK_MS));
        world_run(WORK_MS / factor);
    }
    (void)end_of(last);
    for (size_t i = first; i < calls_count; i++) {
        answered += calls[i].ended && calls[i].err == HT_OK;
    }
    return answered;
}

static unsigned refused(void)
{
    unsigned count = 0;

    for (size_t i = 0; i < calls_count; i++) {
        count += end_of(&calls[i]) == HT_EOVERLOAD;
    }
    return count;
}

TEST(test_an_overloaded_entity_serves_its_capacity)
{
    const struct world_call like = {.name = A, .timeout_ms = 1000};

    start_with_host();
    for (unsigned node = 0; node <= HOST; node++) {
        CHECK(offer(node, like, 5, 10000) > 9000 / WORK_MS);
        world_run(31000);
    }
    /* A caller may time out while the refusal is on its way. */
    assert_in_range(world_metric("refused_total"), refused(), refused() + 4);
    assert_int_equal(watched.events, world_metric("refused_total"));
    CHECK(watched.lines <= 6 && strstr(watched.last, A) != NULL);
}

/* The refusals at the host's limit make the front send later calls again. */
TEST(test_a_full_entity_serves_its_capacity)
{
    prepare(2);
    world.type.waiting_max = 30;
    world_start();
    CHECK_OK(move(A, "n1@sim"));
    world.sim->latency_ms = 10;
    CHECK(offer(0, (struct world_call){.name = A, .timeout_ms = 1000}, 10,
                15000) > 12000 / WORK_MS);
}

TEST(test_repetitions_of_a_key_are_not_refused)
{
    start_with_host();
    (void)offer(0, (struct world_call){.name = A, .timeout_ms = 1000}, 5, 3000);
    CHECK(world_metric("refused_total") > 0);
    (void)BEGIN(0, DEED(.wait_ms = 700), A, .cast = true);
    CHECK_OK(CALL(0, DEED(.entry = 1), A, .timeout_ms = 1000, .key = "key",
                  .age_ms = 1));
}

/* The next host is overloaded by these calls alone. */
TEST(test_calls_are_not_refused_after_a_move)
{
    start_with_host();
    (void)BEGIN(0, DEED(.wait_ms = 4000), A, .timeout_ms = 60000);
    for (unsigned i = 0; i < 300; i++) {
        (void)BEGIN(0, DEED(.wait_ms = WORK_MS), A, .timeout_ms = 8000);
        world_run(10);
    }
    (void)move(A, "n0@sim");
    assert_int_equal(refused(), 0);
    CHECK(last[-1].err != HT_OK);
}

/* ---- many entities that wait for one thread -------------------------------
 */

#define MANY       200
#define COMPUTE_MS 6
#define SHORT_MS   120

static char names[MANY][16];
static struct {
    unsigned sent, limit, at_once, computed, answered, refused;
} load;

/* A call counts if arg is not NULL. */
static void on_answer(ht_actor *, const ht_reply *reply, void *arg)
{
    load.answered += arg != NULL && reply->err == HT_OK;
    load.refused += reply->err == HT_EOVERLOAD;
}

/* The handler moves the clock, and makes the calls that arrive meanwhile. */
static ht_err computes(ht_actor *self, const ht_msg *msg, ht_call call)
{
    if (load.limit == 0) {
        return ht_serve(self, msg, call);
    }
    load.computed++;
    world.sim->now_ms += COMPUTE_MS;
    ht_call_detach(self);
    for (unsigned i = 0; i < load.at_once && load.sent < load.limit; i++) {
        load.sent++;
        CHECK_OK(ht_call_name_async(self, NULL, names[load.sent % MANY], "Act",
                                    NULL, 0, SHORT_MS, on_answer,
                                    load.sent / 300 == 2 ? &load : NULL, NULL));
    }
    return ht_reply_ok(self, call, NULL, 0);
}

static void run_load(unsigned limit, unsigned at_once)
{
    load.limit = limit;
    load.at_once = at_once;
    (void)BEGIN(0, READ, names[0], .cast = true);
    world_run(3000);
    assert_int_equal(load.sent, limit);
}

static void start_many(bool isolated)
{
    static ht_behavior behavior;

    prepare(1);
    behavior = diary_behavior;
    behavior.handle = computes;
    world.type.actor.behavior = &behavior;
    world.type.awake_max = MANY;
    world.type.idle_ms = 60000;
    world.isolated = isolated;
    memset(&load, 0, sizeof(load));
    world_start();
    for (unsigned i = 0; i < MANY; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "diary/%u", i);
        CHECK_OK(CALL(0, READ, names[i]));
    }
}

static void expect_no_late_start(void)
{
    run_load(MANY - 1, MANY);
    assert_int_equal(load.computed, 1 + SHORT_MS / COMPUTE_MS);
    assert_int_equal(load.refused, 0);
    assert_int_equal(world_metric("awake"), MANY);
}

TEST(test_no_handler_starts_after_its_callers_timeout)
{
    start_many(false);
    expect_no_late_start();
}

TEST(test_no_handler_in_a_subprocess_starts_after_its_callers_timeout)
{
    start_many(true);
    expect_no_late_start();
}

TEST(test_many_entities_serve_their_capacity)
{
    start_many(false);
    run_load(1000, 3);
    assert_in_range(load.answered, 85, 115); /* of 300 */
    CHECK(load.refused > 0 && world_metric("refused_total") >= load.refused);
}

/* ---- entities that wait for devices ------------------------------------- */

/* Each call waits for 600 ms behind a cast.  One device in eight answers. */
static void expect_healthy_device_to_answer(bool isolated)
{
    const struct world_call *reads[320];

    start_many(isolated);
    for (unsigned i = 0; i < 320; i++) {
        (void)BEGIN(0, DEED(.wait_ms = 600), names[i % 64], .cast = true);
        reads[i] = BEGIN(0, DEED(.wait_ms = i % 8 != 0 ? 500 : 1),
                         names[i % 64], .timeout_ms = 1000);
        world_run(20);
    }
    for (unsigned i = 0; i < 320; i += 8) {
        CHECK_OK(end_of(reads[i]));
    }
    CHECK(world_metric("refused_total") > 0);
}

TEST(test_a_healthy_device_answers_beside_offline_ones)
{
    expect_healthy_device_to_answer(false);
}

TEST(test_a_healthy_device_in_a_subprocess_answers_beside_offline_ones)
{
    expect_healthy_device_to_answer(true);
}

CHECK_MAIN(NULL, finish)

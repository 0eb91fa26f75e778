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
        world_run(11000);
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

CHECK_MAIN(NULL, finish)

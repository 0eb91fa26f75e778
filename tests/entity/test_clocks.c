/* SPDX-License-Identifier: Apache-2.0 */
/* test_clocks.c - the schedules of posts, and wall clocks that are wrong. */
#include "tests/entity/fixture.h"

#define DAY_MS (24 * HOUR_MS)
#define TICK(...)                                                              \
    DEED(.post = POSTING(.deed = DEED(.entry = 1), .name = TEXT("tick"),       \
                         __VA_ARGS__))

/* Its nodes treat their wall clocks as real ones do. */
static void start_today(unsigned nodes, uint32_t idle_ms)
{
    prepare(nodes);
    world.type.idle_ms = idle_ms;
    world.type.shards = 2;
    for (unsigned i = 0; i < nodes; i++) {
        world.sim->nodes[i].wall_ms = 20000 * DAY_MS;
    }
    world_start();
    for (unsigned i = 0; i < nodes; i++) {
        world.nodes[i].manager->clock.simulated = false;
    }
}

static void shift(unsigned node, int64_t days)
{
    world.sim->nodes[node].wall_ms += (uint64_t)days * DAY_MS;
}

/* How often an entry is handled within that time. */
static unsigned times_in(uint32_t entry, uint64_t ms)
{
    unsigned before = world.entries[entry].begun;

    world_run(ms);
    return world.entries[entry].begun - before;
}

/* ---- schedules ---------------------------------------------------------- */

TEST(test_a_repeated_post_of_init_keeps_its_schedule)
{
    uint64_t writes;

    start_today(1, 100);
    world.in_init = TICK(.after_ms = 2000, .every_ms = 2000);
    CHECK(count_of(0, A) == 0);
    CHECK(times_in(1, 6500) == 3);

    /* Nor do calls that wake the entity put it off, or write anything. */
    writes = world_metric("changes_total");
    for (unsigned i = 0; i < 8; i++) {
        world_run(500);
        (void)count_of(0, A);
    }
    CHECK(world.entries[1].begun == 5);
    CHECK(world_metric("changes_total") == writes + 2);
}

TEST(test_init_does_not_replace_the_post_that_woke_it)
{
    start_today(1, 100);
    world.in_init = TICK(.after_ms = 2000);
    CHECK(count_of(0, A) == 0);
    CHECK(times_in(1, 6500) == 3 && ask_about("Where", A)->n_posts == 1);
}

TEST(test_a_short_first_delay_does_not_fire_at_each_wake)
{
    start_today(1, 100);
    world.in_init = TICK(.every_ms = 20000);
    for (unsigned i = 0; i < 4; i++) {
        (void)count_of(0, A);
        world_run(3000);
    }
    CHECK(world.entries[1].begun == 1);
}

/* One of these calls wakes the entity when its post is due. */
TEST(test_a_post_that_init_has_retired_can_be_removed)
{
    start_today(1, 100);
    world.in_init = TICK(.after_ms = 2000);
    for (uint32_t ms = 1950; ms < 2050; ms++) {
        (void)count_of(0, A);
        world_run(ms);
        CHECK_OK(CALL(0, DEED(.unpost = TEXT("tick")), A));
        CHECK(times_in(1, 3000) == 0);
    }
    world.in_init = NULL;
}

TEST(test_init_replaces_a_post_that_fails)
{
    start_today(1, 100);
    CHECK_OK(CALL(0,
                  DEED(.post = POSTING(.deed = DEED(.entry = 2, .refuse = true),
                                       .name = TEXT("tick"), .after_ms = 1000,
                                       .every_ms = 2000)),
                  A));
    world.in_init = TICK(.after_ms = 2000, .every_ms = 2000);
    CHECK(times_in(1, 8000) == 3 && world.entries[2].begun == 1);
    CHECK(ask_about("Where", A)->n_posts == 1);
}

TEST(test_a_retry_does_not_move_the_schedule)
{
    static const char *const targets[] = {"", B};

    start_today(1, 100);
    for (size_t i = 0; i < 2; i++) {
        uint64_t first_ms;

        world.cured = false;
        CHECK_OK(CALL(
            0,
            DEED(.post = POSTING(.deed = DEED(.refuse = true),
                                 .name = TEXT("tick"), .to = TEXT(targets[i]),
                                 .after_ms = 1000, .every_ms = 10000)),
            A));
        first_ms = ask_about("Where", A)->posts[0]->due_ms;
        world_run(3200);
        CHECK(ask_about("Where", A)->posts[0]->failures >= 2);
        world.cured = true;
        world_run(6000);
        assert_int_equal(ask_about("Where", A)->posts[0]->due_ms,
                         first_ms + 10000);
    }
}

/* ---- a clock that is wrong ---------------------------------------------- */

TEST(test_a_moment_of_wrong_time_changes_nothing)
{
    start_today(1, 100);
    CHECK_OK(CALL(0, TICK(.after_ms = 1000, .every_ms = 1000), A));
    CHECK_OK(CALL(
        0, DEED(.post = POSTING(.deed = DEED(.entry = 2), .after_ms = HOUR_MS)),
        B));
    world_run(500);
    for (int days = -1; days <= 1; days += 2) {
        shift(0, days);
        CHECK(times_in(1, 2000) == 2);
        CHECK_OK(CALL(
            0,
            DEED(.post = POSTING(.deed = DEED(.entry = 3), .after_ms = 2000)),
            C));
        shift(0, -days);
        CHECK(times_in(3, 1900) == 0 && times_in(3, 200) == 1);
        CHECK(times_in(1, 2000) == 2);
    }
    CHECK(world.entries[2].begun == 0);
}

/* Returns how many days ht_entity_now_ms() is ahead of the wall clock. */
static int64_t days_ahead(void)
{
    ht_node *node = world_node(0);

    return (int64_t)(ht_entity_now_ms(node) - ht_wall_ms(node)) /
           (int64_t)(DAY_MS - 1000);
}

TEST(test_the_programs_time_follows_only_a_lasting_jump)
{
    start_today(1, 0);
    for (int days = -1; days <= 1; days += 2) {
        shift(0, days);
        world_run(HTE_CLOCK_MS - 2000);
        CHECK(days_ahead() == -days);
        shift(0, -days);
        world_run(2000);
        CHECK(days_ahead() == 0);
    }
    shift(0, 1);
    world_run(HTE_CLOCK_MS + 2000);
    CHECK(days_ahead() == 0);
}

TEST(test_a_post_keeps_its_delay_after_a_correction)
{
    start_today(1, 0);
    for (int days = 1; days >= -1; days -= 2) {
        shift(0, days);
        world_run(2000);
        CHECK_OK(CALL(0, TICK(.after_ms = 50000), A));
        CHECK(times_in(1, 49000) == 0 && times_in(1, 2000) == 1);
    }
}

static void check_posts_outlast_a_wrong_day(uint32_t idle_ms)
{
    start_today(1, idle_ms);
    CHECK_OK(CALL(0, TICK(.after_ms = 5000, .every_ms = 5000), A));
    CHECK_OK(CALL(0,
                  DEED(.post = POSTING(.deed = DEED(.entry = 2, .refuse = true),
                                       .after_ms = HOUR_MS)),
                  B));
    shift(0, 1);
    CHECK(times_in(2, HTE_CLOCK_MS + 2000) > 0);
    shift(0, -1);
    world_run(HTE_CLOCK_MS - 1000);
    world.cured = true;
    world_run(12000);
    CHECK(times_in(1, 10000) == 2 && count_of(0, B) == 1);
}

TEST(test_posts_go_on_when_a_clock_comes_back)
{
    check_posts_outlast_a_wrong_day(0);
}

TEST(test_posts_of_sleeping_entities_go_on_when_a_clock_comes_back)
{
    check_posts_outlast_a_wrong_day(100);
}

TEST(test_a_simulation_can_skip_days)
{
    start(1);
    CHECK_OK(CALL(0, TICK(.after_ms = DAY_MS), A));
    shift(0, 1);
    CHECK_OK(CALL(
        0, DEED(.post = POSTING(.deed = DEED(.entry = 2), .after_ms = HOUR_MS)),
        B));
    world_run(200);
    CHECK(world.entries[1].begun == 1 && world.entries[2].begun == 0);
}

/* ---- answers ------------------------------------------------------------ */

TEST(test_a_call_is_done_once_whatever_the_clocks_say)
{
    const struct world_call *call;

    start(3);
    shift(2, 1);
    CHECK_OK(move(A, "n1@sim"));
    CHECK_OK(CALL(2, DEED(.entry = 1), A, .key = "k"));
    call = BEGIN(0, DEED(.entry = 2, .wait_ms = 100), A, .timeout_ms = 20000);
    world_run(50);
    sim_partition(world.sim, 0, 1, true); /* the answer is lost */
    sim_freeze(world.sim, 0, 2000);
    world_run(200);
    CHECK_OK(CALL(2,
                  MESSAGE(Hardtack__Entity__MoveRequest,
                          hardtack__entity__move_request, .type = TEXT("diary"),
                          .node = TEXT("n2@sim"),
                          .shard = hte_shard_number("a", world.type.shards)),
                  HT_ENTITIES, .method = "Move"));
    world_run(500);
    CHECK(count_of(2, A) == 2 && world_owner(A) == 2 && !call->ended);
    CHECK_OK(CALL(2, DEED(.entry = 1), A, .key = "k"));
    CHECK_OK(end_of(call));
    CHECK(count_of(0, A) == 2);
}

/* The entity sleeps in between, and the node is never up for ten minutes. */
TEST(test_answers_get_old_by_measured_time)
{
    start_today(1, 100);
    shift(0, 1000);
    outage(5000);
    CHECK_OK(CALL(0, DEED(.entry = 1), A, .key = "k"));
    shift(0, -1000);
    for (uint32_t i = 0; i < 2; i++) {
        world_run(HTE_ANSWER_MS / 2 + 1000);
        CHECK_OK(CALL(0, DEED(.entry = 1), A, .key = "k"));
        CHECK(last->page.count == 1 + 2 * i);
        CHECK_OK(CALL(0, DEED(.entry = 2), A));
        outage(5000);
    }
}

CHECK_MAIN(NULL, finish)

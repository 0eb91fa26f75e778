/* SPDX-License-Identifier: Apache-2.0 */
/* test_tallies.c - log lines that come in large numbers are summed up. */
#include "tests/entity/fixture.h"

TEST(test_the_moves_after_a_crash_take_two_lines)
{
    uint64_t moving;

    prepare(2);
    world.type.shards = 64;
    world_start();
    world_run(25000);
    moving = world.nodes[1].manager->types->n.shards;
    watch_log("HT-ENTITY-MOVED");
    sim_crash(world.sim, 1);
    world_run(5000);
    assert_int_equal(watched.lines, 1);
    world_run(30000);
    CHECK(watched.lines == 2 && watched.events == moving && moving > 20);
    CHECK(strstr(watched.last, "n1@sim went down") != NULL);
}

TEST(test_every_failed_post_is_counted)
{
    static char names[100][24];

    start(1);
    watch_log("HT-ENTITY-POST-FAILED");
    for (unsigned i = 0; i < 100; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "diary/%u", i);
        BEGIN(0, DEED(.post = POSTING(.deed = DEED(.refuse = true))), names[i]);
    }
    world_run(5000);
    assert_int_equal(watched.lines, 1);

    /* Another cause has its own line at once. */
    CHECK_OK(CALL(0, DEED(.post = POSTING(.to = TEXT("nobody/x"))), A));
    world_run(100);
    CHECK(watched.lines == 2 && strstr(watched.last, "nobody/x") != NULL);

    /* A node that stops logs what it has only counted. */
    world.cured = true;
    world_run(1000);
    watched.events -= (unsigned)world_metric("posts_failed_total");
    CHECK_OK(ht_kill(world_node(0), world.nodes[0].manager_ref));
    sim_run(world.sim, 1);
    assert_int_equal(watched.events, 0);
    assert_in_range(watched.lines, 3, 4);
}

CHECK_MAIN(NULL, finish)

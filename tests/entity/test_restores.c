/* SPDX-License-Identifier: Apache-2.0 */
/* test_restores.c - hosts that keep running while their storage goes back to a
 * backup. */
#include "tests/entity/fixture.h"
#include "tests/sim/store_calls.h"

#define PAYMENT(number, ms)                                                    \
    POSTING(.deed = DEED(.entry = (number)), .to = TEXT(B), .after_ms = (ms))

static void start_on_storage(bool has_generation, bool isolated)
{
    prepare(1);
    world.type.storage = &way_storage;
    world.has_generation = has_generation;
    world.isolated = isolated;
    world.pieces_from = 1;
    world_start();
    watch_log("HT-ENTITY-RESTORED");
}

static void write_with_keys(unsigned node, unsigned count)
{
    static char keys[64][12];

    while (count-- > 0) {
        char *key = keys[calls_count];

        (void)snprintf(key, sizeof(*keys), "%u", (unsigned)calls_count);
        CHECK_OK(CALL(node, DEED(.entry = 1), A, .key = key));
    }
}

TEST(test_a_denied_piece_drops_all_shards)
{
    start_on_storage(false, false);
    write_with_keys(0, 3);
    way_back_up();
    write_with_keys(0, 2);
    CHECK_OK(CALL(0, DEED(.entry = 2), B));
    CHECK(world.pieces >= 2);
    way_restore();
    write_with_keys(0, 1);
    assert_int_equal(last->page.count, 4);
    assert_int_equal(count_of(0, B), 0);
    CHECK(watched.lines == 1 && strstr(watched.last, A) != NULL);
    outage(5000);
    assert_int_equal(count_of(0, A), 4);
}

static void check_noticed_without_a_write(bool isolated)
{
    start_on_storage(true, isolated);
    CHECK_OK(CALL(0, DEED(.entry = 1), A));
    way_back_up();
    CHECK_OK(CALL(0, DEED(.entry = 2, .post = PAYMENT(3, 5000)), A));
    way_restore();
    world_run(2000);
    assert_int_equal(count_of(0, A), 1);
    world_run(10000);
    assert_int_equal(count_of(0, B), 0);
    assert_int_equal(watched.lines, 1);
}

TEST(test_a_new_generation_reveals_lost_changes)
{
    check_noticed_without_a_write(false);
}

TEST(test_a_subprocess_drops_its_entities_too)
{
    check_noticed_without_a_write(true);
}

TEST(test_a_new_generation_without_a_loss_drops_nothing)
{
    uint64_t token;

    start_on_storage(true, false);
    write_with_keys(0, 3);
    token = last->page.token;
    way_back_up();
    way_restore();
    world_run(3000);
    write_with_keys(0, 1);
    CHECK(last->page.count == 4 && last->page.token == token);
    CHECK(watched.lines == 0 && world_metric("wakes_total") == 1);
}

TEST(test_a_restored_post_of_a_sleeping_entity_is_sent)
{
    prepare(1);
    world.type.storage = &way_storage;
    world.type.idle_ms = 100;
    world.has_generation = true;
    world_start();
    CHECK_OK(CALL(0, DEED(.post = PAYMENT(1, 1000)), A));
    way_back_up();
    world_run(3000);
    assert_int_equal(world.entries[1].begun, 1);
    way_restore();
    world_run(3000);
    assert_int_equal(count_of(0, B), 1);
}

/* A receiver in another storage may still remember the lost post. */
TEST(test_a_post_after_a_restore_has_a_new_number)
{
    uint64_t ids[2];

    start_on_storage(true, false);
    way_back_up();
    for (int i = 0; i < 2; i++) {
        Stored *record;

        CHECK_OK(CALL(0, DEED(.post = PAYMENT(1, HOUR_MS)), A));
        record = way_record(A);
        assert_int_equal(record->n_posts, 1);
        ids[i] = record->posts[0]->id;
        hardtack__hub__record__free_unpacked(record, NULL);
        if (i == 0) {
            way_restore();
            world_run(2000);
        }
    }
    CHECK(ids[1] > ids[0]);
}

/* Node 3 is no member of the store, so it keeps running. */
TEST(test_a_host_follows_a_restored_store)
{
    world_new_whole(&(struct sim_options){.seed = 1, .nodes = 4});
    calls_count = 0;
    world.pieces_from = 1;
    world_start();
    CHECK_OK(move(A, world.sim->nodes[3].name));
    world_run(3000);
    assert_int_equal(world_owner(A), 3);
    write_with_keys(3, 3);
    world_back_up_store();
    write_with_keys(3, 2);
    CHECK_OK(CALL(3, DEED(.entry = 2, .post = PAYMENT(3, 20000)), A));
    watch_log("HT-ENTITY-RESTORED");
    world_restore_store();
    world_run(5000);
    assert_int_equal(watched.lines, 1);
    assert_int_equal(count_of(3, A), 3);
    write_with_keys(3, 1);
    world_run(20000);
    sim_crash(world.sim, 3);
    world_run(5000);
    CHECK(count_of(0, A) == 4 && count_of(0, B) == 0);
}

TEST(test_only_the_store_can_announce_a_restore)
{
    ht_args args = HT_ARGS_INIT;

    start(1);
    watch_log("HT-ENTITY-RESTORED");
    ht_args_str(&args, "kv");
    ht_args_u64(&args, UINT64_MAX);
    CHECK_OK(ht_args_cast(world_node(0), world.nodes[0].manager_ref,
                          "HtKvRestored", &args));
    CHECK(count_of(0, A) == 0 && watched.lines == 0);
}

/* Node 3 uses the store for a key, and keeps its entities in its memory. */
TEST(test_a_node_that_is_alone_ignores_a_restored_store)
{
    uint64_t token;

    world_new_whole(&(struct sim_options){.seed = 1, .nodes = 4});
    calls_count = 0;
    world.config.alone = true;
    world_start();
    (void)store_put(world.whole, 3, "key", "before");
    CHECK_OK(CALL(3, DEED(.entry = 1), A));
    token = last->page.token;
    world_back_up_store();
    watch_log("HT-ENTITY-RESTORED");
    world_restore_store();
    (void)store_put(world.whole, 3, "key", "after");
    CHECK_OK(CALL(3, DEED(.entry = 2, .post = PAYMENT(3, 100)), A));
    CHECK(last->page.token == token && watched.lines == 0);
    world_run(1000);
    assert_int_equal(count_of(3, B), 1);
}

CHECK_MAIN(NULL, finish)

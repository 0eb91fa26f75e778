/* SPDX-License-Identifier: Apache-2.0 */
/* The tools of call.h beside entities, the store and actors that wait. */
#include <hardtack/entity.h>
#include <hardtack/kv.h>
#include <hardtack/test.h>

#include "tests/lib/check.h"

#define ITEMS 300u

static uint32_t left_ms, read_items;
static ht_err late_call, late_put, detached_put, write_end;

/* Its caller has given up, so the store does only what is detached from that.
 */
static void be_late(ht_actor *self)
{
    ht_node *node = ht_actor_node(self);
    ht_reply reply;

    CHECK_OK(ht_sleep(self, 2000));
    late_call =
        ht_call_name_wait(node, "n2@sim", "w", "Left", NULL, 0, 0, &reply);
    ht_reply_fini(&reply);
    late_put = ht_kv_put(node, NULL, "late", "x", 1, NULL, NULL);
    ht_call_detach(self);
    detached_put = ht_kv_put(node, NULL, "late", "x", 1, NULL, NULL);
}

static void write_items(ht_actor *self, ht_call call)
{
    write_end = HT_OK;
    for (uint32_t i = 0; write_end == HT_OK && i < ITEMS; i++) {
        write_end = ht_reply_more_wait(self, call, &i, sizeof(i));
    }
}

static void read_all(ht_node *node)
{
    const ht_dest to = {.name = "w", .node = "n1@sim", .window = 3};
    ht_stream stream;
    ht_reply reply;

    read_items = 0;
    CHECK_OK(ht_stream_open(node, &to, "Write", NULL, 0, &stream));
    while (ht_stream_next_wait(node, stream, HT_INFINITE, &reply) == HT_OK) {
        assert_memory_equal(reply.data, &read_items, sizeof(read_items));
        read_items++;
        ht_reply_fini(&reply);
    }
    ht_reply_fini(&reply);
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const ht_dest far = {.name = "w", .node = "n2@sim"};
    const char *variant = ht_msg_variant(msg);

    if (strcmp(variant, "Forward") == 0) {
        return ht_forward(self, call, &far, "Left", NULL, 0);
    }
    if (strcmp(variant, "ToEntity") == 0) {
        return ht_forward(self, call, &(ht_dest){.name = "e/1"}, "Forward",
                          NULL, 0);
    }
    if (strcmp(variant, "Late") == 0) {
        be_late(self);
    } else if (strcmp(variant, "Write") == 0) {
        write_items(self, call);
    } else if (strcmp(variant, "Read") == 0) {
        read_all(ht_actor_node(self));
    }
    left_ms = ht_call_left_ms(self, call);
    ht_reply_ok(self, call, NULL, 0);
    return HT_OK;
}

static ht_err start(ht_node *node, void *arg)
{
    static const ht_behavior behavior = {.handle = handle};
    static const ht_entity_type type = {
        .actor = {.name = "e", .behavior = &behavior, .waits = true},
        .shards = 4};
    const ht_actor_spec spec = {
        .name = "w", .behavior = &behavior, .waits = true};

    CHECK_OK(ht_entity_start(node, arg));
    CHECK_OK(ht_entity_host(node, &type));
    return ht_spawn(node, &spec, NULL);
}

static ht_err
call(ht_sim *sim, const char *name, const char *variant, uint32_t ms)
{
    ht_reply reply;
    ht_err err = ht_call_name_wait(ht_sim_node(sim, 0), NULL, name, variant,
                                   NULL, 0, ms, &reply);

    ht_reply_fini(&reply);
    return err;
}

static void deadlines(ht_sim *sim, void *)
{
    ht_sim_run(sim, 10000);
    HT_SIM_OK(sim, call(sim, "w", "ToEntity", 4000));
    HT_SIM_CHECK(sim, left_ms > 2000 && left_ms <= 4000);
    for (unsigned i = 0; i < 2; i++) {
        late_call = late_put = detached_put = HT_EINVAL;
        HT_SIM_CHECK(sim,
                     call(sim, i == 0 ? "w" : "e/1", "Late", 1000) != HT_OK);
        ht_sim_run(sim, 5000);
        CHECK_ERR(late_call, HT_ETIMEDOUT);
        CHECK_ERR(late_put, HT_ETIMEDOUT);
        CHECK_OK(detached_put);
    }
    /* An entity that does not answer in time is ended, so it keeps a margin. */
    HT_SIM_OK(sim, call(sim, "e/1", "Forward", 20000));
    HT_SIM_CHECK(sim, left_ms > 17000 && left_ms <= 19000);
}

static bool has_read(void *count)
{
    return read_items >= *(uint32_t *)count;
}

static void streams(ht_sim *sim, void *)
{
    read_items = 0;
    HT_SIM_OK(sim,
              ht_cast_name(ht_sim_node(sim, 0), NULL, "w", "Read", NULL, 0));
    for (uint32_t count = 50; count < ITEMS; count += 50) {
        ht_sim_cut(sim, 0, 1);
        HT_SIM_CHECK(sim, ht_sim_until(sim, has_read, &count, 60000));
    }
    ht_sim_power_off(sim, 0);
    ht_sim_heal(sim);
    CHECK_ERR(write_end, HT_ENOENT);
    HT_SIM_OK(sim, call(sim, "w", "Read", 60000));
    HT_SIM_CHECK(sim, read_items == ITEMS);
}

static const ht_sim_config config = {.nodes = 3, .members = 3, .start = start};

TEST(test_deadlines_cross_entities_and_reach_the_store)
{
    ht_sim_test(&config, 2, deadlines);
}

TEST(test_actors_that_wait_write_and_read_a_stream)
{
    ht_sim_test(&config, 2, streams);
}

CHECK_MAIN(NULL, NULL)

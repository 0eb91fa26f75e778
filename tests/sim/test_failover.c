/* SPDX-License-Identifier: Apache-2.0 */
/* test_failover.c - how long callers wait when a member of the store fails,
 * with the default settings.  The last node is no member, and makes the calls.
 */
#include "tests/lib/check.h"

#include <hardtack/entity.h>
#include <hardtack/kv.h>
#include <hardtack/metrics.h>
#include <hardtack/test.h>

#define MEMBERS  3
#define ENTITIES 12

TEST(test_the_front_avoids_a_silent_member)
{
    const ht_sim_config config = {
        .nodes = MEMBERS + 1, .members = MEMBERS, .latency_ms = 1};
    unsigned slow = 0;
    ht_kv_value value;
    ht_sim *sim;

    CHECK_OK(ht_sim_new(&config, &sim));
    ht_sim_pause(sim, 1, 4000);
    for (unsigned i = 0; i < 20; i++) {
        uint64_t began_ms = ht_sim_now_ms(sim);

        CHECK_ERR(ht_kv_get(ht_sim_node(sim, MEMBERS), NULL, "k", true, &value),
                  HT_ENOENT);
        slow += ht_sim_now_ms(sim) - began_ms > 1000;
    }
    assert_int_equal(slow, 1);
    ht_sim_free(sim);
}

/* ---- entities ----------------------------------------------------------- */

static uint64_t calls, longest_ms;

static ht_err answer(ht_actor *self, const ht_msg *, ht_call call)
{
    (void)ht_reply_ok(self, call, NULL, 0);
    return HT_OK;
}

static ht_err start(ht_node *node, void *)
{
    static const ht_behavior behavior = {.handle = answer};
    const ht_entity_type type = {.actor = {.name = "e", .behavior = &behavior},
                                 .shards = 6};

    CHECK_OK(ht_entity_start(node, NULL));
    return ht_sim_number(node) < MEMBERS ? ht_entity_host(node, &type) : HT_OK;
}

static void on_reply(ht_actor *self, const ht_reply *reply, void *began_ms)
{
    ht_node *node = ht_actor_node(self);
    uint64_t ms = ht_now_ms(node) - (uintptr_t)began_ms;

    HT_SIM_OK(ht_sim_of(node), reply->err);
    longest_ms = ms > longest_ms ? ms : longest_ms;
}

static ht_err call_next(ht_actor *self, void *)
{
    char name[16];

    snprintf(name, sizeof(name), "e/%u", (unsigned)(calls++ % ENTITIES));
    return ht_call_name_async(self, NULL, name, "x", NULL, 0, 0, on_reply,
                              (void *)(uintptr_t)ht_now_ms(ht_actor_node(self)),
                              NULL);
}

static void kill_it(ht_sim *sim)
{
    ht_sim_kill(sim, 0);
}

static void freeze_it(ht_sim *sim)
{
    ht_sim_pause(sim, 0, 60000);
}

/* The caller still reaches it. */
static void cut_it_off(ht_sim *sim)
{
    ht_sim_partition(sim, 0, 1, true);
    ht_sim_partition(sim, 0, 2, true);
}

static void (*faults[])(ht_sim *sim) = {kill_it, freeze_it, cut_it_off};

static void check_leads(const ht_sample *sample, void *)
{
    CHECK(strcmp(sample->name, "hardtack_store_is_leader") != 0 ||
          sample->value == 1);
}

static void lose_the_leader(ht_sim *sim, void *fault)
{
    ht_probe *probe = ht_probe_new(sim, MEMBERS, NULL);

    calls = longest_ms = 0;
    ht_sim_run(sim, 1000); /* the type is in the store */
    HT_SIM_OK(sim, ht_probe_run(probe, call_next, NULL));
    ht_sim_run(sim, 2500 + ht_sim_random(sim, 600)); /* shards are spread */
    CHECK_OK(ht_metric_each(ht_sim_node(sim, 0), check_leads, NULL));
    faults[*(unsigned *)fault](sim);
    for (unsigned ms = 0; ms < 6000; ms += 20) {
        HT_SIM_OK(sim, ht_probe_run(probe, call_next, NULL));
        ht_sim_run(sim, 20);
    }
    HT_SIM_CHECK(sim, longest_ms > 1000); /* the leader had entities */
}

TEST(test_no_call_to_an_entity_times_out)
{
    for (unsigned i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        const ht_sim_config config = {.nodes = MEMBERS + 1,
                                      .members = MEMBERS,
                                      .latency_ms = 1,
                                      .start = start,
                                      .arg = &i};

        ht_sim_test(&config, 4, lose_the_leader);
    }
}

CHECK_MAIN(NULL, NULL)

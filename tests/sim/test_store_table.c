/* SPDX-License-Identifier: Apache-2.0 */
/* test_store_table.c - leases, singletons and watches on a store whose log is a
 * table, while the database is away, goes back, or is not the same for all. */
#include <hardtack/node.h>
#include <stdio.h>

#include "sim/cluster.h"
#include "tests/lib/check.h"
#include "tests/sim/sim_table.h"
#include "tests/sim/store_calls.h"

#define CLIENT  3 /* the nodes before it have the database */
#define SEEDS   4
#define HOUR_MS 3600000

static void run_seeds(void (*test)(ht_sim *sim), unsigned seeds)
{
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        ht_sim *sim = sim_table_new((ht_sim_config){
            .seed = seed, .nodes = CLIENT + 1, .members = CLIENT});

        (void)store_put(sim, CLIENT, "key", "first");
        ht_sim_run(sim, 200 + ht_sim_random(sim, 1000));
        test(sim);
        sim_table_free(sim);
    }
}

static void run(void (*test)(ht_sim *sim))
{
    run_seeds(test, SEEDS);
}

static void restart(ht_sim *sim, unsigned node)
{
    ht_sim_kill(sim, node);
    HT_SIM_OK(sim, ht_sim_start(sim, node));
    ht_sim_run(sim, 3000);
}

static bool is_ready(ht_sim *sim, unsigned node)
{
    char why[256];

    return !ht_node_fault(ht_sim_node(sim, node), NULL, why, sizeof(why));
}

/* ---- reads -------------------------------------------------------------- */

/* A poll of the reader may be under way during the write, and a reply may lack
 * the latest entries. */
static void reads_see_answered_writes(ht_sim *sim)
{
    char text[16];

    for (unsigned i = 0; i < 600; i++) {
        sim_table_set_delay(i < 300 ? 200 : 2);
        (void)snprintf(text, sizeof(text), "%u", i);
        (void)store_put(sim, 0, "key", text);
        HT_SIM_CHECK(sim, store_has(sim, 1 + i % 2, "key", text));
    }
}

TEST(test_reads)
{
    run(reads_see_answered_writes);
}

/* ---- time --------------------------------------------------------------- */

static void leases_outlast_outages_and_jumps(ht_sim *sim)
{
    uint64_t lease = store_grant(sim, CLIENT, 3000), token;

    HT_SIM_OK(sim, store_lock(sim, CLIENT, lease, &token));
    sim_table_fail_over(20000);
    ht_sim_run(sim, 19000);
    HT_SIM_CHECK(sim, !is_ready(sim, 0));
    HT_SIM_CHECK(sim, store_keeps(sim, 0, lease) && is_ready(sim, 0));
    sim_table_shift_clock(HOUR_MS);
    ht_sim_run(sim, 2600);
    HT_SIM_CHECK(sim, store_keeps(sim, 1, lease));
    sim_table_shift_clock(-HOUR_MS);
    ht_sim_run(sim, 2900);
    HT_SIM_CHECK(sim, store_has(sim, 2, "lock", ""));
    ht_sim_run(sim, 700);
    HT_SIM_CHECK(sim, !store_has(sim, 2, "lock", ""));
}

TEST(test_time)
{
    run(leases_outlast_outages_and_jumps);
}

/* ---- going back --------------------------------------------------------- */

static void tokens_only_grow(ht_sim *sim)
{
    uint64_t token = 0, next;

    sim_table_back_up();
    for (unsigned node = 0; node <= CLIENT; node++) {
        uint64_t lease = store_grant(sim, node, 60000);

        HT_SIM_OK(sim, store_lock(sim, node, lease, &next));
        HT_SIM_CHECK(sim, next > token);
        token = next;
        sim_table_shift_clock(node == 1 ? -HOUR_MS : 0);
        sim_table_restore();
        ht_sim_run(sim, 1000);
        HT_SIM_CHECK(sim, !store_keeps(sim, node, lease));
    }
}

TEST(test_tokens)
{
    run(tokens_only_grow);
}

/* Only node 0 has seen what the second restore loses, and its anchor is trimmed
 * before it can look. */
static void a_late_node_notices(ht_sim *sim)
{
    sim_table_back_up();
    (void)store_put(sim, 0, "key", "lost");
    sim_table_restore();
    (void)store_put(sim, 0, "key", "lost again");
    sim_table_cut_off(0, HOUR_MS);
    ht_sim_kill(sim, 1);
    ht_sim_kill(sim, 2);
    /* Within the first second, node 0 would still count as a rival. */
    ht_sim_run(sim, 2000);
    sim_table_restore();
    HT_SIM_OK(sim, ht_sim_start(sim, 1));
    for (unsigned i = 0; i < 300; i++) {
        (void)store_put(sim, 1, "key", "new");
    }
    sim_table_heal();
    HT_SIM_CHECK(sim, store_has(sim, 0, "key", "new") &&
                          store_has(sim, CLIENT, "key", "new"));
}

TEST(test_late_node)
{
    run(a_late_node_notices);
}

/* ---- singletons --------------------------------------------------------- */

static unsigned running, runs_on;

static ht_err begin(ht_actor *self, void *)
{
    CHECK(++running == 1);
    runs_on = ht_sim_number(ht_actor_node(self));
    return HT_OK;
}

static void end(ht_actor *, const ht_exit *)
{
    running--;
}

static uint64_t await_singleton(ht_sim *sim, uint64_t above)
{
    uint64_t token;
    ht_ref ref;

    ht_sim_run(sim, 15000);
    HT_SIM_OK(sim,
              ht_whereis_global(ht_sim_node(sim, CLIENT), "one", &ref, &token));
    HT_SIM_CHECK(sim, running == 1 && token > above &&
                          ht_is_alive(ht_sim_node(sim, CLIENT), ref));
    return token;
}

static void singleton_runs_once(ht_sim *sim)
{
    static const ht_behavior behavior = {.init = begin, .terminate = end};
    const ht_actor_spec spec = {.name = "one", .behavior = &behavior};
    uint64_t token;

    for (unsigned node = 0; node < CLIENT; node++) {
        CHECK_OK(ht_singleton_start(ht_sim_node(sim, node), &spec));
    }
    token = await_singleton(sim, 0);
    sim_table_back_up();
    sim_table_cut_off(runs_on, 14000);
    token = await_singleton(sim, token);
    sim_table_restore();
    token = await_singleton(sim, token);
    sim_table_fail_over(10000);
    ht_sim_run(sim, 9000);
    HT_SIM_CHECK(sim, running == 0);
    token = await_singleton(sim, token);
    ht_sim_kill(sim, runs_on);
    (void)await_singleton(sim, token);
}

TEST(test_singletons)
{
    run(singleton_runs_once);
}

/* ---- watches ------------------------------------------------------------ */

static void note_letter(ht_actor *, const ht_kv_event *event, void *letter)
{
    if (event->kind == HT_KV_PUT) {
        *(char *)letter = *(char *)event->value.data;
    }
}

static ht_err watch(ht_actor *self, void *letter)
{
    const ht_kv_watch_spec spec = {
        .key = "key", .on_event = note_letter, .arg = letter};

    return ht_kv_watch_start(self, &spec, NULL);
}

static void watches_follow(ht_sim *sim)
{
    static char letters[3];

    CHECK_OK(ht_probe_run(ht_probe_new(sim, 0, NULL), watch, &letters[0]));
    CHECK_OK(ht_probe_run(ht_probe_new(sim, CLIENT, NULL), watch, &letters[1]));
    ht_sim_run(sim, 1000);
    sim_table_back_up();
    sim_table_fail_over(1000);
    (void)store_put(sim, 1, "key", "second");
    ht_sim_run(sim, 2000);
    assert_string_equal(letters, "ss");
    sim_table_restore();
    ht_sim_run(sim, 3000);
    assert_string_equal(letters, "ff");
}

TEST(test_watches)
{
    run(watches_follow);
}

/* ---- two databases ------------------------------------------------------ */

static void a_stray_node_yields(ht_sim *sim)
{
    ht_sim_kill(sim, 2);
    sim_table_misdirect(2);
    HT_SIM_OK(sim, ht_sim_start(sim, 2));
    ht_sim_run(sim, 1000);
    HT_SIM_CHECK(sim,
                 is_ready(sim, 0) && is_ready(sim, 1) && !is_ready(sim, 2));
    ht_sim_kill(sim, 0);
    (void)store_put(sim, CLIENT, "key", "second");
    HT_SIM_CHECK(sim, store_has(sim, 1, "key", "second"));
    ht_sim_pause(sim, 1, 3000);
    HT_SIM_CHECK(sim, ht_kv_put(ht_sim_node(sim, 2), NULL, "key", "", 0, NULL,
                                NULL) == HT_EFAILED);
    sim_table_cut_off(1, 20000);
    for (unsigned second = 0; second < 25; second++) {
        ht_sim_run(sim, 1000);
        HT_SIM_CHECK(sim, !is_ready(sim, 2));
    }
    HT_SIM_CHECK(sim, store_has(sim, 1, "key", "second"));
    ht_sim_stop(sim, 1);
    (void)store_put(sim, 2, "key", "its own");
    HT_SIM_CHECK(sim, is_ready(sim, 2));
}

TEST(test_another_store)
{
    run(a_stray_node_yields);
}

static void a_node_on_a_copy_yields(ht_sim *sim)
{
    sim_table_back_up();
    for (unsigned i = 0; i < 10; i++) {
        (void)store_put(sim, 0, "key", "not in the copy");
    }
    a_stray_node_yields(sim);
}

TEST(test_a_copy_of_the_store)
{
    run(a_node_on_a_copy_yields);
}

/* Node 2 joins with a database that is older than that of the others, or with a
 * copy whose log is longer. */
static void a_newcomer_yields(ht_sim *sim)
{
    ht_sim_run(sim, 1000);
    HT_SIM_OK(sim, ht_sim_start(sim, 2));
    for (unsigned i = 0; i < 200; i++) {
        ht_sim_run(sim, 50);
        HT_SIM_CHECK(sim, is_ready(sim, 0) && is_ready(sim, 1));
    }
    HT_SIM_CHECK(sim, !is_ready(sim, 2));
    /* The right nodes keep their precedence when they are newer than it. */
    restart(sim, 0);
    restart(sim, 1);
    HT_SIM_CHECK(sim,
                 is_ready(sim, 0) && is_ready(sim, 1) && !is_ready(sim, 2));
    ht_sim_stop(sim, 0);
    ht_sim_stop(sim, 1);
    (void)store_put(sim, 2, "key", "its own");
    restart(sim, 0);
    HT_SIM_CHECK(sim, is_ready(sim, 0) && !is_ready(sim, 2));
}

static void stop_all(ht_sim *sim)
{
    for (unsigned node = 0; node <= CLIENT; node++) {
        ht_sim_kill(sim, node);
    }
}

/* Only node 2 stays on the first database, to which it adds some entries. */
static void part_ways(ht_sim *sim, unsigned entries)
{
    stop_all(sim);
    restart(sim, 2);
    for (unsigned i = 0; i < entries; i++) {
        (void)store_put(sim, 2, "key", "longer");
    }
    ht_sim_kill(sim, 2);
    sim_table_misdirect(0);
    sim_table_misdirect(1);
}

static void the_older_store_comes_late(ht_sim *sim)
{
    part_ways(sim, 0);
    restart(sim, 0);
    restart(sim, 1);
    a_newcomer_yields(sim);
}

TEST(test_a_newcomer_with_an_older_store)
{
    run(the_older_store_comes_late);
}

/* In the longer of these logs, the snapshot is beyond the end of the other. */
static void the_longer_copy_comes_late(ht_sim *sim)
{
    static unsigned runs;

    sim_table_back_up();
    part_ways(sim, runs++ % 2 == 0 ? 5 : 200);
    restart(sim, 0);
    restart(sim, 1);
    a_newcomer_yields(sim);
}

TEST(test_a_newcomer_with_a_longer_copy)
{
    run(the_longer_copy_comes_late);
}

/* The nodes start at about the same time, and their links may be cut at first.
 * In the end exactly one database is served, by all nodes that have it. */
static void one_side_serves(ht_sim *sim)
{
    bool serves;

    if (ht_sim_random(sim, 2) == 0) {
        sim_table_back_up();
    }
    part_ways(sim, 0);
    ht_sim_partition(sim, 0, 2, ht_sim_random(sim, 2) == 0);
    ht_sim_partition(sim, 1, 2, ht_sim_random(sim, 2) == 0);
    for (unsigned i = 0, first = ht_sim_random(sim, 3); i < 3; i++) {
        HT_SIM_OK(sim, ht_sim_start(sim, (first + i) % 3));
        ht_sim_run(sim, ht_sim_random(sim, 2) * ht_sim_random(sim, 60));
    }
    ht_sim_run(sim, 2000);
    ht_sim_heal(sim);
    ht_sim_run(sim, 20000);
    serves = is_ready(sim, 2);
    for (unsigned i = 0; i < 60; i++) {
        HT_SIM_CHECK(sim, is_ready(sim, 0) != serves &&
                              is_ready(sim, 1) != serves &&
                              is_ready(sim, 2) == serves);
        ht_sim_run(sim, 100);
    }
}

TEST(test_one_side_serves)
{
    run_seeds(one_side_serves, 24);
}

/* Node 2 yields to the older store of the other nodes until its rules restrict
 * them.  They may still announce their members, but their claims do not count,
 * because such a node could stop any store with a false claim. */
static void restricted_nodes_are_no_rivals(ht_sim *sim)
{
    static const struct hti_rule rule = {
        .peer = "*@sim", .target = "join group:* scope=hardtack.kv"};
    struct hti_policy *policy;
    char why[200];

    ht_sim_kill(sim, 2);
    sim_table_misdirect(2);
    sim->sim.mode = HTI_MODE_TLS; /* Rules apply to nodes with certificates. */
    HT_SIM_OK(sim, ht_sim_start(sim, 2));
    ht_sim_run(sim, 1000);
    HT_SIM_CHECK(sim, !is_ready(sim, 2));
    CHECK_OK(hti_policy_new(&rule, 1, &policy, why, sizeof(why)));
    hti_rt_set_policy(ht_sim_node(sim, 2), policy);
    ht_sim_run(sim, 20000);
    HT_SIM_CHECK(sim, sim_ready_links(sim_node_at(sim, 2)) == CLIENT);
    HT_SIM_CHECK(sim, is_ready(sim, 2));
}

TEST(test_an_untrusted_node_cannot_make_a_store_withdraw)
{
    run(restricted_nodes_are_no_rivals);
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_store_users.c - watches, singletons and global names rest while they
 * have nothing to do, and go on after the store has failed them. */
#include <hardtack/kv.h>
#include <hardtack/metrics.h>
#include <hardtack/test.h>

#include "tests/lib/check.h"

#define CLIENT 3 /* this node and the next have no member */
#define MANY   50u

static void run(void (*test)(ht_sim *sim, void *arg))
{
    ht_sim_test(&(ht_sim_config){.nodes = CLIENT + 2, .members = CLIENT}, 4,
                test);
}

static void read_timers(const ht_sample *sample, void *count)
{
    if (strcmp(sample->name, "hardtack_timers_fired_total") == 0) {
        *(double *)count = sample->value;
    }
}

/* Whether fewer than MANY timers fire on the client in ten seconds. */
static bool rests(ht_sim *sim)
{
    double before = -1, after = -1;

    CHECK_OK(ht_metric_each(ht_sim_node(sim, CLIENT), read_timers, &before));
    ht_sim_run(sim, 10000);
    CHECK_OK(ht_metric_each(ht_sim_node(sim, CLIENT), read_timers, &after));
    return before >= 0 && after - before < MANY;
}

static ht_err ignore(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

static const char *name_of(unsigned i)
{
    static char name[16];

    snprintf(name, sizeof(name), "name-%u", i);
    return name;
}

/* ---- watches ------------------------------------------------------------ */

static void count_puts(ht_actor *, const ht_kv_event *event, void *count)
{
    *(unsigned *)count += event->kind == HT_KV_PUT;
}

static ht_err watch(ht_actor *self, void *count)
{
    const ht_kv_watch_spec spec = {
        .key = "key", .on_event = count_puts, .arg = count};

    return ht_kv_watch_start(self, &spec, NULL);
}

static void watches_rest(ht_sim *sim, void *)
{
    static unsigned puts;
    ht_probe *probe = ht_probe_new(sim, CLIENT, NULL);

    puts = 0;
    for (unsigned i = 0; i < MANY; i++) {
        CHECK_OK(ht_probe_run(probe, watch, &puts));
    }
    ht_sim_run(sim, 1000);
    HT_SIM_CHECK(sim, rests(sim));

    ht_sim_isolate(sim, CLIENT, true);
    HT_SIM_OK(sim,
              ht_kv_put(ht_sim_node(sim, 0), NULL, "key", "", 0, NULL, NULL));
    ht_sim_run(sim, 20000);
    ht_sim_heal(sim);
    ht_sim_run(sim, 3000);
    HT_SIM_CHECK(sim, puts == MANY && rests(sim));
}

TEST(test_watches)
{
    run(watches_rest);
}

/* ---- singletons --------------------------------------------------------- */

static unsigned running[CLIENT + 2];

static ht_err begin(ht_actor *self, void *)
{
    running[ht_sim_number(ht_actor_node(self))]++;
    CHECK(running[CLIENT] + running[CLIENT + 1] <= MANY);
    return HT_OK;
}

static void end(ht_actor *self, const ht_exit *)
{
    running[ht_sim_number(ht_actor_node(self))]--;
}

static void start_singletons(ht_sim *sim, unsigned node)
{
    static const ht_behavior behavior = {
        .init = begin, .handle = ignore, .terminate = end};

    for (unsigned i = 0; i < MANY; i++) {
        const ht_actor_spec spec = {.name = name_of(i), .behavior = &behavior};

        CHECK_OK(ht_singleton_start(ht_sim_node(sim, node), &spec));
    }
    ht_sim_run(sim, 2000);
}

static void holders_rest(ht_sim *sim, void *)
{
    start_singletons(sim, CLIENT);
    start_singletons(sim, CLIENT + 1);
    HT_SIM_CHECK(sim, running[CLIENT] == MANY && rests(sim));

    ht_sim_isolate(sim, CLIENT, true);
    ht_sim_run(sim, 12000);
    HT_SIM_CHECK(sim, running[CLIENT + 1] == MANY);

    /* Those that have lost their names stand by again. */
    ht_sim_heal(sim);
    ht_sim_run(sim, 10000);
    for (unsigned i = 0; i < MANY; i++) {
        CHECK_OK(ht_singleton_stop(ht_sim_node(sim, CLIENT + 1), name_of(i)));
    }
    ht_sim_run(sim, 2000);
    HT_SIM_CHECK(sim, running[CLIENT] == MANY && rests(sim));
}

TEST(test_singletons)
{
    run(holders_rest);
}

/* ---- global names ------------------------------------------------------- */

/* Their releases fail several times, and their lease outlives that. */
static void names_are_given_back(ht_sim *sim, void *)
{
    ht_node *node = ht_sim_node(sim, CLIENT);
    ht_ref ref = ht_probe_ref(ht_probe_new(sim, CLIENT, NULL));

    CHECK_OK(ht_global_start(node, &(ht_global_config){.lease_ms = 100000}));
    for (unsigned i = 0; i < MANY; i++) {
        HT_SIM_OK(sim, ht_register_global(node, name_of(i), ref, NULL));
    }
    for (unsigned i = 0; i < CLIENT; i++) {
        ht_sim_kill(sim, i);
    }
    CHECK_OK(ht_kill(node, ref));
    ht_sim_run(sim, 16000);
    ht_sim_heal(sim);
    ht_sim_run(sim, 15000);
    for (unsigned i = 0; i < MANY; i++) {
        HT_SIM_CHECK(sim, ht_whereis_global(node, name_of(i), &ref, NULL) ==
                              HT_ENOENT);
    }
}

TEST(test_names)
{
    run(names_are_given_back);
}

CHECK_MAIN(NULL, NULL)

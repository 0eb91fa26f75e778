/* SPDX-License-Identifier: Apache-2.0 */
/* test_new_store.c - all members have lost their disks, and have formed a new
 * store.  Only then do the hosts come back that know the old one. */
#include "tests/lib/check.h"

#include <hardtack/args.h>
#include <hardtack/node.h>

#include "sim/cluster.h"
#include "tests/sim/store_calls.h"

enum { MEMBERS = 3, HOST = 3, LATE_HOST = 4, NODES, SEEDS = 2 };
#define REDIAL_MS    60000
#define PROBATION_MS 120000

static bool begun; /* until then, the nodes have no member */

/* The simulation would wait for a store that it has configured itself. */
static ht_err configure(ht_config_file *file, unsigned node, void *)
{
    if (begun && node < MEMBERS) {
        CHECK_OK(ht_config_set(file, "kv", "directory", SIM_STORE_DIRECTORY));
        CHECK_OK(
            ht_config_set(file, "kv", "members", "n0@sim, n1@sim, n2@sim"));
    }
    return HT_OK;
}

static unsigned count_ready(ht_sim *sim)
{
    unsigned count = 0;
    char why[8];

    for (unsigned i = 0; i < MEMBERS; i++) {
        count += !ht_node_fault(ht_sim_node(sim, i), NULL, why, sizeof(why));
    }
    return count;
}

static bool serves(void *sim)
{
    return count_ready(sim) == MEMBERS;
}

static bool is_withdrawn(void *sim)
{
    return count_ready(sim) == 0;
}

static void restart(ht_sim *sim, unsigned node)
{
    ht_sim_kill(sim, node);
    HT_SIM_OK(sim, ht_sim_start(sim, node));
    ht_sim_run(sim, 5000);
}

/* The hosts can reach only the last member. */
static ht_sim *form_again(uint64_t seed)
{
    static const ht_part *const parts[] = {&ht_kv_part, NULL};
    const ht_sim_config config = {
        .seed = seed, .nodes = NODES, .parts = parts, .configure = configure};
    ht_sim *sim;

    begun = false;
    CHECK_OK(ht_sim_new(&config, &sim));
    begun = true;
    for (unsigned i = 0; i < MEMBERS; i++) {
        restart(sim, i);
    }
    (void)store_put(sim, HOST, "key", "old");
    (void)store_put(sim, LATE_HOST, "key", "old");
    for (unsigned i = 0; i < MEMBERS; i++) {
        sim_store_wipe(sim, i);
        ht_sim_partition(sim, i, HOST, true);
        ht_sim_partition(sim, i, LATE_HOST, true);
    }
    for (unsigned i = 0; i < MEMBERS; i++) {
        HT_SIM_OK(sim, ht_sim_start(sim, i));
    }
    HT_SIM_CHECK(sim, ht_sim_until(sim, serves, sim, REDIAL_MS));
    (void)store_put(sim, 0, "key", "new");
    ht_sim_partition(sim, MEMBERS - 1, HOST, false);
    HT_SIM_CHECK(sim, ht_sim_until(sim, is_withdrawn, sim, REDIAL_MS));
    return sim;
}

static void restart_members(ht_sim *sim)
{
    for (unsigned i = 0; i < MEMBERS; i++) {
        restart(sim, i);
    }
    ht_sim_run(sim, REDIAL_MS);
}

TEST(test_the_store_waits_while_a_witness_knows_another_store)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        ht_sim *sim = form_again(seed);

        ht_sim_run(sim, PROBATION_MS);
        HT_SIM_CHECK(sim, ht_kv_put(ht_sim_node(sim, 0), NULL, "key", "", 0,
                                    NULL, NULL) == HT_EFAILED);
        restart_members(sim);
        HT_SIM_CHECK(sim, is_withdrawn(sim));
        restart(sim, HOST);
        HT_SIM_CHECK(sim, ht_sim_until(sim, serves, sim, REDIAL_MS));
        HT_SIM_CHECK(sim, store_has(sim, 0, "key", "new"));
        /* The other host comes too late to count. */
        ht_sim_heal(sim);
        ht_sim_run(sim, REDIAL_MS);
        HT_SIM_CHECK(sim, sim_ready_links(sim_node_at(sim, LATE_HOST)) ==
                                  NODES - 1 &&
                              serves(sim));
        ht_sim_free(sim);
    }
}

static ht_err refuse(ht_actor *self, const ht_msg *, ht_call call)
{
    (void)ht_reply_error(self, call, HT_EFAILED, "no report");
    return HT_OK;
}

static void answer_with_errors(ht_sim *sim, unsigned node)
{
    static const ht_behavior refuser = {.handle = refuse};
    ht_ref ref;

    CHECK_OK(ht_spawn(ht_sim_node(sim, node),
                      &(ht_actor_spec){.behavior = &refuser}, &ref));
    CHECK_OK(ht_register(ht_sim_node(sim, node), "hardtack.raft.kv", ref));
}

TEST(test_only_the_silence_of_the_witness_keeps_the_store_waiting)
{
    ht_sim *sim = form_again(1);

    answer_with_errors(sim, HOST);
    answer_with_errors(sim, LATE_HOST);
    ht_sim_heal(sim);
    ht_sim_run(sim, PROBATION_MS);
    HT_SIM_CHECK(sim, is_withdrawn(sim));
    restart(sim, HOST);
    HT_SIM_CHECK(sim, ht_sim_until(sim, serves, sim, REDIAL_MS));
    ht_sim_free(sim);
}

static ht_err configure_apart(ht_config_file *file, unsigned node, void *)
{
    static const char *const names[MEMBERS] = {"n0@sim", "n1@sim", "n2@sim"};

    if (begun && node < MEMBERS) {
        CHECK_OK(ht_config_set(file, "kv", "directory", SIM_STORE_DIRECTORY));
        CHECK_OK(ht_config_set(file, "kv", "members", names[node]));
    }
    return HT_OK;
}

/* Each node forms its own store, and their probations end one by one. */
TEST(test_one_of_several_new_stores_goes_on)
{
    static const ht_part *const parts[] = {&ht_kv_part, NULL};

    for (uint64_t seed = 1; seed <= 4; seed++) {
        const ht_sim_config config = {.seed = seed,
                                      .nodes = MEMBERS,
                                      .parts = parts,
                                      .configure = configure_apart};
        ht_sim *sim;

        begun = false;
        CHECK_OK(ht_sim_new(&config, &sim));
        begun = true;
        for (unsigned i = 0; i < MEMBERS; i++) {
            ht_sim_isolate(sim, i, true);
            restart(sim, i);
            ht_sim_run(sim, 10000);
        }
        HT_SIM_CHECK(sim, serves(sim));
        ht_sim_heal(sim);
        for (unsigned i = 0; i < 3; i++) {
            ht_sim_run(sim, REDIAL_MS);
            HT_SIM_CHECK(sim, count_ready(sim) == 1);
        }
        ht_sim_free(sim);
    }
}

/* Bit n of `links` says whether the host n has a link to its own store. */
static ht_sim *meet_through_hosts(uint64_t seed, unsigned links)
{
    static const ht_part *const parts[] = {&ht_kv_part, NULL};
    const ht_sim_config config = {.seed = seed,
                                  .nodes = NODES,
                                  .parts = parts,
                                  .configure = configure_apart};
    ht_sim *sim;

    begun = false;
    CHECK_OK(ht_sim_new(&config, &sim));
    begun = true;
    for (unsigned i = 0; i < NODES; i++) {
        for (unsigned k = 0; k < i; k++) {
            ht_sim_partition(sim, k, i, i != HOST + k);
        }
    }
    for (unsigned i = 0; i < 2; i++) {
        restart(sim, i);
        ht_sim_run(sim, 10000);
        (void)store_put(sim, HOST + i, "key", "new");
    }
    for (unsigned i = 0; i < 2; i++) {
        ht_sim_partition(sim, i, HOST + i, (links >> i & 1) == 0);
        ht_sim_partition(sim, i, HOST + 1 - i, false);
    }
    ht_sim_run(sim, REDIAL_MS);
    return sim;
}

static bool takes_writes(ht_sim *sim, unsigned node)
{
    return ht_kv_put(ht_sim_node(sim, node), NULL, "key", "", 0, NULL, NULL) ==
           HT_OK;
}

/* Returns which of the first two nodes serves.  Only one may, at any time. */
static unsigned find_sole_server(ht_sim *sim)
{
    unsigned server = takes_writes(sim, 1);
    char why[8];

    HT_SIM_CHECK(sim, takes_writes(sim, 0) == (server == 0));
    for (unsigned ms = 0; ms < PROBATION_MS; ms += 500) {
        ht_sim_run(sim, 500);
        for (unsigned i = 0; i < 2; i++) {
            HT_SIM_CHECK(sim, ht_node_fault(ht_sim_node(sim, i), NULL, why,
                                            sizeof(why)) == (i != server));
        }
    }
    return server;
}

TEST(test_one_of_two_new_stores_goes_on_if_only_hosts_connect_them)
{
    for (unsigned seed = 1; seed <= 6; seed++) {
        ht_sim *sim = meet_through_hosts(seed, 1 + seed % 3);
        unsigned server = find_sole_server(sim);

        /* The same store goes on when the members meet. */
        ht_sim_partition(sim, 0, 1, false);
        ht_sim_run(sim, REDIAL_MS);
        HT_SIM_CHECK(sim, find_sole_server(sim) == server);
        ht_sim_free(sim);
    }
}

static ht_err create(ht_node *node)
{
    Hardtack__Empty empty = HARDTACK__EMPTY__INIT;
    ht_args args = HT_ARGS_INIT;
    ht_reply reply = {};
    ht_err err;

    ht_args_message(&args, &empty.base);
    err = ht_args_call_wait(node, ht_whereis(node, "hardtack.raft.kv"),
                            "RaftCreate", &args, 10000, &reply);
    ht_reply_fini(&reply);
    return err;
}

TEST(test_an_operator_keeps_the_new_store)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        ht_sim *sim = form_again(seed);

        HT_SIM_OK(sim, create(ht_sim_node(sim, 1)));
        ht_sim_run(sim, 5000);
        HT_SIM_CHECK(sim, serves(sim) && store_has(sim, 0, "key", "new"));
        restart_members(sim);
        HT_SIM_CHECK(sim, serves(sim));
        ht_sim_free(sim);
    }
}

TEST(test_an_operator_keeps_the_new_store_that_has_given_way)
{
    ht_sim *sim = meet_through_hosts(1, 3);
    unsigned other = 1 - find_sole_server(sim);

    HT_SIM_OK(sim, create(ht_sim_node(sim, other)));
    ht_sim_run(sim, 10000);
    HT_SIM_CHECK(sim, find_sole_server(sim) == other);
    ht_sim_free(sim);
}

CHECK_MAIN(NULL, NULL)

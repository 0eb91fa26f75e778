/* SPDX-License-Identifier: Apache-2.0 */
/* test_namesakes.c - two running nodes with one name, and a node that restarts
 * while its peers still have a link to its last run. */
#include <stdio.h>
#include <string.h>

#include "sim/sim.h"
#include "tests/lib/check.h"

enum { PEER, OTHER_PEER, OLD, NEW, NODES };
enum who_dials { NAMESAKES_DIAL, PEERS_DIAL, ALL_DIAL, WAYS };

#define SEEDS 36
/* Longer than the longest pause between two dials. */
#define SETTLE_MS 70000

static struct sim sim;
static unsigned warnings[NODES];

static ht_err configure(struct sim_node *, ht_config *ret_config)
{
    *ret_config = (ht_config){
        .resume = sim.options.seed % 4 == 3 ? HT_RESUME_NO : HT_RESUME_YES};
    return HT_OK;
}

static ht_err start(struct sim_node *)
{
    return HT_OK;
}

static void count_warning(struct sim_node *n, const char *id, const char *)
{
    warnings[n->index] += strcmp(id, "HT-NODE-NAMESAKE") == 0;
}

static void dial(unsigned from, unsigned to)
{
    const struct hti_target target = {.address = sim.nodes[to].address,
                                      .encryption = HT_ENCRYPT_NONE};

    CHECK_OK(hti_cluster_connect(sim.nodes[from].cluster, &target, false, NULL,
                                 NULL));
}

static void connect_to_peers(unsigned node, enum who_dials way)
{
    for (unsigned peer = PEER; peer <= OTHER_PEER; peer++) {
        if (way != PEERS_DIAL) {
            dial(node, peer);
        }
        if (way != NAMESAKES_DIAL) {
            dial(peer, node);
        }
    }
}

static void begin(uint64_t seed)
{
    static const struct sim_program program = {
        .configure = configure, .start = start, .log = count_warning};

    memset(warnings, 0, sizeof(warnings));
    sim_init(&sim,
             &(struct sim_options){.seed = seed, .writes_last_bytes = true});
    sim.way = SIM_APART;
    sim.latency_ms = 1 + sim_below(&sim, 20);
    sim_nodes_init(&sim, &program, NODES, 0);
    strcpy(sim.nodes[NEW].name, sim.nodes[OLD].name);
    sim.nodes[NEW].incarnation = 10;
    for (unsigned i = 0; i < NODES; i++) {
        CHECK_OK(sim_node_start(&sim.nodes[i]));
    }
}

static void end(void)
{
    sim_nodes_fini(&sim);
    assert_int_equal(sim.violations, 0);
}

static bool is_ready(unsigned node)
{
    char why[100];

    return !ht_node_fault(sim.nodes[node].node, NULL, why, sizeof(why));
}

static bool has_both_peers(void *node)
{
    return sim_ready_links(node) == 2;
}

/* The older one has links that it loses, or comes too late to get any. */
TEST(test_the_loser_warns_and_is_not_ready)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        enum who_dials way = (enum who_dials)(seed % WAYS);
        bool old_is_first = seed < SEEDS / 2;

        begin(seed);
        connect_to_peers(old_is_first ? OLD : NEW, way);
        sim_run(&sim, seed % 5 == 0 ? sim_below(&sim, 50) : 2000);
        connect_to_peers(old_is_first ? NEW : OLD, way);
        sim_run(&sim, SETTLE_MS);
        CHECK(has_both_peers(&sim.nodes[NEW]) && is_ready(NEW));
        CHECK(sim_ready_links(&sim.nodes[OLD]) == 0 && !is_ready(OLD));
        CHECK(warnings[OLD] >= 1 && warnings[OLD] <= 2 && warnings[NEW] == 0);
        CHECK(is_ready(PEER) && is_ready(OTHER_PEER));

        sim_stop(&sim, NEW);
        CHECK(sim_until(&sim, has_both_peers, &sim.nodes[OLD], SETTLE_MS));
        CHECK(is_ready(OLD));
        end();
    }
}

/* The peer that has refused it ends too, so no new link is ever made. */
TEST(test_a_loser_with_another_link_recovers)
{
    for (uint64_t seed = 0; seed < 4; seed++) {
        begin(seed);
        connect_to_peers(OLD, NAMESAKES_DIAL);
        sim_run(&sim, 2000);
        dial(NEW, PEER);
        for (unsigned i = 0; i < 30; i++) {
            sim_run(&sim, SETTLE_MS / 10);
            CHECK(sim_ready_links(&sim.nodes[OLD]) == 1 && !is_ready(OLD));
        }
        sim_stop(&sim, PEER);
        sim_stop(&sim, NEW);
        sim_run(&sim, 2 * SETTLE_MS);
        CHECK(sim_ready_links(&sim.nodes[OLD]) == 1 && is_ready(OLD));
        end();
    }
}

/* After a power failure, the peers take the old links for working ones. */
TEST(test_a_restarted_node_gets_in_at_once)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin(seed);
        connect_to_peers(OLD, seed % 3 == 0 ? ALL_DIAL : NAMESAKES_DIAL);
        sim_run(&sim, 2000 + sim_below(&sim, 2000));
        sim_node_crash(&sim.nodes[OLD], seed % 2 == 0);
        CHECK_OK(sim_node_start(&sim.nodes[OLD]));
        connect_to_peers(OLD, NAMESAKES_DIAL);
        CHECK(sim_until(&sim, has_both_peers, &sim.nodes[OLD], 500));
        sim_run(&sim, SETTLE_MS);
        CHECK(has_both_peers(&sim.nodes[OLD]) && is_ready(OLD));
        assert_int_equal(warnings[OLD], 0);
        end();
    }
}

TEST(test_a_node_that_meets_its_own_name_is_not_ready)
{
    begin(1);
    dial(OLD, OLD);
    dial(NEW, OLD);
    sim_run(&sim, 2000);
    CHECK(is_ready(OLD) && !is_ready(NEW));
    dial(NEW, PEER);
    sim_run(&sim, 2000);
    CHECK(is_ready(NEW));
    end();
}

CHECK_MAIN(NULL, NULL)

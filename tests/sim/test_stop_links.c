/* SPDX-License-Identifier: Apache-2.0 */
/* test_stop_links.c - a node stops while its link has no connection.  All times
 * are simulated. */
#include <hardtack/test.h>

#include "tests/lib/check.h"

enum { SEEDS = 4, LATENCY_MS = 20, QUICK_MS = 10 * LATENCY_MS };

/* Each node has its turn, because the one that has dialled the link would wait
 * for a different time than the other. */
static void run_for_both_nodes(void (*test)(ht_sim *sim, void *arg))
{
    for (unsigned node = 0; node < 2; node++) {
        ht_sim_test(&(ht_sim_config){.nodes = 2,
                                     .latency_ms = LATENCY_MS,
                                     .arg = &node},
                    SEEDS, test);
    }
}

static void check_quick_drain(ht_sim *sim, unsigned node)
{
    uint64_t began_ms = ht_sim_now_ms(sim);

    CHECK_OK(ht_node_drain(ht_sim_node(sim, node), 0));
    HT_SIM_CHECK(sim, ht_sim_now_ms(sim) - began_ms < QUICK_MS);
}

static void break_and_stop(ht_sim *sim, void *node)
{
    ht_sim_run(sim, 1000);
    ht_sim_cut(sim, 0, 1);
    ht_sim_run(sim, 2 * LATENCY_MS);
    check_quick_drain(sim, *(unsigned *)node);
}

TEST(test_a_stop_gives_up_a_link_that_is_broken)
{
    run_for_both_nodes(break_and_stop);
}

static void stop_and_break(ht_sim *sim, void *node)
{
    ht_sim_run(sim, 1000);
    CHECK_ERR(ht_node_drain(ht_sim_node(sim, *(unsigned *)node), LATENCY_MS),
              HT_ETIMEDOUT);
    ht_sim_cut(sim, 0, 1);
    check_quick_drain(sim, *(unsigned *)node);
}

TEST(test_a_stop_gives_up_a_link_that_breaks_meanwhile)
{
    run_for_both_nodes(stop_and_break);
}

CHECK_MAIN(NULL, NULL)

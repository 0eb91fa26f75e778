/* SPDX-License-Identifier: Apache-2.0 */
/* test_resolver.c - nodes that find each other by one name, while the answers
 * of their name servers are late, stale or missing.  They all meet, no answer
 * costs a link, and a node that is started again is found. */
#include "tests/lib/check.h"
#include "tests/sim/sim_internal.h"

static bool run_seed(uint64_t seed, bool trace)
{
    struct sim *sim = sim_new(
        &(struct sim_options){.seed = seed, .nodes = 4, .trace = trace});
    unsigned victim = sim_below(sim, sim_nodes(sim));
    bool good;

    sim->way = SIM_BY_LIST;
    sim->resolver = seed % 2 == 0 ? SIM_RESOLVER_SLOW : SIM_RESOLVER_SICK;
    sim_connect_all(sim);
    if (!sim_until_meshed(sim, 300000)) {
        sim_violation(sim, "the nodes do not meet");
    }
    /* From now on, a link that goes down without the victim is a violation. */
    sim_run(sim, 30000);
    sim_work(sim)->sick = &sim->nodes[victim];
    sim_run(sim, 60000);
    sim_crash(sim, victim);
    sim_run(sim, sim_below(sim, 30000));
    sim_restart(sim, victim);
    if (!sim_until_meshed(sim, 300000)) {
        sim_violation(sim, "%s is not found again", sim->nodes[victim].name);
    }
    good = sim_check_always(sim);
    sim_free(sim);
    return good;
}

TEST(test_nodes_meet_in_spite_of_their_name_servers)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        CHECK(run_seed(seed, false));
    }
}

int main(int argc, char **argv)
{
    return sim_has_seeds(argc) ? sim_main(argv, run_seed, NULL)
                               : check_run(NULL, NULL);
}

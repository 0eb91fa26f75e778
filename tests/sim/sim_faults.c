/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_faults.h"

#include "actor/call/call.h"
#include "sim/cluster.h"
#include "tests/lib/check.h"
#include "tests/lib/quotas.h"

static void (*counted_test)(ht_sim *sim, void *arg);
static struct sim_faults counted;

void sim_faults_add(struct sim_faults *sum, const ht_sim *sim)
{
    sum->cuts += sim->sim.cuts;
    for (unsigned i = 0; i < sim->config.nodes; i++) {
        sum->restarts += (unsigned)sim->sim.nodes[i].incarnation - 1;
    }
}

static void run_and_count(ht_sim *sim, void *arg)
{
    counted_test(sim, arg);
    sim_faults_add(&counted, sim);
}

void sim_test_faults(const ht_sim_config *config,
                     unsigned seeds,
                     void (*test)(ht_sim *sim, void *arg))
{
    counted_test = test;
    counted = (struct sim_faults){};
    ht_sim_test(config, seeds, run_and_count);
    CHECK_OVER_SEEDS(counted.cuts > 0);
    CHECK_OVER_SEEDS(counted.restarts > 0);
}

bool sim_is_replay(void)
{
    return sim_replayed() != 0;
}

void sim_check_no_calls(ht_sim *sim)
{
    for (unsigned i = 0; i < sim->config.nodes; i++) {
        ht_node *node = ht_sim_node(sim, i);

        HT_SIM_CHECK(sim, hti_flights_pending(node) == 0);
        HT_SIM_CHECK(sim, hti_rt_is_idle(node));
        HT_SIM_CHECK(sim, quotas_are_at_rest(node));
    }
}

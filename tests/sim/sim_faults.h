/* SPDX-License-Identifier: Apache-2.0 */
/* sim_faults.h - checks for tests whose faults the seed chooses.  Such a test
 * proves little if its few seeds happen to choose no cut, or no restart. */
#ifndef TESTS_SIM_SIM_FAULTS_H
#define TESTS_SIM_SIM_FAULTS_H

#include <hardtack/test.h>

struct sim_faults {
    unsigned cuts, restarts;
};

/* Adds the faults that have happened in the simulation. */
void sim_faults_add(struct sim_faults *sum, const ht_sim *sim);
/* Runs ht_sim_test(), and fails unless both faults have happened. */
void sim_test_faults(const ht_sim_config *config,
                     unsigned seeds,
                     void (*test)(ht_sim *sim, void *arg));

/* This checks a sum over all seeds, which the replay of one need not reach. */
#define CHECK_OVER_SEEDS(condition) CHECK(sim_is_replay() || (condition))
bool sim_is_replay(void);

/* Fails if a node has a call or a stream left, or memory charged for one. */
void sim_check_no_calls(ht_sim *sim);

#endif /* TESTS_SIM_SIM_FAULTS_H */

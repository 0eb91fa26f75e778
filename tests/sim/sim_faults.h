/* SPDX-License-Identifier: Apache-2.0 */
/* sim_faults.h - checks that a randomized test really met some faults.  Such a
 * test proves little if its few seeds happen to cause no cut or no restart. */
#ifndef TESTS_SIM_SIM_FAULTS_H
#define TESTS_SIM_SIM_FAULTS_H

#include <hardtack/test.h>

struct sim_faults {
    unsigned cuts, restarts;
};

/* Adds the simulation's cuts and restarts to `sum`. */
void sim_faults_add(struct sim_faults *sum, const ht_sim *sim);
/* Runs ht_sim_test(), and fails unless the seeds caused at least one cut and
 * one restart between them. */
void sim_test_faults(const ht_sim_config *config,
                     unsigned seeds,
                     void (*test)(ht_sim *sim, void *arg));

/* Checks a condition on the totals of all seeds.  The check is skipped when a
 * single seed is replayed. */
#define CHECK_OVER_SEEDS(condition) CHECK(sim_is_replay() || (condition))
bool sim_is_replay(void);

/* Fails if a node has a call or a stream left, or memory charged for one. */
void sim_check_no_calls(ht_sim *sim);

#endif /* TESTS_SIM_SIM_FAULTS_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* test_raft.c - runs Raft groups on simulated drives, without nodes, under
 * seeded faults.  The members must survive even duplicated, reordered and
 * forged messages, which a real link never delivers.
 *
 * For its arguments, see sim_main().
 */
#include "tests/lib/check.h"

#include "addons/store/raft/budget.h"
#include "tests/sim/raft_sim.h"
#include "tests/sim/sim.h"

#define FAULTS_MS 20000

/* No new snapshot comes to the rescue of a transfer that is stuck. */
static void make_snapshots_rare(struct hts_core_config *config)
{
    config->snapshot_after_entries = HTI_SNAPSHOT_AFTER_ENTRIES;
    config->log_bytes_max = 0;
}

static bool run_seed(uint64_t seed, bool trace, uint64_t *ret_signature)
{
    struct rsim_options options = {
        .seed = seed,
        .trace = trace,
        .configure = seed % 3 == 0 ? make_snapshots_rare : NULL};
    struct rsim *sim = rsim_new(&options);
    bool good = rsim_run(sim, FAULTS_MS);

    if (ret_signature != NULL) {
        *ret_signature = rsim_signature(sim);
    }
    rsim_free(sim);
    return good;
}

TEST(test_seeds)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        CHECK(run_seed(seed, false, NULL));
    }
    /* The only voter dies while it promotes a second one. */
    CHECK(run_seed(1291, false, NULL));
}

TEST(test_hung_disk)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct rsim_options options = {.seed = seed};
        struct rsim *sim = rsim_new(&options);

        CHECK(rsim_survives_hung_disk(sim));
        rsim_free(sim);
    }
}

/* The calls to entities have time for two election timeouts. */
TEST(test_silent_leader)
{
    double sum = 0;

    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct rsim *sim =
            rsim_new(&(struct rsim_options){.seed = seed, .members = 3});
        double timeouts = rsim_time_to_replace_leader(sim);

        CHECK(timeouts > 0.8 && timeouts < 2);
        sum += timeouts;
        rsim_free(sim);
    }
    CHECK(sum / 20 < 1.25);
}

/* The same seed must give the same run, or a failure could not be replayed. */
TEST(test_same_seed_same_run)
{
    uint64_t first = 0;
    uint64_t second = 0;

    CHECK(run_seed(7, false, &first));
    CHECK(run_seed(7, false, &second));
    CHECK(first == second);
    CHECK(run_seed(8, false, &second));
    CHECK(first != second);
}

static bool run_one(uint64_t seed, bool trace)
{
    return run_seed(seed, trace, NULL);
}

int main(int argc, char **argv)
{
    if (sim_has_seeds(argc)) {
        return sim_main(argv, run_one, NULL);
    }
    return check_run(NULL, NULL);
}

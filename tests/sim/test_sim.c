/* SPDX-License-Identifier: Apache-2.0 */
/* test_sim.c - clusters under faults, from seeds.
 *
 *   test_sim                   what `make test` runs: some seeds, and that the
 *                              same seed gives the same run
 *   test_sim FROM COUNT        that many seeds; prints `N passed, N failed`
 *   test_sim --trace SEED      one, with every event
 * --cuts SEED is like --trace, with cuts only.
 */
#include "tests/lib/check.h"

#include "tests/sim/sim.h"

/* One run: connect, live with faults, repair, settle. */
static bool run_seed(uint64_t seed, bool trace, uint64_t *ret_signature)
{
    struct sim_options options = {.seed = seed, .trace = trace};
    struct sim *sim = sim_new(&options);
    uint64_t chance = seed * 0x9e3779b97f4a7c15u + 1;
    unsigned rounds = 20 + (unsigned)(chance >> 59);
    bool good;

    sim->resolver = SIM_RESOLVER_SICK;
    sim_connect_all(sim);
    for (unsigned i = 0; i < rounds; i++) {
        unsigned a;
        unsigned b;
        chance = chance * 6364136223846793005u + 1442695040888963407u;
        a = (unsigned)(chance >> 40) % sim_nodes(sim);
        b = (unsigned)(chance >> 50) % sim_nodes(sim);
        switch ((chance >> 33) % 14) {
        case 0:
            sim_cut(sim);
            break;
        case 1:
            sim_silence(sim);
            break;
        case 2:
            sim_crash(sim, a);
            break;
        case 3:
            sim_restart(sim, a);
            break;
        case 4:
            if (a != b) {
                sim_partition(sim, a, b, (chance >> 20) % 2 == 0);
            }
            break;
        case 5:
            sim_drain(sim, a);
            break;
        case 6:
            sim_stop(sim, a);
            break;
        case 7:
        case 8:
            sim_client(sim);
            break;
        case 9:
        case 10:
            sim_freeze(sim, a, 100 + (chance >> 22) % 12000);
            break;
        default:
            break;
        }
        for (unsigned j = 0; j < 10; j++) {
            sim_act(sim);
            sim_run(sim, (chance >> 25) % 300);
        }
    }
    sim->resolver = SIM_RESOLVER_GOOD;
    sim_heal(sim);
    sim_run(sim, 60000);
    good = sim_check_settled(sim) && sim_check_leaving(sim);
    if (ret_signature != NULL) {
        *ret_signature = sim_signature(sim);
    }
    sim_free(sim);
    if (!good) {
        printf("to replay: test_sim --trace %llu\n", (unsigned long long)seed);
    }
    return good;
}

/* No fault but cuts, of connections and of handshakes. */
static bool run_cuts(uint64_t seed, bool trace)
{
    struct sim_options options = {.seed = seed,
                                  .nodes = 3 + (unsigned)(seed / 3 % 6),
                                  .trace = trace,
                                  .only_cuts = true};
    struct sim *sim = sim_new(&options);
    bool good;

    sim_connect_all(sim);
    (void)sim_until_meshed(sim, 60000);
    sim_run(sim, 5000);
    for (unsigned i = 0; i < 100; i++) {
        for (unsigned j = 0; j < 10; j++) {
            sim_act(sim);
            sim_run(sim, (seed + i * j) % 60);
        }
        /* Not so many in a row that a link has none for its whole grace. */
        if (i % 3 != 2) {
            sim_cut(sim);
        }
    }
    sim_run(sim, 30000);
    good = sim_check_settled(sim);
    sim_free(sim);
    if (!good) {
        printf("to replay: test_sim --cuts %llu\n", (unsigned long long)seed);
    }
    return good;
}

TEST(test_nobody_notices_cuts)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        CHECK(run_cuts(seed, false));
    }
}

TEST(test_seeds)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        CHECK(run_seed(seed, false, NULL));
    }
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
    return run_seed(seed, trace, NULL) &&
           (seed % 10 != 0 || run_cuts(seed, trace));
}

int main(int argc, char **argv)
{
    if (argc == 3 && strcmp(argv[1], "--cuts") == 0) {
        return run_cuts(strtoull(argv[2], NULL, 10), true) ? 0 : 1;
    }
    if (sim_has_seeds(argc)) {
        return sim_main(argv, run_one, NULL);
    }
    return check_run(NULL, NULL);
}

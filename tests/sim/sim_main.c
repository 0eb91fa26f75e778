/* SPDX-License-Identifier: Apache-2.0 */
/* sim_main.c - the command line of the programs that run seeds. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "sim/cluster.h"
#include "tests/sim/sim.h"

bool sim_has_seeds(int argc)
{
    return argc == 3 || sim_replayed() != 0;
}

static uint64_t
count_failed(uint64_t from, uint64_t count, bool (*run)(uint64_t, bool))
{
    uint64_t failed = 0;

    for (uint64_t seed = from; seed < from + count; seed++) {
        if (!run(seed, false)) {
            failed++;
            printf("not ok seed %" PRIu64 "\n", seed);
            fflush(stdout);
        }
    }
    return failed;
}

int sim_main(char **argv,
             bool (*run)(uint64_t seed, bool trace),
             void (*sum_up)(void))
{
    uint64_t number, failed;

    if (sim_replayed() != 0) {
        return !run(sim_replayed(), true);
    }
    number = strtoull(argv[2], NULL, 10);
    if (strcmp(argv[1], "--trace") == 0) {
        return !run(number, true);
    }
    failed = count_failed(strtoull(argv[1], NULL, 10), number, run);
    if (sum_up != NULL) {
        sum_up();
    }
    printf("%" PRIu64 " passed, %" PRIu64 " failed\n", number - failed, failed);
    return failed != 0;
}

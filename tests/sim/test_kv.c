/* SPDX-License-Identifier: Apache-2.0 */
/* test_kv.c - runs the store on simulated Raft groups, without nodes, under
 * seeded faults, and checks that its histories are linearizable.
 *
 * For its arguments, see sim_main().
 */
#include "tests/lib/check.h"

#include "tests/sim/kv_app.h"
#include "tests/sim/kv_linear.h"
#include "tests/sim/sim.h"

#define FAULTS_MS 20000

static struct {
    uint64_t answered, again, locked;
} total;

static bool run_seed(uint64_t seed, bool trace)
{
    struct kv_app *app = kv_app_new();
    struct rsim_options options = {
        .seed = seed, .trace = trace, .app = &kv_sim_app, .app_arg = app};
    struct rsim *sim = rsim_new(&options);
    uint64_t answered, again, locked;
    bool good;

    kv_app_begin(app, sim);
    good = rsim_run(sim, FAULTS_MS);
    rsim_free(sim);
    kv_app_counts(app, &answered, &again, &locked);
    total.answered += answered;
    total.again += again;
    total.locked += locked;
    kv_app_free(app);
    return good;
}

TEST(test_seeds)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        CHECK(run_seed(seed, false));
    }
    print_message("%llu answered, %llu sent again, %llu locked\n",
                  (unsigned long long)total.answered,
                  (unsigned long long)total.again,
                  (unsigned long long)total.locked);
    CHECK(total.again > 0);
}

/* ---- the checker itself ------------------------------------------------- */

#define OP(kind_, value_, expected_, result_, begin_, end_)                    \
    {.kind = LINEAR_##kind_,                                                   \
     .value = (value_),                                                        \
     .expected = (expected_),                                                  \
     .result = (result_),                                                      \
     .begin = (begin_),                                                        \
     .end = (end_)}

TEST(test_the_checker_accepts)
{
    /* A read beside a write sees it or not; a write without an answer comes
     * late. */
    struct linear_op ops[] = {
        OP(READ, 0, 0, 0, 1, 2),           OP(WRITE, 1, 0, 0, 3, 8),
        OP(READ, 0, 0, 0, 4, 5),           OP(READ, 0, 0, 1, 6, 7),
        OP(WRITE, 2, 0, 0, 9, UINT64_MAX), OP(READ, 0, 0, 1, 10, 11),
        OP(READ, 0, 0, 2, 12, 13),         OP(SWAP, 3, 2, 1, 14, 15),
        OP(SWAP, 4, 2, 0, 16, 17),         OP(DEL, 0, 0, 1, 18, 19),
        OP(DEL, 0, 0, 0, 20, 21),
    };

    CHECK(linear_check(ops, sizeof(ops) / sizeof(ops[0])));
}

TEST(test_the_checker_refuses)
{
    struct linear_op stale[] = {OP(WRITE, 1, 0, 0, 1, 2),
                                OP(READ, 0, 0, 0, 3, 4)};
    struct linear_op back[] = {OP(WRITE, 1, 0, 0, 1, 6),
                               OP(READ, 0, 0, 1, 2, 3),
                               OP(READ, 0, 0, 0, 4, 5)};
    struct linear_op lost[] = {OP(WRITE, 1, 0, 0, 1, 2),
                               OP(WRITE, 2, 0, 0, 3, 4),
                               OP(READ, 0, 0, 1, 5, 6)};
    struct linear_op twice[] = {OP(WRITE, 1, 0, 0, 1, 2),
                                OP(SWAP, 2, 1, 1, 3, 10),
                                OP(SWAP, 3, 1, 1, 4, 11)};
    struct linear_op never[] = {OP(READ, 0, 0, 9, 1, 2)};

    CHECK(!linear_check(stale, 2));
    CHECK(!linear_check(back, 3));
    CHECK(!linear_check(lost, 3));
    CHECK(!linear_check(twice, 3));
    CHECK(!linear_check(never, 1));
}

static void sum_up(void)
{
    printf("%llu answered, %llu sent again, %llu locked\n",
           (unsigned long long)total.answered, (unsigned long long)total.again,
           (unsigned long long)total.locked);
}

int main(int argc, char **argv)
{
    if (sim_has_seeds(argc)) {
        return sim_main(argv, run_seed, sum_up);
    }
    return check_run(NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* test_primes - the plugin on a simulated cluster; see docs/testing.md. */
#include <hardtack/test.h>

#include "primes_plugin.c" /* NOLINT(bugprone-suspicious-include) */

#define BELOW  10000
#define PRIMES 1229
#define SUM    5736396

struct reading {
    ht_sim *sim;
    Primes__Range rest;
    uint64_t count, sum;
};

static void on_prime(const Primes__Number *prime, void *arg)
{
    struct reading *r = arg;

    if (prime == NULL)
        return;
    HT_SIM_CHECK(r->sim, prime->value >= r->rest.from);
    r->rest.from = (uint32_t)prime->value + 1;
    r->sum += prime->value;
    if (++r->count % 100 == 0)
        ht_sim_fault(r->sim, HT_FAULT_ANY);
}

/* A stream that breaks is asked for again, from where it was. */
static void list_with_faults(ht_sim *sim, ht_stub *stub, Primes__Range range)
{
    struct reading r = {.sim = sim, .rest = range};

    for (unsigned i = 0; i == 0 || ht_stub_error(NULL) != HT_ECLOSED; i++) {
        HT_SIM_CHECK(sim, i < 50);
        primes__primes__list(ht_stub_stream(stub, NULL), &r.rest, on_prime, &r);
    }
    HT_SIM_CHECK(sim, r.count == PRIMES && r.sum == SUM);
}

static void count_thrice(ht_sim *sim, ht_stub *stub, Primes__Range range)
{
    for (unsigned i = 0; i < 3; i++) {
        uint64_t count = 0;

        primes__primes__count(ht_stub_service(stub), &range, add_up, &count);
        HT_SIM_CHECK(sim, count == PRIMES);
    }
}

static void test(ht_sim *sim, void *arg)
{
    Hardtack__Empty empty = HARDTACK__EMPTY__INIT;
    Primes__Range range = PRIMES__RANGE__INIT;
    uint64_t tested = 0;
    ht_stub *stub;

    (void)arg;
    range.below = BELOW;
    ht_sim_run(sim, 1000);
    HT_SIM_OK(sim, ht_stub_new_name(ht_sim_node(sim, 2), NULL, "primes",
                                    &primes__primes__descriptor, &stub));
    ht_stub_set_timeout(stub, HT_INFINITE);
    count_thrice(sim, stub, range);
    ht_sim_power_off(sim, 0);
    primes__primes__tested(ht_stub_service(stub), &empty, add_up, &tested);
    HT_SIM_CHECK(sim, tested == UINT64_C(2) * BELOW);
    count_thrice(sim, stub, range);
    for (unsigned i = 0; i < 3; i++)
        list_with_faults(sim, stub, range);
    ht_stub_free(stub);
}

static ht_err start(ht_node *node, void *arg)
{
    return primes_start(node, arg);
}

int main(void)
{
    ht_sim_test(&(ht_sim_config){.nodes = 3, .spared = 1, .start = start}, 3,
                test);
    return 0;
}

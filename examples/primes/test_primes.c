/* SPDX-License-Identifier: Apache-2.0 */
/* test_primes - the plugin and its client on a simulated cluster; see
 * docs/testing.md. */
#include <hardtack/test.h>

#include "primes_plugin.c" /* NOLINT(bugprone-suspicious-include) */

#define main list_main
int main(int argc, char **argv);
#include "list.c" /* NOLINT(bugprone-suspicious-include) */
#undef main

#define CLIENT 2
#define BELOW  10000
#define PRIMES 1229
#define SUM    5736396

/* ---- Count and Tested --------------------------------------------------- */

static void keep_count(const Primes__Number *count, void *ret_count)
{
    *(uint64_t *)ret_count = count != NULL ? count->value : 0;
}

static void count_thrice(ht_sim *sim, ht_stub *stub)
{
    Primes__Range range = PRIMES__RANGE__INIT;
    uint64_t count;

    range.below = BELOW;
    for (unsigned i = 0; i < 3; i++) {
        primes__primes__count(ht_stub_service(stub), &range, keep_count,
                              &count);
        HT_SIM_CHECK(sim, count == PRIMES);
    }
}

static void keep_total(const Primes__Total *total, void *ret_sum)
{
    struct sum *sum = ret_sum;

    if (total != NULL) {
        sum->tested = total->value;
        snprintf(sum->missing, sizeof(sum->missing), "%s", total->missing);
    }
}

static struct sum ask_total(ht_stub *stub)
{
    Hardtack__Empty empty = HARDTACK__EMPTY__INIT;
    struct sum sum = {.missing = "no answer"};

    primes__primes__tested(ht_stub_service(stub), &empty, keep_total, &sum);
    return sum;
}

static void test_counts(ht_sim *sim, void *arg)
{
    struct sum sum;
    ht_stub *stub;

    (void)arg;
    ht_sim_run(sim, 1000);
    HT_SIM_OK(sim, ht_stub_new_name(ht_sim_node(sim, CLIENT), NULL, "primes",
                                    &primes__primes__descriptor, &stub));
    ht_stub_set_timeout(stub, HT_INFINITE);
    count_thrice(sim, stub);
    sum = ask_total(stub); /* one worker has counted, and only once */
    HT_SIM_CHECK(sim, sum.tested == BELOW && sum.missing[0] == '\0');
    ht_sim_power_off(sim, 0);
    HT_SIM_CHECK(sim, strcmp(ask_total(stub).missing, "n0@sim") == 0);
    ht_sim_power_off(sim, 1);
    count_thrice(sim, stub);
    ht_stub_free(stub);
}

/* ---- List --------------------------------------------------------------- */

struct reading {
    ht_sim *sim;
    uint64_t last, count, sum;
};

/* Each seed has a cut, and a restart of whichever other node is writing. */
static void disturb(ht_sim *sim, uint64_t count)
{
    for (unsigned node = 0; node < CLIENT; node++) {
        if (count == 100)
            ht_sim_cut(sim, CLIENT, node);
        if (count == 300) {
            ht_sim_kill(sim, node);
            HT_SIM_OK(sim, ht_sim_start(sim, node));
        }
    }
    if (count > 300 && count % 100 == 0)
        ht_sim_fault(sim, HT_FAULT_ANY);
}

static ssize_t read_line(void *arg, const char *line, size_t len)
{
    uint64_t prime = strtoull(line, NULL, 10);
    struct reading *r = arg;

    HT_SIM_CHECK(r->sim, prime > r->last);
    r->last = prime;
    r->sum += prime;
    disturb(r->sim, ++r->count);
    return (ssize_t)len;
}

/* The workers take turns, so three lists come from three nodes. */
static void test_lists(ht_sim *sim, void *arg)
{
    (void)arg;
    for (unsigned i = 0; i < 3; i++) {
        struct reading r = {.sim = sim};
        FILE *out =
            fopencookie(&r, "w", (cookie_io_functions_t){.write = read_line});

        setlinebuf(out);
        ht_sim_heal(sim);
        HT_SIM_OK(sim, list(ht_sim_node(sim, CLIENT), BELOW, out));
        fclose(out);
        HT_SIM_CHECK(sim, r.count == PRIMES && r.sum == SUM);
    }
}

static ht_err start(ht_node *node, void *arg)
{
    return primes_start(node, arg);
}

int main(void)
{
    const ht_sim_config config = {.nodes = 3, .spared = 1, .start = start};

    ht_sim_test(&config, 2, test_counts);
    ht_sim_test(&config, 3, test_lists);
    return 0;
}

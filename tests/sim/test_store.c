/* SPDX-License-Identifier: Apache-2.0 */
/* test_store.c - the whole store on simulated nodes: fronts, members, links and
 * disks.  Clients on all nodes read and write under faults, and what they have
 * seen must be linearizable.  In a third of the seeds, the log is a table of a
 * database.  In half of the others, the store has the setting `members`.  For
 * its arguments, see sim_main(). */
#include "tests/lib/check.h"

#include <hardtack/kv.h>

#include "tests/sim/kv_linear.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_faults.h"
#include "tests/sim/sim_table.h"

#define NODES   4
#define MEMBERS 3
#define KEYS    8
#define FAULTS  10

static struct run {
    struct linear_op ops[KEYS][LINEAR_OPS_MAX];
    size_t count[KEYS];
    uint64_t moment;
    bool over, on_table;
} run;
static uint64_t answered, unanswered, signature;

static ht_err perform(ht_node *node, const char *key, struct linear_op *op)
{
    ht_kv_value value = {};
    ht_err err;

    if (op->kind == LINEAR_WRITE) {
        return ht_kv_put(node, NULL, key, &op->value, 8, NULL, NULL);
    }
    if (op->kind == LINEAR_DEL) {
        err = ht_kv_del(node, NULL, key);
        op->result = err == HT_OK;
    } else if ((err = ht_kv_get(node, NULL, key, false, &value)) == HT_OK) {
        memcpy(&op->result, value.data, 8);
        ht_kv_value_fini(&value);
    }
    return err == HT_ENOENT ? HT_OK : err;
}

static ht_err operate(ht_node *node, unsigned key, enum linear_kind kind)
{
    struct linear_op *op = &run.ops[key][run.count[key]++];
    ht_err err;

    run.moment++;
    *op = (struct linear_op){.kind = kind,
                             .value = run.moment,
                             .begin = run.moment,
                             .end = UINT64_MAX};
    err = perform(node, (char[]){(char)('a' + key), 0}, op);
    op->end = err == HT_OK ? ++run.moment : UINT64_MAX;
    ++*(err == HT_OK ? &answered : &unanswered);
    ht_sim_note(ht_sim_of(node), "op %u of kind %d on key %u: %s %u",
                (unsigned)op->begin, (int)kind, key, ht_errname(err),
                (unsigned)op->result);
    return err;
}

static ht_err client(ht_actor *self, void *sim)
{
    static const enum linear_kind kinds[] = {
        LINEAR_READ, LINEAR_READ, LINEAR_WRITE, LINEAR_WRITE, LINEAR_DEL};

    while (ht_sleep(self, ht_sim_random(sim, 300)) == HT_OK && !run.over) {
        unsigned key = ht_sim_random(sim, KEYS);

        if (run.count[key] < LINEAR_OPS_MAX - 1) {
            (void)operate(ht_actor_node(self), key,
                          kinds[ht_sim_random(sim, 5)]);
        }
    }
    return HT_OK;
}

static ht_err start(ht_node *node, void *)
{
    static const ht_behavior behavior = {.init = client};
    const ht_actor_spec spec = {
        .behavior = &behavior, .arg = ht_sim_of(node), .waits = true};

    return ht_spawn(node, &spec, NULL);
}

/* A member that was away needs a snapshot. */
static ht_err configure(ht_config_file *file, unsigned node, void *)
{
    if (node < MEMBERS) {
        CHECK_OK(ht_config_set(file, "kv", "snapshot_entries", "30"));
        CHECK_OK(ht_config_set(file, "kv", "trailing_entries", "5"));
    }
    return HT_OK;
}

/* With every other seed, the last node has a link to only one member, which
 * relays its requests. */
static void suffer(ht_sim *sim, uint64_t seed)
{
    for (unsigned i = 0; i < FAULTS; i++) {
        for (unsigned k = 1; seed % 2 == 0 && k < MEMBERS; k++) {
            ht_sim_partition(sim, MEMBERS, (unsigned)((seed + k) % MEMBERS),
                             true);
        }
        ht_sim_run(sim, ht_sim_random(sim, 3000));
        ht_sim_fault(sim, HT_FAULT_ANY);
        if (run.on_table) {
            sim_table_fault();
        }
    }
    for (unsigned i = ht_sim_random(sim, 2) * NODES; i < NODES; i++) {
        ht_sim_power_off(sim, i);
    }
    run.over = true;
    if (run.on_table) {
        sim_table_heal();
    }
    ht_sim_heal(sim);
    ht_sim_run(sim, 6000);
}

static struct sim_faults faults;

static bool run_seed(uint64_t seed, bool trace)
{
    const ht_sim_config config = {.seed = seed,
                                  .nodes = NODES,
                                  .members = MEMBERS,
                                  .self_forming = seed % 4 >= 2,
                                  .configure = configure,
                                  .start = start,
                                  .trace = trace};
    ht_sim *sim;

    run = (struct run){.on_table = seed % 3 == 0};
    if (run.on_table) {
        sim = sim_table_new(config);
        sim_table_set_mishaps(30);
    } else {
        CHECK_OK(ht_sim_new(&config, &sim));
    }
    suffer(sim, seed);
    for (unsigned key = 0; key < KEYS; key++) {
        HT_SIM_OK(sim,
                  operate(ht_sim_node(sim, key % NODES), key, LINEAR_READ));
        HT_SIM_CHECK(sim, linear_check(run.ops[key], run.count[key]));
    }
    signature = ht_sim_signature(sim);
    sim_faults_add(&faults, sim);
    (run.on_table ? sim_table_free : ht_sim_free)(sim);
    return true;
}

TEST(test_seeds)
{
    uint64_t before, seed = 0;

    /* Which faults a seed has changes with the code. */
    while (seed < 4 ||
           (seed < 40 &&
            (faults.cuts == 0 || faults.restarts == 0 || unanswered == 0))) {
        CHECK(run_seed(++seed, false));
    }
    CHECK(answered > unanswered && unanswered > 0);
    CHECK(faults.cuts > 0 && faults.restarts > 0);
    before = signature;
    CHECK(run_seed(seed, false) && signature == before);
}

TEST(test_seeds_on_a_table)
{
    const struct sim_table_totals *sum = &sim_table_totals;

    for (uint64_t seed = 6; seed < 12 || (seed < 600 && sum->trimmed == 0);
         seed += 3) {
        CHECK(run_seed(seed, false));
    }
    CHECK(sum->lost_replies > 0 && sum->late_statements > 0 &&
          sum->trimmed > 0 && sum->gone_back == 0);
}

int main(int argc, char **argv)
{
    return sim_has_seeds(argc) ? sim_main(argv, run_seed, NULL)
                               : check_run(NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* age.c - runs one row on a simulated cluster.  See age.h. */
#include "tests/age/age.h"

#include <hardtack/kv.h>
#include <hardtack/metrics.h>
#include <sys/param.h>

#define HALF_DAY_MS 43200000
#define SETTLE_MS   120000

struct size {
    int64_t heap, stored;
};

static const struct age_row *row;

const char *age_new_name(void)
{
    static unsigned count;
    static char name[24];

    snprintf(name, sizeof(name), "thing-%07u", ++count);
    return name;
}

int64_t age_noise_bytes(unsigned count)
{
    return 4 * (int64_t)count;
}

static void add_sample(const ht_sample *sample, void *arg)
{
    ht_sample *sum = arg;

    if (strcmp(sample->name, sum->name) == 0) {
        sum->value += sample->value;
    }
}

int64_t age_metric(ht_node *node, const char *name)
{
    ht_sample sum = {.name = name};

    CHECK_OK(ht_metric_each(node, add_sample, &sum));
    return (int64_t)sum.value;
}

void age_fill_link(ht_node *a, ht_node *b)
{
    static const char filler[1000];

    for (int i = 0; i < 200; i++) {
        (void)!ht_cast_name(a, ht_node_name(b), "nobody", "Fill", filler,
                            sizeof(filler));
        (void)!ht_cast_name(b, ht_node_name(a), "nobody", "Fill", filler,
                            sizeof(filler));
    }
}

static ht_err configure(ht_config_file *file, unsigned node, void *arg)
{
    /* Links must survive the month, or closing them would free any memory that
     * they had leaked. */
    CHECK_OK(ht_config_set(file, "limits", "silence", "86400s"));
    if (node < row->cluster.members) {
        CHECK_OK(ht_config_set(file, "kv", "history", "16"));
        CHECK_OK(ht_config_set(file, "kv", "segment_bytes", "64KiB"));
        CHECK_OK(ht_config_set(file, "kv", "snapshot_entries", "16"));
        CHECK_OK(ht_config_set(file, "kv", "trailing_entries", "2"));
    }
    return row->cluster.configure != NULL
               ? row->cluster.configure(file, node, arg)
               : HT_OK;
}

/* Pushes the row's entries out of the store's history and log.  The swap is
 * meant to fail: its only purpose is to fill a log file. */
static void turn_log_over(ht_node *node, int step)
{
    static const char filler[64 * 1024];

    if (step < 20) {
        CHECK_OK(ht_kv_put(node, NULL, "filler", "", 0, NULL, NULL));
    }
    CHECK_ERR(
        ht_kv_swap(node, NULL, "filler", 0, filler, sizeof(filler), NULL, NULL),
        HT_EEXIST);
}

/* Measures memory use.  Heartbeats and snapshots make the heap fluctuate, so
 * take the minimum of many samples. */
static struct size measure(ht_sim *sim)
{
    ht_node *node = ht_sim_node(sim, 0);
    int64_t least = INT64_MAX;

    for (int i = 0; i < 120; i++) {
        if (row->cluster.members > 0) {
            turn_log_over(node, i);
        }
        ht_sim_run(sim, 370);
        if (i >= 56) {
            least = MIN(least, age_heap_bytes());
        }
    }
    return (struct size){least, age_metric(node, "hardtack_store_bytes")};
}

static struct size
run_round(ht_sim *sim, unsigned nodes, unsigned count, age_body *body)
{
    for (unsigned i = 0; i < count; i++) {
        body(sim, age_new_name());
    }
    for (int half_days = 0; half_days < 60; half_days++) {
        ht_sim_run(sim, 2000);
        for (unsigned i = 0; i < nodes; i++) {
            ht_sim_pause(sim, i, HALF_DAY_MS);
        }
        ht_sim_run(sim, HALF_DAY_MS);
    }
    ht_sim_run(sim, SETTLE_MS);
    body(sim, age_new_name());
    for (unsigned i = 1; i < nodes; i++) {
        age_fill_link(ht_sim_node(sim, 0), ht_sim_node(sim, i));
    }
    return measure(sim);
}

void age_check(const struct age_row *checked, age_body *body)
{
    ht_sim_config config = checked->cluster;
    int64_t empty = age_heap_bytes();
    struct size first, second;
    ht_sim *sim;

    row = checked;
    config.nodes = config.nodes != 0 ? config.nodes : 2;
    config.latency_ms = 1;
    config.configure = configure;
    if (ht_sim_new(&config, &sim) != HT_OK) {
        fail_msg("%s", ht_start_error());
    }
    if (row->begin != NULL) {
        row->begin(sim);
    }
    /* Warm up with an empty round, so that the buffers that measure() uses
     * reach their full size. */
    (void)run_round(sim, config.nodes, 0, body);
    first = run_round(sim, config.nodes, row->count, body);
    second = run_round(sim, config.nodes, row->count, body);
    if (row->end != NULL) {
        row->end(sim);
    }
    ht_sim_free(sim);
    print_message("%u more things add %lld bytes in use, and %lld stored\n",
                  row->count, (long long)(second.heap - first.heap),
                  (long long)(second.stored - first.stored));
    CHECK(first.heap > empty);
    CHECK(second.heap - first.heap < age_noise_bytes(row->count));
    CHECK(second.stored - first.stored < row->count);
}

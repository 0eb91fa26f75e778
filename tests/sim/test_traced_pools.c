/* SPDX-License-Identifier: Apache-2.0 */
/* test_traced_pools.c - jobs go by retries and forwards to pools of workers
 * that wait, use the store and sometimes fail, while nodes are cut off and
 * restarted. Each job is answered once, and each of its steps is in its own
 * trace. */
#include "tests/lib/check.h"

#include <hardtack/kv.h>
#include <hardtack/test.h>

#include "actor/trace/spans.h"
#include "base/data/mem.h"
#include "tests/sim/sim_faults.h"

#define NODES  4
#define CLIENT (NODES - 1) /* it is spared */
#define OFF    0           /* this node has no [trace] */
#define ROUNDS 12
#define JOBS   10 /* in a round */
#define KEYS   5

static ht_sim *sim;
static bool healed;

static struct job {
    ht_trace trace;
    unsigned answers, notes;
    ht_err result;
} jobs[(ROUNDS + 1) * JOBS];
static unsigned jobs_count;

/* A worker of that node has a job with that key. */
static bool working[NODES][KEYS];

static unsigned number_of(const ht_msg *msg)
{
    return *(const uint8_t *)ht_msg_args(msg).data;
}

static void check_trace(const struct job *job)
{
    ht_trace trace = ht_trace_current();

    HT_SIM_CHECK(sim, memcmp(trace.trace_id, job->trace.trace_id,
                             sizeof trace.trace_id) == 0);
    HT_SIM_CHECK(sim, trace.flags == job->trace.flags);
}

/* ---- the program -------------------------------------------------------- */

static uint64_t key_of(const ht_msg *msg)
{
    return number_of(msg) % KEYS;
}

static ht_route_by route_of(const ht_node *node)
{
    return (ht_route_by)(ht_sim_number(node) % 3);
}

static ht_err work(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_node *node = ht_actor_node(self);
    bool *busy = &working[ht_sim_number(node)][key_of(msg)];
    ht_err err;

    HT_SIM_CHECK(sim, !*busy || route_of(node) != HT_BY_KEY);
    *busy = true;
    err = ht_sleep(self, ht_sim_random(sim, 50));
    err = err == HT_OK ? ht_kv_put(node, NULL, "k", "v", 1, NULL, NULL) : err;
    *busy = false;
    check_trace(&jobs[number_of(msg)]);
    if (err != HT_OK || (!healed && ht_sim_random(sim, 8) == 0)) {
        return HT_EFAILED;
    }
    (void)ht_group_cast(node, NULL, "desks", "Note", ht_msg_args(msg).data, 1);
    (void)ht_reply_ok(self, call, NULL, 0);
    return HT_OK;
}

static ht_err desk(ht_actor *self, const ht_msg *msg, ht_call call)
{
    check_trace(&jobs[number_of(msg)]);
    if (call.id == 0) {
        jobs[number_of(msg)].notes++;
        return HT_OK;
    }
    (void)ht_forward(self, call, &(ht_dest){.group = "pools"}, "Work",
                     ht_msg_args(msg).data, 1);
    return HT_OK;
}

/* Two desks, so that a group cast names several. */
static ht_err start(ht_node *node, void *)
{
    static const ht_behavior worker = {.handle = work},
                             desks = {.handle = desk};
    ht_pool_spec pool = {.worker = {.behavior = &worker, .waits = true},
                         .workers_max = 3,
                         .idle_ms = 300,
                         .by = route_of(node),
                         .key = key_of,
                         .group = "pools"};
    ht_ref ref;

    for (unsigned i = 0; i < 2; i++) {
        CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &desks}, &ref));
        CHECK_OK(ht_group_join(node, NULL, "desks", ref));
    }
    return ht_spawn(node,
                    &(ht_actor_spec){.name = "pool",
                                     .behavior = &ht_pool,
                                     .arg = &pool,
                                     .mailbox_messages_max = 4},
                    NULL);
}

/* A simulated node has no exporter, so its spans stay in the queue. */
static ht_err configure(ht_config_file *file, unsigned node, void *)
{
    if (node == CLIENT) {
        CHECK_OK(ht_config_set(file, "trace", "slow_call", "50ms"));
    }
    return node == OFF ? HT_OK
                       : ht_config_set(file, "trace", "collector", "http://x");
}

static void on_answer(ht_actor *, const ht_reply *reply, void *arg)
{
    struct job *job = arg;

    check_trace(job);
    job->answers++;
    job->result = reply->err;
}

static ht_err submit(ht_actor *self, void *)
{
    const ht_dest to = {.group = "desks",
                        .tries = 20,
                        .try_ms = 2000,
                        .timeout_ms = 20000,
                        .retry = HT_RETRY_LOST | HT_RETRY_FAILED};

    for (unsigned i = 0; i < JOBS; i++) {
        ht_span *span = ht_span_begin(ht_actor_node(self), "job");
        uint8_t n = (uint8_t)jobs_count++;

        jobs[n] = (struct job){.trace = ht_trace_current()};
        HT_SIM_OK(sim, ht_ask_async(self, &to, "Job", &n, 1, on_answer,
                                    &jobs[n], NULL));
        ht_span_end(span, HT_OK);
    }
    return HT_OK;
}

/* ---- checks ------------------------------------------------------------- */

static bool has_parent(const struct hti_span_list *all, const ht_span *span)
{
    const ht_span *other;

    STAILQ_FOREACH (other, all, entry) {
        if (memcmp(&other->context, &span->parent, offsetof(ht_trace, flags)) ==
            0) {
            return true;
        }
    }
    return false;
}

/* whole: no node has ended with its spans since the last time. */
static void check_spans(bool whole)
{
    struct hti_span_list all = STAILQ_HEAD_INITIALIZER(all);
    ht_span *span;

    for (unsigned i = 0; i < NODES; i++) {
        while ((span = hti_spans_take(ht_sim_node(sim, i))) != NULL) {
            /* A slow call is sent even if it is not sampled. */
            if (i == CLIENT && span->context.flags == 0 &&
                span->end_ns - span->begin_ns > 50000000) {
                hti_span_free(span);
                continue;
            }
            HT_SIM_CHECK(sim,
                         i != OFF && span->context.flags == HT_TRACE_SAMPLED);
            STAILQ_INSERT_TAIL(&all, span, entry);
        }
    }
    HT_SIM_CHECK(sim, whole || !STAILQ_EMPTY(&all));
    STAILQ_FOREACH (span, &all, entry) {
        HT_SIM_CHECK(sim, !whole || strcmp(span->method, "job") == 0 ||
                              has_parent(&all, span));
    }
    while ((span = STAILQ_FIRST(&all)) != NULL) {
        STAILQ_REMOVE_HEAD(&all, entry);
        hti_span_free(span);
    }
}

static void check_empty(const ht_actor_info *info, void *)
{
    HT_SIM_CHECK(sim, strcmp(info->name, "pool") != 0 ||
                          info->mailbox_messages + info->mailbox_bytes == 0);
}

static void read_slow_calls(const ht_sample *sample, void *count)
{
    if (strcmp(sample->name, "hardtack_calls_slow_total") == 0) {
        *(double *)count = sample->value;
    }
}

static void check_slow_calls(void)
{
    double count = 0;

    HT_SIM_OK(
        sim, ht_metric_each(ht_sim_node(sim, CLIENT), read_slow_calls, &count));
    HT_SIM_CHECK(sim, count > 0);
}

static void run(ht_sim *cluster, void *)
{
    ht_probe *client = ht_probe_new(cluster, CLIENT, NULL);

    sim = cluster;
    jobs_count = 0;
    healed = false;
    for (unsigned i = 0; i < ROUNDS; i++) {
        HT_SIM_OK(sim, ht_probe_run(client, submit, NULL));
        ht_sim_run(sim, ht_sim_random(sim, 200));
        ht_sim_fault(sim, HT_FAULT_ANY);
        ht_sim_run(sim, ht_sim_random(sim, 1500));
    }
    ht_sim_heal(sim);
    healed = true;
    ht_sim_run(sim, 30000);
    check_spans(false);
    HT_SIM_OK(sim, ht_probe_run(client, submit, NULL));
    ht_sim_run(sim, 20000);
    check_spans(true);
    check_slow_calls();
    for (unsigned i = 0; i < jobs_count; i++) {
        HT_SIM_CHECK(sim, jobs[i].answers == 1);
        HT_SIM_CHECK(sim, i < ROUNDS * JOBS || (jobs[i].result == HT_OK &&
                                                jobs[i].notes >= 2 * NODES));
    }
    for (unsigned i = 0; i < NODES; i++) {
        ht_actor_each(ht_sim_node(sim, i), check_empty, NULL);
    }
}

TEST(test_seeds)
{
    sim_test_faults(&(ht_sim_config){.nodes = NODES,
                                     .members = 3,
                                     .spared = 1,
                                     .settings = "[trace]\none_in = 2\n",
                                     .configure = configure,
                                     .start = start},
                    6, run);
}

CHECK_MAIN(NULL, NULL)

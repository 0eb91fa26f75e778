/* SPDX-License-Identifier: Apache-2.0 */
/* A tree that must stop by a deadline keeps its order if it can, and otherwise
 * stops in batches.  Its leaves take their time on the test's clock. */
#include <sys/param.h>

#include "actor/run/lifecycle.h"
#include "actor/runtime.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"

enum { LEAVES_MAX = 1500, TICK_MS = 50, DRAIN_MS = 25000, CONNECTIONS = 4 };

/* The leaves are numbered from the oldest on. */
static struct leaf {
    uint32_t takes_ms;
    uint64_t pid;
    uint64_t ends_ms; /* 0: it is not ending */
} leaves[LEAVES_MAX];

/* If there are connections, the leaves take turns at them. */
static unsigned connections, uses;
static uint64_t free_ms[CONNECTIONS];
/* The children from this one on have a behavior of their own. */
static unsigned first_listener;

static struct host host;
static ht_node *node;
static unsigned planned, started, ended, out_of_order, warnings;

static ht_err leaf_init(ht_actor *self, void *)
{
    leaves[started].pid = ht_self(self).pid;
    ht_set_state(self, &leaves[started++]);
    return HT_OK;
}

static void leaf_terminate(ht_actor *self, const ht_exit *why)
{
    struct leaf *leaf = ht_state(self);
    bool is_in_order = leaf == &leaves[started - ended - 1];

    CHECK(why->kind == HT_EXIT_SHUTDOWN);
    CHECK(is_in_order || leaf != &leaves[0]);
    out_of_order += !is_in_order;
    if (leaf->takes_ms == 0) {
        ended++;
    } else {
        leaf->ends_ms = ht_now_ms(node) + leaf->takes_ms;
        if (connections != 0) {
            uint64_t *at_ms = &free_ms[uses++ % connections];

            leaf->ends_ms = MAX(leaf->ends_ms, *at_ms + leaf->takes_ms);
            *at_ms = leaf->ends_ms;
        }
        hti_actor_defer_end(self);
    }
}

static const ht_behavior leaf = {.init = leaf_init,
                                 .terminate = leaf_terminate};
static const ht_behavior listener = {.init = leaf_init,
                                     .terminate = leaf_terminate};

static void plan(unsigned count, uint32_t takes_ms)
{
    while (count-- > 0) {
        leaves[planned++] = (struct leaf){.takes_ms = takes_ms};
    }
}

/* Starts a supervisor with one leaf, and then with so many further children. */
static ht_ref supervise(unsigned count, const ht_behavior *behavior, void *arg)
{
    ht_child_spec *children = calloc(count + 1, sizeof(*children));
    char ids[LEAVES_MAX][12];
    ht_ref ref;

    if (children == NULL) {
        abort();
    }
    for (unsigned i = 0; i <= count; i++) {
        (void)snprintf(ids[i], sizeof(ids[i]), "%u", i);
        children[i] = (ht_child_spec){
            .id = ids[i],
            .actor = {.behavior = i > 0 ? behavior : &leaf, .arg = arg}};
        if (i >= first_listener) {
            children[i].actor.behavior = &listener;
        }
    }
    CHECK_OK(
        ht_supervisor_start(node,
                            &(ht_supervisor_spec){.children = children,
                                                  .children_count = count + 1},
                            &ref));
    free(children);
    return ref;
}

static ht_ref flat_tree(void)
{
    return supervise(planned - 1, &leaf, NULL);
}

/* A client starts so many supervisors, each with so many leaves. */
struct branches {
    unsigned count, leaves;
};

static ht_err client_init(ht_actor *, void *arg)
{
    const struct branches *branches = arg;

    for (unsigned i = 0; i < branches->count; i++) {
        (void)supervise(branches->leaves - 1, &leaf, NULL);
    }
    return HT_OK;
}

static const ht_behavior client = {.init = client_init};

static void tick(void)
{
    host_advance(&host, TICK_MS);
    for (struct leaf *l = leaves; l < leaves + started; l++) {
        if (l->ends_ms != 0 && l->ends_ms <= ht_now_ms(node)) {
            l->ends_ms = 0;
            ended++;
            hti_actor_resume_end(node, l->pid);
        }
    }
    host_run(&host);
}

enum order { IN_ORDER, IN_BATCHES };

static void stops(ht_ref tree, uint32_t within_ms, enum order order)
{
    uint64_t end_ms = ht_now_ms(node) + within_ms;

    if (within_ms != HT_INFINITE) {
        hti_rt_stop_by(node, end_ms);
    }
    CHECK_OK(ht_stop(node, tree, NULL));
    while (!hti_rt_is_quiet(node) && ht_now_ms(node) < end_ms) {
        tick();
    }
    assert_int_equal(ended, planned);
    CHECK(hti_rt_is_quiet(node));
    assert_int_equal(out_of_order > 0, order == IN_BATCHES);
    assert_int_equal(warnings, order == IN_BATCHES);
}

static void
count_warning(ht_log_level level, const char *id, const char *, void *)
{
    warnings += level == HT_LOG_WARN && strcmp(id, "HT-SUPERVISOR-HURRY") == 0;
}

/* The oldest leaf of every tree is a quick one. */
static int setup(void **)
{
    struct hti_rt_config config = host_config(&host, "a@test");

    config.log = (struct hti_log){.fn = count_warning, .level = HT_LOG_WARN};
    CHECK_OK(host_start(&host, &config));
    node = host.node;
    planned = started = ended = out_of_order = warnings = 0;
    connections = 0;
    first_listener = LEAVES_MAX;
    plan(1, TICK_MS);
    return 0;
}

static int teardown(void **)
{
    host_free(&host);
    return 0;
}

/* ---- trees that keep their order ---------------------------------------- */

TEST(test_many_children_may_take_most_of_the_time)
{
    plan(200, 100);
    stops(flat_tree(), DRAIN_MS, IN_ORDER);
}

TEST(test_few_children_may_take_most_of_the_time)
{
    plan(4, 5000);
    stops(flat_tree(), DRAIN_MS, IN_ORDER);
}

TEST(test_branches_may_take_most_of_the_time)
{
    plan(200, 100);
    stops(supervise(10, &client, &(struct branches){4, 5}), DRAIN_MS, IN_ORDER);
}

TEST(test_a_small_tree_keeps_its_order_after_a_long_drain)
{
    plan(8, 1000);
    stops(flat_tree(), DRAIN_MS - 15000, IN_ORDER);
}

TEST(test_a_few_slow_children_do_not_set_the_pace)
{
    plan(1000, 0);
    plan(3, 500);
    plan(1, 5000);
    stops(flat_tree(), DRAIN_MS, IN_ORDER);
}

TEST(test_slow_listeners_do_not_cost_quick_sessions_their_order)
{
    plan(40, TICK_MS);
    plan(5, 1000);
    stops(flat_tree(), DRAIN_MS, IN_ORDER);
}

TEST(test_slow_listeners_may_take_nearly_half_of_the_time)
{
    plan(100, TICK_MS);
    plan(11, 1000);
    stops(flat_tree(), DRAIN_MS, IN_ORDER);
}

TEST(test_many_listeners_do_not_set_the_pace_of_other_code)
{
    plan(1000, 0);
    first_listener = planned;
    plan(50, 200);
    stops(flat_tree(), DRAIN_MS, IN_ORDER);
}

TEST(test_a_stop_without_a_deadline_keeps_its_order)
{
    plan(40, 1000);
    stops(flat_tree(), HT_INFINITE, IN_ORDER);
}

/* ---- trees that would be late ------------------------------------------- */

TEST(test_a_wide_tree_ends_in_time)
{
    plan(400, 100);
    stops(supervise(400, &client, &(struct branches){1, 1}), DRAIN_MS,
          IN_BATCHES);
}

TEST(test_sessions_that_share_a_few_connections_end_in_time)
{
    connections = CONNECTIONS;
    plan(360, 200);
    stops(flat_tree(), DRAIN_MS, IN_BATCHES);
}

TEST(test_batches_leave_time_for_a_slow_oldest_child)
{
    leaves[0].takes_ms = 10000;
    plan(400, 100);
    stops(flat_tree(), DRAIN_MS, IN_BATCHES);
}

TEST(test_the_branches_of_one_actor_end_in_time)
{
    plan(400, 100);
    stops(supervise(1, &client, &(struct branches){400, 1}), DRAIN_MS,
          IN_BATCHES);
}

TEST(test_branches_that_fit_only_one_by_one_end_in_time)
{
    plan(600, 100);
    stops(supervise(3, &client, &(struct branches){1, 200}), DRAIN_MS,
          IN_BATCHES);
}

TEST(test_very_slow_children_end_in_time)
{
    plan(5, 10000);
    stops(flat_tree(), DRAIN_MS, IN_BATCHES);
}

TEST(test_a_quick_child_does_not_hide_very_slow_ones)
{
    plan(5, 10000);
    plan(1, TICK_MS);
    stops(flat_tree(), DRAIN_MS, IN_BATCHES);
}

TEST(test_the_pace_of_the_first_half_counts_in_the_second)
{
    plan(10, 5000);
    stops(flat_tree(), DRAIN_MS, IN_BATCHES);
}

TEST(test_quick_children_do_not_hide_slow_ones)
{
    for (unsigned i = 0; i < 400; i++) {
        plan(1, i % 7 * TICK_MS);
    }
    plan(1000, 0);
    stops(flat_tree(), DRAIN_MS, IN_BATCHES);
}

CHECK_MAIN(setup, teardown)

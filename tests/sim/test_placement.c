/* SPDX-License-Identifier: Apache-2.0 */
/* test_placement.c - where and when a supervisor starts children that may run
 * on any node.  Node 0 supervises, and the others offer the kind. */
#include <hardtack/test.h>

#include "tests/lib/check.h"

#define NODES    6
#define SEEDS    3
#define CHILDREN 60
#define STEP_MS  50

/* A poisoned child counts apart, and the test ends its node. */
static unsigned living[NODES], poisoned[NODES];
/* Node 0 supervises so many children when it starts. */
static unsigned at_start;
/* The nodes never answer a spawn, as if the child's init had crashed them. */
static bool mutes;

static unsigned *counter_of(const ht_actor *self)
{
    return &(ht_spawn_args(self).len > 0
                 ? poisoned
                 : living)[ht_sim_number(ht_actor_node(self))];
}

static ht_err child_init(ht_actor *self, void *)
{
    ++*counter_of(self);
    return HT_OK;
}

static void child_end(ht_actor *self, const ht_exit *)
{
    --*counter_of(self);
}

static ht_err supervise(ht_node *node, unsigned count, bool has_poison)
{
    const ht_remote_spec far[] = {
        {.kind = "child"}, {.kind = "child", .args = "!", .args_len = 1}};
    ht_child_spec children[CHILDREN];
    char ids[CHILDREN][16];

    for (unsigned i = 0; i < count; i++) {
        (void)snprintf(ids[i], sizeof(ids[i]), "%u", i);
        children[i] =
            (ht_child_spec){.id = ids[i], .remote = &far[has_poison && i == 0]};
    }
    return ht_supervisor_start(node,
                               &(ht_supervisor_spec){.intensity = 1,
                                                     .children = children,
                                                     .children_count = count},
                               NULL);
}

static ht_err note_spawn(ht_actor *self, const ht_msg *, ht_call call)
{
    poisoned[ht_sim_number(ht_actor_node(self))] |= call.id != 0;
    return HT_OK;
}

static void forget_spawn(ht_actor *self, const ht_exit *)
{
    poisoned[ht_sim_number(ht_actor_node(self))] = 0;
}

static ht_err offer_mutely(ht_node *node)
{
    static const ht_behavior kind = {.handle = note_spawn,
                                     .terminate = forget_spawn};
    ht_ref ref;

    CHECK_OK(ht_spawn(
        node,
        &(ht_actor_spec){.name = "hardtack.kind.child", .behavior = &kind},
        &ref));
    return ht_group_join(node, HT_SCOPE_KINDS, "child", ref);
}

static ht_err start(ht_node *node, void *)
{
    static const ht_behavior child = {.init = child_init,
                                      .terminate = child_end};

    if (mutes && ht_sim_number(node) != 0) {
        return offer_mutely(node);
    }
    return ht_sim_number(node) == 0
               ? supervise(node, at_start, false)
               : ht_kind_add(node, &(ht_kind_spec){.name = "child",
                                                   .actor.behavior = &child});
}

static void simulate(void (*test)(ht_sim *sim, void *arg))
{
    ht_sim_test(&(ht_sim_config){.nodes = NODES, .start = start}, SEEDS, test);
    mutes = false;
}

/* Returns the node that has the poisoned child, or 0 if none gets it in time.
 */
static unsigned await_poison(ht_sim *sim, uint64_t limit_ms, unsigned except)
{
    for (uint64_t ms = 0; ms < limit_ms; ms += STEP_MS) {
        for (unsigned i = 1; i < NODES; i++) {
            if (poisoned[i] > 0 && i != except) {
                return i;
            }
        }
        ht_sim_run(sim, STEP_MS);
    }
    return 0;
}

static unsigned begin(ht_sim *sim, unsigned count)
{
    ht_sim_run(sim, 3000);
    CHECK_OK(supervise(ht_sim_node(sim, 0), count, true));
    return await_poison(sim, 5000, 0);
}

/* Ends the node, and returns the next one that gets the child. */
static unsigned end_node(ht_sim *sim,
                         unsigned node,
                         void (*end)(ht_sim *, unsigned),
                         uint64_t limit_ms)
{
    CHECK(node != 0);
    ht_sim_run(sim, 200);
    end(sim, node);
    return await_poison(sim, limit_ms, 0);
}

/* ---- holding back ------------------------------------------------------- */

static void crash_in_turn(ht_sim *sim, void *)
{
    unsigned node = end_node(sim, begin(sim, 1), ht_sim_kill, 20000);

    CHECK(end_node(sim, node, ht_sim_kill, 29000) == 0);
    node = await_poison(sim, 20000, 0);
    CHECK(end_node(sim, node, ht_sim_kill, 59000) == 0);
    node = await_poison(sim, 20000, 0);
    /* A child that has passed its probation begins anew. */
    ht_sim_run(sim, 11000);
    CHECK(end_node(sim, node, ht_sim_kill, 20000) != 0);
}

TEST(test_two_crashed_nodes_hold_a_child_back_for_a_time_that_doubles)
{
    simulate(crash_in_turn);
}

static void stop_in_turn(ht_sim *sim, void *)
{
    unsigned node = begin(sim, 1);

    for (unsigned i = 0; i < 4; i++) {
        node = end_node(sim, node, ht_sim_stop, 20000);
    }
    CHECK(node != 0);
}

TEST(test_nodes_that_stop_in_order_hold_no_child_back)
{
    simulate(stop_in_turn);
}

static void return_after_a_split(ht_sim *sim, void *)
{
    unsigned first = begin(sim, 1);

    ht_sim_run(sim, 200);
    ht_sim_isolate(sim, first, true);
    CHECK(end_node(sim, await_poison(sim, 30000, first), ht_sim_kill, 0) == 0);
    CHECK(await_poison(sim, 12000, first) == 0);
    CHECK(poisoned[first] == 0);
    ht_sim_isolate(sim, first, false);
    CHECK(await_poison(sim, 17000, 0) != 0);
}

TEST(test_the_return_of_a_lost_node_ends_the_hold)
{
    simulate(return_after_a_split);
}

/* ---- one spawn ---------------------------------------------------------- */

static void note_result(ht_actor *, const ht_spawned *spawned, void *err)
{
    *(ht_err *)err = spawned->err;
}

static ht_err spawn_poison(ht_actor *self, void *err)
{
    const ht_remote_spec far = {
        .kind = "child", .args = "!", .args_len = 1, .timeout_ms = 600000};

    return ht_spawn_on_async(self, &far, note_result, err, NULL);
}

static void crash_in_init(ht_sim *sim, void *)
{
    static ht_err err;
    unsigned killed = 0;

    err = HT_EBUSY;
    ht_sim_run(sim, 3000);
    CHECK_OK(ht_probe_run(ht_probe_new(sim, 0, NULL), spawn_poison, &err));
    for (unsigned node; (node = await_poison(sim, 30000, 0)) != 0; killed++) {
        ht_sim_kill(sim, node);
    }
    assert_int_equal(killed, 2);
    CHECK_ERR(err, HT_ENODEDOWN);
}

TEST(test_one_spawn_loses_two_nodes_at_most)
{
    mutes = true;
    simulate(crash_in_init);
}

static void crash_in_supervised_init(ht_sim *sim, void *)
{
    unsigned node;

    node = end_node(sim, begin(sim, 1), ht_sim_kill, 20000);
    CHECK(end_node(sim, node, ht_sim_kill, 29000) == 0);
    CHECK(await_poison(sim, 20000, 0) != 0);
}

TEST(test_nodes_that_are_lost_during_a_start_hold_a_child_back)
{
    mutes = true;
    simulate(crash_in_supervised_init);
}

/* ---- spreading ---------------------------------------------------------- */

static void start_beside_slow_peers(ht_sim *sim, void *)
{
    unsigned all = 0;

    ht_sim_run(sim, 3000);
    ht_sim_stop(sim, 0);
    for (unsigned i = 2; i < NODES; i++) {
        ht_sim_pause(sim, i, 500);
    }
    at_start = CHILDREN;
    CHECK_OK(ht_sim_start(sim, 0));
    at_start = 0;
    ht_sim_run(sim, 10000);
    for (unsigned i = 1; i < NODES; i++) {
        CHECK(living[i] < CHILDREN * 2 / 3);
        all += living[i];
    }
    assert_int_equal(all, CHILDREN);
}

TEST(test_the_peer_that_answers_first_does_not_get_all_children)
{
    simulate(start_beside_slow_peers);
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_spawn_reports.c - situations in which remote spawning or supervision has
 * failed in other systems.  Each test names the public report.
 *
 * Node 0 spawns and supervises, and the nodes 1 and 2 offer the kind. */
#include <hardtack/test.h>

#include "tests/lib/check.h"

#define NODES 3
#define SEEDS 3
/* More than a node needs to give up a silent peer. */
#define CALM_MS 60000

/* What the children do in their init, which may wait. */
static ht_err (*conduct)(ht_actor *self);
static unsigned living[NODES];
static ht_ref supervisor;

static unsigned number_of(const ht_actor *self)
{
    return ht_sim_number(ht_actor_node(self));
}

static void uncount(ht_actor *self, const ht_exit *)
{
    if (ht_state(self) != NULL) {
        living[number_of(self)]--;
        ht_set_state(self, NULL);
    }
}

static ht_err child_init(ht_actor *self, void *)
{
    ht_err err;

    living[number_of(self)]++;
    ht_set_state(self, living);
    err = conduct != NULL ? conduct(self) : HT_OK;
    if (err != HT_OK) {
        uncount(self, NULL);
    }
    return err;
}

static ht_err start(ht_node *node, void *)
{
    static const ht_behavior child = {.init = child_init, .terminate = uncount};
    const ht_kind_spec kind = {.name = "child",
                               .actor = {.behavior = &child, .waits = true}};

    return ht_sim_number(node) != 0 ? ht_kind_add(node, &kind) : HT_OK;
}

static void simulate(void (*test)(ht_sim *sim, void *arg),
                     ht_err (*children_do)(ht_actor *self))
{
    conduct = children_do;
    ht_sim_test(&(ht_sim_config){.nodes = NODES, .start = start}, SEEDS, test);
}

/* The children have the ids "0", "1" and so on. */
static void
supervise(ht_sim *sim, ht_remote_spec far, unsigned count, uint32_t intensity)
{
    ht_node *node = ht_sim_node(sim, 0);
    char id[16];
    const ht_child_spec child = {
        .id = id, .remote = &far, .restart = HT_TRANSIENT};

    far.kind = "child";
    CHECK_OK(ht_supervisor_start(
        node, &(ht_supervisor_spec){.intensity = intensity}, &supervisor));
    for (unsigned i = 0; i < count; i++) {
        (void)snprintf(id, sizeof(id), "%u", i);
        CHECK_OK(ht_supervisor_add(node, supervisor, &child));
    }
    ht_sim_run(sim, CALM_MS);
}

static ht_ref first_child(ht_sim *sim)
{
    return ht_supervisor_child(ht_sim_node(sim, 0), supervisor, "0");
}

/* ---- a node that cannot run the child ----------------------------------- */

static ht_err fail_on_node_1(ht_actor *self)
{
    return number_of(self) == 1 ? HT_EIO : HT_OK;
}

static ht_err fail_later_on_node_1(ht_actor *self)
{
    ht_err err = ht_sleep(self, 10);

    return err == HT_OK ? fail_on_node_1(self) : err;
}

/* An open call makes the healthy node the one with more load. */
static void beside_a_busy_node(ht_sim *sim, void *)
{
    (void)ht_probe_new(sim, 2, "mute");
    ht_sim_run(sim, 1000);
    CHECK_OK(ht_probe_call(ht_probe_new(sim, 0, NULL),
                           ht_find(ht_sim_node(sim, 0), "mute"), "Ask", NULL, 0,
                           HT_INFINITE));
    supervise(sim, (ht_remote_spec){}, 1, 0);
    assert_int_equal(living[2], 1);
}

/* bitwalker/swarm 69: a node is given a child before it can run one. */
TEST(test_an_idle_node_whose_init_fails_does_not_get_every_try)
{
    simulate(beside_a_busy_node, fail_on_node_1);
}

TEST(test_an_idle_node_whose_children_fail_does_not_get_every_restart)
{
    simulate(beside_a_busy_node, fail_later_on_node_1);
}

static void beside_a_frozen_node(ht_sim *sim, void *)
{
    const ht_remote_spec far = {
        .kind = "child", .node = "n1@sim", .timeout_ms = 100};

    ht_sim_run(sim, 1000);
    ht_sim_pause(sim, 1, HT_INFINITE);
    CHECK_ERR(ht_spawn_on_wait(ht_sim_node(sim, 0), &far, NULL), HT_ETIMEDOUT);
    supervise(sim, (ht_remote_spec){}, 10, 1);
    assert_int_equal(living[2], 10);
    ht_sim_heal(sim);
    ht_sim_run(sim, CALM_MS);
    assert_int_equal(living[1], 0);
}

/* actor-framework 1240: a request to a suspended node never returns. */
TEST(test_a_frozen_node_holds_up_no_spawn_for_ever)
{
    simulate(beside_a_frozen_node, NULL);
}

/* ---- nodes that restart ------------------------------------------------- */

static void restart_in_turn(ht_sim *sim, void *)
{
    static void (*const ends[])(ht_sim *, unsigned) = {ht_sim_stop, ht_sim_kill,
                                                       ht_sim_power_off};

    supervise(sim, (ht_remote_spec){}, 50, 1);
    for (unsigned i = 0; i < 6; i++) {
        ends[i / 2](sim, 1 + i % 2);
        ht_sim_heal(sim);
        ht_sim_run(sim, CALM_MS);
        assert_int_equal(living[1] + living[2], 50);
    }
}

/* elixir-horde/horde 172 and 224: children are lost with their node, or start
 * twice after several restarts of nodes. */
TEST(test_rolling_restarts_neither_lose_nor_double_a_child)
{
    simulate(restart_in_turn, NULL);
}

static ht_err sleep_for_ever(ht_actor *self)
{
    return ht_sleep(self, HT_INFINITE);
}

TEST(test_rolling_restarts_do_not_count_as_failures_of_children_that_wait)
{
    simulate(restart_in_turn, sleep_for_ever);
}

static const ht_remote_spec named = {.node = "n1@sim", .name = "only"};

static void replace_the_supervisor(ht_sim *sim, void *)
{
    (void)ht_probe_new(sim, 1, "mute");
    for (unsigned i = 0; i < 2; i++) {
        supervise(sim, named, 1, 1);
        CHECK(!ht_ref_is_none(first_child(sim)));
        assert_int_equal(living[1], 1);
        ht_sim_power_off(sim, 0);
        CHECK_OK(ht_sim_start(sim, 0));
    }
}

static ht_err receive_for_ever(ht_actor *self)
{
    ht_received got;
    ht_err err;

    ht_trap_exit(self, true);
    do {
        err = ht_receive_any(self, HT_INFINITE, &got);
    } while (err == HT_OK);
    return err;
}

static ht_err call_for_ever(ht_actor *self)
{
    ht_node *node = ht_actor_node(self);
    ht_reply reply;
    ht_err err = ht_call_wait(node, ht_whereis(node, "mute"), "Ask", NULL, 0,
                              HT_INFINITE, &reply);

    ht_reply_fini(&reply);
    return err;
}

/* akkadotnet/akka.net 3820: a restarted node deploys its named child again, and
 * the child of its earlier run is in the way. */
TEST(test_a_restarted_supervisor_gets_the_name_of_its_child)
{
    simulate(replace_the_supervisor, NULL);
    simulate(replace_the_supervisor, receive_for_ever);
}

TEST(test_a_child_that_waits_for_a_call_ends_with_its_supervisor)
{
    simulate(replace_the_supervisor, call_for_ever);
}

static void remove_the_child(ht_sim *sim, void *)
{
    (void)ht_probe_new(sim, 1, "mute");
    supervise(sim, named, 1, 1);
    assert_int_equal(living[1], 1);
    CHECK_OK(ht_supervisor_remove(ht_sim_node(sim, 0), supervisor, "0"));
    ht_sim_run(sim, 1000);
    CHECK(ht_ref_is_none(ht_whereis(ht_sim_node(sim, 1), named.name)));
}

/* akkadotnet/akka.net 1071: a child that was stopped keeps its name. */
TEST(test_a_removed_child_frees_its_name)
{
    simulate(remove_the_child, NULL);
    simulate(remove_the_child, call_for_ever);
}

/* ---- children that spawn ------------------------------------------------ */

/* The length of the arguments is the number of generations to come. */
static ht_err spawn_on_the_other_node(ht_actor *self)
{
    ht_bytes args = ht_spawn_args(self);
    ht_remote_spec far = {.kind = "child", .args = args.data, .link = true};

    if (args.len == 0) {
        return HT_OK;
    }
    far.node = number_of(self) == 1 ? "n2@sim" : "n1@sim";
    far.args_len = args.len - 1;
    return ht_spawn_on_wait(ht_actor_node(self), &far, NULL);
}

static void spawn_crosswise(ht_sim *sim, void *)
{
    supervise(sim, (ht_remote_spec){.args = "...", .args_len = 3}, 20, 1);
    CHECK(living[1] == 40 && living[2] == 40);
    CHECK_OK(ht_stop(ht_sim_node(sim, 0), supervisor, NULL));
    ht_sim_run(sim, CALM_MS);
    assert_int_equal(living[1] + living[2], 0);
}

/* bitwalker/swarm 4: two nodes that spawn on each other deadlock. */
TEST(test_nodes_may_spawn_on_each_other_from_init)
{
    simulate(spawn_crosswise, spawn_on_the_other_node);
}

static void ignore(ht_actor *, const ht_spawned *, void *)
{
}

static ht_err spawn_linked(ht_actor *self, void *node)
{
    const ht_remote_spec far = {.kind = "child", .node = node, .link = true};

    return ht_spawn_on_async(self, &far, ignore, NULL, NULL);
}

static void end_while_spawning(ht_sim *sim, void *)
{
    unsigned seen = 0;

    for (unsigned ms = 0; ms < 60; ms += 1 + ms / 2) {
        ht_probe *parent = ht_probe_new(sim, 0, NULL);

        CHECK_OK(ht_probe_run(parent, spawn_linked, (char[]){"n1@sim"}));
        CHECK_OK(ht_probe_run(parent, spawn_linked, (char[]){"n2@sim"}));
        ht_sim_run(sim, ms);
        seen += living[2];
        ht_sim_cut(sim, 0, 1);
        CHECK_OK(ht_kill(ht_sim_node(sim, 0), ht_probe_ref(parent)));
        ht_sim_run(sim, 10000);
        assert_int_equal(living[1] + living[2], 0);
    }
    CHECK(seen > 0);
}

/* erlang/otp 6114: a parent's exit is lost if it ends with spawns open on two
 * nodes, while one of the connections breaks. */
TEST(test_a_parent_that_ends_during_a_cut_leaves_no_child)
{
    simulate(end_while_spawning, NULL);
}

CHECK_MAIN(NULL, NULL)

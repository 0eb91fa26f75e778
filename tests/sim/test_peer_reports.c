/* SPDX-License-Identifier: Apache-2.0 */
/* test_peer_reports.c - what the actors of node 0 can rely on when they are
 * told that node 1 has ended. */
#include <hardtack/follow.h>

#include "actor/state/slot.h"
#include "sim/cluster.h"
#include "tests/lib/check.h"

#define SEEDS 5

static const ht_sim_config two = {.nodes = 2, .latency_ms = 2};

static ht_args written(ht_node *node, ht_ref ref)
{
    ht_args args = HT_ARGS_INIT;

    ht_args_ref(&args, node, ref);
    CHECK_OK(args.err);
    return args;
}

static ht_ref start_member(ht_sim *sim)
{
    (void)ht_probe_new(sim, 1, "member");
    ht_sim_run(sim, 3000);
    return ht_find(ht_sim_node(sim, 0), "member");
}

static void restart_and_write_the_old_ref(ht_sim *sim, void *)
{
    ht_node *node = ht_sim_node(sim, 0);
    ht_ref former = start_member(sim);
    ht_args before = written(node, former), after, next;

    ht_sim_power_off(sim, 1);
    CHECK_OK(ht_sim_start(sim, 1));
    next = written(node, start_member(sim));
    after = written(node, former);
    assert_int_equal(after.len, before.len);
    assert_memory_equal(after.data, before.data, before.len);
    CHECK(memcmp(after.data, next.data, next.len) != 0);
    ht_args_fini(&before);
    ht_args_fini(&after);
    ht_args_fini(&next);
}

/* The report of a leave can wait in a mailbox until the next run has come. */
TEST(test_a_ref_of_the_former_run_is_written_as_before)
{
    ht_sim_test(&two, SEEDS, restart_and_write_the_old_ref);
}

static struct {
    ht_ref ref;
    unsigned ends_logged, ends_reported_by_then;
} follower;

static ht_err follow(ht_actor *self, void *)
{
    return ht_nodes_follow(self);
}

static ht_err ignore(ht_actor *, const ht_event *)
{
    return HT_OK;
}

static void note_line(struct sim_node *n, const char *id, const char *)
{
    if (n->index == 0 && strcmp(id, "HT-NODE-DOWN") == 0) {
        follower.ends_logged++;
        follower.ends_reported_by_then +=
            hti_actor_find(n->node, follower.ref.pid)->run_state !=
            HTI_RUN_IDLE;
    }
}

static void kill_and_watch_the_log(ht_sim *sim, void *)
{
    static const ht_behavior following = {.init = follow, .on_event = ignore};
    static struct sim_program program;

    follower.ends_logged = follower.ends_reported_by_then = 0;
    program = *sim->sim.program;
    program.log = note_line;
    sim->sim.program = &program;
    CHECK_OK(ht_spawn(ht_sim_node(sim, 0),
                      &(ht_actor_spec){.behavior = &following}, &follower.ref));
    ht_sim_run(sim, 1000);
    ht_sim_kill(sim, 1);
    ht_sim_run(sim, 20000);
    assert_int_equal(follower.ends_logged, 1);
    assert_int_equal(follower.ends_reported_by_then, 1);
}

/* A log function may block.  A follower would then hear of the peer's return
 * before its end. */
TEST(test_an_end_is_reported_before_it_is_logged)
{
    ht_sim_test(&two, SEEDS, kill_and_watch_the_log);
}

CHECK_MAIN(NULL, NULL)

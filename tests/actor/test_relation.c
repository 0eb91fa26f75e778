/* SPDX-License-Identifier: Apache-2.0 */
/* Monitors and links between local actors. */
#include "tests/lib/check.h"
#include "tests/lib/host.h"
#include "tests/lib/tracer.h"

static struct host host;
static ht_node *node;
static struct tracer a, b;

static int setup(void **)
{
    node = host_new(&host);
    a = b = (struct tracer){.echo = false};
    tracer_spawn(node, &a, NULL);
    tracer_spawn(node, &b, NULL);
    return 0;
}

static int teardown(void **)
{
    host_free(&host);
    return 0;
}

static void monitor(ht_actor *self, void *arg)
{
    struct tracer *p = ht_state(self);

    p->err = ht_monitor(self, *(const ht_ref *)arg, &p->monitor);
}

static void demonitor(ht_actor *self, void *)
{
    struct tracer *p = ht_state(self);

    p->err = ht_demonitor(self, p->monitor);
}

static void link_to(ht_actor *self, void *arg)
{
    ((struct tracer *)ht_state(self))->err =
        ht_link(self, *(const ht_ref *)arg);
}

static void unlink_from(ht_actor *self, void *arg)
{
    ((struct tracer *)ht_state(self))->err =
        ht_unlink(self, *(const ht_ref *)arg);
}

static void trap(ht_actor *self, void *)
{
    ht_trap_exit(self, true);
}

static void
step(struct tracer *p, void (*fn)(ht_actor *, void *), const void *arg)
{
    tracer_do(node, p, fn, arg);
    host_run(&host);
}

TEST(test_a_monitor_tells_once)
{
    step(&a, monitor, &b.ref);
    CHECK_OK(a.err);
    CHECK_OK(ht_stop(node, b.ref, "done"));
    host_run(&host);
    TRACER_CHECK(&a, "down(normal:done) ");
    step(&a, demonitor, NULL);
    CHECK_ERR(a.err, HT_ENOENT);
}

#define MANY 3000

/* More than the tables begin with; every other one is cancelled. */
static ht_err monitor_many(ht_actor *self, const ht_msg *, ht_call)
{
    static ht_monitor_id monitors[MANY];

    for (unsigned i = 0; i < MANY; i++) {
        CHECK_OK(ht_monitor(self, b.ref, &monitors[i]));
    }
    for (unsigned i = 0; i < MANY; i += 2) {
        CHECK_OK(ht_demonitor(self, monitors[i]));
        CHECK_ERR(ht_demonitor(self, monitors[i]), HT_ENOENT);
    }
    return HT_OK;
}

static ht_err count_downs(ht_actor *self, const ht_event *event)
{
    *(unsigned *)ht_state(self) += event->kind == HT_EVENT_DOWN;
    return HT_OK;
}

TEST(test_many_monitors)
{
    static const ht_behavior counter = {.handle = monitor_many,
                                        .on_event = count_downs};
    unsigned downs = 0;
    ht_ref ref;

    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &counter, .arg = &downs}, &ref));
    CHECK_OK(ht_cast(node, ref, "", NULL, 0));
    host_run(&host);
    CHECK_OK(ht_kill(node, b.ref));
    host_run(&host);
    assert_int_equal(downs, MANY / 2);
}

TEST(test_two_monitors_tell_twice)
{
    step(&a, monitor, &b.ref);
    step(&a, monitor, &b.ref);
    CHECK_OK(ht_kill(node, b.ref));
    host_run(&host);
    TRACER_CHECK(&a, "down(killed:killed) down(killed:killed) ");
}

TEST(test_a_demonitored_end_is_not_told)
{
    step(&a, monitor, &b.ref);
    step(&a, demonitor, NULL);
    CHECK_OK(a.err);
    CHECK_OK(ht_kill(node, b.ref));
    host_run(&host);
    TRACER_CHECK(&a, "");
}

static void kill_b_then_demonitor(ht_actor *self, void *)
{
    demonitor(self, NULL);
}

/* The down is in the mailbox, behind the step that demonitors. */
TEST(test_demonitor_with_the_down_on_its_way)
{
    step(&a, monitor, &b.ref);
    CHECK_OK(ht_kill(node, b.ref));
    /* b is first in the queue, but the step is before the down. */
    tracer_do(node, &a, kill_b_then_demonitor, NULL);
    host_run(&host);
    CHECK_OK(a.err);
    TRACER_CHECK(&a, "");
}

TEST(test_a_monitor_of_a_dead_actor_fires_immediately)
{
    ht_ref none = {};

    CHECK_OK(ht_kill(node, b.ref));
    host_run(&host);
    step(&a, monitor, &b.ref);
    CHECK_OK(a.err);
    TRACER_CHECK(&a, "down(noproc:) ");
    step(&a, monitor, &none);
    TRACER_CHECK(&a, "down(noproc:) ");
}

TEST(test_a_monitor_of_oneself_is_never_heard)
{
    step(&a, monitor, &a.ref);
    CHECK_OK(a.err);
    CHECK_OK(ht_stop(node, a.ref, NULL));
    host_run(&host);
    TRACER_CHECK(&a, "end(normal:) ");
}

TEST(test_a_watcher_that_ends_is_forgotten)
{
    step(&a, monitor, &b.ref);
    CHECK_OK(ht_kill(node, a.ref));
    host_run(&host);
    CHECK_OK(ht_kill(node, b.ref));
    host_run(&host);
    TRACER_CHECK(&a, "end(killed:killed) ");
}

TEST(test_an_abnormal_exit_ends_linked_actors)
{
    step(&a, link_to, &b.ref);
    CHECK_OK(a.err);
    b.ret = HT_EIO;
    CHECK_OK(ht_cast(node, b.ref, "x", NULL, 0));
    host_run(&host);
    TRACER_CHECK(&a, "end(failed:input or output failed) ");
}

TEST(test_a_link_works_both_ways)
{
    step(&a, link_to, &b.ref);
    CHECK_OK(ht_kill(node, a.ref));
    host_run(&host);
    TRACER_CHECK(&b, "end(killed:killed) ");
}

TEST(test_normal_ends_do_not_spread)
{
    step(&a, link_to, &b.ref);
    CHECK_OK(ht_stop(node, b.ref, NULL));
    host_run(&host);
    TRACER_CHECK(&a, "");
    CHECK(ht_is_alive(node, a.ref));
    b = (struct tracer){.echo = false};
    tracer_spawn(node, &b, NULL);
    step(&a, link_to, &b.ref);
    CHECK_OK(ht_drain(node, b.ref));
    host_run(&host);
    CHECK(ht_is_alive(node, a.ref));
}

TEST(test_a_trapping_actor_hears_of_every_end)
{
    step(&a, trap, NULL);
    step(&a, link_to, &b.ref);
    CHECK_OK(ht_stop(node, b.ref, "bye"));
    host_run(&host);
    TRACER_CHECK(&a, "exit(normal:bye) ");
    b = (struct tracer){.echo = false};
    tracer_spawn(node, &b, NULL);
    step(&a, link_to, &b.ref);
    CHECK_OK(ht_kill(node, b.ref));
    host_run(&host);
    TRACER_CHECK(&a, "exit(killed:killed) ");
}

TEST(test_trap_exit_by_option)
{
    static struct tracer t;

    t = (struct tracer){.echo = false};
    tracer_spawn(node, &t, &(ht_actor_spec){.trap_exit = true});
    step(&t, link_to, &b.ref);
    CHECK_OK(ht_kill(node, b.ref));
    host_run(&host);
    TRACER_CHECK(&t, "exit(killed:killed) ");
}

TEST(test_linking_twice_is_one_link)
{
    step(&a, trap, NULL);
    step(&a, link_to, &b.ref);
    step(&b, link_to, &a.ref);
    step(&a, link_to, &a.ref);
    CHECK_OK(ht_kill(node, b.ref));
    host_run(&host);
    TRACER_CHECK(&a, "exit(killed:killed) ");
}

TEST(test_unlinked_ends_are_not_told)
{
    step(&a, link_to, &b.ref);
    step(&b, unlink_from, &a.ref);
    CHECK_OK(b.err);
    step(&a, unlink_from, &b.ref);
    CHECK_ERR(a.err, HT_ENOENT);
    CHECK_OK(ht_kill(node, b.ref));
    host_run(&host);
    CHECK(ht_is_alive(node, a.ref));
}

TEST(test_unlink_with_the_exit_on_its_way)
{
    step(&a, link_to, &b.ref);
    CHECK_OK(ht_kill(node, b.ref));
    tracer_do(node, &a, unlink_from, &b.ref);
    host_run(&host);
    CHECK_OK(a.err);
    CHECK(ht_is_alive(node, a.ref));
}

TEST(test_a_link_to_a_dead_actor_causes_an_exit)
{
    CHECK_OK(ht_kill(node, b.ref));
    host_run(&host);
    step(&a, link_to, &b.ref);
    CHECK_OK(a.err);
    TRACER_CHECK(&a, "end(noproc:) ");
}

TEST(test_ends_spread_along_a_chain)
{
    enum { N = 200 };
    static struct tracer chain[N];

    for (int i = 0; i < N; i++) {
        chain[i] = (struct tracer){.echo = false};
        tracer_spawn(node, &chain[i], NULL);
        if (i > 0) {
            step(&chain[i], link_to, &chain[i - 1].ref);
        }
    }
    CHECK_OK(ht_kill(node, chain[N / 2].ref));
    host_run(&host);
    for (int i = 0; i < N; i++) {
        TRACER_CHECK(&chain[i], "end(killed:killed) ");
    }
}

static void send_and_end(ht_actor *self, void *arg)
{
    CHECK_OK(ht_cast(ht_actor_node(self), *(const ht_ref *)arg, "1", 0, 0));
    CHECK_OK(ht_cast(ht_actor_node(self), *(const ht_ref *)arg, "2", 0, 0));
    CHECK_OK(ht_kill(ht_actor_node(self), ht_self(self)));
}

TEST(test_a_down_does_not_overtake_messages)
{
    step(&a, monitor, &b.ref);
    step(&b, send_and_end, &a.ref);
    TRACER_CHECK(&a, "1() 2() down(killed:killed) ");
}

TEST(test_outside_a_handler_nothing_is_watched)
{
    ht_monitor_id id = {1};

    CHECK_ERR(ht_monitor(NULL, a.ref, &id), HT_EINVAL);
    CHECK_ERR(ht_demonitor(NULL, id), HT_EINVAL);
    CHECK_ERR(ht_link(NULL, a.ref), HT_EINVAL);
    CHECK_ERR(ht_unlink(NULL, a.ref), HT_EINVAL);
    CHECK_ERR(ht_notify_writable(NULL, a.ref), HT_EINVAL);
}

static void watch_nodes(ht_actor *self, void *arg)
{
    CHECK_OK(ht_monitor_nodes(self, arg != NULL));
}

TEST(test_node_events_go_to_the_actors_that_monitor_nodes)
{
    ht_event event = {.kind = HT_EVENT_NODE,
                      .u.node = {.event = HT_NODE_READY, .name = "n@h"}};

    step(&a, watch_nodes, &host);
    step(&a, watch_nodes, &host);
    step(&b, watch_nodes, &host);
    hti_rt_node_event(node, &event);
    host_run(&host);
    TRACER_CHECK(&a, "node(n@h) ");
    TRACER_CHECK(&b, "node(n@h) ");
    step(&a, watch_nodes, NULL);
    CHECK_OK(ht_kill(node, b.ref));
    host_run(&host);
    hti_rt_node_event(node, &event);
    host_run(&host);
    TRACER_CHECK(&a, "");
}

CHECK_MAIN(setup, teardown)

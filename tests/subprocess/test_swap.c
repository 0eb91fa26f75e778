/* SPDX-License-Identifier: Apache-2.0 */
/* test_swap.c - an upgrade replaces its subscribers in one step, wherever the
 * publisher is (actor/groups/swap.h).  The news of the promotion arrives one
 * byte at a time, and each byte is followed by a publication. */
#include <hardtack/gateway.h>

#include "tests/subprocess/scene.h"

#define SUBSCRIBERS 2
/* More than the size of all that a promotion sends to one receiver. */
#define NEWS_BYTES 1500

static struct pipe_process *old, *far;
static struct hti_configured_subprocess *far_subprocess;
static struct witness before[SUBSCRIBERS], after[SUBSCRIBERS];

static void subscribe(struct witness *w, ht_node *node)
{
    for (unsigned i = 0; i < SUBSCRIBERS; i++) {
        witness_in(&w[i], node, (ht_actor_spec){});
        CHECK_OK(ht_group_join(node, HT_GATEWAY_SCOPE, "news", w[i].ref));
    }
    settle();
}

static int setup(void **)
{
    scene_start(1);
    CHECK_OK(
        hti_configured_subprocess_new(node_at(REMOTE), "far", &far_subprocess));
    far = pipe_process_start(scene.remote, far_subprocess);
    pipe_process_promote(far);
    old = scene.processes[SHOP];
    subscribe(before, old->node);
    scene.processes[SHOP] =
        pipe_process_start(scene.parent, scene.subprocesses[SHOP]);
    subscribe(after, node_at(SHOP));
    return 0;
}

static int teardown(void **)
{
    pipe_process_stop(old);
    pipe_process_stop(far);
    hti_configured_subprocess_free(far_subprocess);
    scene_stop();
    return 0;
}

static void publish(ht_node *node)
{
    assert_int_equal(
        ht_group_cast(node, HT_GATEWAY_SCOPE, "news", "News", NULL, 0),
        SUBSCRIBERS);
}

static void expect_each_once(void)
{
    settle();
    for (unsigned i = 0; i < SUBSCRIBERS; i++) {
        CHECK(before[i].count > 0 && after[i].count > 0);
        assert_int_equal(before[i].count + after[i].count, NEWS_BYTES);
    }
}

static void publish_in_process(struct pipe_process *p)
{
    p->stalled = true;
    pipe_process_promote(scene.processes[SHOP]);
    p->stalled = false;
    for (unsigned i = 0; i < NEWS_BYTES; i++) {
        (void)pipe_process_down(p, 1);
        publish(p->node);
        (void)pipe_process_turn(p, 64);
    }
    expect_each_once();
}

TEST(test_a_publisher_in_the_old_process)
{
    publish_in_process(old);
}

TEST(test_a_publisher_in_another_subprocess)
{
    publish_in_process(scene.processes[BANK]);
}

TEST(test_a_publisher_in_a_subprocess_of_another_node)
{
    publish_in_process(far);
}

static void promote_behind_a_stalled_link(void)
{
    pipe_stall(scene.parent, scene.remote, true);
    pipe_process_promote(scene.processes[SHOP]);
}

TEST(test_a_publisher_on_another_node)
{
    promote_behind_a_stalled_link();
    for (unsigned i = 0; i < NEWS_BYTES; i++) {
        (void)pipe_trickle(scene.parent, scene.remote, 1);
        publish(node_at(REMOTE));
    }
    pipe_stall(scene.parent, scene.remote, false);
    expect_each_once();
}

TEST(test_a_link_is_lost_in_the_middle_of_a_swap)
{
    promote_behind_a_stalled_link();
    (void)pipe_trickle(scene.parent, scene.remote, 100);
    pipe_cut(scene.parent, scene.remote);
    settle();
    CHECK_OK(pipe_connect(scene.remote, "a:1", NULL, true, NULL, NULL));
    settle();
    publish(node_at(REMOTE));
    settle();
    CHECK(before[0].count == 0 && after[0].count == 1);
}

CHECK_MAIN(setup, teardown)

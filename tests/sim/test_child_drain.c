/* SPDX-License-Identifier: Apache-2.0 */
/* test_child_drain.c - node 0 stops, and supervises the members of a group on
 * node 1.  All times are simulated. */
#include <hardtack/test.h>

#include "actor/runtime.h"
#include "tests/lib/check.h"

enum { CHILDREN = 40 };

static ht_sim *sim;
static ht_ref youngest;
static unsigned living, handled;

static ht_err child_init(ht_actor *self, void *)
{
    living++;
    if (strtol(ht_spawn_args(self).data, NULL, 10) == CHILDREN - 1) {
        youngest = ht_self(self);
    }
    return ht_group_join(ht_actor_node(self), NULL, "workers", ht_self(self));
}

static ht_err child_handle(ht_actor *self, const ht_msg *msg, ht_call)
{
    if (strcmp(ht_msg_variant(msg), "Slow") == 0) {
        CHECK_OK(ht_sleep(self, 1000));
    }
    handled++;
    return HT_OK;
}

static void child_end(ht_actor *, const ht_exit *why)
{
    CHECK(why->kind == HT_EXIT_SHUTDOWN);
    living--;
}

static int setup(void **)
{
    static const ht_behavior child = {
        .init = child_init, .handle = child_handle, .terminate = child_end};
    ht_remote_spec far[CHILDREN];
    ht_child_spec children[CHILDREN];
    char ids[CHILDREN][12] = {""};

    handled = 0;
    CHECK_OK(ht_sim_new(
        &(ht_sim_config){.seed = 1, .nodes = 3, .latency_ms = 1}, &sim));
    CHECK_OK(ht_kind_add(
        ht_sim_node(sim, 1),
        &(ht_kind_spec){.name = "child",
                        .actor = {.behavior = &child, .waits = true}}));
    ht_sim_run(sim, 3000);
    for (unsigned i = 0; i < CHILDREN; i++) {
        (void)snprintf(ids[i], sizeof(ids[i]), "%u", i);
        far[i] = (ht_remote_spec){
            .kind = "child", .args = ids[i], .args_len = sizeof(ids[i])};
        children[i] = (ht_child_spec){.id = ids[i], .remote = &far[i]};
    }
    CHECK_OK(ht_supervisor_start(
        ht_sim_node(sim, 0),
        &(ht_supervisor_spec){.children = children, .children_count = CHILDREN},
        NULL));
    ht_sim_run(sim, 3000);
    assert_int_equal(living, CHILDREN);
    hti_rt_drain(ht_sim_node(sim, 0), 10000);
    hti_rt_stop(ht_sim_node(sim, 0));
    return 0;
}

static int teardown(void **)
{
    ht_sim_free(sim);
    return 0;
}

/* Each child takes three round trips. */
TEST(test_idle_children_add_no_pause)
{
    ht_sim_run(sim, UINT64_C(8) * CHILDREN);
    assert_int_equal(living, 0);
}

TEST(test_children_stay_in_their_groups_while_a_younger_one_works)
{
    ht_ref members[CHILDREN];

    CHECK_OK(ht_cast(ht_sim_node(sim, 1), youngest, "Slow", NULL, 0));
    CHECK_OK(ht_cast(ht_sim_node(sim, 1), youngest, "Quick", NULL, 0));
    ht_sim_run(sim, 900);
    assert_int_equal(ht_group_members(ht_sim_node(sim, 2), NULL, "workers",
                                      members, CHILDREN),
                     CHILDREN - 1);
    ht_sim_run(sim, 2000);
    assert_int_equal(handled, 2);
    assert_int_equal(living, 0);
}

TEST(test_the_casts_of_a_third_node_arrive)
{
    ht_node *third = ht_sim_node(sim, 2);
    ht_ref members[CHILDREN];
    unsigned sent = 0;

    for (unsigned ms = 0; ms < 2000 && living > 0; ms++) {
        size_t count =
            ht_group_members(third, NULL, "workers", members, CHILDREN);

        for (size_t i = 0; i < count; i++, sent++) {
            CHECK_OK(ht_cast(third, members[i], "Quick", NULL, 0));
        }
        ht_sim_run(sim, 1);
    }
    assert_int_equal(living, 0);
    CHECK(sent > CHILDREN);
    assert_int_equal(handled, sent);
}

CHECK_MAIN(setup, teardown)

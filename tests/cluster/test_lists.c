/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes read the lists of their peers again, and follow a changing cluster. */
#include "tests/cluster/changes.h"

TEST(test_a_client_outlives_each_node_that_it_has_known)
{
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct pipe_node *old, *web;

        begin(seed);
        old = start("a", &member, NULL);
        web = start("web", &client, "a:1");
        for (char name[] = "b"; name[0] < 'h'; name[0]++) {
            struct pipe_node *next = start(name, &member, old->address);

            pipe_run(w, 300 * seed);
            stop_in_order(old);
            pipe_run(w, SECOND);
            CHECK(link_of(web, next) != NULL);
            old = next;
        }
    }
}

TEST(test_a_client_finds_its_seed_at_another_address)
{
    struct pipe_node *a, *web;

    begin(1);
    a = start("a", &member, NULL);
    start("b", &member, "a:1");
    web = start("web", &client, "a:1");
    stop_in_order(a);
    a = start("a", &(struct pipe_opts){.address = "moved:1"}, "b:1");
    pipe_run(w, 4 * SECOND);
    CHECK(link_of(web, a) != NULL);
}

TEST(test_a_client_follows_a_node_that_leaves_its_host_name)
{
    struct pipe_node *b, *web;

    begin(1);
    pipe_list(w, "b:1", "b:1+ip");
    start("a", NULL, NULL);
    b = start("b", NULL, "a:1");
    web = start("web", &client, "a:1");
    stop_in_order(b);
    pipe_run(w, 5 * SECOND);
    b = start("b", &(struct pipe_opts){.address = "moved:1"}, "a:1");
    pipe_run(w, 4 * SECOND);
    CHECK(link_of(web, b) != NULL);
}

/* Returns how often a node with two peers asks in a minute. */
static uint64_t questions_of(const struct pipe_opts *opts)
{
    struct pipe_node *a, *b, *asker;
    uint64_t before;

    begin(1);
    a = start("a", NULL, NULL);
    b = start("b", NULL, NULL);
    asker = start("asker", opts, "a:1");
    dial(asker, "b:1");
    pipe_run(w, 10 * SECOND);
    before = asker->cluster->questions;
    link_of(a, asker)->topology.asked = link_of(b, asker)->topology.asked = 0;
    pipe_run(w, MINUTE);
    CHECK(link_of(a, asker)->topology.asked == (opts != NULL));
    CHECK(link_of(b, asker)->topology.asked == (opts != NULL));
    return asker->cluster->questions - before;
}

TEST(test_the_peers_are_asked_in_turn)
{
    assert_int_equal(questions_of(&client), 30);
    assert_int_equal(questions_of(&member), 2);
    assert_int_equal(questions_of(NULL), 0);
}

TEST(test_a_peer_with_a_slow_heartbeat_does_not_hold_the_turn)
{
    const struct hti_target slow = {.address = "slow:1",
                                    .times = {600000, 2000000}};
    struct pipe_node *web, *late;

    begin(1);
    start("slow", NULL, NULL);
    start("a", NULL, NULL);
    web = start("web", &client, "a:1");
    CHECK_OK(hti_cluster_connect(web->cluster, &slow, false, NULL, NULL));
    pipe_run(w, 20 * SECOND);
    late = start("late", NULL, "a:1");
    pipe_run(w, 5 * SECOND);
    CHECK(link_of(web, late) != NULL);
}

TEST(test_leaving_members_cause_one_question_a_second_and_clients_none)
{
    struct pipe_node *hub, *others[4];
    uint64_t before;

    begin(1);
    hub = start("hub", &member, NULL);
    for (unsigned i = 0; i < 4; i++) {
        others[i] = start((char[]){(char)('a' + i), '\0'}, NULL, "hub:1");
    }
    before = hub->cluster->questions;
    stop_in_order(start("web", &client, "hub:1"));
    CHECK(hub->cluster->questions == before);
    for (unsigned i = 0; i < 3; i++) {
        stop_in_order(others[i]);
    }
    CHECK(hub->cluster->questions == before + 1);
    pipe_run(w, 5 * SECOND);
    CHECK(hub->cluster->questions == before + 2);
}

/* ---- hastened dials ----------------------------------------------------- */

TEST(test_a_node_that_is_listed_again_is_dialled_soon)
{
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct pipe_node *b, *web;

        begin(seed);
        start("a", NULL, NULL);
        b = start("b", NULL, "a:1");
        web = start("web", &client, seed % 2 ? "a:1" : "b:1");
        stop_in_order(b);
        pipe_run(w, 2 * MINUTE);
        b = start("b", NULL, "a:1");
        pipe_run(w, 2500);
        CHECK(link_of(web, b) != NULL);
    }
}

TEST(test_a_leave_hastens_dials_and_lookups_without_transitive)
{
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct pipe_node *a, *b, *web;

        begin(seed);
        pipe_list(w, "dns:1", seed % 2 ? "a:1" : "a:1 b:1");
        a = start("a", NULL, NULL);
        web = start("web", &(struct pipe_opts){.hidden = true}, "dns:1");
        pipe_run(w, 2 * MINUTE);
        pipe_list(w, "dns:1", "a:1 b:1");
        b = start("b", NULL, NULL);
        hti_cluster_leave(a->cluster, 1000, "it is stopped");
        pipe_run(w, 400);
        CHECK(link_of(web, b) != NULL);
    }
}

/* Only one of the client's two peers lists the node. */
TEST(test_an_unreachable_node_keeps_its_pauses_and_is_not_given_up)
{
    struct pipe_node *far, *web;
    unsigned dials;

    begin(1);
    start("a", NULL, NULL);
    start("b", NULL, "a:1");
    far = start("far", NULL, "a:1");
    pipe_set_listening(far, false);
    web = start("web", &client, "a:1");
    pipe_run(w, 5 * MINUTE);
    dials = pipe_dials(w);
    pipe_run(w, 60 * MINUTE);
    assert_in_range(pipe_dials(w) - dials, 100, 140);
    CHECK(TAILQ_LAST(&web->cluster->dials, hti_dials)->failed > 100);
    pipe_set_listening(far, true);
    pipe_run(w, MINUTE);
    CHECK(link_of(web, far) != NULL);
}

/* ---- readiness ---------------------------------------------------------- */

static void run_until_ready(const struct pipe_node *node, unsigned limit_ms)
{
    while (hti_cluster_has_untried(node->node)) {
        CHECK(limit_ms-- > 0);
        pipe_run(w, 1);
    }
}

TEST(test_a_client_is_ready_when_it_has_the_nodes_of_its_first_list)
{
    struct pipe_node *b, *web;

    begin(1);
    start("a", NULL, NULL);
    b = start("b", NULL, "a:1");
    web = start("web", &client, NULL);
    dial(web, "a:1");
    run_until_ready(web, 200);
    CHECK(link_of(web, b) != NULL);
}

TEST(test_a_client_waits_for_a_node_that_is_listed_by_its_host_name)
{
    struct pipe_node *a, *b, *web;

    begin(1);
    pipe_list(w, "b:1", "b:1+ip");
    a = start("a", NULL, NULL);
    b = start("b", NULL, "a:1");
    web = start("web", &client, NULL);
    dial(web, "a:1");
    for (unsigned ms = 0;
         link_of(web, a) == NULL || hti_cluster_is_exploring(web->cluster);
         ms++) {
        CHECK(ms < 200);
        pipe_run(w, 1);
    }
    CHECK(link_of(web, b) != NULL);
}

TEST(test_a_frozen_node_delays_a_client_by_a_second)
{
    struct pipe_node *b, *web;

    begin(1);
    start("a", NULL, NULL);
    b = start("b", NULL, "a:1");
    web = start("web", &client, NULL);
    dial(web, "a:1");
    while (pipe_connections(w) < 3) {
        pipe_run(w, 1);
    }
    pipe_stall(b, web, true);
    run_until_ready(web, 1000);
    CHECK(link_of(web, b) == NULL);
}

CHECK_MAIN(NULL, teardown)

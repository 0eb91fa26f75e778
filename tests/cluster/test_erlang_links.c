/* SPDX-License-Identifier: Apache-2.0 */
/* Which connection to an Erlang node is kept, and which nodes are dialled. */
#include "tests/cluster/erlang_fixture.h"

static ht_err result;

static void on_result(void *, ht_err err, const char *)
{
    result = err;
}

static void dial(const char *address)
{
    result = HT_EUNKNOWN;
    CHECK_OK(pipe_connect(c, address, NULL, false, on_result, NULL));
}

static void take_dial(struct erl *who)
{
    CHECK(erl_accept(who));
    erl_say_status(who, "ok");
    CHECK(erl_challenge(who, 1));
}

TEST(test_we_dial_again)
{
    ht_ref ref;

    start(USUAL);
    ref = process(&e, 9);
    dial("erlang:e@h");
    for (unsigned i = 0; i < 3; i++) {
        CHECK_ERR(ht_cast(c->node, ref, "x", NULL, 0), HT_ENOCONN);
        e.creation -= i == 2;
        take_dial(&e);
        hears_nothing(&e);
        CHECK_OK(result);
        CHECK_ERR(ht_cast(c->node, ref, "x", NULL, 0),
                  i < 2 ? HT_OK : HT_ENOPROC);
        erl_close(&e);
        pipe_run(w, 1000);
    }
}

TEST(test_the_peers_dial_wins_if_its_name_is_greater)
{
    start(USUAL);
    dial("erlang:e@h");
    CHECK(erl_accept(&f));
    assert_string_equal(erl_greet(&e), "ok_simultaneous");
    erl_say_status(&f, "nok");
    is_closed(&f);
    CHECK_ERR(result, HT_EUNKNOWN);
    CHECK(erl_prove(&e));
    hears_nothing(&e);
    CHECK_OK(result);
    pipe_run(w, 3000);
    assert_int_equal(pipe_dials(w), 1);
}

TEST(test_our_dial_wins_if_our_name_is_greater)
{
    start(USUAL);
    e.name = f.name = "a@h";
    dial("erlang:a@h");
    CHECK(erl_accept(&f));
    assert_string_equal(erl_greet(&e), "nok");
    is_closed(&e);
    erl_say_status(&f, "ok_simultaneous");
    CHECK(erl_challenge(&f, 1));
    hears_nothing(&f);
    CHECK_OK(result);
}

TEST(test_our_late_dial_does_not_end_the_peers_link)
{
    start(USUAL);
    dial("erlang:e@h");
    CHECK(erl_accept(&f) && erl_dial(&e));
    erl_say_status(&f, "alive");
    assert_string_equal(erl_read_status(&f), "false");
    hears_nothing(&e);
    CHECK_OK(result);
}

TEST(test_our_dial_waits_for_the_peers_dial_but_not_for_ever)
{
    uint64_t begun_ms;

    start(USUAL);
    begun_ms = pipe_now_ms(w);
    assert_string_equal(erl_greet(&f), "ok");
    CHECK_OK(pipe_connect(c, "erlang:e@h", NULL, false, NULL, NULL));
    while (!erl_accept(&e)) {
        CHECK(pipe_now_ms(w) < begun_ms + 30000);
        assert_string_not_equal(erl_greet(&f), "nok");
        pipe_run(w, 50);
    }
    CHECK(pipe_now_ms(w) >= begun_ms + 5000);
}

TEST(test_a_link_falls_only_to_a_proof)
{
    connected(USUAL);
    CHECK_OK(probe_link(c, &probes[NAMED], process(&e, 9)));
    HEARS_OP(&e, LINK);
    f.creation--;
    f.cookie = "wrong";
    CHECK(!erl_dial(&f));
    f.cookie = ERL_COOKIE;
    assert_string_equal(erl_greet(&f), "alive");
    erl_say_status(&f, "false");
    is_closed(&f);
    hears_nothing(&e);
    CHECK(erl_dial(&f));
    is_closed(&e);
    assert_int_equal(probes[NAMED].exit_kind, HT_EXIT_NOCONNECTION);
    CHECK_OK(ht_kill(c->node, probes[NAMED].ref));
    hears_nothing(&f);
}

TEST(test_our_challenge_is_not_answered)
{
    start(USUAL);
    f.name = "f@h";
    assert_string_equal(erl_greet(&f), "ok");
    (void)erl_read_status(&f); /* the challenge */
    dial("erlang:e@h");
    CHECK(erl_accept(&e));
    erl_say_status(&e, "ok");
    CHECK(!erl_challenge(&e, (uint32_t)hti_get_be(f.frame.data + 11, 4)));
    CHECK_ERR(result, HT_EAUTH);
}

TEST(test_a_hardtack_node_keeps_its_name)
{
    struct hti_foreign_pid pid;
    struct pipe_node *b;
    ht_ref ref;

    start(USUAL);
    e.name = "b@test";
    CHECK(erl_dial(&e));
    b = pipe_start(w, "b", NULL);
    CHECK_ERR(pipe_connect(b, "erlang:e@h", NULL, false, NULL, NULL),
              HT_ECONFIG);
    dial("b:1");
    is_closed(&e);
    assert_string_equal(erl_greet(&e), "not_allowed");
    /* Its actors have pids too. */
    ref = (ht_ref){hti_rt_find_node(c->node, "b@test"), 7};
    CHECK_OK(hti_rt_pid_out(c->node, ref, &pid));
    e.creation = pid.creation;
    CHECK(ht_ref_equal(process(&e, 7), ref));
}

TEST(test_a_hardtack_node_that_was_first_met_as_an_erlang_node)
{
    start((struct pipe_opts){.transitive = true});
    e.name = "b@test";
    dial("erlang:b@test");
    take_dial(&e);
    (void)pipe_start(w, "a", NULL);
    CHECK_OK(
        pipe_connect(pipe_start(w, "b", NULL), "a:1", NULL, false, NULL, NULL));
    pipe_settle(w);
    dial("a:1");
    is_closed(&e);
    CHECK(hti_rt_find_node(c->node, "b@test") != 0);
}

TEST(test_pings_and_silence)
{
    connected(USUAL);
    for (unsigned i = 1; i <= 10; i++) {
        pipe_run(w, 1000);
        hears_nothing(&e);
        assert_int_equal(e.pings, i);
    }
    pipe_run(w, 5000);
    CHECK_ERR(probes[WATCHER].node_reason, HT_ETIMEDOUT);
}

static void tell_nodes(void)
{
    ht_bytes ref;

    for (unsigned s = 0; !erl_next(&e); s++) {
        CHECK(s < 31);
        (void)erl_next(&f);
        pipe_run(w, 1000);
    }
    ref = erl_encode_ref(&e.m.ref);
    SAME(e.m.payload, TERM("[%t, erlang, nodes, []]", ref));
    erl_send(&e, TERM("{28, %t, %t, %t}", P, erl_actor(HTI_ERL_PID_NODE), ref),
             TERM("{%t, return, ['c@h', 'e@h', 'f@h', 'g@h:22', x]}", ref));
    pipe_settle(w);
}

TEST(test_transitive)
{
    start((struct pipe_opts){.transitive = true});
    f.name = "f@h";
    CHECK(erl_dial(&e));
    for (unsigned i = 1; i <= 2; i++) {
        erl_close(&f);
        tell_nodes();
        take_dial(&f);
        tell_nodes();
        assert_int_equal(pipe_dials(w), i);
    }
    CHECK_OK(hti_cluster_disconnect(c->cluster, "f@h"));
    tell_nodes();
    assert_int_equal(pipe_dials(w), 2);
}

TEST(test_a_link_without_the_right_to_stop)
{
    struct probe *p = &probes[NAMELESS];

    connected(USUAL);
    CHECK_OK(probe_cast(c, p, process(&e, 9), "x"));
    HEARS_OP(&e, SEND);
    for (unsigned agrees = 0; agrees < 2; agrees++) {
        erl_send(&e, TERM("{1, %t, %t}", P, erl_actor(NAMELESS)), NOTHING);
        hears_nothing(&e);
        CHECK_OK(agrees ? probe_link(c, p, process(&e, 9)) : HT_OK);
        erl_send(&e, TERM("{24, %t, %t}", P, erl_actor(NAMELESS)),
                 TERM("boom"));
        hears_nothing(&e);
        assert_int_equal(p->exits, agrees);
    }
    erl_send(&e, TERM("{1, %t, %t}", P, erl_actor(NAMELESS)), NOTHING);
    hears_nothing(&e);
    CHECK_OK(ht_kill(c->node, p->ref));
    HEARS(&e, EXIT, "killed");
}

static void sync_scope(const char *scope, ht_bytes pids)
{
    erl_send(&e,
             TERM("{22, %t, %t}", P,
                  erl_actor(hti_erl_name_pid(hti_bytes_of(scope)))),
             TERM("{'$gen_cast', {sync, %t, [{g, %t}]}}", P, pids));
    pipe_settle(w);
}

TEST(test_a_sync_replaces_the_members_of_one_scope)
{
    connected(USUAL);
    CHECK_OK(ht_group_join(c->node, "chat", "room", probes[MEMBER].ref));
    sync_scope("chat", TERM("[%t]", P));
    sync_scope("pg", TERM("[%t, %t, %t]", P, P, erl_pid(&e, 10)));
    sync_scope("pg", TERM("[%t]", erl_pid(&e, 10)));
    assert_int_equal(ht_group_members(c->node, NULL, ":g", NULL, 0), 1);
    assert_int_equal(ht_group_members(c->node, "chat", ":g", NULL, 0), 1);
}

TEST(test_erlang_nodes_have_a_silence_of_their_own)
{
    start(USUAL);
    c->cluster->identity.erlang_silence_ms = 60000;
    CHECK(erl_dial(&e));
    hears_nothing(&e);
    pipe_run(w, 59000);
    CHECK(hti_rt_find_node(c->node, "e@h") != 0);
    pipe_run(w, 2000);
    CHECK_ERR(probes[WATCHER].node_reason, HT_ETIMEDOUT);
}

/* Answers the node's next question for the peer's nodes, which must come within
 * two heartbeats. */
static void tell_soon(const char *nodes)
{
    ht_bytes ref, list;

    for (unsigned s = 0; !erl_next(&e); s++) {
        CHECK(s < 3);
        pipe_run(w, 1000);
    }
    ref = erl_encode_ref(&e.m.ref);
    list = TERM(nodes);
    erl_send(&e, TERM("{28, %t, %t, %t}", P, erl_actor(HTI_ERL_PID_NODE), ref),
             TERM("{%t, return, %t}", ref, list));
    pipe_settle(w);
}

TEST(test_a_new_node_is_dialled_soon_and_a_dead_one_seldom)
{
    start((struct pipe_opts){.transitive = true});
    f.name = "f@h";
    CHECK(erl_dial(&e));
    tell_soon("[]");
    tell_soon("['f@h']");
    CHECK(erl_accept(&f));
    erl_close(&f);
    for (unsigned i = 0; i < 5; i++) {
        tell_soon("['f@h']");
    }
    assert_int_equal(pipe_dials(w), 1);
}

CHECK_MAIN(NULL, finish)

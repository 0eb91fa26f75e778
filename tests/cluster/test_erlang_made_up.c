/* SPDX-License-Identifier: Apache-2.0 */
/* Pids and atoms that somebody has made up do not harm an Erlang node. */
#include "tests/cluster/erlang_fixture.h"

#define WIDE       (UINT64_C(1) << 15)
#define IMPOSSIBLE (UINT64_C(1) << 28)

static ht_err send_term(ht_bytes term)
{
    ht_term t = HT_TERM_INIT;

    ht_term_format(&t, "[%t]", term);
    return ht_term_send(c->node, process(&e, 9), &t);
}

static void is_refused(uint64_t pid)
{
    const ht_ref to = process(&e, pid);
    struct probe *p = &probes[NAMED];

    CHECK_ERR(ht_cast(c->node, to, "x", NULL, 0), HT_ENOPROC);
    CHECK_ERR(probe_call(c, p, to, "x", "", 100), HT_ENOPROC);
    CHECK_ERR(ht_kill(c->node, to), HT_ENOPROC);
    CHECK_ERR(send_term(erl_pid(&e, pid)), HT_EINVAL);
    CHECK_OK(probe_monitor(c, p, to));
    CHECK_OK(probe_link(c, p, to));
    hears_nothing(&e);
    CHECK(p->downs == 1 && p->exits == 1);
}

TEST(test_a_node_gets_the_bits_that_it_has_used)
{
    connected(USUAL);
    is_refused(WIDE);
    erl_send(&e, TERM("{6, %t, '', named}", P),
             TERM("{x, [%t]}", erl_pid(&e, WIDE + 1)));
    hears_nothing(&e);
    CHECK_OK(ht_kill(c->node, process(&e, WIDE)));
    CHECK_ERR(ht_kill(c->node, process(&e, 2 * WIDE)), HT_ENOPROC);
}

TEST(test_a_node_says_that_it_has_wide_pids)
{
    start(USUAL);
    e.has_wide_pids = true;
    CHECK(erl_dial(&e));
    CHECK_ERR(ht_kill(c->node, process(&e, WIDE)), HT_ENOCONN);
    assert_int_equal(probes[WATCHER].ups, 0);
    hears_nothing(&e);
    is_refused(IMPOSSIBLE);
    CHECK_OK(ht_kill(c->node, process(&e, WIDE)));
}

TEST(test_a_third_node)
{
    connected(USUAL);
    f.name = "f@h";
    CHECK(erl_dial(&f));
    hears_nothing(&f);
    CHECK_ERR(send_term(erl_pid(&f, WIDE)), HT_EINVAL);
    for (unsigned in_tag = 0; in_tag < 2; in_tag++) {
        erl_send(&e, TERM("{6, %t, '', calculator}", P),
                 TERM("{'$gen_call', {%t, %t}, {add, 1, 2}}",
                      erl_pid(&f, in_tag ? 8 : WIDE),
                      erl_pid(&f, in_tag ? WIDE : 8)));
        hears_nothing(&f);
    }
}

/* ---- atoms -------------------------------------------------------------- */

static ht_err cast_methods(ht_actor *self, void *ret_count)
{
    unsigned *n = ret_count;
    char method[32];

    do {
        snprintf(method, sizeof method, "m%u", (*n)++);
    } while (ht_cast(ht_actor_node(self), process(&e, 9), method, NULL, 0) ==
             HT_OK);
    return HT_OK;
}

static ht_err pass_on(ht_actor *self, const ht_msg *msg, ht_call asked)
{
    ht_bytes args = ht_msg_args(msg);

    return ht_forward(self, asked, &(ht_dest){.ref = process(&e, 9)},
                      ht_msg_variant(msg), args.data, args.len);
}

TEST(test_a_client_uses_up_only_its_own_atoms)
{
    static const ht_behavior client = {.init = cast_methods, .handle = pass_on};
    unsigned count = 0;
    const ht_actor_spec spec = {
        .behavior = &client, .arg = &count, .system = true, .unlisted = true};

    connected(USUAL);
    CHECK_OK(ht_spawn(c->node, &spec, NULL));
    assert_int_equal(count, 4096 + 1);
    CHECK_ERR(ht_atom_reserve(c->node, "a", HT_ATOM_STRANGER), HT_EBUSY);
    CHECK_OK(ht_atom_reserve(c->node, "a", HT_ATOM_USER));
    CHECK_OK(ht_atom_reserve(c->node, "a", HT_ATOM_STRANGER));
    CHECK_OK(ht_cast(c->node, process(&e, 9), "b", NULL, 0));
}

TEST(test_atoms_in_terms_and_in_forwarded_calls)
{
    static const ht_behavior front = {.handle = pass_on};

    connected(USUAL);
    CHECK_OK(ht_spawn(
        c->node, &(ht_actor_spec){.behavior = &front, .name = "front"}, NULL));
    CHECK_OK(send_term(TERM("known")));
    HEARS_OP(&e, SEND);
    c->cluster->erl->atoms[HTI_ERL_BY_RELAY] = UINT32_MAX;
    call(TERM("front"), TERM("{known, new}"));
    HEARS_OP(&e, ALIAS_SEND);
    call(TERM("front"), TERM("{known, known}"));
    HEARS_OP(&e, MONITOR);
    c->cluster->erl->atoms[HTI_ERL_BY_TERM] = UINT32_MAX;
    CHECK_ERR(send_term(TERM("#{1 => an_atom_with_a_long_name}")), HT_EBUSY);
    f.name = "new@h";
    CHECK_ERR(send_term(erl_pid(&f, 1)), HT_EBUSY);
    CHECK_OK(send_term(TERM("{known, ok, yes, %t}", P)));
}

CHECK_MAIN(NULL, finish)

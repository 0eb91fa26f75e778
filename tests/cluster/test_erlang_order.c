/* SPDX-License-Identifier: Apache-2.0 */
/* What one sender sends to an Erlang node stays in order. */
#include "tests/cluster/erlang_fixture.h"
#include "tests/lib/pipe_process.h"

enum { BULK = 5 };

static void cast_bulk(void)
{
    static const char large[150000];

    for (unsigned i = 0; i < BULK; i++) {
        ht_term t = HT_TERM_INIT;

        ht_term_binary(&t, large, sizeof(large));
        CHECK_OK(ht_term_cast(c->node, process(&e, 9), &t));
    }
}

static void hears_bulk(void)
{
    for (unsigned i = 0; i < BULK; i++) {
        HEARS_OP(&e, SEND);
    }
}

TEST(test_a_name_and_a_stop_do_not_pass_a_pid)
{
    connected(USUAL);
    cast_bulk();
    CHECK_OK(ht_cast_name(c->node, "e@h", "server", "last", NULL, 0));
    CHECK_OK(ht_stop(c->node, process(&e, 9), NULL));
    hears_bulk();
    HEARS_OP(&e, REG_SEND);
    HEARS_OP(&e, EXIT2);
}

static void ignore(ht_actor *, const ht_reply *, void *)
{
}

static ht_err call_behind_bulk(ht_actor *self, void *)
{
    cast_bulk();
    return ht_call_async(self, process(&e, 9), "get", NULL, 0, 10, ignore, NULL,
                         NULL);
}

/* The timeout comes from the scheduler, which is another sender. */
TEST(test_a_call_that_times_out_leaves_no_monitor)
{
    static const ht_behavior caller = {.init = call_behind_bulk};

    connected(USUAL);
    pipe_raw_stall(e.end, true);
    CHECK_OK(ht_spawn(c->node, &(ht_actor_spec){.behavior = &caller}, NULL));
    pipe_run(w, 20);
    pipe_raw_stall(e.end, false);
    hears_bulk();
    HEARS_OP(&e, MONITOR); /* The call itself is not sent any more. */
    HEARS_OP(&e, DEMONITOR);
}

TEST(test_a_cast_that_can_never_be_sent_holds_up_no_other_cast)
{
    struct hti_configured_subprocess *subprocess;
    struct pipe_process *p;

    connected(USUAL);
    CHECK_OK(hti_configured_subprocess_new(c->node, "shop", &subprocess));
    p = pipe_process_start(c, subprocess);
    pipe_process_promote(p);
    CHECK_OK(ht_atom_reserve(c->node, "server", HT_ATOM_PROGRAM));
    c->cluster->erl->atoms[HTI_ERL_BY_PROGRAM] = INT32_MAX;
    CHECK_OK(ht_cast_name(p->node, "e@h", "server", "new_atom", NULL, 0));
    CHECK_OK(ht_cast_name(p->node, "e@h", "server", "ok", NULL, 0));
    pipe_process_settle(w);
    HEARS(&e, REG_SEND, "{'$gen_cast', ok}");
    hears_nothing(&e);
    pipe_process_stop(p);
    hti_configured_subprocess_free(subprocess);
}

CHECK_MAIN(NULL, finish)

/* SPDX-License-Identifier: Apache-2.0 */
/* Casts, calls and refs that the runtime sends to a peer, or takes from it. */
#include "actor/state/slot.h"
#include "tests/actor/remote_peer.h"

/* ---- out ---------------------------------------------------------------- */

TEST(test_casts_go_out)
{
    ht_msg *msg;

    CHECK_OK(ht_cast(node, there, "v", "x", 1));
    CHECK_OK(ht_msg_new("m", "y", 1, &msg));
    CHECK_OK(ht_send(node, there, &msg));
    CHECK(msg == NULL);
    CHECK_OK(ht_cast_name(node, "peer@host", "bob", "n", NULL, 0));
    TRACER_CHECK(&peer, "cast(2002.7:v:x) cast(2002.7:m:y) "
                        "cast(2002.0:n:>bob) ");
    cast_err = HT_EBUSY;
    CHECK_ERR(ht_cast(node, there, "v", NULL, 0), HT_EBUSY);
    CHECK_ERR(ht_cast_name(node, "no@body", "bob", "n", NULL, 0), HT_ENOCONN);
    CHECK(ht_is_alive(node, there));
    CHECK_OK(ht_stop(node, there, "x"));
    CHECK_OK(ht_kill(node, there));
    CHECK_OK(ht_drain(node, there));
    TRACER_CHECK(&peer, "cast(2002.7:v:) stop(7:normal) stop(7:killed) "
                        "stop(7:drained) ");
}

static void call(ht_actor *self, void *)
{
    a.err = ht_call_async(self, there, "q", NULL, 0, 100, tracer_on_reply, &a,
                          &a.call);
}

static void a_calls(void)
{
    tracer_do(node, &a, call, NULL);
    host_run(&host);
}

static bool complete(uint64_t from, uint64_t to, ht_err err, const char *data)
{
    bool ok =
        hti_rt_complete_call(node, last_tag, from, to, err, (ht_bytes){"", 0},
                             (ht_bytes){data, strlen(data)}, NULL);

    host_run(&host);
    return ok;
}

TEST(test_a_call_is_answered_by_whom_it_asked_only)
{
    a_calls();
    CHECK_OK(a.err);
    CHECK(hti_flights_pending(node) == 1);
    CHECK(!complete(PEER + 1, 7, HT_OK, "forged"));
    CHECK(!complete(PEER, 8, HT_OK, "forged"));
    CHECK(!complete(0, 7, HT_OK, "forged"));
    CHECK(complete(PEER, 7, HT_OK, "answer"));
    CHECK(!complete(PEER, 7, HT_OK, "twice"));
    TRACER_CHECK(&a, "reply(HT_OK:answer) ");
    TRACER_CHECK(&peer, "call(q:100) ");
    CHECK(hti_rt_calls_to(node, PEER) == 0);
    CHECK(hti_flights_pending(node) == 0);
    for (uint64_t tag = 0; tag < 70; tag++) {
        CHECK(!hti_rt_complete_call(node, tag << 56 | tag << 17 | tag, PEER, 7,
                                    HT_OK, (ht_bytes){}, (ht_bytes){}, NULL));
    }
}

TEST(test_a_call_that_cannot_leave_is_an_error_only)
{
    call_err = HT_EBUSY;
    a_calls();
    CHECK_ERR(a.err, HT_EBUSY);
    host_advance(&host, 1000);
    TRACER_CHECK(&a, "");
    TRACER_CHECK(&peer, "call(q:100) ");
    CHECK(hti_rt_calls_to(node, PEER) == 0);
}

TEST(test_a_call_while_the_node_goes_down_ends_once)
{
    down_in_call = true;
    a_calls();
    CHECK_OK(a.err);
    TRACER_CHECK(&a, "reply(HT_ENODEDOWN:) ");
    CHECK(hti_rt_calls_to(node, PEER) == 0);
    call_err = HT_ENOCONN;
    a_calls();
    CHECK_OK(a.err);
    TRACER_CHECK(&a, "reply(HT_ENODEDOWN:) ");
    CHECK(hti_rt_calls_to(node, PEER) == 0);
}

TEST(test_a_timeout_tells_the_peer)
{
    a_calls();
    host_advance(&host, 100);
    TRACER_CHECK(&a, "reply(HT_ETIMEDOUT:) ");
    TRACER_CHECK(&peer, "call(q:100) cancel(7) ");
    CHECK(!complete(PEER, 7, HT_OK, "late"));
    CHECK(hti_rt_calls_to(node, PEER) == 0);
}

static void cancel(ht_actor *self, void *)
{
    a.err = ht_call_cancel(self, a.call);
}

TEST(test_a_cancel_and_an_end_tell_the_peer)
{
    a_calls();
    tracer_do(node, &a, cancel, NULL);
    host_run(&host);
    TRACER_CHECK(&peer, "call(q:100) cancel(7) ");
    a_calls();
    CHECK_OK(ht_kill(node, a.ref));
    host_run(&host);
    TRACER_CHECK(&peer, "call(q:100) cancel(7) ");
    CHECK(hti_rt_calls_to(node, PEER) == 0);
}

TEST(test_calls_fail_with_their_actor_or_node)
{
    ht_exit why = {.kind = HT_EXIT_NORMAL, .text = ""};

    a_calls();
    hti_rt_remote_ended(node, (ht_ref){PEER, 8}, &why, &last_tag, 1);
    host_run(&host);
    TRACER_CHECK(&a, "");
    hti_rt_remote_ended(node, there, &why, &last_tag, 1);
    host_run(&host);
    TRACER_CHECK(&a, "reply(HT_ENOPROC:) ");
    a_calls();
    hti_rt_node_down(node, PEER + 1, HT_EIO);
    host_run(&host);
    TRACER_CHECK(&a, "");
    hti_rt_node_down(node, PEER, HT_EIO);
    host_run(&host);
    TRACER_CHECK(&a, "reply(HT_ENODEDOWN:) ");
    CHECK(hti_rt_calls_to(node, PEER) == 0);
}

static void call_peer(ht_actor *self, void *handle)
{
    CHECK_OK(ht_call_async(self, (ht_ref){*(uint64_t *)handle, 7}, "q", NULL, 0,
                           HT_INFINITE, tracer_on_reply, &a, NULL));
}

TEST(test_each_node_has_its_own_calls)
{
    uint64_t handles[] = {PEER, PEER + 256, PEER_REBORN, PEER};

    for (unsigned i = 0; i < 4; i++) {
        tracer_do(node, &a, call_peer, &handles[i]);
    }
    host_run(&host);
    hti_rt_node_down(node, PEER, HT_EIO);
    host_run(&host);
    TRACER_CHECK(&a, "reply(HT_ENODEDOWN:) reply(HT_ENODEDOWN:) ");
    for (unsigned i = 1; i < 3; i++) {
        CHECK(hti_rt_calls_to(node, handles[i]) == 1);
        hti_rt_node_down(node, handles[i], HT_EIO);
        host_run(&host);
        TRACER_CHECK(&a, "reply(HT_ENODEDOWN:) ");
        CHECK(hti_rt_calls_to(node, handles[i]) == 0);
    }
}

TEST(test_a_large_answer_is_kept_not_copied)
{
    struct hti_buf *buf = hti_buf_new(10000);

    memset(buf->data, 'x', 10000);
    a_calls();
    CHECK(hti_rt_complete_call(node, last_tag, PEER, 7, HT_OK, (ht_bytes){},
                               (ht_bytes){buf->data, 10000}, buf));
    CHECK(atomic_load(&buf->refs) == 2);
    host_run(&host);
    CHECK(atomic_load(&buf->refs) == 1);
    hti_buf_unref(buf);
}

/* ---- in ----------------------------------------------------------------- */

TEST(test_incoming_casts_reach_only_permitted_actors)
{
    struct hti_view view = view_to(a.ref.pid, "v");
    static struct tracer hidden, secret;

    CHECK_OK(hti_rt_deliver_cast(node, (ht_ref){PEER, 9}, &member, &view));
    host_run(&host);
    TRACER_CHECK(&a, "v(x) ");
    CHECK(a.from.node == PEER && a.from.pid == 9);
    CHECK_ERR(hti_rt_deliver_cast(node, (ht_ref){}, &ractor, &view),
              HT_EDENIED);
    CHECK_OK(ht_register(node, "a", a.ref));
    TRACER_CHECK(&peer, "advertise(a) named(a) ");
    CHECK_OK(hti_rt_deliver_cast(node, (ht_ref){}, &ractor, &view));

    view.to = 12345678;
    CHECK_ERR(hti_rt_deliver_cast(node, (ht_ref){}, &member, &view),
              HT_ENOPROC);
    view.to_name = (ht_bytes){"a", 1};
    CHECK_OK(hti_rt_deliver_cast(node, (ht_ref){}, &member, &view));
    view.to_name = (ht_bytes){"nobody", 6};
    CHECK_ERR(hti_rt_deliver_cast(node, (ht_ref){}, &member, &view),
              HT_ENOPROC);
    host_run(&host);

    tracer_spawn(node, &hidden, &(ht_actor_spec){.local_only = true});
    view = view_to(hidden.ref.pid, "v");
    CHECK_ERR(hti_rt_deliver_cast(node, (ht_ref){}, &member, &view),
              HT_EDENIED);
    CHECK_OK(ht_spawn(node,
                      &(ht_actor_spec){.behavior = &tracer_behavior,
                                       .arg = &secret,
                                       .name = "$secret",
                                       .unlisted = true},
                      &secret.ref));
    TRACER_CHECK(&peer, "");
    view = view_to(secret.ref.pid, "v");
    CHECK_OK(hti_rt_deliver_cast(node, (ht_ref){}, &member, &view));
    CHECK_ERR(hti_rt_deliver_cast(node, (ht_ref){}, &ractor, &view),
              HT_EDENIED);
}

TEST(test_a_large_message_is_kept_not_copied)
{
    struct hti_buf *buf = hti_buf_new(10000);
    struct hti_view view = {.variant = {"v", 1},
                            .args = {buf->data, 4096},
                            .to = a.ref.pid,
                            .owner = buf};

    memset(buf->data, 'x', 10000);
    CHECK_OK(hti_rt_deliver_cast(node, (ht_ref){}, &member, &view));
    CHECK(atomic_load(&buf->refs) == 1);
    view.args.len = 4097;
    CHECK_OK(hti_rt_deliver_cast(node, (ht_ref){}, &member, &view));
    CHECK(atomic_load(&buf->refs) == 2);
    host_run(&host);
    CHECK(atomic_load(&buf->refs) == 1);
    hti_buf_unref(buf);
}

static ht_err
deliver(const struct tracer *to, uint64_t tag, uint32_t timeout_ms)
{
    struct hti_view view = view_to(to->ref.pid, "q");
    struct hti_origin origin = {
        .caller = {PEER, 9}, .node = PEER, .to = to->ref.pid, .tag = tag};

    return hti_rt_deliver_call(node, &origin, &member, &view, timeout_ms);
}

static void answer(ht_actor *self, void *arg)
{
    struct hti_origin origin;

    CHECK_OK(hti_rt_call_origin(self, a.calls[0], &origin));
    CHECK(origin.node == PEER && origin.caller.pid == 9);
    a.err = ht_reply_ok(self, a.calls[0], arg, strlen(arg));
    CHECK_ERR(hti_rt_call_origin(self, a.calls[0], &origin), HT_ENOENT);
}

TEST(test_calls_come_in_and_are_answered_once)
{
    a.echo = true;
    CHECK_OK(deliver(&a, 1, 1000));
    host_run(&host);
    TRACER_CHECK(&peer, "reply(1:HT_OK:x) ");
    a.echo = false;
    CHECK_OK(deliver(&a, 2, HT_INFINITE));
    host_advance(&host, 100000);
    tracer_do(node, &a, answer, "later");
    host_run(&host);
    TRACER_CHECK(&peer, "reply(2:HT_OK:later) ");
}

TEST(test_calls_from_peers_are_reaped)
{
    CHECK_OK(deliver(&a, 1, 50));
    host_advance(&host, 150);
    TRACER_CHECK(&peer, "reply(1:HT_EEXPIRED:) ");
    CHECK(hti_rt_is_idle(node));
    /* and what is late is not handled */
    a.trace[0] = '\0';
    CHECK_OK(deliver(&a, 2, 50));
    host.now_ns += 60000000;
    host_run(&host);
    TRACER_CHECK(&a, "");
    TRACER_CHECK(&peer, "reply(2:HT_EEXPIRED:) ");
}

TEST(test_a_cancelled_call_from_a_peer_is_not_handled)
{
    CHECK_OK(deliver(&a, 1, 1000));
    CHECK_OK(deliver(&a, 2, 1000));
    CHECK_OK(signal_from(HTI_SIGNAL_CANCEL, 0, a.ref.pid, 1, NULL));
    host_run(&host);
    TRACER_CHECK(&a, "?q(x) ");
    TRACER_CHECK(&peer, "reply(1:HT_ECANCELLED:) ");
}

TEST(test_calls_from_peers_end_with_the_actor)
{
    CHECK_OK(deliver(&a, 1, 1000));
    host_run(&host);
    CHECK_OK(deliver(&a, 2, 1000));
    CHECK_OK(ht_kill(node, a.ref));
    host_run(&host);
    TRACER_CHECK(&peer, "reply(1:HT_ENOPROC:actor ended) "
                        "reply(2:HT_ENOPROC:actor ended) ");
    CHECK_ERR(deliver(&a, 3, 1000), HT_ENOPROC);
    b.ret = HT_EIO;
    CHECK_OK(deliver(&b, 4, 1000));
    host_run(&host);
    TRACER_CHECK(&peer, "reply(4:HT_EFAILED:input or output failed) ");
}

static void on_change(ht_actor *, ht_call, ht_err state, void *)
{
    tracer_note(&a, "%s ", ht_errname(state));
}

static void watch_calls(ht_actor *self, void *)
{
    for (unsigned i = 0; i < a.calls_count; i++) {
        CHECK_OK(ht_call_watch(self, a.calls[i], on_change, NULL, NULL));
    }
}

TEST(test_a_node_that_goes_down_cancels_only_its_own_calls)
{
    for (uint64_t tag = 1; tag <= 3; tag++) {
        CHECK_OK(deliver(&a, tag, HT_INFINITE));
    }
    tracer_do(node, &a, watch_calls, NULL);
    tracer_do(node, &a, answer, "x");
    host_run(&host);
    TRACER_CHECK(&a, "?q(x) ?q(x) ?q(x) ");
    hti_rt_node_down(node, PEER_REBORN, HT_EIO);
    host_run(&host);
    TRACER_CHECK(&peer, "reply(1:HT_OK:x) ");
    hti_rt_node_down(node, PEER, HT_EIO);
    host_run(&host);
    TRACER_CHECK(&a, "HT_ECANCELLED HT_ECANCELLED ");
    TRACER_CHECK(&peer, "reply(2:HT_ECANCELLED:) reply(3:HT_ECANCELLED:) ");
}

static void keep_calls(uint64_t first_tag, uint64_t last)
{
    for (uint64_t tag = first_tag; tag <= last; tag++) {
        CHECK_OK(deliver(&a, tag, HT_INFINITE));
    }
    host_run(&host);
}

TEST(test_a_full_table_grows_unless_half_of_it_is_gone)
{
    const ht_actor *callee = hti_actor_find(node, a.ref.pid);

    keep_calls(1, 1);
    CHECK(callee->answers_cap == 1);
    keep_calls(2, 16);
    gone_below = 9;
    hti_rt_node_down(node, PEER, HT_EIO);
    keep_calls(17, 24);
    CHECK(callee->answers_open == 16 && callee->answers_cap == 16);
    gone_below = 10;
    hti_rt_node_down(node, PEER, HT_EIO);
    keep_calls(25, 25);
    CHECK(callee->answers_open == 16 && callee->answers_cap == 32);
    /* The place that became free is not lost. */
    keep_calls(26, 41);
    CHECK(callee->answers_open == 32 && callee->answers_cap == 32);
}

static ht_err keep_open(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

TEST(test_a_table_at_its_limit_is_not_searched)
{
    static const ht_behavior keeper = {.handle = keep_open};
    const ht_actor *callee;

    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &keeper}, &b.ref));
    callee = hti_actor_find(node, b.ref.pid);
    for (uint64_t tag = 1; tag <= HTI_ANSWERS_MAX; tag++) {
        CHECK_OK(deliver(&b, tag, tag % 2 == 0 ? 1000 : HT_INFINITE));
        host_run(&host);
    }
    links_checked = 0;
    hti_rt_node_down(node, PEER + 1, HT_EIO);
    CHECK_OK(deliver(&b, HTI_ANSWERS_MAX + 1, 1000));
    host_run(&host);
    TRACER_CHECK(&peer, "reply(65537:HT_EOVERLOAD:the actor has too many calls "
                        "that it has not answered) ");
    CHECK(links_checked <= 1);
    hti_rt_node_down(node, PEER, HT_EIO);
    host_run(&host);
    CHECK(callee->answers_open == 0);
}

/* ---- refs --------------------------------------------------------------- */

TEST(test_refs_of_peers_travel)
{
    uint8_t instance[16];
    ht_ref ref;

    CHECK_OK(hti_rt_ref_out(node, there, instance));
    CHECK_OK(hti_rt_ref_in(node, instance, 7, &ref));
    CHECK(ht_ref_equal(ref, there));
    instance[0] = 1;
    CHECK_ERR(hti_rt_ref_in(node, instance, 7, &ref), HT_ENOMEM);
}

/* ---- casts that a link refuses ------------------------------------------- */

TEST(test_a_broadcast_is_partial_whichever_error_the_link_returns)
{
    const ht_ref refs[] = {{PEER, 7}, a.ref};
    ht_dest to = {.refs = refs, .refs_count = 1, .all = true};

    cast_err = HT_ETOOBIG;
    CHECK_ERR(ht_cast_to(node, &to, "x", NULL, 0), HT_ETOOBIG);
    to.refs_count = 2;
    CHECK_ERR(ht_cast_to(node, &to, "x", NULL, 0), HT_EPARTIAL);
    CHECK(strstr(ht_explain(node, HT_EPARTIAL), ht_strerror(HT_ETOOBIG)));
    host_run(&host);
    TRACER_CHECK(&a, "x() ");
}

CHECK_MAIN(setup, teardown)

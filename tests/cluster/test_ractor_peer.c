/* SPDX-License-Identifier: Apache-2.0 */
/* A ractor node, played by hand, against a whole Hardtack node: what it is
 * told, what it may do, and what its silence means. */
#include "tests/cluster/ractor_handshake.h"
#include "tests/lib/check.h"
#include "tests/lib/probe.h"

static struct pipe_node *a;
static struct pipe_end *end;
static struct probe pa;

static void start(void)
{
    struct pipe_opts opts = {
        .ractor_cookie = COOKIE, .any_peer = true, .outbox_bytes_max = 1 << 20};

    w = pipe_new(31);
    a = pipe_start(w, "a", &opts);
    memset(&pa, 0, sizeof pa);
    pa.trap_exit = true;
    CHECK_OK(probe_spawn(a, "pa", false, &pa));
}

static void handshake(const char *name)
{
    struct hti_decoded d;

    end = pipe_raw(a);
    send_name(end, name, "rust:9", 77);
    send_reply(end, receive_challenge(end), 4711);
    receive_auth(end, &d);
    assert_int_equal(d.m.auth->msg_case,
                     HARDTACK__WIRE__AUTHENTICATION_MESSAGE__MSG_SERVER_ACK);
    hti_decoded_fini(&d);
}

/* What came since, as words; replies and casts with their bytes. */
static const char *receive_all(void)
{
    static char words[4096];
    size_t at = 0;
    long len;

    pipe_settle(w);
    words[0] = '\0';
    while ((len = pipe_raw_receive(end, payload, sizeof payload)) > 0) {
        struct hti_envelope e;
        struct hti_decoded d;
        int n = 0;

        CHECK_OK(hti_envelope_decode(payload, (size_t)len, &e));
        if (e.kind == HTI_ENVELOPE_CAST) {
            CHECK(e.u.cast.trace.len == 0);
            n = snprintf(words + at, sizeof words - at, "cast:%.*s from:%u ",
                         (int)e.u.cast.variant.len,
                         (const char *)e.u.cast.variant.data,
                         (unsigned)e.u.cast.from);
        } else if (e.kind == HTI_ENVELOPE_CALL) {
            n = snprintf(words + at, sizeof words - at, "call:%.*s ",
                         (int)e.u.call.m.variant.len,
                         (const char *)e.u.call.m.variant.data);
        } else if (e.kind == HTI_ENVELOPE_REPLY) {
            n = snprintf(words + at, sizeof words - at, "reply:%.*s error:%u ",
                         (int)e.u.reply.what.len,
                         (const char *)e.u.reply.what.data, e.u.reply.error);
        } else if (e.kind == HTI_ENVELOPE_CONTROL) {
            CHECK_OK(hti_decode(&hardtack__wire__control_message__descriptor,
                                e.body, &d));
            n = snprintf(words + at, sizeof words - at, "%s ",
                         d.m.control->msg_case ==
                                 HARDTACK__WIRE__CONTROL_MESSAGE__MSG_SPAWN
                             ? "spawn"
                         : d.m.control->msg_case ==
                                 HARDTACK__WIRE__CONTROL_MESSAGE__MSG_PG_JOIN
                             ? "join"
                         : d.m.control->msg_case ==
                                 HARDTACK__WIRE__CONTROL_MESSAGE__MSG_TERMINATE
                             ? "terminate"
                         : d.m.control->msg_case ==
                                 HARDTACK__WIRE__CONTROL_MESSAGE__MSG_READY
                             ? "ready"
                             : "other");
            hti_decoded_fini(&d);
        } else {
            n = snprintf(words + at, sizeof words - at, "kind:%d ", e.kind);
        }
        at += (size_t)n;
    }
    if (len < 0) {
        snprintf(words + at, sizeof words - at, "end");
    }
    return words;
}

static void send_call(uint64_t to, const char *variant, uint64_t tag)
{
    struct hti_wire_call call = {.m.to = to, .tag = tag};

    call.m.variant = (ht_bytes){variant, strlen(variant)};
    call.m.what = (ht_bytes){"hi", 2};
    call.m.from = 99; /* Hardtack's fields: not ractor's to use */
    call.m.to_name = (ht_bytes){NULL, 0};
    call.has_timeout = true;
    call.timeout_ms = 1000;
    pipe_raw_send_frame(end, hti_frame_call(&call, 0));
}

static ht_ref remote_member(const char *group)
{
    ht_ref refs[4] = {{0, 0}};
    size_t count = ht_group_members(a->node, NULL, group, refs, 4);

    return count > 0 ? refs[count - 1] : (ht_ref){0, 0};
}

static void send_join(uint64_t pid, const char *group, bool join)
{
    pipe_raw_send_frame(
        end, hti_frame_group(join, HT_SCOPE_DEFAULT, group, &pid, NULL, 1));
}

static void note_peer(const ht_peer_info *info, void *arg)
{
    *(ht_peer_info *)arg = *info;
}

/* ---- tests -------------------------------------------------------------- */

TEST(test_sync_in_order)
{
    start();
    CHECK_OK(ht_group_join(a->node, NULL, "g", pa.ref));
    handshake("rust@test");
    assert_string_equal(receive_all(), "spawn join ready ");
    CHECK_OK(ht_kill(a->node, pa.ref));
    /* Terminate first; what follows of groups is of no effect. */
    CHECK(strncmp(receive_all(), "terminate ", 10) == 0);
    pipe_free(w);
}

TEST(test_calls_in)
{
    struct probe secret = {};

    start();
    CHECK_OK(probe_spawn(a, NULL, false, &secret));
    handshake("rust@test");
    receive_all();
    send_call(pa.ref.pid, "echo", 1);
    assert_string_equal(receive_all(), "reply:hi error:0 ");
    CHECK(ht_ref_is_none(pa.from));
    /* Errors are silence, and what was not announced cannot be reached. */
    send_call(pa.ref.pid, "fail", 2);
    send_call(secret.ref.pid, "echo", 3);
    send_call(12345, "echo", 4);
    assert_string_equal(receive_all(), "");
    CHECK(pa.calls == 2 && secret.calls == 0);
    pipe_free(w);
}

TEST(test_an_actor_that_becomes_a_system_actor_is_out_of_reach)
{
    start();
    handshake("rust@test");
    send_call(pa.ref.pid, "echo", 1);
    receive_all();
    CHECK_OK(ht_register(a->node, "hardtack.x", pa.ref));
    send_call(pa.ref.pid, "echo", 2);
    receive_all();
    assert_int_equal(pa.calls, 1);
    pipe_free(w);
}

TEST(test_the_members_of_a_ractor_node_share_one_turn_in_a_group)
{
    unsigned local = 0;
    ht_ref picked;

    start();
    CHECK_OK(ht_group_join(a->node, NULL, "g", pa.ref));
    handshake("rust@test");
    for (uint64_t pid = 5; pid < 9; pid++) {
        send_join(pid, "g", true);
    }
    receive_all();
    assert_int_equal(ht_group_members(a->node, NULL, "g", NULL, 0), 5);
    for (unsigned i = 0; i < 10; i++) {
        CHECK_OK(ht_group_pick(a->node, NULL, "g", false, &picked));
        local += ht_ref_equal(picked, pa.ref);
    }
    assert_int_equal(local, 5);
    pipe_free(w);
}

/* It cannot be told to stop, so it is read no faster than its messages are
 * handled.  That costs it neither messages nor the link. */
TEST(test_a_burst_is_not_lost)
{
    enum { BURST = 20000 };
    struct hti_wire_cast cast = {.variant = {"x", 1}};
    ht_peer_info info;

    start();
    handshake("rust@test");
    receive_all();
    pipe_hold(a, true);
    cast.to = pa.ref.pid;
    for (unsigned i = 0; i < BURST; i++) {
        pipe_raw_send_frame(end, hti_frame_cast(&cast, 0));
    }
    pipe_run(w, 60000);
    ht_peer_each(a->node, note_peer, &info);
    CHECK(info.received_frames > 4096 && info.received_frames < BURST);
    pipe_hold(a, false);
    pipe_settle(w);
    CHECK(pa.casts == BURST);
    pipe_free(w);
}

TEST(test_casts_and_calls_out)
{
    struct hti_wire_reply reply = {.what = {"yes", 3}};
    ht_ref ref;

    start();
    handshake("rust@test");
    receive_all();
    send_join(0, "rust", true); /* makes the actor, too; pid 0 is one */
    pipe_raw_send_frame(end, hti_frame_ready());
    pipe_settle(w);
    ref = remote_member("rust");
    CHECK(ref.node != 0 && ref.pid == 0);
    CHECK_OK(probe_cast(a, &pa, ref, "Hey"));
    assert_string_equal(receive_all(), "cast:Hey from:0 ");
    ht_trace_set(&(ht_trace){.trace_id = {1}, .hops = 9});
    CHECK_OK(ht_cast(pa.node, ref, "Traced", NULL, 0));
    ht_trace_set(NULL);
    assert_string_equal(receive_all(), "cast:Traced from:0 ");
    CHECK_OK(probe_call(a, &pa, ref, "Ask", "?", 0));
    {
        struct hti_envelope e;
        long len;

        pipe_settle(w);
        len = pipe_raw_receive(end, payload, sizeof payload);
        CHECK(len > 0);
        CHECK_OK(hti_envelope_decode(payload, (size_t)len, &e));
        assert_int_equal(e.kind, HTI_ENVELOPE_CALL);
        reply.tag = e.u.call.tag;
        CHECK(e.u.call.has_timeout && e.u.call.timeout_ms == 5000);
    }
    pipe_raw_send_frame(end, hti_frame_reply(&reply, 0));
    pipe_settle(w);
    CHECK(pa.replies == 1 && pa.reply_err == HT_OK);
    assert_string_equal(pa.reply, "yes");
    /* What only Hardtack nodes can. */
    CHECK_ERR(probe_call_name(a, &pa, "rust@test", "x", "y", ""),
              HT_EUNSUPPORTED);
    CHECK_ERR(ht_kill(a->node, ref), HT_EUNSUPPORTED);
    CHECK_ERR(probe_monitor(a, &pa, (ht_ref){ref.node, 55}), HT_OK);
    pipe_settle(w);
    CHECK(pa.downs == 1 && pa.down_kind == HT_EXIT_NOPROC);
    pipe_free(w);
}

TEST(test_terminate_stands_for_down)
{
    uint64_t pid = 5;
    ht_ref ref;

    start();
    handshake("rust@test");
    receive_all();
    pipe_raw_send_frame(end, hti_frame_spawn(&pid, NULL, 1));
    pipe_raw_send_frame(end, hti_frame_spawn(&pid, NULL, 1));
    send_join(pid, "rust", true);
    pipe_settle(w);
    ref = remote_member("rust");
    CHECK_OK(probe_monitor(a, &pa, ref));
    CHECK_OK(probe_call(a, &pa, ref, "Ask", "", HT_INFINITE));
    pipe_settle(w);
    pipe_raw_send_frame(end, hti_frame_terminate(&pid, 1));
    send_join(pid, "rust", false); /* makes nothing */
    pipe_raw_send_frame(end, hti_frame_terminate(&pid, 1));
    pipe_settle(w);
    CHECK(pa.downs == 1 && pa.replies == 1);
    CHECK(pa.reply_err == HT_ENOPROC);
    CHECK(remote_member("rust").node == 0);
    CHECK_OK(ht_cast(a->node, ref, "x", NULL, 0)); /* nobody will hear it */
    pipe_free(w);
}

TEST(test_terminate_fails_the_calls_that_are_left)
{
    uint64_t pid = 5;

    start();
    handshake("rust@test");
    send_join(pid, "rust", true);
    send_join(pid + 1, "other", true);
    pipe_settle(w);
    CHECK_OK(
        probe_call(a, &pa, remote_member("other"), "Ask", "", HT_INFINITE));
    for (int i = 0; i < 90; i++) {
        CHECK_OK(probe_call(a, &pa, remote_member("rust"), "Ask", "",
                            i % 3 == 0 ? HT_INFINITE : 1));
        pipe_run(w, 2);
    }
    assert_int_equal(pa.replies, 60);
    pipe_raw_send_frame(end, hti_frame_terminate(&pid, 1));
    pipe_settle(w);
    CHECK(pa.replies == 90 && pa.reply_err == HT_ENOPROC);
    pipe_free(w);
}

TEST(test_each_session_is_a_new_node)
{
    ht_ref ref;

    start();
    handshake("rust@test");
    send_join(3, "rust", true);
    pipe_settle(w);
    ref = remote_member("rust");
    CHECK_OK(ht_cast(a->node, ref, "x", NULL, 0));
    pipe_raw_close(end);
    pipe_settle(w);
    CHECK(remote_member("rust").node == 0);
    CHECK_ERR(ht_cast(a->node, ref, "x", NULL, 0), HT_ENOPROC);
    handshake("rust@test");
    send_join(3, "rust", true);
    pipe_settle(w);
    CHECK(remote_member("rust").node != ref.node);
    CHECK_ERR(ht_cast(a->node, ref, "x", NULL, 0), HT_ENOPROC);
    pipe_free(w);
}

/* A name that was a Hardtack node's is not a ractor node's. */
TEST(test_pinned_names)
{
    struct pipe_node *b;

    start();
    b = pipe_start(w, "b", NULL);
    CHECK_OK(pipe_connect(b, "a:1", NULL, true, NULL, NULL));
    pipe_settle(w);
    pipe_stop(b);
    end = pipe_raw(a);
    send_name(end, "b@test", "rust:9", 77);
    assert_string_equal(receive_all(), "end");
    /* Nor one that is configured as one. */
    {
        struct hti_target target = {.address = "c:1", .name = "c@test"};

        CHECK_OK(hti_cluster_connect(a->cluster, &target, false, NULL, NULL));
    }
    end = pipe_raw(a);
    send_name(end, "c@test", "rust:9", 77);
    assert_string_equal(receive_all(), "end");
    pipe_free(w);
}

/* A stranger hands us our own challenge back, to get the answer from us. */
TEST(test_own_challenge_is_not_answered)
{
    struct pipe_end *first;
    uint32_t challenge;

    start();
    end = pipe_raw(a);
    first = end;
    send_name(end, "evil@test", "rust:9", 77);
    challenge = receive_challenge(end);
    end = pipe_raw(a);
    send_name(end, "rust@test", "rust:9", 77);
    send_reply(end, receive_challenge(end), challenge);
    assert_string_equal(receive_all(), "end");
    end = first;
    pipe_free(w);
}

/* With a constant challenge, a recorded digest would open any connection. */
TEST(test_each_connection_gets_another_challenge)
{
    uint32_t challenges[2];

    start();
    for (size_t i = 0; i < 2; i++) {
        end = pipe_raw(a);
        send_name(end, "rust@test", "rust:9", 77);
        challenges[i] = receive_challenge(end);
    }
    assert_int_not_equal(challenges[0], challenges[1]);
    pipe_free(w);
}

static void spawn_many(uint64_t count, const char *group)
{
    uint64_t pids[HTI_BATCH_MAX];

    for (uint64_t at = 0; at < count; at += HTI_BATCH_MAX) {
        for (uint64_t i = 0; i < HTI_BATCH_MAX; i++) {
            pids[i] = at + i;
        }
        pipe_raw_send_frame(
            end, group == NULL ? hti_frame_spawn(pids, NULL, HTI_BATCH_MAX)
                               : hti_frame_group(true, HT_SCOPE_DEFAULT, group,
                                                 pids, NULL, HTI_BATCH_MAX));
    }
}

TEST(test_announcing_too_much_does_not_cost_the_link)
{
    const uint64_t late = 1000000;
    ht_peer_info info;

    start();
    handshake("rust@test");
    receive_all();
    spawn_many(70000, NULL);
    /* A member of a group is still taken, and its end is noticed. */
    send_join(late, "late", true);
    assert_string_equal(receive_all(), "");
    CHECK_OK(probe_monitor(a, &pa, remote_member("late")));
    pipe_settle(w);
    CHECK(pa.downs == 0);
    pipe_raw_send_frame(end, hti_frame_terminate(&late, 1));
    spawn_many(70000, "all");
    send_call(pa.ref.pid, "echo", 1);
    assert_string_equal(receive_all(), "reply:hi error:0 ");
    CHECK(pa.downs == 1 && pa.down_kind == HT_EXIT_NORMAL);
    assert_int_equal(ht_group_members(a->node, NULL, "all", NULL, 0), 65536);
    ht_peer_each(a->node, note_peer, &info);
    CHECK(info.dropped > 0);
    pipe_free(w);
}

static void call_for_large(uint64_t tag, bool has_timeout)
{
    const struct hti_wire_call call = {
        .m = {.to = pa.ref.pid, .variant = {"large", 5}, .what = {"500000", 6}},
        .tag = tag,
        .has_timeout = has_timeout,
        .timeout_ms = 600000};

    pipe_raw_send_frame(end, hti_frame_call(&call, 0));
}

/* Counts the large replies by their bytes.  -1: the link has ended. */
static long count_replies(void)
{
    long len, bytes = 0;

    pipe_raw_stall(end, false);
    pipe_settle(w);
    while ((len = pipe_raw_read(end, payload, sizeof payload)) > 0) {
        bytes += len;
    }
    return len < 0 ? -1 : bytes / 500000;
}

/* Its further calls wait in the connection until it has taken the replies. */
TEST(test_a_peer_that_reads_late_gets_all_replies)
{
    start();
    handshake("rust@test");
    receive_all();
    pipe_raw_stall(end, true);
    for (uint64_t tag = 1; tag <= 20; tag++) {
        call_for_large(tag, true);
        pipe_settle(w);
    }
    CHECK(pa.calls < 10);
    assert_int_equal(count_replies(), 20);
    pipe_free(w);
}

/* The replies are more than seven outboxes.  A call with a timeout ends by
 * that, and one without ends with the link. */
TEST(test_no_call_hangs_if_replies_exceed_their_budget)
{
    for (unsigned has_timeout = 0; has_timeout < 2; has_timeout++) {
        start();
        handshake("rust@test");
        receive_all();
        pipe_raw_stall(end, true);
        for (uint64_t tag = 1; tag <= 20; tag++) {
            call_for_large(tag, has_timeout);
        }
        pipe_settle(w);
        assert_int_equal(count_replies(), has_timeout ? 14 : -1);
        pipe_free(w);
    }
}

/* Names that cannot be group names here are dropped; the link lives. */
TEST(test_strange_group_names_are_dropped)
{
    char name[HTI_NAME_BYTES_MAX + 2];

    start();
    handshake("rust@test");
    receive_all();
    memset(name, 'n', sizeof name - 1);
    name[sizeof name - 1] = '\0';
    send_join(1, name, true);
    send_join(1, "ok", true);
    assert_string_equal(receive_all(), "");
    CHECK(remote_member("ok").pid == 1);
    pipe_free(w);
}

/* Told so in words, then closed. */
TEST(test_a_link_that_loses_the_election_is_refused)
{
    struct hti_decoded d;

    start();
    handshake("rust@test");
    receive_all();
    end = pipe_raw(a);
    /* A larger id in the same direction. */
    {
        Hardtack__Wire__AuthenticationMessage m =
            HARDTACK__WIRE__AUTHENTICATION_MESSAGE__INIT;
        Hardtack__Wire__NameMessage n = HARDTACK__WIRE__NAME_MESSAGE__INIT;

        n.has_name = n.has_connection_id = true;
        n.name = hti_pb_bytes("rust@test", 9);
        n.connection_id = 78;
        m.msg_case = HARDTACK__WIRE__AUTHENTICATION_MESSAGE__MSG_NAME;
        m.name = &n;
        pipe_raw_send_frame(end, hti_frame_auth(&m));
    }
    receive_auth(end, &d);
    assert_int_equal(d.m.auth->msg_case,
                     HARDTACK__WIRE__AUTHENTICATION_MESSAGE__MSG_SERVER_STATUS);
    assert_int_equal(d.m.auth->server_status->status, 2); /* NOT_OK */
    hti_decoded_fini(&d);
    assert_string_equal(receive_all(), "end");
    pipe_free(w);
}

static ht_err forward_to_probe(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const ht_dest to = {.ref = pa.ref, .tries = 2};

    CHECK_ERR(ht_reply_more(self, call, "", 0), HT_EUNSUPPORTED);
    return ht_forward(self, call, &to, ht_msg_variant(msg), "on", 2);
}

/* It counts tags for each target, so two calls may have the same. */
TEST(test_the_calls_of_a_ractor_node_are_forwarded_and_are_not_streams)
{
    static const ht_behavior behavior = {.handle = forward_to_probe};
    struct hti_wire_call call = {
        .m.variant = {"echo", 4}, .tag = 1, .demand = 9};
    ht_ref refs[2];

    start();
    for (unsigned i = 0; i < 2; i++) {
        CHECK_OK(ht_spawn(a->node, &(ht_actor_spec){.behavior = &behavior},
                          &refs[i]));
        CHECK_OK(ht_group_join(a->node, NULL, "fronts", refs[i]));
    }
    handshake("rust@test");
    receive_all();
    for (unsigned i = 0; i < 2; i++) {
        call.m.to = refs[i].pid;
        pipe_raw_send_frame(end, hti_frame_call(&call, 0));
    }
    assert_string_equal(receive_all(), "reply:on error:0 reply:on error:0 ");
    pipe_free(w);
}

/* As many as an actor can have open.  Those that still wait when the link ends
 * are not begun. */
TEST(test_calls_of_a_dead_caller_are_forgotten)
{
    start();
    for (unsigned held = 0; held < 2; held++) {
        struct hti_wire_call call = {
            .m = {.to = pa.ref.pid, .variant = {"hold", 4}}};

        handshake("rust@test");
        receive_all();
        for (call.tag = 1; call.tag <= 65536; call.tag++) {
            pipe_hold(a, held && call.tag > 65000);
            pipe_raw_send_frame(end, hti_frame_call(&call, 0));
            pipe_settle(w);
        }
        pipe_raw_close(end);
        pipe_settle(w);
        pipe_hold(a, false);
        pipe_settle(w);
    }
    handshake("rust@test");
    receive_all();
    send_call(pa.ref.pid, "echo", 1);
    assert_string_equal(receive_all(), "reply:hi error:0 ");
    CHECK(pa.calls == 65536 + 65000 + 1);
    pipe_free(w);
}

CHECK_MAIN(NULL, NULL)

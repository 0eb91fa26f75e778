/* SPDX-License-Identifier: Apache-2.0 */
/* test_places.c - actors behave alike wherever they live.  These are their main
 * behaviours, and test_places_edges.c has the rarer ones. */
#include <hardtack/pool.h>

#include "actor/trace/spans.h"
#include "tests/subprocess/places.h"

EVERYWHERE(a_call_is_answered_and_names_its_caller)
{
    (void)call(&a, to_b, "Echo", 700);
    settle();
    SAW(&a, "HT_OK(hi) ");
    CHECK(ht_ref_equal(b.sender, to_a));
    assert_int_equal(b.left_ms, 700);
}

EVERYWHERE(a_name_is_found_and_reached)
{
    CHECK(ht_ref_equal(ht_find(a.node, "b"), to_b));
    CHECK_OK(ht_cast_name(a.node, hti_rt_name(b.node), "b", "One", NULL, 0));
    settle();
    SAW(&b, "One ");
    if (place_a != REMOTE && place_b != REMOTE) {
        CHECK(ht_ref_equal(ht_whereis(a.node, "b"), to_b));
        CHECK_ERR(ht_register(a.node, "b", a.ref), HT_EEXIST);
    }
    CHECK_OK(ht_unregister(b.node, "b"));
    settle();
    CHECK(ht_ref_is_none(ht_find(a.node, "b")));
}

EVERYWHERE(casts_the_answer_and_the_end_keep_their_order)
{
    ht_monitor_id monitor;

    AS(&a, CHECK_OK(ht_monitor(self, to_b, &monitor)));
    (void)call(&a, to_b, "Keep", 1000);
    settle();
    AS(&b, CHECK_OK(ht_cast(b.node, to_a, "One", NULL, 0)));
    AS(&b, CHECK_OK(ht_reply_ok(self, b.kept, "late", 4)));
    AS(&b, CHECK_OK(ht_cast(b.node, to_a, "Two", NULL, 0)));
    CHECK_OK(ht_stop(b.node, b.ref, "done"));
    settle();
    SAW(&a, "One HT_OK(late) Two down:normal(done) ");
}

EVERYWHERE(a_failure_reaches_the_caller_and_the_monitor)
{
    ht_monitor_id monitor;

    AS(&a, CHECK_OK(ht_monitor(self, to_b, &monitor)));
    (void)call(&a, to_b, "Fail", 1000);
    settle();
    CHECK(strncmp(a.log, "HT_EFAILED(", 11) == 0);
    CHECK(strstr(a.log, "down:failed(") != NULL);
    a.log[0] = '\0';
    AS(&a, CHECK_OK(ht_monitor(self, to_b, &monitor)));
    settle();
    SAW(&a, "down:noproc() ");
}

EVERYWHERE(a_cancel_and_a_deadline_reach_the_callee)
{
    ht_call_id id = call(&a, to_b, "Keep", HT_INFINITE);

    settle();
    AS(&a, CHECK_OK(ht_call_cancel(self, id)));
    settle();
    SAW(&b, "Keep kept:HT_ECANCELLED ");
    (void)call(&a, to_b, "Keep", 10);
    run(12);
    SAW(&b, "Keep kept:HT_ECANCELLED ");
    CHECK(strcmp(a.log, "HT_ETIMEDOUT() ") == 0 ||
          strcmp(a.log, "HT_EEXPIRED() ") == 0);
}

EVERYWHERE(a_forwarded_call_outlives_the_forwarder)
{
    for (enum place place = 0; place < PLACES; place++) {
        (void)witness_at(&c, place, "end");
        (void)call(&a, to_b, "Pass", 1000);
        settle();
        SAW(&c, "Keep ");
        if (place_a != REMOTE && place_b != REMOTE) {
            CHECK(ht_ref_equal(c.sender, ref_for(c.node, &a)));
        }
        AS(&c, CHECK_OK(ht_reply_ok(self, c.kept, "far", 3)));
        CHECK_OK(ht_stop(c.node, c.ref, NULL));
        settle();
        SAW(&a, "HT_OK(far) ");
        (void)witness_at(&b, place_b, "b");
        to_b = ref_for(a.node, &b);
    }
}

static void on_number(ht_actor *self, const ht_reply *reply, void *stream)
{
    unsigned number;

    if (reply->err != HT_OK) {
        note_reply(self, reply, NULL);
        return;
    }
    memcpy(&number, reply->data, sizeof(number));
    assert_int_equal(number, a.count++);
    CHECK_OK(ht_stream_next_async(self, *(ht_stream *)stream, 1000, on_number,
                                  stream, NULL));
}

EVERYWHERE(a_stream_keeps_its_window_and_can_be_closed)
{
    const ht_dest dest = {.ref = to_b, .window = 8};
    ht_stream stream;

    AS(&a, CHECK_OK(ht_stream_open(a.node, &dest, "Count", NULL, 0, &stream)));
    settle();
    assert_int_equal(b.count, 8);
    AS(&a, CHECK_OK(ht_stream_next_async(self, stream, 1000, on_number, &stream,
                                         NULL)));
    settle();
    assert_int_equal(a.count, 100);
    SAW(&a, "HT_ECLOSED() ");
    AS(&a, CHECK_OK(ht_stream_open(a.node, &dest, "Count", NULL, 0, &stream)));
    settle();
    ht_stream_close(a.node, stream);
    settle();
    SAW(&b, "Count Count stream:HT_ECANCELLED ");
}

EVERYWHERE(a_link_ends_both_actors)
{
    AS(&a, CHECK_OK(ht_link(self, to_b)));
    settle();
    CHECK_OK(ht_kill(a.node, a.ref));
    settle();
    CHECK(!ht_is_alive(b.node, b.ref));
    (void)witness_at(&a, place_a, NULL);
    (void)witness_at(&b, place_b, NULL);
    to_b = ref_for(a.node, &b);
    AS(&a, ht_trap_exit(self, true); CHECK_OK(ht_link(self, to_b)));
    CHECK_OK(ht_kill(a.node, to_b));
    settle();
    SAW(&a, "exit:killed ");
}

EVERYWHERE(either_actor_removes_a_link)
{
    AS(&a, CHECK_OK(ht_link(self, to_b)));
    settle();
    AS(&b, CHECK_OK(ht_unlink(self, to_a)));
    settle();
    AS(&a, CHECK_ERR(ht_unlink(self, to_b), HT_ENOENT));
    CHECK_OK(ht_kill(b.node, b.ref));
    settle();
    CHECK(ht_is_alive(a.node, a.ref));
}

EVERYWHERE(a_drain_comes_after_the_messages)
{
    AS(&a, CHECK_OK(ht_cast(a.node, to_b, "One", NULL, 0)));
    AS(&a, CHECK_OK(ht_cast(a.node, to_b, "Two", NULL, 0)));
    AS(&a, CHECK_OK(ht_drain(a.node, to_b)));
    settle();
    SAW(&b, "One Two ");
    CHECK(!ht_is_alive(b.node, b.ref));
}

EVERYWHERE(groups_are_watched_and_cast_to)
{
    AS(&a, CHECK_OK(ht_group_monitor(self, NULL, "room")));
    CHECK_OK(ht_group_join(b.node, NULL, "room", b.ref));
    settle();
    assert_int_equal(ht_group_local_members(a.node, NULL, "room", NULL, 0),
                     (place_a == REMOTE) == (place_b == REMOTE));
    assert_int_equal(ht_group_cast(a.node, NULL, "room", "All", NULL, 0), 1);
    settle();
    SAW(&b, "All ");
    CHECK_OK(ht_stop(b.node, b.ref, NULL));
    settle();
    SAW(&a, "join:room leave:room ");
}

EVERYWHERE(a_full_mailbox_slows_its_sender_and_loses_nothing)
{
    unsigned sent = 0;
    ht_err err = HT_OK;

    witness_in(&c, b.node, (ht_actor_spec){.mailbox_messages_max = 4});
    to_b = ref_for(a.node, &c);
    for (unsigned round = 0; round < 30; round++) {
        for (unsigned i = 0; i < 40; i++) {
            AS(&a, err = ht_cast(a.node, to_b, "N", NULL, 0));
            CHECK(err == HT_OK || err == HT_EBUSY);
            sent += err == HT_OK;
        }
        AS(&a, CHECK_OK(ht_notify_writable(self, to_b)));
        run(round % 3);
    }
    run(40);
    CHECK(sent >= 30 && strstr(a.log, "writable") != NULL);
    assert_int_equal(c.count, sent);
}

EVERYWHERE(a_trace_goes_on_and_its_spans_reach_the_node)
{
    static ht_span spans[HTI_SPANS_KEPT_MAX];
    const ht_trace trace = {
        .trace_id = {7}, .span_id = {1}, .flags = HTI_TRACE_KEPT, .hops = 9};

    (void)ht_trace_set(&trace);
    (void)call(&a, to_b, "Echo", 1000);
    (void)ht_trace_set(NULL);
    settle();
    assert_int_equal(b.trace.trace_id[0], 7);
    assert_int_equal(
        hti_spans_copy_kept(node_at(PARENT), trace.trace_id, spans) +
            hti_spans_copy_kept(node_at(REMOTE), trace.trace_id, spans),
        2);
}

EVERYWHERE(a_ref_is_written_and_read_as_text)
{
    char text[400];
    ht_ref ref;

    CHECK_OK(ht_ref_parse(
        a.node, ht_ref_format(b.node, b.ref, text, sizeof(text)), &ref));
    CHECK(ht_ref_equal(ref, to_b));
    assert_string_equal(ht_ref_node_name(a.node, ref), hti_rt_name(b.node));
}

TEST(test_a_key_selects_one_member_everywhere)
{
    static struct witness members[3 * PLACES];

    scene_start(1);
    for (unsigned i = 0; i < 3 * PLACES; i++) {
        ht_ref ref = witness_at(&members[i], i % PLACES, NULL);

        CHECK_OK(ht_group_join(members[i].node, NULL, "g", ref));
    }
    settle();
    for (unsigned key = 0; key < 200; key++) {
        const ht_route route = {.by = HT_BY_KEY, .key = &key, .key_len = 4};
        ht_ref refs[PLACES];

        for (enum place place = 0; place < PLACES; place++) {
            CHECK_OK(ht_group_route(node_at(place), NULL, "g", &route,
                                    &refs[place]));
            assert_int_equal(refs[place].pid, refs[0].pid);
        }
    }
    scene_stop();
}

static void count_peer(const ht_peer_info *peer, void *count)
{
    *(unsigned *)count +=
        strcmp(peer->name, hti_rt_name(node_at(REMOTE))) == 0 &&
        strcmp(peer->state, "ready") == 0;
}

TEST(test_a_subprocess_learns_of_a_lost_node)
{
    const ht_event client_comes = {.kind = HT_EVENT_NODE,
                                   .u.node = {.event = HT_NODE_READY,
                                              .name = "c@h",
                                              .address = "",
                                              .hidden = true,
                                              .text = ""}};
    ht_monitor_id monitor;
    unsigned peers = 0;

    scene_start(1);
    (void)witness_at(&a, SHOP, NULL);
    (void)witness_at(&b, REMOTE, "b");
    to_b = ht_find(a.node, "b");
    ht_peer_each(a.node, count_peer, &peers);
    assert_int_equal(peers, 1);
    AS(&a, CHECK_OK(ht_monitor_nodes(self, true)));
    AS(&a, CHECK_OK(ht_monitor(self, to_b, &monitor)));
    (void)call(&a, to_b, "Keep", HT_INFINITE);
    (void)call(&b, ref_for(b.node, &a), "Keep", HT_INFINITE);
    settle();
    pipe_cut(scene.parent, scene.remote);
    settle();
    CHECK(strstr(a.log, "HT_ENODEDOWN() down:noconnection") != NULL);
    CHECK(strstr(a.log, "kept:HT_ECANCELLED") != NULL);
    CHECK(strstr(a.log, "node:b@") != NULL);
    CHECK(ht_ref_is_none(ht_find(a.node, "b")));
    CHECK_ERR(ht_cast(a.node, to_b, "One", NULL, 0), HT_ENOCONN);
    hti_rt_node_event(node_at(PARENT), &client_comes);
    settle();
    CHECK(strstr(a.log, "client:c@h") != NULL);
    scene_stop();
}

TEST(test_a_subprocess_lists_an_actor_of_its_parent)
{
    scene_start(1);
    (void)witness_at(&a, PARENT, NULL);
    to_a = ref_for(node_at(SHOP), &a);
    CHECK_OK(ht_group_join(node_at(SHOP), NULL, "room", to_a));
    CHECK_OK(ht_register(node_at(SHOP), "guest", to_a));
    assert_int_equal(ht_group_members(node_at(SHOP), NULL, "room", NULL, 0), 1);
    settle();
    assert_int_equal(ht_find(node_at(REMOTE), "guest").pid, a.ref.pid);
    assert_int_equal(ht_find(node_at(BANK), "group:room").pid, a.ref.pid);
    CHECK_OK(ht_stop(a.node, a.ref, NULL));
    settle();
    CHECK(!ht_is_alive(node_at(SHOP), to_a));
    CHECK_OK(ht_group_join(node_at(SHOP), NULL, "room", to_a));
    settle();
    assert_int_equal(ht_group_members(node_at(SHOP), NULL, "room", NULL, 0), 0);
    scene_stop();
}

TEST(test_other_nodes_cannot_reach_a_local_only_actor)
{
    scene_start(1);
    witness_in(&b, node_at(SHOP), (ht_actor_spec){.local_only = true});
    (void)witness_at(&a, REMOTE, NULL);
    (void)witness_at(&c, BANK, NULL);
    (void)call(&a, ref_for(a.node, &b), "Echo", 1000);
    (void)call(&c, ref_for(c.node, &b), "Echo", 1000);
    settle();
    SAW(&a, "HT_EDENIED() ");
    SAW(&c, "HT_OK(hi) ");
    scene_stop();
}

static unsigned taken;

static ht_err take_one(ht_actor *self, const ht_msg *, ht_call call)
{
    taken++;
    return ht_reply_ok(self, call, NULL, 0);
}

static ht_err take_batch(ht_actor *self,
                         const ht_msg *const *msgs,
                         const ht_call *calls,
                         size_t count)
{
    for (size_t i = 0; i < count; i++) {
        CHECK_OK(take_one(self, msgs[i], calls[i]));
    }
    return HT_OK;
}

static ht_err take_slowly(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_err err = ht_sleep(self, 1);

    return err == HT_OK ? take_one(self, msg, call) : err;
}

static void add_backlog(const ht_actor_info *info, void *sum)
{
    *(uint64_t *)sum += info->mailbox_messages + info->mailbox_bytes;
}

/* If a kind of actor did not report its messages as taken, its stand-in would
 * fill up for good. */
TEST(test_each_kind_of_actor_frees_its_mailbox)
{
    static const ht_behavior plain = {.handle = take_one},
                             batching = {.handle_batch = take_batch},
                             slow = {.handle = take_slowly};
    static ht_pool_spec pool = {.worker.behavior = &plain};
    const ht_actor_spec specs[] = {{.behavior = &ht_pool, .arg = &pool},
                                   {.behavior = &batching},
                                   {.behavior = &slow, .waits = true},
                                   {.behavior = &plain,
                                    .when_full = HT_DROP_OLDEST,
                                    .mailbox_messages_max = 2}};

    for (size_t i = 0; i < sizeof(specs) / sizeof(specs[0]); i++) {
        ht_actor_spec spec = specs[i];
        uint64_t backlog = 0;

        scene_start(1);
        taken = 0;
        spec.name = "x";
        CHECK_OK(ht_spawn(node_at(SHOP), &spec, NULL));
        (void)witness_at(&a, PARENT, NULL);
        for (unsigned n = 0; n < 9; n++) {
            CHECK_OK(ht_cast_name(a.node, NULL, "x", "N", "abcdefghi", n));
        }
        (void)call(&a, ht_find(a.node, "x"), "N", 1000);
        run(30);
        SAW(&a, "HT_OK() ");
        assert_int_equal(taken, spec.when_full == HT_REFUSE ? 10 : 2);
        ht_actor_each(a.node, add_backlog, &backlog);
        assert_int_equal(backlog, 0);
        scene_stop();
    }
}

static void keep_error(ht_actor *, const ht_reply *reply, void *err)
{
    *(ht_err *)err = reply->err;
}

EVERYWHERE(an_expiry_that_comes_in_time_keeps_its_code)
{
    ht_err err = HT_OK;

    AS(&a, CHECK_OK(ht_call_async(self, to_b, "Keep", NULL, 0, 1000, keep_error,
                                  &err, NULL)));
    settle();
    AS(&b, CHECK_OK(ht_reply_error(self, b.kept, HT_EEXPIRED, NULL)));
    settle();
    CHECK_ERR(err, HT_EEXPIRED);
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of hardtack/compat.h that no example of the first release uses.
 * This file is written as a program for that release was. */
#include "tests/lib/check.h"

#include <hardtack/compat.h>

static ht_node *node;
static struct {
    uint64_t timer, cancelled, monitor;
    unsigned starts, timers, downs, replies;
} seen;

static int start(void **state)
{
    static const ht_listener_config listener = {.address = "127.0.0.1",
                                                .port = HT_PORT_ANY,
                                                .peers = HT_PEERS_HARDTACK};
    const ht_config config = {.size = sizeof(config),
                              .name = "old",
                              .hostname = "test",
                              .cookie = "for this test",
                              .weak_cookie = true,
                              .fast_kdf = true,
                              .listeners = &listener,
                              .listeners_count = 1,
                              .single_threaded = true};

    (void)state;
    memset(&seen, 0, sizeof(seen));
    CHECK_OK(ht_node_start(&config, &node));
    return 0;
}

static int end(void **state)
{
    (void)state;
    ht_node_free(node);
    return 0;
}

static void run_until(const unsigned *count, unsigned wanted)
{
    for (int i = 0; i < 6000 && *count < wanted; i++) {
        CHECK_OK(ht_node_poll(node, 10));
    }
    assert_int_equal(*count, wanted);
}

static ht_err count_start(ht_actor *self, void *arg)
{
    (void)self;
    ++*(unsigned *)arg;
    return HT_OK;
}

static ht_err answer(ht_actor *self, const ht_msg *msg, ht_call call)
{
    (void)msg;
    return ht_reply_ok(self, call, "", 0);
}

static const ht_behavior worker = {count_start, answer, NULL, NULL, {0}};

TEST(test_the_configuration_arrives)
{
    assert_string_equal(ht_node_name(node), "old@test");
    CHECK(ht_node_port(node) > 0);
}

TEST(test_a_supervisor_restarts_its_children)
{
    ht_child_spec child = {.id = "a",
                           .behavior = &worker,
                           .arg = &seen.starts,
                           .opts = {.name = "first"}};
    const ht_supervisor_spec spec = {.children = &child, .children_count = 1};
    ht_ref supervisor;

    CHECK_OK(ht_supervisor_start(node, &spec, &supervisor));
    child.id = "b";
    child.opts.name = "second";
    CHECK_OK(ht_supervisor_add(node, supervisor, &child));
    run_until(&seen.starts, 2);
    CHECK_OK(ht_kill(node, ht_whereis(node, "second")));
    run_until(&seen.starts, 3);
}

static void on_reply(ht_actor *self, const ht_reply *reply, void *arg)
{
    (void)self;
    (void)arg;
    seen.replies += reply->err == HT_OK;
}

static ht_err watch(ht_actor *self, void *other)
{
    ht_ref ref = *(ht_ref *)other;
    uint64_t call;

    CHECK_OK(ht_timer_start(self, 0, 0, NULL, &seen.cancelled));
    CHECK_OK(ht_timer_cancel(self, seen.cancelled));
    CHECK_OK(ht_timer_start(self, 1, 0, NULL, &seen.timer));
    CHECK_OK(ht_monitor(self, ref, &seen.monitor));
    CHECK_OK(ht_call_async(self, ref, "", "", 0, 0, on_reply, NULL, &call));
    CHECK_OK(ht_call_cancel(self, call));
    return ht_call_name_async(self, NULL, "worker", "", "", 0, HT_INFINITE,
                              on_reply, NULL, &call);
}

static ht_err on_event(ht_actor *self, const ht_event *event)
{
    (void)self;
    if (event->kind == HT_EVENT_TIMER) {
        assert_int_equal(event->u.timer.timer, seen.timer);
        seen.timers++;
    } else {
        assert_int_equal(event->u.down.monitor, seen.monitor);
        assert_string_equal(event->u.down.why.text, "enough");
        seen.downs++;
    }
    return HT_OK;
}

TEST(test_numbers_of_calls_timers_and_monitors)
{
    static const ht_behavior watcher = {.init = watch, .on_event = on_event};
    const ht_spawn_opts opts = {.name = "worker"};
    ht_stats stats;
    ht_ref ref;

    CHECK_OK(ht_spawn(node, &worker, &seen.starts, &opts, &ref));
    CHECK_OK(ht_spawn(node, &watcher, &ref, NULL, NULL));
    run_until(&seen.timers, 1);
    run_until(&seen.replies, 1);
    CHECK_OK(ht_stop(node, ref, "enough"));
    run_until(&seen.downs, 1);
    ht_node_stats(node, &stats);
    CHECK(stats.actors > 0 && stats.handled > 0);
}

TEST(test_groups_with_and_without_a_scope)
{
    ht_ref ref;

    CHECK_OK(ht_spawn(node, &worker, &seen.starts, NULL, &ref));
    CHECK_OK(ht_group_join(node, "crew", ref));
    CHECK_OK(ht_group_join_scoped(node, "ship", "crew", ref));
    CHECK_OK(ht_group_leave(node, "crew", ref));
    assert_int_equal(ht_group_members(node, NULL, "crew", NULL, 0), 0);
    CHECK_OK(ht_group_leave_scoped(node, "ship", "crew", ref));
}

/* The first release had no has_message, so its programs do not set it. */
TEST_WITH(test_a_delivery_keeps_its_message, NULL, NULL)
{
    Hardtack__Client__Delivery sent = HARDTACK__CLIENT__DELIVERY__INIT, *got;
    ht_args args = HT_ARGS_INIT;
    ht_reader reader;

    sent.message = (ProtobufCBinaryData){2, (uint8_t[]){8, 1}};
    sent.text = (char *)"";
    ht_args_message(&args, &sent.base);
    reader = ht_reader_block(args.data, args.len);
    got = (void *)ht_read_message(&reader, sent.base.descriptor);
    CHECK(got != NULL && got->has_message && got->message.len == 2);
    CHECK(!got->has_data && got->text == NULL);
    protobuf_c_message_free_unpacked(&got->base, NULL);
    ht_args_fini(&args);
}

CHECK_MAIN(start, end)

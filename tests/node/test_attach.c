/* SPDX-License-Identifier: Apache-2.0 */
/* test_attach.c - threads that have a mailbox (ht_attach()), on real nodes. */
#include <sys/eventfd.h>

#include "tests/node/fixture.h"

static struct log lines = LOG_INIT;
static struct echo echo;
static ht_node *node, *peer;
static ht_actor *me;
static ht_received got;

static int setup(void **)
{
    ht_config config = node_config("a", HT_ENCRYPT_DEFAULT, &lines);

    node = node_start(&config);
    CHECK_OK(ht_attach(node, &(ht_actor_spec){.name = "me"}, &me));
    return 0;
}

static int teardown(void **)
{
    ht_detach(me);
    ht_node_free(node);
    ht_node_free(peer);
    node = peer = NULL;
    log_fini(&lines);
    return 0;
}

static void start_peer(void)
{
    ht_config config = node_config("b", HT_ENCRYPT_DEFAULT, &lines);
    char address[64];

    peer = node_start(&config);
    (void)echo_spawn(peer, &echo);
    CHECK_OK(ht_connect_wait(node, node_address(peer, address),
                             &(ht_connect_opts){.timeout_ms = PATIENCE_MS}));
}

static bool is_readable(int ms)
{
    return poll(&(struct pollfd){ht_attach_fd(me), POLLIN, 0}, 1, ms) == 1;
}

/* Takes the next item as an event loop does. */
static void take(void)
{
    ht_err err;

    do {
        CHECK(is_readable(PATIENCE_MS));
    } while ((err = ht_receive_any(me, 0, &got)) == HT_ETIMEDOUT);
    CHECK_OK(err);
}

static pthread_t in_thread(void *(*work)(void *))
{
    pthread_t thread;

    CHECK(pthread_create(&thread, NULL, work, NULL) == 0);
    return thread;
}

static ht_err result_of(pthread_t thread)
{
    void *result;

    CHECK(pthread_join(thread, &result) == 0);
    return (ht_err)(intptr_t)result;
}

/* ---- receiving ---------------------------------------------------------- */

TEST(test_the_descriptor_follows_the_mailbox)
{
    CHECK(!is_readable(0));
    CHECK_OK(ht_cast(node, ht_self(me), "One", NULL, 0));
    CHECK_OK(ht_cast(node, ht_self(me), "Two", NULL, 0));
    take();
    assert_string_equal(ht_msg_variant(got.msg), "One");
    CHECK(ht_ref_equal(ht_msg_from(got.msg), ht_self(me)));
    CHECK(ht_current() == NULL && is_readable(0));
    take();
    CHECK(!is_readable(0));
    CHECK_ERR(ht_receive_any(me, 0, &got), HT_ETIMEDOUT);
    CHECK_ERR(ht_receive_any(me, 1, &got), HT_ETIMEDOUT);
}

static void *call_me(void *)
{
    ht_reply reply;
    ht_err err = ht_call_name_wait(peer, "a@localhost", "me", "Ask", NULL, 0,
                                   PATIENCE_MS, &reply);

    err = err == HT_OK && reply.len != 5 ? HT_EARGS : err;
    ht_reply_fini(&reply);
    return (void *)(intptr_t)err;
}

TEST(test_a_call_is_answered_after_further_receives)
{
    pthread_t caller;
    ht_call call;

    start_peer();
    caller = in_thread(call_me);
    take();
    call = got.call;
    CHECK_ERR(ht_receive_any(me, 0, &got), HT_ETIMEDOUT);
    check_echo(node, "b@localhost", "x", 1);
    CHECK_OK(ht_reply_ok(me, call, "Ahoy!", 5));
    CHECK_OK(result_of(caller));
}

static void on_reply(ht_actor *self, const ht_reply *reply, void *thread)
{
    CHECK(self == me && pthread_equal(pthread_self(), *(pthread_t *)thread));
    check_echo(node, "b@localhost", "a callback may wait", 19);
    ht_set_state(self,
                 (void *)(intptr_t)(reply->err == HT_OK ? 1 : reply->err));
}

TEST(test_replies_and_timeouts_run_on_the_thread)
{
    pthread_t thread = pthread_self();
    ht_dest to = {.name = "echo", .timeout_ms = PATIENCE_MS, .tries = 2};

    start_peer();
    CHECK_OK(ht_ask_async(me, &to, "Echo", "x", 1, on_reply, &thread, NULL));
    take();
    CHECK(got.msg == NULL && got.event == NULL && (intptr_t)ht_state(me) == 1);
    to = (ht_dest){.name = "echo", .timeout_ms = 1};
    CHECK_OK(ht_ask_async(me, &to, "Never", NULL, 0, on_reply, &thread, NULL));
    take();
    CHECK((intptr_t)ht_state(me) == HT_ETIMEDOUT ||
          (intptr_t)ht_state(me) == HT_EEXPIRED);
}

static ht_err on_ready(ht_actor *self, int fd, int, void *)
{
    ht_set_state(self, self);
    return ht_watch(self, fd, 0, NULL, NULL);
}

static void work(void *)
{
}

static void done(ht_actor *self, void *arg)
{
    ht_set_state(self, arg);
}

TEST(test_timers_descriptors_jobs_and_monitors)
{
    int fd = eventfd(1, EFD_CLOEXEC);
    ht_ref other = echo_spawn(node, &echo);

    CHECK_OK(ht_timer_start(me, 1, 0, &echo, &(ht_timer_id){}));
    take();
    CHECK(got.event->kind == HT_EVENT_TIMER && got.event->u.timer.arg == &echo);
    CHECK_OK(ht_watch(me, fd, HT_READ, on_ready, NULL));
    take();
    CHECK(ht_state(me) == me);
    CHECK_OK(ht_block(me, work, done, NULL, &fd));
    take();
    CHECK(ht_state(me) == &fd);
    CHECK_OK(ht_monitor(me, other, &(ht_monitor_id){}));
    CHECK_OK(ht_stop(node, other, "enough"));
    take();
    assert_string_equal(got.event->u.down.why.text, "enough");
    close(fd);
}

#define FLOOD 20000

static void *flood(void *)
{
    ht_dest to = {.name = "me", .timeout_ms = PATIENCE_MS};
    ht_err err = HT_OK;

    for (unsigned i = 0; err == HT_OK && i < FLOOD; i++) {
        err = ht_cast_wait(peer, &to, "N", &i, sizeof(i));
    }
    return (void *)(intptr_t)err;
}

TEST(test_a_full_mailbox_slows_a_sender_and_keeps_the_order)
{
    pthread_t sender;

    ht_detach(me);
    CHECK_OK(ht_attach(
        node, &(ht_actor_spec){.name = "me", .mailbox_messages_max = 64}, &me));
    for (int i = 0; i < 64; i++) {
        CHECK_OK(ht_cast(node, ht_self(me), "Own", NULL, 0));
    }
    CHECK_ERR(ht_cast(node, ht_self(me), "Own", NULL, 0), HT_EBUSY);
    CHECK_ERR(ht_cast_wait(node, &(ht_dest){.name = "me"}, "Own", NULL, 0),
              HT_EBUSY);
    while (ht_receive_any(me, 0, &got) == HT_OK) {
    }
    start_peer();
    WAIT_FOR(!ht_ref_is_none(ht_find(peer, "me")));
    sender = in_thread(flood);
    for (unsigned i = 0; i < FLOOD; i++) {
        take();
        assert_memory_equal(ht_msg_args(got.msg).data, &i, sizeof(i));
    }
    CHECK_OK(result_of(sender));
}

/* ---- ends --------------------------------------------------------------- */

TEST(test_a_kill_ends_the_actor_while_its_thread_is_busy)
{
    ht_ref ref = ht_self(me);

    CHECK_OK(ht_cast(node, ref, "Kept", "text", 4));
    take();
    CHECK_OK(ht_kill(node, ref));
    WAIT_FOR(!ht_is_alive(node, ref));
    CHECK(is_readable(PATIENCE_MS));
    assert_memory_equal(ht_msg_args(got.msg).data, "text", 4);
    CHECK_ERR(ht_receive_any(me, HT_INFINITE, &got), HT_ECANCELLED);
    CHECK(ht_ref_equal(ht_self(me), ref));
}

static ht_ref linked_actor(void)
{
    static const ht_behavior idle = {};
    ht_ref ref;

    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &idle}, &ref));
    CHECK_OK(ht_link(me, ref));
    return ref;
}

static void ignore_reply(ht_actor *, const ht_reply *, void *)
{
}

static bool can_call(ht_ref to)
{
    return ht_call_async(me, to, "Ask", NULL, 0, PATIENCE_MS, ignore_reply,
                         NULL, NULL) != HT_EINVAL;
}

TEST(test_a_link_ends_a_thread_that_only_makes_calls)
{
    ht_ref callee = linked_actor();

    CHECK(can_call(callee));
    CHECK_OK(ht_kill(node, linked_actor()));
    WAIT_FOR(!can_call(callee));
    CHECK(!ht_is_alive(node, ht_self(me)));
}

TEST(test_a_drain_lets_the_thread_answer_its_last_call)
{
    pthread_t caller;

    start_peer();
    caller = in_thread(call_me);
    take();
    CHECK_OK(ht_drain(node, ht_self(me)));
    CHECK(is_readable(PATIENCE_MS));
    CHECK_OK(ht_reply_ok(me, got.call, "Ahoy!", 5));
    CHECK_OK(result_of(caller));
    CHECK_ERR(ht_receive_any(me, PATIENCE_MS, &got), HT_ECANCELLED);
    WAIT_FOR(!ht_is_alive(node, ht_self(me)));
}

TEST(test_the_last_event_outlives_the_node)
{
    CHECK_OK(ht_group_monitor(me, NULL, "crew"));
    CHECK_OK(ht_group_join(node, NULL, "crew", ht_self(me)));
    take();
    ht_node_free(node);
    node = NULL;
    assert_string_equal(got.event->u.group.group, "crew");
    CHECK_ERR(ht_reply_ok(me, got.call, NULL, 0), HT_EINVAL);
    CHECK_ERR(ht_receive_any(me, HT_INFINITE, &got), HT_ECANCELLED);
}

static void *receive_for_ever(void *)
{
    ht_actor *self;
    ht_received own;
    ht_err err = ht_attach(node, NULL, &self);

    err = err == HT_OK ? ht_cast_name(node, NULL, "me", "Here", NULL, 0) : err;
    return (void *)(intptr_t)(err == HT_OK
                                  ? ht_receive_any(self, HT_INFINITE, &own)
                                  : err);
}

TEST(test_the_end_of_a_thread_ends_its_actor)
{
    pthread_t thread = in_thread(receive_for_ever);
    ht_ref other;

    take();
    other = ht_msg_from(got.msg);
    CHECK_OK(ht_monitor(me, other, &(ht_monitor_id){}));
    CHECK_OK(ht_cast(node, other, "Go", NULL, 0));
    CHECK_OK(result_of(thread));
    take();
    assert_string_equal(got.event->u.down.why.text, "its thread has ended");
}

static void *receive_own(void *msg)
{
    ht_actor *self;
    ht_received own;
    ht_err err = ht_attach(node, NULL, &self);

    err = err == HT_OK ? ht_send_after(self, 0, ht_whereis(node, "me"),
                                       &(ht_msg *){msg}, NULL)
                       : err;
    return (void *)(intptr_t)(err == HT_OK
                                  ? ht_receive_any(self, HT_INFINITE, &own)
                                  : err);
}

TEST(test_freeing_the_node_ends_a_wait)
{
    pthread_t thread;
    ht_msg *msg;

    CHECK_OK(ht_msg_new("Here", NULL, 0, &msg));
    CHECK(pthread_create(&thread, NULL, receive_own, msg) == 0);
    take();
    ht_node_free(node);
    node = NULL;
    CHECK_ERR(result_of(thread), HT_ECANCELLED);
}

/* It uses only `self`, because the node may be gone at any moment. */
static void *receive_busily(void *attached)
{
    ht_actor *self;
    ht_received own = {};
    ht_err err = ht_attach(node, NULL, &self);

    if (err == HT_OK) {
        err = ht_timer_start(self, 0, 1, NULL, &(ht_timer_id){});
    }
    *(_Atomic bool *)attached = true;
    for (unsigned i = 0; err == HT_OK || err == HT_ETIMEDOUT; i++) {
        err = ht_receive_any(self, i % 64 == 0, &own);
        (void)ht_reply_ok(self, own.call, NULL, 0);
    }
    return (void *)(intptr_t)err;
}

TEST(test_a_node_is_freed_while_a_thread_comes_and_goes)
{
    ht_config config = node_config("a", HT_ENCRYPT_DEFAULT, &lines);

    for (int round = 0; round < 20; round++) {
        _Atomic bool attached = false;
        pthread_t thread;

        CHECK(pthread_create(&thread, NULL, receive_busily, &attached) == 0);
        WAIT_FOR(attached);
        ht_node_free(node);
        CHECK_ERR(result_of(thread), HT_ECANCELLED);
        node = node_start(&config);
    }
}

static void leave(ht_actor *self, void *)
{
    ht_detach(self);
}

TEST(test_a_callback_may_detach)
{
    ht_ref ref = ht_self(me);

    CHECK_OK(ht_run_in(node, ref, leave, NULL, NULL));
    CHECK_ERR(ht_receive_any(me, PATIENCE_MS, &got), HT_ECANCELLED);
    me = NULL;
    WAIT_FOR(!ht_is_alive(node, ref));
}

/* ---- mistakes ----------------------------------------------------------- */

static void *use_mine(void *)
{
    ht_detach(me);
    return (void *)(intptr_t)ht_receive_any(me, 0, &got);
}

TEST(test_only_the_owner_may_use_the_actor)
{
    CHECK_ERR(result_of(in_thread(use_mine)), HT_EINVAL);
    log_expect(&lines, "HT-INVALID type=ht_receive_any", "has attached it");
    CHECK(ht_is_alive(node, ht_self(me)));
}

TEST(test_what_cannot_be_attached)
{
    ht_config config = node_config("b", HT_ENCRYPT_DEFAULT, &lines);
    ht_actor *second;

    CHECK_ERR(ht_attach(node, NULL, &second), HT_EINVAL);
    log_expect(&lines, "HT-INVALID", "has an actor on this node already");
    config.single_threaded = true;
    config.threads = 0;
    peer = node_start(&config);
    CHECK_ERR(ht_attach(peer, NULL, &second), HT_EINVAL);
    log_expect(&lines, "HT-INVALID", "must have threads");
    ht_detach(me);
    CHECK_ERR(
        ht_attach(node, &(ht_actor_spec){.behavior = &echo_behavior}, &me),
        HT_EINVAL);
    (void)echo_spawn(node, &echo);
    CHECK_ERR(ht_attach(node, &(ht_actor_spec){.name = "echo"}, &me),
              HT_EEXIST);
    CHECK_OK(ht_attach(node, &(ht_actor_spec){.name = "me"}, &me));
}

CHECK_MAIN(setup, teardown)

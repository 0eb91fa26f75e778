/* SPDX-License-Identifier: Apache-2.0 */
/* test_closure.c - a real node closes for its stop.  Its peer's threads are
 * refused from then on, and what it has accepted is finished or logged. */
#include <hardtack/stop.h>

#include "tests/node/fixture.h"

static struct log lines = LOG_INIT;
static ht_node *server, *client;
static struct echo echo, far_echo;
static ht_ref remote_echo;

static void start(uint32_t drain_ms)
{
    ht_config config = node_config("server", HT_ENCRYPT_NONE, &lines);
    char address[64];

    config.drain_ms = drain_ms;
    config.silence_ms = PATIENCE_MS;
    server = node_start(&config);
    config.name = "client";
    client = node_start(&config);
    (void)echo_spawn(server, &echo);
    CHECK_OK(ht_spawn(client,
                      &(ht_actor_spec){.name = "feed",
                                       .behavior = &echo_behavior,
                                       .arg = &far_echo},
                      NULL));
    CHECK_OK(ht_connect_wait(client, node_address(server, address), NULL));
    remote_echo = ht_find(client, "echo");
    CHECK(!ht_ref_is_none(remote_echo));
}

static void free_server(void)
{
    ht_node_free(server);
    server = NULL;
}

static int teardown(void **)
{
    node_abandon(server);
    node_abandon(client);
    log_fini(&lines);
    return 0;
}

static void on_reply(ht_actor *, const ht_reply *, void *)
{
}

/* Starts a long poll of the ht_dest `to`, which the node need not wait for. */
static ht_err start_poll(ht_actor *self, void *to)
{
    ht_set_background(self, true);
    return ht_ask_async(self, to, "Never", NULL, 0, on_reply, NULL, NULL);
}

static const ht_behavior poller = {.init = start_poll};

/* ---- the boundary ------------------------------------------------------- */

/* Such a call has no sender, so its node must be taken from the link. */
TEST(test_a_call_from_a_thread_is_refused)
{
    ht_reply reply;

    start(PATIENCE_MS);
    /* This call makes the server keep a state for its peer. */
    CHECK_OK(ht_call_name_wait(server, "client@localhost", "feed", "Echo", NULL,
                               0, PATIENCE_MS, &reply));
    ht_reply_fini(&reply);
    check_echo(client, "server@localhost", "a", 1);
    CHECK_OK(ht_node_drain(server, 0));
    CHECK_ERR(
        ht_call_wait(client, remote_echo, "Echo", NULL, 0, PATIENCE_MS, &reply),
        HT_ENOPROC);
    ht_reply_fini(&reply);
    CHECK_ERR(ht_call_name_wait(client, "server@localhost", "echo", "Echo",
                                NULL, 0, PATIENCE_MS, &reply),
              HT_ENOPROC);
    ht_reply_fini(&reply);
    check_echo(server, NULL, "a", 1);
}

static atomic_ulong attempts, accepted, handled;
static atomic_bool is_over;

static ht_err count(ht_actor *, const ht_msg *, ht_call)
{
    handled++;
    return HT_OK;
}

/* Keeps the link up until the threads have cast to the actor that has ended. */
static void await_attempts(ht_actor *, const ht_exit *)
{
    unsigned long before = attempts;

    WAIT_FOR(attempts > before + 10);
}

/* Keeps casting after a refusal, so the outbox never runs out of senders. */
static void *flood(void *arg)
{
    while (!is_over) {
        accepted += ht_cast_name(client, "server@localhost", "sink", "Note",
                                 NULL, 0) == HT_OK;
        attempts++;
        (void)sched_yield();
    }
    return arg;
}

TEST(test_each_cast_of_busy_threads_is_handled_or_refused)
{
    static const ht_behavior sink = {.handle = count,
                                     .terminate = await_attempts};
    pthread_t threads[3];

    start(PATIENCE_MS);
    CHECK_OK(ht_spawn(
        server, &(ht_actor_spec){.name = "sink", .behavior = &sink}, NULL));
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, flood, NULL), 0);
    }
    WAIT_FOR(handled > 100);
    free_server();
    is_over = true;
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    }
    assert_int_equal(handled, accepted);
    CHECK(!log_has(&lines, "HT-NODE-CUT"));
}

static void check_explained(ht_err err, ht_err wanted)
{
    CHECK_ERR(err, wanted);
    assert_string_equal(ht_explain(client, err),
                        "Note of echo on server@localhost: refused, because "
                        "its node is stopping");
}

TEST(test_a_refusal_is_explained)
{
    const ht_dest by_name = {.name = "echo"};
    ht_reply reply;

    start(PATIENCE_MS);
    CHECK_OK(ht_node_drain(server, 0));
    check_explained(ht_cast(client, remote_echo, "Note", NULL, 0), HT_ENOCONN);
    check_explained(ht_cast_to(client, &by_name, "Note", NULL, 0), HT_ENOCONN);
    check_explained(ht_cast_wait(client, &by_name, "Note", NULL, 0),
                    HT_ENOCONN);
    check_explained(
        ht_cast_name(client, "server@localhost", "echo", "Note", NULL, 0),
        HT_ENOCONN);
    check_explained(
        ht_call_wait(client, remote_echo, "Note", NULL, 0, PATIENCE_MS, &reply),
        HT_ENOPROC);
    ht_reply_fini(&reply);
    free_server();
    WAIT_FOR(ready_peers(client) == 0);
    CHECK_ERR(ht_cast(client, remote_echo, "Note", NULL, 0), HT_ENOCONN);
    WAIT_FOR(strstr(ht_explain(client, HT_ENOCONN), "not connected") != NULL);
}

/* ---- background work ---------------------------------------------------- */

static ht_dest retried = {.node = "client@localhost",
                          .name = "feed",
                          .tries = 3,
                          .timeout_ms = HT_INFINITE};

TEST(test_a_background_poll_with_tries_is_not_waited_for)
{
    start(PATIENCE_MS);
    CHECK_OK(ht_spawn(
        server, &(ht_actor_spec){.behavior = &poller, .arg = &retried}, NULL));
    CHECK_OK(ht_node_drain(server, 0));
}

static atomic_bool has_forwarded;

static ht_err forward_poll(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_set_background(self, true);
    CHECK_OK(ht_forward(self, call, &retried, ht_msg_variant(msg), NULL, 0));
    ht_set_background(self, false);
    has_forwarded = true;
    return HT_OK;
}

TEST(test_a_forwarded_background_poll_is_not_waited_for)
{
    static const ht_behavior front = {.handle = forward_poll};
    ht_dest to = {
        .node = "server@localhost", .name = "front", .timeout_ms = HT_INFINITE};

    start(PATIENCE_MS);
    CHECK_OK(ht_spawn(
        server, &(ht_actor_spec){.name = "front", .behavior = &front}, NULL));
    CHECK_OK(ht_spawn(client, &(ht_actor_spec){.behavior = &poller, .arg = &to},
                      NULL));
    WAIT_FOR(has_forwarded);
    CHECK_OK(ht_node_drain(server, 0));
}

/* ---- an attached thread frees the node ---------------------------------- */

static atomic_bool is_saved;

/* Returns when the node has started to stop. */
static void save(void *)
{
    WAIT_FOR(log_has(&lines, "HT-NODE-LEAVES"));
}

static void note_saved(ht_actor *, void *)
{
    is_saved = true;
}

static ht_err work(ht_actor *self, const ht_msg *, ht_call)
{
    return ht_block(self, save, note_saved, NULL, NULL);
}

TEST(test_a_worker_that_is_linked_to_the_thread_finishes)
{
    static const ht_behavior behavior = {.handle = work};
    ht_actor *self;
    ht_ref worker;

    start(PATIENCE_MS);
    CHECK_OK(ht_attach(server, NULL, &self));
    CHECK_OK(
        ht_spawn(server, &(ht_actor_spec){.behavior = &behavior}, &worker));
    CHECK_OK(ht_link(self, worker));
    CHECK_OK(ht_cast(server, worker, "Job", NULL, 0));
    free_server();
    ht_detach(self);
    CHECK(is_saved);
}

TEST(test_the_unread_messages_of_the_thread_are_not_waited_for)
{
    ht_actor *self;

    start(PATIENCE_MS);
    CHECK_OK(ht_attach(server, NULL, &self));
    CHECK_OK(ht_cast(server, ht_self(self), "Unread", NULL, 0));
    free_server();
    ht_detach(self);
    CHECK(!log_has(&lines, "HT-NODE-DRAINED"));
}

CHECK_MAIN(NULL, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_mistakes.c - a beginner's mistakes get a sentence, and a single-threaded
 * node runs only on the thread that drives it. */
#include <hardtack/layer.h>
#include <protobuf-c/protobuf-c.h>

#include "tests/node/fixture.h"

static struct log lines = LOG_INIT;
static struct echo echo;
static ht_node *node, *peer;
static ht_config config;
static char address[64];
static ht_reply reply;

static int setup(void **)
{
    config = node_config("b", HT_ENCRYPT_DEFAULT, &lines);
    peer = node_start(&config);
    (void)node_address(peer, address);
    config.name = "a";
    return 0;
}

static int teardown(void **)
{
    ht_node_free(node);
    ht_node_free(peer);
    node = NULL;
    log_fini(&lines);
    return 0;
}

static ht_err join(void)
{
    return ht_connect_wait(node, address,
                           &(ht_connect_opts){.timeout_ms = PATIENCE_MS});
}

static void check_text(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) {
        fail_msg("\"%s\" lacks \"%s\"", text, part);
    }
}

/* ---- sentences ---------------------------------------------------------- */

TEST(test_a_call_without_a_peer)
{
    const ht_dest to = {.name = "nobody"};

    node = node_start(&config);
    CHECK_ERR(ht_ask_wait(node, &to, "Ask", NULL, 0, &reply), HT_ENOPROC);
    check_text(reply.reason, "no other node is connected");
    log_expect(&lines, "HT-NODE-ALONE", "nobody");
    CHECK_OK(join());
    CHECK_ERR(ht_ask_wait(node, &to, "Ask", NULL, 0, &reply), HT_ENOPROC);
    assert_string_equal(reply.reason, "");
}

TEST(test_only_a_node_that_dials_is_told_to_wait_for_the_link)
{
    const ht_dest to = {.name = "echo"};
    int port, silent = raw_listen(&port);

    node = node_start(&config);
    CHECK_OK(ht_stop_wait(node, echo_spawn(node, &echo), NULL, PATIENCE_MS));
    CHECK_ERR(ht_ask_wait(node, &to, "Ask", NULL, 0, &reply), HT_ENOPROC);
    check_text(reply.reason, "has ended");
    assert_null(strstr(reply.reason, "connect("));

    (void)snprintf(address, sizeof(address), "127.0.0.1:%d", port);
    CHECK_OK(ht_connect(node, address, NULL));
    CHECK_ERR(ht_ask_wait(node, &to, "Ask", NULL, 0, &reply), HT_ENOPROC);
    assert_null(strstr(reply.reason, "has ended"));
    close(silent);
}

TEST(test_another_cluster_is_named_as_a_cause)
{
    config.cluster = "other";
    node = node_start(&config);
    CHECK_ERR(join(), HT_EAUTH);
    check_text(ht_start_error(), "another cluster or fast_kdf");
}

static ht_err call_itself(ht_actor *self, void *)
{
    (void)!ht_call_wait(node, ht_self(self), "Ask", NULL, 0, 10, &reply);
    return HT_OK;
}

TEST(test_an_actor_waits_for_itself)
{
    node = node_start(&config);
    CHECK_OK(ht_act_wait(node, call_itself, NULL));
    CHECK_ERR(reply.err, HT_ETIMEDOUT);
    check_text(reply.reason, "a call to itself");
    log_expect(&lines, "HT-INVALID", "a call to itself");
}

/* No reply is freed here, because many programs free none after an error. */
TEST(test_a_call_tells_why_the_link_is_missing)
{
    const ht_dest places[] = {{.name = "echo"},
                              {.group = "echoes"},
                              {.name = "echo", .node = "b@test"}};

    config.cookie = OTHER_COOKIE;
    node = node_start(&config);
    CHECK_OK(ht_connect(node, address, NULL));
    log_expect(&lines, "HT-NODE-UNREACHABLE", "does not know our cookie");
    for (size_t i = 0; i < 3; i++) {
        CHECK_ERR(ht_ask_wait(node, &places[i], "Ask", NULL, 0, &reply),
                  i < 2 ? HT_ENOPROC : HT_ENOCONN);
        check_text(reply.reason, "does not know our cookie");
    }
    CHECK_ERR(ht_ask_wait(node, &(ht_dest){.name = "echo", .tries = 2}, "Ask",
                          NULL, 0, &reply),
              HT_ENOPROC);
    check_text(reply.reason, "does not know our cookie");
    ht_reply_fini(&reply);
}

static ht_err pass_on(ht_actor *self, const ht_msg *msg, ht_call call)
{
    return ht_forward(self, call, &(ht_dest){.name = "echo", .tries = 2},
                      ht_msg_variant(msg), NULL, 0);
}

TEST(test_a_forwarded_call_does_not_tell_of_the_dials)
{
    static const ht_behavior behavior = {.handle = pass_on};
    ht_ref ref;

    config.cookie = OTHER_COOKIE;
    node = node_start(&config);
    CHECK_OK(ht_connect(node, address, NULL));
    log_expect(&lines, "HT-NODE-UNREACHABLE", "does not know our cookie");
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &ref));
    CHECK_ERR(ht_call_wait(node, ref, "Ask", NULL, 0, PATIENCE_MS, &reply),
              HT_ENOPROC);
    assert_string_equal(reply.reason, "");
}

TEST(test_a_node_without_its_host)
{
    const ht_dest to = {.name = "echo", .node = "b"};

    node = node_start(&config);
    CHECK_OK(join());
    CHECK_ERR(ht_cast_to(node, &to, "Note", NULL, 0), HT_ENOCONN);
    log_expect(&lines, "HT-INVALID", "includes its host");
    CHECK_ERR(ht_ask_wait(node, &to, "Ask", NULL, 0, &reply), HT_ENOCONN);
    check_text(reply.reason, "includes its host");
}

TEST(test_a_file_without_listeners_is_no_mistake)
{
    const ht_config *loaded;
    ht_config_file *file;

    CHECK_OK(ht_config_load(NULL, NULL, &file));
    CHECK_OK(ht_config_set(file, "node", "name", "a"));
    CHECK_OK(ht_config_set(file, "security", "cookie_file", "cookie"));
    CHECK_OK(ht_config_node(file, &loaded));
    CHECK(loaded->listeners == NULL && loaded->peers == NULL);
    ht_config_free(file);
}

TEST(test_a_cookie_in_place_of_a_name_is_not_printed)
{
    const char **const names[] = {&config.cookie_file, &config.cookie_env,
                                  &config.ractor_cookie_file,
                                  &config.erlang_cookie_file};

    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
        config.cookie = i < 2 ? NULL : OTHER_COOKIE;
        *names[i] = COOKIE;
        CHECK(ht_node_start(&config, &node) != HT_OK);
        check_text(ht_start_error(), "is not shown");
        CHECK(!log_has(&lines, COOKIE));
        *names[i] = "NO_SUCH_COOKIE";
        CHECK(ht_node_start(&config, &node) != HT_OK);
        check_text(ht_start_error(), "NO_SUCH_COOKIE");
        *names[i] = NULL;
    }
}

TEST(test_a_constant_that_is_no_mask)
{
    config.listeners = &(ht_listener_config){.port = HT_PORT_ANY,
                                             .encryption = HT_ENCRYPT_NONE};
    config.listeners_count = 1;
    CHECK_ERR(ht_node_start(&config, &node), HT_ECONFIG);
    check_text(ht_start_error(), "HT_ENCRYPT_BIT()");
}

TEST(test_a_wrong_cookie_is_a_warning)
{
    config.cookie = OTHER_COOKIE;
    config.log_level = HT_LOG_WARN;
    node = node_start(&config);
    CHECK_OK(ht_connect(node, address, NULL));
    log_expect(&lines, "HT-NODE-UNREACHABLE", "does not know our cookie");
}

TEST(test_two_addresses_for_one_peer)
{
    node = node_start(&config);
    CHECK_ERR(ht_connect(node, "127.0.0.1:1, 127.0.0.1:2", NULL), HT_EINVAL);
    check_text(ht_start_error(), "a peer has one address");
}

TEST(test_an_address_with_a_scheme_and_a_later_success)
{
    node = node_start(&config);
    CHECK_ERR(ht_connect(node, "tcp://127.0.0.1:1", NULL), HT_EINVAL);
    check_text(ht_start_error(), "no scheme");
    CHECK_OK(ht_connect(node, address, NULL));
    assert_string_equal(ht_start_error(), "");
}

static ht_err read_a_block(ht_actor *, const ht_msg *msg, ht_call)
{
    ht_reader in = ht_reader_args(msg);

    (void)ht_read_str(&in);
    return ht_read_end(&in);
}

TEST(test_plain_bytes_for_a_block)
{
    static const ht_behavior behavior = {.handle = read_a_block};
    ht_ref ref;

    CHECK_OK(ht_spawn(peer, &(ht_actor_spec){.behavior = &behavior}, &ref));
    CHECK_ERR(ht_call_wait(peer, ref, "Say", "Hello", 5, PATIENCE_MS, &reply),
              HT_EARGS);
    log_expect(&lines, "HT-INVALID", "has plain bytes");
}

TEST(test_a_cast_that_the_service_lacks)
{
    static const ProtobufCServiceDescriptor empty = {
        .magic = PROTOBUF_C__SERVICE_DESCRIPTOR_MAGIC, .name = "Empty"};
    static ProtobufCService service = {.descriptor = &empty};
    static const ht_behavior behavior = {.handle = ht_serve,
                                         .service = &service};
    ht_ref ref;

    CHECK_OK(ht_spawn(peer, &(ht_actor_spec){.behavior = &behavior}, &ref));
    CHECK_OK(ht_cast(peer, ref, "Typo", NULL, 0));
    log_expect(&lines, "HT-INVALID", "has no method Typo");
}

static ht_err wait_in_init(ht_actor *self, void *arg)
{
    *(ht_actor **)arg = self;
    return join() == HT_EINVAL && ht_node_drain(node, 1) == HT_EINVAL
               ? HT_OK
               : HT_EFAILED;
}

TEST(test_the_wrong_thread)
{
    static const ht_behavior behavior = {.init = wait_in_init};
    ht_actor *other;

    node = node_start(&config);
    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &behavior, .arg = &other}, NULL));
    log_expect(&lines, "type=ht_connect_wait", "may not wait");
    log_expect_also(&lines, "type=ht_node_drain", "a callback cannot");
    CHECK_ERR(ht_reply_ok(other, (ht_call){}, NULL, 0), HT_EINVAL);
    log_expect(&lines, "type=ht_reply_ok", "own callbacks");
}

TEST(test_a_cast_to_all_of_an_address)
{
    ht_dest to = {.name = "group:crew", .all = true};
    ht_ref ref = echo_spawn(peer, &echo);
    unsigned long before = echo.casts;

    CHECK_OK(ht_group_join(peer, NULL, "crew", ref));
    node = node_start(&config);
    CHECK_OK(join());
    CHECK_OK(ht_cast_to(node, &to, "Note", NULL, 0));
    to.name = "b@localhost:echo";
    CHECK_OK(ht_cast_wait(node, &to, "Note", NULL, 0));
    WAIT_FOR(echo.casts == before + 2);
    to.name = "group:none";
    CHECK_ERR(ht_cast_to(node, &to, "Note", NULL, 0), HT_ENOPROC);
    to.name = "global:none";
    CHECK_ERR(ht_cast_to(node, &to, "Note", NULL, 0), HT_ENOPROC);
}

/* ---- single-threaded nodes ---------------------------------------------- */

static thread_local bool is_driver;
static _Atomic unsigned strays;
static _Atomic ht_err outcome;

static ht_err tick(ht_actor *self, void *)
{
    return ht_timer_start(self, 0, 1, NULL, &(ht_timer_id){});
}

static ht_err on_tick(ht_actor *, const ht_event *)
{
    strays += !is_driver;
    return HT_OK;
}

static void start_single(void)
{
    static const ht_behavior ticker = {.init = tick, .on_event = on_tick};

    config.single_threaded = true;
    config.threads = 0;
    node = node_start(&config);
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &ticker}, NULL));
}

static void *join_and_drain(void *arg)
{
    ht_err err = join();

    outcome = err == HT_OK ? ht_node_drain(node, PATIENCE_MS) : err;
    return arg;
}

TEST(test_a_worker_only_waits_for_the_driver)
{
    pthread_t worker;

    start_single();
    CHECK_ERR(ht_call_wait(node, (ht_ref){}, "Ask", NULL, 0, 0, &reply),
              HT_EINVAL);
    check_text(reply.reason, "single-threaded");
    is_driver = true;
    strays = 0;
    outcome = HT_EBUSY;
    CHECK_OK(ht_node_poll(node, 0));
    CHECK(pthread_create(&worker, NULL, join_and_drain, NULL) == 0);
    WAIT_FOR(ht_node_poll(node, 0) != HT_OK || outcome != HT_EBUSY);
    CHECK(pthread_join(worker, NULL) == 0);
    CHECK_OK(outcome);
    assert_int_equal(strays, 0);
}

static void *poll_once(void *arg)
{
    outcome = ht_node_poll(node, 0);
    return arg;
}

TEST(test_a_node_whose_driver_has_ended_is_run_by_a_waiter)
{
    pthread_t driver;

    start_single();
    CHECK(pthread_create(&driver, NULL, poll_once, NULL) == 0);
    CHECK(pthread_join(driver, NULL) == 0);
    CHECK_OK(outcome);
    (void)join_and_drain(NULL);
    CHECK_OK(outcome);
}

static void *let_work(void *arg)
{
    (void)ht_node_let_work(node, 20);
    return arg;
}

TEST(test_a_waiter_that_then_polls_is_the_driver)
{
    pthread_t other;

    start_single();
    CHECK(pthread_create(&other, NULL, poll_once, NULL) == 0);
    CHECK(pthread_join(other, NULL) == 0);
    is_driver = true;
    CHECK_OK(join());
    CHECK_OK(ht_node_poll(node, 0));
    strays = 0;
    CHECK(pthread_create(&other, NULL, let_work, NULL) == 0);
    CHECK(pthread_join(other, NULL) == 0);
    assert_int_equal(strays, 0);
}

CHECK_MAIN(setup, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* What clients are told while a global name has no holder.  An actor becomes
 * the holder here by joining the group that announces the name. */
#include "tests/gateway/web.h"

#define HOLDER(name) "send group:" name " scope=" HT_GLOBAL_SCOPE

static struct gate gate;
static char answer[4096];
static ht_ref holder;
static atomic_uint handled;

/* It answers a stream with two items. */
static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    handled++;
    if (strcmp(ht_msg_variant(msg), "List") == 0) {
        CHECK_OK(ht_reply_more(self, call, "one", 3));
        CHECK_OK(ht_reply_more(self, call, "two", 3));
    }
    if (strcmp(ht_msg_variant(msg), "Miss") == 0) {
        return ht_reply_error(self, call, HT_ENOPROC, NULL);
    }
    (void)ht_reply_ok(self, call, NULL, 0);
    return HT_OK;
}

static const ht_behavior behavior = {.handle = handle};

/* The list of public rules ends with NULL. */
static void start(const char *const *rules)
{
    ht_gateway_config config = {.public_targets = rules};

    while (rules[config.public_targets_count] != NULL) {
        config.public_targets_count++;
    }
    handled = 0;
    gate_start(&gate, &config);
    CHECK_OK(
        ht_spawn(gate.node, &(ht_actor_spec){.behavior = &behavior}, &holder));
}

#define START(...) start((const char *const[]){__VA_ARGS__, NULL})

static int teardown(void **)
{
    gate_stop(&gate);
    return 0;
}

static void hold(const char *name)
{
    CHECK_OK(ht_group_join(gate.node, HT_GLOBAL_SCOPE, name, holder));
}

static void release(const char *name)
{
    CHECK_OK(ht_group_leave(gate.node, HT_GLOBAL_SCOPE, name, holder));
}

static unsigned post(const char *path)
{
    char request[600];

    snprintf(request, sizeof(request),
             "POST %s HTTP/1.1\r\nHost: localhost\r\n"
             "Content-Length: 2\r\n\r\n\"\"",
             path);
    return web_ask(gate.port, request, answer, sizeof(answer));
}

TEST(test_a_name_that_is_spelt_out_will_be_back)
{
    START(HOLDER("leader"));
    assert_int_equal(post("/call/global:leader/Ask"), 503);
    assert_non_null(strstr(answer, "HT_EBUSY"));
    assert_non_null(strstr(answer, "Retry-After"));
    assert_int_equal(post("/cast/global:leader/Tell"), 503);
    hold("leader");
    assert_int_equal(post("/call/global:leader/Ask"), 200);
    release("leader");
    assert_int_equal(post("/call/global:leader/Ask"), 503);
    assert_int_equal(handled, 1);
}

/* A client would repeat a call that has run if it were told HT_EBUSY. */
TEST(test_the_error_of_a_holder_is_not_taken_for_a_move)
{
    START(HOLDER("leader"));
    hold("leader");
    assert_int_equal(post("/call/global:leader/Miss"), 404);
    assert_int_equal(handled, 1);
}

/* A closed node refuses calls while its singleton still holds the name. */
TEST(test_a_holder_on_a_closed_node_will_be_back)
{
    ht_config config = node_config("far", HT_ENCRYPT_NONE, &gate.log);
    char address[64];
    ht_node *far;
    ht_ref leader;

    START(HOLDER("leader"));
    far = node_start(&config);
    CHECK_OK(ht_spawn(far, &(ht_actor_spec){.behavior = &behavior}, &leader));
    CHECK_OK(ht_group_join(far, HT_GLOBAL_SCOPE, "leader", leader));
    CHECK_OK(ht_connect_wait(gate.node, node_address(far, address), NULL));
    assert_int_equal(post("/call/global:leader/Miss"), 404);
    CHECK_OK(ht_node_drain(far, PATIENCE_MS));
    CHECK(ht_is_alive(far, leader));
    assert_int_equal(post("/call/global:leader/Ask"), 503);
    assert_non_null(strstr(answer, "Retry-After"));
    assert_int_equal(post("/cast/global:leader/Tell"), 503);
    assert_int_equal(handled, 1);
    ht_node_free(far);
}

TEST(test_a_repetition_by_websocket_reaches_the_next_holder)
{
    static const char call[] =
        "{\"to\":\"global:leader\",\"payload\":\"\",\"msg_id\":\"1\"}";
    struct web w;

    START("group:leader method=Ask scope=hardtack.global", HOLDER("leader"));
    web_socket(&w, gate.port);
    web_text(&w, call);
    web_expect(&w, "HT_EBUSY");
    hold("leader");
    web_text(&w, call);
    web_expect(&w, "\"reply\"");
    web_close(&w);
}

TEST(test_other_names_may_never_be_held)
{
    START(HOLDER("room-*"), "group:room-1",
          "group:room-2 scope=hardtack.globally", HOLDER("room-30"));
    assert_int_equal(post("/call/global:room-1/Ask"), 404);
    assert_non_null(strstr(answer, "HT_ENOPROC"));
    assert_int_equal(post("/call/global:room-2/Ask"), 404);
    assert_int_equal(post("/call/global:room-3/Ask"), 404);
    assert_int_equal(post("/call/global:room-*/Ask"), 404);
    assert_int_equal(post("/call/global:room-30/Ask"), 503);
}

TEST(test_a_rule_for_ordinary_names_keeps_its_answer)
{
    START("send *", HOLDER("leader"));
    assert_int_equal(post("/call/global:leader/Ask"), 404);
    assert_non_null(strstr(answer, "HT_ENOPROC"));
}

/* Without a holder, these texts are an entity's name and no address at all. */
TEST(test_names_with_slashes)
{
    START(HOLDER("eu/boss"), HOLDER("eu/west/boss"));
    assert_int_equal(post("/call/global:eu/boss/Ask"), 503);
    assert_int_equal(post("/call/global:eu/west/boss/Ask"), 503);
    assert_non_null(strstr(answer, "has no holder"));
    hold("eu/west/boss");
    assert_int_equal(post("/call/global:eu/west/boss/Ask"), 200);
}

TEST(test_a_name_that_is_too_long_is_still_a_bad_request)
{
    char path[400];

    START(HOLDER("*"));
    snprintf(path, sizeof(path), "/call/global:%0260d/Ask", 0);
    assert_int_equal(post(path), 400);
}

TEST(test_a_client_without_the_right_learns_nothing)
{
    char without[sizeof(answer)];

    START(HOLDER("leader") " method=Ask");
    assert_int_equal(post("/call/global:other/Ask"), 401);
    assert_int_equal(post("/call/global:leader/Tell"), 401);
    snprintf(without, sizeof(without), "%s", strstr(answer, "\r\n\r\n"));
    hold("leader");
    assert_int_equal(post("/call/global:leader/Tell"), 401);
    assert_string_equal(strstr(answer, "\r\n\r\n"), without);
}

TEST(test_the_rule_for_a_holder_opens_no_namesake)
{
    START(HOLDER("leader"));
    CHECK_OK(ht_register(gate.node, "global:leader", holder));
    assert_int_equal(post("/call/global:leader/Ask"), 401);
    assert_int_equal(handled, 0);
}

TEST(test_a_stream_outlasts_the_name_of_its_writer)
{
    static const char open[] =
        "{\"to\":\"global:leader\",\"method\":\"List\","
        "\"payload\":\"\",\"msg_id\":\"s\",\"demand\":1}";
    struct web w;

    START(HOLDER("leader"));
    web_socket(&w, gate.port);
    web_text(&w, open);
    web_expect(&w, "HT_EBUSY");
    hold("leader");
    web_text(&w, open);
    web_expect(&w, "\"item\" one");
    release("leader");
    web_text(&w, "{\"type\":\"more\",\"msg_id\":\"s\",\"demand\":9}");
    web_expect(&w, "\"item\" two");
    web_expect(&w, "\"ok\"");
    web_close(&w);
}

CHECK_MAIN(NULL, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* Every call of a client gets one answer, whatever its text, its size and the
 * client's rate. */
#include <netinet/tcp.h>

#include "tests/gateway/web.h"

#define E_ACUTE "\xc3\xa9"

static struct gate gate;
static struct web_frame frame;
static char answer[8192];
static _Atomic unsigned made;

/* "Fail" fails with a reason in Latin-1.  "Make" answers with as many bytes as
 * its argument says. */
static ht_err maker_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    static char bytes[200000];
    ht_reader reader = ht_reader_args(msg);
    ht_bytes size = ht_read_bytes(&reader);
    char text[16] = "";

    if (strcmp(ht_msg_variant(msg), "Fail") == 0) {
        return ht_reply_error(self, call, HT_EFAILED, "caf\xe9 ferm" E_ACUTE);
    }
    memcpy(text, size.data, size.len < 15 ? size.len : 15);
    memset(bytes, 'x', sizeof(bytes));
    atomic_fetch_add(&made, 1);
    return ht_reply_ok(self, call, bytes, strtoul(text, NULL, 10));
}

static void start(ht_gateway_config config, struct web *w)
{
    static const char *const everything[] = {"*", "group:*"};
    static const ht_behavior behavior = {.handle = maker_handle};
    const ht_actor_spec maker = {.name = "maker", .behavior = &behavior};

    config.public_targets = everything;
    config.public_targets_count = 2;
    gate_start(&gate, &config);
    CHECK_OK(ht_spawn(gate.node, &maker, NULL));
    atomic_store(&made, 0);
    web_socket(w, gate.port);
}

static void stop(struct web *w)
{
    web_close(w);
    gate_stop(&gate);
}

static void make(struct web *w, const char *msg_id, unsigned size)
{
    char text[200];

    snprintf(text, sizeof(text),
             "{\"to\":\"maker\",\"method\":\"Make\",\"payload\":\"%u\","
             "\"msg_id\":\"%.40s\"}",
             size, msg_id);
    web_text(w, text);
}

TEST(test_a_reason_that_is_no_utf8_is_repaired)
{
    struct web w;

    start((ht_gateway_config){}, &w);
    web_text(&w, "{\"to\":\"maker\",\"method\":\"Fail\",\"payload\":\"\"}");
    web_field(&w, "reason", answer, sizeof(answer));
    assert_string_equal(answer, "caf? ferm" E_ACUTE);
    assert_int_equal(web_ask(gate.port,
                             "POST /call/maker/Fail HTTP/1.1\r\nHost: x\r\n"
                             "Content-Length: 2\r\n\r\n\"\"",
                             answer, sizeof(answer)),
                     500);
    assert_non_null(strstr(answer, "caf? ferm" E_ACUTE));
    stop(&w);
}

/* A node closes the link of a peer that sends it such a text. */
TEST(test_invalid_utf8_in_a_reason_from_another_node_keeps_the_link)
{
    static const ht_behavior behavior = {.handle = maker_handle};
    const ht_actor_spec spec = {.name = "far", .behavior = &behavior};
    struct log log = LOG_INIT;
    ht_config config = node_config("other", HT_ENCRYPT_NONE, &log);
    ht_node *other = node_start(&config);
    char address[64];
    struct web w;

    start((ht_gateway_config){}, &w);
    CHECK_OK(ht_spawn(other, &spec, NULL));
    CHECK_OK(ht_connect_wait(gate.node, node_address(other, address), NULL));
    web_text(&w, "{\"to\":\"far\",\"method\":\"Fail\",\"payload\":\"\"}");
    web_field(&w, "reason", answer, sizeof(answer));
    assert_string_equal(answer, "caf? ferm" E_ACUTE);
    stop(&w);
    ht_node_free(other);
    log_fini(&log);
}

/* The two names are cut at different places within a character. */
TEST(test_a_long_reason_is_cut_between_characters)
{
    struct web w;

    start((ht_gateway_config){}, &w);
    for (int lead = 0; lead < 2; lead++) {
        char text[400];
        char *end = stpcpy(text, lead ? "{\"to\":\"a" : "{\"to\":\"");

        for (int i = 0; i < 125; i++) {
            end = stpcpy(end, E_ACUTE);
        }
        (void)stpcpy(end, "\",\"payload\":\"\"}");
        web_text(&w, text);
        web_field(&w, "reason", answer, sizeof(answer));
        assert_string_equal(answer + strlen(answer) - 2, E_ACUTE);
    }
    stop(&w);
}

TEST(test_a_large_answer_is_not_made_twice)
{
    struct web w;

    start((ht_gateway_config){}, &w);
    make(&w, "first", 40000);
    web_expect(&w, "\"reply\" \"first\"");
    make(&w, "first", 40000);
    web_expect(&w, "\"reply\" \"first\"");
    make(&w, "second", 40000);
    web_expect(&w, "\"reply\" \"second\"");
    make(&w, "first", 40000);
    web_expect(&w, "HT_ETOOBIG \"first\" done");
    assert_int_equal(atomic_load(&made), 2);
    stop(&w);
}

TEST(test_what_fits_no_queue_does_not_cost_the_connection)
{
    static char large[20000];
    struct web w;

    start((ht_gateway_config){.queued_bytes_max = 16384}, &w);
    make(&w, "1", sizeof(large));
    web_expect(&w, "HT_ETOOBIG \"1\" queued_bytes");
    make(&w, "1", sizeof(large));
    web_expect(&w, "HT_ETOOBIG \"1\" queued_bytes");
    assert_int_equal(atomic_load(&made), 1);
    web_text(&w,
             "{\"type\":\"subscribe\",\"to\":\"group:g\",\"msg_id\":\"s\"}");
    web_expect(&w, "\"ok\"");
    CHECK(ht_group_cast(gate.node, HT_GATEWAY_SCOPE, "g", "News", large,
                        sizeof(large)) == 1);
    web_expect(&w, "HT_ETOOBIG group:g");
    make(&w, "2", 10);
    web_expect(&w, "\"reply\" \"2\"");
    stop(&w);
}

/* Together they are larger than the queue, but the socket takes them. */
TEST(test_answers_that_come_together_make_nobody_slow)
{
    int on = 1, off = 0;
    struct web w;

    start((ht_gateway_config){.queued_bytes_max = 4096}, &w);
    setsockopt(w.fd, IPPROTO_TCP, TCP_CORK, &on, sizeof(on));
    for (int i = 0; i < 10; i++) {
        make(&w, "", 1000);
    }
    setsockopt(w.fd, IPPROTO_TCP, TCP_CORK, &off, sizeof(off));
    for (int i = 0; i < 10; i++) {
        web_expect(&w, "\"reply\"");
    }
    stop(&w);
}

TEST(test_calls_beyond_the_rate_get_their_errors)
{
    enum { BURST = 20, CALLS = 2 * BURST };
    bool answered[CALLS] = {false};
    unsigned refused = 0, notices = 0;
    struct web w;

    start((ht_gateway_config){.messages_per_second_max = 1,
                              .messages_burst_max = BURST},
          &w);
    for (int i = 0; i < CALLS; i++) {
        snprintf(answer, sizeof(answer), "%d", i);
        make(&w, answer, 1);
    }
    for (int left = CALLS; left > 0;) {
        const char *id;

        web_next(&w, &frame);
        assert_int_equal(frame.op, OP_TEXT);
        id = strstr(frame.data, "\"msg_id\":\"");
        notices += id == NULL;
        if (id != NULL) {
            bool *is = &answered[strtoul(id + 10, NULL, 10) % CALLS];

            CHECK(!*is);
            *is = true;
            refused += strstr(frame.data, "HT_EBUSY") != NULL;
            left--;
        }
    }
    CHECK(refused > 0 && notices > 0);
    assert_int_equal(atomic_load(&made), CALLS - refused);
    stop(&w);
}

TEST(test_a_repeated_call_is_not_refused_for_the_rate)
{
    struct web w;

    start((ht_gateway_config){.messages_per_second_max = 1,
                              .messages_burst_max = 1},
          &w);
    make(&w, "1", 1);
    web_expect(&w, "\"reply\"");
    make(&w, "1", 1);
    do {
        web_next(&w, &frame);
    } while (frame.op == OP_TEXT && strstr(frame.data, "\"notice\"") != NULL);
    assert_non_null(strstr(frame.data, "\"reply\""));
    assert_int_equal(atomic_load(&made), 1);
    stop(&w);
}

TEST(test_acknowledgements_do_not_count_for_the_rate)
{
    char name[64], ack[64];
    struct web w;

    start((ht_gateway_config){.messages_per_second_max = 1,
                              .messages_burst_max = 2},
          &w);
    web_text(&w, "{\"type\":\"hello\"}");
    web_field(&w, "client", name, sizeof(name));
    for (int i = 1; i <= 30; i++) {
        CHECK_OK(ht_cast_name(gate.node, NULL, name, "", "news", 4));
        web_expect(&w, "news");
        snprintf(ack, sizeof(ack), "{\"type\":\"ack\",\"received\":%d}", i);
        web_text(&w, ack);
    }
    WAIT_FOR(gate_metric(&gate, "hardtack_gateway_kept_bytes") == 0);
    make(&w, "1", 1);
    web_expect(&w, "\"reply\"");
    stop(&w);
}

static ht_err forward_to_nobody(ht_actor *self, const ht_msg *, ht_call call)
{
    return ht_forward(self, call, &(ht_dest){.name = "stok"}, "Count", NULL, 0);
}

TEST(test_only_the_log_explains_a_bare_error)
{
    static const ht_behavior behavior = {.handle = forward_to_nobody};
    size_t count = 0;
    uint64_t began_ms;
    struct web w;

    start((ht_gateway_config){}, &w);
    CHECK_OK(ht_spawn(gate.node,
                      &(ht_actor_spec){.name = "shop", .behavior = &behavior},
                      NULL));
    began_ms = ht_now_ms(gate.node);
    for (int i = 0; i < 20; i++) {
        web_text(&w,
                 "{\"to\":\"shop\",\"method\":\"a\\\"b\",\"payload\":\"\"}");
        web_field(&w, "reason", answer, sizeof(answer));
        assert_string_equal(answer, "no such actor");
    }
    log_expect(&gate.log, "HT-GATEWAY-FAILED to=\"shop\" method=\"a\\\"b\"",
               "it exists, but has probably forwarded the call");
    pthread_mutex_lock(&gate.log.lock);
    for (size_t i = 0; i < gate.log.count; i++) {
        count += strstr(gate.log.lines[i], "HT-GATEWAY-FAILED") != NULL;
    }
    pthread_mutex_unlock(&gate.log.lock);
    CHECK(count <= 1 + (ht_now_ms(gate.node) - began_ms) / 1000);
    stop(&w);
}

CHECK_MAIN(NULL, NULL)

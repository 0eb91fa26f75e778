/* SPDX-License-Identifier: Apache-2.0 */
/* Actors call clients, and get what these answer. */
#include <hardtack/client.pb-c.h>
#include <pthread.h>

#include "tests/gateway/web.h"

static struct gate gate;
static struct web_frame f;

static int setup(void **)
{
    ht_gateway_config config = {.calls_max = 3, .grace_ms = 60000};

    gate_start(&gate, &config);
    return 0;
}

static int teardown(void **)
{
    gate_stop(&gate);
    return 0;
}

/* ---- who calls ---------------------------------------------------------- */

struct caller {
    pthread_t thread;
    char name[64]; /* the client's */
    const char *method;
    ht_args args;
    uint32_t timeout_ms;
    ht_err err;
    ht_reply reply;
};

static void *call(void *arg)
{
    struct caller *c = arg;

    c->err =
        ht_call_name_wait(gate.node, NULL, c->name, c->method, c->args.data,
                          c->args.len, c->timeout_ms, &c->reply);
    return NULL;
}

static void begin(struct caller *c, const char *method)
{
    c->method = method;
    c->timeout_ms = c->timeout_ms != 0 ? c->timeout_ms : 20000;
    assert_int_equal(pthread_create(&c->thread, NULL, call, c), 0);
}

static void end(struct caller *c, ht_err err, const char *want)
{
    const char *got;

    assert_int_equal(pthread_join(c->thread, NULL), 0);
    assert_int_equal(c->err, err);
    got = err == HT_OK ? c->reply.data : c->reply.reason;
    if (want != NULL) {
        assert_memory_equal(got, want, strlen(want));
    }
    if (want != NULL && err == HT_OK) {
        assert_int_equal(c->reply.len, strlen(want));
    }
    ht_reply_fini(&c->reply);
    ht_args_fini(&c->args);
    c->args = (ht_args)HT_ARGS_INIT;
}

/* ---- who answers -------------------------------------------------------- */

static void hello(struct web *w, struct caller *c, char resume[128])
{
    memset(c, 0, sizeof(*c));
    web_socket(w, gate.port);
    web_text(w, "{\"type\":\"hello\"}");
    web_next(w, &f);
    assert_int_equal(sscanf(strstr(f.data, "\"client\":\""),
                            "\"client\":\"%63[^\"]", c->name),
                     1);
    assert_int_equal(sscanf(strstr(f.data, "\"resume\":\""),
                            "\"resume\":\"%127[^\"]", resume),
                     1);
}

static void answer(struct web *w, const char *type, const char *more)
{
    char text[300];

    snprintf(text, sizeof(text), "{\"type\":\"%s\",\"msg_id\":%s}", type, more);
    web_text(w, text);
}

TEST(test_each_kind_of_answer)
{
    struct caller c;
    char resume[128];
    struct web w;

    hello(&w, &c, resume);
    ht_args_bytes(&c.args, "x", 1);
    begin(&c, "Ask");
    web_expect(&w, "\"call\" \"call-1\" \"method\":\"Ask\" \"bytes\"");
    answer(&w, "reply", "\"call-1\",\"payload\":\"yes\"");
    end(&c, HT_OK, "yes");
    begin(&c, "");
    web_expect(&w, "\"call\" \"call-2\" \"payload\":\"\"");
    answer(&w, "reply", "\"call-2\",\"bytes\":\"AQI=\"");
    end(&c, HT_OK, "\1\2");
    begin(&c, "Ask");
    web_expect(&w, "\"call-3\"");
    answer(&w, "reply", "\"call-3\",\"payload\":{\"a\":[1, 2]}");
    end(&c, HT_OK, "{\"a\":[1,2]}");
    begin(&c, "Ask");
    web_expect(&w, "\"call-4\"");
    answer(&w, "reply", "\"call-4\"");
    end(&c, HT_OK, "");
    begin(&c, "Ask");
    web_expect(&w, "\"call-5\"");
    answer(&w, "error", "\"call-5\",\"reason\":\"ask someone else\"");
    end(&c, HT_EFAILED, "ask someone else");
    /* Whatever else it answers concerns nobody. */
    answer(&w, "reply", "\"call-5\",\"payload\":\"again\"");
    answer(&w, "error", "\"call-6\",\"reason\":\"never asked\"");
    web_text(&w, "{\"to\":\"echo\",\"payload\":\"hi\"}");
    web_expect(&w, "\"reply\" \"hi\"");
    assert_int_equal(gate_metric(&gate, "hardtack_gateway_client_calls_total"),
                     5);
    assert_int_equal(
        gate_metric(&gate, "hardtack_gateway_client_calls_failed_total"), 1);
    web_close(&w);
}

/* An object goes to the client, and one comes back. */
TEST(test_a_delivery_is_answered_with_a_delivery)
{
    Hardtack__Client__Delivery question = HARDTACK__CLIENT__DELIVERY__INIT;
    Hardtack__Client__Delivery *said;
    struct caller c;
    char resume[128];
    struct web w;
    ht_reader reader;

    hello(&w, &c, resume);
    question.method = (char *)"Choose";
    question.json = (char *)"{\"from\":[1,2]}";
    ht_args_message(&c.args, &question.base);
    begin(&c, "HtAsk");
    web_expect(&w, "\"method\":\"Choose\" \"payload\":{\"from\":[1,2]}");
    answer(&w, "reply", "\"call-1\",\"payload\":{\"chosen\":2}");
    assert_int_equal(pthread_join(c.thread, NULL), 0);
    CHECK_OK(c.err);
    reader = ht_reader_reply(&c.reply);
    said = (void *)ht_read_message(&reader,
                                   &hardtack__client__delivery__descriptor);
    CHECK_OK(ht_read_end(&reader));
    assert_string_equal(said->json, "{\"chosen\":2}");
    assert_string_equal(said->from, c.name);
    hardtack__client__delivery__free_unpacked(said, NULL);
    ht_reply_fini(&c.reply);
    ht_args_fini(&c.args);
    web_close(&w);
}

TEST(test_a_client_that_ends_or_is_away)
{
    struct linger now = {.l_onoff = 1};
    struct caller c;
    char resume[128], text[300];
    struct web w;

    hello(&w, &c, resume);
    begin(&c, "Ask");
    web_expect(&w, "\"call-1\"");
    setsockopt(w.fd, SOL_SOCKET, SO_LINGER, &now, sizeof(now));
    web_close(&w);
    web_socket(&w, gate.port);
    snprintf(text, sizeof(text), "{\"type\":\"resume\",\"resume\":\"%s\"}",
             resume);
    web_text(&w, text);
    web_expect(&w, "\"resumed\":true");
    web_expect(&w, "\"call-1\"");
    answer(&w, "reply", "\"call-1\",\"payload\":\"back\"");
    end(&c, HT_OK, "back");
    begin(&c, "Ask");
    web_expect(&w, "\"call-2\"");
    web_frame(&w, FIN | OP_CLOSE, "\x03\xe8", 2);
    end(&c, HT_ENOPROC, NULL);
    web_close(&w);
}

/* Nobody tells the gateway that a caller gave up, so the oldest call goes. */
TEST(test_too_many_calls)
{
    struct caller c[4], late;
    char resume[128];
    struct web w;

    hello(&w, &late, resume);
    late.timeout_ms = 1000; /* long enough for the call to reach the client */
    begin(&late, "Ask");
    web_expect(&w, "\"call-1\"");
    assert_int_equal(pthread_join(late.thread, NULL), 0);
    assert_true(late.err == HT_ETIMEDOUT || late.err == HT_EEXPIRED);
    ht_reply_fini(&late.reply);
    for (int i = 0; i < 4; i++) {
        char want[16];

        c[i] = (struct caller){.timeout_ms = 0};
        memcpy(c[i].name, late.name, sizeof(late.name));
        begin(&c[i], "Ask");
        snprintf(want, sizeof(want), "\"call-%d\"", i + 2);
        web_expect(&w, want);
    }
    end(&c[0], HT_EOVERLOAD, "the client has too many");
    for (int i = 3; i > 0; i--) {
        char more[64];

        snprintf(more, sizeof(more), "\"call-%d\",\"payload\":\"%d\"", i + 2,
                 i);
        answer(&w, "reply", more);
        snprintf(more, sizeof(more), "%d", i);
        end(&c[i], HT_OK, more);
    }
    web_close(&w);
}

/* One client asks another, by the rules for clients. */
TEST(test_clients_call_each_other)
{
    struct caller c;
    char resume[128], text[200];
    struct web w, x;

    hello(&w, &c, resume);
    web_socket(&x, gate.port);
    snprintf(text, sizeof(text),
             "{\"to\":\"%s\",\"payload\":\"well?\",\"msg_id\":\"call-1\"}",
             c.name);
    web_text(&x, text);
    web_expect(&w, "\"call\" \"call-1\" \"payload\":\"well?\"");
    answer(&w, "reply", "\"call-1\",\"payload\":\"well.\"");
    web_expect(&x, "\"reply\" \"call-1\" \"well.\"");
    snprintf(text, sizeof(text),
             "{\"to\":\"%s\",\"method\":\"HtAsk\",\"payload\":\"\"}", c.name);
    web_text(&x, text);
    web_expect(&x, "\"error\" \"HT_EDENIED\"");
    web_close(&w);
    web_close(&x);
}

CHECK_MAIN(setup, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* Streams to clients: demand, slow readers, resumes, cancels and rights. */
#include "tests/gateway/web.h"

#define ITEM_BYTES   8000
#define QUEUED_BYTES 65536

static struct gate gate;
static atomic_uint written, ended;
static unsigned items;

static void write_more(ht_actor *self, ht_call call, ht_err state, void *)
{
    char item[ITEM_BYTES + 1];

    while (state == HT_OK && written < items) {
        snprintf(item, sizeof(item), "#%-*u", ITEM_BYTES - 1, written);
        *strchr(item, ' ') = '#';
        state = ht_reply_more(self, call, item, ITEM_BYTES);
        written += state == HT_OK;
    }
    if (state == HT_OK) {
        ht_reply_ok(self, call, NULL, 0);
    }
}

static void on_end(void *)
{
    ended++;
}

static ht_err handle(ht_actor *self, const ht_msg *, ht_call call)
{
    write_more(self, call, ht_call_watch(self, call, write_more, on_end, NULL),
               NULL);
    return HT_OK;
}

static void start(struct web *w, unsigned count)
{
    static const ht_behavior behavior = {.handle = handle};
    static const char *const public[] = {"counter", "echo"};

    items = count;
    written = ended = 0;
    gate_start(&gate, &(ht_gateway_config){.queued_bytes_max = QUEUED_BYTES,
                                           .public_targets = public,
                                           .public_targets_count = 2});
    CHECK_OK(ht_spawn(
        gate.node, &(ht_actor_spec){.name = "counter", .behavior = &behavior},
        NULL));
    web_socket(w, gate.port);
}

static void stop(struct web *w)
{
    web_close(w);
    WAIT_FOR(ended == 1);
    gate_stop(&gate);
}

#define OPEN(n)                                                                \
    "{\"to\":\"counter\",\"payload\":\"\",\"msg_id\":\"s\",\"demand\":" #n "}"
#define MORE(n) "{\"type\":\"more\",\"msg_id\":\"s\",\"demand\":" #n "}"

static void expect_items(struct web *w, unsigned from, unsigned below)
{
    char has[64];

    for (unsigned i = from; i < below; i++) {
        snprintf(has, sizeof(has), "\"item\" \"msg_id\":\"s\" #%u#", i);
        web_expect(w, has);
    }
}

static void expect_nothing(struct web *w)
{
    web_text(w, "{\"to\":\"echo\",\"payload\":\"x\",\"msg_id\":\"x\"}");
    web_expect(w, "\"msg_id\":\"x\"");
}

TEST(test_items_come_on_demand_until_a_cancel)
{
    struct web w;

    start(&w, 1000);
    web_text(&w, "{\"to\":\"counter\",\"payload\":\"\",\"demand\":1}");
    web_expect(&w, "HT_EARGS");
    web_text(&w, OPEN(2));
    expect_items(&w, 0, 2);
    web_text(&w, OPEN(9));
    web_text(&w, MORE(5));
    web_text(&w, MORE(5));
    expect_items(&w, 2, 5);
    expect_nothing(&w);
    CHECK(written <= 5 + 16);
    web_text(&w, "{\"type\":\"cancel\",\"msg_id\":\"s\"}");
    web_expect(&w, "HT_ECANCELLED");
    WAIT_FOR(ended == 1);
    web_text(&w, MORE(9));
    expect_nothing(&w);
    stop(&w);
}

TEST(test_stream_ends_with_its_client)
{
    struct web w;

    start(&w, 1000);
    web_text(&w, OPEN(1));
    expect_items(&w, 0, 1);
    stop(&w);
}

TEST(test_stream_ends_with_the_right_to_it)
{
    struct web w;

    start(&w, 1000);
    web_text(&w, OPEN(1));
    expect_items(&w, 0, 1);
    CHECK_OK(ht_gateway_set_rules(gate.gateway, &(ht_gateway_config){}));
    web_text(&w, MORE(2));
    web_expect(&w, "HT_EAUTH");
    /* A repeated call gets that answer again, and not the first item. */
    CHECK_OK(ht_gateway_set_rules(
        gate.gateway,
        &(ht_gateway_config){.public_targets = (const char *[]){"counter"},
                             .public_targets_count = 1}));
    web_text(&w, OPEN(1));
    web_expect(&w, "HT_EAUTH");
    WAIT_FOR(ended == 1);
    stop(&w);
}

/* It asks for more than the sockets hold, and reads only when they are full. */
TEST(test_slow_client_is_not_closed)
{
    struct web w;

    start(&w, 1500);
    web_text(&w, OPEN(9999));
    WAIT_FOR(ended == 1 || gate_metric(&gate, "hardtack_gateway_queued_bytes") >
                               QUEUED_BYTES / 8);
    expect_items(&w, 0, 1500);
    web_expect(&w, "\"ok\"");
    stop(&w);
}

TEST(test_stream_goes_on_after_a_resume)
{
    char secret[256], text[400];
    struct web w;

    start(&w, 20);
    web_text(&w, "{\"type\":\"hello\"}");
    web_field(&w, "resume", secret, sizeof(secret));
    web_text(&w, OPEN(4));
    expect_items(&w, 0, 2);
    web_close(&w);
    web_socket(&w, gate.port);
    snprintf(text, sizeof(text),
             "{\"type\":\"resume\",\"resume\":\"%s\",\"received\":2}", secret);
    web_text(&w, text);
    web_expect(&w, "\"resumed\":true");
    web_text(&w, MORE(99));
    expect_items(&w, 2, 20);
    web_expect(&w, "\"ok\"");
    stop(&w);
}

CHECK_MAIN(NULL, NULL)

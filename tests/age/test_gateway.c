/* SPDX-License-Identifier: Apache-2.0 */
/* test_gateway.c - the rows of age.h for the gateway.  It needs real sockets
 * and threads, so no month passes. */
#include "tests/age/age.h"
#include "tests/gateway/web.h"

#define COUNT 500

static struct gate gate;

static void run_round(void (*body)(const char *name))
{
    int64_t actors = age_metric(gate.node, "hardtack_actors");

    for (unsigned i = 0; i < COUNT; i++) {
        body(age_new_name());
    }
    /* The actor of a group's subscribers stays for a moment after the last. */
    WAIT_FOR(age_metric(gate.node, "hardtack_actors") <= actors);
}

/* Threads can reach a new peak in any round, and tables stay at their peak.  A
 * leak shows in every round. */
static void check(void (*body)(const char *name))
{
    int64_t added = INT64_MAX;

    gate_start(&gate, &(ht_gateway_config){.messages_per_second_max = 1000000,
                                           .messages_burst_max = 1000000});
    run_round(body);
    for (int i = 0; i < 8 && added >= age_noise_bytes(COUNT); i++) {
        int64_t before = age_heap_bytes();

        run_round(body);
        added = age_heap_bytes() - before;
        print_message("%d more things add %lld bytes\n", COUNT,
                      (long long)added);
    }
    gate_stop(&gate);
    CHECK(added < age_noise_bytes(COUNT));
}

#define WEB_ROW(test)                                                          \
    static void test##_body(const char *name);                                 \
    TEST(test)                                                                 \
    {                                                                          \
        check(test##_body);                                                    \
    }                                                                          \
    static void test##_body(const char *name)

static unsigned post(const char *target, const char *method)
{
    char request[200], answer[2000];

    snprintf(request, sizeof(request),
             "POST /call/%s/%s HTTP/1.1\r\nHost: localhost\r\n"
             "Content-Length: 4\r\n\r\n\"hi\"",
             target, method);
    return web_ask(gate.port, request, answer, sizeof(answer));
}

WEB_ROW(test_rules)
{
    const ht_gateway_config rules = {.public_targets = &name,
                                     .public_targets_count = 1};

    CHECK_OK(ht_gateway_set_rules(gate.gateway, &rules));
    CHECK_OK(ht_gateway_reload(gate.gateway));
    assert_int_equal(post(name, "Any"), 404);
}

WEB_ROW(test_requests)
{
    assert_int_equal(post("echo", name), 200);
}

WEB_ROW(test_sockets_and_subscriptions)
{
    char text[200];
    struct web w;

    snprintf(text, sizeof(text),
             "{\"type\":\"subscribe\",\"to\":\"group:%s\",\"msg_id\":\"s\"}",
             name);
    web_socket(&w, gate.port);
    web_text(&w, text);
    web_expect(&w, "\"ok\"");
    web_close(&w);
}

CHECK_MAIN(NULL, NULL)

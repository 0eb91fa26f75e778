/* SPDX-License-Identifier: Apache-2.0 */
/* Who subscribed to a group hears everything, or is told that it has not. */
#include <semaphore.h>

#include "tests/gateway/web.h"

static struct gate gate;
static struct web_frame f;

static int setup(void **)
{
    ht_gateway_config config = {.queued_bytes_max = 256u << 20};

    gate_start(&gate, &config);
    return 0;
}

static int teardown(void **)
{
    gate_stop(&gate);
    return 0;
}

static void subscribe(struct web *w, const char *more)
{
    char text[200];

    web_socket(w, gate.port);
    snprintf(text, sizeof(text),
             "{\"type\":\"subscribe\",\"to\":\"group:g\",\"msg_id\":\"s\"%s}",
             more);
    web_text(w, text);
}

/* The subscribers' actor on this node. */
static ht_ref fanout(void)
{
    ht_ref ref;

    assert_int_equal(
        ht_group_members(gate.node, HT_GATEWAY_SCOPE, "g", &ref, 1), 1);
    return ref;
}

TEST(test_subscription_that_ends_by_itself)
{
    struct web w;

    subscribe(&w, "");
    web_expect(&w, "\"ok\"");
    CHECK_OK(ht_kill(gate.node, fanout()));
    web_expect(&w, "\"error\" \"from\":\"group:g\" \"HT_ENOPROC\"");
    web_text(&w,
             "{\"type\":\"subscribe\",\"to\":\"group:g\",\"msg_id\":\"t\"}");
    web_expect(&w, "\"ok\"");
    web_close(&w);
}

static unsigned count(const char *text, const char *what)
{
    unsigned n = 0;

    for (; (text = strstr(text, what)) != NULL; text++) {
        n++;
    }
    return n;
}

TEST(test_all_members_are_told)
{
    enum { MEMBERS = 300 };
    static const ht_behavior nothing = {.init = NULL};
    unsigned told = 0;
    struct web w;

    for (int i = 0; i < MEMBERS; i++) {
        ht_ref ref;

        CHECK_OK(
            ht_spawn(gate.node, &(ht_actor_spec){.behavior = &nothing}, &ref));
        CHECK_OK(ht_group_join(gate.node, NULL, "g", ref));
    }
    subscribe(&w, ",\"members\":true");
    while (told < MEMBERS) {
        web_next(&w, &f);
        assert_non_null(strstr(f.data, "\"members\""));
        told += count(f.data, "<web@");
    }
    assert_int_equal(told, MEMBERS);
    web_expect(&w, "\"ok\"");
    web_close(&w);
}

static void hold(ht_actor *, void *sent)
{
    while (sem_wait(sent) != 0) {
    }
}

/* More than the fan-out actor's mailbox takes.  If the fan-out actor were not
 * held, it might keep up until the client's queue is full instead. */
TEST(test_lost_messages_are_told)
{
    static char text[60000];
    static sem_t sent;
    struct web w;

    memset(text, 'x', sizeof(text));
    subscribe(&w, "");
    web_expect(&w, "\"ok\"");
    CHECK(sem_init(&sent, 0, 0) == 0);
    CHECK_OK(ht_run_in(gate.node, fanout(), hold, NULL, &sent));
    while (ht_group_cast(gate.node, HT_GATEWAY_SCOPE, "g", "", text,
                         sizeof(text)) > 0) {
    }
    CHECK(sem_post(&sent) == 0);
    do {
        web_next(&w, &f);
        assert_int_equal(f.op, OP_TEXT);
    } while (strstr(f.data, "\"error\"") == NULL);
    assert_non_null(strstr(f.data, "\"from\":\"group:g\""));
    assert_non_null(strstr(f.data, "HT_EBUSY"));
    web_close(&w);
}

/* Reads an event stream until `text` appears in it. */
static void expect_event(struct web *w, const char *text)
{
    char window[8192] = "";
    const size_t kept = strlen(text);

    memset(window, ' ', kept);
    while (strstr(window, text) == NULL) {
        struct pollfd p = {.fd = w->fd, .events = POLLIN};
        ssize_t n;

        memmove(window, window + strlen(window) - kept, kept);
        assert_int_equal(poll(&p, 1, PATIENCE_MS), 1);
        n = recv(w->fd, window + kept, sizeof(window) - kept - 1, 0);
        CHECK(n > 0);
        window[kept + (size_t)n] = '\0';
    }
}

static double refused_as_full(ht_node *node)
{
    return node_metric(node, "hardtack_peer_full_refused_total");
}

/* Holds the fan-out actor while another node publishes, until that node refuses
 * a publication because it knows that the actor's mailbox is full. */
static ht_node *overflow_from_another_node(void)
{
    static const ht_dest all = {
        .scope = HT_GATEWAY_SCOPE, .group = "g", .all = true};
    static char text[60000];
    static sem_t sent;
    const ht_config config = node_config("far", HT_ENCRYPT_NONE, &gate.log);
    ht_node *far = node_start(&config);
    char address[64];

    memset(text, 'x', sizeof(text));
    CHECK_OK(ht_connect_wait(far, node_address(gate.node, address), NULL));
    WAIT_FOR(ht_group_members(far, HT_GATEWAY_SCOPE, "g", NULL, 0) == 1);
    CHECK(sem_init(&sent, 0, 0) == 0);
    CHECK_OK(ht_run_in(gate.node, fanout(), hold, NULL, &sent));
    WAIT_FOR(ht_cast_to(far, &all, "", text, sizeof(text)) == HT_EBUSY &&
             refused_as_full(far) > 0);
    CHECK(sem_post(&sent) == 0);
    return far;
}

TEST(test_a_websocket_is_told_of_what_another_node_has_refused)
{
    struct web w;
    ht_node *far;

    subscribe(&w, "");
    web_expect(&w, "\"ok\"");
    far = overflow_from_another_node();
    do {
        web_next(&w, &f);
        assert_int_equal(f.op, OP_TEXT);
    } while (strstr(f.data, "\"error\"") == NULL);
    assert_non_null(strstr(f.data, "\"from\":\"group:g\""));
    assert_non_null(strstr(f.data, "HT_EBUSY"));
    web_close(&w);
    ht_node_free(far);
}

TEST(test_an_event_stream_is_told_of_what_another_node_has_refused)
{
    struct web w;
    ht_node *far;

    web_open(&w, gate.port);
    web_say(&w, "GET /events?group=g HTTP/1.1\r\nHost: localhost\r\n\r\n");
    expect_event(&w, "\r\n\r\n");
    far = overflow_from_another_node();
    expect_event(&w, "something was missed");
    web_close(&w);
    ht_node_free(far);
}

CHECK_MAIN(setup, teardown)

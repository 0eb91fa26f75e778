/* SPDX-License-Identifier: Apache-2.0 */
/* test_gateway.c - the rows of age.h for the gateway.  It needs real sockets
 * and so a real node, whose clock the rows put forward.  The node is
 * single-threaded, because several threads can reach a new peak in any round.
 */
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/data/bytes.h"
#include "base/os/clock.h"
#include "tests/age/age.h"
#include "tests/gateway/web.h"

#define COUNT 500
#define CONNECTIONS_MAX                                                        \
    20 /* It also limits the sessions without a connection. */
#define MONTH_S (30 * 86400)

static struct gate gate;
static _Atomic int skipped_s;
static _Atomic unsigned polls;
static _Atomic bool is_done;

REPLACES_LIBC int clock_gettime(clockid_t id, struct timespec *now)
{
    int rc = (int)syscall(SYS_clock_gettime, id, now);

    now->tv_sec += id == HTI_CLOCK ? skipped_s : 0;
    return rc;
}

REPLACES_LIBC int timerfd_settime(int fd,
                                  int flags,
                                  const struct itimerspec *when,
                                  struct itimerspec *old)
{
    struct itimerspec real = *when;

    if (real.it_value.tv_sec != 0) {
        time_t seconds = real.it_value.tv_sec - skipped_s;

        real.it_value.tv_sec = seconds > 0 ? seconds : 1;
    }
    return (int)syscall(SYS_timerfd_settime, fd, flags, &real, old);
}

static void *drive(void *arg)
{
    while (!is_done && ht_node_poll(gate.node, 1) == HT_OK) {
        polls++;
    }
    return arg;
}

static void start(void)
{
    static const char *const public[] = {"echo", "subscribe group:*"};
    const ht_config node = {
        .name = "web", .single_threaded = true, .log_level = HT_LOG_ERROR};
    const ht_gateway_config config = {.address = "127.0.0.1",
                                      .port = HT_PORT_ANY,
                                      .public_targets = public,
                                      .public_targets_count = 2,
                                      .connections_max = CONNECTIONS_MAX,
                                      .grace_ms = 3600000};

    gate.node = node_start(&node);
    (void)echo_spawn(gate.node, &gate.echo);
    CHECK_OK(ht_gateway_start(gate.node, &config, &gate.gateway));
    gate.port = ht_gateway_port(gate.gateway);
}

/* Puts the clock forward, and waits until the node has seen that. */
static void pass(int seconds)
{
    unsigned before;

    skipped_s += seconds;
    before = polls;
    WAIT_FOR(polls > before + 1);
}

static int64_t run_round(void (*body)(const char *name))
{
    int64_t least = INT64_MAX;

    for (unsigned i = 0; i < COUNT; i++) {
        /* Actors that stay for a moment must not pile up on a fast machine. */
        skipped_s += 2;
        body(age_new_name());
    }
    pass(MONTH_S);
    body(age_new_name());
    WAIT_FOR(age_metric(gate.node, "hardtack_gateway_connections") == 0);
    for (int hours = 0; hours < 24; hours++) {
        int64_t bytes;

        pass(3600);
        bytes = age_heap_bytes();
        least = bytes < least ? bytes : least;
    }
    return least;
}

static void check(void (*body)(const char *name))
{
    int64_t first, second;
    pthread_t driver;

    start();
    is_done = false;
    assert_int_equal(pthread_create(&driver, NULL, drive, NULL), 0);
    first = run_round(body);
    second = run_round(body);
    is_done = true;
    pthread_join(driver, NULL);
    ht_gateway_free(gate.gateway);
    ht_node_free(gate.node);
    print_message("%d more things add %lld bytes\n", COUNT,
                  (long long)(second - first));
    CHECK(second - first < age_noise_bytes(COUNT));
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

/* Each session is resumed once.  Then it is evicted, or it expires. */
WEB_ROW(test_sessions)
{
    char token[128], text[300];
    struct web w, next;

    web_socket(&w, gate.port);
    web_text(&w, "{\"type\":\"hello\"}");
    web_field(&w, "resume", token, sizeof(token));
    snprintf(text, sizeof(text),
             "{\"type\":\"subscribe\",\"to\":\"group:%s\",\"msg_id\":\"%s\"}",
             name, name);
    web_text(&w, text);
    web_expect(&w, "\"ok\"");

    snprintf(text, sizeof(text),
             "{\"type\":\"resume\",\"resume\":\"%s\",\"received\":0}", token);
    web_socket(&next, gate.port);
    web_text(&next, text);
    web_expect(&next, "\"resumed\":true");
    web_close(&w);
    web_close(&next);
}

/* ---- gRPC --------------------------------------------------------------- */

enum { DATA, HEADERS, SETTINGS = 4 };
enum { END_STREAM = 1, END_HEADERS = 4 };

static void send_frame(struct web *w,
                       uint8_t type,
                       uint8_t flags,
                       uint32_t stream,
                       ht_bytes payload)
{
    uint8_t head[9] = {[3] = type, [4] = flags};

    hti_put_be(head, payload.len, 3);
    hti_put_be(head + 5, stream, 4);
    web_send(w, head, sizeof(head));
    web_send(w, payload.data, payload.len);
}

static void send_call(struct web *w,
                      uint32_t stream,
                      const char *service,
                      const char *method)
{
    char path[100], block[400];
    const char *const fields[][2] = {{":method", "POST"},
                                     {":scheme", "http"},
                                     {":authority", "localhost"},
                                     {":path", path},
                                     {"content-type", "application/grpc"},
                                     {"hardtack-target", "echo"}};
    size_t len = 0;

    snprintf(path, sizeof(path), "/%s/%s", service, method);
    /* In HPACK, a zero begins a field whose name and value are literal. */
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        len += (size_t)snprintf(block + len, sizeof(block) - len, "%c%c%s%c%s",
                                0, (int)strlen(fields[i][0]), fields[i][0],
                                (int)strlen(fields[i][1]), fields[i][1]);
    }
    send_frame(w, HEADERS, END_HEADERS, stream, (ht_bytes){block, len});
    send_frame(w, DATA, END_STREAM, stream, (ht_bytes){"\0\0\0\0\2hi", 7});
}

static void receive(struct web *w, void *data, size_t len)
{
    CHECK(len == 0 || recv(w->fd, data, len, MSG_WAITALL) == (ssize_t)len);
}

/* A call that fails ends its stream without a message. */
static void expect_message(struct web *w, uint32_t stream)
{
    uint8_t head[9], payload[1000];

    do {
        receive(w, head, sizeof(head));
        CHECK(hti_get_be(head, 3) <= sizeof(payload));
        receive(w, payload, hti_get_be(head, 3));
        CHECK(head[3] != HEADERS || (head[4] & END_STREAM) == 0);
    } while (head[3] != DATA);
    assert_int_equal(hti_get_be(head + 5, 4), stream);
}

/* One call is answered, and the other ends with its connection. */
WEB_ROW(test_grpc_calls)
{
    struct web w;

    web_open(&w, gate.port);
    web_say(&w, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    send_frame(&w, SETTINGS, 0, 0, hti_bytes_of(""));
    send_call(&w, 1, name, "Never");
    send_call(&w, 3, name, name);
    expect_message(&w, 3);
    web_close(&w);
}

/* ---- open calls --------------------------------------------------------- */

#define OPEN_CALLS    32
#define PAYLOAD_BYTES 60000

/* A client's calls reach the actor in order, so all have been sent when the
 * last one is answered. */
static int64_t open_calls(struct web *w, unsigned count)
{
    static char text[PAYLOAD_BYTES + 100];

    for (unsigned i = 0; i < count; i++) {
        snprintf(text, sizeof(text),
                 "{\"to\":\"echo\",\"method\":\"Never\",\"timeout_ms\":600000,"
                 "\"payload\":\"%*u\"}",
                 PAYLOAD_BYTES, i);
        web_text(w, text);
    }
    web_text(w, "{\"to\":\"echo\",\"payload\":\"last\"}");
    web_expect(w, "reply last");
    pass(0);
    return age_heap_bytes();
}

TEST(test_an_open_call_does_not_keep_its_json)
{
    pthread_t driver;
    int64_t before, after;
    struct web w;

    is_done = false;
    start();
    CHECK(pthread_create(&driver, NULL, drive, NULL) == 0);
    web_socket(&w, gate.port);
    before = open_calls(&w, 2);
    after = open_calls(&w, OPEN_CALLS);
    web_close(&w);
    is_done = true;
    pthread_join(driver, NULL);
    ht_gateway_free(gate.gateway);
    node_abandon(gate.node);
    assert_in_range(after, 0, before + OPEN_CALLS * PAYLOAD_BYTES / 4);
}

CHECK_MAIN(NULL, NULL)

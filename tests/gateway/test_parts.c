/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of the gateway's transport, each by itself. */
#include <arpa/inet.h>
#include <wslay/wslay.h>

#include "addons/gateway/codec/frame.h"
#include "addons/gateway/codec/queue.h"
#include "addons/gateway/http/hosts.h"
#include "addons/gateway/http/http.h"
#include "addons/gateway/net/limits.h"
#include "addons/gateway/websocket/ws.h"
#include "base/data/mem.h"
#include "tests/lib/check.h"

/* ---- the queue ---------------------------------------------------------- */

#define BYTES 10
/* What one of them counts. */
#define COST (BYTES + GW_FRAME_OVERHEAD)

static void push(struct gw_queue *q, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct gw_frame *frame =
            gw_frame_ws(GW_OP_TEXT, false, "01234567", BYTES - 2);

        assert_non_null(frame);
        CHECK_OK(gw_queue_push(q, frame));
        gw_frame_unref(frame);
    }
}

static void written(struct gw_queue *q, unsigned count, bool keep)
{
    while (count-- > 0) {
        assert_non_null(gw_queue_peek(q));
        gw_queue_written(q, keep);
    }
}

/* Drops what is left, and frees the queue, whose sums must then be at rest. */
static void finish_queue(struct gw_queue *q)
{
    gw_queue_fini(q);
    assert_int_equal(q->waiting_bytes, 0);
    assert_int_equal(q->kept_bytes, 0);
}

TEST(test_queue_without_keeping_holds_nothing)
{
    struct gw_queue q;

    gw_queue_init(&q);
    for (unsigned i = 1; i < 40; i++) {
        push(&q, i);
        assert_int_equal(q.waiting_bytes, COST * i);
        written(&q, i, false);
        assert_int_equal(q.waiting_bytes, 0);
        assert_int_equal(q.kept_bytes, 0);
        assert_null(q.ring);
        assert_null(gw_queue_peek(&q));
    }
    finish_queue(&q);
}

TEST(test_queue_acknowledge_and_rewind)
{
    struct gw_queue q;

    gw_queue_init(&q);
    push(&q, 10);
    written(&q, 7, true);
    CHECK_ERR(gw_queue_ack(&q, 8), HT_EINVAL);
    CHECK_OK(gw_queue_ack(&q, 3));
    CHECK_OK(gw_queue_ack(&q, 1)); /* an old one says nothing new */
    assert_int_equal(q.kept_bytes, 4 * COST);
    CHECK_ERR(gw_queue_rewind(&q, 2), HT_ENOENT);
    CHECK_ERR(gw_queue_rewind(&q, 8), HT_EINVAL);
    CHECK_OK(gw_queue_rewind(&q, 5));
    assert_int_equal(gw_queue_before_next(&q), 5);
    assert_int_equal(q.waiting_bytes, 5 * COST);
    assert_int_equal(q.kept_bytes, 0);
    written(&q, 5, true);
    CHECK_OK(gw_queue_rewind(&q, 10));
    assert_null(gw_queue_peek(&q));
    finish_queue(&q);
}

TEST(test_queue_trim_drops_the_oldest)
{
    struct gw_queue q;

    gw_queue_init(&q);
    push(&q, 10);
    written(&q, 6, true);
    gw_queue_trim(&q, q.next, 100 * COST, 4);
    assert_int_equal(q.first, 3);
    gw_queue_trim(&q, q.next, 3 * COST - 1, 100);
    assert_int_equal(q.first, 5);
    /* All of it, as for a client that is away. */
    gw_queue_trim(&q, q.end, 3 * COST, 100);
    assert_int_equal(q.first, 8);
    assert_int_equal(q.next, 8);
    assert_int_equal(q.waiting_bytes, 3 * COST);
    CHECK_ERR(gw_queue_rewind(&q, 6), HT_ENOENT);
    CHECK_OK(gw_queue_rewind(&q, 7));
    gw_queue_trim(&q, q.end, 0, 100);
    assert_null(q.ring);
    finish_queue(&q);
}

TEST(test_queue_restart_counts_from_one)
{
    struct gw_queue q;

    gw_queue_init(&q);
    push(&q, 9);
    written(&q, 6, false);
    CHECK_OK(gw_queue_restart(&q));
    assert_int_equal(gw_queue_before_next(&q), 0);
    assert_int_equal(q.waiting_bytes, 3 * COST);
    written(&q, 3, true);
    CHECK_OK(gw_queue_ack(&q, 3));
    finish_queue(&q);
}

/* Against a plain model: which numbers are there, which are to be written. */
TEST(test_queue_against_a_model)
{
    uint64_t first = 1, next = 1, end = 1;
    uint32_t seed = 12345;
    struct gw_queue q;

    gw_queue_init(&q);
    for (int i = 0; i < 20000; i++) {
        unsigned n;

        seed = seed * 1103515245u + 12345u;
        n = seed >> 20 & 7;
        switch (seed >> 28 & 3) {
        case 0:
            push(&q, n);
            end += n;
            break;
        case 1:
            for (; n > 0 && next < end; n--) {
                gw_queue_written(&q, true);
                next++;
            }
            break;
        case 2:
            if (first + n < next) {
                CHECK_OK(gw_queue_ack(&q, first + n));
                first += n + 1;
            }
            break;
        default:
            if (first + n <= next) {
                CHECK_OK(gw_queue_rewind(&q, first + n - 1));
                first += n;
                next = first;
            }
            break;
        }
        assert_int_equal(q.first, first);
        assert_int_equal(q.next, next);
        assert_int_equal(q.end, end);
        assert_int_equal(q.kept_bytes, COST * (next - first));
        assert_int_equal(q.waiting_bytes, COST * (end - next));
    }
    finish_queue(&q);
}

TEST(test_queue_out_of_memory)
{
    struct gw_frame *frame;

    hti_alloc_fail_after(1);
    frame = gw_frame_new(GW_JSON, "x", 1);
    assert_null(frame);
    hti_alloc_fail_after(0);
}

/* ---- frames ------------------------------------------------------------- */

struct bytes {
    const uint8_t *data;
    size_t len;
};

static ssize_t give(uint8_t *buf, size_t len, int, void *arg)
{
    struct bytes *b = arg;

    len = len < b->len ? len : b->len;
    if (len == 0) {
        return -1;
    }
    memcpy(buf, b->data, len);
    b->data += len;
    b->len -= len;
    return (ssize_t)len;
}

/* What we write by hand, wslay reads. */
TEST(test_frames_are_read_by_another_decoder)
{
    static const size_t sizes[] = {0, 1, 125, 126, 127, 65535, 65536, 100000};
    static const struct wslay_frame_callbacks callbacks = {.recv_callback =
                                                               give};
    static char data[100000];

    memset(data, 'd', sizeof(data));
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        struct gw_frame *frame = gw_frame_new(GW_PB, data, sizes[i]);
        struct bytes b = {gw_frame_data(frame), frame->len};
        wslay_frame_context_ptr context;
        struct wslay_frame_iocb f = {};
        size_t got = 0;

        assert_int_equal(wslay_frame_context_init(&context, &callbacks, &b), 0);
        do {
            ssize_t n = wslay_frame_recv(context, &f);

            assert_true(n >= 0);
            assert_true(memcmp(f.data, data, (size_t)n) == 0);
            got += (size_t)n;
        } while (got < sizes[i]);
        assert_int_equal(f.payload_length, sizes[i]);
        assert_int_equal(f.opcode, WSLAY_BINARY_FRAME);
        assert_true(f.fin && !f.mask && f.rsv == 0);
        assert_int_equal(b.len, 0);
        wslay_frame_context_free(context);
        gw_frame_unref(frame);
    }
}

TEST(test_events_frame)
{
    struct gw_frame *frame = gw_frame_new(GW_SSE, "{}", 2);

    assert_int_equal(frame->len, 10);
    assert_memory_equal(gw_frame_data(frame), "data: {}\n\n", 10);
    gw_frame_unref(frame);
}

TEST(test_accept_key)
{
    char accept[GW_WS_ACCEPT_BYTES];

    assert_true(gw_ws_accept("dGhlIHNhbXBsZSBub25jZQ==", accept));
    assert_string_equal(accept, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    assert_false(gw_ws_accept("", accept));
    assert_false(gw_ws_accept("dGhlIHNhbXBsZSBub25jZQ=", accept));
    assert_false(gw_ws_accept("dGhlIHNhbXBsZSBub25jZQ=A", accept));
    assert_false(gw_ws_accept("dGhlI*NhbXBsZSBub25jZQ==", accept));
}

TEST(test_deflate_offers)
{
    assert_non_null(gw_deflate_negotiate("permessage-deflate"));
    assert_non_null(gw_deflate_negotiate(
        "permessage-deflate; client_max_window_bits, x-webkit"));
    assert_non_null(gw_deflate_negotiate(
        "x , permessage-deflate;client_max_window_bits=10 ; "
        "server_no_context_takeover"));
    assert_non_null(
        gw_deflate_negotiate("permessage-deflate; server_max_window_bits=15"));
    assert_null(
        gw_deflate_negotiate("permessage-deflate; server_max_window_bits=9"));
    assert_null(gw_deflate_negotiate("permessage-deflate; what"));
    assert_null(gw_deflate_negotiate("permessage-deflates"));
    assert_null(gw_deflate_negotiate(""));
    assert_null(gw_deflate_negotiate(" ,;, "));
}

/* ---- limits ------------------------------------------------------------- */

TEST(test_bucket)
{
    struct gw_bucket b;
    uint64_t now = 1000;
    unsigned taken = 0;

    gw_bucket_init(&b, 5, now);
    for (int i = 0; i < 10; i++) {
        taken += gw_bucket_take(&b, 2, 5, now);
    }
    assert_int_equal(taken, 5);
    assert_false(gw_bucket_take(&b, 2, 5, now + 499));
    assert_true(gw_bucket_take(&b, 2, 5, now + 500));
    assert_false(gw_bucket_take(&b, 2, 5, now + 500));
    /* Ten seconds at two a second. */
    taken = 0;
    for (uint64_t ms = 501; ms <= 10500; ms++) {
        taken += gw_bucket_take(&b, 2, 5, now + ms);
    }
    assert_int_equal(taken, 20);
    /* However long it waits, no more than the burst. */
    taken = 0;
    for (int i = 0; i < 10; i++) {
        taken += gw_bucket_take(&b, 2, 5, UINT64_MAX - 1);
    }
    assert_int_equal(taken, 5);
    /* A clock that stands still or goes back gives nothing. */
    assert_false(gw_bucket_take(&b, 2, 5, 0));
}

static void key_of(const char *text, uint8_t key[HTI_ADDRESS_KEY_BYTES])
{
    struct sockaddr_storage address;
    struct sockaddr_in in = {.sin_family = AF_INET};
    struct sockaddr_in6 in6 = {.sin6_family = AF_INET6};

    memset(&address, 0, sizeof(address));
    if (inet_pton(AF_INET, text, &in.sin_addr) == 1) {
        memcpy(&address, &in, sizeof(in));
    } else {
        assert_int_equal(inet_pton(AF_INET6, text, &in6.sin6_addr), 1);
        memcpy(&address, &in6, sizeof(in6));
    }
    hti_address_key(&address, key);
}

static bool is_loopback(const char *text)
{
    uint8_t key[HTI_ADDRESS_KEY_BYTES];

    key_of(text, key);
    return gw_address_is_loopback(key);
}

TEST(test_loopback)
{
    assert_true(is_loopback("127.0.0.1"));
    assert_true(is_loopback("127.8.8.8"));
    assert_true(is_loopback("::1"));
    assert_true(is_loopback("::ffff:127.0.0.1"));
    assert_false(is_loopback("128.0.0.1"));
    assert_false(is_loopback("::2"));
    assert_false(is_loopback("7f00::1"));
}

TEST(test_hosts_of_this_machine)
{
    assert_true(gw_host_is_local(NULL));
    assert_true(gw_host_is_local("localhost"));
    assert_true(gw_host_is_local("LocalHost:80"));
    assert_true(gw_host_is_local("127.0.0.1:8080"));
    assert_true(gw_host_is_local("[::1]:8080"));
    assert_false(gw_host_is_local("rebound.example:8080"));
    assert_false(gw_host_is_local("localhost.example"));
    assert_false(gw_host_is_local("[localhost.example]"));
    assert_false(gw_host_is_local("::1:80"));
    assert_false(gw_host_is_local(""));
}

/* Lists end with a NULL. */
static struct gw_names *names_of(const char *const *names,
                                 const char *const *origins)
{
    ht_gateway_config config = {.names = names, .origins = origins};
    struct gw_names *made = NULL;
    char why[200];

    while (names != NULL && names[config.names_count] != NULL) {
        config.names_count++;
    }
    while (origins != NULL && origins[config.origins_count] != NULL) {
        config.origins_count++;
    }
    CHECK_OK(gw_names_new(&config, "a@web.example", &made, why, sizeof(why)));
    return made;
}

TEST(test_origins_are_compared_as_what_they_are)
{
    static const char *const some[] = {"https://a.org", "http://B.org:8080",
                                       "app://localhost", NULL};
    static const char *const any[] = {"*", NULL};
    struct gw_names *none = names_of(NULL, NULL);
    struct gw_names *few = names_of(NULL, some);
    struct gw_names *all = names_of(NULL, any);

    assert_true(gw_names_allow(none, "http://h:80", "h:80"));
    assert_true(gw_names_allow(none, "https://H", "h"));
    assert_true(gw_names_allow(none, "https://h", "h:443"));
    assert_true(gw_names_allow(none, "http://[0::1]:8080", "[::1]:8080"));
    assert_false(gw_names_allow(none, "http://h", "h:8080"));
    assert_false(gw_names_allow(none, "http://evil-h", "h"));
    assert_false(gw_names_allow(none, "http://h.evil", "h"));
    assert_false(gw_names_allow(none, "null", "null"));
    assert_false(gw_names_allow(none, "http://h", NULL));
    assert_true(gw_names_allow(few, "https://a.org", "h"));
    assert_true(gw_names_allow(few, "https://a.org:443", "h"));
    assert_true(gw_names_allow(few, "HTTP://b.org:8080", "h"));
    assert_true(gw_names_allow(few, "app://localhost", "h"));
    assert_true(gw_names_allow(few, "http://h", "h"));
    assert_false(gw_names_allow(few, "http://a.org", "h"));
    assert_false(gw_names_allow(few, "http://b.org", "h"));
    assert_false(gw_names_allow(few, "https://b.org:8080", "h"));
    assert_false(gw_names_allow(few, "http://a.org:443", "h"));
    assert_true(gw_names_allow(all, "null", "h"));
    gw_names_free(none);
    gw_names_free(few);
    gw_names_free(all);
}

TEST(test_a_gateway_knows_its_names)
{
    static const char *const one[] = {"Chat.Example.org", NULL};
    static const char *const any[] = {"*", NULL};
    struct gw_names *none = names_of(NULL, NULL);
    struct gw_names *few = names_of(one, NULL);
    struct gw_names *all = names_of(any, NULL);

    assert_true(gw_names_has(none, NULL));
    assert_true(gw_names_has(none, "localhost:80"));
    assert_true(gw_names_has(none, "192.0.2.1"));
    assert_true(gw_names_has(none, "[2001:db8::1]:8080"));
    assert_true(gw_names_has(none, "gateway:8080"));
    assert_true(gw_names_has(none, "WEB.example.:8080"));
    assert_false(gw_names_has(none, "evil.example:8080"));
    assert_false(gw_names_has(none, "192.0.2.1.evil.example"));
    assert_false(gw_names_has(none, "web.example:x"));
    assert_false(gw_names_has(none, "[192.0.2.1]"));
    assert_true(gw_names_has(few, "chat.example.org"));
    assert_false(gw_names_has(few, "example.org"));
    assert_false(gw_names_has(few, "chat.example.org.evil.example"));
    assert_false(gw_names_has(few, "chat.example"));
    assert_true(gw_names_has(all, "evil.example"));
    gw_names_free(none);
    gw_names_free(few);
    gw_names_free(all);
}

TEST(test_wrong_names_and_origins_are_refused)
{
    static const char *const wrong[] = {"example.org", "https://example.org/",
                                        "https://", "https://h:x", "null"};
    char why[200];

    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        ht_gateway_config config = {.origins = &wrong[i], .origins_count = 1};
        struct gw_names *names = NULL;

        CHECK_ERR(gw_names_new(&config, "a@h", &names, why, sizeof(why)),
                  HT_ECONFIG);
        assert_non_null(strstr(why, wrong[i]));
    }
}

CHECK_MAIN(NULL, NULL)

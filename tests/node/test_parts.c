/* SPDX-License-Identifier: Apache-2.0 */
/* The small parts of a node by themselves: addresses, lists of them, deadlines,
 * and the places of those who have proved nothing. */
#include "node/discovery/lists.h"
#include "node/loop/timer.h"
#include "tests/node/fixture.h"

/* ---- addresses ---------------------------------------------------------- */

static void parses(const char *text, const char *host, int port)
{
    struct hti_address address;
    const char *why = NULL;

    CHECK_OK(hti_address_parse(text, &address, &why));
    assert_string_equal(address.host, host);
    assert_int_equal(address.port, port);
}

static void parses_not(const char *text)
{
    struct hti_address address;
    const char *why = NULL;

    CHECK_ERR(hti_address_parse(text, &address, &why), HT_EINVAL);
    CHECK(why != NULL);
}

TEST(test_addresses)
{
    struct hti_address address;
    const char *why;
    char longer[400];

    parses("host:1", "host", 1);
    parses("10.0.0.1:65535", "10.0.0.1", 65535);
    parses("[::1]:80", "::1", 80);
    parses("[fe80::1%eth0]:80", "fe80::1%eth0", 80);
    parses("node-1.example.:80", "node-1.example.", 80);
    parses("srv:80", "srv", 80);
    parses("srv:_a._tcp.example", "_a._tcp.example", 0);
    parses("file:/run/peers", "/run/peers", 0);
    CHECK_OK(hti_address_parse("unix:/run/x", &address, &why));
    CHECK(address.is_unix);
    assert_string_equal(address.path.sun_path, "/run/x");
    parses_not("");
    parses_not("host");
    parses_not(":80");
    parses_not("host:");
    parses_not("host:0");
    parses_not("host:65536");
    parses_not("host: 80");
    parses_not("host:80x");
    parses_not("host:+80");
    parses_not("::1:80");
    parses_not("[::1:80");
    parses_not("[]:80");
    parses_not("[:80");
    parses_not("unix:");
    parses_not("unix:x");
    /* The system would take them for other addresses. */
    parses_not("10.1:80");
    parses_not("1.2.3.256:80");
    parses_not("0x7f000001:80");
    parses_not("[host]:80");
    parses_not("[1.2.3.4]:80");
    parses_not("a host:80");
    parses_not("ada@host:80");
    parses_not("http://host:80");
    parses_not("srv:");
    parses_not("srv:example:80");
    parses_not("srv:a b");
    parses_not("file:peers");
    memset(longer, 'a', sizeof(longer));
    memcpy(longer + 300, ":80", 4);
    parses_not(longer);
    memcpy(longer, "unix:/", 6);
    parses_not(longer);
}

/* ---- lists of addresses ------------------------------------------------- */

TEST(test_a_file_of_addresses)
{
    static const char good[] = "\na.example:1\n[::1]:2\nunix:/x";
    static const char want[] = "a.example:1\0[::1]:2\0unix:/x";
    struct hti_list list = {};

    CHECK_OK(hti_list_parse(&list, good, sizeof(good) - 1));
    CHECK(list.count == 3 && list.len == sizeof(want));
    assert_memory_equal(list.addresses, want, sizeof(want));
    CHECK_ERR(hti_list_parse(&list, "a:1\nb\n", 6), HT_ERESOLVE);
    CHECK(strncmp(list.why, "line 2: expected host:port", 26) == 0);
    CHECK_ERR(hti_list_parse(&list, "file:/y", 7), HT_ERESOLVE);
    CHECK_ERR(hti_list_parse(&list, "a:1\0", 4), HT_ERESOLVE);
    hti_list_fini(&list);
}

TEST(test_a_file_as_people_save_it)
{
    static const char want[] = "a.example:1\0[::1]:2\0unix:/x";
    struct hti_address address = {.source = HTI_SOURCE_FILE};
    struct hti_list list;
    int fd;

    strcpy(address.host, "/tmp/hardtack-peers-XXXXXX");
    fd = mkstemp(address.host);
    CHECK(dprintf(fd, "\xef\xbb\xbf# nodes\r\n  a.example:1\t# the first\r"
                      "[::1]:2\xc2\xa0\runix:/x") > 0);
    close(fd);
    CHECK_OK(hti_list_read(&address, &list));
    unlink(address.host);
    CHECK(list.count == 3 && list.len == sizeof(want));
    assert_memory_equal(list.addresses, want, sizeof(want));
    hti_list_fini(&list);
}

/* Records of a.b with port 4697, and one whose name points behind the end. */
TEST(test_srv_records)
{
    static const uint8_t answer[] = {
        0, 1,   0x81, 0x80, 0,    0,    0,    2,    0, 0,   0, 0, /* the header
                                                                   */
        1, 's', 0,    0,    33,   0,    1,    0,    0, 0,   9, 0, 11, /* */
        0, 1,   0,    2,    0x12, 0x59, 1,    'a',  1, 'b', 0,        /* */
        1, 's', 0,    0,    33,   0,    1,    0,    0, 0,   9, 0, 8,  /* */
        0, 1,   0,    2,    0x12, 0x59, 0xc0, 0xff,
    };
    struct hti_list list = {};

    CHECK_OK(hti_list_parse_srv(&list, answer, sizeof(answer)));
    CHECK(list.count == 1);
    assert_string_equal(list.addresses, "a.b.:4697");
    for (size_t len = 0; len < sizeof(answer); len++) {
        CHECK_ERR(hti_list_parse_srv(&list, answer, len), HT_ERESOLVE);
    }
    hti_list_fini(&list);
}

/* ---- deadlines ---------------------------------------------------------- */

#define TIMERS 500

static uint64_t last_fired;
static unsigned fired;

static void in_order(struct hti_loop_timer *timer, uint64_t now_ms)
{
    CHECK(timer->deadline.at >= last_fired);
    CHECK(timer->deadline.at <= now_ms);
    last_fired = timer->deadline.at;
    fired++;
}

TEST(test_timers_in_order)
{
    static struct hti_loop_timer timers[TIMERS];
    struct hti_timers heap = {};
    uint64_t seed = 12345;

    assert_true(hti_timers_next(&heap) == UINT64_MAX);
    for (unsigned i = 0; i < TIMERS; i++) {
        timers[i].fire = in_order;
    }
    /* Set, moved, some taken out again. */
    for (unsigned i = 0; i < 5 * TIMERS; i++) {
        seed = seed * 6364136223846793005u + 1442695040888963407u;
        if (seed >> 62 == 0) {
            hti_timer_unset(&heap, &timers[(seed >> 33) % TIMERS]);
        } else {
            hti_timer_set(&heap, &timers[(seed >> 33) % TIMERS],
                          (seed >> 20) % 1000);
        }
    }
    for (uint64_t now = 0; now < 1000; now += 10) {
        hti_timers_run(&heap, now);
        CHECK(hti_timers_next(&heap) > now);
    }
    hti_timers_run(&heap, 1000);
    assert_true(hti_timers_next(&heap) == UINT64_MAX);
    CHECK(fired > TIMERS / 4);
    for (unsigned i = 0; i < TIMERS; i++) {
        hti_timer_unset(&heap, &timers[i]);
    }
    assert_int_equal(heap.count, 0);
}

static struct hti_timers *again_heap;

static void again(struct hti_loop_timer *timer, uint64_t)
{
    fired++;
    hti_timer_set(again_heap, timer, 0);
}

/* A timer that sets itself into the past does not keep the loop. */
TEST(test_timer_that_comes_again)
{
    struct hti_timers heap = {};
    struct hti_loop_timer timer = {};

    again_heap = &heap;
    fired = 0;
    timer.fire = again;
    hti_timer_set(&heap, &timer, 5);
    assert_int_equal(hti_timers_run(&heap, 10), 1);
    assert_int_equal(hti_timers_run(&heap, 10), 1);
    assert_int_equal(fired, 2);
    hti_timer_unset(&heap, &timer);
    assert_int_equal(heap.count, 0);
}

CHECK_MAIN(NULL, NULL)

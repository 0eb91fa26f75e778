/* SPDX-License-Identifier: Apache-2.0 */
/* test_local.c - which requests count as local, and so need no token for
 * /metrics and for a `local` dashboard, and which ones may name their client's
 * address as a proxy does. */
#include <sys/syscall.h>

#include "tests/gateway/web.h"

static struct gate gate;
static char answer[131072];
/* Whether the gateway sees new connections as coming from another machine. */
static _Atomic bool is_far;

/* Replaces accept4(), because a test cannot count on having any address but
 * loopback.  The C name differs, since glibc declares the function with a
 * transparent union. */
REPLACES_LIBC int accept_from_afar(int fd,
                                   struct sockaddr_storage *peer,
                                   socklen_t *len,
                                   int flags) __asm__("accept4");

int accept_from_afar(int fd,
                     struct sockaddr_storage *peer,
                     socklen_t *len,
                     int flags)
{
    const struct sockaddr_in far = {.sin_family = AF_INET,
                                    .sin_addr.s_addr = inet_addr("192.0.2.7")};
    int accepted = (int)syscall(SYS_accept4, fd, peer, len, flags);

    if (accepted >= 0 && is_far) {
        memcpy(peer, &far, sizeof(far));
    }
    return accepted;
}

static int setup(void **)
{
    static const char *const proxies[] = {"127.0.0.1"};

    is_far = false;
    gate_start(&gate, &(ht_gateway_config){.dashboard = HT_DASHBOARD_LOCAL,
                                           .trusted_proxies = proxies,
                                           .trusted_proxies_count = 1});
    return 0;
}

static int teardown(void **)
{
    gate_stop(&gate);
    return 0;
}

static unsigned ask(const char *method_and_path, const char *header)
{
    char request[300];

    snprintf(request, sizeof(request),
             "%s HTTP/1.1\r\nHost: localhost\r\n%s: 127.0.0.1\r\n"
             "Content-Length: 0\r\nConnection: close\r\n\r\n",
             method_and_path, header);
    return web_ask(gate.port, request, answer, sizeof(answer));
}

static void expect_local(const char *header, bool is_local)
{
    assert_int_equal(ask("GET /metrics", header), is_local ? 200 : 403);
    assert_int_equal(ask("POST /call/hardtack.dashboard/Clients", header),
                     is_local ? 200 : 401);
}

TEST(test_another_machine_is_not_local_by_saying_localhost)
{
    expect_local("Other", true);
    is_far = true;
    expect_local("Other", false);
}

TEST(test_a_page_of_any_origin_is_not_local_although_its_browser_is)
{
    static const char *const any[] = {"*"};

    gate_stop(&gate);
    gate_start(&gate, &(ht_gateway_config){.dashboard = HT_DASHBOARD_LOCAL,
                                           .origins = any,
                                           .origins_count = 1});
    expect_local("Other", true);
    expect_local("Origin: https://other.example\r\nOther", false);
}

TEST(test_no_request_with_a_header_of_a_proxy_is_local)
{
    static const char *const headers[] = {
        "Forwarded",         "X-Forwarded-For", "X-Forwarded-Host",
        "X-Forwarded-Proto", "X-Real-IP",       "Via"};

    for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++) {
        expect_local(headers[i], false);
    }
}

/* Sends a request that is refused for its host, and checks which address the
 * log gives for its client. */
static void expect_address(const char *address)
{
    assert_int_equal(web_ask(gate.port,
                             "GET / HTTP/1.1\r\nHost: other.example\r\n"
                             "X-Forwarded-For: 192.0.2.99\r\n\r\n",
                             answer, sizeof(answer)),
                     421);
    log_expect(&gate.log, "HT-GATEWAY-REFUSED", address);
}

TEST(test_a_trusted_proxy_names_its_client)
{
    expect_address("address=\"192.0.2.99:");
}

TEST(test_another_machine_cannot_name_a_client)
{
    is_far = true;
    expect_address("address=\"192.0.2.7:");
}

CHECK_MAIN(setup, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* The client's address in the headers of proxies, and rates by key.
 * tests/system/proxy_scenarios.py tries the same behind a real nginx. */
#include "addons/gateway/net/forwarded.h"
#include "addons/gateway/net/limits.h"
#include "tests/lib/check.h"

static struct gw_proxies *proxies;

static int setup(void **)
{
    static const char *const trusted[] = {"10.0.0.0/9", "::1", "fd00::/8"};
    char why[200];

    return gw_proxies_new(trusted, 3, &proxies, why, sizeof(why));
}

static int teardown(void **)
{
    gw_proxies_free(proxies);
    return 0;
}

static const char *client_of(struct gw_lines forwarded, struct gw_lines xff)
{
    static char text[HTI_IP_TEXT_MAX];
    struct sockaddr_storage client;
    enum gw_forwarded is = gw_forwarded_read(proxies, forwarded, xff, &client);

    return is == GW_FORWARDED_ABSENT ? "absent"
           : is == GW_FORWARDED_UNCLEAR
               ? "unclear"
               : hti_ip_format(&client, text, sizeof(text));
}

TEST(test_the_client_is_the_last_untrusted_address)
{
    static const struct {
        const char *forwarded, *xff, *client;
    } cases[] = {
        {"", "", "absent"},
        {"", "192.0.2.7", "192.0.2.7:0"},
        {"", "6.6.6.6, 192.0.2.7,10.1.1.1 , ,", "192.0.2.7:0"},
        {"", "192.0.2.7, 10.128.0.1", "10.128.0.1:0"},
        {"", "10.0.0.2, 10.0.0.1", "10.0.0.2:0"},
        {"", "\"nonsense, 192.0.2.7:4711", "192.0.2.7:4711"},
        {"", "2001:db8::7, fd12::1", "[2001:db8::7]:0"},
        {"", "[2001:db8::7]:80, ::ffff:10.0.0.1", "[2001:db8::7]:80"},
        {"", "6.6.6.6, unknown, 10.0.0.1", "10.0.0.1:0"},
        {"", "6.6.6.6, unknown", "unclear"},
        {"", "192.0.2.7:65536", "unclear"},
        {"", "[::2]x", "unclear"},
        {"for=192.0.2.60;proto=http;by=203.0.113.43", "", "192.0.2.60:0"},
        {"For=\"[2001:db8:cafe::17]:4711\"", "", "[2001:db8:cafe::17]:4711"},
        {"for=\"192.0.2.7:_port\", for=\"[::1]\"", "", "192.0.2.7:0"},
        {"for=6.6.6.6;a=\", for=\"[::2]\"", "", "[::2]:0"},
        {"for=192.0.2.7;host=\"a\\\",for=6.6.6.6;\\\\\"", "", "192.0.2.7:0"},
        {"for=6.6.6.6, for=_hidden", "", "unclear"},
        {"for=6.6.6.6;for=192.0.2.7", "", "unclear"},
        {"for=6.6.6.6, proto=https", "", "absent"},
        {"proto=https", "192.0.2.7", "192.0.2.7:0"},
        {"for=\"192.0.2.7:80\"", "192.0.2.7", "192.0.2.7:80"},
        {"for=6.6.6.6", "192.0.2.7", "unclear"},
        {"for=unknown", "6.6.6.6", "unclear"},
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_string_equal(client_of((struct gw_lines){&cases[i].forwarded, 1},
                                      (struct gw_lines){&cases[i].xff, 1}),
                            cases[i].client);
    }
}

TEST(test_several_lines_are_one_list)
{
    static const char *const lines[] = {"6.6.6.6, 192.0.2.7", "", "10.0.0.1"};

    assert_string_equal(
        client_of((struct gw_lines){NULL, 0}, (struct gw_lines){lines, 3}),
        "192.0.2.7:0");
}

TEST_WITH(test_what_is_no_network_is_refused, NULL, NULL)
{
    static const char *const wrong[] = {
        "",          "*",      "proxy.example", "10.0.0.0/33",
        "10.0.0.0/", "::/129", "10.0.0.1:80",   "10.0.0.0/8/8"};
    struct gw_proxies *none = NULL;
    char why[200];

    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        CHECK_ERR(gw_proxies_new(&wrong[i], 1, &none, why, sizeof(why)),
                  HT_ECONFIG);
        assert_non_null(strstr(why, "trusted_proxies"));
    }
}

static bool take(struct gw_rates *rates, uint32_t key, uint64_t now_ms)
{
    return gw_rates_take(rates, (ht_bytes){&key, sizeof(key)}, now_ms);
}

TEST_WITH(test_each_key_has_its_own_rate, NULL, NULL)
{
    struct gw_rates *rates = gw_rates_new(1, 2);

    CHECK(take(rates, 0, 5000) && take(rates, 0, 5000) &&
          !take(rates, 0, 5000));
    /* Clocks that disagree earn nothing. */
    CHECK(!take(rates, 0, 4000) && !take(rates, 0, 5999));
    CHECK(take(rates, 0, 6000) && !take(rates, 0, 6000));
    /* At the limit, the key that is in use is not the one that is forgotten. */
    for (uint32_t key = 1; key <= GW_RATES_MAX; key++) {
        CHECK(take(rates, key, 6000) && take(rates, key, 6000));
        CHECK(!take(rates, 0, 6000));
    }
    CHECK(!take(rates, 2, 6000) && take(rates, 1, 6000));
    gw_rates_free(rates);
}

CHECK_MAIN(setup, teardown)

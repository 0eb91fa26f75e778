/* SPDX-License-Identifier: Apache-2.0 */
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>

#include "base/text/ip.h"
#include "tests/lib/check.h"

static struct sockaddr_storage ip(const char *text)
{
    struct sockaddr_storage address;
    socklen_t len;

    CHECK_OK(hti_ip_parse(text, 5, &address, &len));
    return address;
}

/* What is read is written alike, and can be read again. */
TEST(test_texts)
{
    static const char *const texts[][2] = {
        {"1.2.3.4", "1.2.3.4:5"},
        {"::ffff:1.2.3.4", "1.2.3.4:5"},
        {"::1", "[::1]:5"},
        {"2001:db8::1", "[2001:db8::1]:5"},
    };
    char text[HTI_IP_TEXT_MAX];

    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        struct sockaddr_storage address = ip(texts[i][0]);

        assert_string_equal(hti_ip_format(&address, text, sizeof(text)),
                            texts[i][1]);
        assert_int_equal(hti_ip_port(&address), 5);
        assert_null(hti_ip_listen_error(texts[i][0]));
    }
}

TEST(test_link_local_addresses)
{
    char name[IF_NAMESIZE], in[64], out[64], text[HTI_IP_TEXT_MAX];
    struct sockaddr_storage address;

    assert_non_null(strstr(hti_ip_listen_error("fe80::1"), "interface"));
    assert_non_null(
        strstr(hti_ip_listen_error("fe80::1%none-such"), "no such"));
    if (if_indextoname(1, name) == NULL) {
        print_message("skipped: there is no interface 1\n");
        skip();
    }
    snprintf(in, sizeof(in), "fe80::1%%%s", name);
    snprintf(out, sizeof(out), "[fe80::1%%%s]:5", name);
    assert_null(hti_ip_listen_error(in));
    address = ip(in);
    assert_string_equal(hti_ip_format(&address, text, sizeof(text)), out);
    address = ip("fe80::1%1");
    assert_string_equal(hti_ip_format(&address, text, sizeof(text)), out);
}

TEST(test_what_is_no_address)
{
    static const char *const texts[] = {
        "",          "host", "10.1",  "1.2.3.4.5",
        "1.2.3.256", "::g",  "[::1]", "1.2.3.4%lo",
    };

    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_string_equal(hti_ip_listen_error(texts[i]),
                            "expected an IP address");
    }
}

static bool same_key(const char *a, const char *b)
{
    struct sockaddr_storage addresses[] = {ip(a), ip(b)};
    uint8_t keys[2][HTI_ADDRESS_KEY_BYTES];

    hti_address_key(&addresses[0], keys[0]);
    hti_address_key(&addresses[1], keys[1]);
    return memcmp(keys[0], keys[1], sizeof(keys[0])) == 0;
}

TEST(test_addresses_of_one_client_share_a_key)
{
    CHECK(same_key("1.2.3.4", "::ffff:1.2.3.4"));
    CHECK(!same_key("1.2.3.4", "1.2.3.5"));
    CHECK(same_key("2001:db8:1:2::1", "2001:db8:1:2:ffff::9"));
    CHECK(!same_key("2001:db8:1:2::1", "2001:db8:1:3::1"));
    CHECK(!same_key("fe80::1", "fe80::2"));
    CHECK(!same_key("::1", "0.0.0.1"));
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* Names of nodes whose host is an IPv6 address. */
#include <string.h>

#include "base/text/node_name.h"
#include "tests/lib/check.h"

TEST(test_a_host_may_be_an_ipv6_address)
{
    CHECK(hti_is_node_name("a@::1"));
    CHECK(hti_is_node_name("a@fdaa:0:1:a7b::2"));
    CHECK(!hti_is_node_name("a@h:1"));
    CHECK(!hti_is_node_name("a@::1:counter"));
    CHECK(!hti_is_node_name("::1@h"));
}

TEST(test_addresses_of_erlang_nodes)
{
    static const struct {
        const char *address, *name, *rest;
    } cases[] = {
        {"erlang:a@h", "a@h", ""},
        {"erlang:a@h:9100", "a@h", ":9100"},
        {"erlang:a@::1", "a@::1", ""},
        {"erlang:a@::1:9100", "a@::1:9100", ""},
        {"erlang:a@[::1]", "a@::1", ""},
        {"erlang:a@[::1]:9100", "a@::1", ":9100"},
        {"erlang:a@[::1]9100", NULL, NULL},
        {"erlang:@[::1]", NULL, NULL},
        {"erlang:a@", NULL, NULL},
    };
    char name[HTI_NODE_NAME_BYTES_MAX + 1];

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *rest = hti_erlang_address_name(cases[i].address, name);

        assert_int_equal(rest != NULL, cases[i].name != NULL);
        if (rest != NULL) {
            assert_string_equal(name, cases[i].name);
            assert_string_equal(rest, cases[i].rest);
        }
    }
}

TEST(test_the_longest_name_in_brackets)
{
    char text[300], name[HTI_NODE_NAME_BYTES_MAX + 1];

    memset(text, 'a', sizeof text);
    memcpy(text + 251, "@[::1]", sizeof "@[::1]");
    CHECK(hti_node_name_unbracket(text, name) != NULL);
    assert_int_equal(strlen(name), HTI_NODE_NAME_BYTES_MAX);
    memcpy(text + 251, "a@[::1]", sizeof "a@[::1]");
    CHECK(hti_node_name_unbracket(text, name) == NULL);
}

CHECK_MAIN(NULL, NULL)

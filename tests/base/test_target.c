/* SPDX-License-Identifier: Apache-2.0 */
/* What a target means, wherever one is written. */
#include "tests/lib/check.h"

#include "base/text/node_name.h"

static void
means(const char *text, ht_target_kind kind, const char *node, const char *name)
{
    ht_target target;

    assert_null(ht_target_parse(&target, text));
    assert_int_equal(target.kind, kind);
    assert_string_equal(target.node, node);
    assert_string_equal(target.name, name);
}

TEST(test_valid_targets_are_parsed)
{
    means("calculator", HT_TARGET_NAME, "", "calculator");
    means("a:b", HT_TARGET_NAME, "", "a:b");
    means("x@y", HT_TARGET_NAME, "", "x@y");
    means("cart/alice", HT_TARGET_NAME, "", "cart/alice");
    means("b@host:calculator", HT_TARGET_NODE, "b@host", "calculator");
    means("b@host:a:b", HT_TARGET_NODE, "b@host", "a:b");
    means("b@[::1]:a:b", HT_TARGET_NODE, "b@::1", "a:b");
    means("group:rooms", HT_TARGET_GROUP, "", "rooms");
    means("group:a@b:c", HT_TARGET_GROUP, "", "a@b:c");
}

static void is_wrong(const char *text)
{
    ht_target target = {.name = "untouched"};

    assert_non_null(ht_target_parse(&target, text));
    assert_string_equal(target.name, "untouched");
}

TEST(test_invalid_targets_are_refused)
{
    static const char *const wrong[] = {
        "",      "group:", "b@host:", "/alice",    "cart/",
        "a/b/c", "a\xff",  "b@h:a/b", "group:a/b",
    };
    char big[300];

    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        is_wrong(wrong[i]);
    }
    memset(big, 'x', sizeof(big));
    big[sizeof(big) - 1] = '\0';
    is_wrong(big);
    memcpy(big + 290, "@h:a", 5);
    is_wrong(big);
}

/* No node's name can be taken for something else of a target. */
TEST(test_names_of_nodes)
{
    static const char *const wrong[] = {"",      "a",     "a@",    "@h",
                                        "a@h@i", "a b@h", "a:b@h", "a@h:1",
                                        "a/b@h", "<a@h",  "a\n@h", "a\xff@h"};
    char big[300];

    CHECK(hti_is_node_name("a@h") &&
          hti_is_node_name("h\xc3\xa9@node-1.example"));
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        CHECK(!hti_is_node_name(wrong[i]));
    }
    memset(big, 'x', sizeof(big));
    big[1] = '@';
    big[256] = '\0';
    CHECK(!hti_is_node_name(big));
    big[255] = '\0';
    CHECK(hti_is_node_name(big));
}

CHECK_MAIN(NULL, NULL)

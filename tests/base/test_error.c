/* SPDX-License-Identifier: Apache-2.0 */
#include "actor/state/failed_send.h"
#include "tests/lib/check.h"

static const ht_err all[] = {
#define VALUE(name, value, text) name,
    HT_ERR_LIST(VALUE)
#undef VALUE
};
#define COUNT (sizeof all / sizeof all[0])

TEST(test_every_error_has_a_name_and_a_text)
{
    for (size_t i = 0; i < COUNT; i++) {
        assert_string_not_equal(ht_errname(all[i]), "HT_E?");
        assert_string_not_equal(ht_strerror(all[i]), "unknown error");
    }
    assert_string_equal(ht_errname(HT_EBUSY), "HT_EBUSY");
    assert_string_equal(ht_errname(HT_OK), "HT_OK");
    assert_string_equal(ht_strerror(HT_OK), "success");
}

TEST(test_no_two_errors_share_a_value)
{
    for (size_t i = 0; i < COUNT; i++) {
        CHECK(all[i] < 0);
        for (size_t j = 0; j < i; j++) {
            CHECK(all[i] != all[j]);
        }
    }
}

TEST(test_an_unknown_error_has_a_placeholder_name_and_text)
{
    assert_string_equal(ht_errname((ht_err)-77777), "HT_E?");
    assert_string_equal(ht_strerror((ht_err)-77777), "unknown error");
}

TEST(test_exits_have_names)
{
    assert_string_equal(ht_exit_name(HT_EXIT_NORMAL), "normal");
    assert_string_equal(ht_exit_name(HT_EXIT_NOCONNECTION), "noconnection");
    assert_string_equal(ht_exit_name((ht_exit_kind)99), "unknown");
}

TEST(test_version_is_set)
{
    assert_string_equal(ht_version(), HT_VERSION);
}

/* Older nodes send these texts as reasons, and ht_explain() recognises them. */
TEST(test_the_reasons_that_tell_causes_apart_keep_their_texts)
{
    assert_string_equal(ht_strerror(HT_ETIMEDOUT), "timed out");
    assert_string_equal(ht_strerror(HT_ENOCONN), "node is not connected");
    assert_string_equal(ht_strerror(HT_ENODEDOWN), "node went down");
    assert_string_equal(HTI_ACTOR_ENDED, "actor ended");
}

CHECK_MAIN(NULL, NULL)

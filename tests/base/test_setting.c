/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers and times, as settings and options have them. */
#include "tests/lib/check.h"

#include "base/report/setting.h"

static bool read_count(const char *text, uint64_t *ret_number)
{
    static const ht_setting setting = {.name = "n", .type = HT_SETTING_COUNT64};
    char expected[256] = "";
    bool ok = hti_setting_read(&setting, text, ret_number, expected,
                               sizeof(expected));

    CHECK(ok == (expected[0] == '\0'));
    return ok;
}

TEST(test_numbers)
{
    static const char *const wrong[] = {"",
                                        "0",
                                        "-1",
                                        " 1",
                                        "1x",
                                        "+1",
                                        "1.5",
                                        "1152921504606846977",
                                        "18446744073709551617"};
    uint64_t number = 0;

    CHECK(read_count("1152921504606846976", &number));
    CHECK(number == UINT64_C(1) << 60);
    CHECK(read_count("5", &number) && number == 5);
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        CHECK(!read_count(wrong[i], &number));
    }
    CHECK(number == 5);
}

static uint32_t time_of(const char *text)
{
    uint32_t ms = 0;

    return hti_read_ms(text, &ms) ? ms : 0;
}

TEST(test_times)
{
    static const char *const wrong[] = {
        "",   "s",   "0s",    "0",    "-1s",   "0x5s",
        "1y", "inf", "1e3ms", "1.5s", "1001h", "99999999999999999999999s"};

    assert_int_equal(time_of("500ms"), 500);
    assert_int_equal(time_of("5s"), 5000);
    assert_int_equal(time_of("5 s"), 5000);
    assert_int_equal(time_of("5"), 5000);
    assert_int_equal(time_of("0.25"), 250);
    assert_int_equal(time_of("2m"), 120000);
    assert_int_equal(time_of("1000h"), 3600000000u);
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_int_equal(time_of(wrong[i]), 0);
    }
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
#include "base/data/backoff.h"
#include "tests/lib/check.h"

static struct hti_backoff backoff;
static uint64_t now_ms;

static int setup(void **)
{
    hti_backoff_init(&backoff, 100, 30000);
    now_ms = 0;
    return 0;
}

/* Pause, try, fail at once. */
static uint32_t again(uint64_t random)
{
    uint32_t pause_ms = hti_backoff_next(&backoff, now_ms, random);

    now_ms += pause_ms;
    return pause_ms;
}

TEST(test_pauses_double_up_to_the_most)
{
    const uint32_t middle_ms[] = {100,  200,   400,   800,   1600, 3200,
                                  6400, 12800, 25600, 30000, 30000};

    /* random 0 is the least of each, its middle the most. */
    for (size_t i = 0; i < sizeof middle_ms / sizeof middle_ms[0]; i++) {
        assert_int_equal(again(0), middle_ms[i] / 2);
    }
    setup(state);
    for (size_t i = 0; i < sizeof middle_ms / sizeof middle_ms[0]; i++) {
        assert_int_equal(again(middle_ms[i]), middle_ms[i] / 2 + middle_ms[i]);
    }
}

TEST(test_the_random_part_stays_within_half)
{
    for (uint64_t random = 0; random < 5000; random++) {
        uint32_t pause_ms;

        setup(state);
        pause_ms = again(random * UINT64_C(0x9e3779b97f4a7c15));
        CHECK(pause_ms >= 50 && pause_ms <= 150);
    }
}

TEST(test_only_a_time_without_failures_resets_the_delay)
{
    CHECK(again(0) == 50 && again(0) == 100 && again(0) == 200);
    now_ms += 3999; /* it worked, for less than ten times the 400 */
    CHECK(again(0) == 400);
    now_ms += 8000;
    CHECK(again(0) == 400);
    now_ms += 30000;
    CHECK(again(0) == 50);
}

TEST(test_an_attempt_that_takes_time_to_fail_is_no_success)
{
    uint32_t pause_ms = 0;

    hti_backoff_init(&backoff, 5, 5000);
    for (int i = 0; i < 11; i++) {
        pause_ms = again(0);
        now_ms += 1000;
    }
    assert_int_equal(pause_ms, 2500);
}

TEST(test_a_hopeless_attempt_gets_the_longest_delay)
{
    hti_backoff_slow(&backoff, now_ms);
    CHECK(again(0) == 15000 && again(0) == 15000);
}

TEST(test_extreme_settings_do_not_wrap)
{
    hti_backoff_init(&backoff, UINT32_MAX, UINT32_MAX);
    CHECK(again(UINT64_MAX) >= UINT32_MAX / 2);
    CHECK(again(UINT32_MAX) == UINT32_MAX);
    hti_backoff_init(&backoff, 500, 100);
    CHECK(again(0) == 250 && again(0) == 250);
    hti_backoff_init(&backoff, 0, 0);
    CHECK(again(0) == 0 && again(1) == 1);
}

CHECK_MAIN(setup, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_delays.c - the longest durations in the options of a job. */
#include "tests/jobs/farm.h"

#define THIRTY_YEARS_MS (30 * UINT64_C(31557600000))

/* Once the clocks have gone back, the key expires later than a post can be due.
 * The queue must still be able to post its Sweep. */
static void a_key_outlasts_the_longest_post(void)
{
    farm.chores[0].job.keep_ms = THIRTY_YEARS_MS;
    EXPECT_OK(farm_enqueue(0));
    EXPECT_OK(farm_result(0, 0));
    for (unsigned node = 0; node < HOSTS; node++) {
        ht_sim_shift_clock(farm.sim, node, -120000);
    }
    farm_run(40000);
    farm.chores[1].job.keep_ms = 1000;
    EXPECT_OK(farm_enqueue(1));
    farm_run(30000);
    EXPECT(farm.mistake[0] == '\0');
    EXPECT(farm_totals().done == 1);
    EXPECT_OK(farm_result(0, 0));
}

TEST(test_a_key_is_kept_for_30_years_although_the_clock_goes_back)
{
    farm_test(a_key_outlasts_the_longest_post, 1, 4);
}

CHECK_MAIN(NULL, NULL)

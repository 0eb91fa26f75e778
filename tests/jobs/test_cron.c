/* SPDX-License-Identifier: Apache-2.0 */
/* test_cron.c - the times of cron rules, also when the clocks change. */
#include <string.h>
#include <time.h>

#include "addons/entity/jobs/jobs.h"
#include "tests/lib/check.h"

#define FORMAT "%Y-%m-%d %H:%M"

static Schedule schedule_of(const char *rule, const char *zone)
{
    Schedule schedule = HARDTACK__JOBS__SCHEDULE__INIT;

    schedule.cron = (char *)(uintptr_t)rule;
    schedule.zone = (char *)(uintptr_t)zone;
    return schedule;
}

static uint64_t ms_of(const char *utc)
{
    struct tm tm = {};

    CHECK(strptime(utc, FORMAT, &tm) != NULL);
    return 1000 * (uint64_t)timegm(&tm);
}

/* All times are in UTC.  The first is the start, and the others are runs. */
static void
check_runs(const char *rule, const char *zone, const char *const *times)
{
    Schedule schedule = schedule_of(rule, zone);

    for (size_t i = 1; times[i] != NULL; i++) {
        CHECK(hte_cron_advance(&schedule, ms_of(times[0])) == NULL);
        CHECK(schedule.planned_ms == ms_of(times[i]));
    }
}

#define RUNS(rule, zone, ...)                                                  \
    check_runs(rule, zone, (const char *[]){__VA_ARGS__, NULL})

TEST(test_rules_have_lists_ranges_steps_and_names)
{
    RUNS("*/30 9-10 * * mon-FRI", "", "2024-01-05 10:00", "2024-01-05 10:30",
         "2024-01-08 09:00");
    RUNS("5,7 0 L FEB *", "UTC", "2023-03-01 00:00", "2024-02-29 00:05",
         "2024-02-29 00:07", "2025-02-28 00:05");
    RUNS("0 0 * * 7", "", "2024-01-01 00:00", "2024-01-07 00:00");
}

TEST(test_a_day_or_a_weekday_may_match_unless_one_has_a_star)
{
    RUNS("0 0 13 * FRI", "", "2024-01-11 00:00", "2024-01-12 00:00",
         "2024-01-13 00:00", "2024-01-19 00:00");
    RUNS("0 0 */2 * FRI", "", "2024-01-06 00:00", "2024-01-19 00:00");
}

TEST(test_a_fixed_time_runs_once_when_the_clocks_change)
{
    RUNS("30 2 * * *", "Europe/Berlin", "2024-03-30 00:00", "2024-03-30 01:30",
         "2024-03-31 01:00", "2024-04-01 00:30");
    RUNS("30 2 * * *", "Europe/Berlin", "2024-10-26 12:00", "2024-10-27 00:30",
         "2024-10-28 01:30");
    RUNS("30 2 * * *", "Europe/Berlin", "2024-10-27 00:45", "2024-10-28 01:30");
}

TEST(test_a_rule_with_a_star_follows_the_clocks)
{
    RUNS("*/30 2 * * *", "Europe/Berlin", "2024-03-30 12:00",
         "2024-04-01 00:00");
    RUNS("*/30 2 * * *", "Europe/Berlin", "2024-10-26 12:00",
         "2024-10-27 00:00", "2024-10-27 00:30", "2024-10-27 01:00",
         "2024-10-27 01:30", "2024-10-28 01:00");
}

TEST(test_an_irish_winter_is_right_beyond_the_listed_transitions)
{
    RUNS("0 12 15 1 *", "Europe/Dublin", "2040-01-01 00:00",
         "2040-01-15 12:00");
}

TEST(test_a_host_with_other_tzdata_does_not_repeat_a_run)
{
    Schedule schedule = schedule_of("0 12 * * *", "Europe/Berlin");

    CHECK(hte_cron_advance(&schedule, ms_of("2024-01-01 00:00")) == NULL);
    schedule.zone = schedule_of("", "Europe/London").zone;
    CHECK(hte_cron_advance(&schedule, 0) == NULL);
    CHECK(schedule.planned_ms == ms_of("2024-01-02 12:00"));
}

TEST(test_wrong_rules_and_zones_are_refused)
{
    static const char *const wrong[][3] = {
        {"* * * *", "", "five fields"},
        {"* * * * * *", "", "five fields"},
        {"@daily", "", "five fields"},
        {"2 30 * * *", "", "rule's hour"},
        {"60 * * * *", "", "rule's minute"},
        {"5-1 * * * *", "", "ascend"},
        {"*/90 * * * *", "", "step"},
        {"*/0 * * * *", "", "rule's minute"},
        {"0 0 30 2 *", "", "no day"},
        {"0 0 * * MONDAY", "", "rule's weekday"},
        {"* * * * *", "CET", "such as"},
        {"* * * * *", "+02:00", "such as"},
        {"* * * * *", "Europe/Atlantis", "tzdata"},
        {"* * * * *", "Europe/../UTC", "such as"}};

    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        Schedule schedule = schedule_of(wrong[i][0], wrong[i][1]);
        const char *why =
            hte_cron_advance(&schedule, ms_of("2024-01-01 00:00"));

        CHECK(why != NULL && strstr(why, wrong[i][2]) != NULL);
    }
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_schedules.c - the identity and the errors of schedules, on a simulated
 * cluster, and ht_entity_advance() with a worker that has one.  A declared run
 * has an empty request, and so is chore 0. */
#include <hardtack/entity.h>
#include <stdlib.h>

#include "tests/jobs/farm.h"

#define MINUTE_MS 60000
#define DAY_MS    UINT64_C(86400000)

static struct chore *const chores = farm.chores;
static uint64_t planned_ms, period_ms;

static ht_err declare(unsigned node, const ht_job_schedule *schedules)
{
    ht_err err;

    farm.schedules = schedules;
    err = farm_serve(node, 1);
    farm.schedules = NULL;
    return err;
}

static void check_period(unsigned)
{
    uint64_t ms = ht_job_current(ht_current())->planned_ms;

    EXPECT(planned_ms == 0 || ms == planned_ms + period_ms);
    planned_ms = ms;
}

/* Makes each run check that it is planned this long after the last. */
static void expect_period(uint64_t ms)
{
    farm.on_start = ms != 0 ? check_period : NULL;
    planned_ms = 0;
    period_ms = ms;
}

static void rename_and_roll_back(void)
{
    ht_job_schedule both[3] = {{.method = "Run",
                                .cron = "* * * * *",
                                .catch_up = true,
                                .key = "bill"}};

    both[1] = both[0];
    both[1].method = "Defer";
    EXPECT(declare(WORKER_A, both) == HT_EINVAL);
    expect_period(MINUTE_MS);
    for (unsigned i = 0; i < 3; i++) {
        EXPECT_OK(declare(WORKER_A, (ht_job_schedule[]){both[i % 2], {}}));
        farm_await_starts(0, 3 * i + 2);
        farm_run(1000);
        ht_sim_stop(farm.sim, WORKER_A);
        farm_run(70000);
        EXPECT_OK(ht_sim_start(farm.sim, WORKER_A));
    }
    EXPECT(farm_totals().waiting == 1);
    expect_period(0);
}

TEST(test_a_key_gives_each_time_one_run_through_a_rename_and_a_rollback)
{
    farm_test(rename_and_roll_back, 1, 0);
}

static void retry_after_a_rename(void)
{
    ht_job_schedule schedules[2] = {
        {.method = "Run", .cron = "* * * * *", .key = "bill", .tries = 1}};

    chores[0].fails = 2; /* Only Run fails. */
    EXPECT_OK(declare(WORKER_A, schedules));
    farm_await_starts(0, 1);
    farm_run(1000);
    EXPECT(farm_totals().failed == 1);
    ht_sim_stop(farm.sim, WORKER_A);
    EXPECT_OK(ht_sim_start(farm.sim, WORKER_A));
    schedules[0].method = "Defer";
    schedules[0].cron = "0 0 29 2 *";
    EXPECT_OK(declare(WORKER_A, schedules));
    EXPECT(farm_change(false, "", "failed") == 1);
    farm_await_starts(0, 2);
    farm_run(1000);
    EXPECT(farm_totals().failed == 0);
}

TEST(test_a_failed_run_is_retried_under_its_method_s_new_name)
{
    farm_test(retry_after_a_rename, 1, 0);
}

static void share_a_key(void)
{
    chores[1].job = (ht_job){.key = "bill", .cron = "* * * * *"};
    EXPECT_OK(farm_enqueue(1));
    EXPECT_OK(declare(
        WORKER_A,
        (ht_job_schedule[]){
            {.method = "Run", .cron = "* * * * *", .key = "bill"}, {}}));
    farm_await_starts(1, 1);
    EXPECT(chores[0].starts == 0 && farm_logged("HT-JOB-UNPLANNED") == 1);
    EXPECT_OK(farm_cancel(1));
    farm_await_starts(0, 1);
    EXPECT(farm_enqueue(1) == HT_EEXIST);
}

TEST(test_declared_and_enqueued_schedules_do_not_replace_each_other)
{
    farm_test(share_a_key, 1, 0);
}

static void lack_the_zone(void)
{
    EXPECT_OK(declare(
        WORKER_A,
        (ht_job_schedule[]){
            {.method = "Run", .cron = "* * * * *", .zone = "Asia/Tokyo"}, {}}));
    /* The host cannot add the schedule, and later cannot plan its second run.
     */
    for (unsigned runs = 0; runs < 2; runs++) {
        EXPECT(setenv("TZDIR", "/nonexistent", 1) == 0);
        farm_run(150000);
        EXPECT(farm_totals().stalled_schedules == 1);
        EXPECT(unsetenv("TZDIR") == 0);
        EXPECT(chores[0].starts == runs &&
               farm_logged("HT-JOB-UNPLANNED") == 1);
        farm_run(runs == 0 ? 3000 : 0);
    }
    farm_await_starts(0, 2);
    EXPECT(farm_totals().stalled_schedules == 0);
}

TEST(test_a_host_that_lacks_a_zone_keeps_trying_and_logs_that_once)
{
    farm_test(lack_the_zone, 1, 0);
}

static void retry_after_a_cancellation(void)
{
    chores[0].job = (ht_job){.cron = "* * * * *", .tries = 2};
    chores[0].fails = 2;
    EXPECT_OK(farm_enqueue(0));
    EXPECT(farm_result(0, 2 * MINUTE_MS) == HT_EFAILED);
    EXPECT(farm_totals().failed == 1 && farm_totals().waiting == 1);
    EXPECT_OK(farm_cancel(0));
    EXPECT(farm_change(false, "", "failed") == 1);
    farm_await_empty();
    EXPECT(chores[0].starts == 3);
}

TEST(test_retrying_a_failed_run_does_not_revive_its_schedule)
{
    farm_test(retry_after_a_cancellation, 1, 1);
}

static void miss_some_times(void)
{
    chores[0].job = (ht_job){.cron = "* * * * *"};
    chores[1].job = (ht_job){.cron = "* * * * *", .catch_up = true};
    EXPECT_OK(farm_enqueue(0));
    EXPECT_OK(farm_enqueue(1));
    farm_run(3 * MINUTE_MS);
    EXPECT_OK(declare(WORKER_A, NULL));
    farm_run(5000);
    EXPECT(chores[0].starts == 1 && chores[1].starts == 3);
}

TEST(test_missed_times_are_skipped_unless_the_schedule_catches_up)
{
    farm_test(miss_some_times, 1, 0);
}

/* The worker starts before the host, so it has to connect a second time. */
static void skip_a_year(ht_sim *sim, void *)
{
    ht_node *node = ht_sim_node(sim, 0);

    farm.sim = sim;
    chores[0] = (struct chore){.takes_ms = 20};
    expect_period(DAY_MS);
    EXPECT_OK(ht_entity_start(node, &(ht_entity_config){.alone = true}));
    EXPECT_OK(declare(
        0, (ht_job_schedule[]){{.method = "Run", .cron = "30 2 * * *"}, {}}));
    farm_run(10);
    EXPECT_OK(ht_jobs_host(node));
    EXPECT_OK(ht_entity_advance(node, 365 * DAY_MS, 0));
    EXPECT(chores[0].successes == 365);
    expect_period(0);
}

TEST(test_advance_waits_for_the_worker_and_for_each_run)
{
    ht_sim_test(&(ht_sim_config){.nodes = 1}, 3, skip_a_year);
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_lane_rules.c - what lanes, snoozing and pausing guarantee, one rule at a
 * time, on a simulated cluster. */
#include <string.h>

#include "tests/jobs/farm.h"

static struct chore *const chores = farm.chores;
static const ht_job ordered = {.lane = "x", .ordered = true};

/* A letter for each start, with 'a' for chore 0, and the most jobs that have
 * run at once. */
static char starts[64];
static unsigned peak;

static void note_start(unsigned index)
{
    unsigned running = 1;

    for (unsigned i = 0; i < 26; i++) {
        running += chores[i].running;
    }
    peak = running > peak ? running : peak;
    if (farm.starts + 1 < sizeof(starts)) {
        starts[farm.starts] = (char)('a' + index);
    }
}

/* Enqueues the first chores in order, and starts to record their starts. */
static void enqueue(unsigned count)
{
    memset(starts, 0, sizeof(starts));
    peak = 0;
    farm.on_start = note_start;
    for (unsigned i = 0; i < count; i++) {
        EXPECT_OK(farm_enqueue(i));
    }
}

static void plan(unsigned first, unsigned count, ht_job job)
{
    for (unsigned i = first; i < first + count; i++) {
        chores[i].job = job;
    }
}

static size_t count_lanes(void)
{
    Hardtack__Jobs__Page *page = farm_list("lane");
    size_t count = page->n_lanes;

    ht_message_free(page);
    return count;
}

/* ---- turns and limits ---------------------------------------------------- */

static void lanes_take_turns(void)
{
    plan(0, 10, (ht_job){.lane = "flood"});
    plan(10, 2, (ht_job){.lane = "quiet"});
    for (unsigned i = 0; i < 12; i++) {
        chores[i].takes_ms = 200;
    }
    enqueue(12);
    EXPECT_OK(farm_serve(WORKER_A, 1));
    farm_await_empty();
    EXPECT(strcmp(starts, "akblcdefghij") == 0);
}

TEST(test_a_quiet_lane_does_not_wait_for_a_flood)
{
    farm_test(lanes_take_turns, 2, 0);
}

static void concurrency_is_reached_and_kept(void)
{
    plan(0, 14, (ht_job){.lane = "x", .concurrency = 2});
    chores[0].job.after_ms = chores[1].job.after_ms = 86400000;
    chores[2].fails = chores[3].fails = 99;
    for (unsigned i = 4; i < 14; i++) {
        chores[i].takes_ms = 500;
    }
    enqueue(14);
    EXPECT_OK(farm_result(13, 20000));
    EXPECT(peak == 2 && chores[0].starts == 0);
}

TEST(test_delayed_and_failing_jobs_use_none_of_the_concurrency)
{
    farm_test(concurrency_is_reached_and_kept, 2, 4);
}

static void rate_is_kept(void)
{
    uint64_t began_ms;

    plan(0, 18, (ht_job){.lane = "api", .rate = 5, .burst = 3});
    chores[18].job.lane = "other";
    enqueue(19);
    farm_run(30000);
    began_ms = ht_sim_now_ms(farm.sim);
    EXPECT_OK(farm_serve(WORKER_A, 8));
    farm_await_empty();
    for (unsigned i = 3; i < 18; i++) {
        EXPECT(chores[i].started_ms + 10 >= began_ms + (i - 2) * 200);
    }
    EXPECT(chores[18].order < 4);
}

TEST(test_a_lane_keeps_its_rate_after_a_time_without_workers)
{
    farm_test(rate_is_kept, 2, 0);
}

static void switch_queue(bool pauses)
{
    const Hardtack__Empty empty = HARDTACK__EMPTY__INIT;

    EXPECT_OK((pauses ? hardtack__jobs__queue__pause__wait
                      : hardtack__jobs__queue__resume__wait)(
        farm_client(), &farm_queue, &empty, NULL));
}

/* Each job arrives a little earlier, around the time at which Sweep deletes the
 * row of its empty lane. */
static void job_meets_sweep(void)
{
    plan(0, 12, (ht_job){.lane = "x", .rate = 0.5, .free_key = true});
    enqueue(1);
    for (unsigned i = 1; i < 12; i++) {
        Hardtack__Jobs__Page *page;

        farm_await_empty();
        switch_queue(true);
        page = farm_list("lane");
        EXPECT(page->n_lanes == 1);
        farm_run(page->lanes[0]->lane->idle_ms + 3 - i -
                 ht_entity_now_ms(farm_client()));
        ht_message_free(page);
        EXPECT_OK(farm_enqueue(i));
        farm_run(500);
        EXPECT(count_lanes() == 1);
        switch_queue(false);
    }
}

TEST(test_a_lane_that_gets_a_job_as_it_is_swept_keeps_its_row)
{
    farm_test(job_meets_sweep, 2, 1);
}

/* ---- order --------------------------------------------------------------- */

static void order_is_kept(void)
{
    plan(0, 4, ordered);
    chores[0].fails = 1;
    chores[1].job.priority = -2;
    chores[1].job.tries = chores[2].job.tries = 1;
    chores[1].snoozes = 2;
    chores[1].snooze_ms = 300;
    chores[2].fails = 1;
    chores[3].job.priority = 4;
    enqueue(4);
    EXPECT_OK(farm_result(3, 20000));
    EXPECT(strcmp(starts, "aabbbcd") == 0 && peak == 1);
    EXPECT_OK(farm_result(1, 1000));
    EXPECT(farm_result(2, 1000) == HT_EFAILED);
}

TEST(test_order_holds_through_retries_snoozes_and_priorities)
{
    farm_test(order_is_kept, 2, 4);
}

static void copy_after(uint32_t fails, const char *expected)
{
    plan(0, 3, ordered);
    chores[0].job.free_key = true;
    chores[0].job.tries = 2;
    chores[0].takes_ms = 1000;
    chores[0].fails = fails;
    enqueue(3);
    farm_await_starts(0, fails > 0 ? fails : 1);
    EXPECT(farm_enqueue(0) == HT_EEXIST);
    farm_await_empty();
    EXPECT(strcmp(starts, expected) == 0 && peak == 1);
}

static void copy_after_success(void)
{
    copy_after(0, "abca");
}

static void copy_after_failure(void)
{
    copy_after(2, "aabca");
}

TEST(test_the_copy_after_a_duplicate_joins_its_lane_at_the_back)
{
    farm_test(copy_after_success, 1, 4);
    farm_test(copy_after_failure, 1, 4);
}

/* Chore 0 times out and replies, but its handler is still running at a stop. */
static void stop_meets_timeout(void)
{
    plan(0, 2, (ht_job){.lane = "x", .concurrency = 1, .timeout_ms = 500});
    chores[0].takes_ms = 5000;
    chores[0].lingers_ms = 50000;
    EXPECT_OK(farm_serve(WORKER_A, 2));
    enqueue(2);
    farm_await_starts(0, 1);
    EXPECT_OK(farm_serve(WORKER_B, 2));
    farm_run(3000);
    EXPECT(chores[0].cancellations == 1 && chores[1].starts == 0);
    ht_sim_stop(farm.sim, WORKER_A);
    farm_run(5000);
    EXPECT(chores[1].starts == 0);
    chores[0].takes_ms = 0;
    EXPECT_OK(farm_result(1, 60000));
}

TEST(test_a_handler_that_has_timed_out_keeps_its_place_through_a_stop)
{
    farm_test(stop_meets_timeout, 1, 0);
}

static void calls_pass_a_wave(void)
{
    enum { COUNT = 600 };
    Hardtack__Jobs__Totals totals;

    for (unsigned i = 0; i < COUNT; i++) {
        chores[i] = (struct chore){.job = {.lane = "x", .after_ms = 20000},
                                   .is_unnamed = true,
                                   .padding = 4000};
    }
    EXPECT(farm_enqueue_all(0, COUNT) == COUNT);
    farm_run(10000);
    for (unsigned node = 0; node < HOSTS; node++) {
        ht_sim_shift_clock(farm.sim, node, 20000);
    }
    do {
        totals = farm_totals();
    } while (totals.parked == 0);
    EXPECT(totals.parked < COUNT / 2);
}

TEST(test_calls_are_served_while_a_wave_of_jobs_joins_its_lane)
{
    farm_test(calls_pass_a_wave, 1, 0);
}

/* ---- snoozing and pausing ------------------------------------------------ */

static void snooze_is_no_failure(void)
{
    uint64_t began_ms = ht_sim_now_ms(farm.sim);

    chores[0] = (struct chore){.job.tries = 1, .snoozes = 3, .snooze_ms = 4000};
    /* A handler may pass on the error of a call that has tried to snooze. */
    chores[1] =
        (struct chore){.job.tries = 1,
                       .fails = 1,
                       .error = "the handler has asked to run again later"};
    chores[2] = chores[1];
    chores[2].error = "the job is snoozed, in ms: 1";
    enqueue(3);
    EXPECT_OK(farm_result(0, 30000));
    EXPECT(chores[0].attempt == 4 && chores[0].started_ms >= began_ms + 12000);
    EXPECT(farm_result(1, 1000) == HT_EFAILED);
    EXPECT(farm_result(2, 1000) == HT_EFAILED);
    EXPECT(farm_metric("attempts_failed_total") == 2);
}

TEST(test_a_snooze_uses_no_try_and_no_error_is_taken_for_one)
{
    farm_test(snooze_is_no_failure, 1, 2);
}

static void pause_holds(void)
{
    const Hardtack__Empty empty = HARDTACK__EMPTY__INIT;

    chores[0].takes_ms = 3000;
    enqueue(1);
    farm_await_starts(0, 1);
    EXPECT_OK(hardtack__jobs__queue__pause__wait(farm_client(), &farm_queue,
                                                 &empty, NULL));
    EXPECT_OK(farm_result(0, 10000));
    EXPECT(farm_change(true, "0", NULL) == 1);
    for (unsigned node = WORKER_A; node <= WORKER_B; node++) {
        ht_sim_stop(farm.sim, node);
    }
    /* Once the job's last Sweep is over, only the pause can wake the queue on
     * its next host. */
    farm_run(70000);
    farm_kill_owner();
    farm_run(90000);
    EXPECT(farm_metric("paused") == 1);
    EXPECT_OK(ht_sim_start(farm.sim, WORKER_A));
    EXPECT_OK(farm_enqueue(1));
    farm_run(10000);
    EXPECT(chores[1].starts == 0 && farm_totals().slots > 0);
    EXPECT_OK(hardtack__jobs__queue__resume__wait(farm_client(), &farm_queue,
                                                  &empty, NULL));
    EXPECT_OK(farm_result(1, 10000));
    EXPECT(farm_metric("paused") == 0);
}

TEST(test_a_pause_outlasts_its_host)
{
    farm_test(pause_holds, 1, 2);
}

/* ---- lanes that are held up ---------------------------------------------- */

static void expect_hold(const char *lane, uint64_t least_ms)
{
    const Hardtack__Jobs__Totals totals = farm_totals();

    EXPECT(strcmp(totals.held_up_lane, lane) == 0);
    EXPECT(totals.held_up_ms >= least_ms);
    EXPECT((farm_metric("held_up_seconds") > 0) == (least_ms > 0));
}

static void holds_are_reported(void)
{
    plan(0, 1, (ht_job){.lane = "alone", .ordered = true});
    plan(1, 2, (ht_job){.lane = "snoozes", .ordered = true});
    plan(3, 2, (ht_job){.lane = "fails", .ordered = true});
    plan(5, 2, (ht_job){.lane = "hangs", .ordered = true});
    chores[0].snoozes = chores[1].snoozes = chores[3].fails = 99;
    chores[0].snooze_ms = chores[1].snooze_ms = 86400000;
    chores[5].takes_ms = 600000;
    enqueue(1);
    farm_run(5000);
    expect_hold("", 0);
    for (unsigned i = 1; i < 7; i += 2) {
        EXPECT_OK(farm_enqueue(i));
        EXPECT_OK(farm_enqueue(i + 1));
        farm_run(10000);
    }
    farm_kill_owner();
    (void)farm_totals();
    farm_run(10000);
    expect_hold("snoozes", 39000);
    EXPECT_OK(farm_cancel(1));
    farm_run(4000);
    expect_hold("fails", 33000);
    chores[3].fails = 0;
    EXPECT_OK(farm_result(4, 120000));
    expect_hold("hangs", 8000);
    EXPECT_OK(farm_cancel(5));
    EXPECT_OK(farm_result(6, 10000));
    expect_hold("", 0);
}

TEST(test_the_lane_that_is_held_up_for_longest_is_reported)
{
    farm_test(holds_are_reported, 2, 4);
}

/* ---- cancelling a backlog ------------------------------------------------ */

static void one_lane_is_cancelled(void)
{
    enum { COUNT = 1200 };
    Chores__Book *book;

    plan(0, COUNT, (ht_job){.lane = "a b", .concurrency = 1});
    plan(1, 2, (ht_job){.lane = "a bc"});
    chores[3].job = (ht_job){};
    for (unsigned i = 1; i < 10; i++) {
        chores[i].job.after_ms = 30000;
    }
    chores[0].takes_ms = 20000;
    chores[COUNT].job = chores[0].job;
    enqueue(1);
    farm_await_starts(0, 1);
    EXPECT(farm_enqueue_all(1, COUNT - 1) == COUNT - 1);
    EXPECT_OK(farm_order("ann", COUNT));
    farm_run(1000);
    EXPECT(farm_cancel_waiting("a b") == COUNT - 3 && farm.pages == 5);
    EXPECT(farm_totals().waiting == 3 && farm_totals().parked == 0);
    EXPECT_OK(farm_enqueue(20)); /* Its key is free, and its lane works. */
    farm_await_empty();
    EXPECT(farm.starts == 5 && chores[0].successes == 1 && count_lanes() == 0);
    book = farm_book("ann");
    EXPECT(farm_ends(book, COUNT, HT_JOB_CANCELLED) == 1);
    ht_message_free(book);
}

TEST(test_cancelling_a_lane_spares_its_running_job_and_the_other_lanes)
{
    farm_test(one_lane_is_cancelled, 1, 2);
}

static void all_are_cancelled(void)
{
    enum { COUNT = 1500 };
    static char names[COUNT][8];

    for (unsigned i = 0; i < COUNT; i++) {
        snprintf(names[i], sizeof(names[i]), "%u", i / 3);
        chores[i].job.lane = i % 3 != 0 ? names[i] : NULL;
        chores[i].job.after_ms = i % 50 == 1 ? 86400000 : 0;
    }
    chores[COUNT].job.cron = "0 0 29 2 *";
    EXPECT(farm_enqueue_all(0, COUNT + 1) == COUNT + 1);
    farm_kill_owner();
    EXPECT(farm_cancel_waiting(NULL) == COUNT && farm.pages < 10);
    EXPECT(farm_totals().waiting == 1 && count_lanes() == 0);
    EXPECT_OK(farm_cancel(COUNT));
}

TEST(test_cancelling_all_waiting_jobs_spares_the_schedules)
{
    farm_test(all_are_cancelled, 1, 0);
}

static void later_jobs_are_spared(void)
{
    Hardtack__Jobs__Backlog backlog = HARDTACK__JOBS__BACKLOG__INIT;
    Hardtack__Jobs__Changed *reply = NULL, *last;

    plan(0, 3, ordered);
    enqueue(2);
    EXPECT(hardtack__jobs__queue__cancel_waiting__wait(
               farm_client(), &farm_queue, &backlog, NULL) == HT_EARGS);
    backlog.all = true;
    do {
        last = reply;
        EXPECT_OK(hardtack__jobs__queue__cancel_waiting__wait(
            farm_client(), &farm_queue, &backlog, &reply));
        EXPECT(farm_enqueue(2) == (last == NULL ? HT_OK : HT_EEXIST));
        ht_message_free(last);
        backlog.after = reply->next;
    } while (reply->next[0] != '\0');
    ht_message_free(reply);
    EXPECT_OK(farm_serve(WORKER_A, 2));
    farm_await_empty();
    EXPECT(strcmp(starts, "c") == 0);
}

TEST(test_a_job_that_is_added_between_two_pages_is_not_cancelled)
{
    farm_test(later_jobs_are_spared, 1, 0);
}

/* More than a page of jobs arrives between any two calls. */
static void flood_continues(void)
{
    enum { COUNT = 700 };
    Hardtack__Jobs__Backlog backlog = HARDTACK__JOBS__BACKLOG__INIT;
    Hardtack__Jobs__Changed *reply = NULL, *last;
    unsigned calls = 0, cancelled = 0;

    for (unsigned i = 0; i < COUNT; i++) {
        chores[i] = (struct chore){.job.lane = "x", .is_unnamed = true};
    }
    enqueue(10);
    backlog.lane = (char *)(uintptr_t)"x";
    do {
        last = reply;
        EXPECT(calls++ < 6);
        EXPECT_OK(hardtack__jobs__queue__cancel_waiting__wait(
            farm_client(), &farm_queue, &backlog, &reply));
        EXPECT(farm_enqueue_all(0, COUNT) == COUNT);
        ht_message_free(last);
        backlog.after = reply->next;
        cancelled += reply->count;
    } while (reply->next[0] != '\0');
    ht_message_free(reply);
    EXPECT(cancelled == 10 && farm_totals().waiting == calls * COUNT);
}

TEST(test_cancelling_a_backlog_ends_although_its_flood_continues)
{
    farm_test(flood_continues, 1, 0);
}

CHECK_MAIN(NULL, NULL)

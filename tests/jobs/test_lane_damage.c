/* SPDX-License-Identifier: Apache-2.0 */
/* test_lane_damage.c - a damaged row never leaves a lane stuck in silence. Each
 * test overwrites a row in the store of a simulated cluster. */
#include <hardtack/kv.h>
#include <string.h>

#include "tests/jobs/farm.h"

#define COUNT 6

static struct chore *const chores = farm.chores;
static char place[600];

static void check_order(unsigned index)
{
    for (unsigned i = 0; i < COUNT + 1; i++) {
        EXPECT(chores[i].running == 0 && (i <= index || chores[i].starts == 0));
    }
}

/* Fills an ordered lane.  Chore COUNT is left for later, and gives no limit. */
static void fill_lane(void)
{
    farm.on_start = check_order;
    for (unsigned i = 0; i < COUNT; i++) {
        chores[i].job = (ht_job){.lane = "x", .ordered = true};
        chores[i].takes_ms += 300;
        EXPECT_OK(farm_enqueue(i));
    }
    chores[COUNT].job = (ht_job){.lane = "x", .priority = 4};
}

static void find_place(const char *table, size_t index)
{
    Hardtack__Jobs__Page *page = farm_list(table);

    EXPECT(index < page->n_jobs);
    snprintf(place, sizeof(place), "%s", page->jobs[index]->place);
    ht_message_free(page);
}

/* Overwrites the row at `place`, and makes the queue forget what it has read.
 */
static void damage(const char *value)
{
    char key[700];
    ht_kv_value old;

    snprintf(key, sizeof(key), "hardtack/entity-row/hardtack.jobs/q/%s", place);
    farm_run(3000);
    EXPECT_OK(ht_kv_get(farm_client(), NULL, key, false, &old));
    ht_kv_value_fini(&old);
    EXPECT_OK(
        ht_kv_put(farm_client(), NULL, key, value, strlen(value), NULL, NULL));
    farm_kill_owner();
}

static void expect_alarm(void)
{
    EXPECT(farm_totals().damaged == 1 && farm_metric("damaged") == 1);
    EXPECT(farm_logged("HT-JOB-DAMAGED") > 0);
}

static void expect_drained(unsigned starts)
{
    Hardtack__Jobs__Page *page;

    farm_await_empty();
    page = farm_list("lane");
    EXPECT(farm.starts == starts && page->n_lanes == 0);
    EXPECT(farm_totals().held_up_ms == 0);
    ht_message_free(page);
}

static void cancel_place(void)
{
    Hardtack__Jobs__Name name = HARDTACK__JOBS__NAME__INIT;
    Hardtack__Jobs__Status *status;

    name.place = place;
    EXPECT_OK(hardtack__jobs__queue__cancel__wait(farm_client(), &farm_queue,
                                                  &name, &status));
    EXPECT(status->phase == HARDTACK__JOBS__PHASE__PENDING);
    ht_message_free(status);
    EXPECT(farm_totals().damaged == 0);
}

/* ---- the lane's own row -------------------------------------------------- */

static void row_is_read_for_a_new_job(void)
{
    fill_lane();
    strcpy(place, "lane/x");
    damage("\xff");
    EXPECT_OK(farm_enqueue(COUNT));
    expect_alarm();
    EXPECT_OK(farm_serve(WORKER_A, 4));
    expect_drained(COUNT + 1);
}

/* An empty value is a valid message. */
static void row_is_read_for_a_start(void)
{
    fill_lane();
    strcpy(place, "lane/x");
    damage("");
    EXPECT_OK(farm_serve(WORKER_A, 4));
    expect_drained(COUNT);
    expect_alarm();
}

static void row_is_of_a_lane_that_is_held_up(void)
{
    chores[0].snoozes = 1;
    chores[0].snooze_ms = 40000;
    fill_lane();
    strcpy(place, "lane/x");
    damage("\xff");
    EXPECT_OK(farm_enqueue(COUNT));
    farm_run(3000);
    EXPECT(farm_totals().held_up_ms >= 6000);
    expect_drained(COUNT + 2);
    expect_alarm();
}

TEST(test_the_damaged_row_of_a_lane_is_rebuilt)
{
    farm_test(row_is_read_for_a_new_job, 2, 0);
    farm_test(row_is_read_for_a_start, 2, 0);
    farm_test(row_is_of_a_lane_that_is_held_up, 1, 4);
}

/* ---- its jobs ------------------------------------------------------------ */

static void head_is_damaged(void)
{
    fill_lane();
    find_place("pending", 0);
    damage("\xff");
    EXPECT_OK(farm_serve(WORKER_A, 4));
    farm_run(20000);
    expect_alarm();
    farm_kill_owner();
    (void)farm_totals();
    farm_run(3000);
    expect_alarm();
    EXPECT(farm.starts == 0);
    cancel_place();
    expect_drained(COUNT - 1);
}

TEST(test_a_lane_waits_for_its_damaged_head_until_that_is_cancelled)
{
    farm_test(head_is_damaged, 2, 0);
}

static void outranked_head_is_damaged(void)
{
    unsigned lines;

    chores[0].job = (ht_job){.lane = "x"};
    chores[1].job = (ht_job){.lane = "x", .priority = 1};
    EXPECT_OK(farm_enqueue(0));
    find_place("pending", 0);
    damage("\xff");
    EXPECT_OK(farm_enqueue(1));
    farm_run(3000);
    lines = farm_logged("HT-ENTITY-ROW");
    farm_run(30000);
    EXPECT(lines > 0 && farm_logged("HT-ENTITY-ROW") == lines);
    cancel_place();
    EXPECT_OK(farm_serve(WORKER_A, 4));
    expect_drained(1);
}

TEST(test_a_damaged_head_is_not_read_again_and_again_to_displace_it)
{
    farm_test(outranked_head_is_damaged, 1, 0);
}

static void running_job_is_damaged(void)
{
    chores[0].takes_ms = 600000;
    fill_lane();
    farm_await_starts(0, 1);
    find_place("pending", 0);
    damage("\xff");
    farm_run(30000);
    expect_alarm();
    EXPECT(farm.starts == 1);
    cancel_place();
    expect_drained(COUNT);
}

TEST(test_a_lane_waits_for_its_damaged_running_job_until_that_is_cancelled)
{
    farm_test(running_job_is_damaged, 2, 4);
}

static void parked_job_is_damaged(void)
{
    fill_lane();
    find_place("parked", 1);
    damage("\xff");
    EXPECT_OK(farm_serve(WORKER_A, 4));
    expect_drained(COUNT - 1);
    expect_alarm();
    EXPECT(chores[2].starts == 0 && farm_totals().failed == 1);
    EXPECT(farm_change(true, NULL, "failed") == 1);
}

TEST(test_a_damaged_parked_job_fails_and_its_lane_continues)
{
    farm_test(parked_job_is_damaged, 2, 0);
}

CHECK_MAIN(NULL, NULL)

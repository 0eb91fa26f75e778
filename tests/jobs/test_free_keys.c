/* SPDX-License-Identifier: Apache-2.0 */
/* test_free_keys.c - jobs that free their keys when they end: duplicates that
 * arrive while they run, and their retries by an operator. */
#include "tests/jobs/farm.h"

static struct chore *const chores = farm.chores;

static unsigned pick(unsigned count)
{
    return ht_sim_random(farm.sim, count);
}

/* ---- duplicates ---------------------------------------------------------- */

/* Enqueues a chore, and three duplicates during this attempt of it. */
static void duplicate_during(unsigned index, unsigned attempt)
{
    chores[index].takes_ms = 2000;
    EXPECT_OK(farm_enqueue(index));
    farm_await_starts(index, attempt);
    for (unsigned i = 0; i < 3; i++) {
        EXPECT(farm_enqueue(index) == HT_EEXIST);
    }
}

static void duplicates_cause_one_copy(void)
{
    uint64_t id;

    chores[0].job.free_key = true;
    duplicate_during(0, 1);
    id = chores[0].id;
    EXPECT_OK(farm_result(0, 0));
    EXPECT(chores[0].successes == 1);
    EXPECT_OK(farm_result(0, 0)); /* The copy holds the key. */
    farm_await_empty();
    EXPECT(chores[0].starts == 2 && chores[0].overlaps == 0);
    EXPECT(chores[0].id != id && chores[0].attempt == 1);
    EXPECT(farm_metric("enqueued_total") == 2);
}

TEST(test_duplicates_of_a_running_job_cause_one_copy)
{
    farm_test(duplicates_cause_one_copy, 1, 2);
}

static void some_jobs_are_not_copied(void)
{
    chores[1].job = (ht_job){.free_key = true, .tries = 1};
    chores[2].job = chores[3].job = (ht_job){.free_key = true};
    chores[3].fails = 1;
    chores[4].job = (ht_job){.free_key = true, .after_ms = 2000};
    for (unsigned i = 0; i < 4; i++) {
        duplicate_during(i, 1);
        EXPECT(i != 2 || farm_cancel(i) == HT_OK);
    }
    EXPECT_OK(farm_enqueue(4));
    EXPECT(farm_enqueue_all(4, 1) == 0);
    farm_await_empty();
    EXPECT(chores[0].starts == 1); /* It keeps its key. */
    EXPECT(chores[1].starts == 1); /* It has one try. */
    EXPECT(chores[2].starts == 1); /* It was cancelled. */
    EXPECT(chores[3].starts == 2); /* Its retry started after the duplicates. */
    EXPECT(chores[4].starts == 1); /* It was still waiting. */
}

TEST(test_duplicates_of_other_jobs_cause_no_copy)
{
    farm_test(some_jobs_are_not_copied, 1, 4);
}

static void a_last_attempt_is_followed_by_a_copy(void)
{
    chores[0].job = (ht_job){.free_key = true, .tries = 2};
    chores[0].fails = 2;
    duplicate_during(0, 2);
    farm_await_empty();
    EXPECT(chores[0].successes == 1 && farm_totals().failed == 1);
}

TEST(test_a_duplicate_outlives_the_failure_of_its_job)
{
    farm_test(a_last_attempt_is_followed_by_a_copy, 1, 2);
}

static void a_copy_reports_to_nobody(void)
{
    Chores__Book *book;

    chores[0] = (struct chore){.job.free_key = true, .takes_ms = 2000};
    EXPECT_OK(farm_order("a", 0));
    farm_await_starts(0, 1);
    EXPECT_OK(farm_order("a", 0));
    farm_await_starts(0, 2);
    farm_await_empty();
    book = farm_book("a");
    EXPECT(book->n_ends == 2 && farm_ends(book, 0, HT_JOB_DONE) == 1 &&
           farm_ends(book, 0, HT_JOB_DUPLICATE) == 1);
    ht_message_free(book);
}

TEST(test_each_post_gets_one_report_despite_a_copy)
{
    farm_test(a_copy_reports_to_nobody, 1, 2);
}

static void a_duplicate_is_stored(void)
{
    chores[0].job.free_key = true;
    duplicate_during(0, 1);
    ht_sim_kill(farm.sim, farm_owner());
    farm_await_empty();
    EXPECT(chores[0].starts == 2 && farm_logged("HT-JOB-LOST") == 0);
}

TEST(test_a_duplicate_outlives_the_death_of_a_host)
{
    farm_test(a_duplicate_is_stored, 2, 2);
}

/* Whether an enqueue succeeds or finds the key taken, the handler must start
 * afterwards. */
static void no_duplicate_is_lost(void)
{
    enum { COUNT = 40 };
    uint64_t asked_ms[COUNT] = {};

    for (unsigned i = 0; i < COUNT; i++) {
        chores[i].job = (ht_job){.free_key = true, .tries = 2};
        chores[i].takes_ms = pick(3000);
        chores[i].fails = pick(3);
        for (unsigned n = 0; n < 2; n++) {
            uint64_t now_ms = ht_sim_now_ms(farm.sim);
            ht_err err = farm_enqueue(i);

            if (err == HT_OK || err == HT_EEXIST) {
                asked_ms[i] = now_ms;
            }
            farm_run(n == 0 ? pick(4000) : 0);
        }
        if (i % 5 == 2) {
            ht_sim_fault(farm.sim, HT_FAULT_ANY);
        }
    }
    ht_sim_heal(farm.sim);
    farm_await_empty();
    for (unsigned i = 0; i < COUNT; i++) {
        EXPECT(chores[i].started_ms >= asked_ms[i]);
    }
}

TEST(test_no_duplicate_is_lost_despite_faults)
{
    farm_test(no_duplicate_is_lost, 3, 4);
}

/* ---- retries ------------------------------------------------------------- */

static void fail_in_turn(unsigned first, unsigned count, const char *key)
{
    for (unsigned i = first; i < first + count; i++) {
        chores[i] =
            (struct chore){.job = {.key = key, .free_key = true, .tries = 1},
                           .takes_ms = 5000,
                           .fails = 1};
        EXPECT_OK(farm_enqueue(i));
        EXPECT(farm_result(i, 10000) == HT_EFAILED);
    }
}

/* Retries the first failed job by its place, and returns whether it was. */
static bool retry_first(void)
{
    Hardtack__Jobs__Selection selection = HARDTACK__JOBS__SELECTION__INIT;
    Hardtack__Jobs__Page *page = farm_list("failed");
    Hardtack__Jobs__Changed *reply;
    bool is_retried;

    selection.place = page->jobs[0]->place;
    EXPECT_OK(hardtack__jobs__queue__retry__wait(farm_client(), &farm_queue,
                                                 &selection, &reply));
    is_retried = reply->count == 1;
    ht_message_free(reply);
    ht_message_free(page);
    return is_retried;
}

static void a_retried_job_takes_its_key(void)
{
    fail_in_turn(0, 3, "k");
    EXPECT(farm_change(false, "", "failed") == 1 && farm_totals().failed == 2);
    EXPECT(farm_enqueue(1) == HT_EEXIST);
    EXPECT(farm_change(false, "", "failed") == 0);
    EXPECT_OK(farm_cancel(0));
    EXPECT(retry_first());
    EXPECT_OK(farm_result(1, 10000));
    EXPECT(chores[1].successes == 1 && farm_totals().failed == 1);
}

TEST(test_a_retried_job_takes_its_key_again)
{
    farm_test(a_retried_job_takes_its_key, 1, 4);
}

static void a_named_job_runs_without_its_key(void)
{
    fail_in_turn(0, 1, "k");
    chores[1].job = (ht_job){.key = "k", .after_ms = 3600000};
    EXPECT_OK(farm_enqueue(1));
    EXPECT(retry_first());
    farm_run(10000);
    EXPECT(chores[0].successes == 1);
    EXPECT_OK(farm_cancel(1));
    EXPECT(farm_totals().waiting == 0);
}

TEST(test_a_job_that_is_retried_by_its_place_leaves_a_taken_key_alone)
{
    farm_test(a_named_job_runs_without_its_key, 1, 4);
}

/* They fill several pages, and have more keys than are usually read ahead. */
static void many_keys_are_taken_again(void)
{
    enum { COUNT = 1100 };

    for (unsigned i = 0; i < COUNT; i++) {
        chores[i] =
            (struct chore){.job = {.free_key = true, .tries = 1}, .fails = 1};
    }
    EXPECT(farm_enqueue_all(0, COUNT) == COUNT);
    farm_await_empty();
    ht_sim_stop(farm.sim, WORKER_A);
    ht_sim_stop(farm.sim, WORKER_B);
    EXPECT(farm_change(false, "", "failed") == COUNT);
    EXPECT(farm_enqueue_all(0, COUNT) == 0);
}

TEST(test_many_retried_jobs_take_their_keys_again)
{
    farm_test(many_keys_are_taken_again, 1, 100);
}

CHECK_MAIN(NULL, NULL)

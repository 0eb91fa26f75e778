/* SPDX-License-Identifier: Apache-2.0 */
/* The moving averages of actors' busy time, with samples that the test makes
 * up. */
#include "actor/sched/busy.h"
#include "actor/sched/sched.h"
#include "tests/lib/check.h"

#define MS UINT64_C(1000000)

enum { HOG = 1, OTHER };

static struct hti_busy busy;
static struct hti_sched_set sched_set = {
    .busy = &busy, .handoff_lock = PTHREAD_MUTEX_INITIALIZER};
static ht_node node = {.sched_set = &sched_set};
static uint64_t now_ns;

/* pid is 0 if the look finds no callback. */
static void look_after(uint64_t ns, uint64_t pid)
{
    now_ns += ns;
    pthread_mutex_lock(&sched_set.handoff_lock);
    hti_busy_look(&node, now_ns);
    if (pid != 0) {
        hti_busy_sample(&node, pid);
    }
    pthread_mutex_unlock(&sched_set.handoff_lock);
    busy.was_active = pid != 0;
}

static int reset(void **)
{
    memset(&busy, 0, sizeof(busy));
    return 0;
}

TEST(test_the_share_follows_the_last_seconds)
{
    for (unsigned i = 0; i < 2000; i++) {
        look_after(10 * MS, i % 4 == 0 ? OTHER : HOG);
    }
    assert_int_equal(hti_busy_percent(&node, HOG), 75);
    assert_int_equal(hti_busy_percent(&node, OTHER), 25);
    for (unsigned i = 0; i < 2000; i++) {
        look_after(10 * MS, OTHER);
    }
    assert_int_equal(hti_busy_percent(&node, OTHER), 100);
    assert_int_equal(busy.count, 1);
}

TEST(test_late_looks_do_not_lower_the_share)
{
    for (unsigned i = 0; i < 200; i++) {
        look_after(200 * MS, HOG);
    }
    assert_int_equal(hti_busy_percent(&node, HOG), 100);
}

TEST(test_a_sample_does_not_stand_for_a_doze)
{
    for (unsigned i = 0; i < 20; i++) {
        look_after(10 * MS, 0);
        look_after(990 * MS, HOG);
    }
    assert_int_equal(hti_busy_percent(&node, HOG), 1);
}

TEST(test_many_brief_actors_do_not_displace_a_busy_one)
{
    for (uint64_t i = 0; i < 1000; i++) {
        look_after(10 * MS, HOG);
        pthread_mutex_lock(&sched_set.handoff_lock);
        for (uint64_t k = 0; k < 8; k++) {
            hti_busy_sample(&node, OTHER + 8 * i + k);
        }
        pthread_mutex_unlock(&sched_set.handoff_lock);
    }
    assert_int_equal(busy.count, HTI_BUSY_MAX);
    assert_int_equal(hti_busy_percent(&node, HOG), 99);
}

CHECK_MAIN(reset, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* The rounds of ht_node_poll() finish what was waiting, and little else.  Each
 * callback moves the test's clock. */
#include "actor/run/poll.h"
#include "actor/run/work.h"
#include "actor/sched/slice.h"
#include "actor/state/slot.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"

#define JOB_NS     20000
#define JOBS       100
#define ROUND_JOBS (HTI_ROUND_NS / JOB_NS)

static struct host host;
static ht_node *node;
static unsigned jobs, repeats;

static ht_err on_timer(ht_actor *, const ht_event *)
{
    host.now_ns += JOB_NS;
    jobs++;
    return HT_OK;
}

static ht_err work(ht_actor *self, const ht_msg *, ht_call)
{
    return on_timer(self, NULL);
}

/* It yields for ever if it may wait, and otherwise casts to itself. */
static ht_err repeat(ht_actor *self, const ht_msg *, ht_call)
{
    do {
        host.now_ns += JOB_NS;
        repeats++;
    } while (ht_may_wait(node) && ht_sleep(self, 0) == HT_OK);
    return ht_cast(node, ht_self(self), "", NULL, 0);
}

static const ht_behavior worker = {.handle = work, .on_event = on_timer};
static const ht_behavior repeater = {.handle = repeat};

static ht_ref start(ht_actor_spec spec, unsigned messages)
{
    ht_ref ref;

    CHECK_OK(ht_spawn(node, &spec, &ref));
    while (messages-- > 0) {
        CHECK_OK(ht_cast(node, ref, "", NULL, 0));
    }
    return ref;
}

static void finish_poll(void)
{
    unsigned rounds = 0;

    do {
        (void)hti_sched_round(node, 0, 4096);
        CHECK(++rounds < 1000);
    } while (hti_poll_has_backlog(node));
    (void)hti_poll_end(node);
}

static void poll_once(void)
{
    hti_poll_begin(node);
    finish_poll();
}

/* Polls once, beside two actors that always have work.  They get the time of
 * one round and a last slice each, however long the backlog is. */
static void check_poll(unsigned want)
{
    start((ht_actor_spec){.behavior = &repeater}, 1);
    start((ht_actor_spec){.behavior = &repeater, .waits = true}, 1);
    poll_once();
    CHECK(repeats <= ROUND_JOBS + 2 * HTI_STRIDE_MAX);
    assert_int_equal(jobs, want);
    CHECK(repeats >= 2);
}

static int setup(void **)
{
    jobs = repeats = 0;
    node = host_new(&host);
    return 0;
}

static int teardown(void **)
{
    host_free(&host);
    return 0;
}

TEST(test_new_work_gets_one_round)
{
    check_poll(0);
    CHECK(repeats >= ROUND_JOBS);
}

TEST(test_long_mailboxes)
{
    start((ht_actor_spec){.behavior = &worker}, JOBS);
    start((ht_actor_spec){.behavior = &worker, .waits = true}, JOBS);
    start((ht_actor_spec){.behavior = &worker, .when_full = HT_DROP_OLDEST},
          JOBS);
    check_poll(3 * JOBS);
}

TEST(test_a_message_behind_an_endless_callback_is_no_backlog)
{
    start((ht_actor_spec){.behavior = &repeater, .waits = true}, 2);
    check_poll(0);
}

static ht_err pass_on(ht_actor *self, const ht_msg *, ht_call)
{
    host.now_ns += 2 * HTI_SLICE_NS;
    CHECK_OK(ht_cast(node, *(ht_ref *)ht_state(self), "Job", NULL, 0));
    return HT_OK;
}

TEST(test_the_next_stage_runs_although_it_had_no_backlog)
{
    static const ht_behavior first_stage = {.handle = pass_on};
    ht_ref next = start(
        (ht_actor_spec){.behavior = &worker, .mailbox_messages_max = 16}, 0);

    start((ht_actor_spec){.behavior = &first_stage, .arg = &next}, JOBS);
    poll_once();
    poll_once();
    assert_int_equal(jobs, JOBS);
}

static ht_err work_and_repeat(ht_actor *self, const ht_msg *msg, ht_call call)
{
    return ht_msg_variant(msg)[0] != 0 ? work(self, msg, call)
                                       : repeat(self, msg, call);
}

TEST(test_a_next_stage_that_casts_to_itself_keeps_up)
{
    static const ht_behavior first_stage = {.handle = pass_on};
    static const ht_behavior busy_stage = {.handle = work_and_repeat};
    ht_ref next = start(
        (ht_actor_spec){.behavior = &busy_stage, .mailbox_messages_max = 16},
        1);

    start((ht_actor_spec){.behavior = &first_stage, .arg = &next}, JOBS);
    poll_once();
    poll_once();
    assert_int_equal(jobs, JOBS);
}

/* The stage may need its own casts to work off what it was sent. */
TEST(test_an_actor_that_was_woken_does_not_rest_again)
{
    static const ht_behavior busy_stage = {.handle = work_and_repeat};
    ht_ref stage = start((ht_actor_spec){.behavior = &busy_stage}, 1);

    start((ht_actor_spec){.behavior = &worker}, 10 * JOBS);
    hti_poll_begin(node);
    while (hti_actor_find(node, stage.pid)->run_state != HTI_RUN_IDLE) {
        (void)hti_sched_round(node, 0, 4096);
        CHECK(hti_poll_has_backlog(node));
    }
    CHECK_OK(ht_cast(node, stage, "Job", NULL, 0));
    repeats = 0;
    finish_poll();
    CHECK(repeats >= JOBS);
}

TEST(test_a_drain_sees_the_work_of_a_resting_actor)
{
    for (int waits = 0; waits < 2; waits++) {
        ht_ref ref =
            start((ht_actor_spec){.behavior = &repeater, .waits = waits}, 1);
        const ht_actor *a = hti_actor_find(node, ref.pid);

        hti_poll_begin(node);
        (void)hti_sched_round(node, 0, 4096);
        assert_int_equal(a->run_state, HTI_RUN_IDLE);
        assert_int_equal(hti_slot_work(a), HTI_WORK_MESSAGES);
        CHECK(hti_poll_end(node));
        CHECK_OK(ht_kill(node, ref));
    }
}

TEST(test_actors_that_have_rested_go_on_in_the_next_poll)
{
    for (int waits = 0; waits < 2; waits++) {
        ht_ref ref =
            start((ht_actor_spec){.behavior = &repeater, .waits = waits}, 1);

        start((ht_actor_spec){.behavior = &worker}, 10 * JOBS);
        poll_once();
        repeats = 0;
        poll_once();
        CHECK(repeats >= ROUND_JOBS);
        CHECK_OK(ht_kill(node, ref));
    }
}

TEST(test_many_actors)
{
    for (unsigned i = 0; i < 10 * JOBS; i++) {
        start((ht_actor_spec){.behavior = &worker}, 1);
    }
    check_poll(10 * JOBS);
}

TEST(test_messages_before_and_in_a_pool)
{
    ht_pool_spec pool = {.worker.behavior = &worker, .workers = 2};

    start((ht_actor_spec){.behavior = &ht_pool, .arg = &pool}, JOBS);
    (void)hti_sched_round(node, 0, 4096);
    start((ht_actor_spec){.behavior = &ht_pool, .arg = &pool}, JOBS);
    check_poll(2 * JOBS);
}

static void start_timers(ht_actor *self, void *arg)
{
    for (unsigned i = 0; i < JOBS; i++) {
        CHECK_OK(ht_timer_start(self, 1, 0, arg, &(ht_timer_id){}));
    }
}

TEST(test_timers_that_are_due)
{
    ht_ref ref = start((ht_actor_spec){.behavior = &worker}, 0);

    CHECK_OK(ht_run_in(node, ref, start_timers, NULL, NULL));
    host_run(&host);
    host.now_ns += 2000000;
    check_poll(JOBS);
}

CHECK_MAIN(setup, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* Senders that follow their receiver.  The test turns two schedulers itself,
 * and says how long a message takes. */
#include "actor/sched/affinity.h"
#include "actor/sched/run_queue.h"
#include "actor/sched/sched.h"
#include "actor/sched/slice.h"
#include "actor/state/slot.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"

#define BATCH 200

static struct host host;
static ht_node *node;
static ht_ref sink, senders[3];
static uint64_t each_ns, receive_ns;
static unsigned batch, sent, received;
static unsigned backlog; /* when the latest batch began */
/* If this is not 0, the senders bundle their casts for this many links, of
 * which scheduler 1 serves the first. */
static unsigned links;

static ht_err receive(ht_actor *, const ht_msg *, ht_call)
{
    received++;
    host.now_ns += receive_ns;
    return HT_OK;
}

static ht_err send_batch(ht_actor *, const ht_msg *, ht_call)
{
    backlog = sent - received;
    for (unsigned i = 0; i < batch; i++) {
        if (links != 0) {
            hti_affinity_count_bundled(1 - i % links);
        } else {
            CHECK_OK(ht_cast(node, sink, "x", NULL, 0));
            sent++;
        }
        host.now_ns += each_ns;
    }
    return HT_OK;
}

static void settle(void)
{
    while (hti_sched_peek(node, 0).more || hti_sched_peek(node, 1).more) {
        (void)hti_sched_round(node, 0, 4096);
        (void)hti_sched_round(node, 1, 4096);
    }
}

static ht_ref spawn_on(unsigned sched, const ht_behavior *behavior)
{
    ht_ref ref;

    hti_sched_enter(node, sched);
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = behavior}, &ref));
    hti_sched_leave(node);
    hti_set_home(hti_actor_find(node, ref.pid), sched);
    return ref;
}

static void wake_senders(void)
{
    for (size_t i = 0; i < 3; i++) {
        CHECK_OK(ht_cast(node, senders[i], "go", NULL, 0));
    }
}

/* The senders wait in a run queue afterwards. */
static void play(unsigned rounds, unsigned messages, uint64_t ns)
{
    batch = messages;
    each_ns = ns;
    while (rounds-- > 0) {
        settle();
        wake_senders();
    }
}

static int setup(void **)
{
    static const ht_behavior receiver = {.handle = receive};
    static const ht_behavior sender = {.handle = send_batch};
    struct hti_rt_config config = host_config(&host, "test@localhost");

    receive_ns = 0;
    links = 0;
    config.scheds = 2;
    config.single_threaded = false;
    CHECK_OK(hti_rt_new(&config, &node));
    sink = spawn_on(1, &receiver);
    atomic_store(&hti_actor_find(node, sink.pid)->pinned, true);
    for (size_t i = 0; i < 3; i++) {
        senders[i] = spawn_on(0, &sender);
    }
    wake_senders();
    return 0;
}

static int teardown(void **)
{
    settle();
    assert_int_equal(received, sent);
    for (size_t i = 0; i < 3; i++) {
        CHECK_OK(ht_stop(node, senders[i], NULL));
    }
    CHECK_OK(ht_stop(node, sink, NULL));
    settle();
    hti_rt_free(node);
    return 0;
}

TEST(test_an_actor_that_only_sends_is_bound_and_is_not_stolen)
{
    play(2, BATCH, 30);
    CHECK(!hti_sched_peek(node, 0).more);
    CHECK(!hti_sched_steal(node, 0));
}

TEST(test_an_actor_that_only_fans_out_is_bound_to_its_link)
{
    links = 1;
    play(2, BATCH, 30);
    CHECK(!hti_sched_peek(node, 0).more);
    CHECK(!hti_sched_steal(node, 0));
}

TEST(test_an_actor_that_computes_or_uses_two_links_is_not_bound_to_one)
{
    links = 1;
    play(5, BATCH, 1000);
    CHECK(!hti_sched_peek(node, 1).more);
    links = 2;
    play(5, BATCH, 30);
    CHECK(!hti_sched_peek(node, 1).more);
}

TEST(test_a_sender_with_work_of_its_own_stays)
{
    play(5, BATCH, 1000);
    CHECK(!hti_sched_peek(node, 1).more);
    CHECK(hti_sched_steal(node, 1));
}

TEST(test_affinity_ends_after_three_slow_turns)
{
    play(2, BATCH, 30);
    play(2, BATCH, 1000);
    CHECK(!hti_sched_steal(node, 0));
    play(1, BATCH, 1000);
    CHECK(hti_sched_steal(node, 0));
}

TEST(test_a_trusted_sender_is_timed_again)
{
    play(3, BATCH, 30);
    play(HTI_AFFINITY_TRUSTED - HTI_AFFINITY_BOUND, BATCH, 1000);
    CHECK(!hti_sched_steal(node, 0));
    play(1, BATCH, 1000);
    CHECK(hti_sched_steal(node, 0));
}

TEST(test_bound_senders_find_a_receiver_away_from_home)
{
    batch = BATCH;
    each_ns = 30;
    receive_ns = 1000000;
    atomic_store(&hti_actor_find(node, sink.pid)->pinned, false);
    /* The first sender wakes it on scheduler 0, where it never gets idle. */
    for (int round = 0; round < 4; round++) {
        (void)hti_sched_round(node, 0, 4 * HTI_SLICE_ITEMS);
        (void)hti_sched_round(node, 1, 4 * HTI_SLICE_ITEMS);
        wake_senders();
    }
    CHECK(hti_sched_peek(node, 0).more != hti_sched_peek(node, 1).more);
}

TEST(test_affinity_ends_when_sending_slows)
{
    play(2, BATCH, 30);
    play(1, 1, 30);
    CHECK(hti_sched_steal(node, 0));
}

TEST(test_a_sender_that_may_be_slow_by_distance_is_bound_tentatively)
{
    play(2, BATCH, 400);
    CHECK(!hti_sched_peek(node, 0).more && !hti_sched_steal(node, 0));
    play(10, BATCH, 400);
    CHECK(hti_sched_steal(node, 0));
}

TEST(test_the_receiver_runs_after_each_sender)
{
    play(3, BATCH, 30);
    settle();
    assert_int_equal(backlog, 0);
}

TEST(test_a_slow_receiver_has_turns_of_the_usual_length)
{
    play(3, BATCH, 30);
    receive_ns = 1000000;
    settle();
    CHECK(backlog >= 2 * (BATCH - HTI_STRIDE_MAX));
}

TEST(test_no_helper_is_woken_for_the_long_turns_of_bound_senders)
{
    unsigned wakes;

    play(3, 1000, 60);
    host.now_ns += HTI_ROUND_NS;
    CHECK(!hti_sched_steal(node, 0));
    atomic_store(&hti_actor_find(node, sink.pid)->pinned, false);
    wakes = host.wakes;
    while (hti_sched_round(node, 1, 4096).more) {
    }
    assert_int_equal(host.wakes, wakes);
}

TEST(test_no_helper_is_woken_for_pinned_actors)
{
    unsigned wakes;

    play(0, 0, 0);
    settle();
    for (size_t i = 0; i < 3; i++) {
        atomic_store(&hti_actor_find(node, senders[i].pid)->pinned, true);
    }
    CHECK(!hti_sched_steal(node, 1));
    wakes = host.wakes;
    wake_senders();
    assert_int_equal(host.wakes - wakes, 1); /* their own scheduler */
}

enum { MANY = 300 };
static ht_ref crowd[MANY];
static unsigned order[MANY], ran;

static ht_err note_turn(ht_actor *, const ht_msg *msg, ht_call)
{
    memcpy(&order[ran++], ht_msg_args(msg).data, sizeof order[0]);
    return HT_OK;
}

/* They wait on scheduler 0.  The letter of each says whether it follows, is
 * pinned, or may move. */
static void queue_crowd(char (*kind_of)(unsigned i))
{
    static const ht_behavior noter = {.handle = note_turn};

    play(0, 0, 0);
    settle();
    ran = 0;
    for (unsigned i = 0; i < MANY; i++) {
        ht_actor *a;

        crowd[i] = spawn_on(0, &noter);
        a = hti_actor_find(node, crowd[i].pid);
        a->affinity =
            kind_of(i) == 'f' ? HTI_AFFINITY_BOUND : HTI_AFFINITY_NONE;
        a->pinned = kind_of(i) == 'p';
        CHECK_OK(ht_cast(node, crowd[i], "x", &i, sizeof i));
    }
}

static void stop_crowd(void)
{
    settle();
    assert_int_equal(ran, MANY);
    assert_int_equal(node->scheds[0].bound, 0);
    for (size_t i = 0; i < MANY; i++) {
        CHECK_OK(ht_stop(node, crowd[i], NULL));
    }
}

static char last_two_move(unsigned i)
{
    return "fpm"[i < MANY - 2 ? i % 2 : 2];
}

TEST(test_an_actor_behind_many_immovable_actors_is_stolen)
{
    queue_crowd(last_two_move);
    CHECK(hti_sched_steal(node, 1));
    CHECK(hti_actor_find(node, crowd[MANY - 2].pid)->home == 1);
    CHECK(hti_actor_find(node, crowd[MANY - 1].pid)->home == 1);
    assert_int_equal(node->scheds[1].queued, 2);
    stop_crowd();
}

static char mixed(unsigned i)
{
    return "mfmmpfpmmmf"[i % 11];
}

TEST(test_movable_and_immovable_actors_run_in_order)
{
    play(0, 0, 0);
    settle();
    node->scheds[0].ticket = 0u - MANY / 4 * HTI_PLACES;
    queue_crowd(mixed);
    stop_crowd();
    for (unsigned i = 0; i < MANY; i++) {
        assert_int_equal(order[i], i);
    }
}

CHECK_MAIN(setup, teardown)

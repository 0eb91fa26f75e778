/* SPDX-License-Identifier: Apache-2.0 */
/* test_waiting_broadcast.c - ht_cast_wait() feeds the members of a group on
 * another simulated node.  Slow members slow it down, and nobody else. */
#include <hardtack/test.h>
#include <hardtack/wait.h>

#include "tests/lib/check.h"

enum { LARGE = 65536, OUTBOX_BYTES = 8 << 20 };

static struct plan {
    unsigned members, casts, bytes;
    uint32_t work_ms, mailbox, latency_ms, timeout_ms;
} plan;

static const ht_dest crowd = {.group = "crowd", .all = true};
static const char data[LARGE];
static ht_sim *sim;
static ht_node *near, *far;
static unsigned sent, failed, heard;

static ht_err hear(ht_actor *self, const ht_msg *, ht_call call)
{
    if (call.id != 0) {
        return ht_reply_ok(self, call, NULL, 0);
    }
    heard++;
    return plan.work_ms != 0 ? ht_sleep(self, plan.work_ms) : HT_OK;
}

static ht_err feed(ht_actor *, void *)
{
    ht_dest to = crowd;

    to.timeout_ms = plan.timeout_ms;
    for (; sent < plan.casts; sent++) {
        failed += ht_cast_wait(near, &to, "News", data, plan.bytes) != HT_OK;
    }
    return HT_OK;
}

static bool knows_all(void *)
{
    return ht_group_members(near, NULL, "crowd", NULL, 0) == plan.members;
}

static void prepare(uint64_t seed, struct plan given)
{
    static const ht_behavior member = {.handle = hear};
    const ht_sim_config config = {
        .seed = seed, .nodes = 2, .latency_ms = given.latency_ms};
    const ht_actor_spec spec = {.behavior = &member,
                                .waits = given.work_ms != 0,
                                .mailbox_messages_max = given.mailbox};
    ht_ref ref;

    ht_sim_free(sim);
    CHECK_OK(ht_sim_new(&config, &sim));
    plan = given;
    sent = failed = heard = 0;
    near = ht_sim_node(sim, 0);
    far = ht_sim_node(sim, 1);
    CHECK_OK(ht_spawn(
        far, &(ht_actor_spec){.behavior = &member, .name = "echo"}, NULL));
    for (unsigned i = 0; i < plan.members; i++) {
        CHECK_OK(ht_spawn(far, &spec, &ref));
        CHECK_OK(ht_group_join(far, NULL, "crowd", ref));
    }
    CHECK(ht_sim_until(sim, knows_all, NULL, 60000));
    ht_sim_run(sim, 1000);
}

static void start_feeding(void)
{
    static const ht_behavior feeder = {.init = feed};

    CHECK_OK(ht_spawn(
        near, &(ht_actor_spec){.behavior = &feeder, .waits = true}, NULL));
}

static bool has_ended(void *)
{
    return failed > 0 || heard >= plan.members * plan.casts;
}

static void expect_all(uint32_t within_ms)
{
    CHECK(ht_sim_until(sim, has_ended, NULL, within_ms));
    assert_int_equal(failed, 0);
    assert_int_equal(heard, plan.members * plan.casts);
}

static void note_bytes(const ht_peer_info *peer, void *bytes)
{
    *(uint64_t *)bytes = peer->sent_bytes;
}

static int end(void **)
{
    ht_sim_free(sim);
    sim = NULL;
    return 0;
}

TEST(test_slow_members_cause_no_timeout)
{
    for (uint32_t seed = 1; seed <= 3; seed++) {
        prepare(seed, (struct plan){10, 170, LARGE, .work_ms = 100,
                                    .latency_ms = 5 * (seed - 1)});
        start_feeding();
        expect_all(20000);
    }
}

TEST(test_many_slow_members_do_not_stop_their_link)
{
    prepare(1, (struct plan){1000, 1000, 1000, .work_ms = 200, .mailbox = 8,
                             .timeout_ms = HT_INFINITE});
    start_feeding();
    for (unsigned i = 0; i < 10; i++) {
        ht_reply reply;

        ht_sim_run(sim, 500);
        CHECK_OK(ht_ask_wait(near,
                             &(ht_dest){.name = "echo", .timeout_ms = 1000},
                             "Ping", NULL, 0, &reply));
        ht_reply_fini(&reply);
    }
    assert_in_range(sent, 25, 50);
}

/* With a copy for each member, one outbox would cross in each round trip. */
TEST(test_quick_members_get_one_copy_no_slower_than_a_copy_each)
{
    for (unsigned members = 10; members <= 1000; members *= 10) {
        const unsigned trips = 30, bytes = LARGE / 8;
        uint64_t written = 0;

        prepare(members,
                (struct plan){members, trips * OUTBOX_BYTES / bytes / members,
                              bytes, .latency_ms = 10});
        start_feeding();
        expect_all(trips * 25);
        ht_peer_each(near, note_bytes, &written);
        assert_in_range(written / bytes, plan.casts, plan.casts * 5 / 4);
    }
}

TEST(test_a_sender_that_does_not_wait_keeps_its_budget)
{
    prepare(1, (struct plan){1000, 2, LARGE, .latency_ms = 10});
    start_feeding();
    assert_int_equal(sent, 1);
    for (unsigned i = 0; i < 40; i++) {
        CHECK_OK(ht_cast_to(near, &crowd, "News", data, LARGE));
    }
}

/* The sender also feeds the members on healthy nodes. */
TEST(test_a_broken_link_accepts_an_outbox_of_copies)
{
    for (uint32_t seed = 1; seed <= 3; seed++) {
        const unsigned fit = OUTBOX_BYTES / 100 / 1000;

        prepare(seed, (struct plan){100, 2 * fit, 1000, .latency_ms = 1});
        ht_sim_pause(sim, 1, 4000);
        start_feeding();
        ht_sim_run(sim, 3500);
        assert_in_range(sent, fit, fit * 9 / 8);
        expect_all(3000);
    }
}

TEST(test_slow_members_behind_a_resumed_link_get_every_cast)
{
    for (uint32_t seed = 1; seed <= 3; seed++) {
        prepare(seed,
                (struct plan){10, 170, LARGE, .work_ms = 100, .latency_ms = 1});
        ht_sim_pause(sim, 1, 4000);
        start_feeding();
        expect_all(25000);
    }
}

TEST(test_a_frozen_peer_causes_no_timeout_until_the_outbox_is_full)
{
    prepare(1, (struct plan){100, 10, LARGE, .timeout_ms = 100});
    ht_sim_pause(sim, 1, 2000);
    start_feeding();
    expect_all(3000);
}

TEST(test_the_sender_goes_on_after_cuts)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        prepare(seed,
                (struct plan){40 * (unsigned)seed, 200, LARGE / 4,
                              .latency_ms = 5, .timeout_ms = HT_INFINITE});
        start_feeding();
        ht_sim_run(sim, ht_sim_random(sim, 100));
        ht_sim_cut(sim, 0, 1);
        expect_all(5000);
    }
}

CHECK_MAIN(NULL, end)

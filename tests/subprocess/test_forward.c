/* SPDX-License-Identifier: Apache-2.0 */
/* test_forward.c - a router loses no cast at a full destination, and passes the
 * back pressure on to its own senders. */
#include "actor/sched/sched.h"
#include "tests/subprocess/places.h"

enum { MAILBOX = 4, TIMEOUT_MS = 200 };
enum style { HANDLER, WAITING_HANDLER, MAIN_LOOP, STYLES };

/* a sends to the router, which forwards to c. */
static ht_ref router, to_c;
static unsigned accepted, forwarded;

static ht_err route(ht_actor *self, const ht_msg *msg, ht_call call)
{
    forwarded++;
    return ht_forward(self, call,
                      &(ht_dest){.ref = to_c, .timeout_ms = TIMEOUT_MS}, "J",
                      ht_msg_args(msg).data, ht_msg_args(msg).len);
}

static ht_err route_all(ht_actor *self, void *)
{
    const ht_msg *msg;
    ht_call call;

    while (ht_receive(self, HT_INFINITE, &msg, &call) == HT_OK) {
        CHECK_OK(route(self, msg, call));
    }
    return HT_OK;
}

static void hold(bool on)
{
    AS(&c, CHECK_OK(ht_hold(self, on)); hti_actor_wake(self));
}

/* Sends until the router itself refuses, while no time passes. */
static void fill_router(enum style style)
{
    static const ht_behavior handler = {.handle = route},
                             loop = {.init = route_all};

    witness_in(&c, b.node, (ht_actor_spec){.mailbox_messages_max = MAILBOX});
    to_c = ref_for(a.node, &c);
    hold(true);
    CHECK_OK(ht_spawn(
        a.node,
        &(ht_actor_spec){.behavior = style == MAIN_LOOP ? &loop : &handler,
                         .waits = style != HANDLER,
                         .mailbox_messages_max = MAILBOX},
        &router));
    accepted = forwarded = 0;
    while (ht_cast(a.node, router, "J", NULL, 0) == HT_OK) {
        CHECK(++accepted < 5 * MAILBOX);
        settle();
    }
    assert_int_equal(forwarded + MAILBOX, accepted);
}

EVERYWHERE(a_router_stops_its_senders_and_loses_nothing)
{
    for (enum style style = 0; style < STYLES; style++) {
        fill_router(style);
        CHECK_OK(ht_drain(a.node, router));
        hold(false);
        run(TIMEOUT_MS / 2);
        assert_int_equal(c.count, accepted);
        CHECK(!ht_is_alive(a.node, router));
    }
}

EVERYWHERE(a_router_forwards_its_backlog_after_ever_more_timeouts)
{
    static const unsigned casts[] = {MAILBOX, MAILBOX, 1, MAILBOX, 1};

    fill_router(HANDLER);
    run(TIMEOUT_MS / 2);
    for (size_t i = 0; i < sizeof(casts) / sizeof(*casts); i++) {
        unsigned before = forwarded;

        run(TIMEOUT_MS);
        assert_int_equal(forwarded - before, casts[i]);
        while (ht_cast(a.node, router, "J", NULL, 0) == HT_OK) {
            CHECK(++accepted < 20 * MAILBOX);
            settle();
        }
    }
    hold(false);
    run(TIMEOUT_MS / 2);
    assert_int_equal(c.count, accepted);
}

/* A shard passes the casts of clients to the other shard, which keeps them. */
static ht_err shard(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const ht_dest other = {.ref = *(const ht_ref *)ht_state(self),
                           .timeout_ms = TIMEOUT_MS};

    if (strcmp(ht_msg_variant(msg), "Yours") == 0) {
        forwarded++;
        return HT_OK;
    }
    return ht_forward(self, call, &other, "Yours", NULL, 0);
}

EVERYWHERE(full_routers_that_forward_to_each_other_do_not_deadlock)
{
    static const ht_behavior behavior = {.handle = shard};
    static struct witness shards[2];
    static ht_ref others[2];

    for (unsigned i = 0; i < 2; i++) {
        shards[i].node = i == 0 ? a.node : b.node;
        CHECK_OK(ht_spawn(shards[i].node,
                          &(ht_actor_spec){.behavior = &behavior,
                                           .arg = &others[i],
                                           .mailbox_messages_max = 64},
                          &shards[i].ref));
    }
    others[0] = ref_for(a.node, &shards[1]);
    others[1] = ref_for(b.node, &shards[0]);
    accepted = forwarded = 0;
    for (unsigned round = 0; round < 4; round++) {
        for (unsigned i = 0; i < 2; i++) {
            while (ht_cast(shards[i].node, shards[i].ref, "J", NULL, 0) ==
                   HT_OK) {
                accepted++;
            }
        }
        settle();
    }
    run(3 * TIMEOUT_MS);
    assert_int_equal(forwarded, accepted);
}

EVERYWHERE(a_paused_router_can_be_stopped)
{
    fill_router(HANDLER);
    CHECK_OK(ht_stop(a.node, router, NULL));
    settle();
    CHECK(!ht_is_alive(a.node, router));
    hold(false);
    run(TIMEOUT_MS / 2);
    assert_int_equal(c.count, forwarded);
}

TEST(test_casts_far_above_the_limit_are_dropped_and_counted)
{
    static const char large[1 << 20];
    const enum place places[] = {PARENT, REMOTE};

    for (unsigned i = 0; i < 2; i++) {
        uint64_t before;

        scene_start(1);
        (void)witness_at(&a, PARENT, NULL);
        (void)witness_at(&c, places[i], NULL);
        to_c = ref_for(a.node, &c);
        hold(true);
        before = a.node->counts.dropped;
        for (accepted = 0; a.node->counts.dropped == before; accepted++) {
            ht_err err = HT_OK;

            CHECK(accepted < 100);
            AS(&a, err = ht_forward(self, (ht_call){}, &(ht_dest){.ref = to_c},
                                    "J", large, sizeof(large)));
            CHECK_ERR(err, a.node->counts.dropped == before ? HT_OK : HT_EBUSY);
            settle();
        }
        hold(false);
        run(TIMEOUT_MS);
        assert_int_equal(c.count, accepted - 1);
        scene_stop();
    }
}

CHECK_MAIN(NULL, NULL)

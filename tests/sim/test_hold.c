/* SPDX-License-Identifier: Apache-2.0 */
/* test_hold.c - tests ht_hold() on simulated nodes: the order of messages, the
 * limits of the mailbox, what passes a hold, and draining. */
#include "tests/lib/check.h"

#include <hardtack/test.h>
#include <string.h>

#define LIMIT 8 /* messages in the mailbox */

static ht_sim *sim;
static ht_node *node;
static ht_ref actor;
static char seen[64]; /* one letter for each callback */

static void note(char letter)
{
    seen[strlen(seen)] = letter;
}

static void on_cancel(ht_actor *, ht_call, ht_err state, void *)
{
    note(state == HT_ECANCELLED ? 'C' : '?');
}

static void on_reply(ht_actor *, const ht_reply *reply, void *)
{
    note(reply->err == HT_ETIMEDOUT ? 'R' : '?');
}

static ht_err on_event(ht_actor *, const ht_event *event)
{
    note(event->kind == HT_EVENT_TIMER ? 'T' : '?');
    return HT_OK;
}

/* The message "H" begins a hold.  "W" also starts a timer and a call. */
static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    char letter = ht_msg_variant(msg)[0];
    ht_timer_id timer;

    note(letter);
    if (letter == 'W') {
        CHECK_OK(ht_call_watch(self, call, on_cancel, NULL, NULL));
        CHECK_OK(ht_timer_start(self, 10, 0, NULL, &timer));
        CHECK_OK(ht_call_async(self, ht_msg_from(msg), "never", NULL, 0, 20,
                               on_reply, NULL, NULL));
    }
    return letter == 'H' || letter == 'W' ? ht_hold(self, true) : HT_OK;
}

static ht_err run_release(ht_actor *self, void *letter)
{
    ht_letter_free(letter);
    note('L');
    return ht_hold(self, false);
}

static void release(void)
{
    ht_letter_send(node, actor, ht_letter_new(1), run_release, ht_letter_free);
    ht_sim_run(sim, 10);
}

static void begin(const ht_behavior *behavior)
{
    static const ht_behavior holder = {.handle = handle, .on_event = on_event};

    memset(seen, 0, sizeof(seen));
    CHECK_OK(ht_sim_new(&(ht_sim_config){.nodes = 2}, &sim));
    node = ht_sim_node(sim, 0);
    CHECK_OK(ht_spawn(
        node,
        &(ht_actor_spec){.name = "holder",
                         .behavior = behavior != NULL ? behavior : &holder,
                         .mailbox_messages_max = LIMIT},
        &actor));
}

static int end(void **)
{
    ht_sim_free(sim);
    return 0;
}

static void cast(const char *letters)
{
    for (; *letters != '\0'; letters++) {
        CHECK_OK(ht_cast(node, actor, (char[]){*letters, '\0'}, NULL, 0));
    }
    ht_sim_run(sim, 10);
}

TEST(test_held_messages_count_for_the_mailbox)
{
    begin(NULL);
    cast("aH");
    cast("bcdHefgh");
    CHECK_ERR(ht_cast(node, actor, "x", NULL, 0), HT_EBUSY);
    assert_string_equal(seen, "aH");
    release();
    assert_string_equal(seen, "aHLbcdH");
    release();
    assert_string_equal(seen, "aHLbcdHLefgh");
}

TEST(test_replies_and_cancels_pass_but_events_wait)
{
    ht_probe *caller;

    begin(NULL);
    caller = ht_probe_new(sim, 0, NULL);
    CHECK_OK(ht_probe_call(caller, actor, "W", NULL, 0, 500));
    cast("a");
    ht_sim_run(sim, 1000);
    assert_string_equal(seen, "WRC");
    release();
    assert_string_equal(seen, "WRCLaT");
}

TEST(test_a_drain_waits_for_held_messages)
{
    begin(NULL);
    cast("Hab");
    CHECK_OK(ht_drain(node, actor));
    CHECK_ERR(ht_node_drain(node, 1000), HT_ETIMEDOUT);
    CHECK(ht_is_alive(node, actor));
    release();
    assert_string_equal(seen, "HLab");
    CHECK(!ht_is_alive(node, actor));
}

TEST(test_a_stop_ends_the_hold_with_the_actor)
{
    static const ht_behavior next = {.handle = handle};
    ht_probe *caller;

    begin(NULL);
    caller = ht_probe_new(sim, 0, NULL);
    cast("H");
    CHECK_OK(ht_probe_call(caller, actor, "a", NULL, 0, 5000));
    ht_sim_run(sim, 10);
    CHECK_OK(ht_stop(node, actor, NULL));
    CHECK_ERR(ht_probe_next(caller, 100)->err, HT_ENOPROC);
    /* The next actor gets the same slot, and uses its inbox. */
    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &next, .when_full = HT_DROP_NEWEST},
        &actor));
    cast("b");
    assert_string_equal(seen, "Hb");
}

/* ---- a remote sender, with holds at random ------------------------------ */

#define COUNT 3000

static uint32_t received;

static ht_err count(ht_actor *self, const ht_msg *msg, ht_call)
{
    CHECK(memcmp(ht_msg_args(msg).data, &received, sizeof(received)) == 0);
    received++;
    return ht_hold(self, ht_sim_random(sim, 4) == 0);
}

TEST(test_a_remote_sender_keeps_its_order)
{
    static const ht_behavior counter = {.handle = count};
    uint32_t sent = 0;
    ht_node *far;

    begin(&counter);
    ht_sim_run(sim, 1000);
    far = ht_sim_node(sim, 1);
    for (int round = 0; received < COUNT && round < 100 * COUNT; round++) {
        for (unsigned n = ht_sim_random(sim, 20); n > 0 && sent < COUNT; n--) {
            sent += ht_cast(far, ht_find(far, "holder"), "n", &sent,
                            sizeof(sent)) == HT_OK;
        }
        seen[0] = seen[1] = '\0';
        release();
    }
    CHECK(received == COUNT);
}

CHECK_MAIN(NULL, end)

/* SPDX-License-Identifier: Apache-2.0 */
/* ht_receive_any(), on one thread and a clock that is moved by hand. */
#include <hardtack/follow.h>
#include <hardtack/wait.h>

#include "tests/lib/check.h"
#include "tests/lib/host.h"
#include "tests/lib/tracer.h"

#define FD 7

static struct host host;
static ht_node *node;
static struct tracer waiter, other;

static int setup(void **)
{
    node = host_new(&host);
    waiter = other = (struct tracer){.echo = true};
    tracer_spawn(node, &waiter,
                 &(ht_actor_spec){.waits = true,
                                  .trap_exit = true,
                                  .mailbox_messages_max = 4});
    tracer_spawn(node, &other, NULL);
    return 0;
}

static int teardown(void **)
{
    host_free(&host);
    return 0;
}

static void step(struct tracer *who, void (*fn)(ht_actor *self, void *arg))
{
    tracer_do(node, who, fn, NULL);
    host_run(&host);
}

static void cast(const char *variant)
{
    CHECK_OK(ht_cast(node, waiter.ref, variant, NULL, 0));
}

/* What it has received stands in brackets, unlike what a callback has got. */
static void receive_all(ht_actor *self, void *)
{
    ht_received got;
    ht_err err;

    while ((err = ht_receive_any(self, 100, &got)) == HT_OK) {
        CHECK(got.msg == NULL || got.event == NULL);
        tracer_note(&waiter, "[");
        if (got.msg != NULL) {
            CHECK_OK(tracer_behavior.handle(self, got.msg, got.call));
        } else if (got.event != NULL) {
            CHECK_OK(tracer_behavior.on_event(self, got.event));
        }
        tracer_note(&waiter, "] ");
    }
    tracer_note(&waiter, "%s ", ht_errname(err));
}

static void watch_other(ht_actor *self, void *)
{
    CHECK_OK(ht_monitor(self, other.ref, &waiter.monitor));
    CHECK_OK(ht_timer_start(self, 10, 0, (void *)"t", &waiter.timer));
    CHECK_OK(ht_group_monitor(self, NULL, "g"));
}

static void link_to_other(ht_actor *self, void *)
{
    CHECK_OK(ht_link(self, other.ref));
}

static void call_waiter(ht_actor *self, void *)
{
    CHECK_OK(ht_call_async(self, waiter.ref, "c", "x", 1, 50, tracer_on_reply,
                           &other, NULL));
}

TEST(test_messages_and_events_come_in_their_order)
{
    step(&waiter, watch_other);
    step(&waiter, receive_all);
    cast("a");
    CHECK_OK(ht_group_join(node, NULL, "g", waiter.ref));
    host_advance(&host, 10);
    step(&other, call_waiter);
    TRACER_CHECK(&other, "reply(HT_OK:x) ");
    CHECK_OK(ht_stop(node, other.ref, "bye"));
    host_advance(&host, 99);
    TRACER_CHECK(&waiter, "[a() ] [group(g) ] [timer(t) ] [?c(x) ] "
                          "[down(normal:bye) ] ");
    host_advance(&host, 1);
    TRACER_CHECK(&waiter, "HT_ETIMEDOUT ");
}

/* The event outlives a wait, and what ht_receive() has passed comes first. */
static void receive_a_message_first(ht_actor *self, void *)
{
    const ht_msg *msg;
    ht_received got;
    ht_call call;

    CHECK_OK(ht_receive(self, 100, &msg, &call));
    CHECK_OK(ht_receive_any(self, 0, &got));
    CHECK_OK(ht_sleep(self, 1));
    CHECK(got.event != NULL && got.event->kind == HT_EVENT_EXIT);
    tracer_note(&waiter, "%s ", got.event->u.exit.why.text);
}

TEST(test_an_exit_that_was_passed)
{
    step(&waiter, link_to_other);
    step(&waiter, receive_a_message_first);
    CHECK_OK(ht_stop(node, other.ref, "bye"));
    host_run(&host);
    cast("a");
    cast("b");
    host_advance(&host, 1);
    TRACER_CHECK(&waiter, "bye b() ");
}

static void cancel_late(ht_actor *self, void *arg)
{
    CHECK_OK(ht_sleep(self, 20));
    CHECK_OK(ht_demonitor(self, waiter.monitor));
    CHECK_OK(ht_timer_cancel(self, waiter.timer));
    receive_all(self, arg);
}

TEST(test_no_event_comes_after_its_cancel)
{
    step(&waiter, watch_other);
    step(&waiter, cancel_late);
    CHECK_OK(ht_stop(node, other.ref, "bye"));
    host_advance(&host, 120);
    TRACER_CHECK(&waiter, "HT_ETIMEDOUT ");
}

static void stop_trapping_late(ht_actor *self, void *arg)
{
    CHECK_OK(ht_sleep(self, 20));
    ht_trap_exit(self, false);
    receive_all(self, arg);
}

TEST(test_an_exit_that_is_not_trapped_ends_the_actor)
{
    step(&waiter, link_to_other);
    step(&waiter, stop_trapping_late);
    CHECK_OK(ht_kill(node, other.ref));
    host_advance(&host, 20);
    TRACER_CHECK(&waiter, "HT_ECANCELLED end(killed:killed) ");
}

static void wait_and_note(ht_actor *self, void *arg)
{
    CHECK_OK(ht_sleep(self, 0));
    tracer_note(&waiter, "%s ", (const char *)arg);
}

static void call_and_receive(ht_actor *self, void *arg)
{
    CHECK_OK(ht_call_async(self, other.ref, "q", "r", 1, 0, tracer_on_reply,
                           &waiter, NULL));
    receive_all(self, arg);
}

TEST(test_callbacks_run_in_their_place)
{
    step(&waiter, call_and_receive);
    cast("a");
    CHECK_OK(ht_run_in(node, waiter.ref, wait_and_note, NULL, (void *)"f"));
    cast("b");
    host_run(&host);
    TRACER_CHECK(&waiter, "reply(HT_OK:r) [] [a() ] f [] [b() ] ");
}

static ht_err fail_when_ready(ht_actor *, int, int, void *)
{
    return HT_EARGS;
}

static void watch_and_receive(ht_actor *self, void *arg)
{
    CHECK_OK(ht_watch(self, FD, HT_READ, fail_when_ready, NULL));
    receive_all(self, arg);
}

TEST(test_the_error_of_a_callback_ends_the_actor)
{
    char want[200];

    step(&waiter, watch_and_receive);
    host_ready(&host, FD, HT_READ);
    (void)snprintf(want, sizeof(want), "[] HT_ECANCELLED end(failed:%s) ",
                   ht_strerror(HT_EARGS));
    TRACER_CHECK(&waiter, want);
}

static void watch_drops_and_receive(ht_actor *self, void *arg)
{
    CHECK_OK(ht_monitor_drops(self));
    receive_all(self, arg);
}

TEST(test_a_drain_takes_what_is_left)
{
    step(&waiter, watch_drops_and_receive);
    for (int i = 0; i < 4; i++) {
        cast("a");
    }
    CHECK_ERR(ht_cast(node, waiter.ref, "b", NULL, 0), HT_EBUSY);
    CHECK_OK(ht_drain(node, waiter.ref));
    host_run(&host);
    TRACER_CHECK(&waiter, "[a() ] [a() ] [a() ] [a() ] [dropped(1) ] "
                          "HT_ECANCELLED end(drained:drained) ");
}

static void try_to_receive(ht_actor *self, void *)
{
    ht_received got;

    other.err = ht_receive_any(self, 0, &got);
}

TEST(test_only_an_actor_that_waits_may_receive)
{
    ht_received got;

    step(&other, try_to_receive);
    CHECK_ERR(other.err, HT_EINVAL);
    CHECK_ERR(ht_receive_any(NULL, 0, &got), HT_EINVAL);
}

CHECK_MAIN(setup, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* Mailboxes that drop, batches, and the stash. */
#include "actor/call/call.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"
#include "tests/lib/tracer.h"

static struct host host;
static ht_node *node;
static struct tracer actor, caller;
static bool ready;

static int setup(void **)
{
    node = host_new(&host);
    actor = caller = (struct tracer){.echo = true};
    ready = false;
    tracer_spawn(node, &caller, NULL);
    return 0;
}

static int teardown(void **)
{
    CHECK(hti_flights_pending(node) == 0 && hti_rt_is_idle(node));
    host_free(&host);
    return 0;
}

static void spawn(const ht_behavior *behavior, ht_actor_spec spec)
{
    spec.behavior = behavior;
    spec.arg = &actor;
    CHECK_OK(ht_spawn(node, &spec, &actor.ref));
    host_run(&host);
}

static void function(ht_actor *, void *)
{
    tracer_note(&actor, "fn ");
}

static void sleeps(ht_actor *self, void *)
{
    CHECK_OK(ht_sleep(self, 10));
}

static void send_words(ht_actor *self, void *arg)
{
    char words[64], *rest = words, *word;

    snprintf(words, sizeof(words), "%s", (const char *)arg);
    while ((word = strsep(&rest, " ")) != NULL) {
        if (word[0] == '?') {
            CHECK_OK(ht_call_async(self, actor.ref, word + 1, NULL, 0, 100,
                                   tracer_on_reply, &caller, NULL));
        } else if (word[0] == '!' || word[0] == '~') {
            CHECK_OK(ht_run_in(node, actor.ref,
                               word[0] == '!' ? function : sleeps, NULL, NULL));
        } else {
            CHECK_OK(ht_cast(node, actor.ref, word, NULL, 0));
        }
    }
}

/* Sends all in one turn: casts, ?calls, a function (!) or a sleep (~). */
static void send_all(const char *words)
{
    tracer_do(node, &caller, send_words, words);
    host_run(&host);
}

/* ---- full mailboxes ----------------------------------------------------- */

TEST(test_the_newest_message_is_dropped)
{
    spawn(&tracer_behavior, (ht_actor_spec){.mailbox_messages_max = 2,
                                            .when_full = HT_DROP_NEWEST});
    send_all("a b c ?d");
    TRACER_CHECK(&actor, "a() b() ");
    TRACER_CHECK(&caller, "reply(HT_EOVERLOAD:) ");
    CHECK(ht_node_dropped(node) == 2);
}

TEST(test_the_oldest_message_is_dropped)
{
    spawn(&tracer_behavior, (ht_actor_spec){.mailbox_messages_max = 3,
                                            .when_full = HT_DROP_OLDEST});
    send_all("?a ! b c d e");
    TRACER_CHECK(&actor, "fn d() e() ");
    TRACER_CHECK(&caller, "reply(HT_EOVERLOAD:) ");
    CHECK(ht_node_dropped(node) == 3);
}

static void monitor_drops(ht_actor *self, void *)
{
    CHECK_OK(ht_monitor_drops(self));
}

static void spawn_and_monitor_drops(ht_actor_spec spec)
{
    spawn(&tracer_behavior, spec);
    CHECK_ERR(ht_monitor_drops(NULL), HT_EINVAL);
    tracer_do(node, &actor, monitor_drops, NULL);
    host_run(&host);
}

TEST(test_one_event_tells_of_many_drops)
{
    spawn_and_monitor_drops((ht_actor_spec){.mailbox_messages_max = 2,
                                            .when_full = HT_DROP_NEWEST});
    send_all("a b c d e");
    TRACER_CHECK(&actor, "a() b() dropped(1) dropped(3) ");
    send_all("f g");
    TRACER_CHECK(&actor, "f() g() ");
    send_all("h i j");
    TRACER_CHECK(&actor, "h() i() dropped(4) ");
}

TEST(test_drops_are_told_after_a_wait)
{
    spawn_and_monitor_drops((ht_actor_spec){
        .mailbox_messages_max = 2, .when_full = HT_DROP_OLDEST, .waits = true});
    send_all("~");
    send_all("a b c d");
    host_advance(&host, 10);
    TRACER_CHECK(&actor, "dropped(1) c() d() dropped(2) ");
}

TEST(test_a_refusal_is_told_but_not_to_the_next_actor)
{
    const ht_actor_spec spec = {.mailbox_messages_max = 1};

    spawn_and_monitor_drops(spec);
    CHECK_OK(ht_cast(node, actor.ref, "a", NULL, 0));
    CHECK_ERR(ht_cast(node, actor.ref, "b", NULL, 0), HT_EBUSY);
    host_run(&host);
    TRACER_CHECK(&actor, "a() dropped(1) ");
    CHECK_OK(ht_cast(node, actor.ref, "c", NULL, 0));
    CHECK_ERR(ht_cast(node, actor.ref, "d", NULL, 0), HT_EBUSY);
    CHECK_OK(ht_kill(node, actor.ref));
    host_run(&host);
    actor = (struct tracer){.echo = true};
    spawn(&tracer_behavior, spec);
    CHECK_OK(ht_cast(node, actor.ref, "e", NULL, 0));
    CHECK_ERR(ht_cast(node, actor.ref, "f", NULL, 0), HT_EBUSY);
    host_run(&host);
    TRACER_CHECK(&actor, "e() ");
}

TEST(test_a_large_message_displaces_several_small_messages)
{
    spawn(&tracer_behavior,
          (ht_actor_spec){.mailbox_bytes_max = 4, .when_full = HT_DROP_OLDEST});
    send_all("a b c d big");
    TRACER_CHECK(&actor, "d() big() ");
    send_all("a b too-big");
    TRACER_CHECK(&actor, "too-big() ");
}

TEST(test_the_oldest_message_is_dropped_during_a_wait)
{
    spawn(&tracer_behavior, (ht_actor_spec){.mailbox_messages_max = 3,
                                            .when_full = HT_DROP_OLDEST,
                                            .waits = true});
    send_all("~ ! a");
    send_all("b c d");
    host_advance(&host, 10);
    TRACER_CHECK(&actor, "fn c() d() ");
}

TEST(test_the_next_actor_of_the_slot_refuses)
{
    ht_ref first;

    spawn(&tracer_behavior, (ht_actor_spec){.when_full = HT_DROP_OLDEST});
    first = actor.ref;
    CHECK_OK(ht_kill(node, first));
    host_run(&host);
    spawn(&tracer_behavior, (ht_actor_spec){.mailbox_messages_max = 1});
    CHECK((uint32_t)actor.ref.pid == (uint32_t)first.pid);
    CHECK_OK(ht_cast(node, actor.ref, "a", NULL, 0));
    CHECK_ERR(ht_cast(node, actor.ref, "b", NULL, 0), HT_EBUSY);
    host_run(&host);
}

/* ---- batches ------------------------------------------------------------ */

static ht_err on_batch(ht_actor *self,
                       const ht_msg *const *msgs,
                       const ht_call *calls,
                       size_t count)
{
    ht_err slept = ht_sleep(self, 200);

    CHECK(slept == HT_OK || slept == HT_EINVAL);
    for (size_t i = 0; i < count; i++) {
        tracer_note(&actor, "%s%s", ht_msg_variant(msgs[i]),
                    i + 1 < count ? "+" : " ");
        if (actor.ret == HT_OK) {
            (void)ht_reply_ok(self, calls[i], ht_msg_variant(msgs[i]), 1);
        }
    }
    return actor.ret;
}

static const ht_behavior batching = {.handle_batch = on_batch, .batch_max = 3};

TEST(test_a_batch_keeps_the_order_and_its_limit)
{
    spawn(&batching, (ht_actor_spec){});
    send_all("a ?b ! c d ?e f");
    TRACER_CHECK(&actor, "a+b fn c+d+e f ");
    TRACER_CHECK(&caller, "reply(HT_OK:b) reply(HT_OK:e) ");
}

TEST(test_the_result_of_a_batch_applies_to_each_message)
{
    spawn(&batching, (ht_actor_spec){});
    actor.ret = HT_EARGS;
    send_all("a ?b c");
    TRACER_CHECK(&caller, "reply(HT_EARGS:) ");
    CHECK(ht_node_dropped(node) == 2);
    actor.ret = HT_EFAILED;
    send_all("a ?b c d");
    TRACER_CHECK(&actor, "a+b+c a+b+c ");
    CHECK(!ht_is_alive(node, actor.ref));
}

TEST(test_late_calls_are_in_no_batch)
{
    spawn(&batching, (ht_actor_spec){.waits = true});
    send_all("a");
    send_all("?b c ?d ?e");
    host_advance(&host, 1000);
    TRACER_CHECK(&actor, "a c ");
}

/* ---- the stash ---------------------------------------------------------- */

static ht_err on_message(ht_actor *self, const ht_msg *msg, ht_call call)
{
    CHECK(ht_ref_equal(ht_msg_from(msg), caller.ref));
    if (strcmp(ht_msg_variant(msg), "open") == 0) {
        ready = true;
        ht_unstash(self);
    } else if (ready) {
        ready = strcmp(ht_msg_variant(msg), "shut") != 0;
        return tracer_behavior.handle(self, msg, call);
    } else if (ht_stash(self, msg, call) == HT_EBUSY) {
        tracer_note(&actor, "full ");
    }
    return HT_OK;
}

static const ht_behavior stashing = {.handle = on_message};

TEST(test_what_was_stashed_comes_first)
{
    spawn(&stashing, (ht_actor_spec){});
    send_all("a ?b shut ?c open d");
    TRACER_CHECK(&actor, "a() ?b() shut() ");
    TRACER_CHECK(&caller, "reply(HT_OK:) ");
    send_all("open e");
    TRACER_CHECK(&actor, "?c() d() e() ");
    TRACER_CHECK(&caller, "reply(HT_OK:) ");
}

TEST(test_the_stash_has_a_limit_and_forgets_late_calls)
{
    spawn(&stashing, (ht_actor_spec){.mailbox_messages_max = 3});
    send_all("?a b ?c");
    send_all("d");
    host_advance(&host, 100);
    send_all("e open");
    TRACER_CHECK(&actor, "full b() e() ");
}

static void calls_for_ever(ht_actor *self, void *)
{
    CHECK_OK(ht_call_async(self, actor.ref, "a", NULL, 0, HT_INFINITE,
                           tracer_on_reply, &caller, &caller.call));
}

static void cancels(ht_actor *self, void *)
{
    CHECK_OK(ht_call_cancel(self, caller.call));
}

TEST(test_a_cancelled_call_does_not_come_back)
{
    spawn(&stashing, (ht_actor_spec){});
    tracer_do(node, &caller, calls_for_ever, NULL);
    send_all("b");
    tracer_do(node, &caller, cancels, NULL);
    send_all("open");
    TRACER_CHECK(&actor, "b() ");
}

TEST(test_the_stash_ends_with_its_actor)
{
    spawn(&stashing, (ht_actor_spec){});
    send_all("a ?b");
    CHECK_OK(ht_drain(node, actor.ref));
    host_run(&host);
    TRACER_CHECK(&caller, "reply(HT_ENOPROC:actor ended) ");
}

/* Takes "answer" before the messages that came earlier. */
static ht_err selects(ht_actor *self, void *)
{
    const ht_msg *msg;
    ht_call call;

    while (ht_receive(self, HT_INFINITE, &msg, &call) == HT_OK) {
        if (ready || strcmp(ht_msg_variant(msg), "answer") == 0) {
            ready = true;
            ht_unstash(self);
            CHECK_OK(tracer_behavior.handle(self, msg, call));
        } else {
            CHECK_OK(ht_stash(self, msg, call));
        }
    }
    return HT_OK;
}

TEST(test_a_selective_receive)
{
    static const ht_behavior behavior = {.init = selects};

    spawn(&behavior, (ht_actor_spec){.waits = true});
    send_all("a ?b answer c");
    TRACER_CHECK(&actor, "answer() a() ?b() c() ");
}

CHECK_MAIN(setup, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* The runtime on real threads: what was sent is handled in order, what was
 * asked is answered. */
#include <time.h>

#include "tests/actor/threads.h"

/* ---- casts: conservation and order -------------------------------------- */

struct sink {
    atomic_ulong handled;
    uint32_t next[SENDERS]; /* the actor's own */
};

struct numbered {
    uint32_t sender, number;
};

static ht_err sink_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct sink *sink = ht_state(self);
    struct numbered n;

    memcpy(&n, ht_msg_args(msg).data, sizeof(n));
    CHECK(n.number == sink->next[n.sender]);
    sink->next[n.sender]++;
    atomic_fetch_add(&sink->handled, 1);
    if (call.id != 0) {
        CHECK_OK(ht_reply_ok(self, call, &n, sizeof(n)));
    }
    return HT_OK;
}

static const ht_behavior sink_behavior = {.handle = sink_handle};

#define CASTS 20000

static void *cast_many(void *arg)
{
    struct sender *s = arg;
    struct numbered n = {.sender = s->index};

    while (n.number < CASTS) {
        ht_err err = ht_cast(node, s->to, "n", &n, sizeof(n));

        if (err == HT_EBUSY) {
            s->refused++;
            sched_yield();
            continue;
        }
        CHECK_OK(err);
        n.number++;
    }
    return NULL;
}

TEST(test_fan_in_loses_nothing_and_keeps_order)
{
    struct sink sink = {};
    struct sender senders[SENDERS];
    struct hti_rt_stats stats;
    unsigned long refused = 0;
    ht_ref ref;

    CHECK_OK(ht_spawn(node,
                      &(ht_actor_spec){.behavior = &sink_behavior,
                                       .arg = &sink,
                                       .mailbox_messages_max = 64},
                      &ref));
    for (uint32_t i = 0; i < SENDERS; i++) {
        senders[i] = (struct sender){.index = i, .to = ref};
    }
    run_threads(cast_many, senders, sizeof(senders[0]));
    wait_for(&sink.handled, SENDERS * CASTS);
    for (int i = 0; i < SENDERS; i++) {
        refused += senders[i].refused;
    }
    hti_rt_stats(node, &stats);
    CHECK(stats.dropped == refused);
    while (!hti_rt_is_idle(node)) {
        sched_yield();
    }
}

/* ---- ping-pong, ring ---------------------------------------------------- */

static void run_ring(unsigned actors, unsigned tokens, uint32_t hops)
{
    static struct hop ring[200];
    ht_ref refs[200];
    atomic_ulong done = 0;

    for (unsigned i = 0; i < actors; i++) {
        ring[i].done = &done;
        CHECK_OK(ht_spawn(
            node, &(ht_actor_spec){.behavior = &hop_behavior, .arg = &ring[i]},
            &refs[i]));
    }
    for (unsigned i = 0; i < actors; i++) {
        ring[i].next = refs[(i + 1) % actors];
    }
    for (unsigned i = 0; i < tokens; i++) {
        CHECK_OK(ht_cast(node, refs[i % actors], "hop", &hops, sizeof(hops)));
    }
    wait_for(&done, tokens);
}

TEST(test_ping_pong)
{
    run_ring(2, 1, 20000);
}

TEST(test_a_ring_with_many_tokens)
{
    run_ring(200, 50, 400);
}

/* ---- calls that wait ---------------------------------------------------- */

static void *call_many(void *arg)
{
    struct sender *s = arg;

    for (uint32_t i = 0; i < 2000; i++) {
        struct numbered n = {.sender = s->index, .number = i};
        ht_reply reply;

        CHECK_OK(ht_call_wait(node, s->to, "n", &n, sizeof(n), 0, &reply));
        CHECK(reply.len == sizeof(n) && memcmp(reply.data, &n, sizeof(n)) == 0);
        ht_reply_fini(&reply);
    }
    return NULL;
}

TEST(test_threads_call_and_wait)
{
    struct sink sink = {};
    struct sender senders[SENDERS];
    ht_ref ref;

    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &sink_behavior, .arg = &sink},
        &ref));
    for (uint32_t i = 0; i < SENDERS; i++) {
        senders[i] = (struct sender){.index = i, .to = ref};
    }
    run_threads(call_many, senders, sizeof(senders[0]));
    CHECK(atomic_load(&sink.handled) == SENDERS * 2000);
}

TEST(test_a_thread_calls_a_name)
{
    struct sink sink = {};
    struct numbered n = {};
    ht_reply reply;

    CHECK_OK(ht_spawn(node,
                      &(ht_actor_spec){.behavior = &sink_behavior,
                                       .arg = &sink,
                                       .name = "sink"},
                      NULL));
    CHECK_OK(
        ht_call_name_wait(node, NULL, "sink", "n", &n, sizeof(n), 0, &reply));
    CHECK(reply.len == sizeof(n));
    ht_reply_fini(&reply);
    CHECK_ERR(
        ht_call_name_wait(node, NULL, "nobody", "n", &n, sizeof(n), 0, &reply),
        HT_ENOPROC);
    CHECK(reply.err == HT_ENOPROC && reply.reason != NULL);
    ht_reply_fini(&reply);
    CHECK_ERR(ht_call_name_wait(node, "no@body", "sink", "n", &n, sizeof(n), 0,
                                &reply),
              HT_ENOCONN);
    CHECK_ERR(ht_call_wait(node, (ht_ref){}, "n", NULL, 0, 0, &reply),
              HT_ENOPROC);
    ht_reply_fini(&reply);
}

static ht_err try_wait(ht_actor *self, const ht_msg *, ht_call)
{
    atomic_ulong *refused = ht_state(self);
    ht_reply reply;

    CHECK_ERR(ht_call_wait(node, ht_self(self), "n", NULL, 0, 0, &reply),
              HT_EINVAL);
    atomic_fetch_add(refused, 1);
    return HT_OK;
}

static const ht_behavior try_wait_behavior = {.handle = try_wait};

TEST(test_a_handler_may_not_wait)
{
    atomic_ulong refused = 0;
    ht_ref ref;

    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &try_wait_behavior, .arg = &refused},
        &ref));
    CHECK_OK(ht_cast(node, ref, "try", NULL, 0));
    wait_for(&refused, 1);
}

/* ---- spawning ----------------------------------------------------------- */

static ht_err maybe_init(ht_actor *, void *arg)
{
    return (uintptr_t)arg % 3 == 0 ? HT_EIO : HT_OK;
}

static const ht_behavior maybe_behavior = {.init = maybe_init};

static void *spawn_many(void *)
{
    for (uintptr_t i = 0; i < 600; i++) {
        ht_ref ref;
        ht_err err = ht_spawn(
            node,
            &(ht_actor_spec){.behavior = &maybe_behavior, .arg = (void *)i},
            &ref);

        CHECK(err == (i % 3 == 0 ? HT_EIO : HT_OK));
        if (err == HT_OK) {
            CHECK_OK(ht_cast(node, ref, "nobody", NULL, 0));
            CHECK_OK(ht_kill(node, ref));
        }
    }
    return NULL;
}

TEST(test_threads_spawn_and_kill)
{
    run_threads(spawn_many, NULL, 0);
    while (!hti_rt_is_quiet(node)) {
        sched_yield();
    }
}

/* ---- stopping ----------------------------------------------------------- */

struct slow {
    atomic_ulong entered, release, ended;
};

static ht_err slow_handle(ht_actor *self, const ht_msg *, ht_call)
{
    struct slow *slow = ht_state(self);

    atomic_store(&slow->entered, 1);
    wait_for(&slow->release, 1);
    return HT_OK;
}

static void slow_terminate(ht_actor *self, const ht_exit *why)
{
    struct slow *slow = ht_state(self);

    CHECK(why->kind == HT_EXIT_NORMAL && strcmp(why->text, "enough") == 0);
    atomic_store(&slow->ended, 1);
}

TEST(test_a_thread_stops_an_actor_and_waits)
{
    static const ht_behavior behavior = {.handle = slow_handle,
                                         .terminate = slow_terminate};
    struct slow slow = {};
    ht_actor_spec spec = {.behavior = &behavior, .arg = &slow};
    ht_ref ref;

    CHECK_OK(ht_spawn(node, &spec, &ref));
    CHECK_OK(ht_cast(node, ref, "wait", NULL, 0));
    wait_for(&slow.entered, 1);
    CHECK_ERR(ht_stop_wait(node, ref, "enough", 1), HT_ETIMEDOUT);
    atomic_store(&slow.release, 1);
    CHECK_OK(ht_stop_wait(node, ref, NULL, HT_INFINITE));
    CHECK(atomic_load(&slow.ended) == 1 && !ht_is_alive(node, ref));
    CHECK_OK(ht_stop_wait(node, ref, NULL, 0)); /* it had ended */
}

CHECK_MAIN(setup, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* call_scenes.c - has the scenes of calls, timeouts and streams. */
#include "tests/threads/scene.h"

#define CALLS           6
#define STREAM_MESSAGES 8

/* ---- calls -------------------------------------------------------------- */

static bool callee_ends;

static bool is_ok_unless_ended(ht_err result)
{
    return ONE_OF(result, HT_OK, callee_ends ? HT_ENOPROC : HT_OK) == HT_OK;
}

static void call_and_wait(ht_actor *self, unsigned index)
{
    for (int i = 0; i < CALLS; i++) {
        (void)is_ok_unless_ended(call_echo(target, HT_INFINITE));
    }
}

static ht_err call_next(ht_actor *self, void *calls_made);

static void
check_answer(ht_actor *self, const ht_reply *reply, void *calls_made)
{
    work();
    if (is_ok_unless_ended(reply->err)) {
        MUST(memcmp(reply->data, calls_made, sizeof(unsigned)) == 0);
    }
    OK(call_next(self, calls_made));
}

static ht_err call_next(ht_actor *self, void *calls_made)
{
    unsigned number = ++*(unsigned *)calls_made;
    uint32_t timeout_ms = one_in(2) ? HT_INFINITE : 60000;

    if (number > CALLS || !is_ok_unless_ended(ht_call_async(
                              self, target, "Number", &number, sizeof(number),
                              timeout_ms, check_answer, calls_made, NULL))) {
        finish();
    }
    return HT_OK;
}

void play_calls(void)
{
    static const ht_behavior caller = {.init = call_next};
    static unsigned calls_made[3];
    unsigned waiting = between(1, 3), with_callbacks = between(0, 3);

    callee_ends = one_in(2);
    spawn_target((ht_actor_spec){.behavior = &echo});
    start_senders(call_and_wait, waiting);
    for (unsigned i = 0; i < with_callbacks; i++) {
        spawn(near,
              (ht_actor_spec){.behavior = &caller, .arg = &calls_made[i]});
    }
    if (callee_ends) {
        usleep(between(0, 300));
        end_somehow(near, target);
    }
    await_finished(waiting + with_callbacks);
}

/* Each call gets its own answer, or learns that the callee has ended. */
SCENE(calls, .nodes = ONE_OR_TWO_NODES)
{
    play_calls();
}

/* ---- timeouts ----------------------------------------------------------- */

static ht_err echo_late(ht_actor *self, const ht_msg *msg, ht_call call)
{
    usleep(between(0, 1500));
    return echo.handle(self, msg, call);
}

static void must_not_run(ht_actor *self, const ht_reply *reply, void *arg)
{
    scene_fail(__FILE__, __LINE__, "a cancelled call was answered");
}

static void race_with_the_clock(ht_actor *self, unsigned index)
{
    for (unsigned i = 0; i < 4; i++) {
        ht_timer_id timer;
        ht_call_id call;

        OK(ht_timer_start(self, between(0, 1), between(0, 1), NULL, &timer));
        OK(ht_call_async(self, target, "Number", &i, sizeof(i), between(1, 2),
                         must_not_run, NULL, &call));
        ONE_OF(call_echo(target, between(1, 2)), HT_OK, HT_ETIMEDOUT,
               HT_EEXPIRED, HT_EOVERLOAD, HT_EBUSY);
        OK(ht_timer_cancel(self, timer));
        OK(ht_call_cancel(self, call));

        OK(ht_timer_start(self, between(0, 1), 0, NULL, &timer));
        MUST(receive_event(self)->u.timer.timer.id == timer.id);
    }
}

/* Answers race with timeouts, and nothing arrives after its cancel. */
SCENE(timeouts, .nodes = ONE_OR_TWO_NODES, .patience_ms = 6)
{
    static const ht_behavior late_echo = {.handle = echo_late};

    spawn_target((ht_actor_spec){.behavior = &late_echo});
    start_actors(race_with_the_clock, 3);
    await_finished(3);
}

/* ---- streams ------------------------------------------------------------ */

static ht_err write_stream(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_err err = HT_OK;

    for (unsigned i = 0; i < STREAM_MESSAGES && err == HT_OK; i++) {
        err = ONE_OF(ht_reply_more_wait(self, call, &i, sizeof(i)), HT_OK,
                     HT_ENOENT);
        work();
    }
    (void)ht_reply_ok(self, call, NULL, 0);
    finish();
    return HT_OK;
}

static void read_stream(ht_actor *self, unsigned index)
{
    const ht_dest dest = {.ref = target, .window = between(0, 3)};
    bool closes_early = one_in(2);
    unsigned count =
        between(closes_early ? 1 : STREAM_MESSAGES, STREAM_MESSAGES);
    ht_stream stream;
    ht_reply reply;

    OK(ht_stream_open(near, &dest, "Count", NULL, 0, &stream));
    for (unsigned i = 0; i < count; i++) {
        OK(ht_stream_next_wait(near, stream, HT_INFINITE, &reply));
        MUST(memcmp(reply.data, &i, sizeof(i)) == 0);
        ht_reply_fini(&reply);
        work();
    }
    if (!closes_early) {
        ONE_OF(ht_stream_next_wait(near, stream, HT_INFINITE, &reply),
               HT_ECLOSED);
        ht_reply_fini(&reply);
    }
    ht_stream_close(near, stream);
}

/* A stream passes a small window in order, and its writer learns of a close. */
SCENE(streams, .nodes = ONE_OR_TWO_NODES)
{
    static const ht_behavior writer = {.handle = write_stream};
    const unsigned readers = 2;

    spawn_target((ht_actor_spec){.behavior = &writer, .waits = true});
    start_senders(read_stream, readers);
    await_finished(2 * readers);
}

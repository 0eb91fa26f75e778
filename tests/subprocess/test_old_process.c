/* SPDX-License-Identifier: Apache-2.0 */
/* test_old_process.c - how a replaced process serves beside a long job, one
 * case at a time.  See subprocess/parent/closing.c for the terms. */
#include "subprocess/parent/state.h"
#include "tests/subprocess/scene.h"

#define DRAIN_MS 4000
#define TICK_MS  100

static struct pipe_process *old;
static struct witness worker, caller, desk;
static unsigned ticks;

static int setup(void **)
{
    scene_start(1);
    old = scene.processes[SHOP];
    old->child->config.drain_ms = DRAIN_MS;
    (void)witness_at(&worker, SHOP, NULL);
    (void)witness_at(&caller, PARENT, NULL);
    (void)witness_at(&desk, PARENT, "desk");
    ticks = 0;
    return 0;
}

static int teardown(void **)
{
    pipe_process_stop(old);
    run(5000); /* A keeper waits this long for a successor. */
    scene_stop();
    return 0;
}

static void start_next(void)
{
    struct pipe_process *p =
        pipe_process_start(scene.parent, scene.subprocesses[SHOP]);

    scene.processes[SHOP] = p;
    hti_uplink_ready(p->node);
    settle();
    hti_child_process_promote_strictly(p->child);
    settle();
}

/* The job is a call that no message has caused, like that of a timer. */
static void start_job(void)
{
    (void)call(&worker, ht_find(worker.node, "desk"), "Keep", HT_INFINITE);
    settle();
}

static void finish_job(void)
{
    CHECK(!old->drained);
    AS(&desk, CHECK_OK(ht_reply_ok(self, desk.kept, NULL, 0)));
    run(DRAIN_MS);
    CHECK(old->drained);
}

static ht_err tick(ht_actor *, const ht_event *)
{
    ticks++;
    return HT_OK;
}

static ht_err wind(ht_actor *self, void *)
{
    return ht_timer_start(self, TICK_MS, TICK_MS, NULL, NULL);
}

static void start_clock(void)
{
    static const ht_behavior clock = {.init = wind, .on_event = tick};

    CHECK_OK(ht_spawn(old->node, &(ht_actor_spec){.behavior = &clock}, NULL));
}

static unsigned ticks_within(uint64_t ms)
{
    ticks = 0;
    run(ms);
    return ticks;
}

/* Returns the singleton's ref in the parent. */
static ht_ref start_singleton(struct witness *w, const char *name)
{
    (void)witness_at(w, SHOP, NULL);
    CHECK_OK(ht_group_join(w->node, HT_GLOBAL_SCOPE, name, w->ref));
    settle();
    return ref_for(caller.node, w);
}

static ht_ref start_singleton_with_casts(struct witness *w, const char *name)
{
    const ht_ref ref = start_singleton(w, name);

    CHECK_OK(ht_cast(caller.node, ref, "Note", NULL, 0));
    settle();
    return ref;
}

/* A job may depend on the ticks of another actor. */
TEST(test_timers_tick_again_in_a_process_that_stays)
{
    start_clock();
    start_job();
    start_next();
    run(DRAIN_MS);
    CHECK(ticks_within(DRAIN_MS / 2) > 10);
    finish_job();
}

TEST(test_a_call_does_not_time_out_because_another_mover_gets_casts)
{
    static struct witness boss, scribe;
    const ht_ref to = start_singleton(&boss, "boss");

    (void)start_singleton_with_casts(&scribe, "scribe");
    start_job();
    start_next();
    run(DRAIN_MS / 2 + 100);
    (void)call(&caller, to, "Echo", 900);
    run(1000);
    SAW(&caller, "HT_OK(hi) ");
    finish_job();
}

TEST(test_timers_tick_for_as_long_as_a_mover_is_open)
{
    static struct witness scribe;

    (void)start_singleton_with_casts(&scribe, "scribe");
    start_clock();
    start_job();
    start_next();
    CHECK(ticks_within(DRAIN_MS / 2) > 15);
    finish_job();
}

TEST(test_a_restarted_process_reaches_the_old_singleton)
{
    static struct witness boss, client;

    (void)start_singleton_with_casts(&boss, "boss");
    start_job();
    start_next();
    pipe_process_crash(scene.processes[SHOP],
                       &(struct hti_child_process_end){
                           .why = {HT_EXIT_FAILED, "crash"}, .restarts = true});
    start_next();
    (void)witness_at(&client, SHOP, NULL);
    AS(&client,
       CHECK_OK(ht_ask_async(self, &(ht_dest){.global = "boss"}, "Echo", NULL,
                             0, note_reply, NULL, NULL)));
    run(100);
    SAW(&client, "HT_OK() ");
    finish_job();
}

TEST(test_a_withdrawn_mover_refuses_a_call_to_its_ref)
{
    static struct witness scribe;
    const ht_ref to = start_singleton_with_casts(&scribe, "scribe");

    start_job();
    start_next();
    run(DRAIN_MS / 2 + 100);
    (void)call(&caller, to, "Echo", 900);
    run(1000);
    SAW(&caller, "HT_ENOPROC() ");
    finish_job();
}

TEST(test_a_mover_reopens_if_a_long_job_starts_at_the_last_moment)
{
    static struct witness boss;
    const ht_ref to = start_singleton(&boss, "boss");

    start_next();
    while (!old->child->closing.is_sealed) {
        if (!pipe_process_up(old, SIZE_MAX) &&
            !pipe_process_down(old, SIZE_MAX) && !pipe_process_turn(old, 1)) {
            pipe_run(scene.world, 1);
        }
    }
    CHECK(!old->drained);
    start_job();
    run(DRAIN_MS + 100);
    (void)call(&caller, to, "Echo", 900);
    run(1000);
    SAW(&caller, "HT_OK(hi) ");
    finish_job();
}

/* The client finds the successor as soon as the parent has removed the keeper,
 * which is before the keeper passes on its calls. */
TEST(test_the_new_process_cannot_overtake_its_held_call_to_a_singleton)
{
    static const ht_dest to = {.global = "boss"};
    static struct witness boss, successor, client;
    struct pipe_process *next;

    (void)start_singleton(&boss, "boss");
    start_next();
    next = scene.processes[SHOP];
    run(1000);
    CHECK(old->drained);
    (void)witness_at(&client, SHOP, NULL);
    (void)witness_at(&successor, SHOP, NULL);
    AS(&client, CHECK_OK(ht_ask_async(self, &to, "First", NULL, 0, note_reply,
                                      NULL, NULL)));
    AS(&caller, CHECK_OK(ht_ask_async(self, &to, "Other", NULL, 0, note_reply,
                                      NULL, NULL)));
    settle();
    CHECK_OK(ht_group_join(next->node, HT_GLOBAL_SCOPE, "boss", successor.ref));
    CHECK(pipe_process_up(next, SIZE_MAX) && pipe_process_down(next, SIZE_MAX));
    AS(&client, CHECK_OK(ht_cast_to(next->node, &to, "Second", NULL, 0)));
    run(100);
    SAW(&successor, "Second Other ");
    SAW(&client, "HT_ENOPROC() ");
    SAW(&caller, "HT_OK() ");
}

CHECK_MAIN(setup, teardown)

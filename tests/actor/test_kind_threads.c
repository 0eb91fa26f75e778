/* SPDX-License-Identifier: Apache-2.0 */
/* test_kind_threads.c - held children and deputies, while threads race. */
#include "tests/actor/threads.h"

#define ROUNDS 100

static atomic_ulong started, ended, spawners_done;
static ht_ref supervisor;

static ht_err child_init(ht_actor *self, void *)
{
    started++;
    return ht_spawn_args(self).len > 0 ? ht_stop(node, ht_self(self), "done")
                                       : HT_OK;
}

static void child_end(ht_actor *, const ht_exit *)
{
    ended++;
}

static void offer(uint32_t limit, uint32_t scheduler)
{
    static const ht_behavior child = {.init = child_init,
                                      .terminate = child_end};
    const ht_kind_spec kind = {
        .name = "child",
        .actor = {.behavior = &child, .scheduler = scheduler},
        .limit = limit};

    started = ended = spawners_done = 0;
    CHECK_OK(ht_kind_add(node, &kind));
}

static ht_err spawn_and_watch(ht_actor *self, void *)
{
    const ht_remote_spec brief = {.kind = "child",
                                  .args = "brief",
                                  .args_len = 5,
                                  .timeout_ms = HT_INFINITE,
                                  .monitor = true};

    for (unsigned i = 0; i < ROUNDS; i++) {
        ht_received got;
        ht_ref child;

        CHECK_OK(ht_spawn_on_wait(node, &brief, &child));
        CHECK_OK(ht_receive_any(self, HT_INFINITE, &got));
        CHECK(got.event != NULL && ht_ref_equal(got.event->u.down.ref, child));
        assert_string_equal(got.event->u.down.why.text, "done");
    }
    spawners_done++;
    return HT_OK;
}

/* More actors wait than there are threads.  The limit is exact, so a child must
 * stop counting before its end is reported. */
static void spawn_from_all_threads(uint32_t scheduler)
{
    static const ht_behavior spawner = {.init = spawn_and_watch};
    const unsigned long count = 2ul * SCHEDS;

    offer((uint32_t)count, scheduler);
    for (unsigned i = 0; i < count; i++) {
        CHECK_OK(ht_spawn(
            node, &(ht_actor_spec){.behavior = &spawner, .waits = true}, NULL));
    }
    wait_for(&spawners_done, count);
    CHECK(ended == count * ROUNDS);
}

TEST(test_a_child_that_has_ended_makes_room_at_once)
{
    spawn_from_all_threads(0);
}

TEST(test_a_kind_may_have_a_scheduler)
{
    spawn_from_all_threads(2);
}

static void *add_and_remove(void *id)
{
    const ht_remote_spec far = {.kind = "child"};
    const ht_child_spec child = {.id = id, .remote = &far};

    for (unsigned i = 0; i < ROUNDS; i++) {
        CHECK_OK(ht_supervisor_add(node, supervisor, &child));
        while (i % 2 == 0 &&
               ht_ref_is_none(ht_supervisor_child(node, supervisor, id))) {
            sched_yield();
        }
        CHECK_OK(ht_supervisor_remove(node, supervisor, id));
    }
    return NULL;
}

TEST(test_a_child_that_is_removed_while_it_starts_ends)
{
    char ids[SENDERS][2] = {"a", "b", "c"};
    ht_ref last;

    offer(0, 0);
    CHECK_OK(ht_supervisor_start(node, &(ht_supervisor_spec){}, &supervisor));
    run_threads(add_and_remove, ids, sizeof(ids[0]));
    /* The kind has handled all earlier spawns when it answers this one. */
    CHECK_OK(ht_spawn_on_wait(node, &(ht_remote_spec){.kind = "child"}, &last));
    CHECK_OK(ht_stop(node, last, NULL));
    wait_for(&ended, started);
}

CHECK_MAIN(setup, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* Which scheduler runs whom: who is stolen, who stays. */
#include <time.h>
#include <unistd.h>

#include "tests/actor/threads.h"

/* ---- actors that keep to a scheduler ------------------------------------ */

struct settler {
    atomic_ulong handled;
    atomic_ulong elsewhere; /* turns on another scheduler than its own */
    unsigned sched;
};

static ht_err settler_handle(ht_actor *self, const ht_msg *, ht_call)
{
    /* Of those that keep to a scheduler one runs at a time, also while another
     * thread has that. */
    static atomic_uint running[SCHEDS];
    struct settler *s = ht_state(self);

    if (hti_thread.sched->index != s->sched) {
        atomic_fetch_add(&s->elsewhere, 1);
    }
    CHECK(atomic_fetch_add(&running[s->sched], 1) == 0);
    sched_yield();
    atomic_fetch_sub(&running[s->sched], 1);
    atomic_fetch_add(&s->handled, 1);
    return HT_OK;
}

static ht_err settler_spawns_elsewhere(ht_actor *self, void *arg)
{
    static const ht_behavior behavior = {.handle = settler_handle};
    ht_actor_spec spec = {.behavior = &behavior,
                          .arg = arg,
                          .scheduler = hti_thread.sched->index + 1};
    ht_ref ref;

    CHECK_OK(ht_spawn(ht_actor_node(self), &spec, &ref));
    CHECK_OK(ht_stop(ht_actor_node(self), ref, NULL));
    spec.scheduler = (hti_thread.sched->index + 1) % SCHEDS + 1;
    CHECK_ERR(ht_spawn(ht_actor_node(self), &spec, &ref), HT_EINVAL);
    return HT_OK;
}

/* However busy that one is, and however idle the others. */
TEST(test_settled_actors_keep_to_their_scheduler)
{
    enum { COUNT = 16, TIMES = 200 };
    static const ht_behavior behavior = {.handle = settler_handle};
    static const ht_behavior spawner = {.init = settler_spawns_elsewhere};
    struct settler settlers[COUNT] = {};
    ht_ref refs[COUNT], ref;

    assert_int_equal(ht_node_schedulers(node), SCHEDS);
    for (unsigned i = 0; i < COUNT; i++) {
        settlers[i].sched = i % 2; /* the third has nothing to do */
        CHECK_OK(ht_spawn(node,
                          &(ht_actor_spec){.behavior = &behavior,
                                           .arg = &settlers[i],
                                           .scheduler = settlers[i].sched + 1},
                          &refs[i]));
    }
    for (unsigned n = 0; n < TIMES; n++) {
        for (unsigned i = 0; i < COUNT; i++) {
            CHECK_OK(ht_cast(node, refs[i], "x", NULL, 0));
        }
    }
    for (unsigned i = 0; i < COUNT; i++) {
        wait_for(&settlers[i].handled, TIMES);
        assert_int_equal(atomic_load(&settlers[i].elsewhere), 0);
        CHECK_OK(ht_stop(node, refs[i], NULL));
    }
    CHECK_ERR(ht_spawn(node,
                       &(ht_actor_spec){.behavior = &behavior,
                                        .arg = &settlers[0],
                                        .scheduler = SCHEDS + 1},
                       &ref),
              HT_EINVAL);
    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &spawner, .arg = &settlers[0]},
        &ref));
    CHECK_OK(ht_stop(node, ref, NULL));
}

/* ---- stealing ----------------------------------------------------------- */

static atomic_ulong worked;

static ht_err work_handle(ht_actor *, const ht_msg *, ht_call)
{
    struct timespec begin, now;

    clock_gettime(CLOCK_MONOTONIC, &begin);
    do {
        clock_gettime(CLOCK_MONOTONIC, &now);
    } while ((now.tv_sec - begin.tv_sec) * 1000000000 + now.tv_nsec -
                 begin.tv_nsec <
             20000);
    atomic_fetch_add(&worked, 1);
    return HT_OK;
}

static const ht_behavior work_behavior = {.handle = work_handle};

#define WORKERS 50

/* Everything becomes runnable on the scheduler where this runs. */
static ht_err boss_handle(ht_actor *self, const ht_msg *, ht_call)
{
    const ht_ref *workers = ht_state(self);

    for (int i = 0; i < WORKERS; i++) {
        CHECK_OK(ht_cast(node, workers[i], "work", NULL, 0));
    }
    return HT_OK;
}

static const ht_behavior boss_behavior = {.handle = boss_handle};

TEST(test_idle_schedulers_steal)
{
    ht_ref workers[WORKERS], boss;
    struct hti_rt_stats stats = {};
    unsigned rounds = 0;

    atomic_store(&worked, 0);
    for (int i = 0; i < WORKERS; i++) {
        CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &work_behavior},
                          &workers[i]));
    }
    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &boss_behavior, .arg = workers},
        &boss));
    while (stats.steals == 0 && rounds < 2000) {
        rounds++;
        CHECK_OK(ht_cast(node, boss, "go", NULL, 0));
        wait_for(&worked, rounds * WORKERS);
        hti_rt_stats(node, &stats);
    }
    CHECK(stats.steals > 0);
}

/* ---- descriptors -------------------------------------------------------- */

static int pipe_fds[2];
static atomic_ulong bytes_read;
static atomic_uint watch_sched;

static ht_err pipe_ready(ht_actor *, int fd, int events, void *)
{
    char buf[64];
    ssize_t n = read(fd, buf, sizeof(buf));

    CHECK(events == HT_READ && n > 0);
    CHECK(hti_thread.sched->index == atomic_load(&watch_sched));
    atomic_fetch_add(&bytes_read, (unsigned long)n);
    return HT_OK;
}

static ht_err pipe_init(ht_actor *self, void *)
{
    atomic_store(&watch_sched, hti_thread.sched->index);
    return ht_watch(self, pipe_fds[0], HT_READ, pipe_ready, NULL);
}

static ht_err pipe_handle(ht_actor *, const ht_msg *, ht_call)
{
    CHECK(hti_thread.sched->index == atomic_load(&watch_sched));
    atomic_fetch_add(&worked, 1);
    return HT_OK;
}

static const ht_behavior pipe_behavior = {.init = pipe_init,
                                          .handle = pipe_handle};

TEST(test_an_actor_that_watches_a_descriptor_stays_on_its_loop)
{
    ht_ref watcher, hop_ref;
    struct hop hop = {.done = &worked};
    uint32_t left = 1;

    atomic_store(&worked, 0);
    atomic_store(&bytes_read, 0);
    CHECK(pipe(pipe_fds) == 0);
    CHECK_OK(
        ht_spawn(node, &(ht_actor_spec){.behavior = &pipe_behavior}, &watcher));
    hop.next = watcher;
    CHECK_OK(ht_spawn(node,
                      &(ht_actor_spec){.behavior = &hop_behavior, .arg = &hop},
                      &hop_ref));
    for (unsigned long i = 1; i <= 200; i++) {
        CHECK(write(pipe_fds[1], "x", 1) == 1);
        /* another actor, wherever it runs, sends to the watcher */
        CHECK_OK(ht_cast(node, hop_ref, "hop", &left, sizeof(left)));
        wait_for(&worked, i);
    }
    wait_for(&bytes_read, 200);
    CHECK_OK(ht_kill(node, watcher));
    while (ht_is_alive(node, watcher) || !hti_rt_is_idle(node)) {
        sched_yield();
    }
    close(pipe_fds[0]);
    close(pipe_fds[1]);
}

TEST(test_the_end_with_mailboxes_full)
{
    /* the runtime is torn down with a mailbox full */
    ht_ref ref;

    CHECK_OK(
        ht_spawn(node, &(ht_actor_spec){.behavior = &work_behavior}, &ref));
    for (int i = 0; i < 500; i++) {
        CHECK_OK(ht_cast(node, ref, "work", NULL, 0));
    }
}

CHECK_MAIN(setup, teardown)

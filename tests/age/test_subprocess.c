/* SPDX-License-Identifier: Apache-2.0 */
/* test_subprocess.c - the rows of age.h for subprocesses, which run in memory
 * beside their parent. */
#include "tests/age/age.h"
#include "tests/subprocess/scene.h"

#define COUNT  600 /* A node has 255 numbers for its processes. */
#define DAY_MS 86400000
/* Each of those numbers keeps a small table for good. */
#define FIRST_ROUND_BYTES_MAX (4 << 20)

static struct witness caller, callee;

static void make_and_end(void (*end)(void))
{
    (void)witness_at(&callee, SHOP, age_new_name());
    (void)call(&caller, ref_for(caller.node, &callee), "Echo", 1000);
    settle();
    SAW(&caller, "HT_OK(hi) ");
    end();
    run(10);
}

static int64_t run_round(unsigned count, void (*end)(void))
{
    for (unsigned i = 0; i < count; i++) {
        make_and_end(end);
    }
    for (int days = 0; days < 30; days++) {
        pipe_stand_still(scene.world, DAY_MS);
        run(100);
    }
    make_and_end(end);
    age_fill_link(node_at(PARENT), node_at(REMOTE));
    run(20000);
    return age_heap_bytes();
}

static void check(void (*end)(void))
{
    int64_t young, first, second;

    scene_start_with(1, &(struct pipe_opts){.silence_ms = 3 * DAY_MS});
    (void)witness_at(&caller, REMOTE, NULL);
    young = run_round(0, end);
    first = run_round(COUNT, end);
    second = run_round(COUNT, end);
    scene_stop();
    print_message("%d things add %lld bytes, and as many more add %lld\n",
                  COUNT, (long long)(first - young),
                  (long long)(second - first));
    CHECK(first - young < FIRST_ROUND_BYTES_MAX);
    CHECK(second - first < age_noise_bytes(COUNT));
}

static void stop_actor(void)
{
    CHECK_OK(ht_stop(callee.node, callee.ref, NULL));
}

TEST(test_exposed_actors)
{
    check(stop_actor);
}

static void crash_and_restart(void)
{
    const struct hti_child_process_end end = {
        .why = {HT_EXIT_FAILED, "SIGSEGV"}, .restarts = true};

    pipe_process_crash(scene.processes[SHOP], &end);
    scene.processes[SHOP] =
        pipe_process_start(scene.parent, scene.subprocesses[SHOP]);
    pipe_process_promote(scene.processes[SHOP]);
}

TEST(test_processes)
{
    check(crash_and_restart);
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_subprocess.c - the rows of age.h for subprocesses, which run in memory
 * beside their parent.  A minute stands for the month. */
#include "tests/age/age.h"
#include "tests/relay/scene.h"

#define COUNT 600 /* A node has 255 numbers for its processes. */

static struct witness caller, callee;

static void check(void (*end)(void))
{
    int64_t bytes[2];

    scene_start(1);
    (void)witness_at(&caller, REMOTE, NULL);
    for (int round = 0; round < 2; round++) {
        for (unsigned i = 0; i < COUNT; i++) {
            (void)witness_at(&callee, SHOP, age_new_name());
            (void)call(&caller, ref_for(caller.node, &callee), "Echo", 1000);
            settle();
            assert_int_equal(callee.count, 1);
            caller.log[0] = '\0';
            end();
            run(10);
        }
        age_fill_link(node_at(PARENT), node_at(REMOTE));
        run(60000);
        bytes[round] = age_heap_bytes();
    }
    scene_stop();
    print_message("%d more things add %lld bytes\n", COUNT,
                  (long long)(bytes[1] - bytes[0]));
    CHECK(bytes[1] - bytes[0] < age_noise_bytes(COUNT));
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
    const struct hti_relay_end end = {.why = {HT_EXIT_FAILED, "SIGSEGV"},
                                      .restarts = true};

    pipe_process_crash(scene.processes[SHOP], &end);
    scene.processes[SHOP] =
        pipe_process_start(scene.parent, scene.lineages[SHOP]);
    pipe_process_promote(scene.processes[SHOP]);
}

TEST(test_processes)
{
    check(crash_and_restart);
}

CHECK_MAIN(NULL, NULL)

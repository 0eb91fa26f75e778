/* SPDX-License-Identifier: Apache-2.0 */
/* frames.c - a game that polls its node once in each frame, and gives it 1.5 ms
 * of work for that.  It prints how many messages were handled.
 *
 *   frames COOKIE */
#include <hardtack.h>

#include <time.h>

#include "must.h"

#define BUSY_FRAMES 60
/* In these, the node can make up for frames that a busy machine has cut. */
#define QUIET_FRAMES 40
#define MOVES        15
#define MOVE_NS      100000

static int handled;

static long computed_ns(void)
{
    struct timespec time;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return time.tv_sec * 1000000000 + time.tv_nsec;
}

static ht_err move(ht_actor *, const ht_msg *, ht_call)
{
    long end_ns = computed_ns() + MOVE_NS;

    while (computed_ns() < end_ns) {
    }
    handled++;
    return HT_OK;
}

int main(int argc, char **argv)
{
    static const ht_behavior behavior = {.handle = move};
    const ht_config config = {.name = "game",
                              .cookie_file = argv[argc - 1],
                              .fast_kdf = true,
                              .single_threaded = true};
    ht_node *node;
    ht_ref world;

    MUST(!ht_node_start(&config, &node));
    MUST(!ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &world));
    for (int frame = 0; frame < BUSY_FRAMES + QUIET_FRAMES; frame++) {
        for (int i = 0; frame < BUSY_FRAMES && i < MOVES; i++) {
            MUST(!ht_cast(node, world, "Move", NULL, 0));
        }
        MUST(!ht_node_poll(node, 0));
        usleep(16000);
    }
    printf("%d handled\n", handled);
    ht_node_free(node);
    return 0;
}

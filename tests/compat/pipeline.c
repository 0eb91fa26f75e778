/* SPDX-License-Identifier: Apache-2.0 */
/* pipeline.c - a renderer has 60 jobs waiting, and passes a large tile of each
 * to a quick writer.  It prints how many tiles were accepted. */
#include "placement.h"

#define JOBS 60

static ht_ref writer;

static ht_err write_tile(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

static ht_err render(ht_actor *self, const ht_msg *, ht_call)
{
    static const char tile[65536];
    static int jobs, accepted;

    usleep(100);
    accepted +=
        !ht_cast(ht_actor_node(self), writer, "Tile", tile, sizeof tile);
    if (++jobs == JOBS) {
        end_with(accepted, "accepted");
    }
    return HT_OK;
}

int main(int argc, char **argv)
{
    static const ht_behavior writes = {.handle = write_tile};
    static const ht_behavior renders = {.handle = render};
    ht_node *node = start("studio", argv[1], argv[argc - 1]);
    ht_ref renderer = spawn(node, (ht_actor_spec){.behavior = &renders});

    writer = spawn(node, (ht_actor_spec){.behavior = &writes});
    for (int i = 0; i < JOBS; i++) {
        MUST(!ht_cast(node, renderer, "Job", NULL, 0));
    }
    place(node, argv[1], 1);
    pause();
}

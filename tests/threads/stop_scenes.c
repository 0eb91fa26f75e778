/* SPDX-License-Identifier: Apache-2.0 */
/* stop_scenes.c - has the scenes in which a node drains. */
#include "tests/threads/scene.h"

#define STAGES 4

static ht_ref stages[STAGES];

static ht_err pass_on(ht_actor *self, const ht_msg *msg, ht_call call)
{
    unsigned hops_left = number_of(msg) - 1;

    work();
    return cast_number(hops_left > 0 ? stages[shuffle_random(STAGES)] : target,
                       hops_left);
}

/* ht_node_drain() returns only when a job has passed all of its stages. */
SCENE(pipeline_drains,
      .nodes = ONE_OR_TWO_NODES,
      .patience_ms = 300,
      .frees_near = true)
{
    static const ht_behavior stage = {.handle = pass_on};

    spawn_target((ht_actor_spec){.behavior = &echo});
    for (unsigned i = 0; i < STAGES; i++) {
        stages[i] = spawn(near, (ht_actor_spec){.behavior = &stage});
    }
    OK(cast_number(stages[0], between(1, 40)));
    work();
    OK(ht_node_drain(near, 60000));
    if (far != near) {
        ht_node_free(near);
        near = far;
        usleep(2000000);
    }
    MUST(echoed == 1);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* stop_scenes.c - has the scenes in which a node drains. */
#include "actor/runtime.h"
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

/* ---- work that moves among many actors ---------------------------------- */

/* So many idle actors lie between two stages, which makes a search long. */
#define BYSTANDERS 12

static ht_ref spawn_among_bystanders(const ht_behavior *stage)
{
    for (unsigned i = 0; i < BYSTANDERS; i++) {
        OK(ht_spawn(near, &(ht_actor_spec){.behavior = &echo}, NULL));
    }
    return spawn(near, (ht_actor_spec){.behavior = stage});
}

static void hop(ht_actor *self, void *hops_left)
{
    unsigned left = (unsigned)(uintptr_t)hops_left;

    work();
    OK(cast_number(left > 0 ? stages[shuffle_random(STAGES)] : target, left));
}

static void block(void *arg)
{
    work();
}

static ht_err hop_or_block(ht_actor *self, const ht_msg *msg, ht_call call)
{
    void *hops_left = (void *)(uintptr_t)(number_of(msg) - 1);

    if (one_in(8)) {
        return ht_block(self, block, hop, NULL, hops_left);
    }
    hop(self, hops_left);
    return HT_OK;
}

static ht_err start_ticks(ht_actor *self, void *arg)
{
    return ht_timer_start(self, 1, 1, NULL, NULL);
}

/* Timers wake the stages too, and the job may pass through the blocking pool.
 */
SCENE(job_moves_among_ticks,
      .nodes = ONE_NODE,
      .patience_ms = 300,
      .stays_busy = true)
{
    static const ht_behavior calm = {.handle = hop_or_block};
    static const ht_behavior ticking = {.init = start_ticks,
                                        .handle = hop_or_block};

    spawn_target((ht_actor_spec){.behavior = &echo});
    for (unsigned i = 0; i < STAGES; i++) {
        stages[i] = spawn_among_bystanders(one_in(4) ? &ticking : &calm);
    }
    OK(cast_number(stages[0], between(20, 100)));
    work();
    OK(ht_node_drain(near, 60000));
    MUST(echoed == 1);
}

/* A drain searches several times, which would hide most misses.  So this scene
 * demands the right result of each single search. */
SCENE(search_sees_moving_work, .nodes = ONE_NODE, .patience_ms = 300)
{
    static const ht_behavior stage = {.handle = pass_on};

    spawn_target((ht_actor_spec){.behavior = &echo});
    for (unsigned i = 0; i < STAGES; i++) {
        stages[i] = spawn_among_bystanders(&stage);
    }
    for (unsigned job = 1; job <= 4; job++) {
        OK(cast_number(stages[0], between(5, 40)));
        while (!hti_rt_is_idle(near)) {
            usleep(between(1, 20));
        }
        MUST(echoed == job);
    }
}

/* The casts are still in the sender's outbox, or set aside for the mailbox. */
SCENE(receiver_drains, .nodes = TWO_NODES, .patience_ms = 300)
{
    unsigned accepted = 0;

    spawn_target((ht_actor_spec){.behavior = &echo, .mailbox_messages_max = 4});
    for (unsigned i = between(1, 30); i > 0; i--) {
        accepted += ONE_OF(cast_number(target, i), HT_OK, HT_EBUSY) == HT_OK;
    }
    work();
    OK(ht_node_drain(far, 60000));
    MUST(echoed == accepted);
}

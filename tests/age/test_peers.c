/* SPDX-License-Identifier: Apache-2.0 */
/* test_peers.c - the row of age.h for peers, which takes longer than the rest.
 */
#include "sim/sim.h"
#include "tests/age/age.h"

static ht_err answer(ht_actor *self, const ht_msg *, ht_call call)
{
    return ht_reply_ok(self, call, "", 0);
}

static const ht_behavior echo = {.handle = answer};

/* The link of a peer that has died waits for so long to be resumed. */
static ht_err give_up_soon(ht_config_file *file, unsigned, void *)
{
    return ht_config_set(file, "limits", "silence", "5s");
}

/* A node knows 4,096 peers by name, and 256 more of some kinds. */
ROW(test_peers,
    .count = 4400,
    .cluster = {.apart = true, .configure = give_up_soon})
{
    struct sim_node *peer = sim_node_of(ht_sim_node(sim, 1));
    ht_reply reply = {};
    ht_ref ref;

    ht_sim_kill(sim, 1);
    snprintf(peer->name, sizeof(peer->name), "%s@sim", name);
    CHECK_OK(ht_sim_start(sim, 1));
    CHECK_OK(ht_spawn(peer->node,
                      &(ht_actor_spec){.name = name, .behavior = &echo}, &ref));
    CHECK_OK(ht_group_join(peer->node, NULL, name, ref));
    CHECK_OK(ht_connect_wait(peer->node, "sim:1", NULL));
    ht_sim_run(sim, 100);
    CHECK_OK(ht_ask_wait(ht_sim_node(sim, 0),
                         &(ht_dest){.node = peer->name, .name = name}, "Echo",
                         "", 0, &reply));
    ht_reply_fini(&reply);
}

CHECK_MAIN(NULL, NULL)

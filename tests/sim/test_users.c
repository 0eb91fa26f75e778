/* SPDX-License-Identifier: Apache-2.0 */
/* test_users.c - the user of a gateway's client on its way to a handler.
 * tests/python/test_context.py has a real gateway. */
#include "tests/lib/check.h"

#include <hardtack.h>
#include <hardtack/layer.h>
#include <hardtack/test.h>
#include <stdio.h>
#include <string.h>

#include "base/text/user_mark.h"
#include "sim/cluster.h"

static char seen[256];

static ht_err note(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *user = ht_current_user(self);
    size_t len = strlen(seen);

    /* A worker pool would take metadata for the message's key. */
    CHECK(ht_msg_metadata(msg).data == NULL);
    (void)snprintf(seen + len, sizeof(seen) - len, "%s=%s ",
                   ht_msg_variant(msg), user != NULL ? user : "-");
    if (strcmp(ht_msg_variant(msg), "cast") == 0) {
        CHECK_OK(ht_cast(ht_actor_node(self), ht_self(self), "own", NULL, 0));
    }
    return call.id != 0 ? ht_reply_ok(self, call, NULL, 0) : HT_OK;
}

static void send_from(ht_sim *sim, ht_node *node, const char *expected)
{
    ht_ref to = ht_find(node, "porter");
    ht_stream stream;

    seen[0] = '\0';
    CHECK_OK(ht_send_for_user("ann"));
    CHECK_OK(ht_cast(node, to, "cast", NULL, 0));
    CHECK_OK(ht_send_for_user(NULL));
    ht_sim_run(sim, 1000);
    CHECK_OK(ht_send_for_user("bob"));
    CHECK(ht_group_cast(node, NULL, "porters", "group", NULL, 0) == 1);
    CHECK_OK(ht_stream_open(node, &(ht_dest){.ref = to}, "stream", NULL, 0,
                            &stream));
    CHECK_OK(ht_send_for_user(NULL));
    CHECK_OK(ht_cast(node, to, "nobody", NULL, 0));
    ht_sim_run(sim, 1000);
    ht_stream_close(node, stream);
    CHECK(strcmp(seen, expected) == 0);
}

static void start_porter(ht_sim *sim)
{
    static const ht_behavior behavior = {.handle = note};
    ht_node *node = ht_sim_node(sim, 0);
    ht_ref porter;

    CHECK_OK(ht_spawn(node,
                      &(ht_actor_spec){.name = "porter", .behavior = &behavior},
                      &porter));
    CHECK_OK(ht_group_join(node, NULL, "porters", porter));
    ht_sim_run(sim, 1000);
}

static void send_near_and_far(ht_sim *sim, void *arg)
{
    (void)arg;
    start_porter(sim);
    for (unsigned i = 0; i < 2; i++) {
        send_from(sim, ht_sim_node(sim, i),
                  "cast=ann own=- group=bob stream=bob nobody=- ");
    }
}

static void send_to_older(ht_sim *sim, void *arg)
{
    (void)arg;
    ht_sim_kill(sim, 0);
    sim->sim.nodes[0].is_older = true;
    CHECK_OK(ht_sim_start(sim, 0));
    ht_sim_run(sim, 30000);
    start_porter(sim);
    send_from(sim, ht_sim_node(sim, 1),
              "cast=- own=- group=- stream=- nobody=- ");
}

TEST(test_an_older_node_gets_no_metadata)
{
    ht_sim_test(&(ht_sim_config){.nodes = 2}, 3, send_to_older);
}

TEST(test_only_the_messages_for_a_user_have_it)
{
    ht_sim_test(&(ht_sim_config){.nodes = 2}, 3, send_near_and_far);
}

TEST(test_metadata_cannot_pass_for_a_user)
{
    static const char forged[] = HTI_USER_MARK "\0ann";
    ht_msg *msg;

    CHECK_OK(ht_msg_new("m", NULL, 0, &msg));
    CHECK_ERR(ht_msg_set_metadata(msg, forged, sizeof(forged)), HT_EINVAL);
    ht_msg_free(msg);
}

CHECK_MAIN(NULL, NULL)

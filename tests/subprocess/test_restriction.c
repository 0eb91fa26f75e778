/* SPDX-License-Identifier: Apache-2.0 */
/* test_restriction.c - a cast keeps its sender's restriction between processes
 * and nodes.  tests/system/rights_scenarios.py checks the same for calls. */
#include <hardtack/layer.h>

#include "tests/subprocess/scene.h"

static unsigned arrived;

static ht_err note(ht_actor *, const ht_msg *msg, ht_call)
{
    arrived = ht_msg_restriction(msg);
    return HT_OK;
}

/* Returns the restriction with which a cast to the group arrives. */
static unsigned cast_with(unsigned restriction, enum place from)
{
    arrived = 0;
    ht_send_restricted(restriction);
    CHECK_OK(ht_cast_to(node_at(from), &(ht_dest){.group = "receivers"}, "Note",
                        NULL, 0));
    ht_send_restricted(0);
    run(100);
    return arrived;
}

TEST(test_a_cast_keeps_each_restriction_between_any_two_places)
{
    static const ht_behavior behavior = {.handle = note};

    for (enum place to = PARENT; to < PLACES; to++) {
        ht_ref ref;

        scene_start_with(1, &(struct pipe_opts){});
        CHECK_OK(ht_spawn(node_at(to), &(ht_actor_spec){.behavior = &behavior},
                          &ref));
        CHECK_OK(ht_group_join(node_at(to), NULL, "receivers", ref));
        run(1000);
        for (enum place from = PARENT; from < PLACES; from++) {
            for (unsigned bit = 1; bit <= HT_RESTRICT_NAMES; bit *= 2) {
                assert_int_equal(cast_with(bit, from) & bit, bit);
            }
        }
        scene_stop();
    }
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_singleton_notice.c - a singleton with a typed service has no method for
 * the cast HtGlobalHeld, and that is no mistake of the program. */
#include <hardtack/kv.h>

#include "hardtack/kv.pb-c.h"
#include "sim/cluster.h"
#include "tests/lib/check.h"

static unsigned warnings;

static void note_line(struct sim_node *, const char *id, const char *)
{
    warnings += strcmp(id, "HT-INVALID") == 0;
}

static ht_err serve_nothing(ht_actor *, const ht_msg *, ht_call)
{
    return HT_ENOVARIANT;
}

static void start_and_cast(ht_sim *sim, void *)
{
    static const ProtobufCService service = {
        .descriptor = &hardtack__kv__store__descriptor};
    static const ht_behavior typed = {.handle = serve_nothing,
                                      .service = &service};
    static struct sim_program program;
    ht_node *node = ht_sim_node(sim, 0);
    ht_ref holder;

    program = *sim->sim.program;
    program.log = note_line;
    sim->sim.program = &program;
    CHECK_OK(ht_singleton_start(
        node, &(ht_actor_spec){.name = "only", .behavior = &typed}));
    ht_sim_run(sim, 3000);
    CHECK_OK(ht_whereis_global(node, "only", &holder, NULL));
    assert_int_equal(warnings, 0);
    CHECK_OK(ht_cast(node, holder, "Misspelt", NULL, 0));
    ht_sim_run(sim, 100);
    assert_int_equal(warnings, 1);
}

TEST(test_only_a_cast_of_the_program_is_called_invalid)
{
    ht_sim_test(&(ht_sim_config){.nodes = 1, .members = 1}, 1, start_and_cast);
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_delays.c - the longest delay and period of a post, on a simulated node
 * whose entities are alone. */
#include "tests/lib/check.h"

#include <hardtack.h>
#include <hardtack/entity.h>
#include <hardtack/test.h>
#include <string.h>

#define THIRTY_YEARS_MS (30 * UINT64_C(31557600000))

static unsigned rings;

static ht_err post(uint64_t after_ms, uint64_t every_ms)
{
    return ht_entity_post(&(ht_entity_message){
        .method = "Ring", .after_ms = after_ms, .every_ms = every_ms});
}

static ht_err on_message(ht_actor *self, const ht_msg *msg, ht_call call)
{
    if (strcmp(ht_msg_variant(msg), "Plan") == 0) {
        CHECK_ERR(post(THIRTY_YEARS_MS + 1, 0), HT_EINVAL);
        CHECK_ERR(post(0, THIRTY_YEARS_MS + 1), HT_EINVAL);
        CHECK_OK(post(THIRTY_YEARS_MS, 0));
    } else {
        rings++;
    }
    return ht_reply_ok(self, call, NULL, 0);
}

static void ring_after_30_years(ht_sim *sim, void *)
{
    static const ht_behavior behavior = {.handle = on_message};
    ht_node *node = ht_sim_node(sim, 0);

    rings = 0;
    CHECK_OK(ht_entity_start(node, &(ht_entity_config){.alone = true}));
    CHECK_OK(ht_entity_host(
        node,
        &(ht_entity_type){.actor = {.name = "bell", .behavior = &behavior}}));
    CHECK_OK(ht_cast_name(node, NULL, "bell/a", "Plan", NULL, 0));
    CHECK_OK(ht_entity_advance(node, THIRTY_YEARS_MS - 60000, 0));
    CHECK(rings == 0);
    CHECK_OK(ht_entity_advance(node, 120000, 0));
    CHECK(rings == 1);
}

TEST(test_a_post_is_delayed_by_at_most_30_years)
{
    ht_sim_test(&(ht_sim_config){.nodes = 1}, 1, ring_after_30_years);
}

CHECK_MAIN(NULL, NULL)

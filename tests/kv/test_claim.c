/* SPDX-License-Identifier: Apache-2.0 */
/* test_claim.c - which of two members with different databases yields. */
#include "addons/store/kv/table/claim.h"
#include "tests/lib/check.h"

#define VARIANTS (2 * 2 * 2 * 3 * 3 * 2)

static unsigned take(unsigned *variant, unsigned choices)
{
    unsigned choice = *variant % choices;

    *variant /= choices;
    return choice;
}

/* Returns the claim as the other member reads it. */
static struct hts_table_claim
claim_of(unsigned variant, uint64_t applied_id, char other)
{
    struct hts_table_claim claim = {.id = 1 + take(&variant, 2),
                                    .applied_id = applied_id};
    ht_args packed = HT_ARGS_INIT;

    claim.created_ms = claim.id;
    claim.since = 1 + take(&variant, 2);
    claim.applied = 1 + take(&variant, 2);
    claim.running_ms = 100 + 100 * take(&variant, 3);
    claim.serving_ms = claim.running_ms - 100;
    claim.yielded_to = take(&variant, 3);
    if (claim.yielded_to != 0 && take(&variant, 2) == 1) {
        claim.rival[0] = other;
    }
    hts_table_claim_put(&claim, &packed);
    claim = hts_table_claim_read((ht_bytes){packed.data, packed.len});
    ht_args_fini(&packed);
    CHECK(claim.is_full);
    return claim;
}

TEST(test_exactly_one_of_two_members_yields)
{
    for (unsigned i = 0; i < VARIANTS * VARIANTS; i++) {
        const struct hts_table_claim a = claim_of(i / VARIANTS, 1, 'b');
        const struct hts_table_claim b = claim_of(i % VARIANTS, 2, 'a');

        CHECK(hts_table_claim_yields(&a, "a", &b) !=
              hts_table_claim_yields(&b, "b", &a));
    }
}

TEST(test_the_order_of_the_rules)
{
    const struct hts_table_claim serving = {.id = 2,
                                            .created_ms = 2,
                                            .since = 1,
                                            .running_ms = 900,
                                            .serving_ms = 800};
    struct hts_table_claim older = {
        .id = 1, .created_ms = 1, .running_ms = 700};
    const struct hts_table_claim restored = {
        .id = 2, .created_ms = 2, .since = 2, .yielded_to = 2};

    CHECK(!hts_table_claim_yields(&serving, "a", &older));
    older.running_ms = 850;
    CHECK(hts_table_claim_yields(&serving, "a", &older));
    older.yielded_to = 3;
    CHECK(!hts_table_claim_yields(&serving, "a", &older));
    CHECK(hts_table_claim_yields(&serving, "a", &restored));
}

TEST(test_a_member_that_waits_for_a_third_member_holds_up_nobody)
{
    const struct hts_table_claim newer = {
        .id = 2, .created_ms = 2, .yielded_to = 1, .rival = "b"};
    struct hts_table_claim older = {
        .id = 1, .created_ms = 1, .yielded_to = 2, .rival = "a"};

    CHECK(hts_table_claim_yields(&newer, "a", &older));
    older.rival[0] = 'c';
    CHECK(!hts_table_claim_yields(&newer, "a", &older));
}

/* Both have yielded to the store 3 on the node "c", which has gone.  Either of
 * them may be the first to notice. */
TEST(test_a_third_store_does_not_change_the_order_of_two_stores)
{
    for (unsigned i = 0; i < 4; i++) {
        struct hts_table_claim right = {
            .id = 2, .created_ms = 2, .yielded_to = 3};
        struct hts_table_claim stray = {
            .id = 1, .created_ms = 1, .yielded_to = 2};

        right.rival[0] = (i & 1) != 0 ? 'c' : '\0';
        stray.rival[0] = (i & 2) != 0 ? 'c' : '\0';
        CHECK(hts_table_claim_yields(&stray, "b", &right));
        CHECK(!hts_table_claim_yields(&right, "a", &stray));
    }
}

CHECK_MAIN(NULL, NULL)

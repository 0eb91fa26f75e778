/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/check.h"

#include "cluster/link/election.h"

/* Connections between a@h and b@h, as both nodes see them. */
struct conn {
    char by;     /* who initiated it */
    uint64_t id; /* connection id */
};

/* Whether the one at index survives alone, on both nodes. */
static void
check_survivor(const struct conn *conns, size_t count, size_t survivor)
{
    struct hti_candidate a[8], b[8];

    for (size_t i = 0; i < count; i++) {
        /* The order in which they were made differs between the nodes, except
         * where it decides. */
        a[i] =
            (struct hti_candidate){conns[i].by == 'a', conns[i].id, 9 - i, 0};
        b[i] =
            (struct hti_candidate){conns[i].by == 'b', conns[i].id, 1 + i, 0};
    }
    hti_elect("a@h", "b@h", a, count);
    hti_elect("b@h", "a@h", b, count);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(a[i].survives, i == survivor);
        assert_int_equal(b[i].survives, i == survivor);
    }
}

TEST(test_a_single_connection_survives)
{
    const struct conn conns[] = {{'a', 19}};

    check_survivor(conns, 1, 0);
}

TEST(test_greater_name_initiates)
{
    const struct conn conns[] = {{'a', 19}, {'b', 7}};
    const struct conn swapped[] = {{'a', 7}, {'b', 19}};

    check_survivor(conns, 2, 1);
    check_survivor(swapped, 2, 1);
}

TEST(test_smaller_id_wins_in_one_direction)
{
    const struct conn conns[] = {{'a', 31}, {'a', 11}};

    check_survivor(conns, 2, 1);
}

TEST(test_any_id_beats_none)
{
    const struct conn conns[] = {{'a', 0}, {'a', 23}};

    check_survivor(conns, 2, 1);
}

TEST(test_direction_before_id)
{
    const struct conn conns[] = {{'a', 1}, {'b', 0}, {'b', 9}, {'a', 2}};

    check_survivor(conns, 4, 2);
}

/* b accepted both: it keeps the older; a waits for b to close the other. */
TEST(test_acceptor_breaks_ties)
{
    struct hti_candidate b[] = {{false, 0, 5, 0}, {false, 0, 3, 0}};
    struct hti_candidate a[] = {{true, 0, 1, 0}, {true, 0, 2, 0}};

    hti_elect("b@h", "a@h", b, 2);
    CHECK(!b[0].survives && b[1].survives);
    hti_elect("a@h", "b@h", a, 2);
    CHECK(a[0].survives && a[1].survives);
}

TEST(test_shorter_prefix_is_smaller)
{
    struct hti_candidate c[] = {{true, 5, 1, 0}, {false, 4, 2, 0}};

    hti_elect("node@h", "node@host", c, 2);
    CHECK(!c[0].survives && c[1].survives);
    hti_elect("\xc3\xa9@h", "z@h", c, 2);
    CHECK(c[0].survives && !c[1].survives);
}

TEST(test_equal_names_are_not_filtered)
{
    struct hti_candidate c[] = {{true, 5, 1, 0}, {false, 4, 2, 0}};

    hti_elect("a@h", "a@h", c, 2);
    CHECK(!c[0].survives && c[1].survives);
}

static enum hti_election
newcomer(const char *self, bool old_ours, uint64_t old_id, uint64_t new_id)
{
    struct hti_candidate c[] = {{old_ours, old_id, 1, 0},
                                {false, new_id, 2, 0}};

    return hti_elect_newcomer(self, strcmp(self, "a@h") ? "a@h" : "b@h", c, 2,
                              1);
}

TEST(test_verdict_on_a_newcomer)
{
    struct hti_candidate alone[] = {{false, 7, 1, 0}};

    assert_int_equal(hti_elect_newcomer("a@h", "b@h", alone, 1, 0),
                     HTI_ELECTION_ALONE);
    assert_int_equal(newcomer("a@h", true, 1, 2), HTI_ELECTION_DISPLACES);
    assert_int_equal(newcomer("b@h", true, 1, 2), HTI_ELECTION_LOSES);
    assert_int_equal(newcomer("b@h", false, 3, 2), HTI_ELECTION_DISPLACES);
    assert_int_equal(newcomer("b@h", false, 2, 3), HTI_ELECTION_LOSES);
    /* Legacy duplicates are let on, and decided when authenticated. */
    assert_int_equal(newcomer("b@h", false, 0, 0), HTI_ELECTION_ALONE);
}

CHECK_MAIN(NULL, NULL)

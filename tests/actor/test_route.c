/* SPDX-License-Identifier: Apache-2.0 */
/* Routes in large groups whose members come and go. */
#include <math.h>

#include "actor/keys.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"

enum { PIDS = 100, KEYS = 100, PEERS = 3 };

static const struct hti_announcer peers[PEERS] = {
    {1, "a@h", .in_zone = true, .memberships_max = 1000},
    {2, "b@h", .memberships_max = 1000},
    {3, "c@h", .limited = true, .in_zone = true, .memberships_max = 1000},
};
static struct host host;

static void set(const char *group, unsigned peer, uint64_t pid, bool in)
{
    CHECK_OK(
        hti_rt_group_remote(host.node, &peers[peer], in, NULL, group, &pid, 1));
}

static ht_ref choose(const char *group, ht_route route)
{
    ht_ref ref = {0};

    (void)!ht_group_route(host.node, NULL, group, &route, &ref);
    return ref;
}

static ht_ref owner(const char *group, unsigned key)
{
    return choose(
        group, (ht_route){.by = HT_BY_KEY, .key = &key, .key_len = sizeof key});
}

static unsigned dice(unsigned count)
{
    return (unsigned)((ht_random(host.node) >> 16) % count);
}

/* A node that learns the members of "g" only now chooses as this one. */
static void check_newcomer(void)
{
    ht_ref refs[PIDS];
    size_t count = ht_group_members(host.node, NULL, "g", refs, PIDS);

    for (size_t i = count; i-- > 0;) {
        set("new", 0, refs[i].pid, true);
    }
    for (unsigned key = 0; key < KEYS; key++) {
        CHECK(owner("new", key).pid == owner("g", key).pid);
    }
    for (size_t i = 0; i < count; i++) {
        set("new", 0, refs[i].pid, false);
    }
}

static void test_only_the_keys_of_the_member_move(void **state)
{
    static const ht_behavior behavior = {0};
    ht_node *node = host_new(&host);
    ht_ref refs[PIDS], before[KEYS] = {0};

    (void)state;
    for (unsigned i = 0; i < PIDS; i++) {
        CHECK_OK(
            ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &refs[i]));
    }
    for (unsigned step = 0; step < 600; step++) {
        bool in = dice(600) > 2 * step;
        ht_ref ref = refs[dice(PIDS)];

        (void)!(in ? ht_group_join : ht_group_leave)(node, NULL, "g", ref);
        for (unsigned key = 0; key < KEYS; key++) {
            ht_ref now = owner("g", key);

            CHECK(now.pid == before[key].pid ||
                  ref.pid == (in ? now : before[key]).pid);
            CHECK(in || now.pid != ref.pid);
            before[key] = now;
        }
        if (step % 20 == 0) {
            check_newcomer();
        }
    }
    host_free(&host);
}

/* Chance alone makes a deviation of 4.5 %. */
static void test_members_get_even_shares_on_uneven_nodes(void **state)
{
    enum { EACH = 500 };
    unsigned share[PIDS + 1] = {0};
    double squares = 0;

    (void)state;
    host_new(&host);
    for (unsigned pid = 1; pid <= PIDS; pid++) {
        set("g", pid > 10, pid, true);
    }
    for (unsigned key = 0; key < EACH * PIDS; key++) {
        share[owner("g", key).pid]++;
    }
    for (unsigned pid = 1; pid <= PIDS; pid++) {
        assert_in_range(share[pid], EACH * 3 / 4, EACH * 6 / 5);
        squares += pow((double)share[pid] / EACH - 1, 2);
    }
    CHECK(sqrt(squares / PIDS) < 0.08);
    /* Nodes of all versions and processors must get these. */
    CHECK(hti_keys_distance(1, "a@h", 3) == UINT64_C(19397742559318286));
    CHECK(owner("g", 0).pid == 48);
    host_free(&host);
}

/* turns: how many each peer has, if the zone does not matter. */
static void check_turns(const unsigned turns[PEERS], ht_route_near near)
{
    unsigned left[PEERS] = {turns[0], turns[1], turns[2]};

    if (near == HT_NEAR_ZONE && turns[0] + turns[2] > 0) {
        left[1] = 0;
    }
    while (left[0] + left[1] + left[2] > 0) {
        CHECK(left[choose("g", (ht_route){.near = near}).node - 1]-- > 0);
    }
}

static void test_turns_follow_zones_and_broken_links(void **state)
{
    unsigned members[PEERS] = {0}, count[PEERS] = {0}, turns[PEERS] = {0};

    (void)state;
    host_new(&host);
    for (unsigned step = 0; step < 3000; step++) {
        unsigned p = dice(PEERS), bit = 1u << dice(3);
        bool well = dice(2) == 0;

        members[p] ^= bit;
        set("g", p, bit, (members[p] & bit) != 0);
        hti_rt_node_reach(host.node, peers[p].node,
                          well ? HTI_REACH_WELL : HTI_REACH_BROKEN);
        count[p] = (unsigned)__builtin_popcount(members[p]);
        turns[p] = !well ? 0 : peers[p].limited ? count[p] > 0 : count[p];
        check_turns(turns[0] + turns[1] + turns[2] > 0 ? turns : count,
                    (ht_route_near)dice(3));
    }
    host_free(&host);
}

CHECK_MAIN(cmocka_unit_test(test_only_the_keys_of_the_member_move),
           cmocka_unit_test(test_members_get_even_shares_on_uneven_nodes),
           cmocka_unit_test(test_turns_follow_zones_and_broken_links))

/* SPDX-License-Identifier: Apache-2.0 */
/* Routes in large groups whose members come and go. */
#include <math.h>

#include "actor/runtime.h"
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
    ht_ref ref = {};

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

TEST(test_only_the_keys_of_the_member_move)
{
    static const ht_behavior behavior = {};
    ht_node *node = host_new(&host);
    ht_ref refs[PIDS], before[KEYS] = {};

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
TEST(test_members_get_even_shares_on_uneven_nodes)
{
    enum { EACH = 500 };
    unsigned share[PIDS + 1] = {};
    double squares = 0;
    uint64_t sum = 0;

    host_new(&host);
    for (unsigned pid = 1; pid <= PIDS; pid++) {
        set("g", pid > 10, pid, true);
    }
    for (unsigned key = 0; key < EACH * PIDS; key++) {
        share[owner("g", key).pid]++;
    }
    for (unsigned pid = 1; pid <= PIDS; pid++) {
        assert_in_range(share[pid], EACH * 7 / 10, EACH * 6 / 5);
        squares += pow((double)share[pid] / (int)EACH - 1, 2);
    }
    CHECK(sqrt(squares / (int)PIDS) < 0.08);
    /* Nodes of all versions and processors must get these. */
    for (unsigned key = 0; key < KEYS; key++) {
        sum = sum * 31 + owner("g", key).pid;
    }
    CHECK(sum == UINT64_C(0x9801172130ecdd29));
    host_free(&host);
}

enum { NODES = 40, EACH_MAX = 4 };

static struct far_node {
    char name[8];
    unsigned members; /* a bit for each pid */
    bool away;
} far[NODES];

/* Every fourth node is in the zone, and every fifth is limited. */
static void tell(const char *group, unsigned n, uint64_t pid, bool in)
{
    const struct hti_announcer by = {n + 1, far[n].name, .limited = n % 5 == 0,
                                     .in_zone = n % 4 == 0,
                                     .memberships_max = 1000};

    snprintf(far[n].name, sizeof far[n].name, "%u@h", n);
    CHECK_OK(hti_rt_group_remote(host.node, &by, in, NULL, group, &pid, 1));
    hti_rt_node_reach(host.node, n + 1,
                      far[n].away ? HTI_REACH_AWAY : HTI_REACH_WELL);
}

static void copy_members(const char *group, bool in)
{
    for (unsigned i = 0; i < NODES * EACH_MAX; i++) {
        if ((far[i % NODES].members >> i / NODES & 1) != 0) {
            tell(group, i % NODES, 1 + i / NODES, in);
        }
    }
}

/* The higher, the more a key prefers the node. */
static unsigned standing(uint64_t n, ht_route_near near)
{
    return far[n].members == 0 ? 0
           : far[n].away       ? 1
                               : 2u + (near == HT_NEAR_ZONE && n % 4 == 0);
}

static void check_nodes(ht_route_near near)
{
    unsigned best = 0, key;
    const ht_route route = {
        .by = HT_BY_KEY, .near = near, .key = &key, .key_len = sizeof key};

    for (unsigned n = 0; n < NODES; n++) {
        best = standing(n, near) > best ? standing(n, near) : best;
    }
    copy_members("new", true);
    for (key = 0; best > 0 && key < 20; key++) {
        CHECK(standing(choose("g", route).node - 1, near) == best);
        CHECK(ht_ref_equal(choose("g", route), choose("new", route)));
    }
    copy_members("new", false);
}

TEST(test_the_index_of_nodes_follows_every_change)
{
    host_new(&host);
    for (unsigned step = 0; step < 1500; step++) {
        unsigned n = dice(NODES), pid = dice(EACH_MAX);
        bool in = dice(700) > step % 700;

        far[n].away = dice(500) < step % 500 * 2;
        far[n].members = (far[n].members & ~(1u << pid)) | (unsigned)in << pid;
        tell("g", n, 1 + pid, in);
        check_nodes((ht_route_near)dice(3));
    }
    host_free(&host);
}

TEST(test_many_nodes_get_even_shares)
{
    enum { EACH = 2000 };
    unsigned share[NODES + 1] = {};

    host_new(&host);
    memset(far, 0, sizeof far);
    for (unsigned n = 0; n < NODES; n++) {
        tell("g", n, 1, true);
    }
    for (unsigned key = 0; key < EACH * NODES; key++) {
        share[owner("g", key).node]++;
    }
    for (unsigned n = 1; n <= NODES; n++) {
        assert_in_range(share[n], EACH * 3 / 4, EACH * 6 / 5);
    }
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

TEST(test_turns_follow_zones_and_broken_links)
{
    unsigned members[PEERS] = {}, count[PEERS] = {}, turns[PEERS] = {};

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

TEST(test_a_burst_of_turns_visits_the_nodes_evenly)
{
    enum { BUSY_NODES = 4, BURST = 40 };

    host_new(&host);
    for (unsigned pid = 1; pid <= 120; pid++) {
        for (unsigned n = 1; n <= BUSY_NODES; n++) {
            far[n].away = false;
            tell("g", n, pid, true);
        }
        for (unsigned burst = 0; burst < 5; burst++) {
            unsigned jobs[BUSY_NODES] = {};

            for (unsigned i = 0; i < BURST; i++) {
                jobs[choose("g", (ht_route){}).node - 2]++;
            }
            for (unsigned n = 0; n < BUSY_NODES; n++) {
                assert_in_range(jobs[n], 4, 16);
            }
        }
    }
    host_free(&host);
}

CHECK_MAIN(NULL, NULL)

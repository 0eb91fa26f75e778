/* SPDX-License-Identifier: Apache-2.0 */
/* test_snapshot.c - changes names and groups, and cuts connections, while
 * simulated nodes send each other their snapshots. */
#include "tests/lib/check.h"

#include <string.h>

#include "cluster/state/state.h"
#include "sim/cluster.h"

#define NODES 3
#define USERS 1200 /* of each node */
#define ROOMS 16

static struct user {
    ht_ref ref;
    bool is_named, is_in[ROOMS];
    bool is_settled; /* It has greeted a node, and no longer changes. */
} users[NODES][USERS];

struct who {
    unsigned node, user;
};

static unsigned changes, cuts, resumes, greetings;

/* With such long names, a few users fill the window of a link. */
static const char *name_of(struct who who)
{
    static char text[160];

    snprintf(text, sizeof(text), "user-%u-%0120u", who.node, who.user);
    return text;
}

static const char *room_of(unsigned room)
{
    static char text[16];

    snprintf(text, sizeof(text), "room-%u", room);
    return text;
}

static uint64_t handle_of(ht_node *on, unsigned node)
{
    char text[64];

    snprintf(text, sizeof(text), "n%u@sim:porter", node);
    return ht_find(on, text).node;
}

static void check_name(ht_node *on, struct who who)
{
    const struct user *user = &users[who.node][who.user];

    HT_SIM_CHECK(ht_sim_of(on), ht_find(on, name_of(who)).pid ==
                                    (user->is_named ? user->ref.pid : 0));
}

static size_t members_of(ht_node *on, unsigned room, const ht_ref **ret_refs)
{
    static ht_ref refs[2 * NODES * USERS];

    *ret_refs = refs;
    return ht_group_members(on, NULL, room_of(room), refs,
                            sizeof(refs) / sizeof(*refs));
}

static bool has(const ht_ref *refs, size_t count, ht_ref ref)
{
    while (count > 0 && !ht_ref_equal(refs[count - 1], ref)) {
        count--;
    }
    return count > 0;
}

/* Whoever gets a greeting must already know the user's name and rooms. */
static ht_err on_greeting(ht_actor *self, const ht_msg *msg, ht_call)
{
    ht_node *node = ht_actor_node(self);
    const struct user *user;
    struct who who;

    memcpy(&who, ht_msg_args(msg).data, sizeof(who));
    user = &users[who.node][who.user];
    check_name(node, who);
    for (unsigned room = 0; room < ROOMS; room++) {
        const ht_ref *refs, ref = {handle_of(node, who.node), user->ref.pid};
        size_t count = members_of(node, room, &refs);

        HT_SIM_CHECK(ht_sim_of(node),
                     has(refs, count, ref) == user->is_in[room]);
    }
    greetings++;
    return HT_OK;
}

static ht_ref spawn(ht_sim *sim, unsigned node, const char *name)
{
    static const ht_behavior behavior = {.handle = on_greeting};
    const ht_actor_spec spec = {.name = name, .behavior = &behavior};
    ht_ref ref;

    HT_SIM_OK(sim, ht_spawn(ht_sim_node(sim, node), &spec, &ref));
    return ref;
}

static void toggle_room(ht_sim *sim, struct who who, unsigned room)
{
    struct user *user = &users[who.node][who.user];

    user->is_in[room] = !user->is_in[room];
    HT_SIM_OK(sim,
              (user->is_in[room] ? ht_group_join : ht_group_leave)(
                  ht_sim_node(sim, who.node), NULL, room_of(room), user->ref));
}

static void toggle_name(ht_sim *sim, struct who who)
{
    struct user *user = &users[who.node][who.user];
    ht_node *node = ht_sim_node(sim, who.node);

    user->is_named = !user->is_named;
    HT_SIM_OK(sim, user->is_named ? ht_register(node, name_of(who), user->ref)
                                  : ht_unregister(node, name_of(who)));
}

static void add_user(ht_sim *sim, struct who who)
{
    users[who.node][who.user] = (struct user){
        .ref = spawn(sim, who.node, name_of(who)), .is_named = true};
    toggle_room(sim, who, who.user % ROOMS);
    toggle_room(sim, who, ht_sim_random(sim, ROOMS));
}

static void change(ht_sim *sim, struct who who)
{
    const struct user *user = &users[who.node][who.user];

    switch (ht_sim_random(sim, 4)) {
    case 0:
        toggle_name(sim, who);
        break;
    case 1:
        toggle_room(sim, who, who.user % ROOMS);
        break;
    case 2:
        toggle_room(sim, who, ht_sim_random(sim, ROOMS));
        break;
    default:
        if (user->is_named) {
            toggle_name(sim, who);
        }
        HT_SIM_OK(sim, ht_stop(ht_sim_node(sim, who.node), user->ref, NULL));
        add_user(sim, who);
    }
    changes++;
}

static const struct hti_link *link_of(ht_sim *sim, unsigned from, unsigned to)
{
    const struct hti_link *link;

    TAILQ_FOREACH (link, &sim->sim.nodes[from].cluster->links, entry) {
        if (link->attached && !link->detached &&
            strcmp(link->name, sim->sim.nodes[to].name) == 0) {
            break;
        }
    }
    return link;
}

/* Changes some users of the node `from`, of which the last greets `to`. */
static void disturb(ht_sim *sim, unsigned from, unsigned to)
{
    const ht_dest porter = {.node = sim->sim.nodes[to].name, .name = "porter"};
    struct who who = {.node = from};

    for (unsigned i = 0; i < 30; i++) {
        who.user = ht_sim_random(sim, USERS);
        if (!users[from][who.user].is_settled) {
            change(sim, who);
        }
    }
    users[from][who.user].is_settled = true;
    HT_SIM_OK(sim, ht_cast_to(ht_sim_node(sim, from), &porter, "Hello", &who,
                              sizeof(who)));
}

static void check_room(ht_sim *sim, ht_node *on, unsigned room)
{
    const ht_ref *refs;
    size_t count = members_of(on, room, &refs), expected = 0;

    for (unsigned node = 0; node < NODES; node++) {
        uint64_t handle = handle_of(on, node);

        for (const struct user *u = users[node]; u < users[node] + USERS; u++) {
            expected += u->is_in[room];
            HT_SIM_CHECK(sim,
                         !u->is_in[room] ||
                             has(refs, count, (ht_ref){handle, u->ref.pid}));
        }
    }
    HT_SIM_CHECK(sim, count == expected);
}

static void check_lists(ht_sim *sim, ht_node *on)
{
    for (unsigned i = 0; i < NODES * USERS; i++) {
        check_name(on, (struct who){i / USERS, i % USERS});
    }
    for (unsigned room = 0; room < ROOMS; room++) {
        check_room(sim, on, room);
    }
}

/* Disturbs the links that are in their snapshot.  If splits is true, the first
 * cut lasts until the nodes have given the link up.  Returns the number of
 * greetings that were sent. */
static unsigned meet(ht_sim *sim, bool splits)
{
    bool was_cut[NODES][NODES] = {{false}};
    unsigned sent = 0, cuts_left = 4;

    sim_connect_all(&sim->sim);
    for (unsigned ms = 0; ms < 3000 && sent < 100; ms++) {
        unsigned from = ht_sim_random(sim, NODES);
        unsigned to = (from + 1 + ht_sim_random(sim, NODES - 1)) % NODES;
        const struct hti_link *link;

        ht_sim_run(sim, 1);
        link = link_of(sim, from, to);
        if (link == NULL || !link->routing.is_syncing) {
            continue;
        }
        resumes += was_cut[from][to] && link->stream.from > 0;
        if (link->is_broken && ht_sim_random(sim, 10) != 0) {
            continue;
        }
        disturb(sim, from, to);
        sent++;
        if (cuts_left > 0 && link->stream.peer_has > 0 &&
            ht_sim_random(sim, 4) == 0) {
            ht_sim_cut(sim, from, to);
            was_cut[from][to] = true;
            cuts++;
            if (--cuts_left == 3 && splits) {
                ht_sim_isolate(sim, from, true);
                ht_sim_run(sim, 30000);
                ht_sim_isolate(sim, from, false);
            }
        }
    }
    return sent;
}

static void run(ht_sim *sim, void *)
{
    bool splits = ht_sim_random(sim, 3) == 0;
    unsigned sent;

    greetings = 0;
    sim->sim.way = SIM_PAIRS;
    sim->sim.distance_ms = 5;
    for (unsigned node = 0; node < NODES; node++) {
        (void)spawn(sim, node, "porter");
        for (unsigned user = 0; user < USERS; user++) {
            add_user(sim, (struct who){node, user});
        }
    }
    sent = meet(sim, splits);
    HT_SIM_CHECK(sim, sim_until_meshed(&sim->sim, 120000));
    ht_sim_run(sim, 5000);
    HT_SIM_CHECK(sim, splits || greetings == sent);
    for (unsigned node = 0; node < NODES; node++) {
        check_lists(sim, ht_sim_node(sim, node));
    }
}

TEST(test_lists_end_equal_after_changes_and_cuts_during_snapshots)
{
    ht_sim_test(&(ht_sim_config){.nodes = NODES, .apart = true}, 6, run);
    CHECK(changes > 0 && cuts > 0 && resumes > 0);
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* route.c - which member of a group gets a message.
 *
 * By key, every node chooses alike without asking the others (rendezvous
 * hashing).  The name of each node with members is hashed with the key, once
 * for each member, and the greatest number wins; in the same way the pids
 * choose among the members of that node.  So when a member or a node goes, only
 * its keys move, and a node that is back under its name gets them again. */
#include <string.h>

#include "actor/dest.h"
#include "actor/groups.h"
#include "actor/internal.h"
#include "base/reserved.h"

#define LOAD_UNIT 256 /* a message that waits for one actor */
#define SAMPLE    64  /* members among which a further try chooses */

static bool is_near(const struct hti_dir_peer *peer, ht_route_near near)
{
    return near == HT_NEAR_ANY || peer == NULL ||
           (near == HT_NEAR_ZONE && peer->in_zone);
}

/* ---- by turn ------------------------------------------------------------ */

/* The members to choose from: those before end that are near. */
struct choice {
    const struct hti_dir_group *group;
    ht_route_near near;
    size_t end, count;
};

static struct choice choice_of(const struct hti_dir_group *group,
                               ht_route_near near)
{
    size_t end = group->turns_count > 0 ? group->turns_count : group->count;
    struct choice all = {group, HT_NEAR_ANY, end, end};
    struct choice some = {group, near, end, 0};

    if (near == HT_NEAR_NODE && group->local_count > 0) {
        all.end = all.count = group->local_count;
    }
    for (size_t i = 0; near == HT_NEAR_ZONE && i < end; i++) {
        some.count += is_near(group->members[i]->actor->peer, near);
    }
    return some.count > 0 ? some : all;
}

static const struct hti_dir_member *nth(const struct choice *choice, size_t n)
{
    struct hti_dir_member *const *m = choice->group->members;

    if (choice->near == HT_NEAR_ANY) {
        return m[n];
    }
    while (!is_near((*m)->actor->peer, choice->near) || n-- > 0) {
        m++;
    }
    return *m;
}

/* ---- by key ------------------------------------------------------------- */

/* The last steps of SplitMix64. */
static uint64_t mix(uint64_t x)
{
    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

struct winner {
    uint64_t key; /* its hash */
    uint64_t score;
    bool found;
    const struct hti_dir_share *share; /* NULL: this node */
};

static void node_plays(struct winner *w,
                       const char *name,
                       size_t members,
                       const struct hti_dir_share *share)
{
    uint64_t node = hti_hash_alike(name, strlen(name), w->key);

    for (size_t i = 0; i < members; i++) {
        uint64_t score = mix(node + i);

        if (!w->found || score > w->score) {
            w->score = score;
            w->share = share;
            w->found = true;
        }
    }
}

static void member_plays(struct winner *w,
                         const struct hti_dir_member *m,
                         const struct hti_dir_member **best)
{
    uint64_t score = mix(w->key + m->key.ref.pid);

    if (*best == NULL || score > w->score) {
        w->score = score;
        *best = m;
    }
}

/* The members here that other nodes know. */
static size_t known_here(const struct hti_dir_group *group)
{
    size_t count = 0;

    for (size_t i = 0; i < group->local_count; i++) {
        count += group->members[i]->actor->advertised;
    }
    return count;
}

static void others_play(struct winner *w,
                        const struct hti_dir_group *group,
                        ht_route_near near,
                        bool avoided)
{
    const struct hti_dir_share *share;

    LIST_FOREACH (share, &group->shares, of_group) {
        const struct hti_dir_peer *peer = share->key.peer;

        if (is_near(peer, near) &&
            (peer->leaving || peer->reach == HTI_REACH_AWAY) == avoided) {
            node_plays(w, peer->name, peer->limited ? 1 : share->count, share);
        }
    }
}

/* Of this node.  Those that other nodes do not know play only if there are no
 * others. */
static const struct hti_dir_member *
own_by_key(struct winner *w, const struct hti_dir_group *group, bool only_known)
{
    const struct hti_dir_member *best = NULL;

    for (size_t i = 0; i < group->local_count; i++) {
        if (!only_known || group->members[i]->actor->advertised) {
            member_plays(w, group->members[i], &best);
        }
    }
    return best;
}

static const struct hti_dir_member *
by_key(ht_node *node, const struct hti_dir_group *group, const ht_route *route)
{
    struct winner w = {.key = hti_hash_alike(route->key, route->key_len, 0)};
    const struct hti_dir_member *m, *best = NULL;
    size_t known = known_here(group);

    if (route->near == HT_NEAR_NODE && group->local_count > 0) {
        return own_by_key(&w, group, known > 0);
    }
    node_plays(&w, node->name, known, NULL);
    others_play(&w, group, route->near, false);
    if (!w.found) {
        others_play(&w, group, HT_NEAR_ANY, false);
    }
    if (!w.found) {
        others_play(&w, group, HT_NEAR_ANY, true);
    }
    if (w.share == NULL) {
        return own_by_key(&w, group, known > 0);
    }
    TAILQ_FOREACH (m, &w.share->members, of_share) {
        member_plays(&w, m, &best);
    }
    return best;
}

/* ---- by load ------------------------------------------------------------ */

struct candidate {
    ht_ref ref;
    size_t members; /* of the group, on that node; 0: it is here */
    bool far;       /* in another zone */
};

static struct candidate candidate_of(const struct hti_dir_member *m)
{
    return (struct candidate){m->key.ref,
                              m->share != NULL ? m->share->count : 0,
                              !is_near(m->actor->peer, HT_NEAR_ZONE)};
}

/* Two different ones, if there are two: the first near, the second anywhere. */
static void
draw(ht_node *node, const struct choice *choice, struct candidate two[2])
{
    const struct hti_dir_group *group = choice->group;
    const struct hti_dir_member *first;
    uint32_t dice[2];
    size_t second;

    node->host->random(node->host_arg, dice, sizeof dice);
    first = nth(choice, dice[0] % choice->count);
    two[0] = two[1] = candidate_of(first);
    if (choice->end > 1) {
        second = dice[1] % (choice->end - 1);
        second += second >= first->index;
        two[1] = candidate_of(group->members[second]);
    }
}

static uint64_t load_of(ht_node *node, const struct candidate *c)
{
    const ht_actor *a;

    if (c->members > 0) {
        return node->remote->load(node->remote_arg, c->ref.node) * LOAD_UNIT /
               c->members;
    }
    a = hti_actor_find(node, c->ref.pid);
    return a != NULL ? HTI_LOAD_MESSAGES(atomic_load(&a->load)) * LOAD_UNIT : 0;
}

/* One of another zone is taken only if it has less than half the load. */
static ht_ref
less_loaded(ht_node *node, const struct candidate two[2], ht_route_near near)
{
    uint64_t limit = load_of(node, &two[0]);

    if (near == HT_NEAR_ZONE && two[1].far) {
        limit /= 2;
    }
    return load_of(node, &two[1]) < limit ? two[1].ref : two[0].ref;
}

/* ---- the choice --------------------------------------------------------- */

/* With the lock.  Sets two members only by load. */
static void choose(ht_node *node,
                   struct hti_dir_group *group,
                   const ht_route *route,
                   struct candidate ret[2])
{
    struct choice choice = choice_of(group, route->near);

    switch (route->by) {
    case HT_BY_TURN:
        ret[0] = candidate_of(nth(&choice, group->turn++ % choice.count));
        break;
    case HT_BY_KEY:
        ret[0] = candidate_of(by_key(node, group, route));
        break;
    case HT_BY_LOAD:
        draw(node, &choice, ret);
        break;
    }
}

ht_err ht_group_route(ht_node *node,
                      const char *scope,
                      const char *group,
                      const ht_route *route,
                      ht_ref *ret_ref)
{
    struct hti_directory *dir = node->directory;
    struct hti_dir_group *found;
    struct candidate two[2];
    struct hti_dir_key key;

    if (hti_dir_key_make(&key, scope, group) != HT_OK ||
        (unsigned)route->by > HT_BY_LOAD ||
        (unsigned)route->near > HT_NEAR_ZONE || HTI_ASKS_MORE(route) ||
        (route->by == HT_BY_KEY && route->key == NULL)) {
        return HT_EINVAL;
    }
    pthread_mutex_lock(&dir->lock);
    found = hti_dir_group_find(dir, &key);
    if (found != NULL) {
        choose(node, found, route, two);
    }
    pthread_mutex_unlock(&dir->lock);
    if (found == NULL) {
        return HT_ENOENT;
    }
    *ret_ref = route->by == HT_BY_LOAD ? less_loaded(node, two, route->near)
                                       : two[0].ref;
    return HT_OK;
}

/* 0: the member was tried.  One of a node that was not tried is better, since a
 * node's members often fail together; and then a near one. */
static unsigned merit(const struct hti_dir_member *m,
                      ht_route_near near,
                      const struct hti_tried *tried)
{
    bool new_node = true;

    for (size_t i = 0; i < HTI_TRIED_MAX; i++) {
        if (ht_ref_equal(tried->refs[i], m->key.ref)) {
            return 0;
        }
        new_node = new_node && tried->refs[i].node != m->key.ref.node;
    }
    return 1u + 2u * new_node + is_near(m->actor->peer, near);
}

/* Looks at a sample that is spread over the group. */
static bool choose_other(const struct hti_dir_group *group,
                         ht_route_near near,
                         const struct hti_tried *tried,
                         uint32_t dice,
                         ht_ref *ret_ref)
{
    size_t count = choice_of(group, HT_NEAR_ANY).count;
    unsigned best = 0;

    for (size_t i = 0; i < count; i += 1 + count / SAMPLE) {
        const struct hti_dir_member *m = group->members[(dice + i) % count];

        if (merit(m, near, tried) > best) {
            best = merit(m, near, tried);
            *ret_ref = m->key.ref;
        }
    }
    return best > 0;
}

bool hti_group_other(ht_node *node,
                     const ht_dest *dest,
                     const struct hti_tried *tried,
                     ht_ref *ret_ref)
{
    uint32_t dice = (uint32_t)ht_random(node);
    const struct hti_dir_group *group;
    struct hti_dir_key key;
    bool found;

    if (hti_dir_key_make(&key, dest->scope, dest->group) != HT_OK) {
        return false;
    }
    pthread_mutex_lock(&node->directory->lock);
    group = hti_dir_group_find(node->directory, &key);
    found = group != NULL &&
            choose_other(group, dest->route.near, tried, dice, ret_ref);
    pthread_mutex_unlock(&node->directory->lock);
    return found;
}

ht_err ht_group_pick(ht_node *node,
                     const char *scope,
                     const char *group,
                     bool prefer_local,
                     ht_ref *ret_ref)
{
    const ht_route route = {.near = prefer_local ? HT_NEAR_NODE : HT_NEAR_ANY};

    return ht_group_route(node, scope, group, &route, ret_ref);
}

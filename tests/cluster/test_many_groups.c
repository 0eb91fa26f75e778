/* SPDX-License-Identifier: Apache-2.0 */
/* A node has more groups than older releases allow. */
#include <hardtack/follow.h>

#include "actor/state/state.h"
#include "tests/lib/check.h"
#include "tests/lib/pipe.h"

#define GROUPS (HTI_OLD_GROUPS_MAX + 1)

static unsigned joins, leaves, warnings;

static ht_err ignore(ht_actor *self, const ht_msg *msg, ht_call call)
{
    (void)self, (void)msg, (void)call;
    return HT_OK;
}

static ht_err follow(ht_actor *self, void *arg)
{
    (void)arg;
    return ht_group_follow(self, "users", NULL);
}

static ht_err count_event(ht_actor *self, const ht_event *event)
{
    (void)self;
    *(event->u.group.joined ? &joins : &leaves) +=
        (unsigned)event->u.group.count;
    return HT_OK;
}

static void
count_warning(ht_log_level level, const char *id, const char *text, void *arg)
{
    (void)level, (void)arg;
    if (strcmp(id, "HT-NODE-GROUPS") == 0) {
        CHECK(strstr(text, "old@") != NULL);
        warnings++;
    }
}

static void
add_groups(ht_node *node, unsigned from, unsigned end, bool unlisted)
{
    static const ht_behavior user = {.handle = ignore};
    ht_ref ref = {0};
    char name[16];

    for (unsigned i = from; i < end; i++) {
        if ((i - from) % HTI_GROUPS_OF_ACTOR_MAX == 0) {
            CHECK_OK(ht_spawn(
                node, &(ht_actor_spec){.behavior = &user, .unlisted = unlisted},
                &ref));
        }
        snprintf(name, sizeof(name), "%u", i);
        CHECK_OK(ht_group_join(node, "users", name, ref));
    }
}

static struct pipe_node *
add_peer(struct pipe_world *w, const char *name, uint64_t lacks)
{
    struct pipe_node *peer =
        pipe_start(w, name, &(struct pipe_opts){.lacks = lacks});

    CHECK_OK(pipe_connect(peer, "a:1", NULL, true, NULL, NULL));
    pipe_run(w, 10000);
    return peer;
}

/* The parts share one test, because so many groups are costly to make. */
TEST(test_a_follower_gets_all_and_an_older_peer_causes_one_warning)
{
    static const ht_behavior follower = {
        .init = follow, .handle = ignore, .on_event = count_event};
    struct pipe_world *w = pipe_new(1);
    struct pipe_node *a = pipe_start(w, "a", NULL), *b;

    hti_log_init(&a->node->log, count_warning, NULL, HT_LOG_WARN);
    add_groups(a->node, 1, GROUPS, false);
    add_groups(a->node, GROUPS, GROUPS + 5, true);
    b = add_peer(w, "b", 0);
    (void)add_peer(w, "old", HTI_CAP_MANY_GROUPS);
    assert_int_equal(warnings, 0);
    add_groups(a->node, 0, 1, false);
    pipe_run(w, 30000);
    assert_int_equal(warnings, 1);

    pipe_hold(b, true);
    CHECK_OK(ht_spawn(b->node, &(ht_actor_spec){.behavior = &follower}, NULL));
    pipe_cut(a, b);
    pipe_run(w, 100);
    pipe_hold(b, false);
    pipe_run(w, 100);
    assert_int_equal(joins, GROUPS);
    assert_int_equal(leaves, GROUPS);
    pipe_free(w);
}

CHECK_MAIN(NULL, NULL)

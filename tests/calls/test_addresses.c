/* SPDX-License-Identifier: Apache-2.0 */
/* An address that can be read in two ways means the actor that has it as its
 * name, before an entity and before the actor of a node without its host. */
#include "tests/lib/check.h"
#include "tests/lib/probe.h"

static struct pipe_world *w;
static struct pipe_node *a, *b;
static struct probe caller, actor, other, entities;

static int start(void **)
{
    w = pipe_new(1);
    a = pipe_start(w, "a", NULL);
    b = pipe_start(w, "b", NULL);
    caller = actor = other = entities = (struct probe){};
    CHECK_OK(probe_spawn(a, NULL, false, &caller));
    CHECK_OK(pipe_connect(a, "b:1", NULL, false, NULL, NULL));
    pipe_settle(w);
    return 0;
}

static int end(void **)
{
    pipe_free(w);
    return 0;
}

static void spawn(struct pipe_node *node, const char *name, struct probe *probe)
{
    CHECK_OK(probe_spawn(node, name, false, probe));
    pipe_settle(w);
}

static void cast(const char *node_name, const char *name)
{
    CHECK_OK(ht_cast_name(a->node, node_name, name, "told", NULL, 0));
    pipe_settle(w);
}

/* Whether ht_find() on the node a leads to the probe. */
static bool finds(const char *text, const struct probe *probe)
{
    unsigned before = probe->casts;
    ht_ref ref = ht_find(a->node, text);

    if (ht_ref_is_none(ref)) {
        return false;
    }
    CHECK_OK(ht_cast(a->node, ref, "told", NULL, 0));
    pipe_settle(w);
    return probe->casts == before + 1;
}

TEST(test_a_name_comes_before_an_entity)
{
    spawn(a, HT_ENTITIES, &entities);
    cast(NULL, "cart/alice");
    spawn(a, "cart/alice", &actor);
    cast(NULL, "cart/alice");
    cast(NULL, "cart/bob");
    CHECK(actor.casts == 1 && entities.casts == 2);
    CHECK_OK(ht_unregister(a->node, "cart/alice"));
    cast(NULL, "cart/alice");
    CHECK(actor.casts == 1 && entities.casts == 3);
}

static ht_err call_dest(ht_actor *self, struct probe *, void *name)
{
    return ht_forward(self, (ht_call){}, &(ht_dest){.name = name}, "told", NULL,
                      0);
}

TEST(test_also_the_name_on_another_node)
{
    spawn(a, HT_ENTITIES, &entities);
    spawn(b, HT_ENTITIES, &other);
    spawn(b, "cart/alice", &actor);
    cast("b@test", "cart/alice");
    CHECK(finds("cart/alice", &actor) && finds("b@test:cart/alice", &actor));
    CHECK_OK(probe_run(a, &caller, call_dest, (char *)"cart/alice"));
    CHECK_OK(probe_run(a, &caller, call_dest, (char *)"cart/bob"));
    pipe_settle(w);
    CHECK(actor.casts + actor.calls == 4 && other.casts == 0);
    CHECK(entities.casts + entities.calls == 1);
}

/* The rules for entities go by the name alone, and would let the call in. */
TEST(test_a_slash_does_not_open_a_local_actor)
{
    spawn(b, HT_ENTITIES, &entities);
    CHECK_OK(probe_spawn(b, "cart/alice", true, &actor));
    CHECK_OK(probe_call_name(a, &caller, "b@test", "cart/alice", "echo", ""));
    pipe_settle(w);
    CHECK(caller.replies == 1 && caller.reply_err != HT_OK);
    CHECK(actor.calls == 0 && entities.calls == 0);
}

TEST(test_slashes_anywhere)
{
    static const char *const names[] = {"/user/worker/1", "jobs/", "a//b"};
    ht_target target;

    spawn(b, NULL, &actor);
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        assert_non_null(ht_target_resolve(a->node, &target, names[i]));
        CHECK_OK(ht_register(b->node, names[i], actor.ref));
        pipe_settle(w);
        CHECK(finds(names[i], &actor));
    }
    CHECK_OK(ht_group_join(b->node, NULL, "rooms/eu/1", actor.ref));
    pipe_settle(w);
    CHECK(finds("group:rooms/eu/1", &actor));
    /* A rule for a node's actors must not open its entities. */
    assert_non_null(ht_target_resolve(a->node, &target, "b@test:cart/alice"));
}

TEST(test_a_node_without_its_host)
{
    ht_target target;

    spawn(a, "counter", &other);
    spawn(b, "counter", &actor);
    CHECK(finds("a:counter", &other) && finds("b:counter", &actor));
    CHECK(!finds("c:counter", &actor));
    assert_null(ht_target_resolve(a->node, &target, "b:counter"));
    CHECK(target.kind == HT_TARGET_NODE);
    assert_string_equal(target.node, "b@test");
    assert_string_equal(target.name, "counter");
    assert_null(ht_target_parse(&target, "b:counter"));
    CHECK(target.kind == HT_TARGET_NAME);
    CHECK(ht_ref_is_none(ht_target_find(a->node, &target)));

    CHECK_OK(ht_register(a->node, "b:counter", other.ref));
    CHECK(finds("b:counter", &other));
}

TEST(test_two_nodes_of_one_name)
{
    struct pipe_node *twin =
        pipe_start(w, "b@elsewhere", &(struct pipe_opts){.address = "twin:1"});

    spawn(b, "counter", &actor);
    CHECK_OK(pipe_connect(a, "twin:1", NULL, true, NULL, NULL));
    pipe_settle(w);
    CHECK(ht_ref_is_none(ht_find(a->node, "b:counter")));
    pipe_stop(twin);
    pipe_run(w, 30000);
    CHECK(finds("b:counter", &actor));
}

TEST(test_a_colon_alone_means_this_node)
{
    ht_target target;

    spawn(b, "counter", &actor);
    CHECK(ht_ref_is_none(ht_find(a->node, ":counter")));
    spawn(a, "counter", &other);
    CHECK(finds(":counter", &other));
    assert_null(ht_target_resolve(a->node, &target, ":x:y"));
    CHECK(target.kind == HT_TARGET_NODE);
    assert_string_equal(target.node, "a@test");
    assert_string_equal(target.name, "x:y");
    assert_null(ht_target_parse(&target, ":counter"));
    CHECK(target.kind == HT_TARGET_NAME);
    CHECK(ht_ref_is_none(ht_find(a->node, ":")));

    CHECK_OK(ht_register(b->node, ":counter", actor.ref));
    pipe_settle(w);
    CHECK(finds(":counter", &actor));
}

/* The store's actor joins this group for the holder of a global name. */
static void hold(struct pipe_node *node, const struct probe *probe)
{
    CHECK_OK(ht_group_join(node->node, HT_GLOBAL_SCOPE, "x", probe->ref));
    pipe_settle(w);
}

TEST(test_a_global_name_comes_last)
{
    struct pipe_node *global = pipe_start(w, "global", NULL);
    ht_target target;

    spawn(b, NULL, &actor);
    spawn(a, NULL, &other);
    hold(b, &actor);
    CHECK(finds("global:x", &actor) && !finds("global:", &actor));
    assert_null(ht_target_resolve(a->node, &target, "global:x"));
    CHECK(target.kind == HT_TARGET_GLOBAL);
    assert_null(ht_target_parse(&target, "global:x"));
    CHECK(target.kind == HT_TARGET_NAME);
    CHECK(ht_ref_is_none(ht_target_find(a->node, &target)));

    spawn(global, "x", &entities);
    CHECK_OK(pipe_connect(a, "global:1", NULL, false, NULL, NULL));
    pipe_settle(w);
    CHECK(finds("global:x", &entities));
    CHECK_OK(ht_register(a->node, "global:x", other.ref));
    CHECK(finds("global:x", &other));
}

TEST(test_nothing_is_sent_while_a_global_name_has_two_holders)
{
    spawn(b, NULL, &actor);
    spawn(a, NULL, &other);
    hold(b, &actor);
    hold(a, &other);
    CHECK(ht_ref_is_none(ht_find(a->node, "global:x")));
}

CHECK_MAIN(start, end)

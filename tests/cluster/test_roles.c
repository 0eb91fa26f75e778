/* SPDX-License-Identifier: Apache-2.0 */
/* test_roles.c - a node with only a role's cookie has not proved its name or
 * its address, so other nodes must not act on what it says.  Most tests first
 * show that the same steps have their effect if a member takes them. */
#include <hardtack/layer.h>

#include "cluster/state/state.h"
#include "tests/lib/check.h"
#include "tests/lib/pipe.h"

#define ROLE_COOKIE "the cookie of the role, and of no member"

enum who { MEMBER, ROLE, CLIENT };

static struct pipe_world *w;
static struct pipe_node *a;

static struct pipe_node *
start(const char *name, enum who who, struct pipe_opts opts)
{
    opts.cookie = who == ROLE ? ROLE_COOKIE : NULL;
    opts.role_cookie = who == MEMBER ? ROLE_COOKIE : NULL;
    opts.hidden = who == CLIENT;
    return pipe_start(w, name, &opts);
}
#define USUAL ((struct pipe_opts){0})

/* Begins a new world with the member a. */
static void begin(struct pipe_opts opts)
{
    pipe_free(w);
    w = pipe_new(1);
    a = start("a", MEMBER, opts);
}

static int end(void **state)
{
    (void)state;
    pipe_free(w);
    w = NULL;
    return 0;
}

static void dial(struct pipe_node *from, const char *address)
{
    CHECK_OK(pipe_connect(from, address, NULL, false, NULL, NULL));
    pipe_run(w, 2000);
}

/* Returns the ready link of a to that node, or NULL. */
static const struct hti_link *link_to(const char *name)
{
    const struct hti_link *link;

    TAILQ_FOREACH (link, &a->cluster->links, entry) {
        if (link->is_ready && strcmp(link->name, name) == 0) {
            return link;
        }
    }
    return NULL;
}

static bool has_member(const char *name)
{
    return link_to(name) != NULL && !link_to(name)->has_role;
}

/* ---- names -------------------------------------------------------------- */

/* b meets a newer node with a's name, and tells a so. */
TEST(test_only_a_member_can_make_a_member_unready)
{
    for (enum who who = MEMBER; who <= CLIENT; who++) {
        struct pipe_node *b;

        begin(USUAL);
        b = start("b", who, USUAL);
        dial(b, "a:1");
        CHECK(link_to("b@test") != NULL);
        (void)start("a", MEMBER, (struct pipe_opts){.address = "new:1"});
        dial(b, "new:1");
        CHECK(link_to("b@test") == NULL);
        assert_int_equal(hti_cluster_has_namesake(a->cluster), who == MEMBER);
    }
}

/* Between two members, the newer incarnation would win. */
TEST(test_a_member_takes_its_name_back_from_a_role)
{
    struct pipe_node *older;

    begin(USUAL);
    older = start("b", MEMBER, USUAL);
    dial(start("b", ROLE, USUAL), "a:1");
    CHECK(link_to("b@test") != NULL && !has_member("b@test"));
    dial(older, "a:1");
    CHECK(has_member("b@test"));
}

TEST(test_a_role_cannot_take_the_name_of_a_member_or_a_configured_peer)
{
    struct pipe_node *b;

    begin(USUAL);
    b = start("b", MEMBER, USUAL);
    dial(b, "a:1");
    pipe_stop(b);
    dial(start("b", ROLE, USUAL), "a:1");
    CHECK(link_to("b@test") == NULL);
    CHECK_OK(pipe_connect(a, "away:1", "c@test", false, NULL, NULL));
    dial(start("c", ROLE, USUAL), "a:1");
    CHECK(link_to("c@test") == NULL);
}

/* Refs contain the instance id, so the refs of b would lead to the impostor. */
TEST(test_a_role_cannot_take_the_instance_id_of_another_node)
{
    struct pipe_node *b, *impostor;

    begin(USUAL);
    b = start("b", MEMBER, USUAL);
    dial(b, "a:1");
    impostor = start("c", ROLE, USUAL);
    memcpy(impostor->cluster->identity.instance, b->cluster->identity.instance,
           HTI_INSTANCE_BYTES);
    dial(impostor, "a:1");
    CHECK(has_member("b@test") && link_to("c@test") == NULL);
}

/* ---- addresses ---------------------------------------------------------- */

/* Starts the member b, and a role that claims b's address and dials a.  A dial
 * of that address reaches b, because b has started later. */
static struct pipe_node *start_b_and_its_impostor(void)
{
    dial(start("edge", ROLE, (struct pipe_opts){.address = "b:1"}), "a:1");
    CHECK(link_to("edge@test") != NULL);
    return start("b", MEMBER, USUAL);
}

TEST(test_a_role_does_not_keep_a_configured_address_from_being_dialled)
{
    begin(USUAL);
    (void)start_b_and_its_impostor();
    dial(a, "b:1");
    CHECK(has_member("b@test"));
}

TEST(test_a_role_does_not_keep_a_learned_address_from_being_dialled)
{
    begin((struct pipe_opts){.transitive = true});
    (void)start("c", MEMBER, USUAL);
    dial(start_b_and_its_impostor(), "c:1");
    dial(a, "c:1");
    CHECK(has_member("b@test"));
}

TEST(test_a_role_cannot_make_a_node_dial_others)
{
    for (enum who who = MEMBER; who <= ROLE; who++) {
        struct pipe_node *b;

        begin((struct pipe_opts){.transitive = true});
        (void)start("c", MEMBER, USUAL);
        b = start("b", who, USUAL);
        dial(b, "c:1");
        dial(b, "a:1");
        CHECK(link_to("b@test") != NULL);
        assert_int_equal(link_to("c@test") != NULL, who == MEMBER);
    }
}

TEST(test_a_role_cannot_make_a_node_probe_a_port)
{
    for (enum who who = MEMBER; who <= ROLE; who++) {
        begin(USUAL);
        dial(start("b", who, USUAL), "a:1");
        assert_int_equal(link_to("b@test")->port,
                         who == MEMBER ? HTI_PORT_OPEN : HTI_PORT_UNKNOWN);
    }
}

/* ---- trust -------------------------------------------------------------- */

TEST(test_only_a_member_is_trusted)
{
    for (enum who who = MEMBER; who <= CLIENT; who++) {
        begin(USUAL);
        dial(start("b", who, USUAL), "a:1");
        CHECK(link_to("b@test") != NULL);
        assert_int_equal(ht_peer_is_trusted(a->node, "b@test", "hardtack.x"),
                         who == MEMBER);
    }
}

/* A short name is completed from the same list of nodes that a call to all
 * nodes goes to. */
TEST(test_only_a_member_is_one_of_all_nodes)
{
    for (enum who who = MEMBER; who <= CLIENT; who++) {
        ht_target target;

        begin(USUAL);
        dial(start("b", who, USUAL), "a:1");
        assert_null(ht_target_resolve(a->node, &target, "b:x"));
        assert_int_equal(target.kind == HT_TARGET_NODE, who == MEMBER);
    }
}

CHECK_MAIN(NULL, end)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_roles.c - a node with only a role's cookie has not proved its name or
 * its address, so other nodes must not act on what it says.  Most tests first
 * show that the same steps have their effect if a member takes them. */
#include <hardtack/layer.h>

#include "cluster/route/route.h"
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
#define USUAL ((struct pipe_opts){})

/* Begins a new world with the member a. */
static void begin(struct pipe_opts opts)
{
    pipe_free(w);
    w = pipe_new(1);
    a = start("a", MEMBER, opts);
}

static int end(void **)
{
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

/* ---- rights ------------------------------------------------------------- */

static bool has_any_link(void *)
{
    return !TAILQ_EMPTY(&a->cluster->links);
}

/* A handshake keeps the cookies that the node had when the connection began. */
TEST(test_a_cookie_that_is_revoked_during_the_handshake_opens_no_link)
{
    for (int revokes = 0; revokes < 2; revokes++) {
        const struct pipe_node *without_roles;

        begin(USUAL);
        without_roles = pipe_start(w, "c", NULL);
        pipe_set_latency(w, 100);
        CHECK_OK(pipe_connect(start("b", ROLE, USUAL), "a:1", NULL, true, NULL,
                              NULL));
        CHECK(pipe_until(w, has_any_link, NULL, 1000));
        CHECK(link_to("b@test") == NULL);
        if (revokes) {
            hti_cluster_set_keys(a->cluster, without_roles->keys);
        }
        pipe_run(w, 2000);
        assert_int_equal(link_to("b@test") != NULL, !revokes);
    }
}

static void allow_role(const char *target)
{
    const struct hti_rule rule = {.role = "edge", .target = target};
    struct hti_policy *policy;
    char why[200];

    CHECK_OK(hti_policy_new(&rule, 1, &policy, why, sizeof(why)));
    hti_rt_set_policy(a->node, policy);
}

static unsigned restricted_casts;

static ht_err count_restricted(ht_actor *, const ht_msg *msg, ht_call)
{
    restricted_casts += (ht_msg_restriction(msg) & HT_RESTRICT_ADMIN) != 0;
    return HT_OK;
}

static ht_err monitor_drops(ht_actor *self, void *arg)
{
    ht_set_state(self, arg);
    return ht_monitor_drops(self);
}

static ht_err count_drops(ht_actor *self, const ht_event *event)
{
    *(unsigned *)ht_state(self) += event->kind == HT_EVENT_DROPPED;
    return HT_OK;
}

TEST(test_a_role_may_report_a_gap_only_to_a_subscriber_that_it_may_send_to)
{
    static const ht_behavior behavior = {.init = monitor_drops,
                                         .on_event = count_drops};
    static const struct {
        const char *rule, *scope;
        unsigned told;
    } cases[] = {
        {"send group:news scope=hardtack.clients", "hardtack.clients", 1},
        {"see group:news scope=hardtack.clients", "hardtack.clients", 0},
        {"send group:news", NULL, 0},
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        static unsigned told;
        struct pipe_node *b;
        ht_ref ref;

        begin(USUAL);
        allow_role(cases[i].rule);
        told = 0;
        CHECK_OK(ht_spawn(a->node,
                          &(ht_actor_spec){.behavior = &behavior, .arg = &told},
                          &ref));
        CHECK_OK(ht_group_join(a->node, cases[i].scope, "news", ref));
        b = start("b", ROLE, USUAL);
        dial(b, "a:1");
        CHECK_OK(hti_cluster_remote_ops.signal(
            b->cluster, hti_cluster_remote_ops.find_node(b->cluster, "a@test"),
            &(struct hti_signal){.kind = HTI_SIGNAL_GAP, .to = ref.pid}));
        pipe_run(w, 100);
        assert_int_equal(told, cases[i].told);
    }
}

/* A broadcast travels as one frame, and is delivered by other code than a
 * single cast. */
TEST(test_a_broadcast_of_a_role_has_the_restriction_of_its_link)
{
    static const ht_behavior behavior = {.handle = count_restricted};
    struct pipe_node *b;

    begin(USUAL);
    allow_role("group:all");
    for (int i = 0; i < 3; i++) {
        ht_ref ref;

        CHECK_OK(
            ht_spawn(a->node, &(ht_actor_spec){.behavior = &behavior}, &ref));
        CHECK_OK(ht_group_join(a->node, NULL, "all", ref));
    }
    b = start("b", ROLE, USUAL);
    dial(b, "a:1");
    restricted_casts = 0;
    assert_int_equal(ht_group_cast(b->node, NULL, "all", "m", NULL, 0), 3);
    pipe_run(w, 100);
    assert_int_equal(restricted_casts, 3);
}

static const char *noted;

static ht_err note_vouching(ht_actor *self, const ht_msg *, ht_call)
{
    noted = ht_is_vouched(self) ? "vouched" : "plain";
    return HT_OK;
}

TEST(test_a_role_cannot_vouch_for_a_message)
{
    static const ht_behavior behavior = {.handle = note_vouching};
    const ht_actor_spec spec = {.name = "judge", .behavior = &behavior};

    for (enum who who = MEMBER; who <= ROLE; who++) {
        struct pipe_node *b;

        begin(USUAL);
        allow_role("judge");
        CHECK_OK(ht_spawn(a->node, &spec, NULL));
        b = start("b", who, USUAL);
        dial(b, "a:1");
        noted = "nothing";
        ht_send_vouched(true);
        CHECK_OK(ht_cast_name(b->node, "a@test", "judge", "m", NULL, 0));
        ht_send_vouched(false);
        pipe_run(w, 100);
        assert_string_equal(noted, who == MEMBER ? "vouched" : "plain");
    }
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

TEST(test_a_role_cannot_make_a_node_dial_other_nodes)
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
        assert_int_equal(link_to("b@test")->health.port,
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

/* SPDX-License-Identifier: Apache-2.0 */
/* Whether a cast of a peer is let in, while names, groups and rules change: by
 * the words that are kept, against hti_may() over all that the actor is called.
 */
#include "actor/registry/records.h"
#include "actor/registry/rights.h"
#include "actor/state/slot.h"
#include "base/access/policy_internal.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"

#define SEEDS  60
#define STEPS  120
#define ACTORS 5
#define CROWD  HTI_NAMED_BITS

static const char *const names[] = {"calc", "calm", "x", "hardtack.y"};
static const char *const groups[] = {"room", "calc"};
static const char *const scopes[] = {NULL, "hardtack.clients"};
static const char *const methods[] = {"Get", "Put"};
#define NAMES  4
#define GROUPS 4 /* of two scopes */

static const struct hti_principal people[] = {
    {HTI_ADMINISTRATOR, .name = ""}, {HTI_MEMBER, .name = "a@h"},
    {HTI_CERTIFIED, .name = "a@h"},  {HTI_CERTIFIED, .name = "b@h"},
    {HTI_ROLE, .name = "edge"},      {HTI_RACTOR, .name = "ractor"},
};
#define PEOPLE (sizeof(people) / sizeof(people[0]))

static const struct hti_rule selectors[] = {{.role = "edge"},
                                            {.role = "ractor"},
                                            {.peer = "a@*"},
                                            {.peer = "*"},
                                            {.peer = "b@h"}};
static const char *const targets[] = {
    "*",
    "calc",
    "cal*",
    "send ref",
    "stop *",
    "group:room",
    "stop group:room",
    "group:*",
    "group:* scope=hardtack.clients",
    "admin",
    "send x method=Get",
    "hardtack.y",
    "send group:calc method=Put",
};

/* What the test knows of an actor. */
struct known {
    ht_ref ref;
    bool local_only, system, told; /* told: was named or grouped once */
    bool names[NAMES], groups[GROUPS];
};

static struct host host;
static ht_node *node;
static struct hti_policy *policy; /* a copy of the node's */
static struct known actors[ACTORS];
static struct hti_rights rights[PEOPLE];
static bool closing[PEOPLE]; /* new rules have taken its word */
static uint64_t random_state;

static size_t pick(size_t count)
{
    random_state = random_state * UINT64_C(6364136223846793005) +
                   UINT64_C(1442695040888963407);
    return (size_t)(random_state >> 33) % count;
}

/* Rules for nobody here, which take the bits from all but the role "ractor". */
static size_t add_crowd(struct hti_rule *rules, size_t count)
{
    static char peers[CROWD][8];

    for (size_t i = 0; i < count; i++) {
        snprintf(peers[i], sizeof peers[i], "!%u*", (unsigned)i % CROWD);
        rules[i] = (struct hti_rule){.peer = peers[i], .target = "nothing"};
    }
    return count;
}

static void new_rules(void)
{
    struct hti_rule rules[CROWD + 5];
    size_t first = add_crowd(rules, pick(3) == 0 ? 0 : CROWD - pick(4));
    size_t count = first + pick(6);
    struct hti_policy *copy = NULL;
    bool was_named[PEOPLE], changed;
    char why[200];

    for (size_t i = first; i < count; i++) {
        rules[i] = selectors[pick(sizeof(selectors) / sizeof(selectors[0]))];
        rules[i].target = targets[pick(sizeof(targets) / sizeof(targets[0]))];
    }
    for (size_t i = 0; i < PEOPLE; i++) {
        was_named[i] = hti_policy_has_rules_for(policy, &people[i]);
    }
    CHECK_OK(hti_policy_new(rules, count, &copy, why, sizeof why));
    changed = !hti_policy_equal(policy, copy);
    hti_policy_free(policy);
    policy = NULL;
    CHECK_OK(hti_policy_new(rules, count, &policy, why, sizeof why));
    hti_rt_set_policy(node, copy);
    for (size_t i = 0; i < PEOPLE; i++) {
        bool ends = changed && (was_named[i] ||
                                hti_policy_has_rules_for(policy, &people[i]));

        if (ends && rights[i].who.name != NULL && pick(2) == 0) {
            atomic_store(&rights[i].word, 0);
            closing[i] = true;
        } else if (ends || closing[i] || rights[i].who.name == NULL) {
            hti_rt_set_rights(node, &rights[i], &people[i]);
            closing[i] = false;
        }
    }
}

static ht_err on_message(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

static void begin(struct known *a)
{
    static const ht_behavior behavior = {.handle = on_message};
    ht_actor_spec spec = {.behavior = &behavior,
                          .local_only = pick(5) == 0,
                          .system = pick(5) == 0};

    *a = (struct known){.local_only = spec.local_only, .system = spec.system};
    CHECK_OK(ht_spawn(node, &spec, &a->ref));
}

static void toggle_name(struct known *a, size_t i)
{
    if (a->names[i]) {
        CHECK_OK(ht_unregister(node, names[i]));
        a->names[i] = false;
    } else if (ht_register(node, names[i], a->ref) == HT_OK) {
        a->names[i] = a->told = true;
        a->system |= strncmp(names[i], "hardtack.", 9) == 0;
    }
}

static void toggle_group(struct known *a, size_t i)
{
    const char *scope = scopes[i / 2], *group = groups[i % 2];

    if (a->groups[i]) {
        CHECK_OK(ht_group_leave(node, scope, group, a->ref));
    } else {
        CHECK_OK(ht_group_join(node, scope, group, a->ref));
        a->told = true;
    }
    a->groups[i] = !a->groups[i];
}

static bool asked(const struct known *a,
                  const struct hti_principal *who,
                  enum hti_verb verb,
                  const char *method)
{
    struct hti_object object = {.text = "ref", .system = a->system};
    bool named = false, yes = false;
    char text[40];

    for (size_t i = 0; i < NAMES; i++) {
        named |= a->names[i];
        object.text = names[i];
        yes |= a->names[i] && hti_may(policy, who, verb, &object, method);
    }
    object.text = "ref";
    yes |= !named && !a->system && hti_may(policy, who, verb, &object, method);
    for (size_t i = 0; i < GROUPS; i++) {
        snprintf(text, sizeof text, "group:%s", groups[i % 2]);
        object.text = text;
        object.scope = scopes[i / 2];
        yes |= a->groups[i] && hti_may(policy, who, verb, &object, method);
    }
    return yes;
}

/* Nodes that no rule is for: what the table says of an actor as a whole. */
static bool may(const struct known *a, size_t who, const char *method)
{
    uint32_t word = hti_policy_peer(policy, &people[who]);

    if (a->local_only || closing[who]) {
        return false;
    }
    return word == HTI_MAY_ALL      ? true
           : word == HTI_MAY_RACTOR ? a->told && !a->system
                                    : asked(a, &people[who], HTI_SEND, method);
}

/* What monitors, announcements, links and stops go by. */
static void check_signals(const struct known *a, size_t who)
{
    const struct hti_rights *r = &rights[who];
    uint64_t pid = a->ref.pid;
    bool any = may(a, who, NULL), knows;

    hti_lock(&node->directory->lock);
    knows = hti_rt_may_know(node, r, pid);
    hti_unlock(&node->directory->lock);
    CHECK(knows == any);
    CHECK(hti_rights_may_send(node, r, pid, hti_actor_flags(node, pid),
                              (ht_bytes){}) == any);
    if (closing[who]) {
        CHECK(!hti_rights_may_stop(node, r, pid));
    } else if (hti_policy_has_rules_for(policy, &people[who])) {
        CHECK(hti_rights_may_stop(node, r, pid) ==
              (!a->local_only && asked(a, &people[who], HTI_STOP, NULL)));
    }
}

static void check_all(uint64_t seed)
{
    for (size_t n = 0; n < ACTORS * PEOPLE * 2; n++) {
        const struct known *a = &actors[n % ACTORS];
        size_t who = n / ACTORS % PEOPLE;
        const char *method = methods[n / ACTORS / PEOPLE];
        const struct hti_view view = {.variant = {method, strlen(method)},
                                      .to = a->ref.pid};
        ht_err err = hti_rt_deliver_cast(node, (ht_ref){}, &rights[who], &view);

        check_signals(a, who);
        if ((err != HT_OK && err != HT_EDENIED) ||
            (err == HT_OK) != may(a, who, method)) {
            fail_msg("seed %llu: actor %zu, person %zu, %s: %s",
                     (unsigned long long)seed, n % ACTORS, who, method,
                     ht_errname(err));
        }
    }
    host_run(&host);
}

static void run(uint64_t seed)
{
    random_state = seed;
    memset(&host, 0, sizeof host);
    memset(rights, 0, sizeof rights);
    node = host_new(&host);
    new_rules();
    for (size_t i = 0; i < ACTORS; i++) {
        begin(&actors[i]);
    }
    for (int step = 0; step < STEPS; step++) {
        struct known *a = &actors[pick(ACTORS)];

        switch (pick(8)) {
        case 0:
            new_rules();
            break;
        case 1:
            CHECK_OK(ht_stop(node, a->ref, NULL));
            host_run(&host);
            begin(a);
            break;
        case 2:
        case 3:
        case 4:
            toggle_group(a, pick(GROUPS));
            break;
        default:
            toggle_name(a, pick(NAMES));
        }
        check_all(seed);
    }
    host_free(&host);
    for (size_t i = 0; i < PEOPLE; i++) {
        hti_rights_fini(&rights[i]);
    }
    hti_policy_free(policy);
    policy = NULL;
}

TEST(test_random_rules_names_and_groups)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        run(seed);
    }
}

static bool finds(size_t who, const char *name, bool system)
{
    bool yes;

    hti_lock(&node->directory->lock);
    yes = hti_rt_may_find(node, &rights[who],
                          &(struct hti_told_name){name, 1, system});
    hti_unlock(&node->directory->lock);
    return yes;
}

TEST(test_a_peer_is_told_names_that_it_may_send_to)
{
    static const struct hti_rule rules[] = {
        {.role = "edge", .target = "send cal*"},
        {.role = "edge", .target = "send x method=Get"}};
    struct hti_policy *only;
    char why[200];
    enum { MEMBER = 1, EDGE = 4 };

    memset(&host, 0, sizeof host);
    node = host_new(&host);
    CHECK_OK(hti_policy_new(rules, 2, &only, why, sizeof why));
    hti_rt_set_policy(node, only);
    hti_rt_set_rights(node, &rights[MEMBER], &people[MEMBER]);
    hti_rt_set_rights(node, &rights[EDGE], &people[EDGE]);
    CHECK(finds(EDGE, "calc", false) && finds(EDGE, "x", false));
    CHECK(!finds(EDGE, "calc", true) && !finds(EDGE, "y", false));
    CHECK(finds(MEMBER, "y", false) && finds(MEMBER, "hardtack.y", true));
    host_free(&host);
}

static ht_err cast_to(size_t who, const char *name, const char *method)
{
    const struct hti_view view = {.variant = {method, strlen(method)},
                                  .to_name = {name, strlen(name)}};

    return hti_rt_deliver_cast(node, (ht_ref){}, &rights[who], &view);
}

TEST(test_rights_are_asked_for_the_name_of_an_entity)
{
    static const struct hti_rule rule = {.role = "edge",
                                         .target = "send cart/* method=Get"};
    static const ht_behavior behavior = {.handle = on_message};
    struct hti_policy *only;
    char why[200];
    enum { EDGE = 4 };

    node = host_new(&host);
    CHECK_OK(hti_policy_new(&rule, 1, &only, why, sizeof why));
    hti_rt_set_policy(node, only);
    hti_rt_set_rights(node, &rights[EDGE], &people[EDGE]);
    CHECK_ERR(cast_to(EDGE, "cart/a", "Get"), HT_ENOPROC);
    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.name = HT_ENTITIES, .behavior = &behavior},
        NULL));
    CHECK_OK(cast_to(EDGE, "cart/a", "Get"));
    CHECK_ERR(cast_to(EDGE, "cart/a", "Add"), HT_EDENIED);
    CHECK_ERR(cast_to(EDGE, "bank/a", "Get"), HT_EDENIED);
    CHECK_ERR(cast_to(EDGE, HT_ENTITIES, "Get"), HT_EDENIED);
    host_free(&host);
}

static bool was_shown(const struct hti_rights *, uint64_t)
{
    return true;
}

/* Such rules make the actor ask for each sender. */
TEST(test_method_rules_of_a_role_do_not_affect_other_senders)
{
    static const ht_behavior behavior = {.handle = on_message};
    struct hti_rule rules[CROWD + 2] = {
        {.role = "edge", .target = "*"},
        {.role = "edge", .target = "x method=Get"}};
    struct hti_rights erlang = {.was_shown = was_shown};
    struct hti_policy *only;
    char why[200];
    ht_ref ref;
    enum { EDGE = 4, RACTOR = 5 };

    node = host_new(&host);
    CHECK_OK(hti_policy_new(rules, 2 + add_crowd(rules + 2, CROWD), &only, why,
                            sizeof why));
    hti_rt_set_policy(node, only);
    hti_rt_set_rights(node, &rights[EDGE], &people[EDGE]);
    hti_rt_set_rights(node, &rights[RACTOR], &people[RACTOR]);
    hti_rt_set_rights(node, &erlang,
                      &(struct hti_principal){HTI_ERLANG, .name = "erlang"});
    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &behavior, .unlisted = true}, &ref));
    CHECK_OK(hti_rt_deliver_cast(node, (ht_ref){}, &erlang,
                                 &(struct hti_view){.to = ref.pid}));
    CHECK_OK(ht_register(node, "x", ref));
    CHECK_OK(cast_to(EDGE, "x", "Put"));
    CHECK_ERR(cast_to(RACTOR, "x", "Get"), HT_EDENIED);
    CHECK_OK(hti_rt_deliver_cast(node, (ht_ref){}, &erlang,
                                 &(struct hti_view){.to = ref.pid}));
    erlang.was_shown = NULL;
    CHECK_ERR(hti_rt_deliver_cast(node, (ht_ref){}, &erlang,
                                  &(struct hti_view){.to = ref.pid}),
              HT_EDENIED);
    host_free(&host);
}

static void set_rule(struct hti_rule rule)
{
    struct hti_policy *only;
    char why[200];

    CHECK_OK(hti_policy_new(&rule, 1, &only, why, sizeof why));
    hti_rt_set_policy(node, only);
}

static bool has_rules(const struct hti_rights *peer)
{
    bool yes;

    hti_lock(&node->directory->lock);
    yes = hti_rt_has_rules(node, peer);
    hti_unlock(&node->directory->lock);
    return yes;
}

/* Nothing here takes the peer's word, as a cluster would for the last rule.  So
 * that rule shows whether patterns are tried. */
TEST(test_no_pattern_is_tried_for_a_peer_that_stays)
{
    struct hti_rights peer = {};

    node = host_new(&host);
    set_rule((struct hti_rule){.peer = "a@*", .target = "admin"});
    hti_rt_set_rights(node, &peer,
                      &(struct hti_principal){HTI_CERTIFIED, .name = "a@h"});
    CHECK(has_rules(&peer));
    hti_rt_set_rights(node, &peer,
                      &(struct hti_principal){HTI_CERTIFIED, .name = "b@h"});
    set_rule((struct hti_rule){.peer = "b@*", .target = "admin"});
    CHECK(!has_rules(&peer));
    CHECK(!hti_rt_may(node, &peer, HTI_ADMIN,
                      &(struct hti_object){.text = "hardtack.admin"}, "Stop"));
    hti_rights_fini(&peer);
    host_free(&host);
}

/* The Erlang node loses its rule.  The ractor node has none, and so stays. */
TEST(test_a_link_that_new_rules_close_may_do_nothing)
{
    static const ht_behavior behavior = {.handle = on_message};
    struct hti_rights closed = {.was_shown = was_shown}, stays = {};
    ht_ref listed, unlisted;

    node = host_new(&host);
    CHECK_OK(ht_spawn(node,
                      &(ht_actor_spec){.name = "calc", .behavior = &behavior},
                      &listed));
    CHECK_OK(ht_spawn(node,
                      &(ht_actor_spec){.behavior = &behavior, .unlisted = true},
                      &unlisted));
    CHECK_OK(ht_register(node, "x", unlisted));
    set_rule((struct hti_rule){.role = "erlang", .target = "x method=Get"});
    hti_rt_set_rights(node, &closed,
                      &(struct hti_principal){HTI_ERLANG, .name = "erlang"});
    hti_rt_set_rights(node, &stays,
                      &(struct hti_principal){HTI_RACTOR, .name = "ractor"});
    atomic_store(&closed.word, 0);
    hti_rt_set_policy(node, NULL);
    CHECK(!hti_rights_may_stop(node, &closed, unlisted.pid));
    CHECK(!hti_rights_may_stop(node, &closed, listed.pid));
    CHECK(!hti_rt_may_join(node, &closed, NULL, "room"));
    CHECK_ERR(hti_rt_deliver_cast(node, (ht_ref){}, &closed,
                                  &(struct hti_view){.to = unlisted.pid}),
              HT_EDENIED);
    CHECK(!hti_rights_may_stop(node, &stays, unlisted.pid));
    CHECK(hti_rights_may_stop(node, &stays, listed.pid));
    CHECK(hti_rt_may_join(node, &stays, NULL, "room"));
    host_free(&host);
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* The table of rights, cell by cell, and random rules against a second, naive
 * reading of them. */
#include <hardtack/layer.h>

#include <fnmatch.h>

#include "base/access/policy.h"
#include "tests/lib/check.h"

#define ROUNDS 3000

static char why[300];

/* ---- the defaults ------------------------------------------------------- */

static const struct hti_object objects[] = {
    {.text = "calc"},
    {.text = "ref"},
    {.text = "hardtack.kv"},
    {.text = "client-1", .system = true},
    {.text = "b@h:calc"},
    {.text = "b@h:hardtack.admin"},
    {.text = "group:rooms"},
    {.text = "group:rooms", .scope = "hardtack.clients"},
};
#define OBJECTS (sizeof(objects) / sizeof(objects[0]))
static const enum hti_verb verbs[] = {HTI_SEND, HTI_JOIN, HTI_SEE, HTI_STOP,
                                      HTI_ADMIN};
#define VERBS 5

/* A row a principal, a word a verb, a letter an object: y is yes. */
static const char *const rights[][VERBS] = {
    [HTI_ADMINISTRATOR] = {"yyyyyyyy", "yyyyyyyy", "yyyyyyyy", "yy--y-y-",
                           "yyyyyyyy"},
    [HTI_MEMBER] = {"yyyyyyyy", "yyyyyyyy", "yyyyyyyy", "yy--y-y-", "yyyyyyyy"},
    [HTI_CERTIFIED] = {"yyyyyyyy", "yyyyyyyy", "yyyyyyyy", "yy--y-y-",
                       "--------"},
    [HTI_ROLE] = {"--------", "--------", "--------", "--------", "--------"},
    [HTI_RACTOR] = {"y---y-y-", "y---y-y-", "y---y-y-", "y---y-y-", "--------"},
    [HTI_ERLANG] = {"y---y-y-", "y---y-y-", "y---y-y-", "y---y-y-", "--------"},
    [HTI_CLIENT] = {"--------", "--------", "--------", "--------", "--------"},
};

TEST(test_the_table_of_defaults)
{
    for (int kind = HTI_ADMINISTRATOR; kind <= HTI_CLIENT; kind++) {
        const struct hti_principal who = {.kind = (enum hti_principal_kind)kind,
                                          .name = "a@h"};

        for (size_t v = 0; v < VERBS; v++) {
            for (size_t i = 0; i < OBJECTS; i++) {
                if (hti_may(NULL, &who, verbs[v], &objects[i], NULL) !=
                    (rights[kind][v][i] == 'y')) {
                    fail_msg("kind %d verb %d %s", kind, verbs[v],
                             objects[i].text);
                }
            }
        }
    }
}

/* ---- random rules ------------------------------------------------------- */

static uint64_t seed;

static size_t pick(size_t count)
{
    seed = seed * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (size_t)(seed >> 33) % count;
}

static const char *const claims[] = {"a", "role=op"};

static const struct hti_principal people[] = {
    {HTI_ADMINISTRATOR, .name = "a@h"},
    {HTI_MEMBER, .name = "a@h"},
    {HTI_CERTIFIED, .name = "a@h"},
    {HTI_CERTIFIED, .name = "ops-1@h"},
    {HTI_ROLE, .name = "edge"},
    {HTI_ROLE, .name = "a@h"},
    {HTI_RACTOR, .name = "ractor"},
    {HTI_CLIENT, .name = ""},
    {HTI_CLIENT, .name = "u", .has_token = true, .claims = claims,
     .claims_count = 2},
};
#define PEOPLE (sizeof(people) / sizeof(people[0]))

/* Each with the people it is about, in their order. */
static const struct selector {
    struct hti_rule rule;
    const char *who;
} selectors[] = {
    {{.role = "edge"}, "----y----"},     {{.role = "a@h"}, "-----y---"},
    {{.role = "ractor"}, "------y--"},   {{.peer = "a@h"}, "--y------"},
    {{.peer = "ops-*@*"}, "---y-----"},  {{.peer = "*"}, "--yy-----"},
    {{.claim = "role=op"}, "--------y"}, {{.claim = "*"}, "--------y"},
    {{.claim = "x=y"}, "---------"},     {{0}, "-------yy"},
};
/* Each with the objects that it is about, in their order. */
static const struct pattern {
    const char *text, *objects;
} patterns[] = {
    {"calc", "y-------"},     {"c*", "y-------"}, /* not client-1 */
    {"client-1", "---y----"}, {"*", "yy--y-y-"},
    {"ref", "-y------"},      {"hardtack.kv", "--y-----"},
    {"b@h:*", "----y---"},    {"group:rooms", "------y-"},
    {"group:*", "------y-"},  {"group:* scope=hardtack.clients", "-------y"},
};
static const struct {
    const char *word;
    unsigned verbs;
} words[] = {
    {"", HTI_SEND | HTI_SEE}, {"send ", HTI_SEND},     {"join ", HTI_JOIN},
    {"see ", HTI_SEE},        {"subscribe ", HTI_SEE}, {"stop ", HTI_STOP},
};

struct drawn {
    const struct selector *selector;
    const char *objects;
    unsigned verbs;
    bool get; /* method=Get */
    char text[100];
};

static struct drawn draw(void)
{
    size_t p = pick(sizeof(patterns) / sizeof(patterns[0]));
    size_t v = pick(sizeof(words) / sizeof(words[0]));
    struct drawn d = {
        .selector = &selectors[pick(sizeof(selectors) / sizeof(selectors[0]))],
        .objects = patterns[p].objects,
        .verbs = words[v].verbs,
        .get = pick(3) == 0,
    };

    if (pick(10) == 0) {
        d.objects = "--y--y--";
        d.verbs = HTI_SEND | HTI_ADMIN;
        d.get = false;
        snprintf(d.text, sizeof(d.text), "admin");
    } else {
        snprintf(d.text, sizeof(d.text), "%s%s%s", words[v].word,
                 patterns[p].text, d.get ? " method=Get" : "");
    }
    return d;
}

static bool naive(const struct drawn *rules,
                  size_t count,
                  size_t who,
                  size_t verb,
                  size_t object,
                  const char *method)
{
    bool named = false, yes = false;

    for (size_t i = 0; i < count; i++) {
        bool about = rules[i].selector->who[who] == 'y';

        named |= about;
        yes |= about && (rules[i].verbs & (unsigned)verbs[verb]) != 0 &&
               rules[i].objects[object] == 'y' &&
               (!rules[i].get || strcmp(method, "Get") == 0);
    }
    return named ? yes : rights[people[who].kind][verb][object] == 'y';
}

/* What one AND says, and hti_may() where that leaves it open. */
static bool by_words(const struct hti_policy *policy, size_t who, size_t object)
{
    uint32_t senders = hti_policy_senders(policy, &objects[object]);

    return (hti_policy_peer(policy, &people[who]) & HTI_MAY_NAMED & senders) !=
               0 ||
           (senders & HTI_MAY_ASK) != 0;
}

static void check_round(const struct hti_policy *policy,
                        const struct drawn *rules,
                        size_t count)
{
    static const char *const methods[] = {"Get", "Put"};

    for (size_t n = 0; n < PEOPLE * VERBS * OBJECTS * 2; n++) {
        size_t who = n % PEOPLE, verb = n / PEOPLE % VERBS;
        size_t object = n / PEOPLE / VERBS % OBJECTS;
        const char *method = methods[n / PEOPLE / VERBS / OBJECTS];
        bool may = hti_may(policy, &people[who], verbs[verb], &objects[object],
                           method);

        if (may != naive(rules, count, who, verb, object, method)) {
            for (size_t i = 0; i < count; i++) {
                print_error("  %s: %s\n", rules[i].selector->who,
                            rules[i].text);
            }
            fail_msg("person %zu verb %d %s %s: %d", who, verbs[verb],
                     objects[object].text, method, may);
        }
        if (verbs[verb] == HTI_SEND && may &&
            (hti_policy_peer(policy, &people[who]) & HTI_MAY_NAMED) != 0) {
            CHECK(by_words(policy, who, object));
        }
    }
}

TEST(test_random_rules)
{
    for (seed = 1; seed <= ROUNDS;) {
        uint64_t next = seed + 1;
        struct hti_policy *policy = NULL;
        struct hti_rule rules[8];
        struct drawn drawn[8];
        size_t count = pick(9);

        for (size_t i = 0; i < count; i++) {
            drawn[i] = draw();
            rules[i] = drawn[i].selector->rule;
            rules[i].target = drawn[i].text;
        }
        CHECK_OK(hti_policy_new(rules, count, &policy, why, sizeof(why)));
        CHECK(hti_policy_equal(policy, policy));
        check_round(policy, drawn, count);
        hti_policy_free(policy);
        seed = next;
    }
}

/* Up to five letters of few kinds, so that many words begin with others. */
static void draw_word(char word[8], const char *end)
{
    size_t len = 1 + pick(5);

    for (size_t i = 0; i < len; i++) {
        word[i] = "!a~"[pick(3)];
    }
    strcpy(word + len, end);
}

/* ---- many rules, for many principals ------------------------------------ */

#define MANY 600
#define SET  6 /* targets */

/* The rules as the test itself reads them. */
static struct many_rule {
    enum hti_principal_kind kind;
    char who[8], pattern[8], method[8], text[64];
    const char *scope;
    enum hti_verb verb;
} many_rules[MANY];

static struct one {
    char text[16];
    struct hti_object object;
} ones[SET];

static const char *const scopes[] = {NULL, NULL, "s", "t"};
static const enum hti_principal_kind kinds[] = {HTI_ROLE, HTI_CERTIFIED,
                                                HTI_CLIENT};

/* One of ten times as many names. */
static void draw_who(char who[8], size_t letters)
{
    snprintf(who, 8, "%c%c", (char)('0' + pick(10)),
             (char)('0' + pick(letters)));
}

static struct hti_rule draw_one_of_many(struct many_rule *r, size_t letters)
{
    size_t verb = pick(3) == 0 ? pick(4) : 0;

    *r = (struct many_rule){
        .kind = kinds[pick(3)], .scope = scopes[pick(4)], .verb = verbs[verb]};
    draw_who(r->who, letters);
    if (r->kind == HTI_CERTIFIED && pick(8) == 0) {
        r->who[pick(2)] = '*';
    }
    draw_word(r->pattern, pick(3) == 0 ? "*" : "");
    if (pick(2) == 0) {
        draw_word(r->method, "");
        r->method[2] = '\0';
    }
    snprintf(r->text, sizeof r->text, "%s group:%.7s%s%.7s%s%.1s",
             (const char *[]){"send", "join", "see", "stop"}[verb], r->pattern,
             r->method[0] != '\0' ? " method=" : "", r->method,
             r->scope != NULL ? " scope=" : "",
             r->scope != NULL ? r->scope : "");
    return (struct hti_rule){.role = r->kind == HTI_ROLE ? r->who : NULL,
                             .peer = r->kind == HTI_CERTIFIED ? r->who : NULL,
                             .claim = r->kind == HTI_CLIENT ? r->who : NULL,
                             .target = r->text};
}

static bool is_for(const struct many_rule *r, const struct hti_principal *who)
{
    if (r->kind != who->kind) {
        return false;
    }
    return who->kind != HTI_CLIENT
               ? fnmatch(r->who, who->name, 0) == 0
               : who->has_token && (strcmp(r->who, who->claims[0]) == 0 ||
                                    strcmp(r->who, who->claims[1]) == 0);
}

static bool any_is_for(const struct hti_principal *who)
{
    for (size_t i = 0; i < MANY; i++) {
        if (is_for(&many_rules[i], who)) {
            return true;
        }
    }
    return false;
}

static bool any_of_many(const struct hti_principal *who,
                        enum hti_verb verb,
                        const struct one *one,
                        const char *method)
{
    for (const struct many_rule *r = many_rules; r < many_rules + MANY; r++) {
        if (r->verb == verb && r->scope == one->object.scope &&
            is_for(r, who) &&
            fnmatch(r->pattern, one->text + strlen("group:"), 0) == 0 &&
            (method == NULL || r->method[0] == '\0' ||
             strcmp(r->method, method) == 0)) {
            return true;
        }
    }
    return false;
}

/* Asks about each target, and about the set of them.  Returns the latter. */
static bool ask_many(const struct hti_policy *policy,
                     const struct hti_principal *who,
                     const struct hti_target_set *set)
{
    const struct hti_object all = {.text = "ref", .set = set};
    enum hti_verb verb = verbs[pick(3) == 0 ? pick(4) : 0];
    bool named = any_is_for(who), any = false;
    uint32_t senders = 0, word = hti_policy_peer(policy, who);
    char text[8];
    const char *method = pick(4) == 0 ? NULL : text;

    draw_word(text, "");
    text[2] = '\0';
    CHECK(hti_policy_has_rules_for(policy, who) == named);
    for (const struct one *one = ones; one < ones + SET; one++) {
        bool may = any_of_many(who, verb, one, method);

        CHECK(hti_may(policy, who, verb, &one->object, method) ==
              (named ? may : who->kind == HTI_CERTIFIED));
        senders |= hti_policy_senders(policy, &one->object);
        any |= may;
    }
    CHECK((verb & (HTI_SEND | HTI_STOP)) == 0 ||
          hti_may(policy, who, verb, &all, method) == any);
    CHECK(hti_policy_senders(policy, &all) == senders);
    if (named && verb == HTI_SEND) {
        CHECK((word & ~HTI_MAY_NAMED) == 0);
        CHECK((word & senders) != 0 ? any
                                    : !any || (senders & HTI_MAY_ASK) != 0);
    }
    return any;
}

static bool ask_anybody(const struct hti_policy *policy,
                        const struct hti_target_set *set,
                        size_t letters)
{
    char name[8], other[8];
    struct hti_principal who = {
        kinds[pick(3)], .name = name, .has_token = pick(8) != 0,
        .claims = (const char *[]){other, name}, .claims_count = 2};
    uint32_t *wildcards;
    bool may;

    draw_who(name, letters + 1); /* some have no rule */
    draw_who(other, letters);
    wildcards = pick(2) == 0 ? hti_policy_wildcards(policy, &who) : NULL;
    who.wildcards = wildcards;
    may = ask_many(policy, &who, set);
    free(wildcards);
    return may;
}

TEST(test_each_rule_is_found_among_many)
{
    unsigned allowed = 0;

    for (unsigned policies = 0; policies < 20; policies++) {
        size_t letters = policies % 2 == 0 ? 1 : 10;
        struct hti_target_set *set = hti_target_set_new();
        struct hti_policy *policy = NULL;
        struct hti_rule rules[MANY];

        for (size_t i = 0; i < MANY; i++) {
            rules[i] = draw_one_of_many(&many_rules[i], letters);
        }
        CHECK_OK(hti_policy_new(rules, MANY, &policy, why, sizeof(why)));
        for (unsigned round = 0; round < 2000; round++) {
            struct one *one = &ones[round % SET];

            if (round >= SET) {
                allowed += ask_anybody(policy, set, letters);
                CHECK(hti_target_set_change(set, policy, &one->object, -1));
            }
            draw_word(stpcpy(one->text, "group:"), "");
            one->object = (struct hti_object){.text = one->text,
                                              .scope = scopes[pick(4)]};
            CHECK(hti_target_set_change(set, policy, &one->object, 1));
        }
        hti_target_set_free(set);
        hti_policy_free(policy);
    }
    CHECK(allowed > 4000);
}

TEST(test_each_rule_may_have_its_own_role)
{
    static struct hti_rule rules[HTI_RULES_MAX];
    static char names[HTI_RULES_MAX][8];
    struct hti_policy *policy = NULL;

    for (size_t i = 0; i < HTI_RULES_MAX; i++) {
        snprintf(names[i], sizeof(names[i]), "r%zu", i);
        rules[i] = (struct hti_rule){.role = names[i], .target = names[i]};
    }
    CHECK_OK(hti_policy_new(rules, HTI_RULES_MAX, &policy, why, sizeof why));
    for (size_t i = 0; i < HTI_RULES_MAX; i++) {
        const struct hti_principal who = {HTI_ROLE, .name = names[i]};
        struct hti_object target = {.text = names[i]};

        CHECK(hti_may(policy, &who, HTI_SEND, &target, "Get"));
        target.text = names[(i + 1) % HTI_RULES_MAX];
        CHECK(!hti_may(policy, &who, HTI_SEND, &target, "Get"));
    }
    hti_policy_free(policy);
}

TEST(test_rules_about_users_have_a_limit_of_their_own)
{
    enum { COUNT = HTI_RULES_MAX + HTI_USER_RULES_MAX };
    static struct hti_rule rules[COUNT + 1];
    struct hti_policy *policy = NULL;

    for (size_t i = 0; i <= COUNT; i++) {
        rules[i].role = "edge";
        rules[i].target = i < HTI_RULES_MAX ? "echo"
                          : i % 2 == 0      ? "deny user"
                                            : "send hardtack.users";
    }
    CHECK_OK(hti_policy_new(rules, COUNT, &policy, why, sizeof why));
    hti_policy_free(policy);
    CHECK_ERR(hti_policy_new(rules, COUNT + 1, &policy, why, sizeof why),
              HT_ECONFIG);
    assert_string_equal(why, "more than 8192 rules about users");
    rules[COUNT - 1].target = "other";
    CHECK_ERR(hti_policy_new(rules, COUNT, &policy, why, sizeof why),
              HT_ECONFIG);
    assert_string_equal(why, "more than 4096 rules");
}

TEST(test_a_ractor_node_needs_a_rule_to_name_a_user)
{
    const struct hti_principal who = {HTI_RACTOR, .name = "ractor"};
    const struct hti_rule rule = {"ractor", .target = "send hardtack.users"};
    struct hti_policy *policy = NULL;

    CHECK((hti_policy_restriction(NULL, &who) & HT_RESTRICT_USER) != 0);
    CHECK_OK(hti_policy_new(&rule, 1, &policy, why, sizeof why));
    CHECK((hti_policy_restriction(policy, &who) & HT_RESTRICT_USER) == 0);
    hti_policy_free(policy);
}

TEST(test_what_is_no_rule)
{
    static const struct hti_rule bad[] = {
        {0},
        {.target = ""},
        {.target = "a*b"},
        {.target = "*a"},
        {.target = "send"},
        {.role = "", .target = "a"},
        {.role = "a", .peer = "b", .target = "a"},
        {.target = "a method="},
        {.target = "a method=x method=y"},
        {.target = "a scope=x"},
        {.target = "a b"},
        {.target = "a\tb"},
        {.target = "\xff"},
    };
    struct hti_policy *policy = NULL;

    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        if (i != 4) { /* an actor may have that name */
            CHECK_ERR(hti_policy_new(&bad[i], 1, &policy, why, sizeof(why)),
                      HT_ECONFIG);
            CHECK(why[0] != '\0');
        }
    }
}

static bool user_may(const char *rule, const char *user, const char *target)
{
    const struct hti_principal who = {.kind = HTI_CLIENT,
                                      .name = user != NULL ? user : "",
                                      .has_token = user != NULL};
    struct hti_policy *policy = NULL;
    bool may;

    CHECK_OK(hti_policy_new(&(struct hti_rule){.claim = "*", .target = rule}, 1,
                            &policy, why, sizeof(why)));
    may = hti_may(policy, &who, HTI_SEND, &(struct hti_object){.text = target},
                  NULL);
    hti_policy_free(policy);
    return may;
}

TEST(test_a_rule_for_the_own_user)
{
    static const struct hti_rule bad[] = {
        {.claim = "*", .target = "{user}"},
        {.claim = "*", .target = "cart{user}"},
        {.claim = "*", .target = "{user}/cart"},
        {.claim = "*", .target = "cart/{user}*"},
        {.role = "edge", .target = "cart/{user}"},
        {.target = "cart/{user}"},
    };
    struct hti_policy *policy = NULL;

    CHECK(user_may("cart/{user}", "alice", "cart/alice"));
    CHECK(user_may("group:news-{user}", "alice", "group:news-alice"));
    CHECK(!user_may("cart/{user}", "al", "cart/alice"));
    CHECK(!user_may("cart/{user}", "alice", "cart/al"));
    CHECK(!user_may("cart/{user}", "alice", "cart/{user}"));
    CHECK(!user_may("cart/{user}", "*", "cart/alice"));
    CHECK(!user_may("group:news-{user}", NULL, "group:news-"));
    CHECK(!user_may("group:{user}", "hardtack.kv", "group:hardtack.kv"));
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        CHECK_ERR(hti_policy_new(&bad[i], 1, &policy, why, sizeof(why)),
                  HT_ECONFIG);
    }
}

CHECK_MAIN(NULL, NULL)

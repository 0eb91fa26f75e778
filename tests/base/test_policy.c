/* SPDX-License-Identifier: Apache-2.0 */
/* The table of rights, cell by cell, and random rules against a second, naive
 * reading of them. */
#include <fnmatch.h>

#include "base/policy.h"
#include "tests/lib/check.h"

#define ROUNDS 3000

static char why[300];

/* ---- the defaults ------------------------------------------------------- */

static const struct hti_object objects[] = {
    {.text = "calc"},
    {.text = "ref"},
    {.text = "hardtack.kv"},
    {.text = "client-1", .own = true},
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

static void test_the_table_of_defaults(void **state)
{
    (void)state;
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

static bool has_claim(const void *token, const char *claim)
{
    return strcmp(token, claim) == 0;
}

static const struct hti_principal people[] = {
    {HTI_ADMINISTRATOR, .name = "a@h"},
    {HTI_MEMBER, .name = "a@h"},
    {HTI_CERTIFIED, .name = "a@h"},
    {HTI_CERTIFIED, .name = "ops-1@h"},
    {HTI_ROLE, .name = "edge"},
    {HTI_ROLE, .name = "a@h"},
    {HTI_RACTOR, .name = "ractor"},
    {HTI_CLIENT, .name = ""},
    {HTI_CLIENT, .name = "u", .token = "role=op", .has_claim = has_claim},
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
           (senders & HTI_MAY_METHODS) != 0;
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

static void test_random_rules(void **state)
{
    (void)state;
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

/* The rules of a test with many, as the test itself reads them. */
static struct {
    char role[4], pattern[8], method[8], text[32];
    bool stop;
} many_rules[300];
#define MANY (sizeof many_rules / sizeof many_rules[0])

static struct hti_policy *draw_many(void)
{
    struct hti_policy *policy = NULL;
    struct hti_rule rules[MANY];

    memset(many_rules, 0, sizeof many_rules);
    for (size_t i = 0; i < MANY; i++) {
        snprintf(many_rules[i].role, 4, "r%c", (char)('0' + pick(8)));
        draw_word(many_rules[i].pattern, pick(4) == 0 ? "*" : "");
        if (pick(8) != 0) {
            draw_word(many_rules[i].method, "");
        }
        many_rules[i].stop = pick(8) == 0;
        snprintf(many_rules[i].text, sizeof many_rules[i].text, "%s %.7s%s%.7s",
                 many_rules[i].stop ? "stop" : "send", many_rules[i].pattern,
                 many_rules[i].method[0] != '\0' ? " method=" : "",
                 many_rules[i].method);
        rules[i] = (struct hti_rule){.role = many_rules[i].role,
                                     .target = many_rules[i].text};
    }
    CHECK_OK(hti_policy_new(rules, MANY, &policy, why, sizeof(why)));
    return policy;
}

static bool
any_of_many(const char *role, bool stop, const char *name, const char *method)
{
    for (size_t i = 0; i < MANY; i++) {
        if (strcmp(many_rules[i].role, role) == 0 &&
            many_rules[i].stop == stop &&
            fnmatch(many_rules[i].pattern, name, 0) == 0 &&
            (method == NULL || many_rules[i].method[0] == '\0' ||
             strcmp(many_rules[i].method, method) == 0)) {
            return true;
        }
    }
    return false;
}

/* Asks about each name, and about the set of them, which counts has. */
static void
ask_many(const struct hti_policy *policy, char names[][8], uint32_t *counts)
{
    const struct hti_object set = {.text = "ref", .counts = counts};
    const struct hti_principal who = {HTI_ROLE,
                                      .name = many_rules[pick(MANY)].role};
    bool stop = pick(4) == 0, any = false;
    enum hti_verb verb = stop ? HTI_STOP : HTI_SEND;
    uint32_t senders = 0;
    char word[8];
    const char *method = stop || pick(4) == 0 ? NULL : word;

    draw_word(word, "");
    for (size_t i = 0; i < 4; i++) {
        const struct hti_object one = {.text = names[i]};
        bool may = any_of_many(who.name, stop, names[i], method);

        CHECK(hti_may(policy, &who, verb, &one, method) == may);
        senders |= hti_policy_senders(policy, &one);
        any |= may;
    }
    CHECK(hti_may(policy, &who, verb, &set, method) == any);
    CHECK(hti_policy_senders(policy, &set) == senders);
}

static void test_each_rule_is_found_among_many(void **state)
{
    (void)state;
    for (unsigned policies = 0; policies < 20; policies++) {
        struct hti_policy *policy = draw_many();
        uint32_t *counts = calloc(hti_policy_counters(policy), sizeof *counts);
        char names[4][8];

        for (unsigned round = 0; round < 1000; round++) {
            const struct hti_object one = {.text = names[round % 4]};

            if (round >= 4) {
                ask_many(policy, names, counts);
                hti_policy_count(policy, &one, -1, counts);
            }
            draw_word(names[round % 4], "");
            hti_policy_count(policy, &one, 1, counts);
        }
        free(counts);
        hti_policy_free(policy);
    }
}

static void test_what_is_no_rule(void **state)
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
    struct hti_rule many[HTI_NAMED_MAX + 1];
    char names[HTI_NAMED_MAX + 1][8];
    struct hti_policy *policy = NULL;

    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        if (i != 4) { /* an actor may have that name */
            CHECK_ERR(hti_policy_new(&bad[i], 1, &policy, why, sizeof(why)),
                      HT_ECONFIG);
            CHECK(why[0] != '\0');
        }
    }
    for (size_t i = 0; i <= HTI_NAMED_MAX; i++) {
        snprintf(names[i], sizeof(names[i]), "r%zu", i);
        many[i] = (struct hti_rule){.role = names[i], .target = "a"};
    }
    CHECK_ERR(hti_policy_new(many, HTI_NAMED_MAX + 1, &policy, why, sizeof why),
              HT_ECONFIG);
    CHECK_OK(hti_policy_new(many, HTI_NAMED_MAX, &policy, why, sizeof why));
    hti_policy_free(policy);
}

static bool user_may(const char *rule, const char *user, const char *target)
{
    const struct hti_principal who = {
        .kind = HTI_CLIENT, .name = user != NULL ? user : "", .token = user};
    struct hti_policy *policy = NULL;
    bool may;

    CHECK_OK(hti_policy_new(&(struct hti_rule){.claim = "*", .target = rule}, 1,
                            &policy, why, sizeof(why)));
    may = hti_may(policy, &who, HTI_SEND, &(struct hti_object){.text = target},
                  NULL);
    hti_policy_free(policy);
    return may;
}

static void test_a_rule_for_the_own_user(void **state)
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

    (void)state;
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

CHECK_MAIN(cmocka_unit_test(test_a_rule_for_the_own_user),
           cmocka_unit_test(test_the_table_of_defaults),
           cmocka_unit_test(test_random_rules),
           cmocka_unit_test(test_each_rule_is_found_among_many),
           cmocka_unit_test(test_what_is_no_rule))

/* SPDX-License-Identifier: Apache-2.0 */
#include "base/policy.h"

#include <hardtack/actor.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/tree.h"
#include "base/utf8.h"

#define FIRST_BIT 10 /* the bit of HTI_MAY_NAMED */
#define USER      "{user}"

struct rule {
    struct hti_rule as; /* a copy of the rule as it was given */
    const char *target; /* this and the next two point into text */
    const char *method; /* NULL: any */
    const char *scope;  /* NULL: the default scope */
    /* The length of its stem, with which all that it matches begins: target
     * without * or USER at its end. */
    size_t len;
    bool any_rest;  /* target ends in a * */
    bool user_rest; /* target ends in USER */
    bool admin;     /* the target is "admin": Hardtack's own actors */
    unsigned verbs;
    uint32_t bit; /* the principal's; 0: clients */
    char *text;
    const struct rule *first; /* with the same stem */
    /* The last rule whose stem is a shorter prefix of this one's, or NULL. */
    const struct rule *wider;
};

/* A principal may send this method to some target. */
struct grant {
    const char *method;
    uint32_t bit;
};

/* The counters of hti_policy_count(): these for each principal, and then one
 * for each grant. */
enum { MAY_STOP, MAY_SEND_ALL, MAY_SEND_SOME, COUNTERS_EACH };

struct hti_policy {
    /* For each bit, a rule as it was given, which says whose bit it is. */
    struct hti_rule named[HTI_NAMED_MAX];
    unsigned named_count;
    struct grant *grants; /* sorted */
    size_t grants_count;
    size_t count;
    struct rule rules[]; /* sorted by stem, and then by method */
};

/* ---- making ------------------------------------------------------------- */

static bool equal(const char *a, const char *b)
{
    return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

/* Reads the verbs at the start of *text, and moves *text behind them. */
static unsigned read_verbs(char **text)
{
    static const struct {
        const char *word;
        unsigned verbs;
    } words[] = {
        {"send", HTI_SEND},     {"join", HTI_JOIN}, {"see", HTI_SEE},
        {"subscribe", HTI_SEE}, {"stop", HTI_STOP},
    };
    size_t len = strcspn(*text, " ");

    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if ((*text)[len] == ' ' && strlen(words[i].word) == len &&
            strncmp(*text, words[i].word, len) == 0) {
            *text += len + strspn(*text + len, " ");
            return words[i].verbs;
        }
    }
    return HTI_SEND | HTI_SEE;
}

/* Reads "method=NAME" and "scope=NAME" after the target.  Returns false for
 * anything else. */
static bool read_options(struct rule *rule, char *text)
{
    char *word;

    while ((word = strsep(&text, " ")) != NULL) {
        const char **into = strncmp(word, "method=", 7) == 0  ? &rule->method
                            : strncmp(word, "scope=", 6) == 0 ? &rule->scope
                                                              : NULL;

        if (word[0] == '\0') {
            continue;
        }
        if (into == NULL || *into != NULL) {
            return false;
        }
        *into = strchr(word, '=') + 1;
        if (**into == '\0') {
            return false;
        }
    }
    return true;
}

/* USER must follow a beginning that settles the kind of the target.  Otherwise
 * a user named "calculator" or "b@host:calculator" would reach that actor. */
static bool read_user(struct rule *rule)
{
    const char *user = strstr(rule->target, USER);

    if (user == NULL) {
        return true;
    }
    rule->user_rest = true;
    rule->len = (size_t)(user - rule->target);
    return rule->as.claim != NULL && strcmp(user, USER) == 0 &&
           (strchr(rule->target, '/') != NULL ||
            strncmp(rule->target, "group:", 6) == 0);
}

static bool read_target(struct rule *rule)
{
    char *text = rule->text;
    const char *star;
    char *rest;

    rule->verbs = read_verbs(&text);
    rest = strchr(text, ' ');
    if (rest != NULL) {
        *rest++ = '\0';
        if (!read_options(rule, rest)) {
            return false;
        }
    }
    rule->admin = text == rule->text && strcmp(text, "admin") == 0;
    if (rule->admin) {
        rule->verbs = HTI_SEND | HTI_ADMIN;
    }
    rule->target = text;
    rule->len = rule->admin ? 0 : strlen(text);
    star = strchr(text, '*');
    rule->any_rest = star != NULL;
    rule->len -= rule->any_rest;
    return text[0] != '\0' && strpbrk(text, "\t\r\n") == NULL &&
           (star == NULL || star[1] == '\0') &&
           (rule->scope == NULL || strncmp(text, "group:", 6) == 0) &&
           hti_utf8_valid(text, strlen(text));
}

static char *copy(const char *text)
{
    return text != NULL ? strdup(text) : NULL;
}

static bool is_one_principal(const struct hti_rule *rule)
{
    const char *given[] = {rule->role, rule->peer, rule->claim};
    int count = 0;

    for (size_t i = 0; i < 3; i++) {
        count += given[i] != NULL;
        if (given[i] != NULL && given[i][0] == '\0') {
            return false;
        }
    }
    return count <= 1;
}

static ht_err rule_init(struct rule *rule, const struct hti_rule *from)
{
    if (from->target == NULL || strlen(from->target) > HTI_TARGET_MAX ||
        !is_one_principal(from)) {
        return HT_ECONFIG;
    }
    rule->as = (struct hti_rule){copy(from->role), copy(from->peer),
                                 copy(from->claim), copy(from->target)};
    rule->text = copy(from->target);
    if (rule->text == NULL || rule->as.target == NULL ||
        (from->role != NULL && rule->as.role == NULL) ||
        (from->peer != NULL && rule->as.peer == NULL) ||
        (from->claim != NULL && rule->as.claim == NULL)) {
        return HT_ENOMEM;
    }
    return read_target(rule) && read_user(rule) ? HT_OK : HT_ECONFIG;
}

/* The bit of the rule's principal, which all its rules share; 0: all are in
 * use. */
static uint32_t bit_of(struct hti_policy *policy, const struct hti_rule *rule)
{
    for (unsigned i = 0; i < HTI_NAMED_MAX; i++) {
        if (i == policy->named_count) {
            policy->named[policy->named_count++] = *rule;
        }
        if (equal(policy->named[i].role, rule->role) &&
            equal(policy->named[i].peer, rule->peer)) {
            return 1u << (FIRST_BIT + i);
        }
    }
    return 0;
}

static ht_err add(struct hti_policy *policy,
                  const struct hti_rule *from,
                  char *why,
                  size_t why_len)
{
    struct rule *rule = &policy->rules[policy->count];
    ht_err err = rule_init(rule, from);

    if (err == HT_OK && (from->role != NULL || from->peer != NULL)) {
        rule->bit = bit_of(policy, &rule->as);
        if (rule->bit == 0) {
            snprintf(why, why_len, "rules are for more than %d nodes and roles",
                     HTI_NAMED_MAX);
            err = HT_ECONFIG;
        }
    } else if (err == HT_ECONFIG) {
        snprintf(why, why_len,
                 "\"%s\": expected a role, a peer or a claim, and NAME, "
                 "NODE:NAME, TYPE/ID or group:NAME, with * at its end or not "
                 "at all; with a claim, the last two may end in " USER,
                 from->target != NULL ? from->target : "");
    }
    policy->count++;
    return err;
}

/* NULL, which is any method, comes first. */
static int compare_methods(const char *a, const char *b)
{
    return a != NULL && b != NULL ? strcmp(a, b) : (a != NULL) - (b != NULL);
}

static int compare_rules(const void *left, const void *right)
{
    const struct rule *a = left, *b = right;
    int order = memcmp(a->target, b->target, a->len < b->len ? a->len : b->len);

    order = hti_then(order, a->len, b->len);
    return order != 0 ? order : compare_methods(a->method, b->method);
}

static int compare_grants(const void *left, const void *right)
{
    const struct grant *a = left, *b = right;

    return hti_then(strcmp(a->method, b->method), a->bit, b->bit);
}

static bool stem_begins(const struct rule *rule, const struct rule *other)
{
    return rule->len <= other->len &&
           memcmp(rule->target, other->target, rule->len) == 0;
}

static void place(struct rule *rule, const struct rule *before)
{
    while (before != NULL && !stem_begins(before, rule)) {
        before = before->wider;
    }
    if (before != NULL && before->len == rule->len) {
        rule->first = before->first;
        rule->wider = before->wider;
    } else {
        rule->first = rule;
        rule->wider = before;
    }
}

static void sort(struct hti_policy *policy)
{
    qsort(policy->rules, policy->count, sizeof(policy->rules[0]),
          compare_rules);
    for (size_t i = 0; i < policy->count; i++) {
        struct rule *rule = &policy->rules[i];

        place(rule, i > 0 ? rule - 1 : NULL);
        if (rule->bit != 0 && rule->method != NULL &&
            (rule->verbs & HTI_SEND) != 0) {
            policy->grants[policy->grants_count++] =
                (struct grant){rule->method, rule->bit};
        }
    }
    qsort(policy->grants, policy->grants_count, sizeof(policy->grants[0]),
          compare_grants);
}

ht_err hti_policy_new(const struct hti_rule *rules,
                      size_t count,
                      struct hti_policy **ret_policy,
                      char *why,
                      size_t why_len)
{
    struct hti_policy *policy = NULL;
    ht_err err = HT_OK;

    if (count > HTI_RULES_MAX) {
        snprintf(why, why_len, "more than %d rules", HTI_RULES_MAX);
        return HT_ECONFIG;
    }
    policy = calloc(1, sizeof(*policy) + count * sizeof(policy->rules[0]));
    if (policy == NULL ||
        (policy->grants = calloc(count + 1, sizeof(struct grant))) == NULL) {
        err = HT_ENOMEM;
    }
    for (size_t i = 0; i < count && err == HT_OK; i++) {
        err = add(policy, &rules[i], why, why_len);
    }
    if (err != HT_OK) {
        hti_policy_free(policy);
        if (err == HT_ENOMEM) {
            snprintf(why, why_len, "out of memory");
        }
        return err;
    }
    sort(policy);
    *ret_policy = policy;
    return HT_OK;
}

void hti_policy_free(struct hti_policy *policy)
{
    for (size_t i = 0; policy != NULL && i < policy->count; i++) {
        struct rule *rule = &policy->rules[i];

        free((void *)(uintptr_t)rule->as.role);
        free((void *)(uintptr_t)rule->as.peer);
        free((void *)(uintptr_t)rule->as.claim);
        free((void *)(uintptr_t)rule->as.target);
        free(rule->text);
    }
    free(policy != NULL ? policy->grants : NULL);
    free(policy);
}

bool hti_policy_equal(const struct hti_policy *a, const struct hti_policy *b)
{
    size_t count = a != NULL ? a->count : 0;

    if (count != (b != NULL ? b->count : 0)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        const struct hti_rule *x = &a->rules[i].as, *y = &b->rules[i].as;

        if (!equal(x->role, y->role) || !equal(x->peer, y->peer) ||
            !equal(x->claim, y->claim) || !equal(x->target, y->target)) {
            return false;
        }
    }
    return true;
}

/* ---- the rules for a target --------------------------------------------- */

static bool is_own_text(const char *text)
{
    return text != NULL &&
           (strncmp(text, HTI_OWN_PREFIX, strlen(HTI_OWN_PREFIX)) == 0 ||
            strstr(text, ":" HTI_OWN_PREFIX) != NULL);
}

static bool is_group(const struct hti_object *target)
{
    return strncmp(target->text, "group:", 6) == 0;
}

static bool is_own(const struct hti_object *target)
{
    return target->own || is_own_text(target->text) ||
           is_own_text(target->scope);
}

/* NULL stands for the default scope. */
static const char *scope_of(const struct hti_object *target)
{
    return equal(target->scope, HT_SCOPE_DEFAULT) ? NULL : target->scope;
}

/* A * never matches Hardtack's own actors, which a rule's author hardly
 * means.  Neither does a user's name. */
static bool matches(const struct rule *rule,
                    const struct hti_object *target,
                    const char *user)
{
    if (rule->admin) {
        return !is_group(target) && is_own_text(target->text);
    }
    if (!equal(rule->scope, scope_of(target))) {
        return false;
    }
    if (!rule->any_rest && !rule->user_rest) {
        return strcmp(rule->target, target->text) == 0;
    }
    return strncmp(rule->target, target->text, rule->len) == 0 &&
           (rule->any_rest || equal(target->text + rule->len, user)) &&
           !is_own_text(target->text) && (is_group(target) || !target->own);
}

/* How many rules have a stem that does not sort after text. */
static size_t count_up_to(const struct hti_policy *policy, const char *text)
{
    size_t low = 0, high = policy->count;

    while (low < high) {
        const struct rule *rule = &policy->rules[(low + high) / 2];

        if (strncmp(rule->target, text, rule->len) <= 0) {
            low = (low + high) / 2 + 1;
        } else {
            high = (low + high) / 2;
        }
    }
    return low;
}

/* Of the rules from rule->first up to this one, the last whose method does not
 * sort after that.  If there is none, the last of a wider stem. */
static const struct rule *last_up_to(const struct rule *rule,
                                     const char *method)
{
    const struct rule *low = rule->first, *high = rule + 1;

    while (low < high) {
        const struct rule *middle = low + (high - low) / 2;

        if (compare_methods(middle->method, method) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > rule->first ? low - 1 : rule->wider;
}

/* Goes back from this rule, if that is only for another method. */
static const struct rule *skip_others(const struct rule *rule,
                                      const char *method)
{
    int order;

    while (rule != NULL && rule->method != NULL && method != NULL &&
           (order = strcmp(rule->method, method)) != 0) {
        rule = last_up_to(rule, order > 0 ? method : NULL);
    }
    return rule;
}

/* These two visit the rules whose stem is a prefix of text, and that allow the
 * method (NULL: any).  Such a prefix is also a prefix of every stem that sorts
 * between the two. */
static const struct rule *
first_for(const struct hti_policy *policy, const char *text, const char *method)
{
    size_t count = policy != NULL ? count_up_to(policy, text) : 0;
    const struct rule *rule = count > 0 ? &policy->rules[count - 1] : NULL;

    while (rule != NULL && strncmp(rule->target, text, rule->len) != 0) {
        rule = rule->wider;
    }
    return skip_others(rule, method);
}

static const struct rule *next_for(const struct rule *rule, const char *method)
{
    return skip_others(rule != rule->first ? rule - 1 : rule->wider, method);
}

/* ---- many targets as one ------------------------------------------------ */

size_t hti_policy_counters(const struct hti_policy *policy)
{
    return (size_t)policy->named_count * COUNTERS_EACH + policy->grants_count;
}

static size_t counter_of(uint32_t bit, unsigned which)
{
    return ((size_t)__builtin_ctz(bit) - FIRST_BIT) * COUNTERS_EACH + which;
}

/* 0: no rule has that grant.  If several have it, the search always ends at the
 * same one. */
static size_t counter_of_grant(const struct hti_policy *policy,
                               uint32_t bit,
                               const char *method)
{
    const struct grant *grant =
        bsearch(&(struct grant){method, bit}, policy->grants,
                policy->grants_count, sizeof(*grant), compare_grants);

    return grant != NULL ? (size_t)policy->named_count * COUNTERS_EACH +
                               (size_t)(grant - policy->grants)
                         : 0;
}

void hti_policy_count(const struct hti_policy *policy,
                      const struct hti_object *target,
                      int change,
                      uint32_t *counts)
{
    for (const struct rule *rule = first_for(policy, target->text, NULL);
         rule != NULL; rule = next_for(rule, NULL)) {
        if (rule->bit == 0 || (rule->verbs & (HTI_SEND | HTI_STOP)) == 0 ||
            !matches(rule, target, NULL)) {
            continue;
        }
        if ((rule->verbs & HTI_STOP) != 0) { /* then it has no other verb */
            counts[counter_of(rule->bit, MAY_STOP)] += (uint32_t)change;
        } else if (rule->method == NULL) {
            counts[counter_of(rule->bit, MAY_SEND_ALL)] += (uint32_t)change;
        } else {
            counts[counter_of(rule->bit, MAY_SEND_SOME)] += (uint32_t)change;
            counts[counter_of_grant(policy, rule->bit, rule->method)] +=
                (uint32_t)change;
        }
    }
}

static bool counts_allow(const struct hti_policy *policy,
                         const uint32_t *counts,
                         uint32_t bit,
                         enum hti_verb verb,
                         const char *method)
{
    size_t grant;

    if (verb != HTI_SEND) {
        return verb == HTI_STOP && method == NULL &&
               counts[counter_of(bit, MAY_STOP)] > 0;
    }
    if (counts[counter_of(bit, MAY_SEND_ALL)] > 0) {
        return true;
    }
    if (method == NULL) {
        return counts[counter_of(bit, MAY_SEND_SOME)] > 0;
    }
    grant = counter_of_grant(policy, bit, method);
    return grant != 0 && counts[grant] > 0;
}

static uint32_t counted_senders(const struct hti_policy *policy,
                                const uint32_t *counts)
{
    uint32_t word = 0;

    for (unsigned i = 0; i < policy->named_count; i++) {
        uint32_t bit = 1u << (FIRST_BIT + i);

        word |= counts[counter_of(bit, MAY_SEND_ALL)] > 0 ? bit : 0;
        word |=
            counts[counter_of(bit, MAY_SEND_SOME)] > 0 ? HTI_MAY_METHODS : 0;
    }
    return word;
}

/* ---- deciding ----------------------------------------------------------- */

/* Matches a pattern in which * stands for any text.  Once a * was reached, try
 * every place where the rest may begin. */
static bool matches_name(const char *pattern, const char *name)
{
    const char *rest = NULL, *from = NULL;

    while (*name != '\0') {
        if (*pattern == '*') {
            rest = ++pattern;
            from = name;
        } else if (*pattern == *name) {
            pattern++;
            name++;
        } else if (rest != NULL) {
            pattern = rest;
            name = ++from;
        } else {
            return false;
        }
    }
    return pattern[strspn(pattern, "*")] == '\0';
}

/* No rule applies to members, since whoever has the cluster's cookie can take
 * any name in it. */
static bool applies(const struct hti_rule *rule,
                    const struct hti_principal *who)
{
    switch (who->kind) {
    case HTI_ADMINISTRATOR:
    case HTI_MEMBER:
        return false;
    case HTI_CERTIFIED:
        return rule->peer != NULL && matches_name(rule->peer, who->name);
    case HTI_ROLE:
    case HTI_RACTOR:
    case HTI_ERLANG:
        return rule->role != NULL && strcmp(rule->role, who->name) == 0;
    case HTI_CLIENT:
        break;
    }
    if (rule->role != NULL || rule->peer != NULL) {
        return false;
    }
    return rule->claim == NULL ||
           (who->token != NULL && (strcmp(rule->claim, "*") == 0 ||
                                   who->has_claim(who->token, rule->claim)));
}

/* 0: no rule is for that node. */
static uint32_t bits_of(const struct hti_policy *policy,
                        const struct hti_principal *who)
{
    uint32_t word = 0;

    for (unsigned i = 0; policy != NULL && i < policy->named_count; i++) {
        if (applies(&policy->named[i], who)) {
            word |= 1u << (FIRST_BIT + i);
        }
    }
    return word;
}

static bool may_by_default(const struct hti_principal *who,
                           enum hti_verb verb,
                           const struct hti_object *target)
{
    switch (who->kind) {
    case HTI_ADMINISTRATOR:
    case HTI_MEMBER:
        return verb != HTI_STOP || !is_own(target);
    case HTI_CERTIFIED:
        return verb != HTI_ADMIN && (verb != HTI_STOP || !is_own(target));
    case HTI_RACTOR:
    case HTI_ERLANG:
        return verb != HTI_ADMIN && !is_own(target) &&
               strcmp(target->text, "ref") != 0;
    case HTI_ROLE:
    case HTI_CLIENT:
        break;
    }
    return false;
}

bool hti_may(const struct hti_policy *policy,
             const struct hti_principal *who,
             enum hti_verb verb,
             const struct hti_object *target,
             const char *method)
{
    if (target->counts != NULL) {
        uint32_t bits = bits_of(policy, who);

        while (bits != 0 && !counts_allow(policy, target->counts, bits & -bits,
                                          verb, method)) {
            bits &= bits - 1;
        }
        return bits != 0;
    }
    for (const struct rule *rule = first_for(policy, target->text, method);
         rule != NULL; rule = next_for(rule, method)) {
        if ((rule->verbs & (unsigned)verb) != 0 &&
            matches(rule, target, who->name) && applies(&rule->as, who)) {
            return true;
        }
    }
    return may_by_default(who, verb, target) && bits_of(policy, who) == 0;
}

uint32_t hti_policy_peer(const struct hti_policy *policy,
                         const struct hti_principal *who)
{
    uint32_t word = bits_of(policy, who);

    if (word != 0) {
        return word;
    }
    return who->kind <= HTI_CERTIFIED                           ? HTI_MAY_ALL
           : who->kind == HTI_RACTOR || who->kind == HTI_ERLANG ? HTI_MAY_RACTOR
                                                                : 0;
}

uint32_t hti_policy_senders(const struct hti_policy *policy,
                            const struct hti_object *target)
{
    uint32_t word = 0;

    if (target->counts != NULL) {
        return counted_senders(policy, target->counts);
    }
    for (const struct rule *rule = first_for(policy, target->text, NULL);
         rule != NULL; rule = next_for(rule, NULL)) {
        if (rule->bit != 0 && (rule->verbs & HTI_SEND) != 0 &&
            matches(rule, target, NULL)) {
            word |= rule->method != NULL ? HTI_MAY_METHODS : rule->bit;
        }
    }
    return word;
}

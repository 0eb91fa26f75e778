/* SPDX-License-Identifier: Apache-2.0 */
/* policy_rules.c - parses the configured access rules, and compiles them into a
 * policy: the sorted arrays that access checks search (policy_internal.h). */
#include <stdio.h>

#include "base/access/policy_internal.h"
#include "base/text/utf8.h"

#define USER "{user}"
/* The maximum number of grants per rule: up to two verbs, each with and without
 * SOME_METHOD. */
#define GRANTS_EACH 4

/* ---- parsing ------------------------------------------------------------- */

/* Parses the optional verb at the start of *text, advances *text past it, and
 * returns its bit.  If there is no verb, returns the default, HTI_SEND |
 * HTI_SEE. */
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

/* Parses the "method=NAME" and "scope=NAME" options that may follow the target.
 * Returns false if it finds anything else. */
static bool read_options(struct rule *rule, char *text)
{
    char *word;

    while ((word = strsep(&text, " ")) != NULL) {
        const char **into = strncmp(word, "method=", 7) == 0 ? &rule->method
                            : strncmp(word, "scope=", 6) == 0
                                ? &rule->pattern.scope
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

/* Parses the {user} placeholder, if the target has one, and returns false if it
 * is misused.  It must come after a prefix that makes the target an entity or a
 * group.  Otherwise a user named "calculator" or "b@host:calculator" would gain
 * access to the actor of that name. */
static bool read_user(struct rule *rule)
{
    struct pattern *pattern = &rule->pattern;
    const char *user = strstr(pattern->stem, USER);

    if (user == NULL) {
        return true;
    }
    pattern->rest = USER_REST;
    pattern->len = (size_t)(user - pattern->stem);
    return rule->as.claim != NULL && strcmp(user, USER) == 0 &&
           (strchr(pattern->stem, '/') != NULL ||
            strncmp(pattern->stem, "group:", 6) == 0);
}

/* Parses rule->text in place into the rule's verbs, pattern and method.
 * Returns false if the text is invalid. */
static bool read_target(struct rule *rule)
{
    struct pattern *pattern = &rule->pattern;
    char *text = rule->text;
    const char *star;
    char *rest;

    rule->verbs = equal(text, HTI_DENY_USER)       ? NO_USER
                  : equal(text, HTI_DENY_ENTITIES) ? NO_ENTITIES
                                                   : 0;
    if (rule->subject.kind != CLAIM && rule->verbs != 0) {
        pattern->stem = "";
        return true;
    }
    rule->verbs = read_verbs(&text);
    rest = strchr(text, ' ');
    if (rest != NULL) {
        *rest++ = '\0';
        if (!read_options(rule, rest)) {
            return false;
        }
    }
    star = strchr(text, '*');
    pattern->stem = text;
    if (text == rule->text && strcmp(text, "admin") == 0) {
        rule->verbs = HTI_SEND | HTI_ADMIN;
        pattern->rest = ADMIN;
    } else {
        pattern->len = strcspn(text, "*");
        pattern->rest = star != NULL ? ANY_REST : NOTHING;
    }
    return text[0] != '\0' && strpbrk(text, "\t\r\n") == NULL &&
           (star == NULL || star[1] == '\0') &&
           (pattern->scope == NULL || strncmp(text, "group:", 6) == 0) &&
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

static struct subject subject_of(const struct hti_rule *rule)
{
    if (rule->role != NULL) {
        return role_subject(rule->role);
    }
    if (rule->peer != NULL) {
        return (struct subject){
            strchr(rule->peer, '*') != NULL ? WILDCARD : PEER, rule->peer};
    }
    return (struct subject){CLAIM, rule->claim != NULL ? rule->claim : ""};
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
    rule->subject = subject_of(&rule->as);
    return read_target(rule) && read_user(rule) ? HT_OK : HT_ECONFIG;
}

static ht_err add_rule(struct hti_policy *policy,
                       const struct hti_rule *from,
                       char *why,
                       size_t why_len)
{
    struct rule *rule = &policy->rules[policy->count];
    ht_err err = rule_init(rule, from);

    if (err == HT_ECONFIG) {
        snprintf(why, why_len,
                 "\"%s\": expected a role, a peer or a claim, and NAME, "
                 "NODE:NAME, TYPE/ID or group:NAME, with * at its end or not "
                 "at all; with a claim, the last two may end in " USER,
                 from->target != NULL ? from->target : "");
    }
    policy->count++;
    return err;
}

/* ---- sorting ------------------------------------------------------------ */

static int compare_rules(const void *left, const void *right)
{
    const struct rule *a = left, *b = right;
    int order = compare_subjects(&a->subject, &b->subject);

    return order != 0 ? order : strcmp(a->as.target, b->as.target);
}

/* Sorts an array, removes duplicates, and returns the number of elements
 * left. */
static size_t
sort_unique(void *array, size_t count, size_t size, compare_fn *compare)
{
    char *at = array;
    size_t kept = 0;

    qsort(array, count, size, compare);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || compare(at + (kept - 1) * size, at + i * size) != 0) {
            memmove(at + kept++ * size, at + i * size, size);
        }
    }
    return kept;
}

/* Sets each pattern's `wider` pointer.  The patterns must already be sorted. */
static void link_patterns(struct hti_policy *policy)
{
    for (size_t i = 1; i < policy->patterns_count; i++) {
        struct pattern *pattern = &policy->patterns[i];
        const struct pattern *before = pattern - 1;

        while (before != NULL && !is_prefix(before, pattern)) {
            before = before->wider;
        }
        pattern->wider = before;
    }
}

/* Appends the grants of one rule to the policy, and updates the fast-path bits
 * of the rule's pattern. */
static void add_grants(struct hti_policy *policy, const struct rule *rule)
{
    uint32_t subject = find_subject(policy, rule->subject);
    uint32_t pattern = (uint32_t)count_before(
        &rule->pattern, policy->patterns, policy->patterns_count,
        sizeof(rule->pattern), compare_patterns);

    for (unsigned verbs = rule->verbs; verbs != 0; verbs &= verbs - 1) {
        unsigned verb = verbs & -verbs;

        policy->grants[policy->grants_count++] =
            (struct grant){subject, pattern, verb, rule->method};
        if (rule->method != NULL) {
            policy->grants[policy->grants_count++] =
                (struct grant){subject, pattern, verb | SOME_METHOD, NULL};
        }
    }
    if ((rule->verbs & HTI_SEND) != 0) {
        policy->patterns[pattern].senders |=
            rule->method != NULL   ? HTI_MAY_METHODS
            : bit_of(subject) != 0 ? bit_of(subject)
                                   : HTI_MAY_OTHERS;
    }
}

/* Records in each pattern the send and stop rights that are granted on it, for
 * use by target sets. */
static void index_rights(struct hti_policy *policy)
{
    for (size_t i = 0, first = 0; i < policy->grants_count; i++) {
        const struct grant *grant = &policy->grants[i];
        struct pattern *pattern = &policy->patterns[grant->pattern];

        first = compare_rights(&policy->grants[first], grant) == 0 ? first : i;
        if ((grant->verb & (HTI_SEND | HTI_STOP)) != 0 &&
            pattern->rights_count++ < FEW_RIGHTS) {
            pattern->rights[pattern->rights_count - 1] =
                right_key(policy, first);
        }
    }
}

/* Builds the sorted arrays of subjects, patterns and grants from the parsed
 * rules. */
static ht_err index_rules(struct hti_policy *policy)
{
    size_t count = policy->count;

    policy->subjects = calloc(count + 1, sizeof(struct subject));
    policy->patterns = calloc(count + 1, sizeof(struct pattern));
    policy->grants = calloc(count * GRANTS_EACH + 1, sizeof(struct grant));
    if (policy->subjects == NULL || policy->patterns == NULL ||
        policy->grants == NULL) {
        return HT_ENOMEM;
    }
    qsort(policy->rules, count, sizeof(struct rule), compare_rules);
    for (size_t i = 0; i < count; i++) {
        policy->subjects[i] = policy->rules[i].subject;
        policy->patterns[i] = policy->rules[i].pattern;
    }
    policy->subjects_count = sort_unique(
        policy->subjects, count, sizeof(struct subject), compare_subjects);
    policy->patterns_count = sort_unique(
        policy->patterns, count, sizeof(struct pattern), compare_patterns);
    link_patterns(policy);
    for (size_t i = 0; i < count; i++) {
        add_grants(policy, &policy->rules[i]);
    }
    policy->grants_count = sort_unique(policy->grants, policy->grants_count,
                                       sizeof(struct grant), compare_grants);
    index_rights(policy);
    return HT_OK;
}

/* ---- lifecycle ---------------------------------------------------------- */

/* Checks the number of rules against the limits.  Each role and peer must say
 * whether it may name users, so those rules are counted separately. */
static bool is_within_limits(const struct hti_rule *rules,
                             size_t count,
                             char *why,
                             size_t why_len)
{
    size_t about_users = 0;

    for (size_t i = 0; i < count; i++) {
        about_users += equal(rules[i].target, HTI_DENY_USER) ||
                       equal(rules[i].target, HTI_SEND_USERS);
    }
    if (count - about_users > HTI_RULES_MAX) {
        snprintf(why, why_len, "more than %d rules", HTI_RULES_MAX);
    } else if (about_users > (size_t)HTI_USER_RULES_MAX) {
        snprintf(why, why_len, "more than %d rules about users",
                 HTI_USER_RULES_MAX);
    } else {
        return true;
    }
    return false;
}

ht_err hti_policy_new(const struct hti_rule *rules,
                      size_t count,
                      struct hti_policy **ret_policy,
                      char *why,
                      size_t why_len)
{
    struct hti_policy *policy = NULL;
    ht_err err = HT_OK;

    if (!is_within_limits(rules, count, why, why_len)) {
        return HT_ECONFIG;
    }
    policy = calloc(1, sizeof(*policy) + count * sizeof(policy->rules[0]));
    if (policy == NULL) {
        err = HT_ENOMEM;
    }
    for (size_t i = 0; i < count && err == HT_OK; i++) {
        err = add_rule(policy, &rules[i], why, why_len);
    }
    if (err == HT_OK) {
        err = index_rules(policy);
    }
    if (err != HT_OK) {
        hti_policy_free(policy);
        if (err == HT_ENOMEM) {
            snprintf(why, why_len, "out of memory");
        }
        return err;
    }
    *ret_policy = policy;
    return HT_OK;
}

void hti_policy_free(struct hti_policy *policy)
{
    if (policy == NULL) {
        return;
    }
    for (size_t i = 0; i < policy->count; i++) {
        struct rule *rule = &policy->rules[i];

        free((void *)(uintptr_t)rule->as.role);
        free((void *)(uintptr_t)rule->as.peer);
        free((void *)(uintptr_t)rule->as.claim);
        free((void *)(uintptr_t)rule->as.target);
        free(rule->text);
    }
    free(policy->subjects);
    free(policy->patterns);
    free(policy->grants);
    free(policy);
}

bool hti_policy_equal(const struct hti_policy *a, const struct hti_policy *b)
{
    size_t count = a != NULL ? a->count : 0;

    if (count != (b != NULL ? b->count : 0)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (compare_rules(&a->rules[i], &b->rules[i]) != 0) {
            return false;
        }
    }
    return true;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* policy_internal.h - declares the data structure of a policy, the compiled
 * form of the configured access rules.  policy_rules.c builds it, and policy.c
 * reads it.
 *
 * The rules are split into three kinds of records: subjects say whom a rule is
 * for, patterns say which actors or groups it covers, and grants allow a
 * subject an action on a pattern.  Each kind is kept in a sorted array.  So a
 * check finds who is asking and what is asked for by binary search, instead of
 * trying each rule. */
#ifndef BASE_ACCESS_POLICY_INTERNAL_H
#define BASE_ACCESS_POLICY_INTERNAL_H

#include <stdlib.h>
#include <string.h>

#include "base/access/policy.h"
#include "base/data/tree.h"

#define FIRST_BIT  10         /* the bit of HTI_MAY_NAMED */
#define NONE       UINT32_MAX /* as an index */
#define FEW_RIGHTS 8          /* of a pattern, which a set counts one by one */

/* Whom rules are for.  Bits are given in this order. */
struct subject {
    enum {
        /* The roles "ractor" and "erlang".  An actor is announced to a ractor
         * node when it gains a bit, so that role must have one. */
        FOREIGN,
        WILDCARD, /* a peer's name with a * */
        PEER,
        ROLE,
        CLAIM, /* "": all clients; "*": all with a token */
    } kind;
    const char *name;
};

/* The targets that rules are about. */
struct pattern {
    const char *scope; /* NULL: the default scope */
    const char *stem;  /* all that it matches begins with len bytes of this */
    size_t len;
    /* What may follow the stem.  With ADMIN, the stem is empty, and system
     * actors match.  AFTER_ALL is used only as the key of a search. */
    enum { NOTHING, ANY_REST, USER_REST, ADMIN, AFTER_ALL } rest;
    uint32_t senders; /* hti_policy_senders() */
    /* rights has its first rights to send and stop, by right_key(). */
    uint32_t rights_count, rights[FEW_RIGHTS];
    /* The closest earlier pattern of this scope whose stem is a prefix of this
     * stem, or NULL. */
    const struct pattern *wider;
};

/* Beside a verb: for some method, whichever that is. */
#define SOME_METHOD (HTI_ADMIN << 1)
/* The rules HTI_DENY_USER and HTI_DENY_ENTITIES are kept as grants of these
 * verbs. */
#define NO_USER     (HTI_ADMIN << 2)
#define NO_ENTITIES (HTI_ADMIN << 3)

/* A subject may do this to the targets of a pattern.  Without the pattern, it
 * is called a right. */
struct grant {
    uint32_t subject, pattern; /* indexes */
    unsigned verb;
    const char *method; /* NULL: all, or SOME_METHOD */
};

struct rule {
    struct hti_rule as; /* a copy of the rule as it was given */
    struct subject subject;
    struct pattern pattern; /* its texts and the method point into text */
    const char *method;     /* NULL: any */
    unsigned verbs;
    char *text;
};

/* All arrays are sorted, and only rules has duplicates. */
struct hti_policy {
    struct subject *subjects;
    struct pattern *patterns;
    struct grant *grants;
    size_t subjects_count, patterns_count, grants_count;
    size_t count;
    struct rule rules[];
};

/* ---- order -------------------------------------------------------------- */

/* NULL comes first. */
static inline int compare_texts(const char *a, const char *b)
{
    return a == b ? 0 : a == NULL ? -1 : b == NULL ? 1 : strcmp(a, b);
}

static inline bool equal(const char *a, const char *b)
{
    return compare_texts(a, b) == 0;
}

static inline int compare_subjects(const void *left, const void *right)
{
    const struct subject *a = left, *b = right;

    return a->kind != b->kind ? hti_then(0, a->kind, b->kind)
                              : strcmp(a->name, b->name);
}

static inline int compare_patterns(const void *left, const void *right)
{
    const struct pattern *a = left, *b = right;
    int order = compare_texts(a->scope, b->scope);

    if (order == 0) {
        order = memcmp(a->stem, b->stem, a->len < b->len ? a->len : b->len);
    }
    return order != 0 ? order
                      : hti_then(hti_then(0, a->len, b->len), a->rest, b->rest);
}

static inline int compare_rights(const struct grant *a, const struct grant *b)
{
    if (a->subject != b->subject) {
        return a->subject < b->subject ? -1 : 1;
    }
    if (a->verb != b->verb) {
        return a->verb < b->verb ? -1 : 1;
    }
    return compare_texts(a->method, b->method);
}

static inline int compare_grants(const void *left, const void *right)
{
    const struct grant *a = left, *b = right;
    int order = compare_rights(a, b);

    return order != 0 ? order : (int)a->pattern - (int)b->pattern;
}

typedef int compare_fn(const void *left, const void *right);

/* The index of the first that does not sort before key; count if none. */
static inline size_t count_before(const void *key,
                                  const void *array,
                                  size_t count,
                                  size_t size,
                                  compare_fn *compare)
{
    size_t low = 0, high = count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (compare((const char *)array + middle * size, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Returns the index of a subject, or NONE if it has no rule. */
static inline uint32_t find_subject(const struct hti_policy *policy,
                                    struct subject key)
{
    const struct subject *found =
        bsearch(&key, policy->subjects, policy->subjects_count, sizeof(key),
                compare_subjects);

    return found != NULL ? (uint32_t)(found - policy->subjects) : NONE;
}

/* Returns the subject's bit for the fast check, or 0 if it has none. */
static inline uint32_t bit_of(uint32_t subject)
{
    return subject < HTI_NAMED_BITS ? 1u << (FIRST_BIT + subject) : 0;
}

static inline struct subject role_subject(const char *role)
{
    return (struct subject){
        equal(role, "ractor") || equal(role, "erlang") ? FOREIGN : ROLE, role};
}

static inline bool is_prefix(const struct pattern *a, const struct pattern *b)
{
    return equal(a->scope, b->scope) && a->len <= b->len &&
           memcmp(a->stem, b->stem, a->len) == 0;
}

/* A right's number, from the index of its first grant.  It is above the indexes
 * of all patterns. */
static inline uint32_t right_key(const struct hti_policy *policy, size_t first)
{
    return (uint32_t)(policy->patterns_count + first);
}

#endif /* BASE_ACCESS_POLICY_INTERNAL_H */

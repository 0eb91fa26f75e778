/* SPDX-License-Identifier: Apache-2.0 */
/* policy.h - declares access control.  hti_may() decides whether a principal,
 * such as a peer node or a client of the web gateway, may perform an action on
 * a target, such as an actor or a process group.  A policy is the compiled form
 * of the configured access rules.
 *
 * These are the kinds of principals.  A cookie is a shared secret.
 *
 *   administrator  this node, or a client of its administration socket
 *   member         a node that knows the cluster's cookie
 *   certified      a member whose certificate names it
 *   role           a node that knows the cookie of a configured role
 *   client         a client of the gateway
 *   ractor         a Rust node that uses the crate ractor_cluster
 *   erlang         an Erlang node
 *
 * The actions are to send to an actor, to join a group or see who is in it, to
 * stop an actor, and to administer (admin) a node or a store.
 *
 * A principal for which no rule is configured has these default rights:
 *
 *   principal      send          join, see    stop         admin
 *   administrator  all           all          non-system   yes
 *   member         all           all          non-system   yes
 *   certified      all           all          non-system   no
 *   role, client   nothing       nothing      nothing      no
 *   ractor         named         non-system   named        no
 *   erlang         named, shown  non-system   named        no
 *
 * System actors and groups are those that belong to Hardtack itself.  In the
 * table, "named" means non-system actors that have a name, and "shown" means
 * actors whose id (pid) was given to that Erlang node.  If there are rules for
 * a principal, they replace its defaults.
 *
 * Thread: any, because a policy never changes once it is built. */
#ifndef BASE_ACCESS_POLICY_H
#define BASE_ACCESS_POLICY_H

#include <hardtack/base.h>

#define HTI_SYSTEM_PREFIX "hardtack."
#define HTI_RULES_MAX     4096
#define HTI_TARGET_MAX    600
/* A rule with this target takes away the right to name a user. */
#define HTI_DENY_USER "deny user"
/* A rule with this target keeps a node that may write to a store from hosting
 * entities, and so from their records. */
#define HTI_DENY_ENTITIES "deny entities"
/* The name of a member of a store, or of another Raft group, begins so. */
#define HTI_RAFT_PREFIX HTI_SYSTEM_PREFIX "raft."

enum hti_verb {
    HTI_SEND = 1,  /* cast to it, call it, monitor it */
    HTI_JOIN = 2,  /* add its actors to a group */
    HTI_SEE = 4,   /* learn who is in a group */
    HTI_STOP = 8,  /* stop an actor, or link to it, which can end it */
    HTI_ADMIN = 16 /* administer a node or a store */
};

enum hti_principal_kind {
    /* A client of the administration socket, or this node itself. */
    HTI_ADMINISTRATOR,
    HTI_MEMBER,    /* a node that proved the cluster's cookie */
    HTI_CERTIFIED, /* a member whose certificate names it */
    HTI_ROLE,      /* a node that proved a role's cookie */
    HTI_RACTOR,    /* a ractor_cluster node; its role is "ractor" */
    HTI_ERLANG,    /* an Erlang node; its role is "erlang" */
    HTI_CLIENT,    /* a gateway's client */
};

struct hti_principal {
    enum hti_principal_kind kind;
    const char *name; /* NAME@HOST, or the role; for a client: its user */
    /* Clients only: whether it has a valid token, and the claims of that. */
    bool has_token;
    const char *const *claims;
    size_t claims_count;
    /* hti_policy_wildcards() of the policy that is asked.  NULL: each question
     * of a certified node tries all names with a *. */
    const uint32_t *wildcards;
};

struct hti_target_set;

/* The target of an action: an actor's NAME, NODE@HOST:NAME, "ref" for an actor
 * without a name, an entity's TYPE/ID, or group:NAME. */
struct hti_object {
    const char *text;
    const char *scope; /* a group's; NULL: the default scope */
    /* The target is a system actor, whatever its name is. */
    bool system;
    /* The text is "ref" because the actor has no name. */
    bool unnamed;
    /* If this is set, the object stands for any target in the set.  That works
     * only for HTI_SEND and HTI_STOP, and only for nodes that have rules.  The
     * defaults grant no right to a set. */
    const struct hti_target_set *set;
};

/* A rule as it is configured, for a role, a peer, or the clients with a claim.
 * If none of the three is set, it is for all clients. */
struct hti_rule {
    const char *role; /* nodes with this role */
    /* Certified nodes with this name, in which * stands for any text. */
    const char *peer;
    const char *claim; /* "*": any token */
    /* [send |join |see |subscribe |stop ]TARGET[ method=NAME][ scope=NAME], or
     * "admin".  Without a verb it allows send and see.  With a claim, {user}
     * at the end of an entity or a group stands for the token's user. */
    const char *target;
};

struct hti_policy;

/* Builds a policy from a copy of the rules.  If a rule is invalid, returns
 * HT_ECONFIG and writes an error message to why.  It also fails with
 * HT_ENOMEM. */
HT_MUSTUSE ht_err hti_policy_new(const struct hti_rule *rules,
                                 size_t count,
                                 struct hti_policy **ret_policy,
                                 char *why,
                                 size_t why_len);
void hti_policy_free(struct hti_policy *policy); /* does nothing for NULL */
bool hti_policy_equal(const struct hti_policy *a, const struct hti_policy *b);

/* Returns whether who may apply verb to the target.  If policy is NULL, only
 * the defaults apply.  A NULL method means any method. */
bool hti_may(const struct hti_policy *policy,
             const struct hti_principal *who,
             enum hti_verb verb,
             const struct hti_object *target,
             const char *method);

/* Returns whether the policy has rules for the principal, which then replace
 * its defaults. */
bool hti_policy_names(const struct hti_policy *policy,
                      const struct hti_principal *who);
/* Matches a node's name with a pattern in which * stands for any text. */
bool hti_name_matches(const char *pattern, const char *name);
/* Returns the list of the rules' wildcard names that match a certified node.
 * The caller frees it with free().  Returns NULL if who is no certified node,
 * policy is NULL, or memory is short. */
uint32_t *hti_policy_wildcards(const struct hti_policy *policy,
                               const struct hti_principal *who);
/* The list of wildcards for a node that matches none. */
extern const uint32_t hti_no_wildcards[1];

/* ---- the store and the entities ----------------------------------------- */

/* Returns whether who may send every method to the system actor of that name.
 */
bool hti_may_send_all(const struct hti_policy *policy,
                      const struct hti_principal *who,
                      const char *name);
/* Returns whether who may host entities, and so use their records, in the store
 * whose members have this name.  NULL stands for any store. */
bool hti_may_host(const struct hti_policy *policy,
                  const struct hti_principal *who,
                  const char *member);
/* Returns whether a rule lets who send every method to some Raft group. */
bool hti_may_replicate(const struct hti_policy *policy,
                       const struct hti_principal *who);
/* Returns the HT_RESTRICT_* bits of all that who sends. */
uint8_t hti_policy_restriction(const struct hti_policy *policy,
                               const struct hti_principal *who);

/* ---- many targets as one ------------------------------------------------ */

/* Returns an empty set of targets, or NULL if memory is short.  A set may be
 * used with only one policy.  Neither its size nor the time for a change grows
 * with the number of principals. */
struct hti_target_set *hti_target_set_new(void);
void hti_target_set_free(struct hti_target_set *set); /* NULL is fine */
/* Adds the target if change is 1, or removes an added target if change is -1.
 * Returns false if memory is short; the set must then be freed. */
HT_MUSTUSE bool hti_target_set_change(struct hti_target_set *set,
                                      const struct hti_policy *policy,
                                      const struct hti_object *target,
                                      int change);

/* ---- the fast check for messages ---------------------------------------- */

/* Most messages are checked with a single AND.  Each actor has a word of bits
 * that says who may send to it, and each peer has a word that says who it is.
 * The peer may send if the words share a bit.  The first HTI_NAMED_BITS
 * principals with rules get a bit each, and hti_may() is asked for the
 * others. */
#define HTI_MAY_ALL    (1u << 8)
#define HTI_MAY_RACTOR (1u << 9)
#define HTI_NAMED_BITS 20
#define HTI_MAY_NAMED  (((1u << HTI_NAMED_BITS) - 1) << 10)
/* These bits appear only in an actor's word, and mean that hti_may() must be
 * asked.  HTI_MAY_OTHERS says that a principal without a bit has a rule for the
 * actor.  HTI_MAY_METHODS says that a rule names one of the actor's methods.
 * In a peer's word, they would grant access without any rule. */
#define HTI_MAY_OTHERS  (1u << 30)
#define HTI_MAY_METHODS (1u << 31)
#define HTI_MAY_ASK     (HTI_MAY_OTHERS | HTI_MAY_METHODS)

uint32_t hti_policy_peer(const struct hti_policy *policy,
                         const struct hti_principal *who);
/* The bits of HTI_MAY_NAMED and HTI_MAY_ASK for an actor with this address. */
uint32_t hti_policy_senders(const struct hti_policy *policy,
                            const struct hti_object *target);

#endif /* BASE_ACCESS_POLICY_H */

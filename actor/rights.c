/* SPDX-License-Identifier: Apache-2.0 */
/* rights.c - what peers may do to the actors here.
 *
 * base/policy.h decides by an actor's names and groups.  Its answer is stored
 * in the actor's flags, and computed again when these change.  An actor with
 * more than a few counts the rights that they give, so that they are not
 * walked.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/groups.h"
#include "actor/rights.h"

#define SENDERS        (HTI_MAY_NAMED | HTI_MAY_METHODS)
#define FEW            3 /* names and groups that are walked */
#define GROUP_TEXT_MAX (sizeof("group:") + HTI_NAME_BYTES_MAX)

struct hti_dir_matches {
    bool own;          /* the actor was Hardtack's own when they were counted */
    uint32_t counts[]; /* hti_policy_count(), for the present policy */
};

typedef bool target_fn(void *arg, const struct hti_object *target);

/* ---- targets (with the directory lock) ---------------------------------- */

static struct hti_object group_target(char text[GROUP_TEXT_MAX],
                                      const char *scope,
                                      const char *group,
                                      bool own)
{
    (void)snprintf(text, GROUP_TEXT_MAX, "group:%s", group);
    return (struct hti_object){.text = text, .scope = scope, .own = own};
}

static bool any_name_or_group(const struct hti_dir_actor *actor,
                              bool own,
                              target_fn *fn,
                              void *arg)
{
    struct hti_object target = {.own = own};
    char text[GROUP_TEXT_MAX];
    const struct hti_dir_member *m;
    const struct hti_dir_name *name;

    TAILQ_FOREACH (name, &actor->names, of_actor) {
        target.text = name->text;
        if (!name->private && fn(arg, &target)) {
            return true;
        }
    }
    LIST_FOREACH (m, &actor->members, of_actor) {
        target =
            group_target(text, m->key.group->key, m->key.group->group, own);
        if (fn(arg, &target)) {
            return true;
        }
    }
    return false;
}

struct counting {
    const struct hti_policy *policy;
    uint32_t *counts;
};

static bool count_target(void *arg, const struct hti_object *target)
{
    const struct counting *c = arg;

    hti_policy_count(c->policy, target, 1, c->counts);
    return false;
}

static bool has_many(const struct hti_dir_actor *actor)
{
    const struct hti_dir_name *name = TAILQ_FIRST(&actor->names);
    size_t count = actor->members_count;

    for (; name != NULL && count <= FEW; name = TAILQ_NEXT(name, of_actor)) {
        count++;
    }
    return count > FEW;
}

/* Without memory, the actor's names and groups are walked. */
static void recount(struct hti_directory *dir, struct hti_dir_actor *actor)
{
    struct hti_dir_matches *m = NULL;

    if (dir->policy != NULL && actor->peer == NULL && has_many(actor)) {
        m = calloc(1, sizeof *m + hti_policy_counters(dir->policy) *
                                      sizeof m->counts[0]);
    }
    if (m != NULL) {
        m->own = hti_rt_is_own(dir->node, actor->ref.pid);
        (void)any_name_or_group(actor, m->own, count_target,
                                &(struct counting){dir->policy, m->counts});
    }
    free(actor->matches);
    actor->matches = m;
}

/* Whether fn is true for any name or group of the actor, or for its ref if it
 * has no name.  by_rules: fn does not depend on the defaults. */
static bool any_target(struct hti_directory *dir,
                       uint64_t pid,
                       bool by_rules,
                       target_fn *fn,
                       void *arg)
{
    ht_ref ref = {hti_rt_local_handle(dir->node), pid};
    const struct hti_dir_actor *actor = hti_dir_actor_find(dir, ref);
    struct hti_object target = {.text = "ref",
                                .own = hti_rt_is_own(dir->node, pid)};

    if (actor == NULL) {
        return !target.own && fn(arg, &target);
    }
    if (!target.own && hti_dir_actor_name(actor)[0] == '\0' &&
        fn(arg, &target)) {
        return true;
    }
    if (by_rules && actor->matches != NULL) {
        target.counts = actor->matches->counts;
        return fn(arg, &target);
    }
    return any_name_or_group(actor, target.own, fn, arg);
}

/* ---- flags -------------------------------------------------------------- */

struct senders {
    const struct hti_policy *policy;
    uint32_t word;
};

static bool add_senders(void *arg, const struct hti_object *target)
{
    struct senders *senders = arg;

    senders->word |= hti_policy_senders(senders->policy, target);
    return false;
}

static void set_senders(struct hti_directory *dir, uint64_t pid)
{
    uint32_t flags = hti_actor_flags(dir->node, pid);
    struct senders senders = {dir->policy, 0};

    if ((flags & HTI_MAY_ALL) == 0) {
        return; /* local only, or gone */
    }
    (void)any_target(dir, pid, true, add_senders, &senders);
    if (senders.word != (flags & SENDERS)) {
        hti_actor_change_flags(dir->node, pid, SENDERS, senders.word);
    }
}

static void target_changed(struct hti_directory *dir,
                           struct hti_dir_actor *actor,
                           struct hti_object target,
                           int change)
{
    const struct hti_remote_ops *remote = dir->node->remote;
    uint64_t pid = actor->ref.pid;
    uint32_t before = hti_actor_flags(dir->node, pid), gained;

    target.own = (before & HTI_ACTOR_OWN) != 0;
    if (actor->matches != NULL && actor->matches->own == target.own) {
        hti_policy_count(dir->policy, &target, change, actor->matches->counts);
    } else {
        recount(dir, actor);
    }
    set_senders(dir, pid);
    gained = hti_actor_flags(dir->node, pid) & ~before;
    if (gained != 0 && actor->advertised && remote != NULL) {
        remote->advertise(dir->node->remote_arg, pid,
                          hti_dir_actor_name(actor));
    }
}

void hti_dir_named(struct hti_directory *dir,
                   struct hti_dir_actor *actor,
                   const char *name,
                   int change)
{
    if (dir->policy != NULL) {
        target_changed(dir, actor, (struct hti_object){.text = name}, change);
    }
}

void hti_dir_grouped(struct hti_directory *dir,
                     struct hti_dir_actor *actor,
                     const struct hti_dir_group *group,
                     int change)
{
    char text[GROUP_TEXT_MAX];

    if (dir->policy != NULL) {
        target_changed(dir, actor,
                       group_target(text, group->key, group->group, false),
                       change);
    }
}

void hti_rt_set_policy(ht_node *node, struct hti_policy *policy)
{
    struct hti_directory *dir = node->directory;
    const struct hti_remote_ops *remote = node->remote;
    struct hti_policy *old;

    pthread_mutex_lock(&dir->lock);
    old = dir->policy;
    if (hti_policy_equal(old, policy)) {
        old = policy;
    } else {
        /* First take the rights of the peers whose bits get a new meaning. */
        if (remote != NULL && remote->policy_changed != NULL) {
            remote->policy_changed(node->remote_arg, old, policy);
        }
        dir->policy = policy;
        for (struct hti_dir_actor *a = dir->actors; a != NULL; a = a->hh.next) {
            recount(dir, a);
        }
        hti_slots_set_senders(
            node,
            hti_policy_senders(policy, &(struct hti_object){.text = "ref"}));
        for (uint32_t i = 1; hti_slot_at(node, i) != NULL; i++) {
            set_senders(dir, atomic_load(&hti_slot_at(node, i)->pid));
        }
    }
    pthread_mutex_unlock(&dir->lock);
    hti_policy_free(old);
}

/* ---- asking ------------------------------------------------------------- */

struct question {
    const struct hti_policy *policy;
    const struct hti_principal *who;
    enum hti_verb verb;
    const char *method;
};

static bool may(void *arg, const struct hti_object *target)
{
    const struct question *q = arg;

    return hti_may(q->policy, q->who, q->verb, target, q->method);
}

/* hti_rights_ask(), with the directory lock. */
static bool ask(struct hti_directory *dir,
                const struct hti_rights *rights,
                enum hti_verb verb,
                uint64_t pid,
                ht_bytes method)
{
    uint32_t word = hti_policy_peer(dir->policy, &rights->who);
    /* No rule has a longer method. */
    char text[HTI_TARGET_MAX + 1] = "";
    struct question q = {dir->policy, &rights->who, verb,
                         method.data != NULL ? text : NULL};

    if (method.data != NULL && method.len < sizeof(text)) {
        memcpy(text, method.data, method.len);
    }
    return any_target(dir, pid, (word & HTI_MAY_NAMED) != 0, may, &q);
}

bool hti_rt_may_know(ht_node *node,
                     const struct hti_rights *rights,
                     uint64_t pid)
{
    uint32_t flags = hti_actor_flags(node, pid);

    return (flags & atomic_load(&rights->word)) != 0 ||
           ((flags & HTI_MAY_METHODS) != 0 &&
            ask(node->directory, rights, HTI_SEND, pid, (ht_bytes){0}));
}

bool hti_rt_may_find(ht_node *node,
                     const struct hti_rights *rights,
                     const struct hti_told_name *name)
{
    const struct hti_object target = {.text = name->text, .own = name->own};

    return (atomic_load(&rights->word) & HTI_MAY_ALL) != 0 ||
           hti_may(node->directory->policy, &rights->who, HTI_SEND, &target,
                   NULL);
}

/* With the directory lock. */
static bool may_group(ht_node *node,
                      const struct hti_rights *rights,
                      enum hti_verb verb,
                      const char *scope,
                      const char *group,
                      bool own)
{
    char text[GROUP_TEXT_MAX];
    const struct hti_object target = group_target(text, scope, group, own);

    return hti_may(node->directory->policy, &rights->who, verb, &target, NULL);
}

bool hti_rt_may_see(ht_node *node,
                    const struct hti_rights *rights,
                    const char *scope,
                    const char *group,
                    uint64_t pid)
{
    return (atomic_load(&rights->word) & HTI_MAY_ALL) != 0 ||
           may_group(node, rights, HTI_SEE, scope, group,
                     hti_rt_is_own(node, pid));
}

bool hti_rt_may_join(ht_node *node,
                     const struct hti_rights *rights,
                     const char *scope,
                     const char *group)
{
    bool yes = (atomic_load(&rights->word) & HTI_MAY_ALL) != 0;

    if (!yes) {
        pthread_mutex_lock(&node->directory->lock);
        yes = may_group(node, rights, HTI_JOIN, scope, group, false);
        pthread_mutex_unlock(&node->directory->lock);
    }
    return yes;
}

bool hti_rights_ask(ht_node *node,
                    const struct hti_rights *rights,
                    enum hti_verb verb,
                    uint64_t pid,
                    ht_bytes method)
{
    struct hti_directory *dir = node->directory;
    bool yes;

    pthread_mutex_lock(&dir->lock);
    yes = ask(dir, rights, verb, pid, method);
    pthread_mutex_unlock(&dir->lock);
    return yes;
}

bool hti_rights_may_stop(ht_node *node,
                         const struct hti_rights *rights,
                         uint64_t pid)
{
    uint32_t flags = hti_actor_flags(node, pid);

    if ((flags & HTI_ACTOR_LOCAL_ONLY) != 0) {
        return false;
    }
    if ((atomic_load(&rights->word) & HTI_MAY_ALL) != 0) {
        return (flags & HTI_ACTOR_OWN) == 0;
    }
    /* The name of an unlisted actor gives no right by default. */
    if ((atomic_load(&rights->word) & ~flags & HTI_MAY_RACTOR) != 0) {
        return false;
    }
    return hti_rights_ask(node, rights, HTI_STOP, pid, (ht_bytes){0});
}

bool hti_rt_may(ht_node *node,
                const struct hti_principal *who,
                enum hti_verb verb,
                const struct hti_object *target,
                const char *method)
{
    struct hti_directory *dir = node->directory;
    bool yes;

    pthread_mutex_lock(&dir->lock);
    yes = hti_may(dir->policy, who, verb, target, method);
    pthread_mutex_unlock(&dir->lock);
    return yes;
}

void hti_rt_set_rights(ht_node *node,
                       struct hti_rights *rights,
                       const struct hti_principal *who)
{
    struct hti_directory *dir = node->directory;

    pthread_mutex_lock(&dir->lock);
    rights->who = *who;
    atomic_store(&rights->word, hti_policy_peer(dir->policy, who));
    pthread_mutex_unlock(&dir->lock);
}

bool hti_rt_is_own(ht_node *node, uint64_t pid)
{
    return (hti_actor_flags(node, pid) & HTI_ACTOR_OWN) != 0;
}

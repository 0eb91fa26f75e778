/* SPDX-License-Identifier: Apache-2.0 */
/* group_read.c - looks up and lists process groups, which are named sets of
 * actors.  It also sends a one-way message (a cast) to all actors of a
 * group. */
#include <string.h>

#include "actor/registry/groups.h"
#include "actor/state/state.h"

/* Members in one call of hti_snapshot_ops.group(). */
#define SNAPSHOT_BATCH 256

static size_t members_copy(ht_node *node,
                           const char *scope,
                           const char *group,
                           bool only_local,
                           ht_ref *ret_refs,
                           size_t max)
{
    struct hti_directory *dir = node->directory;
    const struct hti_dir_group *found;
    struct hti_dir_key key;
    size_t count = 0;

    if (hti_dir_key_make(&key, scope, group) != HT_OK) {
        return 0;
    }
    pthread_mutex_lock(&dir->lock);
    found = hti_dir_group_find(dir, &key);
    if (found != NULL) {
        size_t copied;

        count = only_local ? found->ends[HTI_RANK_HERE] : found->count;
        copied = count < max ? count : max;
        if (copied > 0) {
            memcpy(ret_refs, found->refs, copied * sizeof *ret_refs);
        }
    }
    pthread_mutex_unlock(&dir->lock);
    return count;
}

size_t ht_group_members(ht_node *node,
                        const char *scope,
                        const char *group,
                        ht_ref *ret_refs,
                        size_t max)
{
    return members_copy(node, scope, group, false, ret_refs, max);
}

size_t ht_group_local_members(ht_node *node,
                              const char *scope,
                              const char *group,
                              ht_ref *ret_refs,
                              size_t max)
{
    return members_copy(node, scope, group, true, ret_refs, max);
}

size_t hti_rt_announced_groups(ht_node *node)
{
    return node->directory->known_groups;
}

void ht_group_each(ht_node *node,
                   void (*fn)(const char *scope,
                              const char *group,
                              const ht_ref *refs,
                              size_t count,
                              void *arg),
                   void *arg)
{
    struct hti_directory *dir = node->directory;
    const struct hti_dir_group *group;

    pthread_mutex_lock(&dir->lock);
    for (group = dir->groups; group != NULL; group = group->hh.next) {
        fn(group->key, group->group, group->refs, group->count, arg);
    }
    pthread_mutex_unlock(&dir->lock);
}

/* ---- for a new peer ----------------------------------------------------- */

static void snapshot_group(const struct hti_dir_group *group,
                           const struct hti_snapshot_ops *ops,
                           void *arg)
{
    uint64_t pids[SNAPSHOT_BATCH];
    const char *names[SNAPSHOT_BATCH];
    size_t count = 0;

    for (size_t i = 0; i < group->ends[HTI_RANK_HERE]; i++) {
        const struct hti_dir_actor *actor = group->members[i]->actor;

        if (!actor->advertised) {
            continue;
        }
        pids[count] = actor->ref.pid;
        names[count++] = hti_dir_actor_name(actor);
        if (count == SNAPSHOT_BATCH) {
            ops->group(arg, group->key, group->group, pids, names, count);
            count = 0;
        }
    }
    if (count > 0) {
        ops->group(arg, group->key, group->group, pids, names, count);
    }
}

static void snapshot_actor(const struct hti_dir_actor *actor,
                           const struct hti_snapshot_ops *ops,
                           void *arg)
{
    uint64_t pid = actor->ref.pid;
    const struct hti_dir_name *name;

    ops->actor(arg, pid, hti_dir_actor_name(actor));
    TAILQ_FOREACH (name, &actor->names, of_actor) {
        if (name->told) {
            ops->name(arg,
                      &(struct hti_told_name){name->text, pid, name->system});
        }
    }
}

void hti_rt_snapshot(ht_node *node,
                     const struct hti_snapshot_ops *ops,
                     void *arg)
{
    struct hti_directory *dir = node->directory;
    const struct hti_dir_actor *actor;
    const struct hti_dir_group *group;

    pthread_mutex_lock(&dir->lock);
    for (actor = dir->actors; actor != NULL; actor = actor->hh.next) {
        if (actor->advertised) {
            snapshot_actor(actor, ops, arg);
        }
    }
    for (group = dir->groups; group != NULL; group = group->hh.next) {
        snapshot_group(group, ops, arg);
    }
    ops->done(arg);
    pthread_mutex_unlock(&dir->lock);
}

void hti_rt_snapshot_scope(ht_node *node,
                           const char *scope,
                           const struct hti_snapshot_ops *ops,
                           void *arg)
{
    struct hti_directory *dir = node->directory;

    pthread_mutex_lock(&dir->lock);
    for (struct hti_dir_group *group = hti_dir_scope_first(dir, scope);
         group != NULL; group = hti_dir_scope_next(group)) {
        snapshot_group(group, ops, arg);
    }
    ops->done(arg);
    pthread_mutex_unlock(&dir->lock);
}

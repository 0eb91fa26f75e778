/* SPDX-License-Identifier: Apache-2.0 */
/* find.c - implements ht_find(), which resolves a textual address to an actor.
 *
 * Some addresses are ambiguous.  If the whole string is the name of an actor,
 * that actor takes precedence (guests.h describes the one exception).
 * Otherwise we try these forms:
 *
 * - NODE:NAME is short for NODE@HOST:NAME, the actor NAME on that node.
 * - :NAME is the actor NAME on this node.
 * - global:NAME is the holder of a global name.
 * - TYPE/ID is an entity, an actor that is addressed by its type and id. */
#include "actor/groups/find.h"

#include <string.h>

#include "actor/event/gaps.h"
#include "actor/groups/groups.h"
#include "actor/groups/guests.h"
#include "base/access/target.h"
#include "base/data/bytes.h"

/* The state of a search for nodes named NODE@HOST, where only NODE is given. */
struct search {
    const char *name; /* the NODE part; not NUL-terminated */
    size_t len;
    unsigned found;
    char node[sizeof(((ht_target *)0)->node)];
};

static void match_node_name(const char *node_name, void *arg)
{
    struct search *search = arg;
    size_t size = strlen(node_name) + 1;

    /* The last test skips duplicates: a node is listed twice while it has two
     * connections. */
    if (strncmp(node_name, search->name, search->len) == 0 &&
        node_name[search->len] == '@' && size <= sizeof(search->node) &&
        strcmp(node_name, search->node) != 0) {
        memcpy(search->node, node_name, size);
        search->found++;
    }
}

/* Expands NODE:NAME to NODE@HOST:NAME if exactly one node is called NODE, or if
 * NODE is empty, which means this node.  Nodes with restricted rights are
 * ignored.  Otherwise such a node could pick a name that lets it intercept the
 * messages for an actor that is restarting. */
static void complete_node(ht_node *node, ht_target *target, const char *colon)
{
    struct search search = {.name = target->name,
                            .len = (size_t)(colon - target->name)};
    bool is_here = search.len == 0;

    if (is_here) {
        search.name = node->name;
        search.len = strcspn(node->name, "@");
    }
    match_node_name(node->name, &search);
    if (!is_here && node->remote != NULL && node->remote->each_node != NULL) {
        node->remote->each_node(node->remote_arg, match_node_name, &search);
    }
    if (search.found == 1) {
        target->kind = HT_TARGET_NODE;
        target->name = colon + 1;
        memcpy(target->node, search.node, sizeof(target->node));
    }
}

/* Returns a pointer to the colon if the target could have the form NODE:NAME,
 * and NULL otherwise. */
static const char *colon_of_short_form(const ht_target *target)
{
    const char *colon = strchr(target->name, ':');

    return colon != NULL && colon[1] != '\0' &&
                   target->kind == HT_TARGET_NAME &&
                   strchr(target->name, '/') == NULL
               ? colon
               : NULL;
}

/* Returns the number of local members plus the number of healthy remote
 * ones. */
static size_t count_healthy_members(const struct hti_dir_group *group)
{
    const struct hti_dir_share *share;
    size_t count = group->here.count;

    TAILQ_FOREACH (share, &group->shares, of_group) {
        count += hti_dir_count_well(share);
    }
    return count;
}

/* Looks up the holder of a global name.  The name's group can have more than
 * one member, because a former holder stays listed while the link to its node
 * is broken, and briefly after giving up the name.  As long as we cannot tell
 * the old holder from the new one, we return no actor, so nothing is sent. */
ht_ref hti_dir_find_global(struct hti_directory *dir, const char *name)
{
    const struct hti_dir_group *group;
    struct hti_dir_key key;
    ht_ref ref = {0, 0};
    struct hti_spin *mark;

    if (name == NULL ||
        hti_dir_key_make(&key, HT_GLOBAL_SCOPE, name) != HT_OK) {
        return ref;
    }
    mark = hti_lock_read(&dir->lock);
    group = hti_dir_group_find(dir, &key);
    if (group != NULL && (hti_dir_group_count(dir, group) == 1 ||
                          count_healthy_members(group) == 1)) {
        hti_dir_group_copy(group, &ref, 1);
    }
    hti_unlock_read(&dir->lock, mark);
    return ref;
}

/* Returns whether the target refers to a global name.  It must have the form
 * global:NAME, that name must have a holder, and no actor may be registered
 * under the whole string. */
static bool means_global(ht_node *node, const ht_target *target)
{
    return target->kind == HT_TARGET_NAME &&
           !ht_ref_is_none(hti_dir_find_global(
               node->directory, hti_target_global(target->name))) &&
           ht_ref_is_none(ht_target_find(node, target));
}

/* Finds the helper actor for an entity type (HT_ENTITY_HOST) through the type's
 * group.  This is needed if the helper is on a restricted node, because we do
 * not trust the names that such a node announces.  It can be in the group only
 * if an access rule lets it join. */
static ht_ref find_restricted_host(ht_node *node, const char *name)
{
    static const char prefix[] = HTI_SYSTEM_PREFIX "entity.";
    ht_ref ref = {0, 0};

    if (hti_begins(name, prefix)) {
        (void)ht_group_members(node, HT_ENTITIES, name + strlen(prefix), &ref,
                               1);
    }
    return ref;
}

ht_ref ht_target_find(ht_node *node, const ht_target *target)
{
    ht_ref ref = {0, 0};

    if (target->kind == HT_TARGET_GROUP) {
        (void)!ht_group_pick(node, NULL, target->name, true, &ref);
        return ref;
    }
    if (target->kind == HT_TARGET_GLOBAL) {
        return hti_dir_find_global(node->directory,
                                   hti_target_global(target->name));
    }
    if (target->kind == HT_TARGET_NODE &&
        strcmp(target->node, node->name) != 0) {
        ref = hti_dir_find_remote(node->directory, target->node, target->name);
        return ht_ref_is_none(ref) && node->foreign != NULL
                   ? node->foreign->find(node->remote_arg, target->node,
                                         target->name)
                   : ref;
    }
    /* Fast path: a name with a slash is nearly always an entity's address.
     * Unless some actor has had such a name, skip the lookup, so that calls to
     * entities take no lock here. */
    if (!hti_dir_has_slashes(node->directory) &&
        strchr(target->name, '/') != NULL) {
        return ref;
    }
    ref = ht_whereis(node, target->name);
    if (target->kind != HT_TARGET_NAME) {
        return ref;
    }
    if (ht_ref_is_none(ref)) {
        ref = hti_dir_find_remote(node->directory, NULL, target->name);
    }
    if (ht_ref_is_none(ref)) {
        ref = find_restricted_host(node, target->name);
    }
    return hti_guest_name_is_ignored(node, target->name, ref) ? (ht_ref){0, 0}
                                                              : ref;
}

const char *
ht_target_resolve(ht_node *node, ht_target *ret_target, const char *text)
{
    ht_target target;
    const char *wrong = hti_target_split(&target, text);
    const char *colon;

    if (wrong != NULL) {
        return wrong;
    }
    colon = colon_of_short_form(&target);
    if (colon != NULL && ht_ref_is_none(ht_target_find(node, &target))) {
        complete_node(node, &target, colon);
    }
    if (means_global(node, &target)) {
        target.kind = HT_TARGET_GLOBAL;
    }
    wrong = hti_target_check_slash(&target);
    if (wrong != NULL && target.kind != HT_TARGET_GROUP &&
        ht_ref_is_none(ht_target_find(node, &target))) {
        return wrong;
    }
    *ret_target = target;
    return NULL;
}

ht_ref ht_find(ht_node *node, const char *text)
{
    ht_target target;

    return text != NULL && ht_target_resolve(node, &target, text) == NULL
               ? ht_target_find(node, &target)
               : (ht_ref){0, 0};
}

uint64_t hti_receiver_of(ht_node *node, ht_bytes name, bool *ret_is_entity)
{
    struct hti_directory *dir = node->directory;
    bool has_slash = hti_has_slash(name);
    uint64_t pid = !has_slash || hti_dir_has_slashes(dir)
                       ? hti_directory_find(dir, name.data, name.len)
                       : 0;

    *ret_is_entity = pid == 0 && has_slash && name.len <= HTI_NAME_BYTES_MAX &&
                     memchr(name.data, 0, name.len) == NULL;
    return *ret_is_entity
               ? hti_directory_find(dir, HT_ENTITIES, sizeof(HT_ENTITIES) - 1)
               : pid;
}

HTI_RARE uint64_t hti_successor_of(ht_node *node, uint64_t pid, ht_bytes name)
{
    const struct hti_parent_ops *ops = hti_parent_ops_of(node);
    uint64_t next;

    if (ops == NULL) {
        return 0;
    }
    if (name.data != NULL) {
        hti_directory_await(node->directory);
    }
    next = name.data != NULL
               ? hti_directory_find(node->directory, name.data, name.len)
               : ops->successor(node->coprocess.parent_arg, pid);
    return next != pid ? next : 0;
}

bool hti_is_subscriber(ht_node *node, ht_ref ref)
{
    struct hti_directory *dir = node->directory;
    struct hti_spin *mark = hti_lock_read(&dir->lock);
    const struct hti_dir_actor *actor = hti_dir_actor_find(dir, ref);
    const struct hti_dir_member *m =
        actor != NULL ? LIST_FIRST(&actor->members) : NULL;

    while (m != NULL && !hti_is_subscriber_scope(m->key.group->key)) {
        m = LIST_NEXT(m, of_actor);
    }
    hti_unlock_read(&dir->lock, mark);
    return m != NULL;
}

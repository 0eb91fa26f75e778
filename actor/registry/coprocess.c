/* SPDX-License-Identifier: Apache-2.0 */
/* coprocess.c - reports the directory's names and groups, and changes to them,
 * to the layer that shares them among a node's processes.  See coprocess.h. */
#include "actor/registry/coprocess.h"

#include "actor/state/state.h"
#include "base/data/bytes.h"

bool hti_name_is_shared(const char *name)
{
    return !hti_begins(name, HTI_SYSTEM_PREFIX) ||
           hti_begins(name, HTI_SYSTEM_PREFIX "kv") ||
           hti_begins(name, HTI_SYSTEM_PREFIX "entity.") ||
           hti_begins(name, HTI_SYSTEM_PREFIX "kind.") ||
           strcmp(name, HT_ENTITIES) == 0 ||
           strcmp(name, HTI_SYSTEM_PREFIX "admin") == 0;
}

static bool is_shared(const struct hti_dir_news *news)
{
    return news->peer != NULL || news->scope != NULL ||
           hti_name_is_shared(news->name);
}

void hti_dir_tell_coprocess(const struct hti_directory *dir,
                            const struct hti_dir_news *news)
{
    ht_node *node = dir->node;
    const struct hti_parent_ops *parent = hti_parent_ops_of(node);

    if (parent != NULL && is_shared(news)) {
        parent->listed(node->coprocess.parent_arg, news);
    } else if (node->coprocess.subprocess != NULL && news->peer == NULL &&
               !dir->copying && is_shared(news)) {
        node->coprocess.subprocess->listed(node->remote_arg, news);
    }
}

static struct hti_dir_news news_of(const struct hti_dir_member *m, bool joined)
{
    return (struct hti_dir_news){.ref = m->key.ref,
                                 .peer = m->share != NULL ? m->share->key.peer
                                                          : NULL,
                                 .scope = m->key.group->key,
                                 .name = m->key.group->group,
                                 .has = joined,
                                 .known = m->known};
}

void hti_dir_tell_coprocess_member(struct hti_directory *dir,
                                   const struct hti_dir_member *member,
                                   bool joined)
{
    const struct hti_dir_news news = news_of(member, joined);

    hti_dir_tell_coprocess(dir, &news);
}

static struct hti_dir_news news_of_place(const struct hti_dir_place *place,
                                         bool has)
{
    return (struct hti_dir_news){.ref = {place->peer->node, place->pid},
                                 .peer = place->peer,
                                 .name = place->known->text,
                                 .has = has};
}

void hti_dir_tell_coprocess_place(struct hti_directory *dir,
                                  const struct hti_dir_place *place,
                                  bool has)
{
    const struct hti_dir_news news = news_of_place(place, has);

    hti_dir_tell_coprocess(dir, &news);
}

void hti_dir_tell_coprocess_peer(struct hti_directory *dir,
                                 const struct hti_dir_peer *peer)
{
    const struct hti_parent_ops *parent = hti_parent_ops_of(dir->node);

    if (parent != NULL) {
        parent->peer_changed(dir->node->coprocess.parent_arg, peer);
    }
}

static void each_member(const struct hti_dir_row *row,
                        void (*fn)(void *arg, const struct hti_dir_news *news),
                        void *arg)
{
    for (size_t i = 0; i < row->count; i++) {
        const struct hti_dir_news news = news_of(row->members[i], true);

        fn(arg, &news);
    }
}

void hti_dir_each(struct hti_directory *dir,
                  void (*fn)(void *arg, const struct hti_dir_news *news),
                  void *arg)
{
    const struct hti_dir_place *place;
    const struct hti_dir_share *share;

    for (const struct hti_dir_name *n = dir->names; n != NULL; n = n->hh.next) {
        if (!n->private && hti_name_is_shared(n->text)) {
            fn(arg, &(struct hti_dir_news){
                        .ref = n->actor->ref, .name = n->text, .has = true});
        }
    }
    for (const struct hti_dir_peer *p = dir->peers; p != NULL; p = p->hh.next) {
        TAILQ_FOREACH (place, &p->places, of_peer) {
            const struct hti_dir_news news = news_of_place(place, true);

            fn(arg, &news);
        }
    }
    for (const struct hti_dir_group *g = dir->groups; g != NULL;
         g = g->hh.next) {
        each_member(&g->here, fn, arg);
        TAILQ_FOREACH (share, &g->shares, of_group) {
            if (!hti_dir_is_down(share->key.peer)) {
                each_member(&share->row, fn, arg);
            }
        }
    }
}

/* Registers or unregisters a name for an actor in another process of this node.
 * The change is applied to our own directory immediately, without waiting for
 * the parent process.  If the parent cannot make the same change, it sends us a
 * correction. */
ht_err hti_dir_name_for_coprocess(struct hti_directory *dir,
                                  const char *name,
                                  uint64_t pid)
{
    const struct hti_announcer by = {.node = HTI_COPROCESS_HANDLE,
                                     .name = dir->node->name};
    uint64_t holder;
    ht_err err;

    if (hti_name_len(name) <= 0 || hti_begins(name, HTI_SYSTEM_PREFIX)) {
        return pid != 0 ? HT_EINVAL : HT_ENOENT;
    }
    hti_lock(&dir->lock);
    holder = hti_dir_pid_on(dir, HTI_COPROCESS_HANDLE, name);
    if (pid == 0) {
        err = holder != 0 ? HT_OK : HT_ENOENT;
    } else {
        err = holder != 0 || hti_dir_holder(dir, name) != 0 ? HT_EEXIST : HT_OK;
    }
    if (err == HT_OK) {
        err = hti_dir_name_remote(dir, &by, name, pid);
    }
    if (err == HT_OK) {
        hti_dir_tell_coprocess(
            dir, &(struct hti_dir_news){
                     .ref = {HTI_COPROCESS_HANDLE, pid != 0 ? pid : holder},
                     .name = name,
                     .has = pid != 0});
    }
    hti_unlock(&dir->lock);
    return err;
}

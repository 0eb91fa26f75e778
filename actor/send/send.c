/* SPDX-License-Identifier: Apache-2.0 */
/* send.c - sends casts, which are messages to an actor that expect no reply.
 * It also finds the receiving actor if a message is addressed by name. */
#include "actor/send/send.h"

#include <stdlib.h>
#include <string.h>

#include "actor/event/enter.h"
#include "actor/registry/find.h"
#include "actor/registry/groups.h"
#include "actor/registry/notes.h"
#include "actor/send/absence.h"
#include "actor/send/put.h"
#include "actor/trace/trace.h"
#include "base/data/bytes.h"

static ht_err cast_remote(ht_node *node, struct hti_view *view)
{
    ht_err err;

    if (view->node == 0) {
        return hti_found_nobody(node);
    }
    if (node->remote == NULL) {
        return HT_ENOCONN;
    }
    view->from = hti_sender(node).pid;
    err = node->remote->cast(node->remote_arg, view->node, view);
    if (HTI_SELDOM(err == HT_EBUSY)) {
        hti_refusals_add(node, 1, (ht_ref){view->node, view->to}, view->to_name,
                         view->variant);
    }
    return err;
}

ht_err hti_cast_view(ht_node *node, struct hti_view *view)
{
    if (hti_is_dead(node)) {
        return HT_ECLOSED;
    }
    return view->node == node->local_handle ? hti_cast_local(node, view)
                                            : cast_remote(node, view);
}

static int compare_pids(const void *a, const void *b)
{
    const ht_ref *x = a, *y = b;

    return (x->pid > y->pid) - (x->pid < y->pid);
}

/* Sorts the refs of the first one's node, and returns their number. */
static size_t sort_first_node(ht_ref *refs, size_t count)
{
    bool sorted = true;
    size_t n = 1;

    for (; n < count && refs[n].node == refs->node; n++) {
        sorted = sorted && refs[n - 1].pid < refs[n].pid;
    }
    if (!sorted) {
        qsort(refs, n, sizeof(*refs), compare_pids);
    }
    return n;
}

/* The actors are all on one other node. */
static size_t cast_many_remote(ht_node *node,
                               struct hti_view *view,
                               const ht_ref *to,
                               size_t count)
{
    ht_ref whom = {to->node, count == 1 ? to->pid : 0};
    size_t accepted;

    view->to = 0;
    accepted = node->remote->cast_many(node->remote_arg, view, to, count);
    if (HTI_SELDOM(accepted < count)) {
        hti_refusals_add(node, count - accepted, whom, (ht_bytes){0},
                         view->variant);
    }
    return accepted;
}

size_t
hti_cast_many(ht_node *node, struct hti_view *view, ht_ref *to, size_t count)
{
    size_t accepted = 0, n;

    view->from = hti_sender(node).pid;
    for (size_t at = 0; at < count; at += n) {
        n = 1;
        if (hti_is_local(node, to[at])) {
            view->to = to[at].pid;
            accepted += hti_cast_local(node, view) == HT_OK;
        } else if (node->remote != NULL) {
            n = sort_first_node(to + at, count - at);
            accepted += cast_many_remote(node, view, to + at, n);
        }
    }
    return accepted;
}

ht_err ht_send(ht_node *node, ht_ref to, ht_msg **msg)
{
    ht_msg *m;
    struct hti_view view;
    ht_err err;

    if (node == NULL || msg == NULL || *msg == NULL) {
        return HT_EINVAL;
    }
    if (hti_is_dead(node)) {
        return HT_ECLOSED;
    }
    m = *msg;
    if (hti_is_local(node, to)) {
        m->from = hti_sender(node);
        err = hti_mailbox_send(node, to.pid, m);
        if (err == HT_ENOPROC) {
            err = hti_mailbox_resend(node, to.pid, (ht_bytes){0}, m);
        }
        if (err == HT_OK) {
            *msg = NULL;
        }
        return err;
    }
    view = (struct hti_view){.variant = {m->variant, strlen(m->variant)},
                             .args = m->args,
                             .metadata = m->metadata,
                             .trace = hti_msg_trace(m),
                             .node = to.node,
                             .to = to.pid};
    err = cast_remote(node, &view);
    if (err == HT_OK) {
        ht_msg_free(m);
        *msg = NULL;
    }
    return err;
}

ht_err hti_view_of_name(ht_node *node,
                        const char *node_name,
                        const char *name,
                        const char *variant,
                        const void *args,
                        size_t args_len,
                        struct hti_view *ret_view)
{
    ht_err err = hti_view_of((ht_ref){0}, variant, args, args_len, ret_view);

    if (node == NULL || name == NULL || name[0] == '\0') {
        return HT_EINVAL;
    }
    if (err != HT_OK || hti_is_dead(node)) {
        return err != HT_OK ? err : HT_ECLOSED;
    }
    ret_view->to_name = (ht_bytes){name, strlen(name)};
    if (node_name == NULL || strcmp(node_name, node->name) == 0) {
        bool is_entity;

        ret_view->to = hti_receiver_of(node, ret_view->to_name, &is_entity);
        ret_view->node = hti_kin_ref(node, ret_view->to).node;
        return ret_view->to != 0 ? HT_OK : HT_ENOPROC;
    }
    if (node->remote != NULL) {
        ret_view->node = node->remote->find_node(node->remote_arg, node_name);
    }
    if (ret_view->node == 0 && strchr(node_name, '@') == NULL) {
        ht_log_mistake(node, "ht_dest", HTI_NODE_LACKS_HOST);
    }
    return ret_view->node != 0 ? HT_OK : HT_ENOCONN;
}

ht_err ht_cast_name(ht_node *node,
                    const char *node_name,
                    const char *name,
                    const char *variant,
                    const void *args,
                    size_t args_len)
{
    struct hti_view view;
    ht_err err =
        hti_view_of_name(node, node_name, name, variant, args, args_len, &view);

    return err == HT_OK ? hti_cast_view(node, &view) : err;
}

ht_err ht_cast_untraced(ht_node *node,
                        ht_ref to,
                        const char *variant,
                        const void *args,
                        size_t args_len)
{
    uint8_t hops = hti_thread.trace.hops;
    ht_err err;

    hti_trace_clear();
    err = ht_cast(node, to, variant, args, args_len);
    hti_thread.trace.hops = hops;
    return err;
}

/* Copies the members so that those of one node follow each other. */
static void copy_by_node(const struct hti_dir_group *group, ht_ref *refs)
{
    const struct hti_dir_share *share = LIST_FIRST(&group->shares);
    const struct hti_dir_member *m;

    memcpy(refs, group->refs, group->count * sizeof *refs);
    if (share == NULL || LIST_NEXT(share, of_group) == NULL) {
        return;
    }
    refs += group->ends[HTI_RANK_HERE];
    LIST_FOREACH (share, &group->shares, of_group) {
        TAILQ_FOREACH (m, &share->members, of_share) {
            *refs++ = m->key.ref;
        }
    }
}

size_t hti_group_cast(ht_node *node,
                      const char *scope,
                      const char *group,
                      struct hti_view *view)
{
    struct hti_directory *dir = node->directory;
    const struct hti_dir_group *found;
    struct hti_dir_key key;
    size_t count = 0;
    ht_ref *refs;

    if (hti_dir_key_make(&key, scope, group) != HT_OK || hti_is_dead(node)) {
        return 0;
    }
    pthread_mutex_lock(&dir->lock);
    found = hti_dir_group_find(dir, &key);
    refs = found != NULL ? hti_alloc(found->count * sizeof *refs) : NULL;
    if (refs != NULL) {
        count = found->count;
        copy_by_node(found, refs);
    }
    pthread_mutex_unlock(&dir->lock);
    if (count == 0) {
        (void)hti_found_nobody(node);
    }
    count = hti_cast_many(node, view, refs, count);
    hti_free(refs);
    return count;
}

size_t ht_group_cast(ht_node *node,
                     const char *scope,
                     const char *group,
                     const char *variant,
                     const void *args,
                     size_t args_len)
{
    struct hti_view view;

    return hti_view_of((ht_ref){0}, variant, args, args_len, &view) == HT_OK
               ? hti_group_cast(node, scope, group, &view)
               : 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* swap.c - sends the marks of a swap, and collects and applies the changes of
 * one that is received.  See swap.h. */
#include "actor/groups/swap.h"

#include <stdlib.h>
#include <string.h>

#include "actor/event/gaps.h"
#include "actor/groups/groups.h"
#include "actor/registry/coprocess.h"

/* The groups that the two marks name. */
#define BEGIN "begin"
#define END   "end"

struct change {
    STAILQ_ENTRY(change) entry;
    struct hti_announcer by; /* its `node` is 0 for a member on this node */
    struct hti_dir_news news;
    char text[]; /* the names of the group and of the node */
};

struct hti_swap {
    STAILQ_HEAD(, change) changes;
    size_t count;
};

/* ---- sending ------------------------------------------------------------ */

static void mark_for_subprocesses(ht_node *node, const char *mark)
{
    if (hti_parent_ops_of(node) != NULL) {
        hti_dir_tell_coprocess(
            node->directory,
            &(struct hti_dir_news){.ref.node = node->local_handle,
                                   .scope = HTI_SCOPE_SWAP,
                                   .name = mark});
    }
}

static void mark_for_all(ht_node *node, const char *mark)
{
    mark_for_subprocesses(node, mark);
    if (node->remote != NULL) {
        node->remote->grouped(node->remote_arg, false, HTI_SCOPE_SWAP, mark, 0,
                              "");
    }
}

void hti_swap_begin(ht_node *node)
{
    mark_for_all(node, BEGIN);
}

void hti_swap_end(ht_node *node)
{
    mark_for_all(node, END);
}

/* ---- receiving ---------------------------------------------------------- */

void hti_swap_discard(struct hti_swap **swap)
{
    struct change *c = *swap != NULL ? STAILQ_FIRST(&(*swap)->changes) : NULL;

    for (struct change *next; c != NULL; c = next) {
        next = STAILQ_NEXT(c, entry);
        free(c);
    }
    free(*swap);
    *swap = NULL;
}

static ht_err start(struct hti_swap **swap)
{
    *swap = calloc(1, sizeof(**swap));
    if (*swap == NULL) {
        return HT_ENOMEM;
    }
    STAILQ_INIT(&(*swap)->changes);
    return HT_OK;
}

static ht_err collect(struct hti_swap *swap,
                      const struct hti_announcer *by,
                      const struct hti_dir_news *news)
{
    const char *node_name = by != NULL ? by->name : "";
    struct change *c =
        malloc(sizeof(*c) + strlen(news->name) + strlen(node_name) + 2);
    char *second;

    if (c == NULL) {
        return HT_ENOMEM;
    }
    second = stpcpy(c->text, news->name) + 1;
    (void)stpcpy(second, node_name);
    c->by = by != NULL ? *by : (struct hti_announcer){};
    c->by.name = second;
    c->news = *news;
    c->news.scope = HTI_SCOPE_SUBSCRIBERS;
    c->news.name = c->text;
    STAILQ_INSERT_TAIL(&swap->changes, c, entry);
    swap->count++;
    return HT_OK;
}

/* Applies and ends a swap.  It remains a swap for our own subprocesses. */
static ht_err apply(ht_node *node, struct hti_swap **swap)
{
    struct hti_directory *dir = node->directory;
    const struct change *c;
    ht_err result = HT_OK;

    hti_lock(&dir->lock);
    dir->copying = true;
    mark_for_subprocesses(node, BEGIN);
    STAILQ_FOREACH (c, &(*swap)->changes, entry) {
        ht_err err =
            c->by.node != 0
                ? hti_dir_group_remote(dir, &c->by, c->news.has, c->news.scope,
                                       c->news.name, &c->news.ref.pid, 1)
                : hti_dir_set_member(dir, &c->news);

        result = err != HT_OK && result != HT_ENOMEM ? err : result;
    }
    mark_for_subprocesses(node, END);
    dir->copying = false;
    hti_unlock(&dir->lock);
    hti_swap_discard(swap);
    return result;
}

bool hti_swap_applies(const struct hti_swap *swap, const char *scope)
{
    return (scope != NULL && strcmp(scope, HTI_SCOPE_SWAP) == 0) ||
           (swap != NULL && hti_is_subscriber_scope(scope));
}

/* A swap ends early once it is large enough to replace all the memberships that
 * we would store for its sender. */
ht_err hti_swap_receive(ht_node *node,
                        struct hti_swap **swap,
                        const struct hti_announcer *by,
                        const struct hti_dir_news *news)
{
    ht_err err;

    if (!hti_is_subscriber_scope(news->scope)) {
        if (*swap != NULL) {
            return apply(node, swap);
        }
        return strcmp(news->name, BEGIN) == 0 ? start(swap) : HT_OK;
    }
    err = collect(*swap, by, news);
    return err == HT_OK && by != NULL &&
                   (*swap)->count / 2 >= by->memberships_max
               ? apply(node, swap)
               : err;
}

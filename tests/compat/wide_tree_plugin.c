/* SPDX-License-Identifier: Apache-2.0 */
/* wide_tree_plugin.c - supervises a journal, and then 400 clients.  Each client
 * supervises a socket that takes 100 ms to close, so one after the other they
 * would outlast the node's drain.  Each terminate prints a line. */
#include <hardtack/plugin.h>

#include <stdio.h>
#include <unistd.h>

#define CHILDREN 401

static void flush(ht_actor *, const ht_exit *)
{
    fputs("the journal has ended\n", stderr);
}

static void hang_up(ht_actor *, const ht_exit *)
{
    usleep(100000);
    fputs("a socket has ended\n", stderr);
}

static ht_err supervise(ht_node *node, const ht_child_spec *all, size_t count)
{
    const ht_supervisor_spec spec = {.children = all, .children_count = count};

    return ht_supervisor_start(node, &spec, NULL);
}

static ht_err open_socket(ht_actor *self, void *)
{
    static const ht_behavior socket = {.terminate = hang_up};
    const ht_child_spec child = {.id = "socket", .actor.behavior = &socket};

    return supervise(ht_actor_node(self), &child, 1);
}

static ht_err start(ht_node *node, const char *)
{
    static const ht_behavior journal = {.terminate = flush};
    static const ht_behavior client = {.init = open_socket};
    static ht_child_spec children[CHILDREN];
    static char ids[CHILDREN][12];

    for (int i = 0; i < CHILDREN; i++) {
        snprintf(ids[i], sizeof ids[i], "%d", i);
        children[i].id = ids[i];
        children[i].actor.behavior = i == 0 ? &journal : &client;
    }
    return supervise(node, children, CHILDREN);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "wide_tree", start, NULL};

/* SPDX-License-Identifier: Apache-2.0 */
/* listeners_plugin.c - supervises 20 pairs of a file and a session, and then
 * five listeners that take a second to close.  A session prints a line if its
 * file is still open at its end. */
#include <hardtack/plugin.h>

#include <stdio.h>
#include <unistd.h>

enum { PAIRS = 20, CHILDREN = 2 * PAIRS + 5 };

static void close_file(ht_actor *self, const ht_exit *)
{
    *(_Atomic bool *)ht_state(self) = true;
}

static void save(ht_actor *self, const ht_exit *)
{
    usleep(30000);
    if (!*(_Atomic bool *)ht_state(self)) {
        fputs("a session is saved\n", stderr);
    }
}

static void hang_up(ht_actor *, const ht_exit *)
{
    sleep(1);
}

static ht_err start_tree(ht_node *node, const char *)
{
    static const ht_behavior pair[] = {{.terminate = close_file},
                                       {.terminate = save}};
    static const ht_behavior listener = {.terminate = hang_up};
    static _Atomic bool is_closed[CHILDREN];
    static ht_child_spec children[CHILDREN];
    static char ids[CHILDREN][12];
    const ht_supervisor_spec spec = {.children = children,
                                     .children_count = CHILDREN};

    for (int i = 0; i < CHILDREN; i++) {
        snprintf(ids[i], sizeof ids[i], "%d", i);
        children[i].id = ids[i];
        children[i].actor.behavior = i < 2 * PAIRS ? &pair[i % 2] : &listener;
        children[i].actor.arg = (void *)&is_closed[i / 2];
    }
    return ht_supervisor_start(node, &spec, NULL);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "listeners", start_tree, NULL};

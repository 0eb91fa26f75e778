/* SPDX-License-Identifier: Apache-2.0 */
/* tree_plugin - a supervision tree with thousands of actors, for the dashboard.
 *
 *   shop        a supervisor
 *     sessions  the parent of SESSIONS actors; the last has the label ODD
 *     till      joins the group ODD, and monitors the first session
 *   chain       the top of CHAIN actors, each the parent of the next
 *
 * The call "Watch" makes the till monitor the actor "calculator". */
#include <hardtack.h>
#include <hardtack/inspect.h>
#include <hardtack/plugin.h>
#include <stdio.h>

#define ODD "<img src=x> \"a&b\""
enum { SESSIONS = 3000, CHAIN = 30 };

static ht_ref first_session;

static ht_err ignore(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

static void show(ht_actor *, FILE *out)
{
    (void)fputs("secret", out);
}

static ht_err start_session(ht_actor *self, void *arg)
{
    const unsigned *number = arg;
    char label[32];

    (void)snprintf(label, sizeof(label), "session %u", *number);
    return ht_set_label(self, *number < SESSIONS ? label : ODD);
}

static ht_err start_sessions(ht_actor *self, void *)
{
    static const ht_behavior session = {
        .init = start_session, .handle = ignore, .show = show};
    static unsigned numbers[SESSIONS];
    ht_err err = HT_OK;

    for (unsigned i = 0; err == HT_OK && i < SESSIONS; i++) {
        const ht_actor_spec spec = {
            .behavior = &session, .arg = &numbers[i], .link = true};

        numbers[i] = i + 1;
        err = ht_spawn(ht_actor_node(self), &spec,
                       i == 0 ? &first_session : NULL);
    }
    return err;
}

static ht_err start_till(ht_actor *self, void *)
{
    ht_monitor_id monitor;
    ht_err err = ht_monitor(self, first_session, &monitor);

    return err == HT_OK
               ? ht_group_join(ht_actor_node(self), NULL, ODD, ht_self(self))
               : err;
}

static ht_err watch(ht_actor *self, const ht_msg *, ht_call call)
{
    ht_ref calculator = ht_find(ht_actor_node(self), "calculator");
    ht_monitor_id monitor;
    ht_err err = ht_monitor(self, calculator, &monitor);

    return err == HT_OK ? ht_reply_ok(self, call, NULL, 0) : err;
}

static ht_err start_chain(ht_actor *self, void *arg);
static const ht_behavior chain = {.init = start_chain, .handle = ignore};

static ht_err start_chain(ht_actor *self, void *)
{
    static unsigned length;
    const ht_actor_spec spec = {.behavior = &chain, .link = true};

    return ++length < CHAIN ? ht_spawn(ht_actor_node(self), &spec, NULL)
                            : ht_set_label(self, "end of the chain");
}

static ht_err start(ht_node *node, const char *)
{
    static const ht_behavior till = {.init = start_till, .handle = watch};
    static const ht_behavior sessions = {.init = start_sessions,
                                         .handle = ignore};
    static const ht_child_spec children[] = {
        {.id = "sessions", .actor = {.behavior = &sessions}},
        {.id = "till", .actor = {.name = "till", .behavior = &till}},
    };
    const ht_supervisor_spec shop = {
        .name = "shop", .children = children, .children_count = 2};
    const ht_actor_spec top = {.name = "chain", .behavior = &chain};
    ht_ref ref;
    ht_err err = ht_supervisor_start(node, &shop, &ref);

    return err == HT_OK ? ht_spawn(node, &top, &ref) : err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "tree", start, NULL};

/* SPDX-License-Identifier: Apache-2.0 */
/* reader_plugin - subscribers whose subprocess is upgraded.
 *
 * A *reader* subscribes to "news", and joins the group "readers".  It appends
 * a line to the file "notes" for each publication and each gap, with its
 * process id.  The *front* is the actor that has to move in an upgrade.  Every
 * actor answers these calls with its process id:
 *
 *   Ping     does nothing else
 *   Hold     starts a job that lasts until the file "gate" exists
 *   Join     joins the group "latecomers"
 *   Publish  publishes the call's bytes
 *
 * There is always a plain actor "desk".  The argument is a list of words:
 *
 *   office      supervise the front if it is a remote child, and run no other
 *   singleton   the front is a singleton
 *   registered  the front registers its global name by itself
 *   child       the front is a named remote child
 *   pair        there are two such children, "front" and "back"
 *   carried     the child is carried
 *   itself      the front is a reader
 *   helper      the front spawns an actor that spawns a reader, without links
 *   plain       the start-up code spawns a reader
 */
#include <hardtack/carry.h>
#include <hardtack/gateway.h>
#include <hardtack/kind.h>
#include <hardtack/kv.h>
#include <hardtack/plugin.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define POLL_MS 20

static char words[128];

static bool has(const char *word)
{
    return strstr(words, word) != NULL;
}

static bool is(const ht_msg *msg, const char *method)
{
    return strcmp(ht_msg_variant(msg), method) == 0;
}

static ht_err note(const char *text, size_t len)
{
    FILE *file = fopen("notes", "a");

    if (file == NULL) {
        return HT_EIO;
    }
    (void)fprintf(file, "%.*s %d\n", (int)len, text, getpid());
    return fclose(file) == 0 ? HT_OK : HT_EIO;
}

static void await_gate(void *)
{
    while (access("gate", F_OK) != 0) {
        (void)usleep(POLL_MS * 1000);
    }
}

static void on_gate(ht_actor *, void *)
{
}

static ht_err serve(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const ht_dest readers = {
        .scope = HT_GATEWAY_SCOPE, .group = "news", .all = true};
    const ht_bytes text = ht_msg_args(msg);
    ht_node *node = ht_actor_node(self);
    ht_err err = HT_OK;
    char pid[16];

    if (is(msg, "News")) {
        return note(text.data, text.len);
    }
    if (is(msg, "Hold")) {
        err = ht_block(self, await_gate, on_gate, NULL, NULL);
    } else if (is(msg, "Join")) {
        err = ht_group_join(node, NULL, "latecomers", ht_self(self));
    } else if (is(msg, "Publish")) {
        err = ht_cast_to(node, &readers, "News", text.data, text.len);
    }
    (void)snprintf(pid, sizeof(pid), "%d", getpid());
    return err == HT_OK ? ht_reply_ok(self, call, pid, strlen(pid)) : err;
}

/* ---- readers ------------------------------------------------------------- */

static ht_err subscribe(ht_actor *self, void *)
{
    ht_node *node = ht_actor_node(self);
    ht_err err = ht_monitor_drops(self);

    if (err == HT_OK) {
        err = ht_group_join(node, HT_GATEWAY_SCOPE, "news", ht_self(self));
    }
    return err == HT_OK ? ht_group_join(node, NULL, "readers", ht_self(self))
                        : err;
}

static ht_err note_gap(ht_actor *, const ht_event *event)
{
    return event->kind == HT_EVENT_DROPPED ? note("gap", 3) : HT_OK;
}

static ht_err spawn_reader(ht_node *node)
{
    static const ht_behavior reader = {
        .init = subscribe, .handle = serve, .on_event = note_gap};

    return ht_spawn(node, &(ht_actor_spec){.behavior = &reader}, NULL);
}

static ht_err delegate(ht_actor *self, void *)
{
    return spawn_reader(ht_actor_node(self));
}

/* ---- the front ----------------------------------------------------------- */

static ht_err open_front(ht_actor *self, void *)
{
    static const ht_behavior helper = {.init = delegate};

    if (has("helper")) {
        return ht_spawn(ht_actor_node(self),
                        &(ht_actor_spec){.behavior = &helper}, NULL);
    }
    return has("itself") ? subscribe(self, NULL) : HT_OK;
}

/* Opens the front once it has its global name, and otherwise tries again. */
static ht_err claim(ht_actor *self, const ht_event *)
{
    return ht_register_global(ht_actor_node(self), "front", ht_self(self),
                              NULL) == HT_OK
               ? open_front(self, NULL)
               : ht_timer_start(self, 5 * POLL_MS, 0, NULL, NULL);
}

static ht_err start_claiming(ht_actor *self, void *)
{
    return ht_timer_start(self, 0, 0, NULL, NULL);
}

static ht_err save(ht_actor *, ht_args *)
{
    return HT_OK;
}

static ht_err restore(ht_actor *self, const ht_saved *, ht_reader *)
{
    return open_front(self, NULL);
}

static ht_err start_front(ht_node *node)
{
    static const ht_carry carry = {
        .kind = "front", .version = 1, .save = save, .restore = restore};
    static const ht_behavior front = {
        .init = open_front, .handle = serve, .on_event = note_gap};
    static const ht_behavior carried = {
        .init = open_front, .handle = serve, .carry = &carry};
    static const ht_behavior claimant = {
        .init = start_claiming, .handle = serve, .on_event = claim};
    const ht_kind_spec kind = {
        .name = "front", .actor.behavior = has("carried") ? &carried : &front};

    if (has("singleton")) {
        return ht_singleton_start(
            node, &(ht_actor_spec){.name = "front", .behavior = &front});
    }
    if (has("registered")) {
        return ht_spawn(
            node, &(ht_actor_spec){.behavior = &claimant, .waits = true}, NULL);
    }
    return ht_kind_add(node, &kind);
}

static ht_err supervise(ht_node *node)
{
    const ht_remote_spec front = {.kind = "front", .name = "front"};
    const ht_remote_spec back = {.kind = "front", .name = "back"};
    const ht_child_spec children[] = {{.id = "front", .remote = &front},
                                      {.id = "back", .remote = &back}};
    const ht_supervisor_spec tree = {.children = children,
                                     .children_count = has("pair") ? 2 : 1};

    return has("child") ? ht_supervisor_start(node, &tree, NULL) : HT_OK;
}

static ht_err start(ht_node *node, const char *args)
{
    static const ht_behavior desk = {.handle = serve};
    ht_err err;

    (void)snprintf(words, sizeof(words), "%s", args);
    err = ht_spawn(node, &(ht_actor_spec){.name = "desk", .behavior = &desk},
                   NULL);
    if (err == HT_OK && has("office")) {
        return supervise(node);
    }
    if (err == HT_OK && has("plain")) {
        err = spawn_reader(node);
    }
    return err == HT_OK ? start_front(node) : err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "reader", start, NULL};

/* SPDX-License-Identifier: Apache-2.0 */
/* soak_plugin - a little of everything that nodes do with each other, for
 * soak.py.  Named members of a group begin and end; they are called, monitored,
 * and sent more than their mailboxes take. */
#include <hardtack/plugin.h>

#include <stdio.h>
#include <string.h>

#define EVERY_MS 20
#define MEMBERS  8 /* of each node */

static ht_ref members[MEMBERS];
static unsigned turn;
static char bytes[100 * 1024];

static ht_err serve(ht_actor *self, const ht_msg *msg, ht_call call)
{
    if (strcmp(ht_msg_variant(msg), "Echo") == 0) {
        (void)ht_reply_ok(self, call, ht_msg_args(msg).data,
                          ht_msg_args(msg).len);
    }
    return HT_OK;
}

static ht_err replace_member(ht_node *node, ht_ref *ref)
{
    static const ht_behavior member = {.handle = serve};
    char name[32];
    const ht_actor_spec spec = {
        .behavior = &member, .name = name, .mailbox_messages_max = 16};
    ht_err err;

    snprintf(name, sizeof name, "member%u", turn);
    (void)ht_stop(node, *ref, NULL);
    err = ht_spawn(node, &spec, ref);
    return err != HT_OK ? err : ht_group_join(node, NULL, "soak", *ref);
}

static void on_reply(ht_actor *self, const ht_reply *reply, void *arg)
{
    (void)self, (void)reply, (void)arg;
}

/* Each of these may be refused: its target may be full, or gone. */
static void use(ht_actor *self, ht_ref to)
{
    ht_node *node = ht_actor_node(self);
    ht_monitor_id monitor;
    ht_err err = HT_OK;

    (void)!ht_monitor(self, to, &monitor);
    (void)!ht_call_async(self, to, turn % 5 != 0 ? "Echo" : "Never", bytes,
                         turn % 49 == 0 ? sizeof bytes : 100, 500, on_reply,
                         NULL, NULL);
    for (unsigned i = 0; i < turn % 64 && err == HT_OK; i++) {
        err = ht_cast(node, to, "Cast", bytes, i);
    }
    if (err == HT_EBUSY) {
        (void)!ht_notify_writable(self, to);
    }
    (void)ht_group_cast(node, NULL, "soak", "Cast", bytes, 64);
}

static ht_err on_event(ht_actor *self, const ht_event *event)
{
    const ht_route route = {
        .by = (ht_route_by)(turn % 3), .key = &turn, .key_len = sizeof turn};
    ht_node *node = ht_actor_node(self);
    ht_ref to;

    if (event->kind != HT_EVENT_TIMER) {
        return HT_OK;
    }
    if (ht_group_route(node, NULL, "soak", &route, &to) == HT_OK) {
        use(self, to);
    }
    return replace_member(node, &members[++turn % MEMBERS]);
}

static ht_err begin(ht_actor *self, void *arg)
{
    ht_timer_id timer;

    (void)arg;
    return ht_timer_start(self, EVERY_MS, EVERY_MS, NULL, &timer);
}

static ht_err start(ht_node *node, const char *args)
{
    static const ht_behavior driver = {.init = begin, .on_event = on_event};
    ht_ref ref;

    (void)args;
    return ht_spawn(node, &(ht_actor_spec){.behavior = &driver}, &ref);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "soak", start, NULL};

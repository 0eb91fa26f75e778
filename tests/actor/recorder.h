/* SPDX-License-Identifier: Apache-2.0 */
/* recorder.h - a fixture for tests of names and groups.  It logs, as lines of
 * text, what the runtime announces to its peers and which events its group
 * monitors receive. */
#ifndef TESTS_ACTOR_RECORDER_H
#define TESTS_ACTOR_RECORDER_H

#include "actor/registry/directory.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"

#define PEER UINT64_C(77) /* handle of another node */

static char told[4096];  /* announcements to peers, one per line */
static char heard[4096]; /* what the actors have received */

static inline void note(char *log, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
static inline void note(char *log, const char *format, ...)
{
    size_t at = strlen(log);
    va_list args;

    va_start(args, format);
    if (at + 64 < sizeof told) {
        vsnprintf(log + at, sizeof told - at, format, args);
    }
    va_end(args);
}

/* The actors in the order spawned.  The logs show their pids as 1, 2, ... */
static ht_ref actors[8];
static size_t actors_count;

static inline unsigned long label(uint64_t pid)
{
    for (size_t i = 0; i < actors_count; i++) {
        if (actors[i].pid == pid) {
            return i + 1;
        }
    }
    return (unsigned long)pid;
}

/* ---- peers -------------------------------------------------------------- */

static inline void on_advertise(void *, uint64_t pid, const char *name)
{
    note(told, "advertise %lu '%s'\n", label(pid), name);
}

static inline void on_withdraw(void *, uint64_t pid, bool grouped)
{
    note(told, "withdraw %lu%s\n", label(pid), grouped ? " from groups" : "");
}

static inline void on_named(void *, const struct hti_told_name *name)
{
    note(told, "named %lu '%s'\n", label(name->pid), name->text);
}

static inline void on_grouped(void *,
                              bool joined,
                              const char *scope,
                              const char *group,
                              uint64_t pid,
                              const char *name)
{
    if (joined) {
        note(told, "joined %s/%s %lu '%s'\n", scope, group, label(pid), name);
    } else {
        note(told, "left %s/%s %lu\n", scope, group, label(pid));
    }
}

static inline size_t on_cast_many(void *,
                                  const struct hti_view *view,
                                  ht_ref *to,
                                  size_t count,
                                  ht_err *ret_why)
{
    *ret_why = HT_OK;
    for (size_t i = 0; i < count; i++) {
        note(told, "cast %lu/%lu %.*s\n", (unsigned long)to->node,
             (unsigned long)to[i].pid, (int)view->variant.len,
             (const char *)view->variant.data);
    }
    return count;
}

static inline ht_err
on_cast_one(void *arg, uint64_t peer, const struct hti_view *view)
{
    ht_err err;

    (void)on_cast_many(arg, view, &(ht_ref){peer, view->to}, 1, &err);
    return err;
}

static const struct hti_remote_ops peers = {.advertise = on_advertise,
                                            .withdraw = on_withdraw,
                                            .named = on_named,
                                            .grouped = on_grouped,
                                            .cast = on_cast_one,
                                            .cast_many = on_cast_many};

/* ---- actors ------------------------------------------------------------- */

static inline ht_err on_event(ht_actor *, const ht_event *event)
{
    if (event->kind == HT_EVENT_NODE && event->u.node.event != HT_NODE_OPENED &&
        !event->u.node.hidden) {
        static const char *const names[] = {
            [HT_NODE_AUTHENTICATED] = "authenticated",
            [HT_NODE_READY] = "ready",
            [HT_NODE_DISCONNECTED] = "disconnected",
            [HT_NODE_BROKEN] = "broken",
            [HT_NODE_RESUMED] = "resumed",
            [HT_NODE_LEAVING] = "leaving"};

        note(heard, "%s %s\n", names[event->u.node.event], event->u.node.name);
    }
    if (event->kind != HT_EVENT_GROUP) {
        return HT_OK;
    }
    note(heard, "%s %s/%s", event->u.group.joined ? "join" : "leave",
         event->u.group.scope, event->u.group.group);
    for (size_t i = 0; i < event->u.group.count; i++) {
        note(heard, " %lu", label(event->u.group.refs[i].pid));
    }
    note(heard, "\n");
    return HT_OK;
}

/* "watch" and "unwatch" start and stop a group monitor.  Their arguments are
 * the scope and the group, each NUL-terminated, with "-" as a wildcard. */
static inline ht_err on_message(ht_actor *self, const ht_msg *msg, ht_call)
{
    const char *variant = ht_msg_variant(msg);
    const char *scope = ht_msg_args(msg).data;
    const char *group;

    if (strcmp(variant, "hello") == 0) {
        note(heard, "hello %lu\n", label(ht_self(self).pid));
        return HT_OK;
    }
    group = scope + strlen(scope) + 1;
    scope = strcmp(scope, "-") == 0 ? NULL : scope;
    group = strcmp(group, "-") == 0 ? NULL : group;
    if (strcmp(variant, "watch") == 0) {
        return ht_group_monitor(self, scope, group);
    }
    return ht_group_demonitor(self, scope, group);
}

static const ht_behavior plain = {.handle = on_message, .on_event = on_event};

static struct host host;
static ht_node *node;

static inline struct hti_announcer announcer(uint64_t handle)
{
    return (struct hti_announcer){.node = handle,
                                  .name = "n@host",
                                  .memberships_max = HTI_MEMBERSHIPS_MAX};
}

/* Makes remote actors join or leave a group.  Consecutive refs from the same
 * node are delivered as one announcement. */
static inline ht_err by_peers(bool joined,
                              const char *scope,
                              const char *group,
                              const ht_ref *refs,
                              size_t count,
                              bool limited)
{
    ht_err err = HT_OK;
    uint64_t pids[512];

    for (size_t at = 0, n; at < count && err == HT_OK; at += n) {
        struct hti_announcer by = announcer(refs[at].node);

        by.limited = limited;
        for (n = 0; at + n < count && refs[at + n].node == by.node; n++) {
            pids[n] = refs[at + n].pid;
        }
        err = hti_rt_group_remote(node, &by, joined, scope, group, pids, n);
    }
    return err;
}

static inline ht_ref spawn_spec(const ht_actor_spec *spec)
{
    ht_ref ref;

    CHECK_OK(ht_spawn(node, spec, &ref));
    actors[actors_count++] = ref;
    return ref;
}

static inline ht_ref spawn(void)
{
    return spawn_spec(&(ht_actor_spec){.behavior = &plain});
}

static inline void end(ht_ref ref)
{
    CHECK_OK(ht_stop(node, ref, NULL));
    host_run(&host);
}

static inline void check_log(char *log, const char *want)
{
    assert_string_equal(log, want);
    log[0] = '\0';
}

static inline int setup(void **)
{
    told[0] = heard[0] = '\0';
    actors_count = 0;
    node = host_new(&host);
    hti_rt_set_remote(node, &peers, NULL);
    return 0;
}

static inline int teardown(void **)
{
    host_free(&host);
    return 0;
}

static inline void
ask(ht_ref ref, const char *what, const char *scope, const char *group)
{
    char args[64];
    int n = snprintf(args, sizeof args, "%s%c%s", scope, 0, group);

    CHECK_OK(ht_cast(node, ref, what, args, (size_t)n + 1));
    host_run(&host);
}

#endif /* TESTS_ACTOR_RECORDER_H */

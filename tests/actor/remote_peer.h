/* SPDX-License-Identifier: Apache-2.0 */
/* remote_peer.h - a fixture with two local actors, `a` and `b`, and a mock peer
 * that records what the runtime sends to it. */
#ifndef TESTS_ACTOR_REMOTE_PEER_H
#define TESTS_ACTOR_REMOTE_PEER_H

#include "actor/call/call.h"
#include "actor/event/relation.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"
#include "tests/lib/tracer.h"

#define PEER        0x2002u
#define PEER_REBORN (PEER + (UINT64_C(1) << 32)) /* PEER's index, reused */

static struct host host;
static ht_node *node;
static struct tracer a, b;

/* ---- the peer ----------------------------------------------------------- */

static struct tracer peer; /* not spawned; only its trace is used */
static ht_err cast_err, call_err, state_err, ask_err;
static bool down_in_call; /* take the peer down during op_call() */
static uint64_t last_tag, last_id;
static _Atomic uint64_t above;
static uint64_t gone_below; /* op_is_gone() is true for tags below this */
static unsigned links_checked;

static inline ht_err
op_cast(void *, uint64_t handle, const struct hti_view *view)
{
    tracer_note(
        &peer, "cast(%llx.%llu:%.*s:%.*s%s%.*s) ", (unsigned long long)handle,
        (unsigned long long)view->to, (int)view->variant.len,
        (const char *)view->variant.data, (int)view->args.len,
        view->args.len > 0 ? (const char *)view->args.data : "",
        view->to_name.data != NULL ? ">" : "", (int)view->to_name.len,
        view->to_name.data != NULL ? (const char *)view->to_name.data : "");
    return cast_err;
}

static inline ht_err op_call(void *,
                             uint64_t handle,
                             const struct hti_view *view,
                             uint64_t tag,
                             uint32_t timeout_ms)
{
    last_tag = tag;
    tracer_note(&peer, "call(%.*s:%u) ", (int)view->variant.len,
                (const char *)view->variant.data, timeout_ms);
    if (down_in_call) {
        hti_rt_node_down(node, handle, HT_EIO);
    }
    return call_err;
}

static inline bool op_is_gone(const struct hti_origin *origin)
{
    links_checked++;
    return origin->tag < gone_below;
}

static inline void op_reply(void *,
                            const struct hti_origin *origin,
                            ht_err err,
                            const char *reason,
                            const void *data,
                            size_t len)
{
    tracer_note(&peer, "reply(%llu:%s:%s%.*s) ",
                (unsigned long long)origin->tag, ht_errname(err), reason,
                (int)len, len > 0 ? (const char *)data : "");
}

static inline uint64_t op_find_node(void *, const char *name)
{
    return strcmp(name, "peer@host") == 0 ? PEER : 0;
}

static inline ht_err op_node_state(void *, uint64_t handle)
{
    return handle == PEER ? state_err : HT_ENOCONN;
}

static inline ht_err
op_node_instance(void *, uint64_t handle, uint8_t instance[16])
{
    memset(instance, 0xee, 16);
    return handle == PEER ? HT_OK : HT_EINVAL;
}

static inline uint64_t op_node_of_instance(void *, const uint8_t instance[16])
{
    return instance[0] == 0xee ? PEER : 0;
}

static inline ht_err
op_signal(void *, uint64_t handle, const struct hti_signal *signal)
{
    static const char *const names[] = {
        [HTI_SIGNAL_MONITOR] = "monitor", [HTI_SIGNAL_DEMONITOR] = "demonitor",
        [HTI_SIGNAL_DOWN] = "down",       [HTI_SIGNAL_LINK] = "link",
        [HTI_SIGNAL_UNLINK] = "unlink",   [HTI_SIGNAL_EXIT] = "exit",
        [HTI_SIGNAL_STOP] = "stop",       [HTI_SIGNAL_CANCEL] = "cancel"};
    bool asks =
        signal->kind == HTI_SIGNAL_MONITOR || signal->kind == HTI_SIGNAL_LINK;

    CHECK(handle == PEER);
    if (signal->kind == HTI_SIGNAL_MONITOR) {
        last_id = signal->id;
    }
    if (signal->kind == HTI_SIGNAL_CANCEL) {
        CHECK(signal->id == last_tag);
    }
    tracer_note(&peer, "%s(%llu", names[signal->kind],
                (unsigned long long)signal->to);
    if (signal->kind == HTI_SIGNAL_DOWN) {
        tracer_note(&peer, ":%llu", (unsigned long long)signal->id);
    }
    if (signal->why.text != NULL) {
        tracer_note(&peer, ":%s", ht_exit_name(signal->why.kind));
    }
    tracer_note(&peer, ") ");
    return asks ? ask_err : HT_OK;
}

static inline void op_advertise(void *, uint64_t, const char *name)
{
    tracer_note(&peer, "advertise(%s) ", name);
}

static inline void op_withdraw(void *, uint64_t, bool)
{
    tracer_note(&peer, "withdraw ");
}

static inline void op_named(void *, const struct hti_told_name *name)
{
    tracer_note(&peer, name->pid != 0 ? "named(%s) " : "lost(%s) ", name->text);
}

static inline ht_err op_notify_writable(void *, uint64_t, ht_ref ref)
{
    CHECK(ref.node == PEER);
    return ask_err;
}

static inline void op_full(void *, uint64_t handle, uint64_t pid)
{
    CHECK(handle == PEER);
    tracer_note(&peer, "full(%s) ", pid == a.ref.pid ? "a" : "?");
}

static inline void
op_writable(void *, uint64_t handle, uint64_t pid, uint64_t bytes)
{
    CHECK(handle == PEER);
    CHECK(bytes == above);
    tracer_note(&peer, "writable(%s) ", pid == a.ref.pid ? "a" : "?");
}

static const struct hti_remote_ops ops = {
    .cast = op_cast,
    .call = op_call,
    .reply = op_reply,
    .is_gone = op_is_gone,
    .find_node = op_find_node,
    .node_state = op_node_state,
    .node_instance = op_node_instance,
    .node_of_instance = op_node_of_instance,
    .signal = op_signal,
    .advertise = op_advertise,
    .withdraw = op_withdraw,
    .named = op_named,
    .notify_writable = op_notify_writable,
    .full = op_full,
    .writable = op_writable,
};

static const ht_ref there = {.node = PEER, .pid = 7};

static inline int setup(void **)
{
    node = host_new(&host);
    hti_rt_set_remote(node, &ops, NULL);
    a = b = peer = (struct tracer){.echo = false};
    cast_err = call_err = state_err = ask_err = HT_OK;
    down_in_call = false;
    gone_below = 0;
    tracer_spawn(node, &a, NULL);
    tracer_spawn(node, &b, NULL);
    return 0;
}

static inline int teardown(void **)
{
    host_free(&host);
    return 0;
}

/* The rights that hti_rt_set_rights() grants when there are no rules. */
static const struct hti_rights member = {
    .who = {.kind = HTI_MEMBER, .name = "m@h"}, .word = HTI_MAY_ALL};
static const struct hti_rights ractor = {
    .who = {.kind = HTI_RACTOR, .name = "ractor"}, .word = HTI_MAY_RACTOR};

static inline ht_err signal_from(enum hti_signal_kind kind,
                                 uint64_t from,
                                 uint64_t to,
                                 uint64_t id,
                                 const ht_exit *why)
{
    struct hti_signal signal = {.kind = kind, .from = from, .to = to, .id = id};

    signal.why = why != NULL ? *why : (ht_exit){HT_EXIT_NORMAL, ""};
    return hti_rt_signal(node, PEER, &member, &signal);
}

static inline struct hti_view view_to(uint64_t pid, const char *variant)
{
    return (struct hti_view){.variant = {variant, strlen(variant)},
                             .args = {"x", 1},
                             .to = pid,
                             .from = 9};
}

static inline void step(void (*fn)(ht_actor *, void *))
{
    tracer_do(node, &a, fn, NULL);
    host_run(&host);
}

#endif /* TESTS_ACTOR_REMOTE_PEER_H */

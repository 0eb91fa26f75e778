/* SPDX-License-Identifier: Apache-2.0 */
/* scene.c - see scene.h. */
#include "tests/subprocess/scene.h"

#include "actor/state/slot.h"
#include "actor/state/thread.h"

struct scene scene;

void settle(void)
{
    pipe_process_settle(scene.world);
}

void run(uint64_t ms)
{
    pipe_process_run(scene.world, ms);
}

ht_node *node_at(enum place place)
{
    return place == PARENT   ? scene.parent->node
           : place == REMOTE ? scene.remote->node
                             : scene.processes[place]->node;
}

void scene_start(uint64_t seed)
{
    scene_start_with(seed, &(struct pipe_opts){});
}

void scene_start_with(uint64_t seed, const struct pipe_opts *opts)
{
    scene = (struct scene){.world = pipe_new(seed)};
    scene.parent = pipe_start(scene.world, "a", opts);
    scene.remote = pipe_start(scene.world, "b", opts);
    CHECK_OK(pipe_connect(scene.remote, "a:1", NULL, true, NULL, NULL));
    pipe_settle(scene.world);
    for (enum place place = SHOP; place <= BANK; place++) {
        CHECK_OK(hti_configured_subprocess_new(node_at(PARENT),
                                               place == SHOP ? "shop" : "bank",
                                               &scene.subprocesses[place]));
        scene.processes[place] =
            pipe_process_start(scene.parent, scene.subprocesses[place]);
        pipe_process_promote(scene.processes[place]);
    }
}

void scene_stop(void)
{
    ht_node *parent = node_at(PARENT);

    for (enum place place = SHOP; place <= BANK; place++) {
        if (scene.processes[place] != NULL) {
            pipe_process_stop(scene.processes[place]);
        }
        hti_configured_subprocess_free(scene.subprocesses[place]);
    }
    run(5);
    for (uint32_t i = 1; hti_slot_at(parent, i) != NULL; i++) {
        const ht_actor *a = hti_slot_at(parent, i);

        CHECK(a->pid == 0 || a->role != HTI_ROLE_PROCESS_PROXY);
        CHECK(a->pid != 0 || a->load == 0);
    }
    pipe_free(scene.world);
}

/* ---- witnesses ---------------------------------------------------------- */

static void note(ht_actor *self, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
static void note(ht_actor *self, const char *format, ...)
{
    struct witness *w = ht_state(self);
    size_t at = strlen(w->log);
    va_list args;

    va_start(args, format);
    (void)vsnprintf(w->log + at, sizeof(w->log) - at, format, args);
    va_end(args);
}

void note_reply(ht_actor *self, const ht_reply *reply, void *)
{
    note(self, "%s(%s%.*s) ", ht_errname(reply->err), reply->reason,
         (int)reply->len, reply->len > 0 ? (const char *)reply->data : "");
}

static void on_kept(ht_actor *self, ht_call, ht_err state, void *)
{
    note(self, "kept:%s ", ht_errname(state));
}

static void count_on(ht_actor *self, ht_call call, ht_err state, void *)
{
    struct witness *w = ht_state(self);

    while (state == HT_OK && w->count < 100) {
        state = ht_reply_more(self, call, &w->count, sizeof(w->count));
        w->count += state == HT_OK;
    }
    if (state == HT_OK) {
        (void)ht_reply_ok(self, call, NULL, 0);
    } else if (state != HT_EBUSY) {
        note(self, "stream:%s ", ht_errname(state));
    }
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct witness *w = ht_state(self);
    const char *method = ht_msg_variant(msg);
    ht_bytes args = ht_msg_args(msg);

    note(self, "%s ", method);
    w->sender = ht_msg_from(msg);
    w->left_ms = ht_call_left_ms(self, call);
    w->trace = ht_trace_current();
    if (strcmp(method, "Keep") == 0) {
        w->kept = call;
        return ht_call_watch(self, call, on_kept, NULL, NULL);
    }
    if (strcmp(method, "Count") == 0) {
        w->count = 0;
        CHECK_OK(ht_call_watch(self, call, count_on, NULL, NULL));
        count_on(self, call, HT_OK, NULL);
        return HT_OK;
    }
    if (strcmp(method, "Pass") == 0) {
        CHECK_OK(ht_forward(self, call, &(ht_dest){.name = "end"}, "Keep",
                            args.data, args.len));
        return ht_stop(w->node, w->ref, NULL);
    }
    w->count++;
    return strcmp(method, "Fail") == 0
               ? HT_EIO
               : ht_reply_ok(self, call, args.data, args.len);
}

static ht_err on_event(ht_actor *self, const ht_event *e)
{
    if (e->kind == HT_EVENT_DOWN) {
        note(self, "down:%s(%s) ", ht_exit_name(e->u.down.why.kind),
             e->u.down.why.text);
    } else if (e->kind == HT_EVENT_EXIT) {
        note(self, "exit:%s ", ht_exit_name(e->u.exit.why.kind));
    } else if (e->kind == HT_EVENT_GROUP) {
        note(self, "%s:%s ", e->u.group.joined ? "join" : "leave",
             e->u.group.group);
    } else if (e->kind == HT_EVENT_NODE) {
        note(self, "%s:%s ", e->u.node.hidden ? "client" : "node",
             e->u.node.name);
    } else if (e->kind == HT_EVENT_WRITABLE) {
        note(self, "writable ");
    }
    return HT_OK;
}

void witness_in(struct witness *w, ht_node *node, ht_actor_spec spec)
{
    static const ht_behavior behavior = {.handle = handle,
                                         .on_event = on_event};

    *w = (struct witness){.node = node};
    spec.behavior = &behavior;
    spec.arg = w;
    CHECK_OK(ht_spawn(node, &spec, &w->ref));
}

ht_ref witness_at(struct witness *w, enum place place, const char *name)
{
    witness_in(w, node_at(place), (ht_actor_spec){.name = name});
    settle();
    return w->ref;
}

ht_ref ref_for(ht_node *node, const struct witness *w)
{
    uint8_t instance[16];
    ht_ref ref;

    CHECK_OK(hti_rt_ref_out(w->node, w->ref, instance));
    settle();
    CHECK_OK(hti_rt_ref_in(node, instance, w->ref.pid, &ref));
    return ref;
}

/* All nodes run on this thread, so the actor cannot be running elsewhere. */
ht_actor *witness_enter(const struct witness *w)
{
    hti_thread.actor = hti_actor_find(w->node, w->ref.pid);
    assert_non_null(hti_thread.actor);
    return hti_thread.actor;
}

void witness_leave(ht_actor *)
{
    hti_thread.actor = NULL;
}

ht_call_id
call(struct witness *from, ht_ref to, const char *method, uint32_t ms)
{
    ht_call_id id = {};

    AS(from, CHECK_OK(ht_call_async(self, to, method, "hi", 2, ms, note_reply,
                                    NULL, &id)));
    return id;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "node/admin.h"

#include <hardtack/entity.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime.h"
#include "node/admin_describe.h"
#include "node/admin_list.h"
#include "node/admin_trace.h"
#include "node/server.h"

/* The most calls for clients, and connects, that are under way. */
#define RELAYS_MAX   1024
#define CONNECTS_MAX 64
/* How long another node may take to describe its actor. */
#define DESCRIBE_MS 2000
#define REF_MAX     512

struct admin {
    ht_node *node;
    uint64_t started_ms;
    size_t relays; /* under way */
};

/* A request. */
struct asked {
    struct admin *admin;
    ht_actor *self;
    ht_call call;
    struct hti_arena *memory; /* for the answer, until it is sent */
    char reason[256];         /* more about an error than its name says */
};

/* ---- answers ------------------------------------------------------------ */

static void send_answer(ht_actor *self, ht_call call, const void *message)
{
    ht_args args = HT_REPLY_INIT;

    ht_args_message(&args, message);
    /* An error here means that the caller no longer waits. */
    (void)ht_args_reply(self, call, &args);
}

/* message NULL: there was no memory for it. */
static void answer(const struct asked *asked, const void *message)
{
    if (message == NULL || hti_arena_starved(asked->memory)) {
        (void)ht_reply_error(asked->self, asked->call, HT_EFAILED,
                             "out of memory");
        return;
    }
    send_answer(asked->self, asked->call, message);
}

static void refuse(const struct asked *asked, ht_err err, const char *reason)
{
    (void)ht_reply_error(asked->self, asked->call, err, reason);
}

/* Fills in the fields of an answer that say whether it worked. */
static void set_result(char **error, char **reason, ht_err err, const char *why)
{
    if (err != HT_OK) {
        *error = (char *)ht_errname(err);
        *reason = (char *)(why[0] != '\0' ? why : ht_strerror(err));
    }
}

static ht_err say(struct asked *asked, ht_err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Writes the reason and returns err. */
static ht_err say(struct asked *asked, ht_err err, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(asked->reason, sizeof(asked->reason), format, args);
    va_end(args);
    return err;
}

static char *ref_text(const struct asked *asked, ht_ref ref)
{
    char text[REF_MAX];

    return hti_arena_text(asked->memory, ht_ref_format(asked->admin->node, ref,
                                                       text, sizeof(text)));
}

/* ---- looking in --------------------------------------------------------- */

static void on_status(struct asked *asked, const void *in)
{
    (void)in;
    answer(asked, hti_admin_status(asked->memory, asked->admin->node,
                                   asked->admin->started_ms, UINT64_MAX));
}

static void on_nodes(struct asked *asked, const void *in)
{
    answer(asked, hti_admin_nodes(asked->memory, asked->admin->node, in));
}

static void on_groups(struct asked *asked, const void *in)
{
    answer(asked, hti_admin_groups(asked->memory, asked->admin->node, in));
}

static void on_actors(struct asked *asked, const void *in)
{
    answer(asked, hti_admin_actors(asked->memory, asked->admin->node, in));
}

static void on_look(struct asked *asked, const void *in)
{
    answer(asked, hti_admin_look(asked->memory, asked->admin->node,
                                 asked->admin->started_ms, in));
}

static void on_spans(struct asked *asked, const void *data)
{
    const Hardtack__Admin__SpansRequest *in = data;

    answer(asked,
           hti_admin_spans(asked->memory, asked->admin->node, in->trace_id));
}

/* ---- targets ------------------------------------------------------------ */

static bool is_elsewhere(const struct asked *asked,
                         const Hardtack__Admin__Target *target)
{
    return target->node[0] != '\0' &&
           strcmp(target->node, ht_node_name(asked->admin->node)) != 0;
}

static bool is_entity(const Hardtack__Admin__Target *target)
{
    return strchr(target->name, '/') != NULL;
}

/* Whether messages go to the target's name, because no ref is known here. */
static bool goes_by_name(const struct asked *asked,
                         const Hardtack__Admin__Target *target)
{
    return is_elsewhere(asked, target) || is_entity(target);
}

/* NULL: this node. */
static const char *node_of(const Hardtack__Admin__Target *target)
{
    return target->node[0] != '\0' ? target->node : NULL;
}

static ht_ref find_name(ht_node *node, const Hardtack__Admin__Target *target)
{
    char text[2 * HTI_NAME_BYTES_MAX + 2];
    int len = snprintf(text, sizeof(text), "%s%s%s", target->node,
                       target->node[0] != '\0' ? ":" : "", target->name);

    return (size_t)len < sizeof(text) ? ht_find(node, text) : (ht_ref){0, 0};
}

/* Finds the actor that a target means. */
static ht_err resolve(struct asked *asked,
                      const Hardtack__Admin__Target *target,
                      ht_ref *ret_ref)
{
    const char *scope = target->scope[0] != '\0' ? target->scope : NULL;
    const ht_route route = {.by =
                                target->key[0] != '\0' ? HT_BY_KEY : HT_BY_TURN,
                            .key = target->key,
                            .key_len = strlen(target->key)};
    ht_node *node = asked->admin->node;
    ht_err err;

    if (target->ref[0] != '\0') {
        err = ht_ref_parse(node, target->ref, ret_ref);
        return err == HT_OK
                   ? err
                   : say(asked, err, "no actor can be \"%s\"", target->ref);
    }
    if (target->group[0] != '\0') {
        err = ht_group_route(node, scope, target->group, &route, ret_ref);
        return err == HT_OK
                   ? err
                   : say(asked, err, "group \"%s\" has no member known to %s",
                         target->group, ht_node_name(node));
    }
    if (target->pid != 0) {
        *ret_ref = (ht_ref){hti_rt_local_handle(node), target->pid};
        return HT_OK;
    }
    *ret_ref = find_name(node, target);
    return !ht_ref_is_none(*ret_ref)
               ? HT_OK
               : say(asked, HT_ENOPROC, "no actor is named \"%s\"%s%s",
                     target->name, target->node[0] != '\0' ? " on " : "",
                     target->node);
}

static void on_whereis(struct asked *asked, const void *in)
{
    Hardtack__Admin__WhereisReply out = HARDTACK__ADMIN__WHEREIS_REPLY__INIT;
    ht_ref ref;
    ht_err err = resolve(asked, in, &ref);

    if (err == HT_OK) {
        out.ref = ref_text(asked, ref);
    }
    set_result(&out.error, &out.reason, err, asked->reason);
    answer(asked, &out);
}

/* ---- calls for clients -------------------------------------------------- */

/* A call that was made for a client. */
struct relay {
    struct admin *admin;
    ht_call call;
    char ref[REF_MAX];
    ht_ref spare; /* is described instead, if the first node does not answer */
};

static struct relay *relay_new(const struct asked *asked, const char *ref)
{
    struct relay *relay =
        asked->admin->relays < RELAYS_MAX ? calloc(1, sizeof(*relay)) : NULL;

    if (relay != NULL) {
        relay->admin = asked->admin;
        relay->call = asked->call;
        snprintf(relay->ref, sizeof(relay->ref), "%s", ref);
        asked->admin->relays++;
    }
    return relay;
}

/* Call it after the call, with its result, which it returns.  The end of the
 * call frees relay. */
static ht_err
relay_sent(ht_actor *self, struct relay *relay, ht_err err, ht_call_id call)
{
    if (err == HT_OK) {
        (void)ht_call_set_drop(self, call, free);
    } else {
        relay->admin->relays--;
        free(relay);
    }
    return err;
}

static void call_answer(ht_actor *self,
                        ht_call call,
                        const char *ref,
                        ht_err err,
                        const char *reason,
                        ht_bytes data)
{
    Hardtack__Admin__CallReply out = HARDTACK__ADMIN__CALL_REPLY__INIT;

    out.ref = (char *)ref;
    set_result(&out.error, &out.reason, err, reason);
    out.data.data = (uint8_t *)data.data;
    out.data.len = data.len;
    send_answer(self, call, &out);
}

static void on_relayed(ht_actor *self, const ht_reply *reply, void *arg)
{
    struct relay *relay = arg;
    ht_bytes data = {reply->err == HT_OK ? reply->data : NULL,
                     reply->err == HT_OK ? reply->len : 0};

    relay->admin->relays--;
    call_answer(self, relay->call, relay->ref, reply->err, reply->reason, data);
}

/* The arguments for ref; if that is none, for the target's name. */
static ProtobufCBinaryData
args_for(ht_node *node, const Hardtack__Admin__CallRequest *in, ht_ref ref)
{
    uint64_t handle =
        ref.node != 0 ? ref.node : hti_rt_find_node(node, node_of(in->target));

    return in->terms.len > 0 && hti_rt_is_erlang(node, handle) ? in->terms
                                                               : in->args;
}

/* Sends what a client gave us to the target that it named. */
static ht_err relay_call(struct asked *asked,
                         const Hardtack__Admin__CallRequest *in)
{
    const Hardtack__Admin__Target *target = in->target;
    bool by_name = goes_by_name(asked, target);
    ht_ref ref = {0, 0};
    ht_call_id call = {0};
    struct relay *relay;
    char text[REF_MAX];
    ht_err err = by_name ? HT_OK : resolve(asked, target, &ref);
    ProtobufCBinaryData args = args_for(asked->admin->node, in, ref);

    if (err != HT_OK) {
        return err;
    }
    relay = relay_new(asked, by_name ? ""
                                     : ht_ref_format(asked->admin->node, ref,
                                                     text, sizeof(text)));
    if (relay == NULL) {
        return HT_EBUSY;
    }
    err =
        by_name
            ? ht_call_name_async(asked->self, node_of(target), target->name,
                                 in->variant, args.data, args.len,
                                 in->timeout_ms, on_relayed, relay, &call)
            : ht_call_async(asked->self, ref, in->variant, args.data, args.len,
                            in->timeout_ms, on_relayed, relay, &call);
    return relay_sent(asked->self, relay, err, call);
}

static void on_call(struct asked *asked, const void *data)
{
    const Hardtack__Admin__CallRequest *in = data;
    ht_err err;

    if (in->target == NULL) {
        refuse(asked, HT_EARGS, "a call needs a target");
        return;
    }
    hti_admin_begin_trace(in->trace_id);
    err = relay_call(asked, in);
    if (err != HT_OK) {
        call_answer(asked->self, asked->call, "", err, asked->reason,
                    (ht_bytes){NULL, 0});
    }
}

static void on_cast(struct asked *asked, const void *data)
{
    const Hardtack__Admin__CallRequest *in = data;
    Hardtack__Admin__CastReply out = HARDTACK__ADMIN__CAST_REPLY__INIT;
    ht_node *node = asked->admin->node;
    ht_ref ref;
    ht_err err = HT_OK;

    if (in->target == NULL) {
        refuse(asked, HT_EARGS, "a cast needs a target");
        return;
    }
    hti_admin_begin_trace(in->trace_id);
    if (in->all) {
        out.count = ht_group_cast(
            node, in->target->scope[0] != '\0' ? in->target->scope : NULL,
            in->target->group, in->variant, in->args.data, in->args.len);
    } else if (goes_by_name(asked, in->target)) {
        ProtobufCBinaryData args = args_for(node, in, (ht_ref){0});

        err = ht_cast_name(node, node_of(in->target), in->target->name,
                           in->variant, args.data, args.len);
    } else {
        err = resolve(asked, in->target, &ref);
        if (err == HT_OK) {
            ProtobufCBinaryData args = args_for(node, in, ref);

            out.ref = ref_text(asked, ref);
            err = ht_cast(node, ref, in->variant, args.data, args.len);
        }
    }
    set_result(&out.error, &out.reason, err, asked->reason);
    answer(asked, &out);
}

/* ---- descriptions ------------------------------------------------------- */

static void
not_described(ht_actor *self, ht_call call, ht_err err, const char *reason)
{
    Hardtack__Admin__Description out = HARDTACK__ADMIN__DESCRIPTION__INIT;

    set_result(&out.error, &out.reason, err, reason);
    send_answer(self, call, &out);
}

static ht_err
describe_remote(const struct asked *asked, ht_ref ref, ht_ref spare);

/* Passes on what the other node's administration has answered. */
static void on_described(ht_actor *self, const ht_reply *reply, void *arg)
{
    struct relay *relay = arg;

    relay->admin->relays--;
    if (reply->err == HT_OK) {
        (void)ht_reply_ok(self, relay->call, reply->data, reply->len);
    } else if (ht_ref_is_none(relay->spare) ||
               describe_remote(&(struct asked){.admin = relay->admin,
                                               .self = self,
                                               .call = relay->call},
                               relay->spare, (ht_ref){0}) != HT_OK) {
        not_described(self, relay->call, reply->err, reply->reason);
    }
}

/* Answers for an Erlang node, which has no descriptors.  False: it is none. */
static bool describe_erlang(const struct asked *asked, const char *node_name)
{
    Hardtack__Admin__Description out = HARDTACK__ADMIN__DESCRIPTION__INIT;
    uint64_t handle = hti_rt_find_node(asked->admin->node, node_name);

    out.erlang = handle != 0 && hti_rt_is_erlang(asked->admin->node, handle);
    if (out.erlang) {
        send_answer(asked->self, asked->call, &out);
    }
    return out.erlang;
}

/* Asks the actor's node, which has the descriptors. */
static ht_err describe_elsewhere(const struct asked *asked,
                                 const char *node_name,
                                 const Hardtack__Admin__Target *target,
                                 ht_ref spare)
{
    struct relay *relay;
    ht_args args = HT_ARGS_INIT;
    ht_call_id call = {0};
    ht_err err;

    if (describe_erlang(asked, node_name)) {
        return HT_OK;
    }
    relay = relay_new(asked, "");
    if (relay == NULL) {
        return HT_EBUSY;
    }
    relay->spare = spare;
    ht_args_message(&args, &target->base);
    err = args.err;
    if (err == HT_OK) {
        err = ht_call_name_async(asked->self, node_name, HTI_ADMIN_NAME,
                                 "Describe", args.data, args.len, DESCRIBE_MS,
                                 on_described, relay, &call);
    }
    ht_args_fini(&args);
    return relay_sent(asked->self, relay, err, call);
}

static ht_err
describe_remote(const struct asked *asked, ht_ref ref, ht_ref spare)
{
    Hardtack__Admin__Target there = HARDTACK__ADMIN__TARGET__INIT;
    char node_name[REF_MAX];

    /* Copied, because it is lent until the next call in this thread. */
    snprintf(node_name, sizeof(node_name), "%s",
             ht_ref_node_name(asked->admin->node, ref));
    there.pid = ref.pid;
    return describe_elsewhere(asked, node_name, &there, spare);
}

static ht_err describe_here(const struct asked *asked, ht_ref ref)
{
    Hardtack__Admin__Description out = HARDTACK__ADMIN__DESCRIPTION__INIT;
    const ProtobufCServiceDescriptor *service =
        ht_service_descriptor(asked->admin->node, ref);
    ht_err err = service != NULL
                     ? hti_admin_describe(asked->memory, service, &out)
                     : HT_OK;

    if (err == HT_OK) {
        out.ref = ref_text(asked, ref);
        answer(asked, &out);
    }
    return err;
}

/* Finds an actor that has the service of an entity's type, and a second one if
 * there is any: the node of the first may just have died. */
static ht_err resolve_type(struct asked *asked,
                           const char *name,
                           ht_ref *ret_ref,
                           ht_ref *ret_spare)
{
    char host[HTI_NAME_BYTES_MAX + 1];
    int len = (int)strcspn(name, "/");
    ht_ref two[2] = {{0}};

    snprintf(host, sizeof(host), HT_ENTITY_HOST "%.*s", len, name);
    *ret_ref = ht_find(asked->admin->node, host);
    (void)ht_group_members(asked->admin->node, HT_ENTITIES,
                           host + strlen(HT_ENTITY_HOST), two, 2);
    *ret_spare = ht_ref_equal(two[0], *ret_ref) ? two[1] : two[0];
    return !ht_ref_is_none(*ret_ref)
               ? HT_OK
               : say(asked, HT_ENOPROC, "no node hosts the type of \"%s\"",
                     name);
}

static ht_err describe(struct asked *asked, const Hardtack__Admin__Target *in)
{
    Hardtack__Admin__Target there = HARDTACK__ADMIN__TARGET__INIT;
    ht_node *node = asked->admin->node;
    ht_ref ref, spare = {0};
    ht_err err;

    if (is_elsewhere(asked, in)) {
        there.name = in->name;
        there.node = in->node;
        return describe_elsewhere(asked, in->node, &there, spare);
    }
    err = is_entity(in) ? resolve_type(asked, in->name, &ref, &spare)
                        : resolve(asked, in, &ref);
    if (err != HT_OK) {
        return err;
    }
    if (ref.node == hti_rt_local_handle(node)) {
        return describe_here(asked, ref);
    }
    return describe_remote(asked, ref, spare);
}

static void on_describe(struct asked *asked, const void *in)
{
    ht_err err = describe(asked, in);

    if (err != HT_OK) {
        not_described(asked->self, asked->call, err, asked->reason);
    }
}

/* ---- connecting --------------------------------------------------------- */

/* A connect under way.  Its result comes on any thread. */
struct connecting {
    struct hti_server *server;
    ht_ref admin;
    ht_call call;
    ht_err err;
    char reason[256];
};

static void
connect_answer(ht_actor *self, ht_call call, ht_err err, const char *reason)
{
    Hardtack__Admin__ConnectReply out = HARDTACK__ADMIN__CONNECT_REPLY__INIT;

    set_result(&out.error, &out.reason, err, reason);
    send_answer(self, call, &out);
}

static void answer_connected(ht_actor *self, void *arg)
{
    struct connecting *c = arg;

    connect_answer(self, c->call, c->err, c->reason);
    free(c);
}

static void on_connected(void *arg, ht_err err, const char *text)
{
    struct connecting *c = arg;

    atomic_fetch_sub(&c->server->admin_connects, 1);
    c->err = err;
    snprintf(c->reason, sizeof(c->reason), "%s", text != NULL ? text : "");
    if (ht_run_in(c->server->node, c->admin, answer_connected, free, c) !=
        HT_OK) {
        free(c); /* the caller gets a timeout, or was told that we ended */
    }
}

static ht_err connect_start(const struct asked *asked,
                            const Hardtack__Admin__ConnectRequest *in)
{
    struct hti_server *server = hti_server_of(asked->admin->node);
    const struct hti_target target = {
        .address = in->address,
        .name = in->name[0] != '\0' ? in->name : NULL,
        .server_name = in->server_name[0] != '\0' ? in->server_name : NULL,
        .any_peer = in->any_peer,
        .encryption = (ht_encryption)in->encryption,
    };
    struct connecting *c;
    ht_err err;

    if (in->encryption > HT_ENCRYPT_NONE || in->address[0] == '\0') {
        return HT_EINVAL;
    }
    if (atomic_load(&server->admin_connects) >= CONNECTS_MAX) {
        return HT_EBUSY;
    }
    c = calloc(1, sizeof(*c));
    if (c == NULL) {
        return HT_ENOMEM;
    }
    c->server = server;
    c->admin = ht_self(asked->self);
    c->call = asked->call;
    atomic_fetch_add(&server->admin_connects, 1);
    err = hti_cluster_connect(server->cluster, &target, in->once, on_connected,
                              c);
    if (err != HT_OK) {
        atomic_fetch_sub(&server->admin_connects, 1);
        free(c);
    }
    return err;
}

static void on_connect(struct asked *asked, const void *in)
{
    ht_err err = connect_start(asked, in);

    if (err != HT_OK) {
        connect_answer(asked->self, asked->call, err, "");
    }
}

static void on_disconnect(struct asked *asked, const void *data)
{
    const Hardtack__Admin__DisconnectRequest *in = data;
    Hardtack__Admin__DisconnectReply out =
        HARDTACK__ADMIN__DISCONNECT_REPLY__INIT;
    ht_err err = ht_disconnect(asked->admin->node, in->name);

    if (err == HT_ENOENT) {
        (void)say(asked, err, "%s knows no node named \"%s\"",
                  ht_node_name(asked->admin->node), in->name);
    }
    set_result(&out.error, &out.reason, err, asked->reason);
    answer(asked, &out);
}

/* ---- evidence ----------------------------------------------------------- */

static void on_why(struct asked *asked, const void *data)
{
    const Hardtack__Admin__WhyRequest *in = data;
    struct hti_server *server = hti_server_of(asked->admin->node);
    Hardtack__Admin__WhyReply *out = hti_arena_message(
        asked->memory, &hardtack__admin__why_reply__descriptor);
    uint64_t now_ms = ht_now_ms(asked->admin->node);
    struct hti_evidence seen[HTI_EVIDENCE_MAX];
    size_t count = 0;
    ht_err err = hti_cluster_evidence(server->cluster, in->name, seen, &count);

    for (size_t i = 0; out != NULL && i < count; i++) {
        Hardtack__Admin__WhyEvent *event =
            hti_arena_add(asked->memory, &out->events, &out->n_events,
                          &hardtack__admin__why_event__descriptor);
        char text[HTI_NAME_BYTES_MAX + 120];

        if (event == NULL) {
            break;
        }
        hti_evidence_text(server->cluster, &seen[i], text, sizeof(text));
        event->ago_ms = now_ms - seen[i].at_ms;
        event->text = hti_arena_text(asked->memory, text);
    }
    if (out != NULL) {
        set_result(&out->error, &out->reason, err,
                   err != HT_OK ? "it has not met such a node" : "");
    }
    answer(asked, out);
}

/* ---- stopping an actor -------------------------------------------------- */

static ht_err stop_actor(struct asked *asked,
                         const Hardtack__Admin__StopRequest *in,
                         ht_ref *ret_ref)
{
    ht_node *node = asked->admin->node;
    ht_err err;

    if (is_elsewhere(asked, in->target)) {
        return say(asked, HT_EUNSUPPORTED, "ask %s itself", in->target->node);
    }
    err = resolve(asked, in->target, ret_ref);
    if (err != HT_OK) {
        return err;
    }
    if (ret_ref->node != hti_rt_local_handle(node)) {
        return say(asked, HT_EUNSUPPORTED, "it lives elsewhere: ask its node");
    }
    if (hti_rt_is_own(node, ret_ref->pid)) {
        return say(asked, HT_EDENIED, "it is one of Hardtack's own");
    }
    return ht_stop(node, *ret_ref,
                   in->reason[0] != '\0' ? in->reason
                                         : "stopped by an operator");
}

static void on_stop(struct asked *asked, const void *data)
{
    const Hardtack__Admin__StopRequest *in = data;
    Hardtack__Admin__StopReply out = HARDTACK__ADMIN__STOP_REPLY__INIT;
    ht_ref ref = {0};
    ht_err err;

    if (in->target == NULL) {
        refuse(asked, HT_EARGS, "which actor?");
        return;
    }
    err = stop_actor(asked, in, &ref);
    if (err == HT_OK) {
        out.ref = ref_text(asked, ref);
    }
    set_result(&out.error, &out.reason, err, asked->reason);
    answer(asked, &out);
}

/* ---- the actor ---------------------------------------------------------- */

static const struct method {
    const char *name;
    void (*fn)(struct asked *asked, const void *in);
    bool acts; /* changes this node, or acts with its rights */
} methods[] = {
    {"Status", on_status, false},   {"Nodes", on_nodes, false},
    {"Groups", on_groups, false},   {"Actors", on_actors, false},
    {"Whereis", on_whereis, false}, {"Describe", on_describe, false},
    {"Connect", on_connect, true},  {"Disconnect", on_disconnect, true},
    {"Call", on_call, true},        {"Cast", on_cast, true},
    {"Look", on_look, false},       {"Stop", on_stop, true},
    {"Why", on_why, false},         {"Spans", on_spans, false},
};

static const struct method *find_method(const char *name)
{
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        if (strcmp(methods[i].name, name) == 0) {
            return &methods[i];
        }
    }
    return NULL;
}

static void
run(struct asked *asked, const struct method *method, const ht_msg *msg)
{
    const ProtobufCMethodDescriptor *descriptor =
        protobuf_c_service_descriptor_get_method_by_name(
            &hardtack__admin__admin__descriptor, method->name);
    ht_reader reader = ht_reader_args(msg);
    ProtobufCMessage *in = ht_read_message(&reader, descriptor->input);

    asked->memory = hti_arena_new(SIZE_MAX);
    if (ht_read_end(&reader) != HT_OK || in == NULL) {
        refuse(asked, HT_EARGS, "the request cannot be decoded");
    } else if (asked->memory == NULL) {
        refuse(asked, HT_EFAILED, "out of memory");
    } else {
        method->fn(asked, in);
    }
    hti_arena_free(asked->memory);
    protobuf_c_message_free_unpacked(in, NULL);
}

/* Answers every error and returns none, since this actor must not end because
 * of what a client sent. */
static ht_err admin_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct asked asked = {.admin = ht_state(self), .self = self, .call = call};
    const struct method *method = find_method(ht_msg_variant(msg));

    if (call.id == 0) {
        return HT_OK; /* no method is a cast */
    }
    if (method == NULL) {
        refuse(&asked, HT_ENOVARIANT, "no such method");
    } else if (method->acts && !ht_may_administer(self, call, method->name)) {
        refuse(&asked, HT_EDENIED, "only an administrator may do this");
    } else {
        run(&asked, method, msg);
    }
    return HT_OK;
}

static ht_err admin_init(ht_actor *self, void *arg)
{
    struct admin *admin = calloc(1, sizeof(*admin));

    (void)arg;
    if (admin == NULL) {
        return HT_ENOMEM;
    }
    admin->node = ht_actor_node(self);
    admin->started_ms = ht_now_ms(admin->node);
    ht_set_state(self, admin);
    return HT_OK;
}

static void admin_terminate(ht_actor *self, const ht_exit *why)
{
    (void)why;
    free(ht_state(self));
}

ht_err hti_admin_start(ht_node *node)
{
    /* For tools that ask what it understands. */
    static const ProtobufCService service = {
        .descriptor = &hardtack__admin__admin__descriptor};
    static const ht_behavior behavior = {
        .init = admin_init,
        .handle = admin_handle,
        .terminate = admin_terminate,
        .service = &service,
    };
    const ht_actor_spec spec = {
        .name = HTI_ADMIN_NAME, .behavior = &behavior, .unlisted = true};

    return ht_spawn(node, &spec, NULL);
}

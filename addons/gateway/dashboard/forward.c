/* SPDX-License-Identifier: Apache-2.0 */
/* forward.c - forwards dashboard requests to a node's services, either directly
 * or through another node.  See forward.h. */
#include "addons/gateway/dashboard/forward.h"

#include <stdlib.h>
#include <string.h>

#include "proto/admin/admin.pb-c.h"

/* A forwarded request that is waiting for its reply. */
struct forward {
    unsigned *count;
    const struct gw_forward_method *what;
    ProtobufCClosure reply;
    void *call;
};

static void fail(const struct forward *forward, ht_err err, const char *reason)
{
    if (err == HT_ENOPROC) {
        reason = forward->what->missing;
    } else if (reason[0] == '\0') {
        reason = ht_strerror(err);
    }
    /* Report most errors as HT_EFAILED.  Their original codes would appear to
     * refer to the dashboard's own actor, rather than to the service behind
     * it. */
    ht_fail(forward->call,
            err == HT_EARGS || err == HT_EOVERLOAD ? err : HT_EFAILED, reason);
}

/* Decodes and returns the message in `reply`, which the caller must free.  If
 * the reply is an error or cannot be decoded, fails the client's call and
 * returns NULL. */
static ProtobufCMessage *read_or_fail(const struct forward *forward,
                                      const ht_reply *reply,
                                      const ProtobufCMessageDescriptor *type)
{
    ht_reader reader = ht_reader_reply(reply);
    ProtobufCMessage *message =
        reply->err == HT_OK ? ht_read_message(&reader, type) : NULL;

    if (message == NULL) {
        fail(forward, reply->err != HT_OK ? reply->err : HT_EPROTO,
             reply->reason);
    }
    return message;
}

static void answer(const struct forward *forward, const ht_reply *reply)
{
    ProtobufCMessage *message =
        read_or_fail(forward, reply, forward->what->answer);

    if (message != NULL) {
        forward->reply(message, forward->call);
        protobuf_c_message_free_unpacked(message, NULL);
    }
}

static void on_reply(ht_actor *self, const ht_reply *reply, void *arg)
{
    struct forward *forward = arg;

    (void)self;
    --*forward->count;
    answer(forward, reply);
}

/* Converts an error's name to its code.  Only the two errors for which fail()
 * has a special message are distinguished, and all others become HT_EFAILED. */
static ht_err error_named(const char *name)
{
    return strcmp(name, ht_errname(HT_ENOPROC)) == 0      ? HT_ENOPROC
           : strcmp(name, ht_errname(HT_ENOVARIANT)) == 0 ? HT_ENOVARIANT
                                                          : HT_EFAILED;
}

/* Handles the reply to a request that was relayed through another node.  The
 * service's reply is wrapped inside the relaying node's CallReply. */
static void on_reply_through(ht_actor *self, const ht_reply *reply, void *arg)
{
    struct forward *forward = arg;
    Hardtack__Admin__CallReply *outer = (void *)read_or_fail(
        forward, reply, &hardtack__admin__call_reply__descriptor);

    (void)self;
    --*forward->count;
    if (outer == NULL) {
        return;
    }
    if (outer->error[0] != '\0') {
        fail(forward, error_named(outer->error), outer->reason);
    } else {
        answer(forward, &(ht_reply){.data = outer->data.data,
                                    .len = outer->data.len,
                                    .reason = ""});
    }
    hardtack__admin__call_reply__free_unpacked(outer, NULL);
}

/* Asks the admin actor on the node `via` to make the call to `node` on our
 * behalf. */
static ht_err send_through(struct forward *forward,
                           const char *node,
                           const char *via,
                           const ht_args *args,
                           ht_call_id *ret_id)
{
    Hardtack__Admin__CallRequest request = HARDTACK__ADMIN__CALL_REQUEST__INIT;
    Hardtack__Admin__Target target = HARDTACK__ADMIN__TARGET__INIT;
    ht_args outer = HT_ARGS_INIT;
    ht_err err;

    target.node = (char *)node;
    target.name = (char *)forward->what->actor;
    request.target = &target;
    request.variant = (char *)forward->what->method;
    request.args.data = args->data;
    request.args.len = args->len;
    request.timeout_ms = forward->what->timeout_ms;
    ht_args_message(&outer, &request.base);
    err = outer.err;
    if (err == HT_OK) {
        err = ht_call_name_async(ht_current(), via, GW_ADMIN_NAME, "Call",
                                 outer.data, outer.len, request.timeout_ms,
                                 on_reply_through, forward, ret_id);
    }
    ht_args_fini(&outer);
    return err;
}

static ht_err send_request(struct forward *forward,
                           const char *node,
                           const char *via,
                           const ProtobufCMessage *request,
                           ht_call_id *ret_id)
{
    const ht_dest to = {.name = forward->what->actor,
                        .node = node,
                        .timeout_ms = forward->what->timeout_ms};
    ht_args args = HT_ARGS_INIT;
    ht_err err;

    ht_args_message(&args, request);
    err = args.err;
    if (err == HT_OK) {
        err =
            via[0] != '\0'
                ? send_through(forward, node, via, &args, ret_id)
                : ht_ask_async(ht_current(), &to, forward->what->method,
                               args.data, args.len, on_reply, forward, ret_id);
    }
    ht_args_fini(&args);
    return err;
}

void gw_forward(unsigned *count,
                const struct gw_forward_method *what,
                const char *node,
                const char *via,
                const ProtobufCMessage *request,
                ProtobufCClosure reply,
                void *call)
{
    struct forward *forward =
        *count < GW_FORWARDS_MAX ? malloc(sizeof(*forward)) : NULL;
    ht_call_id id;
    ht_err err;

    if (forward == NULL) {
        ht_fail(call, HT_EOVERLOAD, "too many requests are in progress");
        return;
    }
    *forward = (struct forward){count, what, reply, call};
    err = send_request(forward, node, via, request, &id);
    if (err != HT_OK) {
        fail(forward, err,
             err == HT_ENOCONN ? "that node is not connected to this one" : "");
        free(forward);
        return;
    }
    ++*count;
    (void)ht_call_set_drop(ht_current(), id, free);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "addons/gateway/dashboard/relay.h"

#include <stdlib.h>
#include <string.h>

#include "proto/admin/admin.pb-c.h"

#define ADMIN_NAME "hardtack.admin"

/* A request in progress. */
struct relay {
    unsigned *count;
    const struct gw_relayed *what;
    ProtobufCClosure reply;
    void *call;
};

static void fail(const struct relay *relay, ht_err err, const char *reason)
{
    if (err == HT_ENOPROC) {
        reason = relay->what->missing;
    } else if (err == HT_ENOVARIANT) {
        reason = "the node that was asked runs a release without this function";
    } else if (reason[0] == '\0') {
        reason = ht_strerror(err);
    }
    /* Other codes would seem to be about the dashboard's own actor. */
    ht_fail(relay->call,
            err == HT_EARGS || err == HT_EOVERLOAD ? err : HT_EFAILED, reason);
}

/* Returns the reply's message, which the caller frees.  If there is none, it
 * fails the client's call and returns NULL. */
static ProtobufCMessage *read_or_fail(const struct relay *relay,
                                      const ht_reply *reply,
                                      const ProtobufCMessageDescriptor *type)
{
    ht_reader reader = ht_reader_reply(reply);
    ProtobufCMessage *message =
        reply->err == HT_OK ? ht_read_message(&reader, type) : NULL;

    if (message == NULL) {
        fail(relay, reply->err != HT_OK ? reply->err : HT_EPROTO,
             reply->reason);
    }
    return message;
}

static void answer(const struct relay *relay, const ht_reply *reply)
{
    ProtobufCMessage *message = read_or_fail(relay, reply, relay->what->answer);

    if (message != NULL) {
        relay->reply(message, relay->call);
        protobuf_c_message_free_unpacked(message, NULL);
    }
}

static void on_reply(ht_actor *self, const ht_reply *reply, void *arg)
{
    struct relay *relay = arg;

    (void)self;
    --*relay->count;
    answer(relay, reply);
}

/* The answer is inside that of the node in between. */
static void on_reply_through(ht_actor *self, const ht_reply *reply, void *arg)
{
    struct relay *relay = arg;
    Hardtack__Admin__CallReply *outer = (void *)read_or_fail(
        relay, reply, &hardtack__admin__call_reply__descriptor);

    (void)self;
    --*relay->count;
    if (outer == NULL) {
        return;
    }
    if (outer->error[0] != '\0') {
        fail(relay,
             strcmp(outer->error, ht_errname(HT_ENOPROC)) == 0 ? HT_ENOPROC
                                                               : HT_EFAILED,
             outer->reason);
    } else {
        answer(relay, &(ht_reply){.data = outer->data.data,
                                  .len = outer->data.len,
                                  .reason = ""});
    }
    hardtack__admin__call_reply__free_unpacked(outer, NULL);
}

static ht_err send_through(struct relay *relay,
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
    target.name = (char *)relay->what->actor;
    request.target = &target;
    request.variant = (char *)relay->what->method;
    request.args.data = args->data;
    request.args.len = args->len;
    request.timeout_ms = relay->what->timeout_ms;
    ht_args_message(&outer, &request.base);
    err = outer.err;
    if (err == HT_OK) {
        err = ht_call_name_async(ht_current(), via, ADMIN_NAME, "Call",
                                 outer.data, outer.len, request.timeout_ms,
                                 on_reply_through, relay, ret_id);
    }
    ht_args_fini(&outer);
    return err;
}

static ht_err send_request(struct relay *relay,
                           const char *node,
                           const char *via,
                           const ProtobufCMessage *request,
                           ht_call_id *ret_id)
{
    const ht_dest to = {.name = relay->what->actor,
                        .node = node,
                        .timeout_ms = relay->what->timeout_ms};
    ht_args args = HT_ARGS_INIT;
    ht_err err;

    ht_args_message(&args, request);
    err = args.err;
    if (err == HT_OK) {
        err = via[0] != '\0'
                  ? send_through(relay, node, via, &args, ret_id)
                  : ht_ask_async(ht_current(), &to, relay->what->method,
                                 args.data, args.len, on_reply, relay, ret_id);
    }
    ht_args_fini(&args);
    return err;
}

void gw_relay(unsigned *count,
              const struct gw_relayed *what,
              const char *node,
              const char *via,
              const ProtobufCMessage *request,
              ProtobufCClosure reply,
              void *call)
{
    struct relay *relay =
        *count < GW_RELAYS_MAX ? malloc(sizeof(*relay)) : NULL;
    ht_call_id id;
    ht_err err;

    if (relay == NULL) {
        ht_fail(call, HT_EOVERLOAD, "too many requests are in progress");
        return;
    }
    *relay = (struct relay){count, what, reply, call};
    err = send_request(relay, node, via, request, &id);
    if (err != HT_OK) {
        fail(relay, err,
             err == HT_ENOCONN ? "that node is not connected to this one" : "");
        free(relay);
        return;
    }
    ++*count;
    (void)ht_call_set_drop(ht_current(), id, free);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* relay.c - calls an actor directly or through another node.  See relay.h. */
#include "addons/view/relay.h"

#include <hardtack/message.h>
#include <stdlib.h>
#include <string.h>

#include "proto/admin/admin.pb-c.h"

/* The context of a call in flight. */
struct call {
    ht_reply_fn on_reply;
    void *arg;
    void (*drop)(void *arg);
};

static void call_free(void *arg)
{
    struct call *call = arg;

    if (call->drop != NULL) {
        call->drop(call->arg);
    }
    free(call);
}

const char *htv_reply_reason(const ht_reply *reply)
{
    return reply->reason[0] != '\0' ? reply->reason : ht_strerror(reply->err);
}

/* Converts an error's name to its code.  Only the errors that our callers tell
 * apart are distinguished, and all others become HT_EFAILED. */
static ht_err error_named(const char *name)
{
    static const ht_err known[] = {HT_ENOPROC, HT_ENOVARIANT, HT_EARGS,
                                   HT_EDENIED};

    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strcmp(name, ht_errname(known[i])) == 0) {
            return known[i];
        }
    }
    return name[0] != '\0' ? HT_EFAILED : HT_OK;
}

static void on_direct(ht_actor *self, const ht_reply *reply, void *arg)
{
    const struct call *call = arg;

    call->on_reply(self, reply, call->arg);
}

/* Takes the actor's reply out of the relaying node's CallReply. */
static void on_relayed(ht_actor *self, const ht_reply *reply, void *arg)
{
    ht_reader reader = ht_reader_reply(reply);
    Hardtack__Admin__CallReply *outer =
        reply->err == HT_OK
            ? (void *)ht_read_message(&reader,
                                      &hardtack__admin__call_reply__descriptor)
            : NULL;
    ht_reply inner = *reply;

    if (outer != NULL) {
        inner.err = error_named(outer->error);
        inner.reason = outer->reason;
        inner.data = outer->data.data;
        inner.len = outer->data.len;
    } else if (reply->err == HT_OK) {
        inner = (ht_reply){.err = HT_EPROTO, .reason = ""};
    }
    on_direct(self, &inner, arg);
    ht_message_free(outer);
}

static ht_err send_through(ht_actor *self,
                           const struct htv_route *route,
                           const ht_args *args,
                           struct call *call,
                           ht_call_id *ret_id)
{
    Hardtack__Admin__CallRequest request = HARDTACK__ADMIN__CALL_REQUEST__INIT;
    Hardtack__Admin__Target target = HARDTACK__ADMIN__TARGET__INIT;
    ht_args outer = HT_ARGS_INIT;
    ht_err err;

    target.node = (char *)route->node;
    target.name = (char *)route->actor;
    request.target = &target;
    request.variant = (char *)route->method;
    request.args.data = args->data;
    request.args.len = args->len;
    request.timeout_ms = route->relayed_ms;
    ht_args_message(&outer, &request.base);
    err = outer.err;
    if (err == HT_OK) {
        err = ht_call_name_async(self, route->via, HTV_ADMIN_NAME, "Call",
                                 outer.data, outer.len, route->timeout_ms,
                                 on_relayed, call, ret_id);
    }
    ht_args_fini(&outer);
    return err;
}

ht_err htv_relay_call(ht_actor *self,
                      const struct htv_route *route,
                      const ProtobufCMessage *request,
                      ht_reply_fn on_reply,
                      void *arg,
                      void (*drop)(void *arg))
{
    const ht_dest to = {.name = route->actor,
                        .node = route->node,
                        .timeout_ms = route->timeout_ms};
    struct call *call = malloc(sizeof(*call));
    ht_args args = HT_ARGS_INIT;
    ht_call_id id;
    ht_err err;

    if (call == NULL) {
        return HT_ENOMEM;
    }
    *call = (struct call){on_reply, arg, drop};
    ht_args_message(&args, request);
    err = args.err;
    if (err == HT_OK) {
        err = route->via[0] != '\0'
                  ? send_through(self, route, &args, call, &id)
                  : ht_ask_async(self, &to, route->method, args.data, args.len,
                                 on_direct, call, &id);
    }
    ht_args_fini(&args);
    if (err != HT_OK) {
        free(call);
        return err;
    }
    (void)ht_call_set_drop(self, id, call_free);
    return HT_OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* service_stub.c - a ProtobufCService whose functions call an actor. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <hardtack.h>
#include <protobuf-c/protobuf-c.h>

#include "actor/wait.h"
#include "base/mem.h"
#include "base/words.h"
#include "typed/service_codec.h"
#include "typed/term_pb.h"

struct ht_stub {
    ProtobufCService base; /* first: see stub_invoke() */
    ht_node *node;
    ht_ref to;
    char *node_name, *name; /* name NULL: it calls `to` */
    uint32_t timeout_ms;
};

/* A call that is not answered yet. */
struct pending {
    ht_node *node;
    const ProtobufCMessageDescriptor *output;
    ProtobufCClosure closure;
    void *closure_data;
};

/* The last answer that this thread got. */
static _Thread_local ht_err last_err;
static _Thread_local char *last_reason;

ht_err ht_stub_error(const char **ret_reason)
{
    if (ret_reason != NULL) {
        *ret_reason = hti_words(last_reason);
    }
    return last_err;
}

/* ---- answers ------------------------------------------------------------ */

static HTI_AFTER_WAIT void deliver(const struct pending *pending,
                                   ht_err err,
                                   const char *reason,
                                   const ProtobufCMessage *message)
{
    last_err = err;
    hti_words_set(&last_reason, reason);
    if (pending->closure != NULL) {
        pending->closure(message, pending->closure_data);
    }
}

/* The closure may free the stub, so this does not use it. */
static void deliver_reply(const struct pending *pending, const ht_reply *reply)
{
    const ht_bytes bytes = {reply->data, reply->len};
    ProtobufCMessage *message = NULL;
    ht_err err = reply->err;

    if (err == HT_OK) {
        err = hti_unpack_reply(pending->node, pending->output, bytes, &message);
    }
    deliver(pending, err, reply->reason, message);
    if (message != NULL) {
        protobuf_c_message_free_unpacked(message, NULL);
    }
}

/* ---- calls -------------------------------------------------------------- */

static void on_reply(ht_actor *self, const ht_reply *reply, void *arg)
{
    (void)self;
    deliver_reply(arg, reply);
}

static void call_async(const ht_stub *stub,
                       const char *variant,
                       const struct hti_packed *args,
                       const struct pending *pending)
{
    ht_actor *self = ht_current();
    struct pending *kept = hti_alloc(sizeof *kept);
    ht_call_id call;
    ht_err err = HT_ENOMEM;

    if (ht_actor_node(self) != stub->node) {
        err = HT_EINVAL;
    } else if (kept != NULL) {
        *kept = *pending;
        err =
            stub->name != NULL
                ? ht_call_name_async(self, stub->node_name, stub->name, variant,
                                     args->data, args->len, stub->timeout_ms,
                                     on_reply, kept, &call)
                : ht_call_async(self, stub->to, variant, args->data, args->len,
                                stub->timeout_ms, on_reply, kept, &call);
    }
    if (err == HT_OK) {
        (void)ht_call_set_drop(self, call, hti_free);
    } else {
        hti_free(kept);
        deliver(pending, err, "", NULL);
    }
}

static void call_wait(const ht_stub *stub,
                      const char *variant,
                      const struct hti_packed *args,
                      const struct pending *pending)
{
    ht_reply reply = {0};
    ht_err err = stub->name != NULL
                     ? ht_call_name_wait(stub->node, stub->node_name,
                                         stub->name, variant, args->data,
                                         args->len, stub->timeout_ms, &reply)
                     : ht_call_wait(stub->node, stub->to, variant, args->data,
                                    args->len, stub->timeout_ms, &reply);

    (void)err; /* also reply.err */
    deliver_reply(pending, &reply);
    ht_reply_fini(&reply);
}

static void cast(const ht_stub *stub,
                 const char *variant,
                 const struct hti_packed *args,
                 const struct pending *pending)
{
    ProtobufCMessage none;
    ht_err err =
        stub->name != NULL
            ? ht_cast_name(stub->node, stub->node_name, stub->name, variant,
                           args->data, args->len)
            : ht_cast(stub->node, stub->to, variant, args->data, args->len);

    protobuf_c_message_init(pending->output, &none);
    deliver(pending, err, "", err == HT_OK ? &none : NULL);
}

static bool calls_erlang(const ht_stub *stub)
{
    uint64_t handle = stub->name != NULL
                          ? hti_rt_find_node(stub->node, stub->node_name)
                          : stub->to.node;

    return handle != 0 && hti_rt_is_erlang(stub->node, handle);
}

static void stub_invoke(ProtobufCService *service,
                        unsigned index,
                        const ProtobufCMessage *input,
                        ProtobufCClosure closure,
                        void *closure_data)
{
    const ht_stub *stub = (const ht_stub *)(const void *)service;
    const ProtobufCMethodDescriptor *method =
        &service->descriptor->methods[index];
    const struct pending pending = {stub->node, method->output, closure,
                                    closure_data};
    bool erlang = method->name != NULL && calls_erlang(stub);
    char snake[HTI_TERM_NAME_SIZE];
    const char *variant =
        erlang ? hti_snake_case(method->name, snake) : method->name;
    struct hti_packed args;
    ht_err err = erlang ? hti_pack_term(&args, stub->node, input)
                        : hti_pack_argument(&args, input);

    if (err != HT_OK) {
        deliver(&pending, err, "", NULL);
        return;
    }
    if (hti_is_none(method->output)) {
        cast(stub, variant, &args, &pending);
    } else if (ht_current() != NULL && !hti_may_wait(stub->node)) {
        call_async(stub, variant, &args, &pending);
    } else {
        call_wait(stub, variant, &args, &pending);
    }
    hti_packed_fini(&args);
}

/* ---- life --------------------------------------------------------------- */

static ht_err stub_new(ht_node *node,
                       ht_ref to,
                       const ProtobufCServiceDescriptor *descriptor,
                       ht_stub **ret_stub)
{
    ht_stub *stub;

    if (node == NULL || descriptor == NULL) {
        return HT_EINVAL;
    }
    stub = calloc(1, sizeof *stub);
    if (stub == NULL) {
        return HT_ENOMEM;
    }
    stub->base.descriptor = descriptor;
    stub->base.invoke = stub_invoke;
    stub->node = node;
    stub->to = to;
    *ret_stub = stub;
    return HT_OK;
}

ht_err ht_stub_new(ht_node *node,
                   ht_ref to,
                   const ProtobufCServiceDescriptor *descriptor,
                   ht_stub **ret_stub)
{
    return ht_ref_is_none(to) ? HT_EINVAL
                              : stub_new(node, to, descriptor, ret_stub);
}

ht_err ht_stub_new_name(ht_node *node,
                        const char *node_name,
                        const char *name,
                        const ProtobufCServiceDescriptor *descriptor,
                        ht_stub **ret_stub)
{
    ht_stub *stub;
    ht_err err = name != NULL ? stub_new(node, (ht_ref){0}, descriptor, &stub)
                              : HT_EINVAL;

    if (err != HT_OK) {
        return err;
    }
    stub->name = strdup(name);
    stub->node_name = node_name != NULL ? strdup(node_name) : NULL;
    if (stub->name == NULL || (node_name != NULL && stub->node_name == NULL)) {
        ht_stub_free(stub);
        return HT_ENOMEM;
    }
    *ret_stub = stub;
    return HT_OK;
}

void ht_stub_free(ht_stub *stub)
{
    if (stub != NULL) {
        free(stub->node_name);
        free(stub->name);
        free(stub);
    }
}

ProtobufCService *ht_stub_service(ht_stub *stub)
{
    return &stub->base;
}

void ht_stub_set_timeout(ht_stub *stub, uint32_t timeout_ms)
{
    stub->timeout_ms = timeout_ms;
}

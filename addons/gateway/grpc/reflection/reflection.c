/* SPDX-License-Identifier: Apache-2.0 */
/* reflection.c - implements the gRPC reflection service, which tools such as
 * grpcurl use to discover a server's services and messages.  Versions v1 and
 * v1alpha of the service use the same messages.
 *
 * Requests are answered from a schema (schema.h) that contains only the methods
 * that the caller is allowed to call.  Everything else is reported as not
 * found. */
#include <stdlib.h>

#include "addons/gateway/call/reach.h"
#include "addons/gateway/grpc/own_services.h"
#include "addons/gateway/grpc/reflection/schema.h"
#include "addons/gateway/grpc/rpc.h"
#include "addons/gateway/net/loop.h"

/* How long a call's schema is used before it is rebuilt.  A reflection call may
 * stay open for a long time, during which access rights and actors can
 * change. */
#define SCHEMA_MS 10000

/* Field numbers from reflection.proto. */
enum {
    REQUEST_HOST = 1,
    REQUEST_FILE = 3,
    REQUEST_SYMBOL = 4,
    REQUEST_EXTENSION = 5,
    REQUEST_EXTENSIONS = 6,
    REQUEST_SERVICES = 7,
};
enum {
    RESPONSE_HOST = 1,
    RESPONSE_REQUEST = 2,
    RESPONSE_FILES = 4,
    RESPONSE_EXTENSIONS = 5,
    RESPONSE_SERVICES = 6,
    RESPONSE_ERROR = 7,
};

/* The state of one reflection call. */
struct reflection {
    /* The services that the caller may call; owns the descriptions used by
     * `schema`. */
    struct gw_reach *reach;
    struct gw_schema *schema; /* NULL until `reach` is complete */
    uint64_t made_ms;
};

static void reset_reflection(struct reflection *r)
{
    gw_schema_free(r->schema);
    gw_reach_free(r->reach);
    *r = (struct reflection){};
}

/* ---- the schema ---------------------------------------------------------- */

static void on_reach(void *arg)
{
    struct gw_rpc *rpc = arg;

    rpc->paused = false;
    gw_rpc_read(rpc);
}

/* Builds the schema from the gateway's built-in services and those in
 * r->reach. */
static ht_err build(struct reflection *r, const char *target)
{
    size_t count;
    const struct gw_reached *entries = gw_reach_entries(r->reach, &count);

    r->schema = gw_schema_new();
    if (r->schema == NULL) {
        return HT_ENOMEM;
    }
    for (unsigned i = 0; i < GW_OWN_SERVICES; i++) {
        const Hardtack__Admin__Description *own =
            gw_own_description(r->schema->memory, i);

        if (hti_arena_starved(r->schema->memory)) {
            return HT_ENOMEM;
        }
        gw_schema_add(r->schema, own, NULL);
    }
    /* If the caller named a target, add its services before the others, so that
     * its version of a type wins if targets disagree. */
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < count; i++) {
            if ((strcmp(entries[i].target, target) == 0) == (pass == 0)) {
                gw_schema_add(r->schema, entries[i].service->description,
                              entries[i].allowed);
            }
        }
    }
    return gw_schema_arrange(r->schema) ? HT_OK : HT_ETOOBIG;
}

/* Makes sure that the call has an up-to-date schema, or pauses the call until
 * the service descriptions needed to build one have arrived. */
static ht_err prepare(struct gw_rpc *rpc, struct reflection *r)
{
    const char *target = gw_rpc_text(rpc, GW_RPC_TARGET);
    uint64_t now_ms = ht_now_ms(rpc->h2->conn->loop->node);

    if (r->schema != NULL && now_ms < r->made_ms + SCHEMA_MS) {
        return HT_OK;
    }
    if (r->schema != NULL || r->reach == NULL) {
        reset_reflection(r);
        r->reach = gw_reach_new(gw_rpc_enter(rpc), &target, target[0] != '\0',
                                on_reach, rpc);
    }
    if (r->reach == NULL) {
        return HT_ENOMEM;
    }
    r->made_ms = now_ms;
    rpc->paused = !gw_reach_is_complete(r->reach);
    return rpc->paused ? HT_OK : build(r, target);
}

/* ---- responses ----------------------------------------------------------- */

static void
put_error(struct hti_bytes *out, enum gw_grpc_status status, const char *text)
{
    struct hti_bytes error = {};

    gw_pb_put_number(&error, 1, status);
    gw_pb_put_text(&error, 2, text);
    gw_pb_put_message(out, RESPONSE_ERROR, &error);
}

static void put_file(struct hti_bytes *out,
                     const struct gw_schema *schema,
                     struct gw_proto_file *file)
{
    struct hti_bytes files = {};

    if (file == NULL) {
        put_error(out, GW_GRPC_NOT_FOUND,
                  "no service that you may call has this name");
        return;
    }
    gw_schema_write(schema, file, 1, &files);
    gw_pb_put_message(out, RESPONSE_FILES, &files);
}

static void put_services(struct hti_bytes *out, const struct gw_schema *schema)
{
    struct hti_bytes list = {};

    for (const struct gw_symbol *s = schema->symbols; s != NULL;
         s = s->hh.next) {
        struct hti_bytes service = {};

        if (s->methods_count > 0) {
            gw_pb_put_text(&service, 1, s->name);
            gw_pb_put_message(&list, 1, &service);
        }
    }
    gw_pb_put_message(out, RESPONSE_SERVICES, &list);
}

/* Answers a request for the extension numbers of a type.  protobuf-c does not
 * support extensions, so the list is empty for every known type. */
static void put_extensions(struct hti_bytes *out,
                           const struct gw_schema *schema,
                           ht_bytes type)
{
    struct hti_bytes list = {};

    if (gw_schema_symbol(schema, type) == NULL) {
        put_file(out, schema, NULL);
        return;
    }
    gw_pb_put_bytes(&list, 1, type);
    gw_pb_put_message(out, RESPONSE_EXTENSIONS, &list);
}

static void
answer(struct gw_rpc *rpc, const struct gw_schema *schema, ht_bytes request)
{
    struct hti_bytes out = {};
    ht_bytes host, name;
    uint32_t kind;

    if (!gw_pb_find(request, REQUEST_HOST, REQUEST_HOST, &kind, &host) ||
        !gw_pb_find(request, REQUEST_FILE, REQUEST_SERVICES, &kind, &name)) {
        gw_rpc_fail(rpc, HT_EPROTO, "this is no ServerReflectionRequest");
        return;
    }
    gw_pb_put_bytes(&out, RESPONSE_HOST, host);
    gw_pb_put_bytes(&out, RESPONSE_REQUEST, request);
    if (kind == REQUEST_FILE) {
        put_file(&out, schema, gw_schema_file(schema, name));
    } else if (kind == REQUEST_SYMBOL) {
        put_file(&out, schema, gw_schema_file_of(schema, name));
    } else if (kind == REQUEST_EXTENSION) {
        put_file(&out, schema, NULL);
    } else if (kind == REQUEST_EXTENSIONS) {
        put_extensions(&out, schema, name);
    } else if (kind == REQUEST_SERVICES) {
        put_services(&out, schema);
    } else {
        put_error(&out, GW_GRPC_INVALID_ARGUMENT, "the request asks nothing");
    }
    (void)gw_rpc_send(rpc, &out);
}

/* ---- the handler --------------------------------------------------------- */

static void on_message(struct gw_rpc *rpc, ht_bytes request)
{
    struct reflection *r =
        rpc->state != NULL ? rpc->state : calloc(1, sizeof(*r));
    ht_err err = r != NULL ? prepare(rpc, r) : HT_ENOMEM;

    rpc->state = r;
    if (err != HT_OK) {
        gw_rpc_fail(rpc, err,
                    err == HT_ETOOBIG ? "the services have too many types"
                                      : "");
    } else if (!rpc->paused) {
        answer(rpc, r->schema, request);
    }
}

static void attend(struct gw_rpc *rpc, uint64_t)
{
    gw_rpc_read(rpc);
    /* End the call when the connection drains.  Tools keep it open for as long
     * as they run, which would hold up the drain. */
    if (rpc->h2->stage == GW_H2_LEAVING && !rpc->paused) {
        gw_rpc_fail(rpc, HT_ECLOSED, GW_DRAIN_REASON);
    }
}

static void stop(struct gw_rpc *rpc, ht_err)
{
    reset_reflection(rpc->state);
    free(rpc->state);
}

const struct gw_rpc_handler gw_reflection_handler = {.message = on_message,
                                                     .attend = attend,
                                                     .stop = stop,
                                                     .takes_stream = true};

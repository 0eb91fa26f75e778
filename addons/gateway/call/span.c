/* SPDX-License-Identifier: Apache-2.0 */
#include "addons/gateway/call/span.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/gateway/grpc/rpc.h"
#include "addons/gateway/http/http.h"
#include "addons/gateway/http/http_api.h"
#include "addons/gateway/net/state.h"
#include "base/utf8.h"

#define TEXT_BYTES 512

/* ---- the beginning ------------------------------------------------------ */

/* authority is the HOST[:PORT] that the client has asked for, or NULL. */
static void set_server(ht_span *span, const char *authority, bool tls)
{
    char host[TEXT_BYTES];
    const char *port;
    bool v6;

    if (authority == NULL || authority[0] == '\0') {
        return;
    }
    v6 = authority[0] == '[';
    (void)hti_utf8_copy(host, sizeof(host), authority + v6,
                        strcspn(authority + v6, v6 ? "]" : ":"));
    port = strchr(authority + strlen(host), ':');
    ht_span_set_text(span, "server.address", host);
    ht_span_set_number(span, "server.port",
                       port != NULL ? strtol(port + 1, NULL, 10)
                       : tls        ? 443
                                    : 80);
}

/* A client may have put its token into the query by mistake. */
static void set_query(ht_span *span, const char *query)
{
    if (query != NULL) {
        ht_span_set_text(span, "url.query",
                         strcasestr(query, "token") != NULL ? "REDACTED"
                                                            : query);
    }
}

static void describe_http(const struct gw_op *op, const struct gw_conn *c)
{
    const struct gw_http *h = c->http;
    bool is_call = op->in.type == GW_TYPE(CALL);

    ht_span_set_text(op->span, "http.request.method", "POST");
    ht_span_set_text(op->span, "http.route",
                     is_call ? "/call/{target}/{method}"
                             : "/cast/{target}/{method}");
    ht_span_set_text(op->span, "url.path", h->path);
    ht_span_set_text(op->span, "url.scheme", c->tls != NULL ? "https" : "http");
    set_query(op->span, h->query);
    ht_span_set_text(op->span, "network.protocol.version",
                     h->parser.http_minor > 0 ? "1.1" : "1.0");
    ht_span_set_text(op->span, "user_agent.original",
                     gw_http_header(h, "User-Agent"));
    set_server(op->span, gw_http_host(h), c->tls != NULL);
}

/* The service is the actor's name or the entity's type, as between actors. */
static void describe_websocket(const struct gw_op *op)
{
    char service[TEXT_BYTES];

    (void)hti_utf8_copy(service, sizeof(service), op->in.to,
                        strcspn(op->in.to, "/"));
    ht_span_set_text(op->span, "rpc.system", "hardtack");
    ht_span_set_text(op->span, "rpc.system.name", "hardtack");
    ht_span_set_text(op->span, "rpc.service", service);
    ht_span_set_text(op->span, "rpc.method", op->in.method);
    ht_span_set_text(op->span, "network.protocol.name", "websocket");
}

static void describe_grpc(const struct gw_op *op, const struct gw_conn *c)
{
    ht_span_set_text(op->span, "rpc.system", "grpc");
    ht_span_set_text(op->span, "rpc.system.name", "grpc");
    ht_span_set_text(op->span, "rpc.service", op->grpc_service);
    ht_span_set_text(op->span, "rpc.method", op->in.method);
    set_server(op->span, op->rpc->authority, c->tls != NULL);
}

/* The client's address is IP:PORT, [IP]:PORT, or only an IP. */
static void set_client(ht_span *span, const char *address)
{
    const char *colon = strchr(address, ':');
    bool brackets = address[0] == '[';
    bool bare_v6 = !brackets && colon != NULL && strchr(colon + 1, ':') != NULL;
    char ip[TEXT_BYTES];

    (void)hti_utf8_copy(
        ip, sizeof(ip), address + brackets,
        strcspn(address + brackets, brackets || bare_v6 ? "]" : ":"));
    ht_span_set_text(span, "client.address", ip);
}

static void describe(const struct gw_op *op)
{
    const struct gw_conn *c = op->client->conn;

    ht_span_set_kind(op->span, HT_SPAN_SERVER);
    ht_span_set_text(op->span, "hardtack.actor", op->in.to);
    set_client(op->span, op->client->address);
    if (op->grpc_service != NULL) {
        describe_grpc(op, c);
    } else if (op->http) {
        describe_http(op, c);
    } else {
        describe_websocket(op);
    }
}

static const char *name_of(const struct gw_op *op, char buf[TEXT_BYTES])
{
    if (op->grpc_service == NULL) {
        return op->http ? "gateway HTTP" : "gateway WebSocket";
    }
    (void)hti_utf8_copy(buf, TEXT_BYTES / 2, op->grpc_service, SIZE_MAX);
    (void)hti_utf8_copy(stpcpy(buf + strlen(buf), "/"), TEXT_BYTES / 2,
                        op->in.method, SIZE_MAX);
    return buf;
}

/* As W3C asks, a traceparent that is not valid is ignored together with its
 * tracestate, and a tracestate that is not valid is ignored by itself.  The
 * dashboard's calls, which wait for news, are not traced. */
void gw_span_begin(struct gw_op *op)
{
    const char *parent = op->in.traceparent, *state = op->in.tracestate;
    char name[TEXT_BYTES];

    op->in.traceparent = op->in.tracestate = "";
    if (strcmp(op->in.to, GW_DASHBOARD_NAME) == 0) {
        return;
    }
    if (ht_trace_parse(parent, &op->trace) == HT_OK) {
        (void)ht_trace_set_state(&op->trace, state);
    }
    (void)ht_trace_set(&op->trace);
    op->span = ht_span_begin(op->client->loop->node, name_of(op, name));
    op->trace = ht_trace_set(NULL);
    if (op->span != NULL && ht_span_is_exported(op->span)) {
        describe(op);
    }
}

/* ---- the end ------------------------------------------------------------ */

/* Returns whether the span has failed.  A status of 4xx is the client's fault,
 * and so is no failure of a server span. */
static bool end_http(const struct gw_op *op)
{
    unsigned status = op->result != HT_OK ? gw_http_status_of(op->result)
                      : op->in.type == GW_TYPE(CALL) ? 200
                                                     : 202;

    ht_span_set_number(op->span, "http.response.status_code", status);
    return status >= 500;
}

/* Returns whether the span has failed, as the conventions for gRPC define it
 * for a server. */
static bool end_grpc(const struct gw_op *op)
{
    static const struct {
        const char *name;
        bool failed;
    } statuses[] = {
        [GW_GRPC_OK] = {"OK", false},
        [GW_GRPC_CANCELLED] = {"CANCELLED", false},
        [GW_GRPC_UNKNOWN] = {"UNKNOWN", true},
        [GW_GRPC_INVALID_ARGUMENT] = {"INVALID_ARGUMENT", false},
        [GW_GRPC_DEADLINE_EXCEEDED] = {"DEADLINE_EXCEEDED", true},
        [GW_GRPC_NOT_FOUND] = {"NOT_FOUND", false},
        [GW_GRPC_ALREADY_EXISTS] = {"ALREADY_EXISTS", false},
        [GW_GRPC_PERMISSION_DENIED] = {"PERMISSION_DENIED", false},
        [GW_GRPC_RESOURCE_EXHAUSTED] = {"RESOURCE_EXHAUSTED", false},
        [GW_GRPC_UNIMPLEMENTED] = {"UNIMPLEMENTED", true},
        [GW_GRPC_INTERNAL] = {"INTERNAL", true},
        [GW_GRPC_UNAVAILABLE] = {"UNAVAILABLE", true},
        [GW_GRPC_DATA_LOSS] = {"DATA_LOSS", true},
        [GW_GRPC_UNAUTHENTICATED] = {"UNAUTHENTICATED", false},
    };
    enum gw_grpc_status status = gw_grpc_status_of(op->result);

    ht_span_set_number(op->span, "rpc.grpc.status_code", status);
    ht_span_set_text(op->span, "rpc.response.status_code",
                     statuses[status].name);
    if (statuses[status].failed) {
        ht_span_set_text(op->span, "error.type", statuses[status].name);
    }
    return statuses[status].failed;
}

void gw_span_end(struct gw_op *op)
{
    bool failed = true;

    if (op->span == NULL) {
        return;
    }
    ht_span_set_text(op->span, "hardtack.result", ht_errname(op->result));
    if (op->grpc_service != NULL) {
        failed = end_grpc(op);
    } else if (op->http) {
        failed = end_http(op);
    } else {
        ht_span_set_text(op->span, "rpc.response.status_code",
                         ht_errname(op->result));
    }
    ht_span_end(op->span, failed ? op->result : HT_OK);
}

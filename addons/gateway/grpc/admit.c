/* SPDX-License-Identifier: Apache-2.0 */
/* admit.c - reads the headers of a gRPC call, finds out who calls, and applies
 * the checks that every HTTP request passes: of the host name, the origin, the
 * token, the number of connections and the rate. */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "addons/gateway/client/login.h"
#include "addons/gateway/client/rights.h"
#include "addons/gateway/grpc/own_services.h"
#include "addons/gateway/grpc/rpc.h"
#include "addons/gateway/http/caller.h"
#include "addons/gateway/http/hosts.h"
#include "addons/gateway/http/http.h"
#include "addons/gateway/net/state.h"
#include "base/text/utf8.h"

/* How long a connection relies on its last check of a token. */
#define LOGIN_MS 1000

/* A token that was checked.  The calls of a connection that have the same token
 * share it, because checking a signature costs more than a call. */
struct gw_rpc_login {
    unsigned refs;
    struct gw_identity *identity;
    uint64_t made_ms;
    size_t token_len;
    char token[];
};

/* ---- the caller ---------------------------------------------------------- */

static void login_unref(struct gw_h2 *h2, struct gw_rpc_login *login)
{
    struct gw_client *client = h2->conn->client;

    if (login != NULL && --login->refs == 0) {
        if (client->identity == login->identity) {
            client->identity = NULL;
        }
        gw_identity_free(login->identity);
        free(login);
    }
}

void gw_rpc_logout(struct gw_rpc *rpc)
{
    login_unref(rpc->h2, rpc->login);
    rpc->login = NULL;
    free(rpc->token);
}

void gw_rpc_forget_login(struct gw_h2 *h2)
{
    login_unref(h2, h2->login);
    h2->login = NULL;
}

void gw_rpc_review_logins(struct gw_h2 *h2)
{
    struct gw_rpc *rpc;

    gw_rpc_forget_login(h2);
    TAILQ_FOREACH (rpc, &h2->open, entry) {
        if (rpc->login != NULL) {
            gw_identity_review(rpc->login->identity, h2->conn->gateway->keys);
        }
    }
}

struct gw_client *gw_rpc_enter(const struct gw_rpc *rpc)
{
    struct gw_conn *c = rpc->h2->conn;
    struct gw_client *client = c->client;

    client->identity = rpc->login != NULL ? rpc->login->identity : NULL;
    c->local = rpc->local;
    if (c->from_proxy && c->http != NULL) {
        memcpy(c->address, rpc->address, sizeof(c->address));
        memcpy(client->address, rpc->address_text, sizeof(client->address));
        c->http->names_no_client = rpc->names_no_client;
    }
    return client;
}

static void identify(struct gw_rpc *rpc)
{
    struct gw_conn *c = rpc->h2->conn;

    gw_caller_identify(c);
    rpc->local = c->local;
    rpc->names_no_client = c->http->names_no_client;
    memcpy(rpc->address, c->address, sizeof(rpc->address));
    memcpy(rpc->address_text, c->client->address, sizeof(rpc->address_text));
}

/* Behind a proxy, the last token may be another user's.  So the time that the
 * comparison takes must not reveal it. */
static bool is_known(const struct gw_h2 *h2, const char *token, size_t len)
{
    const struct gw_rpc_login *login = h2->login;

    return login != NULL && h2->conn->heard_ms < login->made_ms + LOGIN_MS &&
           login->token_len == len &&
           sodium_memcmp(login->token, token, len) == 0 &&
           gw_now_s() < login->identity->token.expires_s;
}

/* The issuer's keys were fetched, or that has taken too long. */
static void on_keys(struct gw_client *client, struct gw_message *in)
{
    struct gw_rpc *rpc;

    (void)in;
    if (client->conn != NULL) {
        TAILQ_FOREACH (rpc, &client->conn->h2->open, entry) {
            rpc->has_waited = rpc->token != NULL;
        }
        gw_h2_attend(client->conn->h2);
    }
}

static ht_err
log_in(struct gw_rpc *rpc, const char *token, const char **ret_reason)
{
    struct gw_h2 *h2 = rpc->h2;
    struct gw_client *client = gw_rpc_enter(rpc); /* as nobody */
    size_t len = strlen(token);
    struct gw_rpc_login *login;
    ht_err err;

    if (!is_known(h2, token, len)) {
        login = malloc(sizeof(*login) + len);
        err = login == NULL ? HT_ENOMEM
              : rpc->has_waited
                  ? gw_login(client, token, ret_reason)
                  : gw_login_or_wait(client, token, on_keys, ret_reason);
        if (err != HT_OK) {
            free(login);
            return err;
        }
        *login =
            (struct gw_rpc_login){1, client->identity, h2->conn->heard_ms, len};
        memcpy(login->token, token, len);
        gw_rpc_forget_login(h2);
        h2->login = login;
    }
    rpc->login = h2->login;
    rpc->login->refs++;
    return HT_OK;
}

/* ---- the headers --------------------------------------------------------- */

const char *gw_rpc_text(const struct gw_rpc *rpc, enum gw_rpc_text which)
{
    return (const char *)rpc->texts.data + rpc->text_at[which];
}

static void
keep(struct gw_rpc *rpc, enum gw_rpc_text which, const char *text, size_t len)
{
    rpc->text_at[which] = (uint32_t)rpc->texts.len;
    hti_bytes_put(&rpc->texts, text, len);
    hti_bytes_put(&rpc->texts, "", 1);
}

/* A header that is repeated is the same as one with the values joined. */
static void keep_header(struct gw_rpc *rpc,
                        enum gw_rpc_text which,
                        const struct gw_http *h,
                        const char *name)
{
    const char *value;

    rpc->text_at[which] = (uint32_t)rpc->texts.len;
    for (unsigned n = 0; (value = gw_http_header_nth(h, name, n)) != NULL;
         n++) {
        hti_bytes_put(&rpc->texts, ",", n > 0);
        hti_bytes_put(&rpc->texts, value, strlen(value));
    }
    hti_bytes_put(&rpc->texts, "", 1);
}

/* Returns 0 for a gRPC call with protobuf messages, or else a status. */
static unsigned http_status_of(const struct gw_http *h, const char *method)
{
    const char *list = gw_http_header(h, "content-type");
    ht_bytes type = {"", 0};

    if (list != NULL) {
        (void)gw_http_item(&list, ";", &type);
    }
    if (!gw_http_is(type, "application/grpc") &&
        !gw_http_is(type, "application/grpc+proto")) {
        return 415;
    }
    return strcmp(method, "POST") == 0 ? 0 : 405;
}

/* The path is /SERVICE/METHOD. */
static ht_err
read_path(struct gw_rpc *rpc, const char *path, char reason[GW_REASON_MAX])
{
    const char *slash = path[0] == '/' ? strchr(path + 1, '/') : NULL;

    if (slash == NULL || slash == path + 1 || slash[1] == '\0' ||
        strlen(slash + 1) > GW_NAME_MAX || strchr(slash + 1, '/') != NULL ||
        !hti_utf8_valid(path, strlen(path))) {
        return gw_fail(reason, HT_ENOVARIANT,
                       "the path is not /SERVICE/METHOD");
    }
    keep(rpc, GW_RPC_SERVICE, path + 1, (size_t)(slash - path - 1));
    keep(rpc, GW_RPC_METHOD, slash + 1, strlen(slash + 1));
    return HT_OK;
}

static bool read_age(const char *text, uint64_t *ret_ms)
{
    size_t digits = strspn(text, "0123456789");

    *ret_ms = strtoull(text, NULL, 10);
    return digits > 0 && text[digits] == '\0' && *ret_ms <= UINT32_MAX;
}

static ht_err read_metadata(struct gw_rpc *rpc,
                            const struct gw_http *h,
                            char reason[GW_REASON_MAX])
{
    const char *timeout = gw_http_header(h, "grpc-timeout");
    const char *age = gw_http_header(h, "hardtack-age-ms");
    uint64_t timeout_ms = 0;

    /* A proxy might have checked the other one. */
    if (gw_http_header_nth(h, "authorization", 1) != NULL ||
        gw_http_header_nth(h, "hardtack-target", 1) != NULL) {
        return gw_fail(reason, HT_EARGS,
                       "authorization and hardtack-target may appear once");
    }
    if (timeout != NULL && !gw_grpc_read_timeout(timeout, &timeout_ms)) {
        return gw_fail(reason, HT_EPROTO, "grpc-timeout is malformed");
    }
    if (timeout != NULL && timeout_ms == 0) {
        return gw_fail(reason, HT_EEXPIRED, "the call's deadline has passed");
    }
    if (age != NULL && !read_age(age, &rpc->age_ms)) {
        return gw_fail(reason, HT_EARGS, "hardtack-age-ms is not a number");
    }
    /* The clock counts whole milliseconds, and a call must not end early. */
    rpc->deadline_ms =
        timeout != NULL ? rpc->begun_ms + timeout_ms + 1 : UINT64_MAX;
    rpc->coding = gw_grpc_read_coding(gw_http_header(h, "grpc-encoding"));
    keep_header(rpc, GW_RPC_TARGET, h, "hardtack-target");
    keep_header(rpc, GW_RPC_ROUTING_KEY, h, "hardtack-key");
    keep_header(rpc, GW_RPC_IDEMPOTENCY_KEY, h, "idempotency-key");
    keep_header(rpc, GW_RPC_TRACEPARENT, h, "traceparent");
    keep_header(rpc, GW_RPC_TRACESTATE, h, "tracestate");
    keep_header(rpc, GW_RPC_AUTHORITY, h, ":authority");
    if (rpc->texts.failed) {
        return HT_ENOMEM;
    }
    /* Metadata is ASCII, so other characters are encoded as in a URL. */
    return gw_http_decode((char *)rpc->texts.data + rpc->text_at[GW_RPC_TARGET],
                          false) &&
                   strlen(gw_rpc_text(rpc, GW_RPC_TARGET)) <= GW_TO_MAX
               ? HT_OK
               : gw_fail(reason, HT_EARGS,
                         "hardtack-target is too long, or no percent-encoded "
                         "UTF-8");
}

/* ---- admission ----------------------------------------------------------- */

static bool is_within_limits(struct gw_rpc *rpc)
{
    struct gw_conn *c = rpc->h2->conn;
    bool has_place = gw_caller_enter(c);

    /* A proxy's connection carries the calls of many addresses at once, so it
     * cannot stay counted for one of them. */
    gw_conn_leave_proxied(c);
    if (!has_place) {
        gw_rpc_fail(rpc, HT_EBUSY, "too many connections");
    } else if (!gw_caller_is_within_rate(c)) {
        gw_rpc_finish(rpc, GW_GRPC_RESOURCE_EXHAUSTED, HT_EBUSY,
                      "too many requests");
    } else {
        gw_floods_allow(&rpc->h2->floods, GW_FLOOD_RESETS, 1);
    }
    return rpc->stage != GW_RPC_FINISHED;
}

static void admit(struct gw_rpc *rpc, const char *token)
{
    const char *reason = "";
    ht_err err = token != NULL ? log_in(rpc, token, &reason) : HT_OK;

    if (err == GW_LOGIN_WAITS) {
        rpc->token = strdup(token);
        if (rpc->token == NULL) {
            gw_rpc_fail(rpc, HT_ENOMEM, "");
        }
        return;
    }
    if (err != HT_OK) {
        gw_rpc_fail(rpc, err, reason);
        return;
    }
    (void)gw_rpc_enter(rpc);
    if (rpc->handler->watches || is_within_limits(rpc)) {
        rpc->stage = GW_RPC_OPEN;
    }
}

void gw_rpc_admit_again(struct gw_rpc *rpc)
{
    admit(rpc, rpc->token);
    gw_rpc_read(rpc);
}

static ht_err read_head(struct gw_rpc *rpc, char reason[GW_REASON_MAX])
{
    struct gw_conn *c = rpc->h2->conn;
    const char *wrong;
    ht_err err;

    c->http->host = gw_http_header(c->http, ":authority");
    identify(rpc);
    if (gw_caller_check_names(c, &wrong) != 0) {
        return gw_fail(reason, HT_EDENIED, "%s", wrong);
    }
    err = read_path(rpc, gw_http_header(c->http, ":path"), reason);
    if (err == HT_OK) {
        err = read_metadata(rpc, c->http, reason);
    }
    if (err != HT_OK) {
        return err;
    }
    rpc->handler = gw_own_handler(gw_rpc_text(rpc, GW_RPC_SERVICE),
                                  gw_rpc_text(rpc, GW_RPC_METHOD));
    if (rpc->handler == NULL) {
        rpc->handler = &gw_actor_handler;
    }
    return HT_OK;
}

void gw_rpc_begin(struct gw_rpc *rpc)
{
    struct gw_conn *c = rpc->h2->conn;
    const char *method = gw_http_header(c->http, ":method");
    char reason[GW_REASON_MAX] = "";
    ht_err err;

    gw_count(c->loop, GW_GRPC_REQUESTS, 1);
    if (c->http->refused != 0) {
        gw_count(c->loop, GW_BAD_MESSAGES, 1);
        gw_rpc_fail(rpc, HT_ETOOBIG, "the metadata is too large");
        return;
    }
    /* nghttp2 has made sure of :method, and of :path unless it is CONNECT. */
    rpc->http_status = http_status_of(c->http, method);
    rpc->is_head = strcmp(method, "HEAD") == 0;
    if (rpc->http_status == 0) {
        err = read_head(rpc, reason);
        if (err == HT_OK) {
            admit(rpc, gw_http_bearer(c->http));
        } else {
            gw_rpc_fail(rpc, err, reason);
        }
        c->http->host = NULL; /* the next headers take its place */
    }
    gw_rpc_read(rpc);
}

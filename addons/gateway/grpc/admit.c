/* SPDX-License-Identifier: Apache-2.0 */
/* admit.c - identifies the caller of a gRPC call, and applies the same
 * admission checks as for HTTP requests: the token, the connection limit and
 * the rate limit. */
#include <sodium.h>
#include <stdlib.h>

#include "addons/gateway/client/login.h"
#include "addons/gateway/client/rights.h"
#include "addons/gateway/grpc/rpc.h"
#include "addons/gateway/http/caller.h"
#include "addons/gateway/http/http.h"
#include "addons/gateway/net/state.h"

/* How long a connection may reuse the result of verifying a token. */
#define LOGIN_MS 1000

/* A verified token.  Calls on the same connection with the same token share
 * this struct, because verifying a signature costs more than the call
 * itself. */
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

void gw_rpc_drop_cached_login(struct gw_h2 *h2)
{
    login_unref(h2, h2->login);
    h2->login = NULL;
}

void gw_rpc_revalidate_logins(struct gw_h2 *h2)
{
    struct gw_rpc *rpc;

    gw_rpc_drop_cached_login(h2);
    TAILQ_FOREACH (rpc, &h2->open, entry) {
        if (rpc->login != NULL) {
            gw_identity_check_expiry(rpc->login->identity,
                                     h2->conn->gateway->keys);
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

/* Returns whether `token` matches the connection's cached login, and that login
 * is still fresh and unexpired.  The comparison runs in constant time, because
 * behind a proxy the cached token may belong to another user and must not
 * leak. */
static bool
matches_cached_login(const struct gw_h2 *h2, const char *token, size_t len)
{
    const struct gw_rpc_login *login = h2->login;

    return login != NULL && h2->conn->heard_ms < login->made_ms + LOGIN_MS &&
           login->token_len == len &&
           sodium_memcmp(login->token, token, len) == 0 &&
           gw_now_s() < login->identity->token.expires_s;
}

/* Wakes the calls that are waiting for the signing keys of a token's issuer.
 * Called when the fetch of those keys has finished or has taken too long. */
static void on_keys(struct gw_client *client, struct gw_message *)
{
    struct gw_rpc *rpc;

    if (client->conn != NULL) {
        TAILQ_FOREACH (rpc, &client->conn->h2->open, entry) {
            rpc->has_waited = rpc->token != NULL;
        }
        gw_h2_attend(client->conn->h2);
    }
}

/* Sets rpc->login from `token`, reusing the connection's cached login if it
 * matches.  Returns GW_LOGIN_WAITS if the call has to wait for the keys of the
 * token's issuer. */
static ht_err
log_in(struct gw_rpc *rpc, const char *token, const char **ret_reason)
{
    struct gw_h2 *h2 = rpc->h2;
    struct gw_client *client = gw_rpc_enter(rpc); /* no identity yet */
    size_t len = strlen(token);
    struct gw_rpc_login *login;
    ht_err err;

    if (!matches_cached_login(h2, token, len)) {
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
        gw_rpc_drop_cached_login(h2);
        h2->login = login;
    }
    rpc->login = h2->login;
    rpc->login->refs++;
    return HT_OK;
}

/* ---- admission ----------------------------------------------------------- */

/* Checks the connection limit and the rate limit.  If either is exceeded, fails
 * the call and returns false. */
static bool is_within_limits(struct gw_rpc *rpc)
{
    struct gw_conn *c = rpc->h2->conn;
    bool has_place = gw_caller_admit(c);

    /* Undo the charge that gw_caller_admit() made against this caller's
     * address.  A connection from a proxy carries calls from many addresses at
     * once, so it cannot remain charged to one of them. */
    gw_conn_leave_proxied(c);
    if (!has_place) {
        gw_rpc_fail(rpc, HT_EBUSY, "too many connections");
    } else if (!gw_caller_is_within_rate(c)) {
        gw_rpc_finish(rpc, GW_GRPC_RESOURCE_EXHAUSTED, HT_EBUSY,
                      "too many requests");
    } else {
        gw_floods_refund(&rpc->h2->floods, GW_FLOOD_RESETS, 1);
    }
    return rpc->stage != GW_RPC_FINISHED;
}

void gw_rpc_admit(struct gw_rpc *rpc, const char *token)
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
    if (rpc->handler->exempt_from_limits || is_within_limits(rpc)) {
        rpc->stage = GW_RPC_OPEN;
    }
}

void gw_rpc_admit_again(struct gw_rpc *rpc)
{
    gw_rpc_admit(rpc, rpc->token);
    gw_rpc_read(rpc);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* upgrade.c - upgrades a connection from HTTP to WebSocket (RFC 6455, section
 * 4.2). */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "addons/gateway/client/client.h"
#include "addons/gateway/http/http.h"
#include "addons/gateway/http/http_api.h"
#include "addons/gateway/net/loop.h"
#include "addons/gateway/net/state.h"
#include "addons/gateway/websocket/ws.h"

#define PROTOCOL_JSON "hardtack.json.v1"
#define PROTOCOL_PB   "hardtack.pb.v1"

/* The parameters negotiated in a WebSocket handshake. */
struct agreed {
    char accept[GW_WS_ACCEPT_BYTES];
    const char *protocol; /* the subprotocol, or NULL if none was offered */
    enum gw_encoding encoding;
    const char *extension; /* the accepted extension, or NULL */
};

/* Chooses one of the subprotocols that the client offers, preferring JSON.  A
 * client that offers none also gets JSON.  Returns false if it offers only
 * unsupported ones.  We refuse such a client, since it would close the
 * connection anyway. */
static bool choose_protocol(const struct gw_http *h, struct agreed *agreed)
{
    static const char name[] = "Sec-WebSocket-Protocol";

    agreed->encoding = GW_JSON;
    if (gw_http_header_has(h, name, PROTOCOL_JSON)) {
        agreed->protocol = PROTOCOL_JSON;
    } else if (gw_http_header_has(h, name, PROTOCOL_PB)) {
        agreed->protocol = PROTOCOL_PB;
        agreed->encoding = GW_PB;
    } else {
        return gw_http_header(h, name) == NULL;
    }
    return true;
}

static bool parameter_is_fine(ht_bytes parameter)
{
    /* We can decompress with any window size, so the client may choose its own.
     * For compression, we support only the largest window. */
    static const char any[] = "client_max_window_bits=";

    return gw_http_is(parameter, "server_no_context_takeover") ||
           gw_http_is(parameter, "client_no_context_takeover") ||
           gw_http_is(parameter, "client_max_window_bits") ||
           gw_http_is(parameter, "server_max_window_bits=15") ||
           (parameter.len >= sizeof(any) &&
            strncasecmp(parameter.data, any, sizeof(any) - 1) == 0);
}

const char *gw_deflate_negotiate(const char *offers)
{
    char before = ',', end;
    bool fine = false;
    ht_bytes item;

    do {
        end = gw_http_item(&offers, ",;", &item);
        fine = before == ',' ? gw_http_is(item, "permessage-deflate")
                             : fine && parameter_is_fine(item);
        if (fine && end != ';') {
            return "permessage-deflate; server_no_context_takeover; "
                   "client_no_context_takeover";
        }
        before = end;
    } while (end != '\0');
    return NULL;
}

static const char *choose_extension(const struct gw_http *h)
{
    const char *offers, *chosen = NULL;

    for (unsigned n = 0; chosen == NULL; n++) {
        offers = gw_http_header_nth(h, "Sec-WebSocket-Extensions", n);
        if (offers == NULL) {
            break;
        }
        chosen = gw_deflate_negotiate(offers);
    }
    return chosen;
}

/* Validates the client's handshake and fills in *agreed.  Returns 0 on success.
 * Otherwise, returns the HTTP status with which to refuse the upgrade, and sets
 * *ret_why to the reason. */
static unsigned negotiate_handshake(const struct gw_conn *c,
                                    struct agreed *agreed,
                                    const char **ret_why)
{
    const struct gw_http *h = c->http;
    const char *version = gw_http_header(h, "Sec-WebSocket-Version");
    const char *key = gw_http_header(h, "Sec-WebSocket-Key");

    if (version == NULL || strcmp(version, "13") != 0) {
        *ret_why = "WebSocket version 13 only";
        return 426;
    }
    if (key == NULL || !gw_ws_accept(key, agreed->accept) ||
        !gw_http_header_has(h, "Connection", "Upgrade")) {
        *ret_why = "not a WebSocket handshake";
        return 400;
    }
    if (h->parser.http_minor == 0) {
        *ret_why = "not a WebSocket handshake: a proxy must use HTTP/1.1";
        return 400;
    }
    if (!choose_protocol(h, agreed)) {
        *ret_why = "no subprotocol in common: " PROTOCOL_JSON ", " PROTOCOL_PB;
        return 400;
    }
    if (c->gateway->config->deflate) {
        agreed->extension = choose_extension(h);
    }
    return 0;
}

static void put_answer(struct gw_conn *c, const struct agreed *agreed)
{
    bool protocol = agreed->protocol != NULL;
    bool extension = agreed->extension != NULL;
    char head[512];
    int n =
        snprintf(head, sizeof(head),
                 "HTTP/1.1 101 Switching Protocols\r\n"
                 "Upgrade: websocket\r\n"
                 "Connection: Upgrade\r\n"
                 "Sec-WebSocket-Accept: %s\r\n"
                 "%s%s%s%s%s%s\r\n",
                 agreed->accept, protocol ? "Sec-WebSocket-Protocol: " : "",
                 protocol ? agreed->protocol : "", protocol ? "\r\n" : "",
                 extension ? "Sec-WebSocket-Extensions: " : "",
                 extension ? agreed->extension : "", extension ? "\r\n" : "");

    gw_conn_put_bytes(c, head, (size_t)n);
}

void gw_upgrade(struct gw_conn *c)
{
    struct agreed agreed = {.protocol = NULL};
    const char *why = "";
    unsigned status = negotiate_handshake(c, &agreed, &why);
    struct gw_ws *ws;

    if (status != 0) {
        gw_client_log_refusal(c->client, why);
        gw_api_error(c, status,
                     status == 426 ? "Sec-WebSocket-Version: 13\r\n" : "",
                     HT_EPROTO, why);
        return;
    }
    ws = gw_ws_new(agreed.extension != NULL);
    if (ws == NULL || gw_client_upgraded(c->client, agreed.encoding) != HT_OK) {
        gw_ws_free(ws);
        gw_api_error(c, 503, "", HT_ENOMEM, ht_strerror(HT_ENOMEM));
        return;
    }
    put_answer(c, &agreed);
    c->ws = ws;
    c->finishing = false;
    gw_conn_enter(c, GW_PHASE_MESSAGES,
                  ht_now_ms(c->gateway->node) +
                      c->gateway->config->idle_ms / 2);
    c->protocol = &gw_ws_protocol;
}

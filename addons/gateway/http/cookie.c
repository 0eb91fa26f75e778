/* SPDX-License-Identifier: Apache-2.0 */
/* cookie.c - sets and reads the login cookie for server-sent events.  See
 * cookie.h. */
#include "addons/gateway/http/cookie.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/gateway/http/hosts.h"
#include "addons/gateway/http/http.h"
#include "addons/gateway/net/state.h"
#include "base/data/bytes.h"

#define PATH "/events"
#define NAME "hardtack_events"
/* Browsers discard cookies larger than 4096 bytes, so a long token is split
 * across several cookies, whose names end in 0, 1 and so on. */
#define PART_BYTES 4000
#define PARTS      5

bool gw_cookie_is_allowed(const struct gw_conn *c)
{
    const struct gw_http *h = c->http;
    const char *origin, *site;

    if (h->refused != 0 || !h->complete || !hti_begins(h->path, PATH)) {
        return false;
    }
    origin = gw_http_header(h, "Origin");
    if (origin != NULL) {
        return gw_names_trust(c->gateway->names, origin, gw_http_host(h));
    }
    /* A request from an <img> or <script> on another origin has no Origin
     * header, but Sec-Fetch-Site reveals where it came from. */
    site = gw_http_header(h, "Sec-Fetch-Site");
    return site == NULL || strcmp(site, "same-origin") == 0 ||
           strcmp(site, "none") == 0;
}

/* Reassembles the token from its cookies.  A cookie can appear twice if another
 * host in the same domain has set one with the same name.  We cannot tell which
 * of the two is ours, so we return NULL in that case. */
char *gw_cookie_parse(const char *header)
{
    const size_t name_len = strlen(NAME);
    ht_bytes parts[PARTS] = {{0}};
    struct hti_bytes token = {};
    char end;

    do {
        ht_bytes item;
        const char *text;

        end = gw_http_item(&header, ";", &item);
        text = item.data;
        if (item.len > name_len + 2 && strncmp(text, NAME, name_len) == 0 &&
            text[name_len] >= '0' && text[name_len] < '0' + PARTS &&
            text[name_len + 1] == '=') {
            ht_bytes *part = &parts[text[name_len] - '0'];

            if (part->data != NULL) {
                return NULL;
            }
            *part = (ht_bytes){text + name_len + 2, item.len - name_len - 2};
        }
    } while (end != '\0');
    for (size_t i = 0; i < PARTS && parts[i].data != NULL; i++) {
        hti_bytes_put(&token, parts[i].data, parts[i].len);
    }
    if (token.len > 0) {
        hti_bytes_put(&token, "", 1);
    }
    if (token.failed) {
        hti_bytes_fini(&token);
        return NULL;
    }
    return (char *)token.data;
}

char *gw_cookie_token(const struct gw_conn *c)
{
    const struct gw_http *h = c->http;
    const char *header =
        h->parser.method == HTTP_GET && strcmp(h->path, PATH) == 0
            ? gw_http_header(h, "Cookie")
            : NULL;

    return header != NULL && gw_cookie_is_allowed(c) ? gw_cookie_parse(header)
                                                     : NULL;
}

/* Returns whether the browser is using HTTPS.  Our own connection may be
 * plaintext because a proxy terminated TLS, so we also look at Origin.
 * Browsers send that header with every POST, and an https page can only have
 * made the request over HTTPS. */
static bool is_secure(const struct gw_conn *c)
{
    const char *origin = gw_http_header(c->http, "Origin");

    return c->tls != NULL ||
           (origin != NULL && strncmp(origin, "https:", 6) == 0);
}

/* Sends a response with one Set-Cookie header for each possible part of the
 * token.  Parts that this token does not need are deleted, since an earlier
 * token may have used them.
 *
 * We omit the Path attribute, so the browser defaults to the directory of the
 * request.  That is /events, or whatever path a proxy exposes it under. */
void gw_cookie_answer(struct gw_conn *c, const char *token, uint64_t max_age_s)
{
    size_t size = strlen(token) + (size_t)PARTS * 128, at = 0;
    char *headers = malloc(size);

    if (headers == NULL) {
        gw_conn_lose(c);
        return;
    }
    for (unsigned i = 0; i < PARTS; i++) {
        int len = (int)strnlen(token, PART_BYTES);

        at += (size_t)snprintf(headers + at, size - at,
                               "Set-Cookie: " NAME "%u=%.*s; Max-Age=%" PRIu64
                               "; HttpOnly; SameSite=Strict%s\r\n",
                               i, len, token, len > 0 ? max_age_s : 0,
                               is_secure(c) ? "; Secure" : "");
        token += len;
    }
    gw_http_answer(c, 200, headers, "application/json", "{}", 2);
    free(headers);
}

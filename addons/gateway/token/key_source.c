/* SPDX-License-Identifier: Apache-2.0 */
/* key_source.c - reads an issuer's keys from a file or downloads them.  See
 * key_source.h. */
#include "addons/gateway/token/key_source.h"

#include <jansson.h>
#include <stdlib.h>
#include <strings.h>

#include "addons/gateway/token/libjose.h"
#include "base/text/utf8.h"
#include "node/os/text_file.h"

#define REQUEST_MS    10000
#define REDIRECTS_MAX 3

static bool fail(struct gw_key_source *s, const char *what, const char *why)
{
    (void)hti_utf8_format(s->why, sizeof(s->why), "%.150s: %s", what, why);
    return false;
}

/* ---- URLs --------------------------------------------------------------- */

/* Returns whether we may follow a redirect or link from one URL to another.  An
 * attacker who can tamper with the keys in transit can log in as anyone.  The
 * new URL must therefore use https, unless the old one was already plain http
 * and both have the same host or are loopback addresses. */
static bool may_follow(const struct hti_url *from, const struct hti_url *to)
{
    return to->tls ||
           (!from->tls &&
            (strcasecmp(from->host, to->host) == 0 ||
             (hti_url_is_loopback(from) && hti_url_is_loopback(to))));
}

/* Builds the URL of an issuer's discovery document (OpenID Connect Discovery
 * 1.0, section 4). */
static bool discovery_url(const char *issuer, struct hti_url *ret_url)
{
    char text[HTI_URL_BYTES];
    int len = (int)strnlen(issuer, sizeof(text));

    return len > 0 && strchr(issuer, '?') == NULL &&
           snprintf(text, sizeof(text), "%.*s/.well-known/openid-configuration",
                    len - (issuer[len - 1] == '/'),
                    issuer) < (int)sizeof(text) &&
           hti_url_parse(text, ret_url);
}

static bool redirect(struct hti_url *url, const char *location)
{
    char text[HTI_URL_BYTES];
    struct hti_url to;

    if (snprintf(text, sizeof(text), "%.*s", (int)strcspn(location, "#"),
                 location) >= (int)sizeof(text) ||
        !hti_url_parse(text, &to) || !may_follow(url, &to)) {
        return false;
    }
    *url = to;
    return true;
}

/* ---- fetching ----------------------------------------------------------- */

static bool
fail_at(struct gw_key_source *s, const struct hti_url *url, const char *why)
{
    char where[150];

    (void)hti_utf8_format(where, sizeof(where), "%s:%d%.*s", url->host,
                          url->port, (int)strcspn(url->target, "?"),
                          url->target);
    return fail(s, where, why);
}

/* Sends a GET request, following up to REDIRECTS_MAX redirects.  Returns true
 * for status 200, and otherwise false with a message in s->why. */
static bool get(struct gw_key_source *s,
                const struct hti_url *first,
                struct hti_http_response *response)
{
    struct hti_url url = *first;
    const struct hti_http_request request = {.url = &url,
                                             .timeout_ms = REQUEST_MS,
                                             .response_max = GW_JWKS_BYTES_MAX};
    char status[40];

    for (unsigned redirects = 0;; redirects++) {
        const char *why = hti_http_send(s->client, &request, response);
        const char *location = response->location;

        if (why != NULL || response->status == 200) {
            return why == NULL || fail_at(s, &url, why);
        }
        if (response->status / 100 != 3 || location == NULL) {
            (void)snprintf(status, sizeof(status), "the status is %d",
                           response->status);
            return fail_at(s, &url, status);
        }
        if (redirects == REDIRECTS_MAX || !redirect(&url, location)) {
            return fail_at(s, &url,
                           "it redirects too often, or away from https");
        }
    }
}

static ht_bytes body_of(const struct hti_http_response *response)
{
    return response->body.len > 0
               ? (ht_bytes){response->body.data, response->body.len}
               : (ht_bytes){"", 0};
}

bool gw_key_source_discover(struct gw_key_source *s, ht_bytes document)
{
    json_t *root = json_loadb(document.data, document.len, 0, NULL);
    const char *issuer = json_string_value(json_object_get(root, "issuer"));
    const char *keys = json_string_value(json_object_get(root, "jwks_uri"));
    struct hti_url own, url;
    bool good = false;

    if (issuer == NULL || keys == NULL) {
        (void)fail(s, "the discovery document",
                   "it has no issuer or no jwks_uri");
    } else if (strcmp(issuer, s->settings->url) != 0) {
        (void)fail(s, "url must be exactly what the issuer calls itself",
                   issuer);
    } else if (!discovery_url(issuer, &own) || !hti_url_parse(keys, &url) ||
               !may_follow(&own, &url)) {
        (void)fail(s, "the issuer's jwks_uri is not a URL with https", keys);
    } else {
        s->keys_url = url;
        good = true;
    }
    json_decref(root);
    return good;
}

/* Downloads the keys, first running discovery if necessary.  If discovery
 * fails, we still try the previously discovered URL. */
static struct gw_jwks *
download(struct gw_key_source *s, const struct gw_jwks *old, bool rediscover)
{
    struct hti_http_response response = {};
    struct gw_jwks *keys = NULL;
    char why[GW_JWKS_WHY_BYTES];
    struct hti_url url;

    if (s->settings->keys_url == NULL &&
        (rediscover || s->keys_url.host[0] == '\0') &&
        discovery_url(s->settings->url, &url) && get(s, &url, &response)) {
        (void)gw_key_source_discover(s, body_of(&response));
    }
    if (s->keys_url.host[0] != '\0' && get(s, &s->keys_url, &response)) {
        keys = gw_jwks_parse(body_of(&response), old, why);
        s->why[0] = '\0';
        if (why[0] != '\0') {
            (void)fail_at(s, &s->keys_url, why);
        }
    }
    hti_http_response_fini(&response);
    return keys;
}

/* Returns whether `text` has nothing but comments and whitespace, as a PEM file
 * does once its last key has been removed. */
static bool has_only_comments(const char *text)
{
    while (*(text += strspn(text, " \t\r\n")) == '#') {
        text += strcspn(text, "\n");
    }
    return *text == '\0';
}

static struct gw_jwks *read_file(struct gw_key_source *s,
                                 const struct gw_jwks *old)
{
    static const char none[] = "{\"keys\":[]}";
    const char *path = s->settings->keys_file;
    char *text = malloc(GW_JWKS_BYTES_MAX + 1), why[GW_JWKS_WHY_BYTES] = "";
    struct gw_jwks *keys = NULL;
    size_t len = 0;

    if (text == NULL) {
        (void)fail(s, path, "out of memory");
    } else if (hti_text_file_read(path, HTI_TRUSTED_FILE, HTI_TEXT_PLAIN, text,
                                  GW_JWKS_BYTES_MAX, &len, s->why,
                                  sizeof(s->why)) == HT_OK) {
        text[len] = '\0';
        keys = gw_jwks_parse(has_only_comments(text)
                                 ? (ht_bytes){none, sizeof(none) - 1}
                                 : (ht_bytes){text, len},
                             old, why);
        s->why[0] = '\0';
    }
    if (why[0] != '\0') {
        (void)fail(s, path, why);
    }
    free(text);
    return keys;
}

struct gw_jwks *gw_key_source_fetch(struct gw_key_source *s,
                                    const struct gw_jwks *old,
                                    bool rediscover)
{
    return s->client != NULL ? download(s, old, rediscover) : read_file(s, old);
}

/* ---- lifecycle ---------------------------------------------------------- */

static bool read_urls(struct gw_key_source *s)
{
    const ht_gateway_issuer *settings = s->settings;
    struct hti_url url;

    if (settings->keys_url != NULL) {
        return hti_url_parse(settings->keys_url, &s->keys_url) ||
               fail(s, "keys_url", "it must be https://HOST[:PORT]/PATH");
    }
    return (discovery_url(settings->url, &url) &&
            (url.tls || hti_url_is_loopback(&url))) ||
           fail(s, "url",
                "it must be https://HOST[:PORT][/PATH], unless the issuer is "
                "on this machine or keys_file or keys_url is set");
}

static ht_err make_client(struct gw_key_source *s)
{
    static const char *const headers[][2] = {
        {"Accept", "application/json, application/jwk-set+json"},
        {"Cache-Control", "no-cache"},
        {"User-Agent", "hardtack/" HT_VERSION}};
    const struct hti_http_options options = {
        .ca = {"ca", s->settings->ca},
        .certificate = {"certificate", s->settings->certificate},
        .private_key = {"private_key", s->settings->private_key},
        .proxy = s->settings->proxy};
    ht_err err =
        hti_http_client_new(&options, &s->client, s->why, sizeof(s->why));

    for (size_t i = 0; err == HT_OK && i < sizeof(headers) / sizeof(*headers);
         i++) {
        err =
            hti_http_client_add_header(s->client, headers[i][0], headers[i][1]);
    }
    return err;
}

ht_err gw_key_source_init(struct gw_key_source *s,
                          const ht_gateway_issuer *settings)
{
    const char *unavailable = gw_jose_load();

    *s = (struct gw_key_source){.settings = settings};
    if (unavailable != NULL) {
        (void)hti_utf8_format(s->why, sizeof(s->why), "%s", unavailable);
        return HT_ECONFIG;
    }
    if (settings->keys_file != NULL && settings->keys_url != NULL) {
        (void)fail(s, "keys_file", "it cannot be used together with keys_url");
        return HT_ECONFIG;
    }
    if (settings->keys_file != NULL) {
        return HT_OK;
    }
    return read_urls(s) ? make_client(s) : HT_ECONFIG;
}

void gw_key_source_fini(struct gw_key_source *s)
{
    hti_http_client_free(s->client);
}

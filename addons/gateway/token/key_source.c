/* SPDX-License-Identifier: Apache-2.0 */
#include "addons/gateway/token/key_source.h"

#include <arpa/inet.h>
#include <jansson.h>
#include <stdlib.h>
#include <strings.h>

#include "base/utf8.h"
#include "node/os/text_file.h"

#define REQUEST_MS    10000
#define REDIRECTS_MAX 3
#define HEADERS                                                                \
    "Accept: application/json, application/jwk-set+json\r\n"                   \
    "Cache-Control: no-cache\r\n"                                              \
    "User-Agent: hardtack/" HT_VERSION "\r\n"

static bool fail(struct gw_key_source *s, const char *what, const char *why)
{
    (void)hti_utf8_format(s->why, sizeof(s->why), "%.150s: %s", what, why);
    return false;
}

/* ---- URLs --------------------------------------------------------------- */

static bool is_loopback(const char *host)
{
    struct in_addr ip;

    return strcasecmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
           (inet_pton(AF_INET, host, &ip) == 1 &&
            ntohl(ip.s_addr) >> 24 == 127);
}

/* Whoever can change the keys on their way can log in as anybody.  So a server
 * may send us on only to https, or to its own host if that was plain already.
 */
static bool may_follow(const struct hti_url *from, const struct hti_url *to)
{
    return to->tls ||
           (!from->tls && (strcasecmp(from->host, to->host) == 0 ||
                           (is_loopback(from->host) && is_loopback(to->host))));
}

/* OpenID Connect Discovery 1.0, section 4. */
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

    if (location[0] == '/' && location[1] != '/') {
        if (snprintf(text, sizeof(text), "http://host%s", location) >=
                (int)sizeof(text) ||
            !hti_url_parse(text, &to)) {
            return false;
        }
        memcpy(url->target, to.target, strlen(to.target) + 1);
        return true;
    }
    if (!hti_url_parse(location, &to) || !may_follow(url, &to)) {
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

static bool get(struct gw_key_source *s,
                const struct hti_url *first,
                struct hti_http_response *response)
{
    struct hti_url url = *first;
    const struct hti_http_request request = {.url = &url,
                                             .headers = HEADERS,
                                             .timeout_ms = REQUEST_MS,
                                             .response_max = GW_JWKS_BYTES_MAX};
    char status[40];

    for (unsigned redirects = 0;; redirects++) {
        const char *why = hti_http_send(s->client, &request, response);
        const char *location = hti_http_response_header(response, "Location");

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

/* If discovery fails, the URL that it named before is still tried. */
static struct gw_jwks *download(struct gw_key_source *s, bool rediscover)
{
    struct hti_http_response response = {0};
    struct gw_jwks *keys = NULL;
    struct hti_url url;
    const char *why;

    if (s->settings->keys_url == NULL &&
        (rediscover || s->keys_url.host[0] == '\0') &&
        discovery_url(s->settings->url, &url) && get(s, &url, &response)) {
        (void)gw_key_source_discover(s, body_of(&response));
    }
    if (s->keys_url.host[0] != '\0' && get(s, &s->keys_url, &response) &&
        (keys = gw_jwks_parse(body_of(&response), &why)) == NULL) {
        (void)fail_at(s, &s->keys_url, why);
    }
    hti_http_response_fini(&response);
    hti_http_client_close(s->client);
    return keys;
}

static struct gw_jwks *read_file(struct gw_key_source *s)
{
    const char *path = s->settings->keys_file, *why;
    char *text = malloc(GW_JWKS_BYTES_MAX);
    struct gw_jwks *keys = NULL;
    size_t len = 0;

    if (text == NULL) {
        (void)fail(s, path, "out of memory");
    } else if (hti_text_file_read(path, HTI_TRUSTED_FILE, HTI_TEXT_PLAIN, text,
                                  GW_JWKS_BYTES_MAX, &len, s->why,
                                  sizeof(s->why)) == HT_OK &&
               (keys = gw_jwks_parse((ht_bytes){text, len}, &why)) == NULL) {
        (void)fail(s, path, why);
    }
    free(text);
    return keys;
}

struct gw_jwks *gw_key_source_fetch(struct gw_key_source *s, bool rediscover)
{
    return s->client != NULL ? download(s, rediscover) : read_file(s);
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
            (url.tls || is_loopback(url.host))) ||
           fail(s, "url",
                "it must be https://HOST[:PORT][/PATH], unless the issuer is "
                "on this machine or keys_file or keys_url is set");
}

ht_err gw_key_source_init(struct gw_key_source *s,
                          const ht_gateway_issuer *settings)
{
    *s = (struct gw_key_source){.settings = settings};
    if (settings->keys_file != NULL && settings->keys_url != NULL) {
        (void)fail(s, "keys_file", "it cannot be used together with keys_url");
        return HT_ECONFIG;
    }
    if (settings->keys_file != NULL) {
        return HT_OK;
    }
    return read_urls(s)
               ? hti_http_client_new(&(struct hti_tls_file){"ca", settings->ca},
                                     &s->client, s->why, sizeof(s->why))
               : HT_ECONFIG;
}

void gw_key_source_fini(struct gw_key_source *s)
{
    hti_http_client_free(s->client);
}

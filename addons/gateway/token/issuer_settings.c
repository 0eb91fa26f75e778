/* SPDX-License-Identifier: Apache-2.0 */
/* issuer_settings.c - the settings of an [issuer NAME] section.  See
 * issuer_settings.h. */
#include "addons/gateway/token/issuer_settings.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/report/setting.h"
#include "base/text/utf8.h"

#define PREFIX_MAX 64
#define ISSUER(kind, field)                                                    \
    .type = HT_SETTING_##kind, .at = offsetof(ht_gateway_issuer, field)

const ht_setting gw_issuer_settings[] = {
    {.name = "url",
     ISSUER(TEXT, url),
     .value = "URL",
     .example = "https://login.example.org/realms/shop",
     .required = true,
     .help =
         "The issuer's URL, exactly as it appears in the `iss` claim of its "
         "tokens.  Unless `keys_file` or `keys_url` is set, the gateway finds "
         "the issuer's keys by OpenID Connect Discovery at this URL."},
    {.name = "audience",
     ISSUER(LIST, audiences),
     .example = "shop-api",
     .required = true,
     .help = "The accepted audiences.  A token's `aud` claim must contain one "
             "of them."},
    {.name = "audience_claim",
     ISSUER(TEXT, audience_claim),
     .value = "NAME",
     .standard_text = "aud",
     .help = "The claim that is checked against `audience`.  For Amazon "
             "Cognito access tokens, use client_id."},
    {.name = "require_at_jwt",
     ISSUER(BOOL, require_at_jwt),
     .help = "Accept only tokens of type at+jwt (RFC 9068), so that an ID "
             "token cannot be used as an access token."},
    {.name = "keys_file",
     ISSUER(TEXT, keys_file),
     .value = "FILE",
     .otherwise = "discovery",
     .example = "/etc/hardtack/issuer.jwks",
     .help = "A file containing the issuer's public keys, in JWKS or PEM "
             "format.  It is used instead of discovery."},
    {.name = "keys_url",
     ISSUER(TEXT, keys_url),
     .value = "URL",
     .otherwise = "discovery",
     .example = "https://login.example.org/jwks",
     .help =
         "The URL of the issuer's JSON Web Key Set (JWKS).  It is used instead "
         "of discovery.  Use plain http only on a network that you trust."},
    {.name = "ca",
     ISSUER(TEXT, ca),
     .value = "FILE",
     .otherwise = "the system's authorities",
     .example = "/etc/hardtack/tls/issuer-ca.pem",
     .help = "The certificate authorities (PEM) to trust when connecting to "
             "the issuer's web server."},
    {.name = "certificate",
     ISSUER(TEXT, certificate),
     .value = "FILE",
     .otherwise = "none",
     .example = "/etc/hardtack/tls/issuer-client.pem",
     .help = "The client certificate chain (PEM) that the gateway presents if "
             "the issuer's web server asks for one."},
    {.name = "private_key",
     ISSUER(TEXT, private_key),
     .value = "FILE",
     .otherwise = "none",
     .example = "/etc/hardtack/tls/issuer-client.key",
     .help = "The certificate's key (PEM)."},
    {.name = "proxy",
     ISSUER(TEXT, proxy),
     .value = "URL | environment",
     .otherwise = "none",
     .example = "http://proxy.example:3128",
     .help = "The proxy through which the keys are fetched.  With "
             "`environment`, the proxy is chosen by the https_proxy, "
             "http_proxy, all_proxy and no_proxy variables."},
    {.name = "user_claim",
     ISSUER(TEXT, user_claim),
     .value = "NAME",
     .standard_text = "sub",
     .help = "The claim that identifies the user.  Choose one that users "
             "cannot change.  If you choose `email`, a token is accepted only "
             "if its `email_verified` claim is true."},
    {.name = "prefix",
     ISSUER(TEXT, prefix),
     HTI_LITERAL,
     .otherwise = "none",
     .example = "staff-",
     .help = "A prefix added to the user name and to the name of each claim in "
             "this issuer's tokens.  With `staff-`, the user alice becomes "
             "staff-alice, and a [clients] section matches the claim "
             "groups=ops as staff-groups=ops.  If there are several issuers, "
             "each one needs a prefix."},
    {.name = "refresh",
     ISSUER(MS, refresh_ms),
     .standard = 300000,
     .min = 1000,
     .help = "How often to reload the issuer's keys.  They are also reloaded "
             "on SIGHUP, and when a token refers to an unknown key."},
    {.name = "clock_skew",
     ISSUER(MS, clock_skew_ms),
     .standard = 10000,
     .max = 600000,
     .help = "The allowance for an issuer whose clock is ahead.  A token is "
             "accepted up to this long before the time in its `nbf` (not "
             "before) claim."},
    {HTI_END_OF_OWN_SECTION},
};

static bool has_audiences(const ht_gateway_issuer *issuer)
{
    for (size_t i = 0; i < issuer->audiences_count; i++) {
        if (issuer->audiences == NULL || issuer->audiences[i] == NULL ||
            issuer->audiences[i][0] == '\0') {
            return false;
        }
    }
    return issuer->audiences_count > 0;
}

static bool is_prefix(const char *text)
{
    return strlen(text) <= PREFIX_MAX && strpbrk(text, "/%=") == NULL &&
           hti_utf8_printable(text, strlen(text));
}

/* Returns whether two issuers' prefixes may be used together.  Both must be
 * non-empty, and neither may be a proper prefix of the other.  Otherwise one
 * issuer could choose a subject or claim that appears to come from the other.
 * Identical prefixes are allowed, since they show that the overlap is
 * intended. */
static bool prefixes_compatible(const char *a, const char *b)
{
    size_t len_a = a != NULL ? strlen(a) : 0, len_b = b != NULL ? strlen(b) : 0;

    return len_a > 0 && len_b > 0 &&
           (len_a == len_b || strncmp(a, b, MIN(len_a, len_b)) != 0);
}

static const char *check(const ht_gateway_issuer *all, size_t index)
{
    const ht_gateway_issuer *issuer = &all[index];

    if (issuer->url == NULL || issuer->url[0] == '\0' ||
        !has_audiences(issuer)) {
        return "it needs a url and an audience";
    }
    if (issuer->prefix != NULL && !is_prefix(issuer->prefix)) {
        return "prefix must be printable, have at most 64 bytes, and lack /, % "
               "and =";
    }
    for (size_t i = 0; i < index; i++) {
        if (strcmp(all[i].url, issuer->url) == 0) {
            return "another issuer has the same url";
        }
        if (!prefixes_compatible(all[i].prefix, issuer->prefix)) {
            return "each of several issuers needs a prefix, which must not be "
                   "the beginning of a longer one";
        }
    }
    return NULL;
}

static void copy_texts(struct hti_arena *memory, ht_gateway_issuer *issuer)
{
    const char **texts[] = {&issuer->name,       &issuer->url,
                            &issuer->keys_file,  &issuer->keys_url,
                            &issuer->ca,         &issuer->user_claim,
                            &issuer->prefix,     &issuer->audience_claim,
                            &issuer->proxy,      &issuer->certificate,
                            &issuer->private_key};
    const char **audiences =
        hti_arena_alloc(memory, issuer->audiences_count * sizeof(*audiences));

    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        *texts[i] =
            *texts[i] != NULL ? hti_arena_text(memory, *texts[i]) : NULL;
    }
    for (size_t i = 0; audiences != NULL && i < issuer->audiences_count; i++) {
        audiences[i] = hti_arena_text(memory, issuer->audiences[i]);
    }
    issuer->audiences = audiences;
}

ht_err gw_issuer_settings_copy(struct hti_arena *memory,
                               const ht_gateway_issuer *all,
                               size_t index,
                               ht_gateway_issuer *ret_copy,
                               char *why,
                               size_t why_len)
{
    ht_gateway_issuer copy = all[index];
    const char *wrong = check(all, index);
    ht_err err;

    if (wrong != NULL) {
        (void)snprintf(why, why_len, "%s", wrong);
        return HT_ECONFIG;
    }
    err = hti_settings_fill(gw_issuer_settings, &copy, sizeof(copy), why,
                            why_len);
    if (err != HT_OK) {
        return err;
    }
    copy.name = copy.name != NULL ? copy.name : copy.url;
    copy_texts(memory, &copy);
    if (hti_arena_starved(memory) || copy.audiences == NULL) {
        return HT_ENOMEM;
    }
    *ret_copy = copy;
    return HT_OK;
}

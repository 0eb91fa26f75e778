/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_jwt.c - plays a sequence of what an issuer and its users send: key sets,
 * discovery documents, tokens and cookies.  A user or a claim never leaves its
 * issuer's prefix, and a discovered URL always has TLS.
 *
 * Input: lines, whose first character says what the rest is.  In each line, a
 * tab stands for a line end.
 *
 *   K  a key set, which replaces the present one
 *   D  a discovery document
 *   C  a header Cookie with a token
 *   H  the JSON of the header of the next tokens
 *   P  the JSON of a token's payload
 *   T  a token */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "addons/gateway/http/cookie.h"
#include "addons/gateway/token/jwt.h"
#include "addons/gateway/token/key_source.h"
#include "tests/fuzz/fuzz.h"

#define BASE64URL      sodium_base64_VARIANT_URLSAFE_NO_PADDING
#define LINE_MAX_BYTES 4096

static const ht_gateway_issuer issuer = {.url = "https://i",
                                         .audiences =
                                             (const char *const[]){"a"},
                                         .audiences_count = 1,
                                         .audience_claim = "aud",
                                         .user_claim = "sub",
                                         .prefix = "p-"};

static void check_token(const ht_token *token)
{
    if (strncmp(token->user, "p-", 2) != 0 ||
        strchr(token->user, '/') != NULL ||
        strlen(token->user) > HT_TOKEN_USER_MAX ||
        token->claims_count > GW_JWT_CLAIMS_MAX) {
        abort();
    }
    for (size_t i = 0; i < token->claims_count; i++) {
        const char *claim = token->claims[i];

        if (strncmp(claim, "p-", 2) != 0 || strchr(claim, '=') == NULL ||
            strlen(claim) > GW_JWT_CLAIM_MAX) {
            abort();
        }
    }
}

static void try_token(const struct gw_jwks *keys, const char *text)
{
    uint8_t id[GW_JWK_ID_BYTES];
    ht_token token = {};
    const char *reason;
    struct gw_jwt jwt;
    bool flag;

    if (gw_jwt_parse(text, &jwt) == NULL) {
        if (keys != NULL &&
            gw_jwks_verify(keys, &jwt.jws, id, &flag) == GW_SIGNATURE_RIGHT &&
            (jwt.jws.signature.len == 0 || !gw_jwks_has(keys, id))) {
            abort();
        }
        if (gw_jwt_check(&jwt, &issuer, 1000, &flag) == NULL &&
            gw_jwt_to_token(&jwt, &issuer, &token, &reason) == HT_OK) {
            check_token(&token);
        }
    }
    ht_token_fini(&token);
    gw_jwt_fini(&jwt);
}

static void encode(char out[2 * LINE_MAX_BYTES], const char *json)
{
    (void)sodium_bin2base64(out, (size_t)2 * LINE_MAX_BYTES,
                            (const uint8_t *)json, strlen(json), BASE64URL);
}

static void play(struct gw_jwks **keys,
                 char header[2 * LINE_MAX_BYTES],
                 char what,
                 const char *text)
{
    struct gw_key_source source = {.settings = &issuer};
    char payload[2 * LINE_MAX_BYTES], *token = NULL;
    char why[GW_JWKS_WHY_BYTES];

    if (what == 'K') {
        struct gw_jwks *old = *keys;

        *keys = gw_jwks_parse((ht_bytes){text, strlen(text)}, old, why);
        gw_jwks_unref(old);
        if ((*keys == NULL || gw_jwks_count(*keys) == 0) && why[0] == '\0') {
            abort();
        }
    } else if (what == 'D') {
        if (gw_key_source_discover(&source, (ht_bytes){text, strlen(text)}) &&
            !source.keys_url.tls) {
            abort();
        }
    } else if (what == 'H') {
        encode(header, text);
    } else if (what == 'P') {
        encode(payload, text);
        if (asprintf(&token, "%s.%s.%086d", header, payload, 0) < 0) {
            abort();
        }
        token[strlen(token) - 1] = 'A'; /* The unused bits must be zero. */
    } else {
        token = what == 'C' ? gw_cookie_parse(text) : strdup(text);
    }
    if (token != NULL) {
        try_token(*keys, token);
    }
    free(token);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char line[LINE_MAX_BYTES], header[2 * LINE_MAX_BYTES] = "";
    struct gw_jwks *keys = NULL;
    size_t len = 0;

    for (size_t i = 0; i <= size; i++) {
        if (i == size || data[i] == '\n') {
            line[len] = '\0';
            if (len > 0) {
                play(&keys, header, line[0], line + 1);
            }
            len = 0;
        } else if (len < sizeof(line) - 1) {
            line[len++] = (char)(data[i] == '\t' ? '\n' : data[i]);
        }
    }
    gw_jwks_unref(keys);
    return 0;
}

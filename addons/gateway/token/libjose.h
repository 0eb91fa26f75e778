/* SPDX-License-Identifier: Apache-2.0 */
/* libjose.h - loads libjose at run time, and only if a gateway has an issuer.
 * If we linked against it, its constructor would initialize OpenSSL before
 * main() in every program with a gateway, which would make
 * CRYPTO_set_mem_functions() fail.
 *
 * Thread: any. */
#ifndef GW_TOKEN_LIBJOSE_H
#define GW_TOKEN_LIBJOSE_H

#include <jose/jose.h>
#include <jose/openssl.h>

#define GW_JOSE_FUNCTIONS(X)                                                   \
    X(b64_enc)                                                                 \
    X(cfg)                                                                     \
    X(cfg_decref)                                                              \
    X(cfg_set_err_func)                                                        \
    X(jwk_prm)                                                                 \
    X(jws_ver)                                                                 \
    X(openssl_jwk_from_EVP_PKEY)                                               \
    X(openssl_jwk_to_EVP_PKEY)

/* gw_jose holds pointers to libjose's functions.  They may be called once
 * gw_jose_load() has succeeded. */
#define GW_JOSE_MEMBER(name) typeof(jose_##name) *(name);
extern struct gw_jose {
    GW_JOSE_FUNCTIONS(GW_JOSE_MEMBER)
} gw_jose;

/* Loads libjose on the first call.  Returns NULL on success, or a static string
 * that explains why the library cannot be used. */
const char *gw_jose_load(void);

#endif /* GW_TOKEN_LIBJOSE_H */

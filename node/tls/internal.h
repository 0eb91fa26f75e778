/* SPDX-License-Identifier: Apache-2.0 */
/* internal.h - defines the structs behind the opaque types of tls.h, the module
 * that runs TLS between nodes.  The files of that module share them. */
#ifndef HTI_NODE_TLS_INTERNAL_H
#define HTI_NODE_TLS_INTERNAL_H

#include <openssl/ssl.h>

#include "node/tls/bio.h"
#include "node/tls/tls.h"

struct hti_tls {
    _Atomic unsigned refs;
    SSL_CTX *client_cookie, *server_cookie;
    SSL_CTX *client_cert, *server_cert; /* NULL without certificates */
    /* NULL without certificates for Erlang nodes */
    SSL_CTX *client_erlang, *server_erlang;
    uint64_t end; /* see hti_tls_end() */
};

/* The identity of a PSK: a version, then the key's id. */
#define IDENTITY_TAG     "HT1"
#define IDENTITY_TAG_LEN 3
#define IDENTITY_LEN     (IDENTITY_TAG_LEN + HTI_KEY_ID_BYTES)

struct hti_tls_conn {
    struct hti_tls *tls;
    struct hti_keyring *keys;
    SSL *ssl;
    struct hti_tls_pipe pipe;
    bool initiator, cert_optional;
    bool first_seen, unknown_cookie;
    unsigned encryption;
    enum hti_session_mode mode;
    const struct hti_keys *key;
    uint8_t identity[IDENTITY_LEN]; /* the one that we offer */
    uint8_t exporter[HTI_EXPORTER_BYTES];
    uint64_t rekey_bytes, rekey_at, written;
    uint64_t peer_end; /* see hti_tls_peer_end() */
    char host[256]; /* the host that a ractor peer's certificate must contain */
    char why[160];
};

/* tls.c: returns 1 if a URI of the certificate names the node, 0 if there are
 * such URIs but only for other names, and -1 if there is none. */
int hti_tls_uri_matches(X509 *cert, const char *name);
/* validity.c: returns the earliest end of the chain's certificates, or
 * UINT64_MAX if the chain is empty. */
uint64_t hti_tls_earliest_end(const STACK_OF(X509) * chain);

#endif /* HTI_NODE_TLS_INTERNAL_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* tls.h - runs TLS 1.3 between nodes on memory buffers.  The caller moves the
 * bytes to and from the socket.
 *
 * There are two ways to authenticate, on the same port:
 *   cookie        a pre-shared key that is derived from the cookie (the
 *                 cluster's shared secret), with (EC)DHE; neither side has a
 *                 certificate
 *   certificates  on both sides, from a CA that the operator names
 * For each connection, the caller passes a mask of HT_ENCRYPT_BIT() values that
 * says which ways are allowed.  If one way fails, the other is not tried.
 *
 * A Hardtack node's certificate must contain the URI "hardtack:name@host" among
 * its subject alternative names.  A DNS name does not count, because it cannot
 * contain an '@'. The certificates of Rust nodes that use the crate
 * ractor_cluster lack this URI, so they are checked as on the web, against the
 * host that was dialled.
 *
 * Any thread may use a struct hti_tls, which is reference-counted.  A reload of
 * the configuration creates a new struct, and existing connections keep the
 * previous struct.  Only a connection's loop may use its struct
 * hti_tls_conn. */
#ifndef HTI_NODE_TLS_TLS_H
#define HTI_NODE_TLS_TLS_H

#include <hardtack/node.h>

#include "base/access/unauthenticated.h"
#include "node/os/tls_files.h"
#include "node/tls/sink.h"
#include "session/session.h"

struct hti_tls;
struct hti_tls_conn;

/* The configured files: all are set, or all are NULL. */
struct hti_tls_files {
    const char *cert, *key, *ca;
    bool erlang; /* they are for Erlang nodes too */
};
/* HT_ETLS, HT_ENOENT, HT_EACCES or HT_ENOMEM, with the reason in
 * ht_start_error(). */
HT_MUSTUSE ht_err hti_tls_new(const struct hti_tls_files *files,
                              struct hti_tls **ret_tls);
struct hti_tls *hti_tls_ref(struct hti_tls *tls);
struct hti_tls *hti_tls_unref(struct hti_tls *tls);

struct hti_tls_params {
    struct hti_tls *tls;      /* keeps a reference */
    struct hti_keyring *keys; /* keeps a reference */
    bool initiator;
    /* use certificates, and also allow TLS 1.2, which is OTP's default */
    bool erlang;
    unsigned encryption; /* HT_ENCRYPT_BIT()s; an initiator has exactly one */
    bool cert_optional;  /* acceptor: a ractor peer may connect without one */
    /* For an initiator with certificates: the name for the SNI, and the host
     * that was dialled.  Either may be NULL.  A ractor peer's certificate must
     * contain the first or, if that is NULL, the second. */
    const char *server_name;
    const char *host;
    /* Bytes to encrypt with one key; 0: the default; for tests. */
    uint64_t rekey_bytes;
    /* Where ciphertext is written.  The caller empties it after each call
     * below. */
    struct hti_sink *sink;
};
/* Returns HT_EAUTH if there is no cookie to dial with, HT_ETLS if there is no
 * certificate, or HT_ENOMEM. */
HT_MUSTUSE ht_err hti_tls_conn_new(const struct hti_tls_params *params,
                                   struct hti_tls_conn **ret_conn,
                                   const char **ret_why);
void hti_tls_conn_free(struct hti_tls_conn *conn);

/* Supplies received ciphertext.  The bytes must stay valid until hti_tls_read()
 * or hti_tls_handshake() reports that it needs more. */
void hti_tls_feed(struct hti_tls_conn *conn, const void *data, size_t len);
/* Returns whether some of the supplied ciphertext is still unread. */
bool hti_tls_is_fed(const struct hti_tls_conn *conn);
/* Continues the handshake.  Returns 1 when it is done, 0 if it needs more
 * bytes, or a negative ht_err that hti_tls_why() explains. */
int hti_tls_handshake(struct hti_tls_conn *conn);
/* Acceptor: what the peer has proved so far.  If it uses a cookie, its first
 * bytes prove that it knows one. */
enum hti_rank hti_tls_rank(const struct hti_tls_conn *conn);
/* Returns the number of bytes read; 0: needs more ciphertext; negative: an
 * ht_err.  HT_ECLOSED: the peer closed the TLS connection. */
long hti_tls_read(struct hti_tls_conn *conn, void *into, size_t cap);
/* Encrypts at most one record (16 KiB), and returns the number of bytes taken.
 * The sink must have HTI_TLS_RECORD_ROOM bytes free. */
#define HTI_TLS_RECORD      (16 * 1024)
#define HTI_TLS_RECORD_ROOM (HTI_TLS_RECORD + 512)
long hti_tls_write(struct hti_tls_conn *conn, const void *data, size_t len);
/* Frees OpenSSL's buffers, about 34 KiB, unless a record is partly read.  Call
 * it after a handshake, and when other connections have been used since. */
void hti_tls_rest(struct hti_tls_conn *conn);
/* Replaces the output buffer.  Call it when the connection moves to another
 * loop. */
void hti_tls_set_sink(struct hti_tls_conn *conn, struct hti_sink *sink);
/* Writes close_notify to the sink. */
void hti_tls_bye(struct hti_tls_conn *conn);

/* ---- after the handshake ------------------------------------------------ */
enum hti_session_mode hti_tls_mode(const struct hti_tls_conn *conn);
const struct hti_keys *hti_tls_key(const struct hti_tls_conn *conn);
struct hti_keyring *hti_tls_keyring(const struct hti_tls_conn *conn);
const uint8_t *hti_tls_exporter(const struct hti_tls_conn *conn);
/* In HTI_MODE_TLS, returns whether the peer's certificate is valid for the node
 * called name.  hardtack says whether the peer is a Hardtack node. */
bool hti_tls_cert_matches(const struct hti_tls_conn *conn,
                          const char *name,
                          bool hardtack);
/* The text of the last error. */
const char *hti_tls_why(const struct hti_tls_conn *conn);

/* ---- validity.c: times are in seconds since 1970 ------------------------ */

/* Returns when the node's own chain expires.  tls must have a certificate. */
uint64_t hti_tls_end(const struct hti_tls *tls);
/* Checks the certificate that the node with this name has loaded.  old is what
 * it replaces, or NULL.  Returns NULL, or a static text that says why peers
 * will refuse the certificate.  *ret_is_refused says whether old should
 * therefore be kept. */
const char *hti_tls_fault(const struct hti_tls *tls,
                          const struct hti_tls *old,
                          const char *name,
                          uint64_t now,
                          bool *ret_is_refused);
/* Returns when the peer's chain expires, or UINT64_MAX if it has none. */
uint64_t hti_tls_peer_end(const struct hti_tls_conn *conn);
/* Verifies the peer's chain as a new handshake with tls would.  Returns
 * HT_ETLS if it is refused, and hti_tls_why() then has the reason. */
HT_MUSTUSE ht_err hti_tls_verify_again(struct hti_tls_conn *conn,
                                       const struct hti_tls *tls);
/* Returns whether the connection was made with another certificate of this node
 * than that of tls, which is valid by now. */
bool hti_tls_is_outdated(const struct hti_tls_conn *conn,
                         const struct hti_tls *tls,
                         uint64_t now);

#endif /* HTI_NODE_TLS_TLS_H */

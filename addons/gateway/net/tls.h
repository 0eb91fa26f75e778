/* SPDX-License-Identifier: Apache-2.0 */
/* tls.h - runs TLS for a web client's connection to the gateway, with OpenSSL
 * reading and writing the socket directly.
 *
 * An idle connection frees its TLS record buffers (SSL_MODE_RELEASE_BUFFERS),
 * and so takes 15 KiB of memory instead of 48 KiB. */
#ifndef GW_NET_TLS_H
#define GW_NET_TLS_H

#include <hardtack/gateway.h>
#include <openssl/ssl.h>
#include <sys/types.h>

#include "addons/gateway/net/conn.h"
#include "addons/gateway/net/tickets.h"

/* Makes a context from the PEM files of config.  config and tickets must
 * outlive it.  Returns HT_ENOMEM, or an error of hti_tls_use_key(). */
HT_MUSTUSE ht_err gw_tls_context(const ht_gateway_config *config,
                                 struct gw_tickets *tickets,
                                 SSL_CTX **ret_context,
                                 char *why,
                                 size_t why_len);
/* The server side of TLS on fd.  NULL without memory. */
SSL *gw_tls_new(SSL_CTX *context, int fd);

enum gw_tls_result {
    GW_TLS_OK,
    GW_TLS_AGAIN,
    GW_TLS_OVER,
};

/* Whether the handshake is in progress.  It continues with each read, whatever
 * the socket is ready for. */
bool gw_tls_is_shaking(const struct gw_conn *conn);
/* Whether the handshake has chosen HTTP/2. */
bool gw_tls_is_http2(const struct gw_conn *conn);
/* Returns the number of bytes; 0: none now; -1: the connection ended or failed.
 * Leaves no decrypted data in OpenSSL, because the socket would not report
 * it. */
ssize_t gw_tls_read(struct gw_conn *conn, uint8_t *buf, size_t len);
/* Writes everything or, if that is not possible now, nothing. */
enum gw_tls_result
gw_tls_write(struct gw_conn *conn, const uint8_t *data, size_t len);
void gw_tls_shutdown(struct gw_conn *conn);

#endif /* GW_NET_TLS_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* tls.c - sets up OpenSSL for the gateway, and reads and writes TLS
 * connections.  See tls.h. */
#include "addons/gateway/net/tls.h"

#include <openssl/err.h>
#include <stdint.h>
#include <string.h>

#include "addons/gateway/net/loop.h"
#include "node/os/tls_files.h"

/* The maximum number of bytes that OpenSSL may read from the socket without
 * producing any application data.  It allows for one incomplete record, plus a
 * few records that carry no data. */
#define BYTES_WITHOUT_DATA_MAX (24 * 1024)

/* The ALPN protocol lists, in order of preference.  By default the gateway
 * prefers HTTP/1.1, because its HTTP/2 support covers only gRPC.  Browsers and
 * curl offer both protocols and so get HTTP/1.1, whereas most gRPC clients
 * offer only h2. */
static const uint8_t http1_first[] = "\x08http/1.1\x02h2";
static const uint8_t http2_first[] = "\x02h2\x08http/1.1";

static int choose_alpn(SSL *,
                       const unsigned char **out,
                       unsigned char *out_len,
                       const unsigned char *in,
                       unsigned in_len,
                       void *arg)
{
    const ht_gateway_config *config = arg;
    const uint8_t *ours = config->prefer_http2 ? http2_first : http1_first;
    unsigned char *chosen;

    if (SSL_select_next_proto(&chosen, out_len, ours, sizeof(http1_first) - 1,
                              in, in_len) != OPENSSL_NPN_NEGOTIATED) {
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    }
    *out = chosen;
    return SSL_TLSEXT_ERR_OK;
}

ht_err gw_tls_context(const ht_gateway_config *config,
                      struct gw_tickets *tickets,
                      SSL_CTX **ret_context,
                      char *why,
                      size_t why_len)
{
    const struct hti_tls_file chain = {"certificate", config->certificate};
    const struct hti_tls_file key = {"private_key", config->private_key};
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    ht_err err;

    if (context == NULL || !gw_tickets_attach(tickets, context)) {
        SSL_CTX_free(context);
        ERR_clear_error();
        return HT_ENOMEM;
    }
    ERR_clear_error();
    (void)SSL_CTX_set_min_proto_version(context,
                                        hti_tls_version_min(TLS1_2_VERSION));
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION |
                                           SSL_OP_NO_COMPRESSION |
                                           SSL_OP_CIPHER_SERVER_PREFERENCE |
                                           SSL_OP_IGNORE_UNEXPECTED_EOF);
    (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS |
                                        SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_alpn_select_cb(context, choose_alpn, (void *)(uintptr_t)config);
    err = hti_tls_use_key(context, &chain, &key, why, why_len);
    if (err != HT_OK) {
        SSL_CTX_free(context);
        return err;
    }
    *ret_context = context;
    return HT_OK;
}

/* ---- connections -------------------------------------------------------- */

static void set_without_data(BIO *bio, uintptr_t bytes)
{
    BIO_set_callback_arg(bio, (char *)bytes);
}

/* Counts the bytes that OpenSSL reads without producing application data, and
 * fails the read once they exceed BYTES_WITHOUT_DATA_MAX.  This is a BIO
 * callback.
 *
 * SSL_read() keeps going until it has data to return.  By sending only records
 * without data, such as KeyUpdates, a client could otherwise keep it busy
 * forever, stalling the scheduler and all its actors. */
static long count_without_data(BIO *bio,
                               int operation,
                               const char *,
                               size_t,
                               int,
                               long,
                               int ret,
                               size_t *done)
{
    uintptr_t bytes = (uintptr_t)BIO_get_callback_arg(bio);

    if (operation == BIO_CB_READ && bytes > BYTES_WITHOUT_DATA_MAX) {
        BIO_clear_retry_flags(bio);
        return -1;
    }
    if (operation == (BIO_CB_READ | BIO_CB_RETURN) && ret > 0) {
        set_without_data(bio, bytes + *done);
    }
    return ret;
}

SSL *gw_tls_new(SSL_CTX *context, int fd)
{
    SSL *tls = SSL_new(context);

    if (tls == NULL || SSL_set_fd(tls, fd) != 1) {
        ERR_clear_error();
        SSL_free(tls);
        return NULL;
    }
    BIO_set_callback_ex(SSL_get_rbio(tls), count_without_data);
    SSL_set_accept_state(tls);
    return tls;
}

bool gw_tls_in_handshake(const struct gw_conn *c)
{
    return c->tls != NULL && !SSL_is_init_finished(c->tls);
}

bool gw_tls_is_http2(const struct gw_conn *c)
{
    const unsigned char *name = NULL;
    unsigned len = 0;

    if (c->tls != NULL) {
        SSL_get0_alpn_selected(c->tls, &name, &len);
    }
    return len == 2 && memcmp(name, "h2", 2) == 0;
}

static enum gw_tls_result result(struct gw_conn *c, int rc)
{
    switch (SSL_get_error(c->tls, rc)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
        return GW_TLS_AGAIN;
    case SSL_ERROR_ZERO_RETURN:
        return GW_TLS_OVER;
    default:
        if (!SSL_is_init_finished(c->tls)) {
            gw_count(c->loop, GW_TLS_FAILED, 1);
        }
        ERR_clear_error();
        return GW_TLS_OVER;
    }
}

ssize_t gw_tls_read(struct gw_conn *c, uint8_t *buf, size_t len)
{
    size_t total = 0;

    ERR_clear_error();
    do {
        int pending = SSL_pending(c->tls);
        size_t want = total == 0 || (size_t)pending > len - total
                          ? len - total
                          : (size_t)pending;
        size_t got = 0;
        int rc = SSL_read_ex(c->tls, buf + total, want, &got);

        if (rc != 1) {
            enum gw_tls_result r = result(c, rc);

            if (r == GW_TLS_AGAIN && SSL_want_write(c->tls)) {
                c->blocked = true;
            }
            return total > 0 ? (ssize_t)total : r == GW_TLS_AGAIN ? 0 : -1;
        }
        total += got;
        set_without_data(SSL_get_rbio(c->tls), 0);
        /* Drain everything that OpenSSL has already decrypted, because epoll
         * will not report it. */
    } while (SSL_pending(c->tls) > 0 && total < len);
    return (ssize_t)total;
}

enum gw_tls_result
gw_tls_write(struct gw_conn *c, const uint8_t *data, size_t len)
{
    size_t written;
    int rc;

    ERR_clear_error();
    rc = SSL_write_ex(c->tls, data, len, &written);
    return rc == 1 ? GW_TLS_OK : result(c, rc);
}

void gw_tls_shutdown(struct gw_conn *c)
{
    ERR_clear_error();
    if (SSL_is_init_finished(c->tls) && SSL_shutdown(c->tls) < 0) {
        ERR_clear_error();
    }
}

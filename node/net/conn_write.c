/* SPDX-License-Identifier: Apache-2.0 */
/* conn_write.c - sends data on a connection to another node.  It takes the
 * pending bytes from the connection's link, the layer that speaks the protocol
 * between nodes.  It then encrypts them if necessary, and writes them to the
 * socket. */
#include "node/net/conn_internal.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "base/os/clock.h"
#include "node/os/socket.h"

/* The limit for waiting ciphertext: what one flush makes, and some answers of
 * TLS itself.  A peer that causes such answers and does not read them is
 * disconnected. */
#define LEFT_BYTES_MAX (1024 * 1024)

/* The most chunks of memory that are written at once. */
#define IOVECS_MAX 64

static ssize_t
send_bytes(const struct hti_conn *conn, struct iovec *iov, unsigned count)
{
    return conn->shared != NULL
               ? hti_shared_socket_write(conn->shared, iov, count)
               : hti_send(conn->fd, iov, count);
}

/* ---- plain -------------------------------------------------------------- */

static size_t total_of(const struct iovec *iov, unsigned count)
{
    size_t total = 0;

    while (count > 0) {
        total += iov[--count].iov_len;
    }
    return total;
}

/* Returns the number of chunks, as hti_link_conn_peek(); -1: see errno. */
static int peek(struct hti_conn *conn, struct iovec iov[IOVECS_MAX])
{
    int count;

    /* The link asks for the time at each call that leaves, and one reading
     * serves them all. */
    hti_clock_stop_recent(true);
    count = hti_link_conn_peek(conn->link_conn, iov, IOVECS_MAX);
    hti_clock_stop_recent(false);
    if (count < 0) {
        errno = ENOMEM;
        return -1;
    }
    return count;
}

static enum hti_flushed flush_plain(struct hti_conn *conn)
{
    size_t written = 0;

    while (written < hti_conn_share(conn, HTI_CONN_WRITE_MAX)) {
        struct iovec iov[IOVECS_MAX];
        int count = peek(conn, iov);
        size_t len;
        ssize_t n;

        if (count <= 0) {
            return count == 0 ? HTI_FLUSH_DONE : HTI_FLUSH_FAILED;
        }
        len = total_of(iov, (unsigned)count);
        n = send_bytes(conn, iov, (unsigned)count);
        if (n < 0) {
            return errno == EAGAIN ? HTI_FLUSH_BLOCKED : HTI_FLUSH_FAILED;
        }
        hti_link_conn_written(conn->link_conn, (size_t)n);
        if ((size_t)n < len) {
            return HTI_FLUSH_BLOCKED;
        }
        written += len;
    }
    return HTI_FLUSH_MORE;
}

/* ---- TLS ---------------------------------------------------------------- */

bool hti_conn_has_left(const struct hti_conn *conn)
{
    return hti_stream_unwritten(&conn->left) > 0;
}

static enum hti_flushed send_left(struct hti_conn *conn)
{
    struct hti_stream *left = &conn->left;
    struct iovec iov[IOVECS_MAX];
    unsigned count = hti_stream_peek(left, iov, IOVECS_MAX);
    ssize_t n = count > 0 ? send_bytes(conn, iov, count) : 0;

    if (n < 0) {
        return errno == EAGAIN ? HTI_FLUSH_BLOCKED : HTI_FLUSH_FAILED;
    }
    hti_stream_written(left, (size_t)n);
    hti_stream_forget(left, left->at);
    return hti_conn_has_left(conn) ? HTI_FLUSH_BLOCKED : HTI_FLUSH_DONE;
}

enum hti_flushed hti_conn_send_cipher(struct hti_conn *conn)
{
    struct hti_sink *sink = &conn->loop->cipher;
    struct iovec iov = {sink->buf, sink->len};
    enum hti_flushed flushed = send_left(conn);
    ssize_t n = 0;

    sink->len = 0;
    if (flushed == HTI_FLUSH_FAILED || iov.iov_len == 0) {
        return flushed;
    }
    if (flushed == HTI_FLUSH_DONE) {
        n = send_bytes(conn, &iov, 1);
        if (n < 0 && errno != EAGAIN) {
            return HTI_FLUSH_FAILED;
        }
        n = n < 0 ? 0 : n;
        if ((size_t)n == iov.iov_len) {
            return HTI_FLUSH_DONE;
        }
    }
    if (hti_stream_unwritten(&conn->left) + iov.iov_len > LEFT_BYTES_MAX ||
        hti_stream_append(&conn->left, sink->buf + n,
                          iov.iov_len - (size_t)n) != HT_OK) {
        errno = ENOBUFS;
        return HTI_FLUSH_FAILED;
    }
    return HTI_FLUSH_BLOCKED;
}

/* Skips bytes that were used.  Returns the number of chunks that are done. */
static unsigned skip(struct iovec *iov, unsigned count, size_t len)
{
    unsigned at = 0;

    while (at < count && len >= iov[at].iov_len) {
        len -= iov[at].iov_len;
        at++;
    }
    if (at < count) {
        iov[at].iov_base = (uint8_t *)iov[at].iov_base + len;
        iov[at].iov_len -= len;
    }
    return at;
}

/* Returns the bytes of the next record: from where they are, or joined in
 * buf. */
static const void *next_record(const struct iovec *iov,
                               unsigned count,
                               uint8_t buf[HTI_TLS_RECORD],
                               size_t *ret_len)
{
    size_t len = 0;

    if (count == 1 || iov->iov_len >= HTI_TLS_RECORD) {
        *ret_len =
            iov->iov_len < HTI_TLS_RECORD ? iov->iov_len : HTI_TLS_RECORD;
        return iov->iov_base;
    }
    for (unsigned i = 0; i < count && len < HTI_TLS_RECORD; i++) {
        size_t left = HTI_TLS_RECORD - len;
        size_t n = iov[i].iov_len < left ? iov[i].iov_len : left;

        memcpy(buf + len, iov[i].iov_base, n);
        len += n;
    }
    *ret_len = len;
    return buf;
}

/* Encrypts until the sink is full.  Returns the number of bytes; -1: TLS
 * failed. */
static ssize_t
encrypt_output(struct hti_conn *conn, struct iovec *iov, unsigned count)
{
    const struct hti_sink *sink = &conn->loop->cipher;
    ssize_t total = 0;

    while (count > 0 && sink->cap - sink->len >= HTI_TLS_RECORD_ROOM) {
        uint8_t buf[HTI_TLS_RECORD];
        size_t len;
        const void *data = next_record(iov, count, buf, &len);
        unsigned done;

        if (hti_tls_write(conn->tls, data, len) != (long)len) {
            return -1;
        }
        total += (ssize_t)len;
        done = skip(iov, count, len);
        iov += done;
        count -= done;
    }
    return total;
}

static enum hti_flushed flush_tls(struct hti_conn *conn)
{
    size_t written = 0;
    enum hti_flushed flushed;

    flushed = send_left(conn);
    if (flushed != HTI_FLUSH_DONE) {
        return flushed;
    }
    assert(conn->loop->cipher.len == 0);
    hti_conn_keep_buffers(conn);
    while (written < hti_conn_share(conn, HTI_CONN_WRITE_MAX)) {
        struct iovec iov[IOVECS_MAX];
        int count = peek(conn, iov);
        ssize_t n;

        if (count <= 0) {
            return count == 0 ? HTI_FLUSH_DONE : HTI_FLUSH_FAILED;
        }
        n = encrypt_output(conn, iov, (unsigned)count);
        if (n < 0) {
            conn->loop->cipher.len = 0;
            errno = EPROTO;
            return HTI_FLUSH_FAILED;
        }
        hti_link_conn_written(conn->link_conn, (size_t)n);
        flushed = hti_conn_send_cipher(conn);
        if (flushed != HTI_FLUSH_DONE) {
            return flushed;
        }
        written += (size_t)n;
    }
    return HTI_FLUSH_MORE;
}

/* ---- both --------------------------------------------------------------- */

enum hti_flushed hti_conn_flush(struct hti_conn *conn)
{
    unsigned slices = hti_link_conn_sends_directory(conn->link_conn)
                          ? hti_conn_take_slices(conn)
                          : 0;

    for (;;) {
        enum hti_flushed flushed =
            conn->tls != NULL ? flush_tls(conn) : flush_plain(conn);

        if (flushed != HTI_FLUSH_DONE || !conn->awake) {
            return flushed;
        }
        if (hti_link_conn_sends_directory(conn->link_conn) && slices-- == 0) {
            return HTI_FLUSH_MORE;
        }
        if (hti_link_conn_sleep(conn->link_conn)) {
            /* What the peer's acknowledgement holds up still counts. */
            if (!hti_link_conn_is_held(conn->link_conn)) {
                conn->awake = false;
                atomic_fetch_sub(&conn->server->unsent, 1);
            }
            return HTI_FLUSH_DONE;
        }
    }
}

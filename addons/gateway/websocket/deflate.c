/* SPDX-License-Identifier: Apache-2.0 */
/* deflate.c - implements WebSocket compression, using zlib.  See deflate.h. */
#include "addons/gateway/websocket/deflate.h"

#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "addons/gateway/codec/frame.h"
#include "addons/gateway/net/loop.h"

#define DEFLATE_MIN   64   /* shorter messages are not worth compressing */
#define INFLATE_BLOCK 4096 /* minimum output space for each inflate() call */

/* Every compressed message ends with these four bytes.  The sender strips them,
 * and the receiver appends them again. */
static const uint8_t tail[4] = {0x00, 0x00, 0xff, 0xff};

struct gw_deflate {
    z_stream out, in;
};

/* ---- zlib streams -------------------------------------------------------- */

void gw_deflate_free(struct gw_deflate *d)
{
    if (d != NULL) {
        (void)deflateEnd(&d->out);
        (void)inflateEnd(&d->in);
        free(d);
    }
}

/* Returns the loop's pair of zlib streams, reset for a new message.  They are
 * created on first use.  Returns NULL if out of memory. */
static struct gw_deflate *streams(struct gw_loop *loop)
{
    struct gw_deflate *d = loop->deflate;

    if (d != NULL) {
        (void)deflateReset(&d->out);
        (void)inflateReset(&d->in);
        return d;
    }
    d = calloc(1, sizeof(*d));
    if (d != NULL && (deflateInit2(&d->out, Z_DEFAULT_COMPRESSION, Z_DEFLATED,
                                   -15, 8, Z_DEFAULT_STRATEGY) != Z_OK ||
                      inflateInit2(&d->in, -15) != Z_OK)) {
        gw_deflate_free(d);
        d = NULL;
    }
    loop->deflate = d;
    return d;
}

/* ---- compression --------------------------------------------------------- */

/* Returns a new frame that holds the compressed payload of `frame`.  Returns
 * NULL if compression does not make it smaller, or if out of memory. */
static struct gw_frame *compress_frame(struct gw_loop *loop,
                                       const struct gw_frame *frame)
{
    struct gw_deflate *d = streams(loop);
    size_t len = frame->payload_len, n;
    struct gw_frame *deflated = NULL;
    uint8_t *out = d != NULL ? malloc(len) : NULL;
    z_stream *z;

    if (out == NULL) {
        return NULL;
    }
    z = &d->out;
    z->next_in = (uint8_t *)(uintptr_t)(frame->bytes + frame->payload);
    z->avail_in = (uInt)len;
    z->next_out = out;
    z->avail_out = (uInt)len;
    if (deflate(z, Z_SYNC_FLUSH) == Z_OK && z->avail_in == 0 &&
        z->avail_out > 0) {
        n = len - z->avail_out - sizeof(tail);
        deflated =
            gw_frame_ws(frame->encoding == GW_JSON ? GW_OP_TEXT : GW_OP_BINARY,
                        true, out, n);
    }
    free(out);
    return deflated;
}

struct gw_frame *gw_deflated(struct gw_loop *loop, struct gw_frame *frame)
{
    if (!frame->tried && frame->payload_len >= DEFLATE_MIN) {
        frame->deflated = compress_frame(loop, frame);
    }
    frame->tried = true;
    return frame->deflated != NULL ? frame->deflated : frame;
}

/* ---- decompression ------------------------------------------------------- */

/* Decompresses `data` and appends the result to `out`.  Fails with HT_ETOOBIG
 * once `out` exceeds `max` bytes. */
static ht_err inflate_chunk(z_stream *z,
                            struct hti_bytes *out,
                            size_t max,
                            const uint8_t *data,
                            size_t len)
{
    z->next_in = (uint8_t *)(uintptr_t)data;
    z->avail_in = (uInt)len;
    for (;;) {
        uint8_t *grown =
            hti_grow(out->data, &out->cap, out->len + INFLATE_BLOCK, 1);
        int rc;

        if (grown == NULL) {
            return HT_ENOMEM;
        }
        out->data = grown;
        z->next_out = out->data + out->len;
        z->avail_out = (uInt)(out->cap - out->len);
        rc = inflate(z, Z_SYNC_FLUSH);
        out->len = out->cap - z->avail_out;
        if (out->len > max) {
            return HT_ETOOBIG;
        }
        if (rc == Z_STREAM_END) {
            /* We have reached a final block, but more data may follow as a new
             * stream (RFC 7692, 7.2.3.5).  At the very least, the `tail` that
             * gw_inflate() appends is still to come. */
            (void)inflateReset(z);
        } else if (rc != Z_OK && rc != Z_BUF_ERROR) {
            return rc == Z_MEM_ERROR ? HT_ENOMEM : HT_EINVAL;
        }
        if (rc == Z_BUF_ERROR || (z->avail_in == 0 && z->avail_out > 0)) {
            return HT_OK;
        }
    }
}

ht_err gw_inflate(struct gw_loop *loop,
                  const uint8_t *data,
                  size_t len,
                  size_t max,
                  uint8_t **ret_data,
                  size_t *ret_len)
{
    struct gw_deflate *d = streams(loop);
    struct hti_bytes out = {};
    ht_err err;

    if (d == NULL) {
        return HT_ENOMEM;
    }
    err = inflate_chunk(&d->in, &out, max, data, len);
    if (err == HT_OK) {
        err = inflate_chunk(&d->in, &out, max, tail, sizeof(tail));
    }
    if (err != HT_OK) {
        hti_bytes_fini(&out);
        return err;
    }
    *ret_data = out.data;
    *ret_len = out.len;
    return HT_OK;
}

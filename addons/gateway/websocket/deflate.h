/* SPDX-License-Identifier: Apache-2.0 */
/* deflate.h - compresses the gateway's WebSocket messages with the
 * permessage-deflate extension (RFC 7692).
 *
 * Every message is compressed independently of earlier ones ("no context
 * takeover" in the RFC), so connections need no compression state of their own.
 * All connections on one scheduler thread therefore share one pair of zlib
 * streams, and a message that is sent to many of them is compressed only once.
 *
 * Thread: each struct gw_loop holds the gateway's state for one scheduler
 * thread.  Call a function only on the thread whose gw_loop you pass to it. */
#ifndef GW_WEBSOCKET_DEFLATE_H
#define GW_WEBSOCKET_DEFLATE_H

#include <hardtack/base.h>

struct gw_deflate;
struct gw_frame;
struct gw_loop;

/* Returns the compressed version of `frame`, or `frame` itself if compression
 * does not make it smaller.  The compressed version is cached in `frame`, which
 * keeps ownership of it. */
struct gw_frame *gw_deflated(struct gw_loop *loop, struct gw_frame *frame);
/* Decompresses a message into *ret_data, which the caller must free().  Fails
 * with HT_ETOOBIG if the result would exceed `max` bytes, with HT_EINVAL if the
 * input is not valid compressed data, or with HT_ENOMEM. */
HT_MUSTUSE ht_err gw_inflate(struct gw_loop *loop,
                             const uint8_t *data,
                             size_t len,
                             size_t max,
                             uint8_t **ret_data,
                             size_t *ret_len);
void gw_deflate_free(struct gw_deflate *deflate); /* does nothing for NULL */

#endif /* GW_WEBSOCKET_DEFLATE_H */

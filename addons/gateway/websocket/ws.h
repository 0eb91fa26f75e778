/* SPDX-License-Identifier: Apache-2.0 */
/* ws.h - the gateway's server side of WebSocket (RFC 6455), for a connection
 * that has already been upgraded from HTTP.
 *
 * This module checks that the frames from a client follow the protocol.  It
 * checks their masks, reserved bits, opcodes and sizes, the order of fragments,
 * the UTF-8 of text, and the close codes.
 *
 * Thread: the scheduler thread that serves the connection. */
#ifndef GW_WEBSOCKET_WS_H
#define GW_WEBSOCKET_WS_H

#include "addons/gateway/codec/frame.h"
#include "addons/gateway/net/conn.h"
#include "base/data/bytes.h"

#define GW_WS_MASK_BYTES      4
#define GW_HTTP_WS_HEAD_BYTES (10 + GW_WS_MASK_BYTES)

/* The state of a WebSocket connection. */
struct gw_ws {
    /* The frame that is being received.  `head` holds its header, `size` is the
     * length of its payload, and `at` counts the payload bytes processed so
     * far. */
    uint8_t head[GW_HTTP_WS_HEAD_BYTES];
    uint8_t head_len;
    bool inside; /* the header is complete, and we are reading the payload */
    uint64_t size, at;

    struct hti_bytes message; /* the fragments received so far */
    uint8_t opcode;           /* the current message's opcode, or 0 if none */
    bool compressed;          /* the current message is compressed */
    bool deflate;             /* permessage-deflate was negotiated */
    bool close_sent;
    bool close_received;
    bool broken;           /* received a malformed frame; ignore all input */
    struct gw_frame *last; /* close frame to send after all other output */
    /* The payload of the control frame that is being received. */
    uint8_t control[GW_CONTROL_BYTES_MAX];
};

/* Creates the state for a WebSocket.  Returns NULL if out of memory. */
struct gw_ws *gw_ws_new(bool deflate);
void gw_ws_free(struct gw_ws *ws); /* does nothing for NULL */

/* The protocol callbacks for a WebSocket connection. */
extern const struct gw_protocol gw_ws_protocol;

/* gw_ws_accept() computes the Sec-WebSocket-Accept value for a client's
 * Sec-WebSocket-Key.  It returns false if `key` is invalid. */
#define GW_WS_ACCEPT_BYTES 29
bool gw_ws_accept(const char *key, char ret_accept[GW_WS_ACCEPT_BYTES]);

#endif /* GW_WEBSOCKET_WS_H */

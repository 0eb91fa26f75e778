/* SPDX-License-Identifier: Apache-2.0 */
/* protocol.h - what a connection (conn.h) and its client need from the protocol
 * that the connection speaks.  HTTP/1, server-sent events, WebSocket and HTTP/2
 * each fill in one table.  A connection begins with gateway->first_protocol,
 * and a protocol hands it on by setting conn->protocol.
 *
 * The functions feed, late and drain must be there.  The others are NULL
 * if the protocol has nothing to do.
 *
 * Thread: the scheduler thread that serves the connection. */
#ifndef GW_NET_PROTOCOL_H
#define GW_NET_PROTOCOL_H

#include "addons/gateway/client/client.h"

struct gw_protocol {
    /* ---- in the client's turn ---- */

    /* Handles received bytes, which it may overwrite, and returns how many it
     * has used.  The rest is offered again. */
    size_t (*feed)(struct gw_conn *conn, uint8_t *data, size_t len);
    /* The socket is readable while the connection takes no input. */
    void (*on_unread)(struct gw_conn *conn);
    /* A timer has fired whose argument is &client->conn. */
    void (*on_timer)(struct gw_conn *conn);
    /* The client's turn ends. */
    void (*settle)(struct gw_conn *conn);

    /* ---- in any turn of the loop ---- */

    /* Moves output to conn->out, as much as is worth a write. */
    void (*take)(struct gw_conn *conn);
    /* conn->deadline_ms has passed, and the connection is not closing. */
    void (*late)(struct gw_conn *conn, uint64_t now_ms);
    /* The gateway drains, and conn->away_ms has passed.  It is called at every
     * tick until it moves that time or the connection ends. */
    void (*drain)(struct gw_conn *conn, uint64_t now_ms);
    /* Checks again the tokens that the protocol keeps. */
    void (*review)(struct gw_conn *conn);
    /* The connection enters another phase: drops incomplete input. */
    void (*forget)(struct gw_conn *conn);

    /* ---- the end ---- */

    /* Queues the protocol's last words, unless the connection is lost, and
     * ends the calls that the protocol keeps.  It may be called again. */
    void (*close)(struct gw_conn *conn, enum gw_close code, const char *why);
    /* Prepares last words, which close_now queues when all other output has
     * been written. */
    void (*close_later)(struct gw_conn *conn,
                        enum gw_close code,
                        const char *why);
    void (*close_now)(struct gw_conn *conn);
    /* Only a protocol with a closing handshake has this function.  It is called
     * when the last words have been written.  If it returns true, the protocol
     * decides when the connection is lost; otherwise the socket is shut. */
    bool (*await_close)(struct gw_conn *conn);
    /* Frees the protocol's part of the connection.  Any thread. */
    void (*free)(struct gw_conn *conn);
};

#endif /* GW_NET_PROTOCOL_H */

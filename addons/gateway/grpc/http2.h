/* SPDX-License-Identifier: Apache-2.0 */
/* http2.h - speaks HTTP/2 on a connection of the gateway, by the library
 * nghttp2.  Each stream of the connection is one gRPC call (rpc.h).
 *
 * This module does no I/O.  The connection feeds it what was received, and
 * takes its output when the socket has room (net/protocol.h).
 *
 * Output is often taken in a turn of the loop's manager, where the client's
 * calls and timers cannot be used.  So the callbacks of nghttp2 only take notes
 * while they write, and the protocol's settle() acts on those in the client's
 * next turn. Only that function frees a call, which keeps pointers to calls
 * valid throughout every callback.
 *
 * Thread: the scheduler thread that serves the connection.  A struct gw_h2
 * lives as long as its connection. */
#ifndef GW_GRPC_HTTP2_H
#define GW_GRPC_HTTP2_H

#include "addons/gateway/grpc/floods.h"
#include "addons/gateway/net/conn.h"

struct gw_rpc;       /* rpc.h */
struct gw_rpc_login; /* rpc.h */
struct nghttp2_session;

struct gw_h2 {
    struct gw_conn *conn;
    struct nghttp2_session *session;
    TAILQ_HEAD(gw_rpcs, gw_rpc) open; /* the calls whose streams are open */
    struct gw_rpcs closed;            /* those that wait to be freed */
    size_t unsent; /* the bytes of answers that the calls hold */
    /* The token of the latest call, which the next call probably has too. */
    struct gw_rpc_login *login;

    /* The block of headers that is arriving.  Its fields are in conn->http. */
    size_t head_bytes;
    unsigned continuations;
    uint64_t head_ms; /* when it began; 0: none is arriving */
    uint64_t data_ms; /* when a part of a request last arrived */

    struct gw_floods floods;
    const char *flood; /* the limit that the client has exceeded, or NULL */

    ht_timer_id timer; /* 0: not set */
    uint64_t timer_ms;

    enum {
        GW_H2_SERVING,
        GW_H2_WARNED,  /* the first GOAWAY was sent, which refuses no call */
        GW_H2_LEAVING, /* the last GOAWAY was sent */
    } stage;
    bool attention; /* settle() must look at all open calls */
    bool crowded;   /* a call waits until another one ends */
    bool busy;      /* nghttp2 is at work, and must not be entered again */
    bool broken;    /* session must not be used any more */
};

/* ---- in the client's turn ------------------------------------------------ */

/* Changes a new connection to HTTP/2.  Without memory, the connection is lost.
 */
void gw_h2_start(struct gw_conn *conn);
/* Makes settle() look at all calls at this time, or earlier. */
void gw_h2_wake(struct gw_h2 *h2, uint64_t at_ms);

/* ---- in any turn of the loop --------------------------------------------- */

/* Makes the connection take the output that nghttp2 has. */
void gw_h2_send(struct gw_h2 *h2);
/* Makes settle() look at all calls soon. */
void gw_h2_attend(struct gw_h2 *h2);
/* Takes the next step of a drain.  The connection closes after its last call.
 */
void gw_h2_drain(struct gw_h2 *h2);

#endif /* GW_GRPC_HTTP2_H */

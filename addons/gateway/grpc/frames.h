/* SPDX-License-Identifier: Apache-2.0 */
/* frames.h - the callbacks by which nghttp2 reports the frames of a connection.
 * They enforce the limits on frames and headers, and pass requests on to their
 * calls.
 *
 * Thread: the scheduler thread that serves the connection. */
#ifndef GW_GRPC_FRAMES_H
#define GW_GRPC_FRAMES_H

#include "addons/gateway/grpc/http2.h"

/* The payload of the ping that follows the first GOAWAY of a drain. */
#define GW_H2_DRAIN_PING "draining"

/* Creates h2->session, and queues the gateway's settings.  Returns false
 * without memory. */
bool gw_h2_open_session(struct gw_h2 *h2);

#endif /* GW_GRPC_FRAMES_H */

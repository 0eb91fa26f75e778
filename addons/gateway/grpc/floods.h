/* SPDX-License-Identifier: Apache-2.0 */
/* floods.h - limits the HTTP/2 frames that cost the gateway work but bring no
 * call forward, such as resets and pings.
 *
 * Each kind of frame has a token bucket.  Useful traffic puts tokens back,
 * because honest clients send such frames in proportion to it: they ping to
 * measure the bandwidth while data flows, and they cancel calls.
 *
 * This module does no I/O and reads no clock.  Only one thread may use a struct
 * gw_floods. */
#ifndef GW_GRPC_FLOODS_H
#define GW_GRPC_FLOODS_H

#include "addons/gateway/net/limits.h"

enum gw_flood {
    /* RST_STREAM from the client, and those that its errors provoke. */
    GW_FLOOD_RESETS,
    GW_FLOOD_PINGS,
    GW_FLOOD_SETTINGS,
    /* All other frames without data, such as WINDOW_UPDATE and PRIORITY. */
    GW_FLOOD_FRAMES,
    GW_FLOODS,
};

struct gw_floods {
    struct gw_bucket buckets[GW_FLOODS];
};

void gw_floods_init(struct gw_floods *floods, uint64_t now_ms);
/* Counts a frame.  Returns NULL, or at the limit the text for GOAWAY. */
const char *
gw_floods_count(struct gw_floods *floods, enum gw_flood kind, uint64_t now_ms);
/* Allows n further frames, but no more at once than the bucket holds. */
void gw_floods_allow(struct gw_floods *floods, enum gw_flood kind, unsigned n);

#endif /* GW_GRPC_FLOODS_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* window.h - flow control for streams.  A stream's *window* is how far the
 * writer may get ahead of the reader.  This module sizes the window, and
 * decides when to grant the writer more *demand* (permission to send).
 *
 * A window set by the program is fixed.  The default window adapts, much like
 * TCP's receive window.  A *lap* is the time taken to read one full window plus
 * one more message.  That extra message requires new demand, so a lap takes at
 * least one round trip to the writer.  If a lap takes little longer than that
 * and the reader had to wait, the window is the bottleneck, and we double it.
 * If a lap takes far longer, the window shrinks again.
 *
 * If the round-trip time goes up, the reader spends most of each lap in a
 * single long wait, whereas a slow writer causes many short ones.  After a few
 * such laps, we adopt that wait as the new round-trip time.
 *
 * Demand cannot be revoked, and each unit of it lets the writer send up to 4
 * KiB.  Before a window grows, it therefore reserves that much per unit from
 * its caller's quota (quota.h).
 *
 * Call these functions from the thread that is running the stream's proxy. */
#ifndef HTI_ACTOR_ASK_WINDOW_H
#define HTI_ACTOR_ASK_WINDOW_H

#include "actor/ask/quota.h"

#define HTI_WINDOW_DEFAULT 64
/* The default window for web clients.  It is smaller because every call from
 * every client could be a stream. */
#define HTI_WINDOW_OF_CLIENT 16
/* A window stops growing once it holds this many bytes, judging by the size of
 * recent messages.  A full window must leave room to spare in the writer's
 * outbox. */
#define HTI_WINDOW_BYTES (UINT64_C(5) << 20)
/* The maximum size to which a window can grow, in units of demand.  A window
 * that grew while the messages were small may suddenly be filled with large
 * ones.  Each unit covers at most HTI_DEMAND_BYTES of a message, so even then
 * the window amounts to no more than 32 MiB. */
#define HTI_WINDOW_GROWN_MAX 8192

/* The flow-control state of one stream.  Sizes are in units of demand; see
 * hti_demand_of(). */
struct hti_stream_window {
    ht_node *node;
    struct hti_quota *quota;
    uint32_t first, size;
    uint32_t owed; /* demand not yet granted to the writer */
    bool adapts;
    bool shrinks;    /* the window is shrinking during this lap */
    bool has_waited; /* the reader had to wait during this lap */
    uint64_t rtt_ns; /* round trip: shortest lap, or first message's delay */
    uint64_t lap_ns; /* when the current lap started */
    uint32_t lap_size, lap_read;
    bool lap_is_over;
    uint64_t lap_bytes;
    bool times_waits; /* measure the reader's waits; the last lap was slow */
    uint64_t idle_ns; /* when the reader last read or asked for a message */
    uint64_t wait_ns; /* the reader's longest wait in this lap */
    unsigned stalls;  /* consecutive laps dominated by a single wait */
};

/* Records that the call that opens the stream is being sent or retried. */
void hti_stream_window_open(struct hti_stream_window *window);
/* Records that the stream's first message has arrived. */
void hti_stream_window_flows(struct hti_stream_window *window);
/* Records that a message arrived while the reader was waiting for it. */
void hti_stream_window_waited(struct hti_stream_window *window);
/* Records that the reader has consumed a message of `len` bytes. */
void hti_stream_window_read(struct hti_stream_window *window, size_t len);
/* Returns how much demand to grant the writer now, which may be 0. */
uint32_t hti_stream_window_grant(struct hti_stream_window *window);
void hti_stream_window_fini(struct hti_stream_window *window);

#endif /* HTI_ACTOR_ASK_WINDOW_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* window.h - sizes the window of a stream, which is how far the writer may be
 * ahead of the reader, and decides when the writer gets new demand.
 *
 * A window that the program has set is fixed.  The default window adapts, as
 * TCP's receive window does.  A *lap* is the time in which one whole window and
 * one more message are read.  That message needs new demand, so a lap takes at
 * least a round trip to the writer.  If it takes hardly longer, and the reader
 * had to wait, then the window is what limits the stream, and it doubles.  If a
 * lap takes far longer, the window shrinks again.
 *
 * If the round trip becomes longer, the reader spends most of each lap in one
 * wait, whereas a slow writer causes many short waits.  After a few such laps,
 * that wait counts as the round trip.
 *
 * Demand cannot be taken back, and each unit of it may bring 4 KiB.  So a
 * window reserves that much of its caller's quota (quota.h) before it grows.
 *
 * Thread: whichever thread is running the stream's proxy. */
#ifndef HTI_ACTOR_ASK_WINDOW_H
#define HTI_ACTOR_ASK_WINDOW_H

#include "actor/ask/quota.h"

#define HTI_WINDOW_DEFAULT 64
/* This is smaller, because each call of each web client may be a stream. */
#define HTI_WINDOW_OF_CLIENT 16
/* A window grows until it holds so many bytes of the stream's recent messages.
 * They must leave room in the writer's outbox. */
#define HTI_WINDOW_BYTES (UINT64_C(5) << 20)
/* Even if all messages turn large, this is no more than 32 MiB. */
#define HTI_WINDOW_GROWN_MAX 8192

/* All sizes are in the units of hti_demand_of(). */
struct hti_stream_window {
    ht_node *node;
    struct hti_quota *quota;
    uint32_t first, size;
    uint32_t owed; /* demand that the writer has not been given yet */
    bool adapts;
    bool shrinks;     /* during this lap */
    bool has_waited;  /* the reader, during this lap */
    uint64_t trip_ns; /* the shortest lap, or the wait for the first message */
    uint64_t lap_ns;  /* when the lap began */
    uint32_t lap_size, lap_read;
    bool lap_is_over;
    uint64_t lap_bytes;
    bool times_waits; /* because the last lap was slow */
    uint64_t idle_ns; /* when the reader last took or asked for a message */
    uint64_t wait_ns; /* the longest wait of this lap */
    unsigned stalls;  /* laps in a row that were mostly one wait */
};

/* Notes that the call is being sent, or sent again. */
void hti_stream_window_open(struct hti_stream_window *window);
/* Notes that the stream's first message has arrived. */
void hti_stream_window_flows(struct hti_stream_window *window);
/* Notes that a message has arrived for which the reader was waiting. */
void hti_stream_window_waited(struct hti_stream_window *window);
/* Notes that the reader has taken a message of len bytes. */
void hti_stream_window_read(struct hti_stream_window *window, size_t len);
/* Returns the demand that the writer must be given now, which may be 0. */
uint32_t hti_stream_window_grant(struct hti_stream_window *window);
void hti_stream_window_fini(struct hti_stream_window *window);

#endif /* HTI_ACTOR_ASK_WINDOW_H */

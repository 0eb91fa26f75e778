/* SPDX-License-Identifier: Apache-2.0 */
/* thin.h - bounds the send window (window.h) on a thin line.
 *
 * The smallest of the usual windows takes seconds on a mobile line, and a small
 * call would wait for that long behind an upload.  So the window is bounded by
 * what the peer takes in two round trips and a quarter of a second.  The bound
 * is small until a rate is measured, and on a fast line it is far above the
 * window after a few round trips.  While it is small, the link also cuts
 * frames, writes, and asks for acknowledgements in smaller steps.
 *
 * The rate is measured over longer times than that of the window, because a
 * thin line delivers its bytes in bursts.
 *
 * Only the event loop that writes to the peer uses these functions. */
#ifndef HTI_CLUSTER_OUTBOX_THIN_H
#define HTI_CLUSTER_OUTBOX_THIN_H

#include <stdbool.h>
#include <stdint.h>

/* The bound of a new link is about what TCP sends in its first round trip. */
#define HTI_THIN_BYTES_FIRST (UINT64_C(16) * 1024)

/* Begins as all zero. */
struct hti_thin {
    uint64_t bound;      /* 0: HTI_THIN_BYTES_FIRST */
    uint64_t held_bytes; /* under way while the window is full; 0: it is not */
    uint64_t since_ns;   /* when the present measurement began */
    uint64_t since;      /* the bytes that were acknowledged then */
    uint64_t began_with; /* the bound then */
    bool was_full;       /* since then */
    bool was_idle;       /* since then */
    unsigned full_times; /* the latest measurements with a full window */
};

/* An acknowledgement, and the state of the window when it arrives. */
struct hti_thin_ack {
    uint64_t now_ns, rtt_ns;
    uint64_t acked; /* all bytes so far */
    uint64_t window_bytes;
    bool is_last; /* too few bytes are under way for a further one */
};

static inline uint64_t hti_thin_bound(const struct hti_thin *thin)
{
    return thin->bound != 0 ? thin->bound : HTI_THIN_BYTES_FIRST;
}

/* Notes that the window is full with so many bytes, or with 0 that it has
 * room. */
static inline void hti_thin_held(struct hti_thin *thin, uint64_t bytes)
{
    thin->held_bytes = bytes;
    thin->was_full = thin->was_full || bytes != 0;
}

/* Notes that the link has nothing to send, and awaits no acknowledgement.  The
 * time that follows says nothing about the rate of the line. */
static inline void hti_thin_idle(struct hti_thin *thin)
{
    thin->was_idle = true;
    thin->full_times = 0;
}

void hti_thin_acked(struct hti_thin *thin, const struct hti_thin_ack *ack);
/* Returns the size of the smaller steps, which is about a quarter of the
 * bound.  Returns 0 if the line is not thin. */
uint64_t hti_thin_step(const struct hti_thin *thin);
/* Returns the least time until the peer has taken so many bytes and its answer
 * has come back.  Returns 0 unless the window has been full for a while,
 * because only then the measured rate is that of the line. */
uint64_t
hti_thin_way_ns(const struct hti_thin *thin, uint64_t rtt_ns, uint64_t bytes);

#endif /* HTI_CLUSTER_OUTBOX_THIN_H */

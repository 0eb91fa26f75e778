/* SPDX-License-Identifier: Apache-2.0 */
/* slow_link.h - caps the send window (window.h) on a slow link.
 *
 * On a mobile connection, even the smallest normal window takes seconds to
 * drain, and a small call would wait that long behind an upload.  The window is
 * therefore capped at what the peer can receive in two round trips plus 250 ms.
 * The cap, `bound`, starts out small until a rate has been measured; on a fast
 * link it grows far beyond the window within a few round trips.  While the cap
 * is small, the link also uses smaller fragments and writes, and asks for
 * acknowledgements more often.
 *
 * The rate is measured over longer intervals than in window.h, because slow
 * links deliver data in bursts.
 *
 * These functions may be called only from the link's event loop. */
#ifndef HTI_CLUSTER_OUTBOX_SLOW_LINK_H
#define HTI_CLUSTER_OUTBOX_SLOW_LINK_H

#include <stdint.h>

/* The initial cap, roughly what TCP sends in its first round trip. */
#define HTI_SLOW_LINK_BYTES_FIRST (UINT64_C(16) * 1024)

/* The state of a link's window cap.  Zero-initialize it. */
struct hti_slow_link {
    uint64_t bound; /* the cap in bytes; 0 means HTI_SLOW_LINK_BYTES_FIRST */
    uint64_t held_bytes; /* bytes in flight if the window is full, else 0 */
    uint64_t since_ns;   /* start of the current measurement */
    uint64_t since;      /* total bytes acknowledged at that time */
    uint64_t began_with; /* the cap at that time */
    bool was_full;       /* the window filled up during this measurement */
    bool was_idle;       /* the link went idle during this measurement */
    unsigned full_times; /* consecutive measurements with a full window */
};

/* An acknowledgement, and the state of the window when it arrives. */
struct hti_slow_link_ack {
    uint64_t now_ns, rtt_ns;
    uint64_t acked; /* total bytes acknowledged so far */
    uint64_t window_bytes;
    bool is_last; /* too few bytes are in flight to trigger another ack */
};

static inline uint64_t
hti_slow_link_bound(const struct hti_slow_link *slow_link)
{
    return slow_link->bound != 0 ? slow_link->bound : HTI_SLOW_LINK_BYTES_FIRST;
}

/* Records that the window is full with `bytes` in flight or, if bytes is 0,
 * that it is not full. */
static inline void hti_slow_link_held(struct hti_slow_link *slow_link,
                                      uint64_t bytes)
{
    slow_link->held_bytes = bytes;
    slow_link->was_full = slow_link->was_full || bytes != 0;
}

/* Records that the link is idle, with nothing to send and no acknowledgement
 * due.  Idle time says nothing about the link's speed. */
static inline void hti_slow_link_idle(struct hti_slow_link *slow_link)
{
    slow_link->was_idle = true;
    slow_link->full_times = 0;
}

void hti_slow_link_acked(struct hti_slow_link *slow_link,
                         const struct hti_slow_link_ack *ack);
/* Returns the reduced size of fragments and writes on a slow link, which is
 * about a quarter of the cap.  Returns 0 if the link is not slow. */
uint64_t hti_slow_link_step(const struct hti_slow_link *slow_link);
/* Returns a lower bound on the time needed to send `bytes` to the peer and get
 * a response.  Returns 0 unless the window has been full for a while, because
 * only then does the measured rate reflect the link's capacity. */
uint64_t hti_slow_link_way_ns(const struct hti_slow_link *slow_link,
                              uint64_t rtt_ns,
                              uint64_t bytes);

#endif /* HTI_CLUSTER_OUTBOX_SLOW_LINK_H */

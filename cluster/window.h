/* SPDX-License-Identifier: Apache-2.0 */
/* window.h - how many bytes may be on their way to a peer.
 *
 * Nothing can overtake what the kernels hold.  So a link writes only as much as
 * the peer takes in two round trips, and small messages wait no longer than
 * that.  The rate is measured from acknowledgements, over at least a round trip
 * each.  While the window is what limits the rate, it doubles with each
 * measurement.
 *
 * Thread: the link's loop. */
#ifndef HTI_CLUSTER_WINDOW_H
#define HTI_CLUSTER_WINDOW_H

#include <hardtack/base.h>

/* A peer acknowledges half a window, while the other half is on its way. */
#define HTI_ACK_BYTES_MIN    (UINT64_C(64) * 1024)
#define HTI_WINDOW_BYTES_MIN (2 * HTI_ACK_BYTES_MIN)

#define HTI_WINDOW_RATES     8

/* Begins as all zero. */
struct hti_window {
    uint64_t rtt_ns; /* the shortest round trip; 0: unknown; set by the owner */
    uint64_t more;   /* bytes above the smallest window */
    uint64_t since_ns; /* when the present measurement began; 0: not yet */
    uint64_t since;    /* the bytes that were acknowledged then */
    bool was_full;     /* since then */
    unsigned next;     /* in rates */
    uint64_t rates[HTI_WINDOW_RATES]; /* bytes per second, the latest ones */
};

/* Whether more may be written while so many bytes are on their way. */
bool hti_window_has_room(struct hti_window *window, uint64_t on_the_way);
/* After how many bytes the peer is to acknowledge.  Each time costs both sides
 * a system call, so a fast link does it less often. */
uint64_t hti_window_ack_bytes(const struct hti_window *window);
/* The peer has taken the first acked of the written bytes. */
void hti_window_acked(struct hti_window *window,
                      uint64_t now_ns,
                      uint64_t acked,
                      uint64_t written);

#endif /* HTI_CLUSTER_WINDOW_H */

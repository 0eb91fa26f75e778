/* SPDX-License-Identifier: Apache-2.0 */
/* trip.h - estimates a link's round trip without queues, for its send window.
 *
 * A ping also measures how busy the two processes are, so the kernel knows the
 * round trip better.  But if a relay ends the connection, the kernel knows only
 * the way to that relay.  Then the shortest ping counts.
 *
 * On a busy link, pings wait behind the queue that the window allows, so they
 * cannot correct a wrong estimate.  Such a link *probes* now and then, as BBR
 * does: it pauses its messages for two pings.  The answer to the first shows
 * that the queue is empty, and the second measures the round trip.
 *
 * Only the event loop that writes to the peer uses these functions. */
#ifndef HTI_CLUSTER_OUTBOX_TRIP_H
#define HTI_CLUSTER_OUTBOX_TRIP_H

#include <stdbool.h>
#include <stdint.h>

/* The state of a link when the answer to a ping arrives. */
struct hti_pong {
    uint64_t now_ns, took_ns;
    uint64_t kernel_ns;      /* the round trip that the kernel reports */
    uint64_t sent, received; /* all bytes so far */
};

/* Begins as all zero. */
struct hti_trip {
    uint64_t ping_ns;     /* the round trip according to pings; 0: none yet */
    unsigned pongs;       /* counts only the first ones */
    unsigned probe_pings; /* the link pauses until so many are answered */
    unsigned longer;      /* probes in a row that took far more than ping_ns */
    uint64_t longer_ns;   /* the shortest of those */
    uint64_t probed_ns, next_probe_ns;
    struct hti_pong last;
};

uint64_t hti_trip_ns(const struct hti_trip *trip, uint64_t kernel_ns);
/* Returns whether the link must send another ping at once. */
bool hti_trip_pong(struct hti_trip *trip, const struct hti_pong *pong);
/* Gives up a probe whose answer is overdue. */
void hti_trip_expire(struct hti_trip *trip, uint64_t now_ns);

#endif /* HTI_CLUSTER_OUTBOX_TRIP_H */

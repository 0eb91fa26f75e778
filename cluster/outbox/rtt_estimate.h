/* SPDX-License-Identifier: Apache-2.0 */
/* rtt_estimate.h - estimates a link's base round-trip time (RTT), without
 * queuing delay, for sizing the send window.
 *
 * The kernel's RTT is normally the better estimate, because a ping also
 * measures how busy the two processes are.  But if a TCP proxy sits in between,
 * the kernel sees only the hop to the proxy.  In that case we use the shortest
 * ping instead.
 *
 * On a busy link, pings wait behind a full window of data, so they cannot
 * correct a wrong estimate.  Like BBR, such a link therefore *probes* from time
 * to time: it stops sending messages for the duration of two pings.  The first
 * pong shows that the queue has drained, and the second measures the RTT.
 *
 * These functions may be called only from the link's event loop. */
#ifndef HTI_CLUSTER_OUTBOX_RTT_ESTIMATE_H
#define HTI_CLUSTER_OUTBOX_RTT_ESTIMATE_H

#include <stdint.h>

/* A snapshot of the link, taken when the response to a ping arrives. */
struct hti_pong {
    uint64_t now_ns, took_ns;
    uint64_t kernel_ns;      /* the RTT reported by the kernel */
    uint64_t sent, received; /* byte totals so far */
};

/* The RTT estimator of a link.  Zero-initialize it. */
struct hti_rtt_estimate {
    uint64_t ping_ns;     /* RTT measured by pings; 0 until the first pong */
    unsigned pongs;       /* initial samples taken; stops at TRIES */
    unsigned probe_pings; /* pongs still awaited by the current probe */
    unsigned longer;      /* consecutive probes far slower than ping_ns */
    uint64_t longer_ns;   /* the shortest RTT among those probes */
    uint64_t probed_ns, next_probe_ns;
    struct hti_pong last;
};

uint64_t hti_rtt_estimate_ns(const struct hti_rtt_estimate *rtt_estimate,
                             uint64_t kernel_ns);
/* Updates the estimate from a pong.  Returns true if the link must send another
 * ping immediately. */
bool hti_rtt_estimate_pong(struct hti_rtt_estimate *rtt_estimate,
                           const struct hti_pong *pong);
/* Abandons the current probe if its pong is overdue. */
void hti_rtt_estimate_expire(struct hti_rtt_estimate *rtt_estimate,
                             uint64_t now_ns);

#endif /* HTI_CLUSTER_OUTBOX_RTT_ESTIMATE_H */

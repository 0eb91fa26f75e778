/* SPDX-License-Identifier: Apache-2.0 */
/* slow_link.c - measures a link's throughput and derives a cap on the send
 * window from it.  See slow_link.h for the rationale. */
#include "cluster/outbox/slow_link.h"

#include <sys/param.h>

#include "cluster/outbox/bundle.h"

#define MS UINT64_C(1000000)
/* Fixed amount added to the cap on top of what the measured rate allows. */
#define BASE_BYTES     (UINT64_C(2) * 1024)
#define STEP_BYTES_MIN UINT64_C(1024)
/* A link stops counting as slow when its cap reaches this size, a quarter of
 * which holds a normal fragment. */
#define SLOW_LINK_BYTES_MAX (UINT64_C(256) * 1024)
/* A measurement lasts one round trip, but no less than this. */
#define MEASURED_NS_MIN (50 * MS)
/* The link has a standing queue if the window was full in this many consecutive
 * measurements. */
#define STANDING_TIMES 2

/* On a slow link, frames larger than hti_queues_slow_link_window() are
 * fragmented. */
static_assert(HTI_BUNDLE_BYTES_MAX <= 4 * STEP_BYTES_MIN,
              "the thinnest line must not cut a bundle into fragments");

/* Returns the time that a window as large as the cap should take to drain.  The
 * extra 250 ms keeps a link with a lot of jitter busy. */
static double span_ns(uint64_t rtt_ns)
{
    return (double)(2 * rtt_ns + 250 * MS);
}

/* Returns the lowest value that the cap may drop to after a measurement with a
 * full window.
 *
 * Normally the cap may drop to three quarters of the window, and no further,
 * because the first measurement of a burst can include TCP's slow start.  When
 * a busy link stalls, it may drop to half.  The burst of data that arrives
 * after the stall can then at most restore the old value. */
static uint64_t least_after(const struct hti_slow_link *slow_link,
                            const struct hti_slow_link_ack *ack,
                            uint64_t took_ns)
{
    return slow_link->full_times > 0 && (double)took_ns >= span_ns(ack->rtt_ns)
               ? ack->window_bytes / 2
               : ack->window_bytes / 4 * 3;
}

void hti_slow_link_acked(struct hti_slow_link *slow_link,
                         const struct hti_slow_link_ack *ack)
{
    uint64_t least_ns = MAX(ack->rtt_ns, MEASURED_NS_MIN);
    uint64_t took_ns = ack->now_ns - slow_link->since_ns;
    uint64_t measured =
        BASE_BYTES +
        (uint64_t)((double)(ack->acked - slow_link->since) *
                   span_ns(ack->rtt_ns) / (double)MAX(took_ns, least_ns));
    /* By default the cap can only grow.  If a measurement is incomplete, or we
     * had too little to send, it gives only a lower bound on the link's
     * rate. */
    uint64_t least = hti_slow_link_bound(slow_link);

    if (took_ns >= least_ns) {
        bool was_busy = slow_link->was_full && !slow_link->was_idle;

        if (was_busy) {
            least = least_after(slow_link, ack, took_ns);
        }
        slow_link->full_times =
            was_busy ? MIN(slow_link->full_times + 1, STANDING_TIMES) : 0;
        slow_link->since_ns = ack->now_ns;
        slow_link->since = ack->acked;
        slow_link->was_full = slow_link->was_idle = false;
        slow_link->began_with = MAX(least, measured);
    }
    /* After a retransmission, TCP delivers a whole window at once, which makes
     * the link look fast.  So on a busy link, let the cap at most double per
     * measurement. */
    if (slow_link->full_times == STANDING_TIMES) {
        measured = MIN(measured, 2 * slow_link->began_with);
    }
    /* If a full window was acknowledged in one go, the link is not the
     * bottleneck, so raise the cap to twice that window.  Without this rule, a
     * peer that reads only occasionally would be mistaken for a slow link. */
    if (ack->is_last) {
        least = MAX(least, 2 * slow_link->held_bytes);
    }
    slow_link->bound = MAX(least, measured);
    /* If the window was full, more data may be queued, so leave it to the
     * writer to decide whether the link is idle. */
    if (ack->is_last && slow_link->held_bytes == 0) {
        hti_slow_link_idle(slow_link);
    }
}

/* Returns the size of fragments and writes on a slow link, or 0 if the link is
 * not slow.  The size is rounded down to a power of two so that it rarely
 * changes, since every change has to be announced to the peer. */
uint64_t hti_slow_link_step(const struct hti_slow_link *slow_link)
{
    uint64_t bound = hti_slow_link_bound(slow_link);

    return bound < SLOW_LINK_BYTES_MAX
               ? UINT64_C(1)
                     << (63 - __builtin_clzll(MAX(bound / 4, STEP_BYTES_MIN)))
               : 0;
}

/* Returns a lower bound on the time needed to send `bytes` and get a response,
 * or 0 unless the link is saturated.  On such a link, the time to drain the
 * bytes in flight already includes a round trip, so rtt_ns is only a minimum
 * and is not added. */
uint64_t hti_slow_link_way_ns(const struct hti_slow_link *slow_link,
                              uint64_t rtt_ns,
                              uint64_t bytes)
{
    if (slow_link->full_times < STANDING_TIMES ||
        slow_link->bound <= BASE_BYTES) {
        return 0;
    }
    return MAX(rtt_ns, (uint64_t)((double)bytes * span_ns(rtt_ns) /
                                  (double)(slow_link->bound - BASE_BYTES)));
}

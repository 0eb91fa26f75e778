/* SPDX-License-Identifier: Apache-2.0 */
/* thin.c - measures the rate of a link's line, and bounds the send window by
 * it. thin.h explains why. */
#include "cluster/outbox/thin.h"

#include <sys/param.h>

#include "cluster/outbox/bundle.h"

#define MS UINT64_C(1000000)
/* The bound has this many bytes beyond those that the rate gives it. */
#define BASE_BYTES     (UINT64_C(2) * 1024)
#define STEP_BYTES_MIN UINT64_C(1024)
/* From this bound on, a quarter of it has room for the usual fragments. */
#define THIN_BYTES_MAX (UINT64_C(256) * 1024)
/* A measurement takes one round trip, and at least this long. */
#define MEASURED_NS_MIN (50 * MS)
/* The queue stands if the window was full in so many measurements in a row. */
#define STANDING_TIMES 2

/* A thin line cuts the frames above hti_queues_thin_window(). */
_Static_assert(HTI_BUNDLE_BYTES_MAX <= 4 * STEP_BYTES_MIN,
               "the thinnest line must not cut a bundle into fragments");

/* The peer takes a window of the bound's size in this time.  The quarter of a
 * second keeps an irregular line busy. */
static double span_ns(uint64_t rtt_ns)
{
    return (double)(2 * rtt_ns + 250 * MS);
}

/* Returns how far the bound may shrink after a measurement with a full window.
 * The first one of a burst may include the slow start of TCP, so it takes only
 * a quarter.  A stall of a busy line takes half, which the bytes that arrive
 * together after it can only just give back. */
static uint64_t least_after(const struct hti_thin *thin,
                            const struct hti_thin_ack *ack,
                            uint64_t took_ns)
{
    return thin->full_times > 0 && (double)took_ns >= span_ns(ack->rtt_ns)
               ? ack->window_bytes / 2
               : ack->window_bytes / 4 * 3;
}

void hti_thin_acked(struct hti_thin *thin, const struct hti_thin_ack *ack)
{
    uint64_t least_ns = MAX(ack->rtt_ns, MEASURED_NS_MIN);
    uint64_t took_ns = ack->now_ns - thin->since_ns;
    uint64_t measured =
        BASE_BYTES +
        (uint64_t)((double)(ack->acked - thin->since) * span_ns(ack->rtt_ns) /
                   (double)MAX(took_ns, least_ns));
    /* A measurement that is not over, or that had too little to send, says only
     * that the line takes at least so much. */
    uint64_t least = hti_thin_bound(thin);

    if (took_ns >= least_ns) {
        bool was_busy = thin->was_full && !thin->was_idle;

        if (was_busy) {
            least = least_after(thin, ack, took_ns);
        }
        thin->full_times =
            was_busy ? MIN(thin->full_times + 1, STANDING_TIMES) : 0;
        thin->since_ns = ack->now_ns;
        thin->since = ack->acked;
        thin->was_full = thin->was_idle = false;
        thin->began_with = MAX(least, measured);
    }
    /* After a lost packet, TCP delivers a whole window at once, which looks
     * like a fast line.  So the bound of a busy link grows more slowly. */
    if (thin->full_times == STANDING_TIMES) {
        measured = MIN(measured, 2 * thin->began_with);
    }
    /* A full window that is acknowledged at once has met no thin line.  Without
     * this rule, a peer that reads only now and then would count as one. */
    if (ack->is_last) {
        least = MAX(least, 2 * thin->held_bytes);
    }
    thin->bound = MAX(least, measured);
    /* If the window was full, the writer finds out whether more is queued. */
    if (ack->is_last && thin->held_bytes == 0) {
        hti_thin_idle(thin);
    }
}

/* The result is a power of two, so it seldom changes.  Each change is told to
 * the peer. */
uint64_t hti_thin_step(const struct hti_thin *thin)
{
    uint64_t bound = hti_thin_bound(thin);

    return bound < THIN_BYTES_MAX
               ? UINT64_C(1)
                     << (63 - __builtin_clzll(MAX(bound / 4, STEP_BYTES_MIN)))
               : 0;
}

/* While the line is full, the bytes that are under way take one round trip with
 * its queue, so that round trip is not added. */
uint64_t
hti_thin_way_ns(const struct hti_thin *thin, uint64_t rtt_ns, uint64_t bytes)
{
    if (thin->full_times < STANDING_TIMES || thin->bound <= BASE_BYTES) {
        return 0;
    }
    return MAX(rtt_ns, (uint64_t)((double)bytes * span_ns(rtt_ns) /
                                  (double)(thin->bound - BASE_BYTES)));
}

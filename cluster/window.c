/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/window.h"

/* What a round trip takes in the two processes. */
#define HANDLING_NS   50000
#define ACK_STEPS_MAX 4
#define SECOND_NS     UINT64_C(1000000000)

bool hti_window_has_room(struct hti_window *window, uint64_t on_the_way)
{
    if (on_the_way < HTI_WINDOW_BYTES_MIN + window->more) {
        return true;
    }
    window->was_full = true;
    return false;
}

uint64_t hti_window_ack_bytes(const struct hti_window *window)
{
    uint64_t steps =
        (HTI_WINDOW_BYTES_MIN + window->more) / 2 / HTI_ACK_BYTES_MIN;

    return (steps < ACK_STEPS_MAX ? steps : ACK_STEPS_MAX) * HTI_ACK_BYTES_MIN;
}

static uint64_t greatest_rate(const struct hti_window *window)
{
    uint64_t greatest = 0;

    for (unsigned i = 0; i < HTI_WINDOW_RATES; i++) {
        if (window->rates[i] > greatest) {
            greatest = window->rates[i];
        }
    }
    return greatest;
}

/* Without a full window, the rate is what there was to send, and says only that
 * the peer takes at least that. */
static void add_rate(struct hti_window *window, uint64_t rate, uint64_t trip_ns)
{
    if (window->was_full || rate > greatest_rate(window)) {
        window->rates[window->next++ % HTI_WINDOW_RATES] = rate;
        window->more = (uint64_t)((double)greatest_rate(window) * 2 *
                                  (double)trip_ns / (double)SECOND_NS);
    }
}

void hti_window_acked(struct hti_window *window,
                      uint64_t now_ns,
                      uint64_t acked,
                      uint64_t written)
{
    uint64_t trip_ns = window->rtt_ns + HANDLING_NS;
    uint64_t took_ns = now_ns - window->since_ns;

    if (window->since_ns != 0 && took_ns < trip_ns) {
        return;
    }
    if (window->since_ns != 0) {
        add_rate(window,
                 (uint64_t)((double)(acked - window->since) *
                            (double)SECOND_NS / (double)took_ns),
                 trip_ns);
    }
    /* If nothing is left to send, a pause follows, which must not count. */
    window->since_ns = acked < written || window->was_full ? now_ns : 0;
    window->since = acked;
    window->was_full = false;
}

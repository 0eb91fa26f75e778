/* SPDX-License-Identifier: Apache-2.0 */
/* backoff.h - exponential backoff: how long to wait before a failed operation
 * is retried.
 *
 * The pause doubles with each failure, from a minimum to a maximum.  It is
 * varied at random by up to half, so that clients that failed together do not
 * retry together.
 *
 * A single success does not reset the pause, because an operation that fails
 * right after each success would then be retried at once, for ever.  Instead,
 * the next pause depends on how long there has been no failure:
 *
 * - If that time is as long as the maximum pause, the pause is reset.
 * - If it is at least a quarter of the maximum, and also at least ten times the
 *   current pause, the pause stays the same.  Rare failures thus do not add up.
 * - Otherwise the pause doubles, because so short a time may be just how long
 *   the attempt took to fail.
 *
 * The caller passes in the current time and the random numbers.  It embeds the
 * backoff's state in a struct of its own.  That state has no lock. */
#ifndef BASE_DATA_BACKOFF_H
#define BASE_DATA_BACKOFF_H

#include <stdint.h>

struct hti_backoff {
    uint32_t min_ms, max_ms;
    uint32_t pause_ms; /* the latest, without its random part; 0: none yet */
    uint64_t until_ms; /* the end of that pause */
};

/* max_ms must be at least min_ms, and min_ms at least 1. */
void hti_backoff_init(struct hti_backoff *backoff,
                      uint32_t min_ms,
                      uint32_t max_ms);
/* Call it after a failure at now_ms, by any monotonic clock.  Returns how long
 * to wait: from half of min_ms to one and a half of max_ms. */
uint32_t
hti_backoff_next(struct hti_backoff *backoff, uint64_t now_ms, uint64_t random);
/* Makes the next pause the longest, for a failure that is likely to repeat. */
void hti_backoff_slow(struct hti_backoff *backoff, uint64_t now_ms);

#endif /* BASE_DATA_BACKOFF_H */

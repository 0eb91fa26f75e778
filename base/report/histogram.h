/* SPDX-License-Identifier: Apache-2.0 */
/* histogram.h - the arithmetic of ht_histogram (hardtack/metrics.h) that the
 * library needs beyond the public functions. */
#ifndef BASE_REPORT_HISTOGRAM_H
#define BASE_REPORT_HISTOGRAM_H

#include <hardtack/metrics.h>

static inline unsigned hti_histogram_bucket(uint64_t value)
{
    unsigned bucket = value > 1 ? 64 - (unsigned)__builtin_clzll(value - 1) : 0;

    return bucket < HT_HISTOGRAM_BUCKETS ? bucket : HT_HISTOGRAM_BUCKETS - 1;
}

/* Adds the counts of `from` to `into`.  Other threads may write to `from`
 * meanwhile, but not to `into`. */
void hti_histogram_merge(ht_histogram *into, const ht_histogram *from);

#endif /* BASE_REPORT_HISTOGRAM_H */

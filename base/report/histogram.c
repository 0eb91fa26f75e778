/* SPDX-License-Identifier: Apache-2.0 */
/* histogram.c - counts values in histograms, and estimates their percentiles.
 * The fields of ht_histogram are plain integers so that C++ can include the
 * header, and are therefore accessed by the compiler's atomic functions. */
#include "base/report/histogram.h"

void ht_histogram_add(ht_histogram *histogram, uint64_t value)
{
    __atomic_fetch_add(&histogram->buckets[hti_histogram_bucket(value)], 1,
                       __ATOMIC_RELAXED);
    __atomic_fetch_add(&histogram->sum, value, __ATOMIC_RELAXED);
}

void hti_histogram_merge(ht_histogram *into, const ht_histogram *from)
{
    for (size_t i = 0; i < HT_HISTOGRAM_BUCKETS; i++) {
        into->buckets[i] +=
            __atomic_load_n(&from->buckets[i], __ATOMIC_RELAXED);
    }
    into->sum += __atomic_load_n(&from->sum, __ATOMIC_RELAXED);
}

double ht_histogram_quantile(const ht_histogram_sample *sample, double fraction)
{
    double rank = (fraction < 1 ? fraction : 1) * (double)sample->count;
    double low = 0;

    if (!(rank > 0)) {
        return 0;
    }
    for (unsigned i = 0; i < HT_HISTOGRAM_BUCKETS - 1; i++) {
        double count = (double)sample->histogram.buckets[i];
        double high = (double)(1u << i);

        if (rank <= count) {
            low += (high - low) * rank / count;
            break;
        }
        rank -= count;
        low = high;
    }
    return low / (double)sample->divisor;
}

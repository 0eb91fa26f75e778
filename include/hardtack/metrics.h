/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/metrics.h - reads a node's metrics, and adds a program's own metrics
 * to them.
 *
 * A program describes its metrics in a table of ht_metric, and registers the
 * table.  The web gateway's HTTP endpoint /metrics, the commands `hardtack
 * status` and `hardtack top`, and the web dashboard show the metrics of all
 * registered tables:
 *
 *   static struct shop { _Atomic uint64_t orders; } shop;
 *   static const ht_metric table[] = {
 *       {"shop_orders_total", "Orders taken.", HT_COUNTER,
 *        offsetof(struct shop, orders), NULL},
 *   };
 *   err = ht_metrics_add(node, table, 1, NULL, &shop);
 *
 * The values are read from a *row*: a struct that has a uint64_t for each
 * metric of the table.  Rows are read only when somebody asks for the metrics.
 *
 * A histogram is an ht_histogram in the row, and has a line in the table too:
 *
 *   {"shop_checkout_seconds", "How long checkouts take.",
 *    HT_HISTOGRAM_SECONDS, offsetof(struct shop, checkouts), NULL},
 *
 *   uint64_t began = ht_now_us(node);
 *   checkout();
 *   ht_histogram_add(&shop.checkouts, ht_now_us(node) - began);
 *
 * The endpoint /metrics repairs text that Prometheus would refuse.  A character
 * that is not allowed in a name becomes "_", a byte that is not UTF-8 becomes
 * "?", and help texts and label values are escaped.
 *
 * Any thread may call these functions, even from an actor's callback. */
#ifndef HARDTACK_METRICS_H
#define HARDTACK_METRICS_H

#include <hardtack/base.h>

#ifdef __cplusplus
extern "C" {
#endif

/** The type of a metric, which decides how its value is interpreted. */
typedef enum ht_metric_kind {
    /* A value that only grows.  Its name should end in "_total". */
    HT_COUNTER = 1,
    /* A value that goes up and down, and may be negative. */
    HT_GAUGE,
    /* A gauge that is either 0 or 1. */
    HT_FLAG,
    /* A gauge that is stored in microseconds and shown in seconds. */
    HT_SECONDS,
    /* A counter that is stored in microseconds and shown in seconds. */
    HT_SECONDS_TOTAL,
    /* An ht_histogram of sizes or counts. */
    HT_HISTOGRAM,
    /* An ht_histogram of durations, which are added in microseconds and shown
     * in seconds. */
    HT_HISTOGRAM_SECONDS,
} ht_metric_kind;

/** The number of buckets of every histogram. */
#define HT_HISTOGRAM_BUCKETS 32

/**
 * Counts values by their size, so that percentiles can be estimated.  A
 * histogram that is filled with zeros is empty.  All histograms have the same
 * buckets, so those of several threads and nodes can be added up.
 */
typedef struct ht_histogram {
    /* Bucket i counts the values of at most 2 to the power of i that no earlier
     * bucket counts.  The last bucket counts all larger values. */
    uint64_t buckets[HT_HISTOGRAM_BUCKETS];
    /* The sum of all values. */
    uint64_t sum;
} ht_histogram;

/** Counts one value.  Several threads may add to one histogram at a time. */
HT_API void ht_histogram_add(ht_histogram *histogram, uint64_t value);
/** Returns the time of ht_now_ms() in microseconds, for measuring durations. */
HT_API uint64_t ht_now_us(ht_node *node);

/** Describes one metric in a table for ht_metrics_add(). */
typedef struct ht_metric {
    /* The name, in Prometheus's style, such as "shop_orders_total". */
    const char *name;
    /* A one-line description of the metric. */
    const char *help;
    ht_metric_kind kind;
    /* The offset of the metric's uint64_t or ht_histogram within the struct
     * that holds the values. */
    size_t at;
    /* Constant labels in Prometheus's syntax, such as "reason=\"full\"", or
     * NULL. */
    const char *labels;
} ht_metric;

/**
 * An opaque object that collects metric values.  A callback of the type
 * ht_metrics_read_fn receives it, and passes it to ht_metrics_row() to report
 * values.
 */
typedef struct ht_metric_rows ht_metric_rows;

/**
 * A callback that supplies the current values of the metrics that were
 * registered with ht_metrics_add().  It calls ht_metrics_row() once for each
 * set of values, for example once for each peer.  The callback may run on any
 * thread, with a lock held.  So it must not block, and must not call any other
 * function of this header.
 */
typedef void (*ht_metrics_read_fn)(ht_metric_rows *rows, void *arg);

/**
 * Adds a program's own metrics to those that the node reports.  `table` is an
 * array that describes one metric in each element, and `count` is the number of
 * its elements.
 *
 * Whenever somebody asks for the metrics, the node calls the callback `read`
 * with `arg` to get their current values.  If `read` is NULL, the node takes
 * the values directly from the struct that `arg` points to.  That can happen on
 * any thread, so the fields that change must be atomic.
 *
 * `table` must stay valid until the node is freed, and `arg` must stay valid
 * until ht_metrics_remove().  Returns HT_OK or HT_ENOMEM.
 */
HT_API HT_MUSTUSE ht_err ht_metrics_add(ht_node *node,
                                        const ht_metric *table,
                                        size_t count,
                                        ht_metrics_read_fn read,
                                        void *arg);
/**
 * Unregisters all metrics that ht_metrics_add() registered with this value of
 * arg.  It waits until no thread is reading them, so arg can be freed
 * afterwards.
 */
HT_API void ht_metrics_remove(ht_node *node, const void *arg);

/**
 * Reports one set of metric values; call it from an ht_metrics_read_fn
 * callback.  `row` points to a struct with a value for each metric that was
 * registered with that callback.  `labels` holds the Prometheus labels of these
 * values: an array that alternates names and values and ends with NULL, as in
 * {"peer", name, NULL}.  `labels` may be NULL, and a label without a value is
 * left out.  The row and the labels are copied.
 *
 * If a metric is reported several times with the same labels, the values are
 * merged.  The result is their sum, or their maximum for HT_SECONDS and
 * HT_FLAG.
 */
HT_API void ht_metrics_row(ht_metric_rows *rows,
                           const void *row,
                           const char *const *labels);

/** The current value of one metric with one set of labels. */
typedef struct ht_sample {
    const char *name;
    /* The labels in Prometheus's syntax, without braces, or "" for no
     * labels. */
    const char *labels;
    const char *help;
    bool counter;
    /* The value, in the unit that the name states, such as seconds or bytes. */
    double value;
} ht_sample;
/**
 * Calls fn for every current value of the node's metrics, sorted by name and
 * labels.  Histograms are left to ht_histogram_each().  fn runs in the calling
 * thread, with no lock held.  A sample's name and help live as long as the
 * node, and its labels until fn returns.  Returns HT_ENOMEM, without calling
 * fn, if memory runs out.
 */
HT_API HT_MUSTUSE ht_err ht_metric_each(
    ht_node *node, void (*fn)(const ht_sample *sample, void *arg), void *arg);

/** The current state of one histogram with one set of labels. */
typedef struct ht_histogram_sample {
    const char *name;
    /* The labels in Prometheus's syntax, without braces, or "" for no
     * labels. */
    const char *labels;
    const char *help;
    /* How many units of the histogram's values make one unit of the name: a
     * million for HT_HISTOGRAM_SECONDS, and otherwise 1. */
    uint64_t divisor;
    /* The number of values, which is the sum of the buckets. */
    uint64_t count;
    ht_histogram histogram;
} ht_histogram_sample;
/** Calls fn for every histogram of the node, by the rules of
 * ht_metric_each(). */
HT_API HT_MUSTUSE ht_err
ht_histogram_each(ht_node *node,
                  void (*fn)(const ht_histogram_sample *sample, void *arg),
                  void *arg);
/**
 * Estimates the value below which the given fraction of all values lies, such
 * as 0.99, in the unit that the name states.  Like Prometheus, it assumes that
 * the values are spread evenly within a bucket.  Returns 0 for an empty
 * histogram.
 */
HT_API double ht_histogram_quantile(const ht_histogram_sample *sample,
                                    double fraction);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_METRICS_H */

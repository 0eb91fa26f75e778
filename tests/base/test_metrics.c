/* SPDX-License-Identifier: Apache-2.0 */
/* Tables of metrics, and what is read of them. */
#include "base/report/metrics.h"
#include "tests/lib/check.h"

struct shop {
    _Atomic uint64_t orders;
    uint64_t open, waited_us;
};

static const ht_metric table[] = {
    {"shop_orders_total", "Orders.", HT_COUNTER, offsetof(struct shop, orders),
     "kind=\"tea\""},
    {"shop_open", "Whether it is open.", HT_FLAG, offsetof(struct shop, open),
     NULL},
    {"shop_waited_seconds", "The longest.", HT_SECONDS,
     offsetof(struct shop, waited_us), NULL},
};
#define METRICS 3

static char text[1000];

static void print(const ht_sample *sample, void *)
{
    size_t len = strlen(text);

    snprintf(text + len, sizeof(text) - len, "%s{%s} %s%g\n", sample->name,
             sample->labels, sample->counter ? "+" : "", sample->value);
}

static void shows(struct hti_metrics *metrics, const char *wanted)
{
    text[0] = '\0';
    CHECK_OK(hti_metrics_each(metrics, print, NULL));
    assert_string_equal(text, wanted);
}

static void keep_histogram(const ht_histogram_sample *sample, void *arg)
{
    assert_string_equal(sample->name, "shop_checkout_seconds");
    *(ht_histogram_sample *)arg = *sample;
}

TEST(test_histograms_add_up)
{
    static const ht_metric timed[] = {
        {"shop_checkout_seconds", "Checkouts.", HT_HISTOGRAM_SECONDS, 0, NULL}};
    static const uint64_t values[] = {
        0, 1, 2, 3, 4, 5, 1u << 30, (1u << 30) + 1, 1ull << 60};
    static const uint64_t buckets[HT_HISTOGRAM_BUCKETS] = {2, 1,        2,
                                                           1, [30] = 1, 2};
    ht_histogram parts[2] = {};
    ht_histogram_sample sample = {};
    struct hti_metrics metrics;
    uint64_t sum = 0;

    hti_metrics_init(&metrics);
    CHECK_OK(hti_metrics_add(&metrics, timed, 1, NULL, &parts[0]));
    CHECK_OK(hti_metrics_add(&metrics, timed, 1, NULL, &parts[1]));
    for (size_t i = 0; i < 9; i++) {
        ht_histogram_add(&parts[i % 2], values[i]);
        sum += values[i];
    }
    shows(&metrics, "");
    CHECK_OK(hti_metrics_each_histogram(&metrics, keep_histogram, &sample));
    assert_memory_equal(sample.histogram.buckets, buckets, sizeof(buckets));
    CHECK(sample.count == 9 && sample.histogram.sum == sum);
    CHECK(sample.divisor == 1000000);
    hti_metrics_fini(&metrics);
}

TEST(test_quantiles)
{
    ht_histogram_sample sample = {.divisor = 1};

    CHECK(ht_histogram_quantile(&sample, 0.5) == 0);
    for (; sample.count < 1024; sample.count++) {
        ht_histogram_add(&sample.histogram, sample.count + 1);
    }
    CHECK(ht_histogram_quantile(&sample, 0.5) == 512);
    CHECK(ht_histogram_quantile(&sample, 0.75) == 768);
    CHECK(ht_histogram_quantile(&sample, 7) == 1024);
    CHECK(ht_histogram_quantile(&sample, -1) == 0);
    ht_histogram_add(&sample.histogram, 1ull << 40);
    sample.count++;
    CHECK(ht_histogram_quantile(&sample, 1) == 1 << 30);
}

TEST(test_two_sources_are_one)
{
    struct shop a = {3, 1, 2500000}, b = {4, 0, 500000};
    struct hti_metrics metrics;

    hti_metrics_init(&metrics);
    shows(&metrics, "");
    CHECK_OK(hti_metrics_add(&metrics, table, METRICS, NULL, &a));
    CHECK_OK(hti_metrics_add(&metrics, table, METRICS, NULL, &b));
    shows(&metrics, "shop_open{} 1\n"
                    "shop_orders_total{kind=\"tea\"} +7\n"
                    "shop_waited_seconds{} 2.5\n");
    a.orders++;
    hti_metrics_remove(&metrics, &b);
    hti_metrics_remove(&metrics, &b);
    shows(&metrics, "shop_open{} 1\n"
                    "shop_orders_total{kind=\"tea\"} +4\n"
                    "shop_waited_seconds{} 2.5\n");
    hti_metrics_fini(&metrics);
}

static void read_rows(ht_metric_rows *rows, void *arg)
{
    ht_metrics_row(rows, arg,
                   (const char *[]){"town", "y", "street", "", NULL});
    ht_metrics_row(
        rows, arg,
        (const char *[]){"town", "a \"b\"\\\n", "street", "s", NULL});
    ht_metrics_row(rows, arg, (const char *[]){"town", "", NULL});
}

TEST(test_rows_have_labels)
{
    struct shop shop = {.orders = 1};
    struct hti_metrics metrics;

    hti_metrics_init(&metrics);
    CHECK_OK(hti_metrics_add(&metrics, table, 1, read_rows, &shop));
    shows(&metrics,
          "shop_orders_total{kind=\"tea\"} +1\n"
          "shop_orders_total{town=\"a \\\"b\\\"\\\\\\n\",street=\"s\","
          "kind=\"tea\"} +1\n"
          "shop_orders_total{town=\"y\",kind=\"tea\"} +1\n");
    hti_metrics_fini(&metrics);
}

CHECK_MAIN(NULL, NULL)

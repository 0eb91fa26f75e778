/* SPDX-License-Identifier: Apache-2.0 */
/* metrics.c - registers the gateway's counters as metrics of its node.  The
 * gateway keeps a separate set of counters for each scheduler thread.  Each set
 * is registered under the same names, and the node reports their sums. */
#include "addons/gateway/metrics.h"

#include <hardtack/metrics.h>

#include "addons/gateway/net/state.h"
#include "node/os/tls_files.h"

#define COUNTER(id, name, labels, help)                                        \
    {"hardtack_gateway_" name, help, HT_COUNTER,                               \
     offsetof(struct gw_loop, counters[id]), labels},
#define GAUGE(id, name, labels, help)                                          \
    {"hardtack_gateway_" name, help, HT_GAUGE,                                 \
     offsetof(struct gw_loop, gauges[id]), labels},
#define DURATION(transport)                                                    \
    {"hardtack_gateway_request_duration_seconds",                              \
     "Duration of calls and casts from clients.  Excludes streams.",           \
     HT_HISTOGRAM_SECONDS, offsetof(struct gw_loop, transport##_us),           \
     "transport=\"" #transport "\""}

static const ht_metric table[] = {
    DURATION(http), DURATION(websocket), DURATION(grpc),
    GW_COUNTER_LIST(COUNTER) GW_GAUGE_LIST(GAUGE)};

static const ht_metric info_table[] = {
    {"hardtack_gateway_info", "Always 1.  The label gives the gateway's port.",
     HT_FLAG, 0, NULL},
};

static void read_info(ht_metric_rows *rows, void *arg)
{
    const struct ht_gateway *g = arg;
    const uint64_t one = 1;
    char port[12];

    (void)snprintf(port, sizeof(port), "%d", g->port);
    ht_metrics_row(rows, &one, (const char *[]){"port", port, NULL});
}

static const ht_metric certificate_table[] = {
    {"hardtack_certificate_expiry_time_seconds",
     "Unix time at which the certificate in use expires.", HT_SECONDS, 0,
     "of=\"gateway\""},
};

static void read_certificate(ht_metric_rows *rows, void *arg)
{
    struct ht_gateway *g = arg;
    uint64_t end_us;

    pthread_mutex_lock(&g->tls_lock);
    end_us = hti_tls_chain_end(g->tls) * 1000000;
    pthread_mutex_unlock(&g->tls_lock);
    ht_metrics_row(rows, &end_us, NULL);
}

ht_err gw_metrics_start(struct ht_gateway *g)
{
    ht_err err = ht_metrics_add(g->node, info_table, 1, read_info, g);

    if (err == HT_OK && g->config->certificate != NULL) {
        err =
            ht_metrics_add(g->node, certificate_table, 1, read_certificate, g);
    }
    for (unsigned i = 0; err == HT_OK && i < g->loops_count; i++) {
        err = ht_metrics_add(g->node, table, sizeof(table) / sizeof(table[0]),
                             NULL, &g->loops[i]);
    }
    return err;
}

void gw_metrics_stop(struct ht_gateway *g)
{
    for (unsigned i = 0; i < g->loops_count; i++) {
        ht_metrics_remove(g->node, &g->loops[i]);
    }
    ht_metrics_remove(g->node, g);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* metrics.c - publishes metrics about the process, the node's identity and its
 * listeners. */
#include <dirent.h>
#include <hardtack/metrics.h>
#include <sys/resource.h>

#include "actor/memory.h"
#include "base/data/mem_large.h"
#include "base/os/clock.h"
#include "node/os/machine.h"
#include "node/server/server.h"
#include "node/telemetry/metrics.h"

#define AT(row, field) offsetof(struct row, field), NULL
#define COUNT(table)   (sizeof(table) / sizeof((table)[0]))

/* ---- the process -------------------------------------------------------- */

struct process {
    uint64_t cpu_us, resident_bytes, open_files, files_max;
};

/* These metrics have the standard names and meanings used by all Prometheus
 * client libraries. */
static const ht_metric process_table[] = {
    {"process_cpu_seconds_total",
     "User and system CPU time used by the process.", HT_SECONDS_TOTAL,
     AT(process, cpu_us)},
    {"process_resident_memory_bytes", "Resident memory of the process.",
     HT_GAUGE, AT(process, resident_bytes)},
    {"process_open_fds", "Open file descriptors.", HT_GAUGE,
     AT(process, open_files)},
    {"process_max_fds", "Maximum number of open file descriptors.", HT_GAUGE,
     AT(process, files_max)},
};

static uint64_t open_files(void)
{
    DIR *dir = opendir("/proc/self/fd");
    uint64_t count = 0;

    if (dir == NULL) {
        return 0;
    }
    while (readdir(dir) != NULL) {
        count++;
    }
    (void)closedir(dir);
    /* Don't count ".", "..", or the descriptor that opendir() itself used. */
    return count > 3 ? count - 3 : 0;
}

static void read_process(ht_metric_rows *rows, void *)
{
    struct process row = {.resident_bytes = hti_machine_resident(),
                          .open_files = open_files()};
    struct rlimit files = {};

    row.cpu_us = hti_read_clock_ns(CLOCK_PROCESS_CPUTIME_ID) / 1000;
    (void)getrlimit(RLIMIT_NOFILE, &files);
    row.files_max = files.rlim_cur;
    ht_metrics_row(rows, &row, NULL);
}

/* ---- memory ------------------------------------------------------------- */

struct memory_row {
    struct hti_memory runtime;
    uint64_t links, spare;
};

#define MEMORY_HELP                                                            \
    "Estimated memory use by category, based on object counts.  `directory` "  \
    "is the registry of names and groups, `links` covers the links to other "  \
    "nodes, and `spare` is memory from large messages that is kept for reuse."

static const ht_metric memory_table[] = {
    {"hardtack_memory_bytes", MEMORY_HELP, HT_GAUGE,
     offsetof(struct memory_row, runtime.actors), "kind=\"actors\""},
    {"hardtack_memory_bytes", MEMORY_HELP, HT_GAUGE,
     offsetof(struct memory_row, runtime.mailboxes), "kind=\"mailboxes\""},
    {"hardtack_memory_bytes", MEMORY_HELP, HT_GAUGE,
     offsetof(struct memory_row, runtime.calls), "kind=\"calls\""},
    {"hardtack_memory_bytes", MEMORY_HELP, HT_GAUGE,
     offsetof(struct memory_row, runtime.timers), "kind=\"timers\""},
    {"hardtack_memory_bytes", MEMORY_HELP, HT_GAUGE,
     offsetof(struct memory_row, runtime.stacks), "kind=\"stacks\""},
    {"hardtack_memory_bytes", MEMORY_HELP, HT_GAUGE,
     offsetof(struct memory_row, runtime.directory), "kind=\"directory\""},
    {"hardtack_memory_bytes", MEMORY_HELP, HT_GAUGE,
     offsetof(struct memory_row, links), "kind=\"links\""},
    {"hardtack_memory_bytes", MEMORY_HELP, HT_GAUGE,
     offsetof(struct memory_row, spare), "kind=\"spare\""},
};

static void read_memory(ht_metric_rows *rows, void *arg)
{
    struct memory_row row = {.links = hti_cluster_bytes(arg),
                             .spare = hti_large_spare_bytes()};

    hti_memory_count(arg, &row.runtime);
    ht_metrics_row(rows, &row, NULL);
}

/* ---- the node ----------------------------------------------------------- */

struct node_row {
    uint64_t started_us, ready;
    struct hti_unauthenticated_stats unauthenticated;
};

static const ht_metric node_table[] = {
    {"hardtack_node_start_time_seconds",
     "Unix time at which the node started, which also identifies its "
     "incarnation.",
     HT_SECONDS, AT(node_row, started_us)},
    {"hardtack_node_ready",
     "Whether the node is ready, as reported by /readyz.", HT_FLAG,
     AT(node_row, ready)},
    {"hardtack_strangers",
     "Connections from nodes that have not authenticated yet.", HT_GAUGE,
     AT(node_row, unauthenticated.waiting)},
    {"hardtack_strangers_evicted_total",
     "Handshakes aborted to make room for newer ones.", HT_COUNTER,
     AT(node_row, unauthenticated.evicted)},
    {"hardtack_strangers_suspect_total",
     "Connections from addresses that had failed to authenticate too often.",
     HT_COUNTER, AT(node_row, unauthenticated.suspect)},
};

static void read_node(ht_metric_rows *rows, void *arg)
{
    struct hti_server *server = hti_server_of(arg);
    struct node_row row = {.started_us = server->incarnation};
    char why[1];

    row.ready = !hti_server_unready(server, why, sizeof(why));
    hti_unauthenticated_stats(&server->unauthenticated, &row.unauthenticated);
    ht_metrics_row(rows, &row, NULL);
}

static const ht_metric name_table[] = {
    {"hardtack_node_info",
     "Always 1.  The labels give the node's name and version.", HT_FLAG, 0,
     NULL},
};

static void read_name(ht_metric_rows *rows, void *arg)
{
    const uint64_t one = 1;

    ht_metrics_row(rows, &one,
                   (const char *[]){"node", ht_node_name(arg), "version",
                                    ht_version(), NULL});
}

static const ht_metric certificate_table[] = {
    {"hardtack_certificate_expiry_time_seconds",
     "Unix time at which the certificate in use expires.", HT_SECONDS, 0,
     "of=\"node\""},
};

static void read_certificate(ht_metric_rows *rows, void *arg)
{
    struct hti_tls *tls = hti_server_tls(hti_server_of(arg));
    uint64_t end_us = hti_tls_expiry(tls) * 1000000;

    hti_tls_unref(tls);
    ht_metrics_row(rows, &end_us, NULL);
}

ht_err hti_server_register_metrics(ht_node *node)
{
    ht_err err = hti_rt_show_metrics(node);

    if (err == HT_OK) {
        err = ht_metrics_add(node, process_table, COUNT(process_table),
                             read_process, node);
    }
    if (err == HT_OK) {
        err = ht_metrics_add(node, memory_table, COUNT(memory_table),
                             read_memory, node);
    }
    if (hti_server_of(node)->child != NULL) {
        /* The remaining metrics describe the whole node, so a subprocess leaves
         * them to its parent. */
        return err;
    }
    if (err == HT_OK) {
        err = hti_cluster_show_metrics(node);
    }
    if (err == HT_OK) {
        err = ht_metrics_add(node, node_table, COUNT(node_table), read_node,
                             node);
    }
    if (err == HT_OK &&
        hti_server_of(node)->settings->c.tls_cert_file != NULL) {
        err =
            ht_metrics_add(node, certificate_table, 1, read_certificate, node);
    }
    return err == HT_OK ? ht_metrics_add(node, name_table, 1, read_name, node)
                        : err;
}

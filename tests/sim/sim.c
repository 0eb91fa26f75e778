/* SPDX-License-Identifier: Apache-2.0 */
/* sim.c - simulated time, nodes and faults. */
#include "tests/sim/sim.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/sim_internal.h"

#define TURN_BUDGET 64

/* ---- chance ------------------------------------------------------------- */

/* splitmix64 (S. Vigna, public domain algorithm): one word of state. */
uint64_t sim_random(struct sim *sim)
{
    uint64_t z = (sim->rng += 0x9e3779b97f4a7c15u);

    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

unsigned sim_below(struct sim *sim, unsigned n)
{
    return n == 0 ? 0 : (unsigned)(sim_random(sim) % n);
}

void sim_note(struct sim *sim, const char *format, ...)
{
    char line[512];
    va_list ap;

    va_start(ap, format);
    vsnprintf(line, sizeof(line), format, ap);
    va_end(ap);
    sim->signature = sim->signature * 1099511628211u ^ sim->now_ms;
    for (const char *p = line; *p != '\0'; p++) {
        sim->signature = (sim->signature ^ (uint8_t)*p) * 1099511628211u;
    }
    if (sim->options.trace) {
        printf("[%7llu] %s\n", (unsigned long long)sim->now_ms, line);
    }
}

void sim_violation(struct sim *sim, const char *format, ...)
{
    va_list ap;

    sim->violations++;
    printf("seed %llu, %llu ms: ", (unsigned long long)sim->options.seed,
           (unsigned long long)sim->now_ms);
    va_start(ap, format);
    vprintf(format, ap);
    va_end(ap);
    printf("\n");
}

/* ---- a node's host ------------------------------------------------------ */

static uint64_t host_now(void *arg)
{
    const struct sim_node *n = arg;

    return n->sim->now_ms * 1000000u;
}

static void host_random(void *arg, void *buf, size_t len)
{
    struct sim_node *n = arg;
    uint8_t *p = buf;

    for (size_t i = 0; i < len; i++) {
        p[i] = (uint8_t)sim_random(n->sim);
    }
}

static void host_wake(void *arg, unsigned sched)
{
    (void)arg;
    (void)sched; /* every node runs until nothing is left to do */
}

static const struct hti_host_ops sim_host = {
    .now_ns = host_now,
    .random = host_random,
    .wake = host_wake,
    .pool_inline = true,
};

static void
node_log(ht_log_level level, const char *id, const char *text, void *arg)
{
    struct sim_node *n = arg;

    (void)level;
    sim_note(n->sim, "%s > %s %s", n->name, id, text);
    if (n->sim->sick != NULL && strcmp(id, "HT-NODE-DOWN") == 0) {
        n->downs++;
        if (n != n->sim->sick && strstr(text, n->sim->sick->name) == NULL) {
            sim_violation(n->sim, "%s: a healthy pair goes down: %s", n->name,
                          text);
        }
    }
}

/* Each seed has a node of the release before, and up to two of this one.  The
 * others may change their release with each start. */
static bool is_older(struct sim *sim, unsigned node)
{
    uint64_t place = (sim->options.seed + node) % sim->nodes_count;

    return place == 0 || (place > 2 && sim_below(sim, 4) == 0);
}

static void node_start(struct sim *sim, unsigned i)
{
    struct sim_node *n = &sim->nodes[i];
    struct hti_rt_config rt = {
        .name = n->name,
        .scheds = 1,
        .single_threaded = true,
        .pool_threads = 1,
        .local_handle = HTI_LOCAL_HANDLE,
        .host = &sim_host,
        .host_arg = n,
    };
    struct hti_cluster_config config = {
        .name = n->name,
        .connection_string = n->address,
        .keys = sim->keys,
        .connect_ms = 5000,
        .handshake_ms = 5000,
        .heartbeat_ms = 1000,
        .silence_ms = 5000,
        .redial_min_ms = 100,
        .redial_max_ms = sim->options.step_ms != 0 ? 30000 : 5000,
        .hidden = n->hidden,
        .transitive = sim->way == SIM_TRANSITIVE && !n->hidden,
        .encryption = HT_ENCRYPT_NONE,
        .outbox_bytes_max = sim->outbox_bytes_max,
        .calls_max = 65536,
        .frame_max = 16u << 20,
        .message_max = 64u << 20,
    };
    ht_err err;

    n->is_older = is_older(sim, i);
    config.lacks =
        n->is_older ? HTI_CAP_MEMBERS | HTI_CAP_STREAM | HTI_CAP_FLOW : 0;
    n->incarnation++;
    n->calls_started = 0;
    n->calls_ended = 0;
    n->timers_started = 0;
    n->timers_fired = 0;
    n->casts = 0;
    n->monitors_count = 0;
    n->waits_count = 0;
    n->draining = false;
    n->frozen_ms = 0;
    n->tick_ms = sim->now_ms;
    n->timer_ms = UINT64_MAX;
    config.incarnation = n->incarnation;
    host_random(n, rt.instance, sizeof(rt.instance));
    hti_log_init(&rt.log, node_log, n, HT_LOG_DEBUG);
    err = hti_rt_new(&rt, &n->node);
    assert(err == HT_OK);
    err = hti_cluster_new(n->node, &config, &sim_cluster_io, n, &n->cluster);
    assert(err == HT_OK);
    hti_sched_enter(n->node, 0);
    sim_note(sim, "%s starts, incarnation %llu", n->name,
             (unsigned long long)n->incarnation);
    sim_work_start(n);
    hti_sched_leave(n->node);
}

bool sim_is_frozen(const struct sim *sim, unsigned node)
{
    return sim->nodes[node].frozen_ms > sim->now_ms;
}

static uint64_t node_next(const struct sim_node *n)
{
    uint64_t next = n->tick_ms < n->timer_ms ? n->tick_ms : n->timer_ms;

    return next < n->frozen_ms ? n->frozen_ms : next;
}

/* Runs a node until it has nothing to do. */
static bool node_turn(struct sim_node *n)
{
    struct hti_turn turn;
    bool worked = false;

    hti_sched_enter(n->node, 0);
    do {
        turn = hti_sched_turn(n->node, 0, TURN_BUDGET);
        worked = worked || turn.more;
    } while (turn.more);
    hti_sched_leave(n->node);
    n->timer_ms = turn.deadline_ns == UINT64_MAX
                      ? UINT64_MAX
                      : (turn.deadline_ns + 999999u) / 1000000u;
    return worked;
}

static void node_free(struct sim_node *n, bool tell_peers)
{
    if (n->node == NULL) {
        return;
    }
    sim_net_drop_node(n->sim, n->index, tell_peers);
    hti_cluster_stop(n->cluster);
    hti_rt_stop(n->node);
    for (unsigned i = 0; i < 1000 && !hti_rt_is_quiet(n->node); i++) {
        (void)node_turn(n);
    }
    if (!hti_rt_is_quiet(n->node) || !hti_cluster_is_quiet(n->cluster)) {
        sim_violation(n->sim, "%s does not end", n->name);
    }
    hti_rt_free(n->node);
    hti_cluster_free(n->cluster);
    n->node = NULL;
    n->cluster = NULL;
}

/* Stops a node as a program does: first its actors end, then its links
 * close. */
static void node_stop(struct sim_node *n)
{
    sim_note(n->sim, "%s stops", n->name);
    hti_rt_stop(n->node);
    for (unsigned i = 0; i < 1000 && !hti_rt_is_quiet(n->node); i++) {
        (void)node_turn(n);
        sim_net_flush(n->sim);
    }
    hti_cluster_stop(n->cluster);
    sim_net_flush(n->sim);
    node_free(n, true);
}

/* ---- time --------------------------------------------------------------- */

static void settle(struct sim *sim)
{
    bool again;

    do {
        again = false;
        for (unsigned i = 0; i < sim->all_count; i++) {
            if (sim->nodes[i].node != NULL && !sim_is_frozen(sim, i)) {
                again = node_turn(&sim->nodes[i]) || again;
            }
        }
        sim_net_flush(sim);
    } while (again);
}

static uint64_t next_event(struct sim *sim)
{
    uint64_t next = sim_net_next(sim);

    if (sim->options.step_ms != 0 && next != UINT64_MAX && next > sim->now_ms) {
        next += sim->options.step_ms - 1 - (next - 1) % sim->options.step_ms;
    }
    for (unsigned i = 0; i < sim->all_count; i++) {
        const struct sim_node *n = &sim->nodes[i];
        if (n->node != NULL) {
            uint64_t at = node_next(n);
            next = at < next ? at : next;
        }
    }
    return next;
}

void sim_run(struct sim *sim, uint64_t for_ms)
{
    uint64_t until = sim->now_ms + for_ms;

    settle(sim);
    for (;;) {
        uint64_t next = next_event(sim);
        if (next > until) {
            break;
        }
        /* A deadline in the past is due now; time never goes back. */
        sim->now_ms = next > sim->now_ms ? next : sim->now_ms;
        for (unsigned i = 0; i < sim->all_count; i++) {
            struct sim_node *n = &sim->nodes[i];
            if (n->node != NULL && n->tick_ms <= sim->now_ms &&
                !sim_is_frozen(sim, i)) {
                n->tick_ms = UINT64_MAX;
                uint64_t at = hti_cluster_tick(n->cluster, sim->now_ms);
                n->tick_ms = at < n->tick_ms ? at : n->tick_ms;
            }
        }
        while (sim_net_step(sim)) {
            settle(sim);
        }
        settle(sim);
    }
    /* Handlers that take long have let time pass (sim_work.c). */
    sim->now_ms = until > sim->now_ms ? until : sim->now_ms;
    settle(sim);
}

uint64_t sim_now(const struct sim *sim)
{
    return sim->now_ms;
}

unsigned sim_nodes(const struct sim *sim)
{
    return sim->nodes_count;
}

/* ---- life --------------------------------------------------------------- */

struct sim *sim_new(const struct sim_options *options)
{
    static const char cookie[] = "a cookie that all of them share, 0123456789";
    struct sim *sim = calloc(1, sizeof(*sim));
    ht_bytes bytes = {cookie, sizeof(cookie) - 1};
    ht_err err;

    assert(sim != NULL);
    sim->options = *options;
    sim->now_ms = 1000;
    sim->rng = options->seed;
    TAILQ_INIT(&sim->conns);
    TAILQ_INIT(&sim->dials);
    sim->nodes_count =
        options->nodes != 0 ? options->nodes : 2 + sim_below(sim, 7);
    sim->latency_ms = options->step_ms != 0 ? 1 : 1 + sim_below(sim, 50);
    sim->mode = sim_below(sim, 2) ? HTI_MODE_COOKIE : HTI_MODE_NONE;
    sim->way = (enum sim_way)sim_below(sim, 3);
    sim->outbox_bytes_max = sim_below(sim, 2) ? 8u << 20 : 32u << 10;
    sim->all_count = sim->nodes_count + SIM_CLIENTS_MAX;
    err = hti_keyring_new(&bytes, 1, NULL, 0, "sim", HTI_KDF_FAST, &sim->keys);
    assert(err == HT_OK);
    for (unsigned i = 0; i < sim->all_count; i++) {
        struct sim_node *n = &sim->nodes[i];
        n->sim = sim;
        n->index = i;
        n->hidden = i >= sim->nodes_count;
        snprintf(n->name, sizeof(n->name), "%c%u@sim", n->hidden ? 'c' : 'n',
                 i);
        if (!n->hidden) {
            snprintf(n->address, sizeof(n->address), "sim:%u", i + 1);
            node_start(sim, i);
        }
    }
    return sim;
}

void sim_free(struct sim *sim)
{
    if (sim == NULL) {
        return;
    }
    sim->sick = NULL;
    for (unsigned i = 0; i < sim->all_count; i++) {
        node_free(&sim->nodes[i], true);
    }
    sim_net_free(sim);
    hti_keyring_unref(sim->keys);
    free(sim);
}

static void dial(struct sim *sim, unsigned from, const char *address)
{
    struct sim_node *n = &sim->nodes[from];
    struct hti_target target = {
        .address = address,
        .encryption = HT_ENCRYPT_NONE,
    };
    ht_err err;

    if (n->node != NULL) {
        err = hti_cluster_connect(n->cluster, &target, false, NULL, NULL);
        if (err != HT_OK) {
            sim_violation(sim, "%s cannot dial: %s", n->name, ht_errname(err));
        }
    }
}

/* In every pair at least one node keeps dialling.  In some both do, so that
 * connections cross, and some dial a second address.  Transitive nodes dial the
 * first one, learn about the others, and dial each other all at once. */
static void connect_node(struct sim *sim, unsigned i)
{
    if (sim->way == SIM_BY_LIST) {
        dial(sim, i, SIM_LIST_ADDRESS);
        return;
    }
    if (sim->way == SIM_TRANSITIVE) {
        if (i != 0) {
            dial(sim, i, sim->nodes[0].address);
        } else if (sim->nodes_count > 1) {
            dial(sim, 0, sim->nodes[1].address);
        }
        return;
    }
    for (unsigned j = 0; j < sim->nodes_count; j++) {
        if (i != j && (i < j || sim_below(sim, 2))) {
            dial(sim, i, sim->nodes[j].address);
        }
        if (i != j && sim_below(sim, 4) == 0) {
            char second[40];

            snprintf(second, sizeof second, "+%s", sim->nodes[j].address);
            dial(sim, i, second);
        }
    }
}

void sim_connect_all(struct sim *sim)
{
    for (unsigned i = 0; i < sim->nodes_count; i++) {
        connect_node(sim, i);
    }
}

/* ---- faults ------------------------------------------------------------- */

void sim_crash(struct sim *sim, unsigned node)
{
    struct sim_node *n = &sim->nodes[node];

    if (n->node != NULL) {
        sim_note(sim, "%s crashes", n->name);
        node_free(n, sim_below(sim, 2) != 0);
    }
}

void sim_drain(struct sim *sim, unsigned node)
{
    struct sim_node *n = &sim->nodes[node];

    if (n->node != NULL && !n->draining && !sim_is_frozen(sim, node)) {
        sim_note(sim, "%s drains", n->name);
        n->draining = true;
        hti_cluster_leave(n->cluster, 1000, "drains");
        hti_rt_refuse(n->node);
    }
}

void sim_stop(struct sim *sim, unsigned node)
{
    if (sim->nodes[node].node != NULL) {
        sim->nodes[node].frozen_ms = 0;
        node_stop(&sim->nodes[node]);
    }
}

void sim_client(struct sim *sim)
{
    unsigned i = sim->nodes_count + sim_below(sim, SIM_CLIENTS_MAX);
    struct sim_node *n = &sim->nodes[i];
    struct hti_target target = {
        .address = sim->nodes[sim_below(sim, sim->nodes_count)].address,
        .encryption = HT_ENCRYPT_NONE,
    };

    if (n->node == NULL) {
        node_start(sim, i);
        if (hti_cluster_connect(n->cluster, &target, true, NULL, NULL) !=
            HT_OK) {
            sim_violation(sim, "%s cannot dial", n->name);
        }
    } else if (sim_below(sim, 2)) {
        node_stop(n);
    } else {
        sim_crash(sim, i);
    }
}

void sim_restart(struct sim *sim, unsigned node)
{
    if (sim->nodes[node].node == NULL) {
        node_start(sim, node);
        connect_node(sim, node);
    }
}

void sim_freeze(struct sim *sim, unsigned node, uint64_t for_ms)
{
    struct sim_node *n = &sim->nodes[node];

    if (n->node != NULL && !sim_is_frozen(sim, node)) {
        sim_note(sim, "%s stands still for %llu ms", n->name,
                 (unsigned long long)for_ms);
        n->frozen_ms = sim->now_ms + for_ms;
    }
}

void sim_cut(struct sim *sim)
{
    struct sim_conn *conn = sim_net_random(sim);

    if (conn != NULL && (!sim->options.only_cuts ||
                         (!sim->nodes[conn->end[0].node].is_older &&
                          !sim->nodes[conn->end[1].node].is_older))) {
        sim_net_cut(sim, conn);
    }
}

void sim_silence(struct sim *sim)
{
    struct sim_conn *conn = sim_net_random(sim);

    if (conn != NULL) {
        sim_note(sim, "silence on conn %llu", (unsigned long long)conn->id);
        conn->silent = true;
    }
}

void sim_partition(struct sim *sim, unsigned a, unsigned b, bool on)
{
    struct sim_conn *conn;

    sim_note(sim, "partition %u %u %s", a, b, on ? "on" : "off");
    sim->partitioned[a][b] = sim->partitioned[b][a] = on;
    TAILQ_FOREACH (conn, &sim->conns, entry) {
        unsigned x = conn->end[0].node;
        unsigned y = conn->end[1].node;
        if (on && ((x == a && y == b) || (x == b && y == a))) {
            conn->silent = true;
        }
    }
}

void sim_heal(struct sim *sim)
{
    sim_note(sim, "heal");
    memset(sim->partitioned, 0, sizeof(sim->partitioned));
    for (unsigned i = 0; i < sim->all_count; i++) {
        sim->nodes[i].frozen_ms = 0;
        sim->nodes[i].is_lossy = false;
    }
    for (unsigned i = 0; i < sim->all_count; i++) {
        if (sim->nodes[i].draining || sim->nodes[i].hidden) {
            sim_stop(sim, i);
        }
    }
    for (unsigned i = 0; i < sim->nodes_count; i++) {
        sim_restart(sim, i);
    }
}

void sim_act(struct sim *sim)
{
    struct sim_node *n = &sim->nodes[sim_below(sim, sim->all_count)];

    if (n->node != NULL && !sim_is_frozen(sim, n->index)) {
        hti_sched_enter(n->node, 0);
        sim_work_act(n);
        hti_sched_leave(n->node);
    }
}

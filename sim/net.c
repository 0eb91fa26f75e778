/* SPDX-License-Identifier: Apache-2.0 */
/* net.c - the simulated network, which replaces real sockets underneath the
 * cluster code.  It opens connections between simulated nodes, delivers their
 * bytes after a delay, and cuts connections. */
#include "sim/net.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/state/state.h"
#include "node/server/server.h"

static bool is_lost(struct sim *sim, unsigned from, unsigned to)
{
    return (sim->nodes[from].is_lossy || sim->nodes[to].is_lossy) &&
           sim_below(sim, 2) == 0;
}

/* Chooses how many of the `len` remaining bytes to transfer at a time.  The
 * number is random, unless options.step_ms turns splitting off. */
static size_t fragment_len(struct sim *sim, size_t len)
{
    return sim->options.step_ms != 0 ? len : 1 + sim_below(sim, (unsigned)len);
}

/* ---- dialling ----------------------------------------------------------- */

static void
io_dial(void *arg, uint64_t dial_id, const struct hti_target *target)
{
    struct sim_node *n = arg;
    struct sim_dial *dial = sim_need(calloc(1, sizeof(*dial)));

    dial->at_ms = n->sim->now_ms + 1 + sim_below(n->sim, n->sim->latency_ms);
    dial->dial_id = dial_id;
    dial->only_port = target->only_port;
    dial->from = n->index;
    dial->to =
        strcmp(target->address, SIM_LIST_ADDRESS) == 0 ? SIM_LIST : SIM_NOBODY;
    for (unsigned i = 0; i < n->sim->nodes_count; i++) {
        /* A node is also reachable at its address prefixed with "+". */
        if (strcmp(n->sim->nodes[i].address,
                   target->address + (target->address[0] == '+')) == 0) {
            dial->to = i;
        }
    }
    TAILQ_INSERT_TAIL(&n->sim->dials, dial, entry);
}

static void io_tick_at(void *arg, uint64_t at_ms)
{
    struct sim_node *n = arg;

    if (at_ms < n->tick_ms) {
        n->tick_ms = at_ms;
    }
}

const struct hti_cluster_io sim_cluster_io = {
    .dial = io_dial,
    .tick_at = io_tick_at,
};

/* ---- one end of a stream ------------------------------------------------ */

static void end_wake(void *io_arg)
{
    struct sim_end *end = io_arg;

    end->dirty = true;
}

static void end_close(void *io_arg, ht_err why)
{
    struct sim_end *end = io_arg;

    if (!end->closing) {
        end->closing = true;
        end->close_why = why;
    }
}

static bool end_cert_matches(void *, const char *, bool)
{
    return true;
}

/* Handles a link's request to resume reading.  There is nothing to do, because
 * the simulator checks on every step whether the link is ready to read. */
static void end_read(void *)
{
}

static const struct hti_link_io end_io = {
    .wake = end_wake,
    .read = end_read,
    .close = end_close,
    .cert_matches = end_cert_matches,
};

static uint64_t relay_rtt_ns(void *)
{
    return 20000;
}

static const struct hti_link_io relayed_io = {
    .wake = end_wake,
    .read = end_read,
    .close = end_close,
    .cert_matches = end_cert_matches,
    .rtt_ns = relay_rtt_ns,
};

static struct sim_end *other_end(struct sim_end *end)
{
    return &end->conn->end[end == &end->conn->end[0]];
}

/* Sends a chunk to the end `to`, and computes when it will arrive.  A stream
 * preserves order, so a chunk never arrives before the previous one. */
static void
send_chunk(struct sim *sim, struct sim_end *to, const uint8_t *data, size_t len)
{
    struct sim_chunk *last = TAILQ_LAST(&to->in, sim_chunks);
    struct sim_chunk *chunk = sim_need(malloc(sizeof(*chunk) + len));
    uint64_t at =
        sim->now_ms + sim->distance_ms + 1 + sim_below(sim, sim->latency_ms);

    to->busy_ns = MAX(to->busy_ns, sim->now_ms * 1000000) + len * sim->byte_ns;
    at += to->busy_ns / 1000000 - sim->now_ms;
    /* Model TCP retransmission, whose timeout doubles with each loss. */
    for (uint64_t wait_ms = 200;
         wait_ms < 60000 && is_lost(sim, other_end(to)->node, to->node);
         wait_ms *= 2) {
        at += wait_ms;
    }
    chunk->at_ms = last != NULL && last->at_ms > at ? last->at_ms : at;
    chunk->len = len;
    if (len > 0) {
        memcpy(chunk->data, data, len);
    }
    TAILQ_INSERT_TAIL(&to->in, chunk, entry);
}

/* Marks this end as closed, and tells its link that the stream has ended, as a
 * real transport would. */
static void report_closed(struct sim *sim, struct sim_end *end, ht_err why)
{
    struct hti_link_conn *link_conn = end->link_conn;

    if (link_conn == NULL) {
        return;
    }
    end->link_conn = NULL;
    end->closing = false;
    sim_note(sim, "%s > conn %llu closed: %s", sim->nodes[end->node].name,
             (unsigned long long)end->conn->id,
             why == HT_OK ? "end of stream" : ht_errname(why));
    hti_link_conn_closed(link_conn, why, "");
}

static void flush_end(struct sim *sim, struct sim_end *end);

/* Closes this end, and sends end-of-stream to the other one unless the
 * connection is silent. */
static void close_end(struct sim *sim, struct sim_end *end, ht_err why)
{
    if (sim->options.writes_last_bytes) {
        flush_end(sim, end);
    }
    if (end->link_conn == NULL) {
        return;
    }
    report_closed(sim, end, why);
    if (!end->conn->silent) {
        send_chunk(sim, other_end(end), NULL, 0);
    }
}

/* Writes out everything that the link has queued, in pieces of random size. */
static void flush_end(struct sim *sim, struct sim_end *end)
{
    struct iovec iov;

    while (end->link_conn != NULL &&
           hti_link_conn_peek(end->link_conn, &iov, 1) == 1) {
        size_t len = fragment_len(sim, iov.iov_len);

        if (!end->conn->silent) {
            send_chunk(sim, other_end(end), iov.iov_base, len);
        }
        hti_link_conn_written(end->link_conn, len);
    }
}

void sim_net_flush(struct sim *sim)
{
    struct sim_conn *conn;

    TAILQ_FOREACH (conn, &sim->conns, entry) {
        for (unsigned i = 0; i < 2; i++) {
            struct sim_end *end = &conn->end[i];
            if (!(end->dirty || end->closing) ||
                sim_is_frozen(sim, end->node)) {
                continue;
            }
            while (end->link_conn != NULL && end->dirty) {
                end->dirty = false;
                flush_end(sim, end);
                end->dirty = !hti_link_conn_sleep(end->link_conn);
            }
            if (end->closing) {
                close_end(sim, end, end->close_why);
            }
        }
    }
}

/* ---- handling due events ------------------------------------------------- */

static void tick_end(struct sim *sim, struct sim_end *end)
{
    uint64_t deadline = UINT64_MAX;
    ht_err err = hti_link_conn_tick(end->link_conn, sim->now_ms, &deadline);

    end->tick_ms = deadline;
    if (err != HT_OK) {
        close_end(sim, end, err);
    }
}

/* Checks that both ends of a connection agree on their link's generation, the
 * serial number that distinguishes successive links between the same two nodes.
 * They must agree, because either both nodes end a generation or neither
 * does. */
static void check_generation(struct sim *sim, const struct sim_conn *conn)
{
    const struct hti_link_conn *a = conn->end[0].link_conn,
                               *b = conn->end[1].link_conn;

    if (a != NULL && b != NULL && a->is_counted && b->is_counted &&
        a->link->stream.generation != b->link->stream.generation) {
        sim_violation(sim, "conn %llu carries two generations",
                      (unsigned long long)conn->id);
    }
}

/* Delivers the oldest chunk in transit to this end, in pieces of random
 * size. */
static void deliver(struct sim *sim, struct sim_end *end)
{
    struct sim_chunk *chunk = TAILQ_FIRST(&end->in);
    size_t at = 0;

    TAILQ_REMOVE(&end->in, chunk, entry);
    if (end->link_conn != NULL && chunk->len == 0) {
        report_closed(sim, end, HT_OK);
    }
    while (end->link_conn != NULL && at < chunk->len) {
        size_t n = fragment_len(sim, chunk->len - at);
        ht_err err = hti_link_conn_receive(end->link_conn, sim->now_ms,
                                           chunk->data + at, n);
        at += n;
        if (err != HT_OK) {
            close_end(sim, end, err);
        } else if (end->tick_ms > sim->now_ms) {
            tick_end(sim, end);
        }
    }
    check_generation(sim, end->conn);
    sim->signature = sim->signature * 1099511628211u ^ chunk->len;
    free(chunk);
}

static bool make_end(struct sim *sim, struct sim_end *end, uint64_t dial_id)
{
    struct sim_node *n = &sim->nodes[end->node];
    struct hti_link_params params = {
        .dial_id = dial_id,
        .address = sim->nodes[other_end(end)->node].address,
        .mode = sim->mode,
        .keys = sim->keys,
        .tls_key =
            sim->mode == HTI_MODE_COOKIE ? hti_keyring_at(sim->keys, 0) : NULL,
        .exporter = end->conn->exporter,
    };
    ht_err err = hti_cluster_link(n->cluster, &params,
                                  sim->is_relayed ? &relayed_io : &end_io, end,
                                  sim->now_ms, &end->link_conn);

    if (err != HT_OK) {
        end->link_conn = NULL;
        return false;
    }
    end->dirty = true;
    end->tick_ms = sim->now_ms;
    return true;
}

/* A dial sends this many SYN packets before its 5 s timeout: one immediately,
 * one after 1 s, and one after 3 s. */
#define SYNS 3

/* Completes a dial, by reporting a timeout, a refusal or an open port, or by
 * creating the connection. */
static void complete_dial(struct sim *sim, struct sim_dial *dial)
{
    struct sim_node *from = &sim->nodes[dial->from];
    struct sim_conn *conn;

    if (from->node == NULL) {
        return;
    }
    if (dial->lost == SYNS) {
        hti_cluster_dial_failed(from->cluster, dial->dial_id, HT_ETIMEDOUT,
                                "no answer");
        return;
    }
    if (dial->to == SIM_NOBODY || sim->nodes[dial->to].node == NULL ||
        hti_server_of(sim->nodes[dial->to].node)->stopped_listening) {
        hti_cluster_dial_refused(from->cluster, dial->dial_id);
        hti_cluster_dial_failed(from->cluster, dial->dial_id, HT_ENOCONN,
                                "refused");
        return;
    }
    if (dial->only_port) {
        hti_cluster_port_open(from->cluster, dial->dial_id);
        return;
    }
    conn = sim_need(calloc(1, sizeof(*conn)));
    conn->id = ++sim->next_conn;
    for (unsigned i = 0; i < 2; i++) {
        conn->end[i].conn = conn;
        TAILQ_INIT(&conn->end[i].in);
    }
    conn->end[0].node = dial->from;
    conn->end[1].node = dial->to;
    for (size_t i = 0; i < sizeof(conn->exporter); i++) {
        conn->exporter[i] = (uint8_t)sim_random(sim);
    }
    TAILQ_INSERT_TAIL(&sim->conns, conn, entry);
    sim_note(sim, "%s > conn %llu to %s", from->name,
             (unsigned long long)conn->id, sim->nodes[dial->to].name);
    if (!make_end(sim, &conn->end[0], dial->dial_id)) {
        hti_cluster_dial_failed(from->cluster, dial->dial_id, HT_ENOMEM,
                                "no link");
    } else if (!make_end(sim, &conn->end[1], 0)) {
        send_chunk(sim, &conn->end[0], NULL, 0);
    }
}

/* Returns the next chunk in transit to this end, or NULL if there is none or
 * the link is not reading at the moment. */
static struct sim_chunk *next_chunk(const struct sim_end *end)
{
    return TAILQ_EMPTY(&end->in) || end->link_conn == NULL ||
                   hti_link_conn_may_read(end->link_conn)
               ? TAILQ_FIRST(&end->in)
               : NULL;
}

static uint64_t end_next(const struct sim *sim, const struct sim_end *end)
{
    const struct sim_chunk *first = next_chunk(end);
    uint64_t next = end->link_conn != NULL ? end->tick_ms : UINT64_MAX;

    if (first != NULL && first->at_ms < next) {
        next = first->at_ms;
    }
    return sim->nodes[end->node].frozen_ms > next
               ? sim->nodes[end->node].frozen_ms
               : next;
}

/* Returns the time from which neither node involved in a dial is paused. */
static uint64_t dial_resume_ms(const struct sim *sim,
                               const struct sim_dial *dial)
{
    uint64_t from_ms = sim->nodes[dial->from].frozen_ms;
    uint64_t to_ms =
        dial->to < SIM_NODES_MAX ? sim->nodes[dial->to].frozen_ms : 0;

    return from_ms > to_ms ? from_ms : to_ms;
}

uint64_t sim_net_next(struct sim *sim)
{
    uint64_t next = UINT64_MAX;
    struct sim_conn *conn;
    struct sim_dial *dial;

    TAILQ_FOREACH (dial, &sim->dials, entry) {
        uint64_t thaws = dial_resume_ms(sim, dial);
        uint64_t at = thaws > dial->at_ms ? thaws : dial->at_ms;

        next = at < next ? at : next;
    }
    TAILQ_FOREACH (conn, &sim->conns, entry) {
        for (unsigned i = 0; i < 2; i++) {
            uint64_t at = end_next(sim, &conn->end[i]);
            next = at < next ? at : next;
        }
    }
    return next;
}

static void free_conn(struct sim *sim, struct sim_conn *conn)
{
    for (unsigned i = 0; i < 2; i++) {
        struct sim_chunk *chunk;
        while ((chunk = TAILQ_FIRST(&conn->end[i].in)) != NULL) {
            TAILQ_REMOVE(&conn->end[i].in, chunk, entry);
            free(chunk);
        }
    }
    TAILQ_REMOVE(&sim->conns, conn, entry);
    free(conn);
}

/* Advances a dial if it is due.  Returns true if the dial has finished and been
 * freed. */
static bool step_dial(struct sim *sim, struct sim_dial *dial)
{
    if (dial->at_ms > sim->now_ms || dial_resume_ms(sim, dial) > sim->now_ms) {
        return false;
    }
    if (dial->lost < SYNS && dial->from < SIM_NODES_MAX &&
        dial->to < SIM_NODES_MAX &&
        (sim->partitioned[dial->from][dial->to] ||
         sim->nodes[dial->to].is_off || is_lost(sim, dial->from, dial->to))) {
        dial->at_ms = sim->now_ms + (dial->lost++ == 0 ? 1000 : 2000);
        return false;
    }
    if (dial->to == SIM_LIST && !sim_resolver_step(sim, dial)) {
        return false;
    }
    TAILQ_REMOVE(&sim->dials, dial, entry);
    if (dial->to != SIM_LIST) {
        complete_dial(sim, dial);
    }
    free(dial);
    return true;
}

/* Delivers one chunk to this end or ticks its link, choosing at random if both
 * are due.  Returns false if it did neither. */
static bool step_end(struct sim *sim, struct sim_end *end)
{
    const struct sim_chunk *first = TAILQ_FIRST(&end->in);
    bool ticks = end->link_conn != NULL && end->tick_ms <= sim->now_ms;
    bool arrives = first != NULL && first->at_ms <= sim->now_ms;

    if (!(ticks || arrives) || sim_is_frozen(sim, end->node)) {
        return false;
    }
    if (arrives && next_chunk(end) != NULL && !(ticks && sim_below(sim, 2))) {
        deliver(sim, end);
        return true;
    }
    if (ticks) {
        tick_end(sim, end);
    }
    return ticks;
}

bool sim_net_step(struct sim *sim)
{
    bool many = sim->options.step_ms != 0, any = false;
    struct sim_dial *dial, *next_dial;
    struct sim_conn *conn, *next;

    for (dial = TAILQ_FIRST(&sim->dials); dial != NULL && (many || !any);
         dial = next_dial) {
        next_dial = TAILQ_NEXT(dial, entry);
        any = step_dial(sim, dial) || any;
    }
    for (conn = TAILQ_FIRST(&sim->conns); conn != NULL && (many || !any);
         conn = next) {
        next = TAILQ_NEXT(conn, entry);
        while ((many || !any) &&
               (step_end(sim, &conn->end[0]) || step_end(sim, &conn->end[1]))) {
            any = true;
        }
        if (conn->end[0].link_conn == NULL && conn->end[1].link_conn == NULL) {
            free_conn(sim, conn);
        }
    }
    return any;
}

/* ---- faults ------------------------------------------------------------- */

/* Truncates the bytes in transit to this end at a random point, and ends the
 * stream there. */
static void cut_stream(struct sim *sim, struct sim_end *end)
{
    struct sim_chunk *chunk;
    size_t total = 0;
    size_t keep;

    TAILQ_FOREACH (chunk, &end->in, entry) {
        total += chunk->len;
    }
    keep = total > 0 ? sim_below(sim, (unsigned)total + 1) : 0;
    TAILQ_FOREACH (chunk, &end->in, entry) {
        if (chunk->len > keep) {
            chunk->len = keep;
        }
        keep -= chunk->len;
        if (chunk->len == 0) {
            break; /* an empty chunk means end of stream */
        }
    }
    while (chunk != NULL && TAILQ_NEXT(chunk, entry) != NULL) {
        struct sim_chunk *gone = TAILQ_NEXT(chunk, entry);
        TAILQ_REMOVE(&end->in, gone, entry);
        free(gone);
    }
    send_chunk(sim, end, NULL, 0);
}

void sim_net_cut(struct sim *sim, struct sim_conn *conn)
{
    sim_note(sim, "cut conn %llu", (unsigned long long)conn->id);
    sim->cuts += !conn->silent;
    cut_stream(sim, &conn->end[0]);
    cut_stream(sim, &conn->end[1]);
    conn->silent = true; /* drop anything written after the cut */
}

struct sim_conn *sim_net_random(struct sim *sim)
{
    struct sim_conn *conn;
    unsigned n = 0;

    TAILQ_FOREACH (conn, &sim->conns, entry) {
        n++;
    }
    if (n == 0) {
        return NULL;
    }
    n = sim_below(sim, n);
    conn = TAILQ_FIRST(&sim->conns);
    while (n-- > 0) {
        conn = TAILQ_NEXT(conn, entry);
    }
    return conn;
}

/* Removes a node that has ended from the network.  Its own connections close
 * immediately.  Its peers see end-of-stream if `tell_peers` is true, and
 * otherwise hear nothing. */
void sim_net_drop_node(struct sim *sim, unsigned node, bool tell_peers)
{
    struct sim_conn *conn;
    struct sim_dial *dial;
    struct sim_dial *next;

    TAILQ_FOREACH (conn, &sim->conns, entry) {
        for (unsigned i = 0; i < 2; i++) {
            struct sim_end *end = &conn->end[i];
            if (end->node == node && end->link_conn != NULL) {
                report_closed(sim, end, HT_ECLOSED);
                if (tell_peers && !conn->silent) {
                    send_chunk(sim, other_end(end), NULL, 0);
                }
                conn->silent = true;
            }
        }
    }
    for (dial = TAILQ_FIRST(&sim->dials); dial != NULL; dial = next) {
        next = TAILQ_NEXT(dial, entry);
        if (dial->from == node) {
            TAILQ_REMOVE(&sim->dials, dial, entry);
            free(dial);
        }
    }
}

void sim_net_free(struct sim *sim)
{
    struct sim_conn *conn, *next;
    struct sim_dial *dial, *next_dial;

    for (conn = TAILQ_FIRST(&sim->conns); conn != NULL; conn = next) {
        next = TAILQ_NEXT(conn, entry);
        free_conn(sim, conn);
    }
    for (dial = TAILQ_FIRST(&sim->dials); dial != NULL; dial = next_dial) {
        next_dial = TAILQ_NEXT(dial, entry);
        free(dial);
    }
}

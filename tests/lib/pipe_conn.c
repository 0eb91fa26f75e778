/* SPDX-License-Identifier: Apache-2.0 */
/* pipe_conn.c - the in-memory connections of pipe.h, and the faults that a test
 * can inject into them. */
#include "tests/lib/pipe_internal.h"

/* ---- streams ------------------------------------------------------------ */

void pipe_deliver_to(struct pipe_end *end, const void *data, size_t len)
{
    struct pipe_world *w;
    struct pipe_chunk *chunk = must_alloc(sizeof *chunk + len);

    w = end->node != NULL ? end->node->world : other(end)->node->world;
    chunk->at_ms = pipe_now_ms(w) + w->latency_ms;
    chunk->len = len;
    if (len > 0) {
        memcpy(chunk->data, data, len);
    }
    STAILQ_INSERT_TAIL(&end->in, chunk, entry);
}

static void io_wake(void *arg)
{
    struct pipe_end *end = arg;

    end->busy = true;
}

static void io_close(void *arg, ht_err why)
{
    struct pipe_end *end = arg;

    end->closing = true;
    end->why = why;
}

/* Nothing to do, since every round checks whether the link may be read. */
static void io_read(void *)
{
}

static bool io_cert_matches(void *arg, const char *name, bool)
{
    return strcmp(other(arg)->node->name, name) == 0;
}

static const struct hti_link_io link_io = {
    .cert_matches = io_cert_matches,
    .wake = io_wake,
    .read = io_read,
    .close = io_close,
};

static void write_out(struct pipe_end *end)
{
    struct iovec iov;
    int n;

    if (end->link_conn == NULL || !end->busy ||
        (end->stalled && !end->closing)) {
        return;
    }
    end->busy = false;
    do {
        while ((n = hti_link_conn_peek(end->link_conn, &iov, 1)) > 0) {
            pipe_deliver_to(other(end), iov.iov_base, iov.iov_len);
            hti_link_conn_written(end->link_conn, iov.iov_len);
        }
        if (n < 0) {
            io_close(end, (ht_err)n);
            return;
        }
    } while (!hti_link_conn_sleep(end->link_conn));
}

static void end_close(struct pipe_end *end, ht_err why, const char *text)
{
    struct hti_link_conn *link_conn = end->link_conn;

    if (end->closed) {
        return;
    }
    write_out(end);
    end->closed = true;
    end->link_conn = NULL;
    pipe_deliver_to(other(end), NULL, 0);
    if (link_conn != NULL) {
        hti_link_conn_closed(link_conn, why, text);
    }
}

void pipe_end_open(struct pipe_end *end, uint64_t dial_id, bool any_peer)
{
    bool cookie = end->node->world->mode == HTI_MODE_COOKIE;
    struct hti_link_params params = {
        .dial_id = dial_id,
        .mode = end->node->world->mode,
        .keys = end->node->keys,
        .tls_key = cookie ? hti_keyring_at(end->node->keys, 0) : NULL,
        .any_peer = any_peer,
        .erlang = end->conn->erlang,
        .address = other(end)->node != NULL ? other(end)->node->address : "raw",
    };

    /* This call may invoke io_wake() before it returns. */
    if (hti_cluster_link(end->node->cluster, &params, &link_io, end,
                         pipe_now_ms(end->node->world),
                         &end->link_conn) != HT_OK) {
        end->link_conn = NULL;
        end_close(end, HT_OK, NULL);
    }
}

struct pipe_conn *pipe_conn_new(struct pipe_world *w)
{
    struct pipe_conn *conn = must_alloc(sizeof *conn);

    for (unsigned i = 0; i < 2; i++) {
        conn->end[i].conn = conn;
        STAILQ_INIT(&conn->end[i].in);
    }
    TAILQ_INSERT_TAIL(&w->conns, conn, entry);
    return conn;
}

void pipe_conn_free(struct pipe_world *w, struct pipe_conn *conn)
{
    for (unsigned i = 0; i < 2; i++) {
        struct pipe_chunk *chunk;

        while ((chunk = STAILQ_FIRST(&conn->end[i].in)) != NULL) {
            STAILQ_REMOVE_HEAD(&conn->end[i].in, entry);
            free(chunk);
        }
    }
    TAILQ_REMOVE(&w->conns, conn, entry);
    free(conn);
}

struct pipe_chunk *pipe_next_chunk(struct pipe_end *end)
{
    return end->link_conn == NULL || hti_link_conn_may_read(end->link_conn)
               ? STAILQ_FIRST(&end->in)
               : NULL;
}

bool pipe_end_step(struct pipe_end *end)
{
    struct pipe_chunk *chunk = pipe_next_chunk(end);
    uint64_t now_ms;
    ht_err err;

    if (end->node == NULL || end->closed) {
        return false;
    }
    now_ms = pipe_now_ms(end->node->world);
    if (end->closing) {
        end_close(end, end->why, NULL);
        return true;
    }
    if (end->busy && !end->stalled) {
        write_out(end);
        return true;
    }
    if (chunk != NULL && chunk->at_ms <= now_ms) {
        STAILQ_REMOVE_HEAD(&end->in, entry);
        if (chunk->len == 0) {
            end_close(end, HT_OK, NULL);
        } else {
            hti_link_conn_count_received(end->link_conn, chunk->len);
            err = hti_link_conn_receive(end->link_conn, now_ms, chunk->data,
                                        chunk->len);
            if (err != HT_OK) {
                end_close(end, err, NULL);
            }
        }
        free(chunk);
        end->tick_ms = 0;
        return true;
    }
    if (end->tick_ms <= now_ms) {
        end->tick_ms = UINT64_MAX;
        err = hti_link_conn_tick(end->link_conn, now_ms, &end->tick_ms);
        if (err != HT_OK) {
            end_close(end, err, NULL);
        }
        return end->closed || end->busy;
    }
    return false;
}

/* ---- fault injection ---------------------------------------------------- */

void pipe_set_latency(struct pipe_world *w, uint64_t ms)
{
    w->latency_ms = ms;
}

static bool is_between(const struct pipe_conn *conn,
                       const struct pipe_node *a,
                       const struct pipe_node *b)
{
    return (conn->end[0].node == a && conn->end[1].node == b) ||
           (conn->end[0].node == b && conn->end[1].node == a);
}

static size_t trickle(struct pipe_end *from, size_t len)
{
    struct hti_link_conn *to = other(from)->link_conn;
    uint64_t now_ms = pipe_now_ms(from->node->world);
    size_t direct = 0;
    struct iovec iov;
    uint8_t *into;

    while (len-- > 0 && hti_link_conn_peek(from->link_conn, &iov, 1) > 0) {
        if (hti_link_conn_target(to, &into) > 0) {
            memcpy(into, iov.iov_base, 1);
            must(hti_link_conn_filled(to, now_ms, 1));
            direct++;
        } else {
            must(hti_link_conn_receive(to, now_ms, iov.iov_base, 1));
        }
        hti_link_conn_written(from->link_conn, 1);
    }
    return direct;
}

size_t pipe_trickle(struct pipe_node *a, struct pipe_node *b, size_t len)
{
    struct pipe_conn *conn;

    TAILQ_FOREACH (conn, &a->world->conns, entry) {
        struct pipe_end *end = &conn->end[conn->end[1].node == a];

        if (end->node == a && other(end)->node == b && end->stalled) {
            return trickle(end, len);
        }
    }
    abort();
}

void pipe_set_encrypted(struct pipe_world *world)
{
    world->mode = HTI_MODE_COOKIE;
}

void pipe_set_certificates(struct pipe_world *world)
{
    world->mode = HTI_MODE_TLS;
}

static void
cut(struct pipe_node *a, struct pipe_node *b, ht_err why_a, ht_err why_b)
{
    struct pipe_conn *conn;

    TAILQ_FOREACH (conn, &a->world->conns, entry) {
        if (is_between(conn, a, b)) {
            bool dialled = conn->end[0].node == a;

            end_close(&conn->end[0], dialled ? why_a : why_b, "cut");
            end_close(&conn->end[1], dialled ? why_b : why_a, "cut");
        }
    }
}

void pipe_cut(struct pipe_node *a, struct pipe_node *b)
{
    cut(a, b, HT_ECLOSED, HT_ECLOSED);
}

void pipe_break(struct pipe_node *a, struct pipe_node *b)
{
    cut(a, b, HT_EIO, HT_EIO);
}

void pipe_break_half(struct pipe_node *a, struct pipe_node *b)
{
    struct pipe_conn *conn;

    TAILQ_FOREACH (conn, &a->world->conns, entry) {
        struct pipe_end *end = &conn->end[conn->end[1].node == a];
        struct hti_link_conn *link_conn = end->link_conn;

        if (is_between(conn, a, b) && link_conn != NULL) {
            end->closed = true;
            end->link_conn = NULL;
            hti_link_conn_closed(link_conn, HT_EIO, "cut");
        }
    }
}

void pipe_leave(struct pipe_node *a, struct pipe_node *b)
{
    cut(a, b, HT_EIO, HT_ECLOSED);
}

void pipe_stall(struct pipe_node *a, struct pipe_node *b, bool on)
{
    struct pipe_conn *conn;

    TAILQ_FOREACH (conn, &a->world->conns, entry) {
        if (is_between(conn, a, b)) {
            conn->end[conn->end[1].node == a].stalled = on;
        }
    }
}

size_t pipe_connections(struct pipe_world *w)
{
    struct pipe_conn *conn;
    size_t count = 0;

    TAILQ_FOREACH (conn, &w->conns, entry) {
        count++;
    }
    return count;
}

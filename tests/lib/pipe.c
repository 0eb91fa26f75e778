/* SPDX-License-Identifier: Apache-2.0 */
/* pipe.c - the world, its nodes and its clock. */
#include "base/data/bytes.h"
#include "tests/lib/pipe_internal.h"

#define MS UINT64_C(1000000)

uint64_t pipe_now_ms(const struct pipe_world *w)
{
    return w->now_ns / MS;
}

/* ---- the host ----------------------------------------------------------- */

static uint64_t host_now_ns(void *arg)
{
    const struct pipe_node *n = arg;

    return n->world->now_ns;
}

static void host_random(void *arg, void *buf, size_t len)
{
    struct pipe_node *n = arg;
    uint8_t *out = buf;

    for (size_t i = 0; i < len; i++) {
        uint64_t x = n->world->rng;

        x ^= x << 13;
        x ^= x >> 7;
        x ^= x << 17;
        n->world->rng = x;
        out[i] = (uint8_t)(x >> 32);
    }
}

static void host_wake(void *arg, unsigned)
{
    struct pipe_node *n = arg;

    n->woken = true;
}

static const struct hti_host_ops host_ops = {
    .now_ns = host_now_ns,
    .random = host_random,
    .wake = host_wake,
    .pool_inline = true,
};

/* ---- time --------------------------------------------------------------- */

static bool node_step(struct pipe_node *n, uint64_t *next_ms)
{
    uint64_t now_ms = pipe_now_ms(n->world);
    struct hti_round_result turn = {.deadline_ns = UINT64_MAX};
    bool busy = false;

    if (n->node == NULL) {
        return false;
    }
    if (n->tick_ms <= now_ms) {
        uint64_t at_ms;

        n->tick_ms = UINT64_MAX;
        at_ms = hti_cluster_tick(n->cluster, now_ms);
        if (at_ms < n->tick_ms) {
            n->tick_ms = at_ms;
        }
        busy = n->tick_ms <= now_ms;
    }
    n->woken = false;
    if (!n->held) {
        turn = hti_sched_round(n->node, 0, 64);
    }
    if (turn.deadline_ns != UINT64_MAX &&
        (turn.deadline_ns + MS - 1) / MS < *next_ms) {
        *next_ms = (turn.deadline_ns + MS - 1) / MS;
    }
    if (n->tick_ms < *next_ms) {
        *next_ms = n->tick_ms;
    }
    return busy || turn.more || n->woken;
}

/* Gives every node, dial and connection a turn.  Returns whether anything was
 * busy, and sets *next_ms to the time when the next round is due. */
static bool round_step(struct pipe_world *w, uint64_t *next_ms)
{
    struct pipe_conn *conn, *next;
    struct pipe_dial *dial;
    bool busy = false;

    *next_ms = UINT64_MAX;
    for (struct pipe_node *n = w->nodes; n != NULL; n = n->next) {
        busy = node_step(n, next_ms) || busy;
    }
    while (pipe_dials_step(w)) {
        busy = true;
    }
    TAILQ_FOREACH (dial, &w->dials, entry) {
        if (dial->at_ms < *next_ms) {
            *next_ms = dial->at_ms;
        }
    }
    for (conn = TAILQ_FIRST(&w->conns); conn != NULL; conn = next) {
        next = TAILQ_NEXT(conn, entry);
        for (unsigned i = 0; i < 2; i++) {
            struct pipe_end *end = &conn->end[i];
            const struct pipe_chunk *chunk;

            while (pipe_end_step(end)) {
                busy = true;
            }
            chunk = pipe_next_chunk(end);
            if (end->node == NULL || end->closed) {
                continue;
            }
            if (chunk != NULL && chunk->at_ms < *next_ms) {
                *next_ms = chunk->at_ms;
            }
            if (end->tick_ms < *next_ms) {
                *next_ms = end->tick_ms;
            }
        }
        if (conn->end[0].closed && conn->end[1].closed) {
            pipe_conn_free(w, conn);
        }
    }
    return busy;
}

static void settle(struct pipe_world *w, uint64_t *next_ms)
{
    unsigned rounds = 0;

    while (round_step(w, next_ms) || *next_ms <= pipe_now_ms(w)) {
        if (++rounds > 1000000) {
            fprintf(stderr, "pipe: the world does not settle\n");
            abort();
        }
    }
}

void pipe_settle(struct pipe_world *w)
{
    uint64_t next_ms;

    settle(w, &next_ms);
}

bool pipe_until(struct pipe_world *w,
                bool (*done)(void *arg),
                void *arg,
                uint64_t ms)
{
    uint64_t end_ms = pipe_now_ms(w) + ms;
    uint64_t next_ms;

    for (;;) {
        settle(w, &next_ms);
        if (done != NULL && done(arg)) {
            return true;
        }
        if (next_ms > end_ms) {
            w->now_ns = end_ms * MS;
            return done != NULL && done(arg);
        }
        w->now_ns = next_ms * MS;
    }
}

void pipe_run(struct pipe_world *w, uint64_t ms)
{
    (void)pipe_until(w, NULL, NULL, ms);
}

void pipe_stand_still(struct pipe_world *w, uint64_t ms)
{
    w->now_ns += ms * MS;
}

/* ---- nodes -------------------------------------------------------------- */

struct pipe_world *pipe_new(uint64_t seed)
{
    struct pipe_world *w = must_alloc(sizeof *w);

    w->rng = seed * UINT64_C(0x9e3779b97f4a7c15) + 1;
    w->now_ns = 1000 * MS;
    w->incarnation = 1000;
    TAILQ_INIT(&w->conns);
    TAILQ_INIT(&w->dials);
    return w;
}

static void node_keys(struct pipe_node *n)
{
    ht_bytes cookie = hti_bytes_of(n->opts.cookie != NULL
                                       ? n->opts.cookie
                                       : "0123456789abcdef0123456789abcdef");
    const char *role = n->opts.role_cookie;
    const ht_bytes cookies[] = {cookie, hti_bytes_of(role != NULL ? role : "")};
    ht_bytes ractor = hti_bytes_of(
        n->opts.ractor_cookie != NULL ? n->opts.ractor_cookie : "");

    must(hti_keyring_new(cookies, role != NULL ? 2 : 1, &ractor,
                         ractor.len > 0 ? 1 : 0, "test", HTI_KDF_FAST,
                         &n->keys));
    if (role != NULL) {
        hti_keyring_set_role(n->keys, 1, "edge");
    }
    if (n->opts.erlang_cookie != NULL) {
        cookie = hti_bytes_of(n->opts.erlang_cookie);
        must(hti_keyring_set_erlang(n->keys, &cookie, 1));
    }
}

static void node_runtime(struct pipe_node *n)
{
    struct hti_rt_config config = {
        .name = n->name,
        .scheds = 1,
        .single_threaded = true,
        .pool_threads = 1,
        .local_handle = HTI_LOCAL_HANDLE,
        .host = &host_ops,
        .host_arg = n,
    };

    host_random(n, config.instance, sizeof config.instance);
    hti_log_init(&config.log, NULL, NULL, HT_LOG_ERROR);
    if (n->opts.on_warning != NULL) {
        hti_log_init(&config.log, n->opts.on_warning, NULL, HT_LOG_WARN);
    } else if (getenv("PIPE_LOG") != NULL) {
        hti_log_init(&config.log, NULL, NULL, HT_LOG_DEBUG);
    }
    must(hti_rt_new(&config, &n->node));
    hti_sched_enter(n->node, 0);
}

struct pipe_node *
pipe_start(struct pipe_world *w, const char *name, const struct pipe_opts *opts)
{
    struct pipe_node *n = must_alloc(sizeof *n);
    struct hti_cluster_config config = {};

    if (opts != NULL) {
        n->opts = *opts;
    }
    n->world = w;
    n->up = true;
    n->tick_ms = 0;
    snprintf(n->name, sizeof n->name, "%s%s", name,
             strchr(name, '@') != NULL ? "" : "@test");
    snprintf(n->address, sizeof n->address, "%s:1", name);
    if (n->opts.address != NULL) {
        snprintf(n->address, sizeof n->address, "%s", n->opts.address);
    }
    node_keys(n);
    node_runtime(n);
    w->incarnation++;
    config.name = n->name;
    config.connection_string = n->address;
    config.incarnation =
        n->opts.incarnation != 0 ? n->opts.incarnation : w->incarnation;
    config.hidden = n->opts.hidden;
    config.resumes_if_hidden = n->opts.resumes_if_hidden;
    config.transitive = n->opts.transitive;
    config.zone = n->opts.zone;
    config.keys = n->keys;
    config.any_peer = n->opts.any_peer;
    config.encryption =
        HT_ENCRYPT_NONE; /* for nodes that it learns of from peers */
    config.erlang_encryption = HT_ENCRYPT_NONE;
    config.handshake_ms = 5000;
    config.redial_min_ms = 100;
    config.redial_max_ms = 30000;
    config.adds_dials = n->opts.adds_dials;
    config.heartbeat_ms = 1000;
    config.silence_ms = n->opts.silence_ms != 0 ? n->opts.silence_ms : 5000;
    config.outbox_bytes_max = n->opts.outbox_bytes_max;
    config.calls_max = n->opts.calls_max;
    config.frame_max = n->opts.frame_max;
    config.message_max = n->opts.message_max;
    config.lacks = n->opts.lacks;
    must(hti_cluster_new(n->node, &config, &pipe_cluster_io, n, &n->cluster));
    n->next = w->nodes;
    w->nodes = n;
    return n;
}

void pipe_stop(struct pipe_node *n)
{
    struct pipe_node **at = &n->world->nodes;
    struct pipe_conn *conn;

    n->up = false;
    n->held = false;
    hti_cluster_stop(n->cluster);
    hti_rt_stop(n->node);
    while (!hti_cluster_is_quiet(n->cluster) || !hti_rt_is_quiet(n->node)) {
        pipe_settle(n->world);
    }
    pipe_drop_dials(n);
    TAILQ_FOREACH (conn, &n->world->conns, entry) {
        for (unsigned i = 0; i < 2; i++) {
            if (conn->end[i].node == n) {
                assert(conn->end[i].closed);
                conn->end[i].node = other(&conn->end[i])->node;
            }
        }
    }
    hti_sched_leave(n->node);
    hti_rt_free(n->node);
    hti_cluster_free(n->cluster);
    hti_keyring_unref(n->keys);
    while (*at != n) {
        at = &(*at)->next;
    }
    *at = n->next;
    free(n);
}

void pipe_free(struct pipe_world *w)
{
    if (w == NULL) {
        return;
    }
    while (w->nodes != NULL) {
        pipe_stop(w->nodes);
    }
    while (!TAILQ_EMPTY(&w->conns)) {
        pipe_conn_free(w, TAILQ_FIRST(&w->conns));
    }
    free(w);
}

void pipe_hold(struct pipe_node *node, bool on)
{
    node->held = on;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* pipe_internal.h - declarations shared by the files that implement pipe.h. */
#ifndef TESTS_LIB_PIPE_INTERNAL_H
#define TESTS_LIB_PIPE_INTERNAL_H

#include "tests/lib/pipe.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

struct pipe_chunk {
    STAILQ_ENTRY(pipe_chunk) entry;
    uint64_t at_ms;
    size_t len; /* 0 marks the end of the stream */
    uint8_t data[];
};
STAILQ_HEAD(chunks, pipe_chunk);

struct pipe_conn;

struct pipe_end {
    struct pipe_conn *conn;
    struct pipe_node *node;          /* NULL if the test plays this end */
    struct hti_link_conn *link_conn; /* NULL if raw or closed */
    struct chunks in;                /* data in flight to this end */
    _Atomic bool busy; /* has data to write; any thread may set it */
    bool closing, closed, stalled;
    ht_err why;
    uint64_t tick_ms;
};

struct pipe_conn {
    TAILQ_ENTRY(pipe_conn) entry;
    struct pipe_end end[2]; /* end[0] is the dialler */
    bool erlang, unaccepted;
};
TAILQ_HEAD(conns, pipe_conn);

struct pipe_dial {
    TAILQ_ENTRY(pipe_dial) entry;
    struct pipe_node *from;
    uint64_t id, at_ms;
    bool any_peer, only_port;
    char address[256];
};
TAILQ_HEAD(dials, pipe_dial);

#define LISTS_MAX 4

struct pipe_list {
    const char *address; /* NULL if this slot is unused */
    const char *others;
};

struct pipe_world {
    _Atomic uint64_t now_ns;
    uint64_t rng, latency_ms, incarnation;
    enum hti_session_mode mode;
    unsigned dials_count;
    struct pipe_node *nodes;
    struct conns conns;
    struct dials dials;
    struct pipe_list lists[LISTS_MAX];
};

static inline void must(ht_err err)
{
    if (err != HT_OK) {
        fprintf(stderr, "pipe: %s\n", ht_strerror(err));
        abort();
    }
}

static inline void *must_alloc(size_t size)
{
    void *p = calloc(1, size);

    if (p == NULL) {
        abort();
    }
    return p;
}

static inline struct pipe_end *other(struct pipe_end *end)
{
    return &end->conn->end[end == &end->conn->end[0]];
}

/* pipe_conn.c */
struct pipe_conn *pipe_conn_new(struct pipe_world *w);
void pipe_conn_free(struct pipe_world *w, struct pipe_conn *conn);
void pipe_end_open(struct pipe_end *end, uint64_t dial_id, bool any_peer);
void pipe_deliver_to(struct pipe_end *end, const void *data, size_t len);
/* Returns the next incoming chunk, or NULL if there is none or the link has
 * paused reading. */
struct pipe_chunk *pipe_next_chunk(struct pipe_end *end);
/* Does at most one thing.  Returns whether anything happened. */
bool pipe_end_step(struct pipe_end *end);

/* pipe_dial.c */
bool pipe_dials_step(struct pipe_world *w);
void pipe_drop_dials(struct pipe_node *n);
extern const struct hti_cluster_io pipe_cluster_io;

#endif /* TESTS_LIB_PIPE_INTERNAL_H */

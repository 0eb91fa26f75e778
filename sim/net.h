/* SPDX-License-Identifier: Apache-2.0 */
/* net.h - the simulated network.  Its connections can deliver bytes late, split
 * them at any point, fall silent, or be refused. */
#ifndef HTI_SIM_NET_H
#define HTI_SIM_NET_H

#include "sim/sim.h"

/* Bytes on their way, or the end of the stream (len 0). */
struct sim_chunk {
    TAILQ_ENTRY(sim_chunk) entry;
    uint64_t at_ms;
    size_t len;
    uint8_t data[];
};
TAILQ_HEAD(sim_chunks, sim_chunk);

struct sim_conn;

struct sim_end {
    struct sim_conn *conn;
    unsigned node;
    struct hti_link_conn *link_conn; /* NULL: closed */
    bool dirty;                      /* has something to write */
    bool closing;
    ht_err close_why;
    uint64_t tick_ms;
    uint64_t busy_ns;     /* until when the way to this end is occupied */
    struct sim_chunks in; /* on their way to this end */
};

struct sim_conn {
    TAILQ_ENTRY(sim_conn) entry;
    uint64_t id;
    struct sim_end end[2]; /* 0: the initiator's */
    bool silent;           /* bytes are lost, and nobody is told */
    uint8_t exporter[HTI_EXPORTER_BYTES];
};

#define SIM_NOBODY       SIM_NODES_MAX
#define SIM_LIST         (SIM_NODES_MAX + 1)
#define SIM_LIST_ADDRESS "all" /* stands for all nodes */

struct sim_dial {
    TAILQ_ENTRY(sim_dial) entry;
    uint64_t at_ms;
    uint64_t dial_id;
    bool only_port;
    bool is_late;  /* SIM_LIST: no answer comes before at_ms */
    unsigned lost; /* of its packets */
    unsigned from;
    unsigned to; /* SIM_NOBODY, SIM_LIST */
};

static inline bool
sim_conn_joins(const struct sim_conn *conn, unsigned a, unsigned b)
{
    unsigned x = conn->end[0].node, y = conn->end[1].node;

    return (x == a && y == b) || (x == b && y == a);
}

extern const struct hti_cluster_io sim_cluster_io;
uint64_t sim_net_next(struct sim *sim); /* when the next event is due */
/* Handles one event, or many if step_ms is set.  Returns false if no event was
 * due. */
bool sim_net_step(struct sim *sim);
void sim_net_flush(struct sim *sim); /* writes what the links have queued */
void sim_net_drop_node(struct sim *sim, unsigned node, bool tell_peers);
void sim_net_cut(struct sim *sim, struct sim_conn *conn);
struct sim_conn *sim_net_random(struct sim *sim);
void sim_net_free(struct sim *sim);

/* resolver.c defines this.  It handles a dial of SIM_LIST that is due, and
 * returns whether the dial is finished.  If it is not, the dial has been given
 * a later time. */
bool sim_resolver_step(struct sim *sim, struct sim_dial *dial);

#endif /* HTI_SIM_NET_H */

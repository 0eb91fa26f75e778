/* SPDX-License-Identifier: Apache-2.0 */
/* sim_internal.h - shared by sim.c (time, nodes), sim_check.c, sim_net.c
 * (streams) and sim_work.c (actors and their actions). */
#ifndef TESTS_SIM_SIM_INTERNAL_H
#define TESTS_SIM_SIM_INTERNAL_H

#include <sys/queue.h>

#include "tests/sim/sim.h"

#define SIM_MODE_BYTES 32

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
    struct hti_carrier *carrier; /* NULL: closed */
    bool dirty;                  /* has something to write */
    bool closing;
    ht_err close_why;
    uint64_t tick_ms;
    struct sim_chunks in; /* on their way to this end */
};

struct sim_conn {
    TAILQ_ENTRY(sim_conn) entry;
    uint64_t id;
    struct sim_end end[2]; /* 0: the initiator's */
    bool silent;           /* bytes are lost, and nobody is told */
    uint8_t exporter[HTI_EXPORTER_BYTES];
};
TAILQ_HEAD(sim_conns, sim_conn);

#define SIM_NOBODY       SIM_NODES_MAX
#define SIM_LIST         (SIM_NODES_MAX + 1)
#define SIM_LIST_ADDRESS "all" /* stands for all nodes */

struct sim_dial {
    TAILQ_ENTRY(sim_dial) entry;
    uint64_t at_ms;
    uint64_t dial_id;
    unsigned lost; /* of its packets */
    unsigned from;
    unsigned to; /* SIM_NOBODY, SIM_LIST */
};
TAILQ_HEAD(sim_dials, sim_dial);

#define SIM_MONITORS_MAX 256
#define SIM_WAITS_MAX    64

struct sim_monitor {
    uint64_t id;
    ht_ref ref;
};

#define SIM_TARGETS_MAX 64

struct sim_last_cast {
    ht_ref to;
    uint64_t seq;
};

struct sim_node {
    struct sim *sim;
    unsigned index;
    uint64_t incarnation;
    char name[32];
    char address[32];
    ht_node *node; /* NULL: crashed */
    struct hti_cluster *cluster;
    uint64_t tick_ms;
    uint64_t timer_ms;
    uint64_t frozen_ms; /* stopped until then, as by SIGSTOP */
    ht_ref client;
    /* The workload's records. */
    uint64_t calls_started;
    uint64_t calls_ended;
    uint64_t timers_started;
    uint64_t timers_fired;
    bool computes; /* the client does, and handles nothing else */
    uint64_t casts;
    struct sim_last_cast last_casts[SIM_TARGETS_MAX]; /* by a hash of the ref */
    struct sim_monitor monitors[SIM_MONITORS_MAX];    /* not fired yet */
    size_t monitors_count;
    /* Senders that were refused and wait to be told. */
    ht_ref waits[SIM_WAITS_MAX];
    size_t waits_count;
    bool draining;
    bool hidden;
    bool is_older;  /* it speaks the release before */
    bool is_lossy;  /* half of its packets are lost */
    unsigned downs; /* links that it has lost */
};

enum sim_way {
    SIM_TRANSITIVE, /* most nodes are not dialled directly, but learned about */
    SIM_BY_LIST,    /* all dial one address, which stands for all */
    SIM_PAIRS,
};

struct sim {
    struct sim_options options;
    uint64_t now_ms;
    uint64_t rng;
    uint64_t signature;
    unsigned nodes_count;
    unsigned all_count; /* including the clients, which come after the nodes */
    struct sim_node nodes[SIM_NODES_MAX + SIM_CLIENTS_MAX];
    enum sim_way way;
    uint32_t outbox_bytes_max;
    bool partitioned[SIM_NODES_MAX][SIM_NODES_MAX];
    struct sim_conns conns;
    struct sim_dials dials;
    uint64_t next_conn;
    unsigned latency_ms; /* at most */
    enum hti_session_mode mode;
    struct hti_keyring *keys;
    const struct sim_node *sick; /* if set, no other pair may go down */
    unsigned violations;
    unsigned computing; /* handlers that run the simulation inside themselves */
};

bool sim_is_frozen(const struct sim *sim, unsigned node);
uint64_t sim_random(struct sim *sim);
unsigned sim_below(struct sim *sim, unsigned n); /* 0 to n-1 */
void sim_note(struct sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void sim_violation(struct sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* sim_net.c */
extern const struct hti_cluster_io sim_cluster_io;
uint64_t sim_net_next(struct sim *sim); /* when the next event is due */
/* Handles one event, or with step_ms many; false: none was due. */
bool sim_net_step(struct sim *sim);
void sim_net_flush(struct sim *sim); /* writes what the links have queued */
void sim_net_drop_node(struct sim *sim, unsigned node, bool tell_peers);
void sim_net_cut(struct sim *sim, struct sim_conn *conn);
struct sim_conn *sim_net_random(struct sim *sim);
void sim_net_free(struct sim *sim);

/* sim_work.c */
#define SIM_NAMES 6 /* that actors of every node take and lose */
void sim_work_name(unsigned i, char buf[16]);
#define SIM_GROUPS 3
void sim_work_group(unsigned i, char buf[16]);
void sim_work_start(struct sim_node *n);
void sim_work_act(struct sim_node *n);
/* All nodes are back and settled: checks that a node's records are
 * consistent. */
void sim_work_check(struct sim_node *n);

#endif /* TESTS_SIM_SIM_INTERNAL_H */

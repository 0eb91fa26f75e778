/* SPDX-License-Identifier: Apache-2.0 */
/* sim.h - declares the core of the deterministic simulator.  It runs a whole
 * cluster in one thread, on simulated time, and takes all random choices from
 * one seed.
 *
 * A struct sim_program says what runs on the simulated nodes.  The public test
 * API (hardtack/test.h) fills that struct in to run a user's program, and the
 * library's tests in tests/sim fill in their own.  The simulator ends the
 * process if it runs out of memory. */
#ifndef HTI_SIM_SIM_H
#define HTI_SIM_SIM_H

#include <bsd/sys/tree.h>
#include <hardtack/test.h>
#include <sys/queue.h>

#include "cluster/cluster.h"

#define SIM_NODES_MAX   HT_SIM_NODES_MAX
#define SIM_CLIENTS_MAX 2

struct sim_options {
    uint64_t seed;
    unsigned nodes; /* 0: 2 to 8, from the seed */
    bool trace;     /* print every event */
    /* The only faults will be cut connections between nodes of this release.
     * Links resume after those, so no actor may notice them. */
    bool only_cuts;
    /* A node that closes a connection first writes what waits, as it does if
     * the socket has room.  Otherwise those bytes are lost. */
    bool writes_last_bytes;
    /* For large clusters: the network goes in steps of this length, which is
     * also the latency, and bytes are not split.  Pauses between dials are the
     * default ones, and lists are complete. */
    unsigned step_ms;
};

/* Who dials whom. */
enum sim_way {
    SIM_TRANSITIVE, /* most nodes are not dialled directly, but learned about */
    SIM_BY_LIST,    /* all dial one address, which stands for all */
    SIM_PAIRS,      /* one of each pair, or both */
    SIM_ALL,        /* each dials all others */
    SIM_APART,
};

/* How the name servers answer for the address that stands for all nodes. */
enum sim_resolver {
    SIM_RESOLVER_GOOD,
    SIM_RESOLVER_SLOW, /* each answer comes after the limit of its attempt */
    SIM_RESOLVER_SICK, /* answers are also stale, errors, or never come */
};

/* A scheduled event.  Its owner embeds it in a larger struct. */
struct sim_event {
    RB_ENTRY(sim_event) link;
    uint64_t at_us;
    uint64_t number; /* breaks ties; 0: it is not posted */
    void (*run)(struct sim_event *event);
};

struct sim_node {
    struct sim *sim;
    unsigned index;
    uint64_t incarnation;
    char name[32];
    char address[32];
    ht_node *node; /* NULL: it is down */
    struct hti_cluster *cluster;
    uint64_t tick_ms;
    uint64_t timer_ms;
    uint64_t frozen_ms; /* stopped until then, as by SIGSTOP */
    uint64_t busy_ms;   /* its actors have used up the time until then */
    uint64_t wall_ms;   /* its time of day when the simulation's time was 0 */
    /* A node that has crashed runs alone until it is freed, and only its own
     * clock goes on. */
    bool has_crashed;
    uint64_t ahead_ms;
    bool draining;
    bool hidden;
    bool is_older;        /* it speaks the release before */
    bool is_lossy;        /* half of its packets are lost */
    bool is_off;          /* not even a refusal answers a dial */
    bool has_late_answer; /* of its name server */
    SLIST_HEAD(, sim_drive) drives;
    uint32_t disk_delay_ms;
    bool disk_is_full;
};

/* What runs on the nodes.  The last two may be NULL. */
struct sim_program {
    ht_err (*configure)(struct sim_node *n, ht_config *ret_config);
    ht_err (*start)(struct sim_node *n);
    /* Also after start has failed.  After a crash, the actors have ended. */
    void (*stop)(struct sim_node *n);
    void (*log)(struct sim_node *n, const char *id, const char *text);
};

struct sim {
    struct sim_options options;
    uint64_t now_us;
    uint64_t now_ms; /* now_us, as nodes and the network see it */
    uint64_t rng;
    uint64_t signature;
    unsigned violations;
    RB_HEAD(sim_events, sim_event) events;
    uint64_t posted;

    const struct sim_program *program;
    unsigned nodes_count;
    unsigned all_count; /* including the clients, which come after the nodes */
    struct sim_node nodes[SIM_NODES_MAX + SIM_CLIENTS_MAX];
    enum sim_way way;
    enum sim_resolver resolver;
    uint32_t outbox_bytes_max; /* 0: as configured */
    bool partitioned[SIM_NODES_MAX][SIM_NODES_MAX];
    TAILQ_HEAD(, sim_conn) conns;
    TAILQ_HEAD(, sim_dial) dials;
    uint64_t next_conn;
    unsigned cuts;        /* of connections that still carried bytes */
    unsigned latency_ms;  /* at most */
    unsigned distance_ms; /* bytes take so much longer each way */
    unsigned byte_ns;     /* how long each byte occupies its connection */
    /* A relay beside each node ends its connections, so the kernel reports the
     * round trip of loopback. */
    bool is_relayed;
    enum hti_session_mode mode;
    struct hti_keyring *keys;
};

/* ---- clock.c: random numbers, trace and time ---------------------------- */

/* Initialises a simulation that has no nodes yet. */
void sim_init(struct sim *sim, const struct sim_options *options);
/* Returns memory, and ends the process if it is NULL. */
void *sim_need(void *memory) __attribute__((returns_nonnull));

uint64_t sim_random(struct sim *sim);
unsigned sim_below(struct sim *sim, unsigned n); /* 0 to n-1 */

/* Adds a line to the trace, and to the hash that sim_signature() returns. */
void sim_note(struct sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void sim_note_v(struct sim *sim, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));
/* Prints a broken invariant together with the seed, and counts it. */
void sim_violation(struct sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void sim_violation_v(struct sim *sim, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));
/* A hash over everything that happened. */
uint64_t sim_signature(const struct sim *sim);

/* Schedules the event.  If it is already scheduled, it gets the new time. */
void sim_post(struct sim *sim, struct sim_event *event, uint64_t after_us);
void sim_cancel(struct sim *sim, struct sim_event *event);

uint64_t sim_now(const struct sim *sim); /* ms */
/* Lets for_ms of simulated time pass. */
void sim_run(struct sim *sim, uint64_t for_ms);
/* Lets time pass until is(arg) is true.  Returns false if that does not happen
 * within within_ms. */
bool sim_until(struct sim *sim,
               bool (*is)(void *arg),
               void *arg,
               uint64_t within_ms);

/* ---- nodes.c ------------------------------------------------------------ */

/* Adds the nodes and hidden clients, which are all down. */
void sim_nodes_init(struct sim *sim,
                    const struct sim_program *program,
                    unsigned nodes,
                    unsigned clients);
void sim_nodes_fini(struct sim *sim);
unsigned sim_nodes(const struct sim *sim);
struct sim_node *sim_node_of(const ht_node *node);

/* Starts a new incarnation, which dials nobody yet. */
HT_MUSTUSE ht_err sim_node_start(struct sim_node *n);
void sim_node_connect(struct sim_node *n);
/* Runs the node's actors until they are idle.  Returns false if they had
 * nothing to do. */
bool sim_node_turn(struct sim_node *n);
/* Crashes the node.  If power is true, it is a power failure: the peers are not
 * told, and the disks lose what was not synced. */
void sim_node_crash(struct sim_node *n, bool power);
/* Works as sim_until().  With HT_INFINITE, it ends the process if an hour of
 * simulated time passes. */
bool sim_wait(struct sim *sim,
              bool (*is)(void *arg),
              void *arg,
              uint32_t timeout_ms);

void sim_connect_all(struct sim *sim);
/* Runs until each pair has a ready link; false: not within that time. */
bool sim_until_meshed(struct sim *sim, uint64_t within_ms);
unsigned sim_ready_links(const struct sim_node *n);
/* Stops a node as a program would: first its actors end, and then its links
 * close. */
void sim_stop(struct sim *sim, unsigned node);
void sim_partition(struct sim *sim, unsigned a, unsigned b, bool on);

static inline bool sim_is_frozen(const struct sim *sim, unsigned node)
{
    return sim->nodes[node].frozen_ms > sim->now_ms;
}

#endif /* HTI_SIM_SIM_H */

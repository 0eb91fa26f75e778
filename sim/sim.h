/* SPDX-License-Identifier: Apache-2.0 */
/* sim.h - the core of the deterministic simulator.  The simulator runs a whole
 * cluster in one thread on simulated time, and derives all random choices from
 * a single seed.
 *
 * A struct sim_program defines what runs on the simulated nodes.  The public
 * test API (hardtack/test.h) provides one that runs the user's program, and the
 * library's tests in tests/sim provide their own.  If the simulator runs out of
 * memory, it aborts the process. */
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
    unsigned nodes; /* number of nodes, or 0 to pick 2 to 8 from the seed */
    bool trace;     /* print every event */
    /* Limit the faults to cutting connections between nodes of the current
     * release.  Links resume after a cut, so no actor should notice
     * anything. */
    bool only_cuts;
    /* Make a node write its pending data before it closes a connection, as a
     * real node does if the socket buffer has space.  If false, that data is
     * lost. */
    bool writes_last_bytes;
    /* If nonzero, simplifies the simulation for large clusters.  The network
     * advances in steps of this many milliseconds, which is also its latency,
     * and does not split data.  Nodes use the default delays between dials.
     * The simulated name service no longer omits a node at random from an
     * up-to-date reply. */
    unsigned step_ms;
};

/* Which nodes dial which. */
enum sim_way {
    SIM_TRANSITIVE, /* nodes dial one peer and discover the rest through it */
    SIM_BY_LIST,    /* nodes dial one name that resolves to all of them */
    SIM_PAIRS,      /* in each pair, one or both nodes dial the other */
    SIM_ALL,        /* every node dials every other node */
    SIM_APART,
};

/* How the simulated name service behaves when a node looks up the name that
 * lists all nodes. */
enum sim_resolver {
    SIM_RESOLVER_GOOD,
    SIM_RESOLVER_SLOW, /* every reply arrives after its lookup times out */
    SIM_RESOLVER_SICK, /* replies may also be stale, errors, or missing */
};

/* A scheduled event.  Its owner embeds it in a larger struct. */
struct sim_event {
    RB_ENTRY(sim_event) link;
    uint64_t at_us;
    uint64_t number; /* posting order, to break ties; 0 if not scheduled */
    void (*run)(struct sim_event *event);
};

/* A simulated node.  This struct persists across the node's restarts. */
struct sim_node {
    struct sim *sim;
    unsigned index;
    uint64_t incarnation;
    char name[32];
    char address[32];
    ht_node *node; /* NULL while the node is down */
    struct hti_cluster *cluster;
    uint64_t tick_ms;
    uint64_t timer_ms;
    uint64_t frozen_ms; /* paused until this time, as if by SIGSTOP */
    uint64_t busy_ms;   /* the actors have used up their CPU time until then */
    uint64_t wall_ms;   /* the node's wall clock at simulated time 0 */
    /* Until a crashed node has been freed, it runs in isolation, and only its
     * own clock advances.  ahead_ms is how far that clock is ahead of the
     * simulation's. */
    bool has_crashed;
    uint64_t ahead_ms;
    bool draining;
    bool hidden;
    bool never_resumes;   /* its links do not resume */
    bool is_lossy;        /* half of the node's packets are lost */
    bool is_off;          /* powered off: dials time out, and are not refused */
    bool has_late_answer; /* a late name service reply awaits the next lookup */
    SLIST_HEAD(, sim_drive) drives;
    uint32_t disk_delay_ms;
    bool disk_is_full;
};

/* The callbacks that define what runs on the nodes.  `stop` and `log` may be
 * NULL. */
struct sim_program {
    ht_err (*configure)(struct sim_node *n, ht_config *ret_config);
    ht_err (*start)(struct sim_node *n);
    /* Called when the node ends, even if start() failed.  In a crash, the
     * actors have already ended by then. */
    void (*stop)(struct sim_node *n);
    void (*log)(struct sim_node *n, const char *id, const char *text);
};

struct sim {
    struct sim_options options;
    uint64_t now_us;
    uint64_t now_ms; /* now_us in ms, as used by the nodes and the network */
    uint64_t rng;
    uint64_t signature;
    unsigned violations;
    RB_HEAD(sim_events, sim_event) events;
    uint64_t posted;

    const struct sim_program *program;
    unsigned nodes_count;
    unsigned all_count; /* nodes plus clients, which follow them in `nodes` */
    struct sim_node nodes[SIM_NODES_MAX + SIM_CLIENTS_MAX];
    enum sim_way way;
    enum sim_resolver resolver;
    uint32_t outbox_bytes_max; /* overrides the nodes' setting unless 0 */
    bool partitioned[SIM_NODES_MAX][SIM_NODES_MAX];
    TAILQ_HEAD(, sim_conn) conns;
    TAILQ_HEAD(, sim_dial) dials;
    uint64_t next_conn;
    unsigned cuts;        /* number of working connections that were cut */
    unsigned latency_ms;  /* maximum random latency */
    unsigned distance_ms; /* fixed extra delay in each direction */
    unsigned byte_ns;     /* time to transmit one byte */
    /* Simulate a local proxy that terminates each node's connections, so that
     * the kernel reports the round-trip time of the loopback interface. */
    bool is_relayed;
    enum hti_session_mode mode;
    struct hti_keyring *keys;
    struct sim_task *task; /* the task that is running, or NULL (task.h) */
};

/* ---- clock.c: random numbers, trace and time ---------------------------- */

/* Initialises a simulation that has no nodes yet. */
void sim_init(struct sim *sim, const struct sim_options *options);
/* Returns its argument, or aborts the process if that is NULL.  Wrap
 * allocations in it. */
void *sim_need(void *memory) __attribute__((returns_nonnull));

uint64_t sim_random(struct sim *sim);
/* Returns a random number from 0 to n - 1. */
unsigned sim_below(struct sim *sim, unsigned n);

/* Adds a line to the trace, and to the hash that sim_signature() returns. */
void sim_note(struct sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void sim_note_v(struct sim *sim, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));
/* Reports a violated invariant: prints the message with the seed, and
 * increments sim->violations. */
void sim_violation(struct sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void sim_violation_v(struct sim *sim, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));
/* Returns a hash of everything that has happened in the run so far. */
uint64_t sim_signature(const struct sim *sim);

/* Schedules the event to run `after_us` from now.  An event that is already
 * scheduled is moved to the new time. */
void sim_post(struct sim *sim, struct sim_event *event, uint64_t after_us);
void sim_cancel(struct sim *sim, struct sim_event *event);

uint64_t sim_now(const struct sim *sim); /* simulated time, in ms */
/* Runs the simulation for `for_ms` of simulated time. */
void sim_run(struct sim *sim, uint64_t for_ms);
/* Runs the simulation until is(arg) returns true.  Returns false if it is still
 * false after `within_ms`. */
bool sim_until(struct sim *sim,
               bool (*is)(void *arg),
               void *arg,
               uint64_t within_ms);

/* ---- nodes.c ------------------------------------------------------------ */

/* Creates the given numbers of nodes and of clients (hidden nodes), without
 * starting them. */
void sim_nodes_init(struct sim *sim,
                    const struct sim_program *program,
                    unsigned nodes,
                    unsigned clients);
void sim_nodes_fini(struct sim *sim);
unsigned sim_nodes(const struct sim *sim);
struct sim_node *sim_node_of(const ht_node *node);

/* Starts a new incarnation of the node.  It does not dial any peers until
 * sim_node_connect() is called. */
HT_MUSTUSE ht_err sim_node_start(struct sim_node *n);
void sim_node_connect(struct sim_node *n);
/* Runs the node's actors until they are idle or have used up the current
 * millisecond (see `busy_ms`).  Returns false if nothing ran. */
bool sim_node_turn(struct sim_node *n);
/* Crashes the node.  If `power` is true, this simulates a power failure: the
 * peers are not notified, and the disks may lose unsynced data. */
void sim_node_crash(struct sim_node *n, bool power);
/* Like sim_until(), except that a timeout of HT_INFINITE aborts the process
 * after an hour of simulated time. */
bool sim_wait(struct sim *sim,
              bool (*is)(void *arg),
              void *arg,
              uint32_t timeout_ms);

void sim_connect_all(struct sim *sim);
/* Runs the simulation until every pair of nodes has a ready link.  Returns
 * false if that takes longer than `within_ms`. */
bool sim_until_meshed(struct sim *sim, uint64_t within_ms);
unsigned sim_ready_links(const struct sim_node *n);
/* Shuts a node down cleanly, as a program would: its actors end first, and then
 * its links close. */
void sim_stop(struct sim *sim, unsigned node);
/* Performs the end of sim_stop(), for a node whose actors have ended: closes
 * its links, and frees it. */
void sim_node_close(struct sim_node *n);
void sim_partition(struct sim *sim, unsigned a, unsigned b, bool on);

static inline bool sim_is_frozen(const struct sim *sim, unsigned node)
{
    return sim->nodes[node].frozen_ms > sim->now_ms;
}

#endif /* HTI_SIM_SIM_H */

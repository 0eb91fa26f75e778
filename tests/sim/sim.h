/* SPDX-License-Identifier: Apache-2.0 */
/* sim.h - whole clusters in one thread, on simulated time and a simulated
 * network, from one seed.
 *
 * Every node has a real runtime, and a real cluster layer with its sessions.
 * Simulated are the clock, random numbers, and the streams, which deliver late,
 * split anywhere, fall silent, or are refused.  The same seed always gives the
 * same run: sim_signature() is a hash over everything that happened, and a test
 * compares it. */
#ifndef TESTS_SIM_SIM_H
#define TESTS_SIM_SIM_H

#include "cluster/cluster.h"

#define SIM_NODES_MAX   32
#define SIM_CLIENTS_MAX 2

struct sim_options {
    uint64_t seed;
    unsigned nodes;  /* 0: 2 to 8, from the seed */
    unsigned faults; /* how many; 0: from the seed */
    bool trace;      /* print every event */
    /* Nothing but cuts between nodes of this release will happen, which nobody
     * may notice. */
    bool only_cuts;
    /* For large clusters: the network goes in steps of this length, which is
     * also the latency, and bytes are not split.  Pauses between dials are the
     * default ones, and lists are complete. */
    unsigned step_ms;
};

struct sim;

struct sim *sim_new(const struct sim_options *options);
/* Ends all nodes first. */
void sim_free(struct sim *sim);

/* Lets that much time pass. */
void sim_run(struct sim *sim, uint64_t for_ms);
/* The same, until each pair has a ready link; false: not within that time. */
bool sim_until_meshed(struct sim *sim, uint64_t within_ms);
uint64_t sim_now(const struct sim *sim);
unsigned sim_nodes(const struct sim *sim);

/* Faults, and how to end them. */
/* Without closing its connections. */
void sim_crash(struct sim *sim, unsigned node);
void sim_restart(struct sim *sim, unsigned node); /* a new incarnation */
/* A drain says that the node leaves, and refuses new actors for a while; then
 * the actors end and the links close. */
void sim_drain(struct sim *sim, unsigned node);
void sim_stop(struct sim *sim, unsigned node);
/* A hidden client connects, does what nodes do, and leaves. */
void sim_client(struct sim *sim);
/* The node stands still for that time, and its input waits. */
void sim_freeze(struct sim *sim, unsigned node, uint64_t for_ms);
void sim_cut(struct sim *sim); /* a random connection */
/* The same, but without an end of the stream. */
void sim_silence(struct sim *sim);
void sim_partition(struct sim *sim, unsigned a, unsigned b, bool on);
void sim_heal(struct sim *sim); /* ends all faults, and restarts nodes */
/* One random action on a random node: spawn, end, join, leave, call, cast,
 * monitor, dial. */
void sim_act(struct sim *sim);

/* These check what must hold.  They print each violation with the seed, and
 * return false.  Groups are equal on all nodes.  Each pair has one ready link,
 * and clients have left nothing.  No call is in progress, and no message came
 * out of order.  Every monitor has fired once, or its target is alive.  Each
 * refused sender was told once that it may continue. */
bool sim_check_settled(struct sim *sim);
/* The last node of a settled cluster leaves: only its keys move, and nobody
 * connects to it again after a cut. */
bool sim_check_leaving(struct sim *sim);
bool sim_check_always(struct sim *sim);
uint64_t sim_signature(const struct sim *sim);
/* Connects every node to every other, some in both directions. */
void sim_connect_all(struct sim *sim);

#endif /* TESTS_SIM_SIM_H */

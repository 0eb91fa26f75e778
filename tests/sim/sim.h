/* SPDX-License-Identifier: Apache-2.0 */
/* sim.h - simulated clusters (sim/sim.h) whose nodes run a workload: actors
 * that begin, end, call, cast and monitor. */
#ifndef TESTS_SIM_SIM_H
#define TESTS_SIM_SIM_H

#include "sim/sim.h"

struct sim *sim_new(const struct sim_options *options);
/* Ends all nodes first. */
void sim_free(struct sim *sim);

/* Faults, and how to end them. */
/* It is killed, or loses power. */
void sim_crash(struct sim *sim, unsigned node);
void sim_restart(struct sim *sim, unsigned node); /* a new incarnation */
/* A drain says that the node leaves, and refuses new actors for a while; then
 * the actors end and the links close. */
void sim_drain(struct sim *sim, unsigned node);
/* A hidden client connects, does what nodes do, and leaves. */
void sim_client(struct sim *sim);
/* The node stands still for that time, and its input waits. */
void sim_freeze(struct sim *sim, unsigned node, uint64_t for_ms);
void sim_cut(struct sim *sim); /* a random connection */
/* The same, but without an end of the stream. */
void sim_silence(struct sim *sim);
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

/* The command line of a program that runs seeds:
 *
 *   PROGRAM                 what `make test` runs: sim_has_seeds() is false
 *   PROGRAM FROM COUNT      that many seeds; prints `N passed, N failed`
 *   PROGRAM --trace SEED    one, with what happens; so does HT_SIM_SEED=SEED
 *
 * sum_up may be NULL, or prints totals.  Returns the exit status. */
bool sim_has_seeds(int argc);
int sim_main(char **argv,
             bool (*run)(uint64_t seed, bool trace),
             void (*sum_up)(void));

#endif /* TESTS_SIM_SIM_H */

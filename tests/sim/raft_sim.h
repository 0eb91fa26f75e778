/* SPDX-License-Identifier: Apache-2.0 */
/* raft_sim.h - a deterministic simulation of a Raft group in one thread.  It
 * runs the real core, log, snapshots and jobs on the clock and drives of sim/.
 * It does not use whole nodes, because their links would hide most network
 * faults; test_store.c covers those.
 *
 * Messages are lost, delayed, duplicated and reordered.  Members are
 * partitioned in one or both directions, pause, and crash and restart, losing
 * unsynced data.  Disks become slow or full, or suffer damage that must be
 * detected.  Members also join, leave and transfer leadership.
 *
 * After every event, the simulation checks Raft's five safety properties across
 * all members.  It also checks the replies: an acknowledged command must exist,
 * and a read must see everything acknowledged before it.  A violation is
 * printed with the seed, and ends the process.
 *
 * The test program supplies the state machine and its clients in a struct
 * rsim_app. */
#ifndef TESTS_SIM_RAFT_SIM_H
#define TESTS_SIM_RAFT_SIM_H

#include "addons/store/raft/core/core.h"

/* The maximum number of members over a whole run, not just at one time. */
#define RSIM_MEMBERS_MAX 9

struct rsim;

struct rsim_app {
    const ht_raft_machine *table;
    /* Makes an empty machine for a member that starts. */
    void *(*machine_new)(void *app, unsigned member);
    void (*machine_free)(void *app, void *machine);
    /* Called at random times; may propose and read on that member. */
    void (*act)(void *app, struct rsim *sim, unsigned member);
    /* Called at the end, when the faults are over and all members agree.
     * Prints errors and returns false if it finds any.  May be NULL. */
    bool (*settled)(void *app, struct rsim *sim);
};

struct rsim_options {
    uint64_t seed;
    unsigned members; /* 0 lets the seed choose 3, 5 or 7 */
    bool trace;
    const struct rsim_app *app; /* NULL for the built-in list of commands */
    void *app_arg;
    /* Changes the settings of a member that starts.  May be NULL. */
    void (*configure)(struct hts_core_config *config);
};

struct rsim *rsim_new(const struct rsim_options *options);
void rsim_free(struct rsim *sim);

/* Runs with faults for `for_ms`, and then without faults until all members
 * agree and have applied a new command.  If that takes too long, prints why and
 * returns false. */
bool rsim_run(struct rsim *sim, uint64_t for_ms);
/* Hangs the disk of a healthy group's leader, and returns whether another
 * member takes over. */
bool rsim_survives_hung_disk(struct rsim *sim);
/* Silences a healthy group's leader, and returns how long it takes to elect
 * another, in election timeouts. */
double rsim_time_to_replace_leader(struct rsim *sim);
/* Returns a hash of everything that has happened in the run. */
uint64_t rsim_signature(const struct rsim *sim);

/* Helpers for implementing a struct rsim_app. */
uint64_t rsim_random(struct rsim *sim, uint64_t below);
uint64_t rsim_now_us(const struct rsim *sim);
bool rsim_alive(const struct rsim *sim, unsigned member);
unsigned rsim_members(const struct rsim *sim);
void *rsim_machine(const struct rsim *sim, unsigned member);
bool rsim_leads(const struct rsim *sim, unsigned member);
/* These work like their counterparts in hardtack/raft.h.  The simulation
 * flushes the member after each callback. */
ht_err rsim_propose(struct rsim *sim,
                    unsigned member,
                    ht_bytes command,
                    ht_raft_done_fn done,
                    void *arg);
ht_err
rsim_read(struct rsim *sim, unsigned member, ht_raft_ready_fn ready, void *arg);
/* Prints a violation, the seed and how to replay it, and ends the process. */
void rsim_breach(const struct rsim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3), noreturn));

#endif /* TESTS_SIM_RAFT_SIM_H */

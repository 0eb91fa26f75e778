/* SPDX-License-Identifier: Apache-2.0 */
/* raft_sim.h - groups of Raft members in one thread: the real core, log,
 * snapshots and jobs, on the time and the drives of sim/, from one seed.  There
 * are no nodes, because their links would hide most faults of the network;
 * test_store.c has them.
 *
 * Messages are lost, delayed, doubled and reordered.  Members lose contact in
 * one or both directions, stand still, crash and come back; then their disks
 * have lost what was not synced.  Disks are slow, full, or damaged in ways that
 * must be detected.  Members also join, leave and hand over the lead.
 *
 * After every event, Raft's five safety properties are checked over all
 * members, and also that all answers were true: acknowledged commands exist,
 * and reads see everything that was answered before.  A violation is printed
 * with the seed, and ends the process.
 *
 * The program supplies the state machine and its clients: struct rsim_app. */
#ifndef TESTS_SIM_RAFT_SIM_H
#define TESTS_SIM_RAFT_SIM_H

#include "addons/store/raft/core/core.h"

/* Including those that are never members at the same time. */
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
    unsigned members; /* 0: 3, 5 or 7 from the seed */
    bool trace;
    const struct rsim_app *app; /* NULL: a checked list of commands */
    void *app_arg;
    /* Changes the settings of a member that starts.  May be NULL. */
    void (*configure)(struct hts_core_config *config);
};

struct rsim *rsim_new(const struct rsim_options *options);
void rsim_free(struct rsim *sim);

/* Runs with faults for that time, and then without, until all members agree and
 * have applied a new command.  Returns false, and prints why, if that takes too
 * long. */
bool rsim_run(struct rsim *sim, uint64_t for_ms);
/* The disk of a healthy group's leader hangs.  Returns false if no other member
 * takes over. */
bool rsim_survives_hung_disk(struct rsim *sim);
/* A healthy group's leader falls silent.  Returns after how many election
 * timeouts another member leads. */
double rsim_time_to_replace_leader(struct rsim *sim);
/* A hash over everything that happened. */
uint64_t rsim_signature(const struct rsim *sim);

/* For an app. */
uint64_t rsim_random(struct rsim *sim, uint64_t below);
uint64_t rsim_now_us(const struct rsim *sim);
bool rsim_alive(const struct rsim *sim, unsigned member);
unsigned rsim_members(const struct rsim *sim);
void *rsim_machine(const struct rsim *sim, unsigned member);
bool rsim_leads(const struct rsim *sim, unsigned member);
/* Like those of hardtack/raft.h.  The simulation flushes after a callback. */
ht_err rsim_propose(struct rsim *sim,
                    unsigned member,
                    ht_bytes command,
                    ht_raft_done_fn done,
                    void *arg);
ht_err
rsim_read(struct rsim *sim, unsigned member, ht_raft_ready_fn ready, void *arg);
/* Prints a violation with the seed, and how to replay it; ends the process. */
void rsim_breach(const struct rsim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3), noreturn));

#endif /* TESTS_SIM_RAFT_SIM_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* raft_internal.h - shared by the files of the Raft simulation. */
#ifndef TESTS_SIM_RAFT_INTERNAL_H
#define TESTS_SIM_RAFT_INTERNAL_H

#include "sim/drive.h"
#include "tests/sim/raft_sim.h"

enum rsim_kind {
    RSIM_MESSAGE,
    RSIM_DONE, /* the member's drive has finished some jobs */
    RSIM_TICK,
    RSIM_FLUSH,
    RSIM_ACT,   /* let the clients act */
    RSIM_FAULT, /* inject the next fault */
};

/* A node of the cluster that is not a member. */
#define RSIM_STRANGER RSIM_MEMBERS_MAX

struct rsim_event {
    struct sim_event event; /* must be first */
    struct rsim *sim;
    enum rsim_kind kind;
    unsigned member;
    unsigned life;
    unsigned from; /* a message's sender; may be RSIM_STRANGER */
    uint8_t *data;
    size_t len;
};

struct rsim_member {
    struct sim_drive drive; /* must be first */
    struct rsim *sim;
    unsigned number;
    unsigned life; /* 0 until the member first starts */
    char name[32];
    struct hts_disk as_disk;
    struct hts_core *core; /* NULL if the member is not running */
    void *machine;
    bool flush_due;
    uint64_t tick_at;
    uint64_t sends_until_us;
    uint64_t paused_until_us;
    int64_t clock_ms; /* offset of its wall clock */
    bool damaged;     /* a bit was flipped, so it must refuse to start */
    uint64_t flip_at;
    char flip_name[32];
    bool meta_hit; /* metadata was damaged since the last start */

    /* For the checks. */
    struct hts_entry **shadow; /* a copy of the log, from shadow_first on */
    uint64_t shadow_first;
    size_t shadow_count;
    size_t shadow_cap;
    uint64_t led_term;
    uint64_t commit;
    uint64_t term;
    uint64_t applied;
};

/* An entry that some member has had at a given index.  Entries with the same
 * index and term must be identical. */
struct rsim_version {
    uint64_t term;
    uint64_t hash;
    uint64_t prev_term;
};

struct rsim_index {
    struct rsim_version *versions;
    size_t count;
    uint64_t committed_term; /* the committed entry's term, or 0 if unknown */
    uint64_t committed_in;   /* the leader's term when it was committed */
    uint64_t applied_hash;
    bool applied;
};

struct rsim {
    struct sim base; /* has no nodes */
    struct rsim_options options;
    unsigned voters; /* the intended number of voters */
    unsigned count;  /* the number of members, including spares */
    struct rsim_member members[RSIM_MEMBERS_MAX];
    uint8_t blocked[RSIM_MEMBERS_MAX][RSIM_MEMBERS_MAX];
    unsigned lose; /* messages lost per 1000; `twice` duplicates */
    unsigned twice;
    unsigned delay_us;   /* the random part of a message's delay */
    unsigned latency_us; /* the fixed part */
    unsigned byte_us;    /* how long a member takes to send a byte */
    bool faults;
    bool changing; /* a membership change is in progress */
    unsigned change_target;
    bool change_removes;
    unsigned wipe; /* 1 + the member due for an empty disk, or 0 */

    uint64_t *leaders; /* the leader's id in each term */
    size_t leaders_cap;
    struct rsim_index *log;
    size_t log_cap;
    uint64_t committed; /* the highest index known to be committed */
    void *own_app;
};

/* raft_sim.c */
void rsim_post(struct rsim *sim, uint64_t after_us, struct rsim_event event);
void rsim_start_member(struct rsim *sim, unsigned i);
/* Crashes a member.  If `power` is true, its disk also loses unsynced data. */
void rsim_crash_member(struct rsim *sim, unsigned i, bool power);
void rsim_after(struct rsim *sim, struct rsim_member *m, ht_err err);
/* Returns whether the oldest file of the member's log holds a batch written
 * after its first record was durable.  Stores that file's name in flip_name. */
bool rsim_log_has_more(struct rsim_member *m);
struct hts_when rsim_when(const struct rsim_member *m);

/* raft_fault.c */
void rsim_fault(struct rsim *sim);
void rsim_heal(struct rsim *sim);
/* Rewrites a member's message as a forgery from a node that lacks the secret.
 * It claims to come from a leader of the next term that has committed more. */
void rsim_forge(uint8_t *message);
/* Adds members until the group has its intended size. */
void rsim_grow(struct rsim *sim);

/* raft_check.c */
void rsim_check(struct rsim *sim, struct rsim_member *m);
void rsim_check_apply(struct rsim *sim,
                      struct rsim_member *m,
                      uint64_t index,
                      uint64_t time_ms,
                      ht_bytes command);
void rsim_check_down(struct rsim_member *m);
void rsim_check_fini(struct rsim *sim);

/* raft_app.c */
extern const struct rsim_app rsim_list_app;
void *rsim_list_new(void);
void rsim_list_free(void *app);

#endif /* TESTS_SIM_RAFT_INTERNAL_H */

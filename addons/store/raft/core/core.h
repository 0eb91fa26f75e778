/* SPDX-License-Identifier: Apache-2.0 */
/* core.h - the *core* is the consensus logic of one member of a Raft group,
 * without any I/O.  It wraps raft_step() of libraft, the Raft library, and adds
 * what libraft lacks.
 *
 * The core asks for disk operations, called disk jobs, and is told when they
 * have finished.  The time, a random seed, messages and finished disk jobs come
 * in as arguments.  Outgoing messages and new disk jobs go to the callbacks in
 * struct hts_core_ops, and the replicated state machine is called through
 * ht_raft_machine.  The core uses no socket, clock, thread or file, so
 * tests/sim can run a whole group in one thread from one seed.
 *
 * The core adds reads without a log write, snapshots that are sent in chunks,
 * non-voting members that are promoted when they have caught up, and identities
 * for groups and members.  It also filters out the messages on which libraft
 * would fail an assertion (recv.c).
 *
 * If a function that passes an event to the core returns an error, the member
 * has failed, and the caller must free the core.
 *
 * Thread: one at a time.  The callbacks must not call the core. */
#ifndef HTI_RAFT_CORE_CORE_H
#define HTI_RAFT_CORE_CORE_H

#include <hardtack/metrics.h>
#include <hardtack/raft.h>

#include "addons/store/raft/disk/store.h"

struct hts_core;

struct hts_when {
    uint64_t us;      /* monotonic */
    uint64_t wall_ms; /* since 1970 */
};

struct hts_core_ops {
    /* Borrows data.  The message may be lost.  id 0: whichever member is on
     * that node. */
    void (*send)(void *arg,
                 uint64_t id,
                 const char *node,
                 const uint8_t *data,
                 size_t len);
    /* Takes ownership of the job.  When it is finished, pass it to
     * hts_core_done(). */
    void (*submit)(void *arg, struct hts_job *job);
    void (*log)(void *arg,
                ht_log_level level,
                const char *id,
                const char *format,
                va_list args) __attribute__((format(printf, 4, 0)));
};

struct hts_core_config {
    const char *group; /* name */
    const char *node;  /* the name of this node */
    uint32_t heartbeat_ms;
    uint32_t election_ms;
    uint32_t command_bytes_max;
    uint32_t pending_max;
    uint32_t snapshot_after_entries;
    uint32_t snapshot_after_bytes;
    /* These say which of the two are defaults.  A default is exceeded until the
     * log is as large as the latest snapshot, if memory and disk have room. */
    bool entries_may_grow;
    bool bytes_may_grow;
    /* As the log since the latest snapshot nears this size, appends keep step
     * with the snapshot that is being taken.  0: they never do. */
    uint64_t log_bytes_max;
    uint32_t trailing_entries;
    uint32_t piece_bytes; /* size of the pieces in which snapshots are sent */
    unsigned seed;
    ht_histogram *commit_us; /* counts the durations of commits; may be NULL */
};

/* On success takes ownership of what boot contains.  Copies the strings of
 * config, and borrows the rest.  raft is passed to the machine's on_start. */
HT_MUSTUSE ht_err hts_core_new(const struct hts_core_config *config,
                               const struct hts_core_ops *ops,
                               void *ops_arg,
                               const ht_raft_machine *table,
                               void *machine,
                               struct hts_boot *boot,
                               struct hts_core **ret_core);
/* Answers all waiting calls with HT_ECLOSED, and frees the core. */
void hts_core_free(struct hts_core *core);

/* ---- events -------------------------------------------------------------- */

HT_MUSTUSE ht_err hts_core_start(struct hts_core *core, struct hts_when now);
/* Handles any bytes from a member that is, or claims to be, on that node.
 * *ret_from is the member that sent them; 0: no member of the configuration. */
HT_MUSTUSE ht_err hts_core_receive(struct hts_core *core,
                                   struct hts_when now,
                                   const char *node,
                                   ht_bytes bytes,
                                   uint64_t *ret_from);
HT_MUSTUSE ht_err hts_core_done(struct hts_core *core,
                                struct hts_when now,
                                struct hts_job *job);
HT_MUSTUSE ht_err hts_core_tick(struct hts_core *core, struct hts_when now);
/* The link to a node was lost. */
HT_MUSTUSE ht_err hts_core_lost(struct hts_core *core,
                                struct hts_when now,
                                const char *node);
/* The disk is full, or has room again. */
void hts_core_full(struct hts_core *core, bool full);
/* Does the work left by all calls since the last event, in one batch.  Call it
 * after hts_core_propose(), hts_core_read() and the membership changes. */
HT_MUSTUSE ht_err hts_core_flush(struct hts_core *core, struct hts_when now);
/* The time, in us, at which to call hts_core_tick(). */
uint64_t hts_core_deadline(const struct hts_core *core);
/* The reason why the member failed, as text. */
const char *hts_core_failure(const struct hts_core *core);

/* ---- calls, as those of hardtack/raft.h ---------------------------------- */

HT_MUSTUSE ht_err hts_core_propose(struct hts_core *core,
                                   struct hts_when now,
                                   ht_bytes command,
                                   ht_raft_done_fn done,
                                   void *arg);
HT_MUSTUSE ht_err hts_core_read(struct hts_core *core,
                                ht_raft_ready_fn ready,
                                void *arg);
HT_MUSTUSE ht_err hts_core_add(struct hts_core *core,
                               const char *node,
                               bool voter,
                               ht_raft_change_fn done,
                               void *arg);
HT_MUSTUSE ht_err hts_core_remove(struct hts_core *core,
                                  const char *node,
                                  ht_raft_change_fn done,
                                  void *arg);
HT_MUSTUSE ht_err hts_core_transfer(struct hts_core *core,
                                    const char *node,
                                    ht_raft_change_fn done,
                                    void *arg);
HT_MUSTUSE ht_err hts_core_snapshot(struct hts_core *core,
                                    ht_raft_change_fn done,
                                    void *arg);
/* The reason why the last membership change was refused, as text. */
const char *hts_core_refusal(const struct hts_core *core);
/* Whether a member is on that node. */
bool hts_core_from_member(const struct hts_core *core, const char *node);
/* Whether this member has lost entries that it had acknowledged.  It then takes
 * no part in its group any more. */
bool hts_core_has_lost(const struct hts_core *core);
bool hts_core_leads(const struct hts_core *core);
/* "" if no leader is known.  Valid until the next event. */
const char *hts_core_leader(const struct hts_core *core, uint64_t *ret_id);
/* Fills in all fields but fsyncs, disk_full and failed, which the owner
 * knows. */
void hts_core_status(const struct hts_core *core, ht_raft_status *ret_status);

struct hts_log_state {
    uint64_t last_term;     /* of the last entry */
    bool has_commands;      /* there is a command among the entries in memory */
    bool restoring;         /* the state machine is reading a snapshot */
    bool has_lost;          /* as hts_core_has_lost() */
    bool is_conf_committed; /* the latest configuration is committed */
};
struct hts_log_state hts_core_log_state(const struct hts_core *core);

/* For the simulation's checks. */
uint64_t hts_core_term(const struct hts_core *core);
uint64_t hts_core_id(const struct hts_core *core);
uint64_t hts_core_group(const struct hts_core *core);
uint64_t hts_core_commit(const struct hts_core *core);
uint64_t hts_core_first(const struct hts_core *core);
uint64_t hts_core_last(const struct hts_core *core);
uint64_t hts_core_applied(const struct hts_core *core);
/* The term of an entry; 0: the entry is not in memory. */
uint64_t hts_core_term_at(const struct hts_core *core, uint64_t index);
const struct hts_entry *hts_core_entry(const struct hts_core *core,
                                       uint64_t index);

#endif /* HTI_RAFT_CORE_CORE_H */

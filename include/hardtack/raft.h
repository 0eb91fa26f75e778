/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/raft.h - replicates your own state machine with the Raft consensus
 * algorithm.  Link with libhardtack-raft.  If keys and values are enough, use
 * hardtack/kv.h instead.
 *
 * A Raft group consists of three to seven replicas of the state machine, called
 * *members*, each on its own node.  A member is an actor named
 * hardtack.raft.GROUP, which implements the service in hardtack/raft.proto.
 * The leader accepts commands, and all members apply them in the same order.  A
 * command that was answered with success is on the disks of a majority.  It is
 * never lost as long as a majority of the members keep their disks.
 *
 * Threads: Some functions may be called only in the member's actor, as their
 * comments say.  That means from a callback of ht_raft_machine, or from the
 * completion callback of a function in this header.  Any thread may call the
 * other functions.  A function blocks only if its comment says so. */
#ifndef HARDTACK_RAFT_H
#define HARDTACK_RAFT_H

#include <hardtack/actor.h>
#include <hardtack/base.h>
#include <hardtack/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/** A handle for this node's member (replica) of a Raft group, from
 * ht_raft_start(). */
typedef struct ht_raft ht_raft;

/** The size of a buffer for a node's name, including the NUL. */
#define HT_RAFT_NAME_MAX 256
/** The maximum number of members in a group, including non-voting learners. */
#define HT_RAFT_MEMBERS_MAX 16

/** The role of a member in the Raft algorithm. */
typedef enum ht_raft_role {
    HT_RAFT_FOLLOWER = 1,
    HT_RAFT_CANDIDATE,
    HT_RAFT_LEADER,
} ht_raft_role;

/** The steps in which ht_raft_machine.restore receives a snapshot. */
typedef enum ht_raft_restore {
    /* Reset the state machine to its empty state. */
    HT_RAFT_RESTORE_BEGIN = 1,
    /* Load the next chunk of the snapshot. */
    HT_RAFT_RESTORE_DATA,
    /* The snapshot is complete. */
    HT_RAFT_RESTORE_END,
} ht_raft_restore;

/**
 * The callbacks of a replicated state machine.  They run one at a time in the
 * actor of this node's Raft member (replica), and must not block.  The
 * callbacks whose names begin with on_ may be NULL.
 */
typedef struct ht_raft_machine {
    /* Applies a command to the state.  Every member applies the same commands
     * in the same order, and applies them again after a restart.  So the
     * outcome must depend only on the state and the arguments.
     *
     * time_ms is the leader's wall clock when it accepted the command, in
     * milliseconds since 1970.  It never goes back, but it can jump forward and
     * be ahead of real time.  Use it for timestamps, not for timeouts;
     * addons/store/kv/member/clock.h shows a clock that suits timeouts.
     *
     * *ret_result receives the command's result, and is initially empty.  The
     * bytes that you point it at must stay valid until the next callback.  On
     * the member that proposed the command, they are passed to the done
     * callback of ht_raft_propose().  Report an invalid command in the result.
     * Return an error only if this member's state is damaged, because an error
     * stops the member. */
    ht_err (*apply)(void *machine,
                    uint64_t index,
                    uint64_t time_ms,
                    ht_bytes command,
                    ht_bytes *ret_result);
    /* Begins a snapshot: opens a cursor from which snapshot_read reads the
     * state as it is now.  The apply callback keeps applying commands while the
     * cursor is open, and those commands must not change what the cursor
     * returns.  At most one cursor is open at a time. */
    ht_err (*snapshot_open)(void *machine, void **ret_cursor);
    /* Reads the next bytes of the snapshot into buf.  `cap` is the size of buf,
     * and is at least 64 KiB.  Sets *ret_len to the number of bytes read, or to
     * 0 at the end. */
    ht_err (*snapshot_read)(
        void *machine, void *cursor, void *buf, size_t cap, size_t *ret_len);
    /* Frees a cursor from snapshot_open. */
    void (*snapshot_close)(void *machine, void *cursor);
    /* Replaces the state with a snapshot.  The callback runs several times:
     * with HT_RAFT_RESTORE_BEGIN, then with HT_RAFT_RESTORE_DATA for each chunk
     * of the snapshot, and then with HT_RAFT_RESTORE_END.  `piece` is the
     * chunk, and may have any size.  The same sequence runs when the Raft
     * member starts, without any chunk if no snapshot exists.  Returning an
     * error stops the member. */
    ht_err (*restore)(void *machine, ht_raft_restore what, ht_bytes piece);

    /* The remaining callbacks are optional. */

    /* Runs when the member starts or restarts after a failure, before the first
     * call of the restore callback.  The pointer raft stays valid until
     * ht_raft_free(). */
    void (*on_start)(void *machine, ht_raft *raft, ht_actor *self);
    /* Runs when the member's role or the Raft term has changed.  A new leader
     * gets HT_RAFT_LEADER only after it has applied all commands that were
     * committed earlier. */
    void (*on_role)(void *machine, ht_raft_role role, uint64_t term);
    /* Runs when the group has a new leader or has lost its leader; see
     * ht_raft_leader(). */
    void (*on_leader)(void *machine);
    /* Tells the state machine whether this node's replica currently belongs to
     * the Raft group.  The callback runs as soon as that is known, and whenever
     * it changes.  After a replica has been removed from the group, its state
     * never changes again. */
    void (*on_member)(void *machine, bool member);
    /* on_message and on_event receive those messages and events of the Raft
     * member's actor that are not meant for Raft itself.  They work like
     * ht_behavior.handle and ht_behavior.on_event.  An error stops the member,
     * except that on_message may reject a message with HT_ENOVARIANT (unknown
     * method) or HT_EARGS (bad arguments). */
    ht_err (*on_message)(void *machine,
                         ht_actor *self,
                         const ht_msg *msg,
                         ht_call call);
    ht_err (*on_event)(void *machine, ht_actor *self, const ht_event *event);
    /* Runs when ht_raft_status_get() has new values, at least once per
     * heartbeat.  This is a good place to copy the machine's counters for other
     * threads to read. */
    void (*on_status)(void *machine);
    /* Runs when the member's actor ends.  All pending proposals and reads have
     * been answered with HT_ECLOSED by then. */
    void (*on_stop)(void *machine);
} ht_raft_machine;

/**
 * The configuration of one member (replica) of a Raft group.  Zero selects a
 * field's default, and strings are copied.  Where no comment gives a default or
 * range, see the section [kv] of hardtack.conf(5).
 */
typedef struct ht_raft_config {
    /* The group's name (required): 1 to 64 letters, digits, ".", "_" or "-". */
    const char *group;
    /* The data directory (required), which no other member may use.  It is
     * created if it does not exist. */
    const char *directory;
    /* Decides what happens if the data directory is empty.  If true, this
     * member founds a new group.  If false, it waits to be added to a group. */
    bool bootstrap;
    uint32_t heartbeat_ms;
    /* The election timeout.  It must be at least three times heartbeat_ms. */
    uint32_t election_ms;
    /* The maximum size of a command: 1 MiB by default, and at most 8 MiB. */
    uint32_t command_bytes_max;
    /* The maximum number of pending proposals and reads. 0 means 16384. */
    uint32_t pending_max;
    /* The size of each file of the Raft log. */
    uint32_t segment_bytes;
    /* A snapshot is taken when the log has grown by this many entries or by
     * snapshot_after_bytes.  The defaults grow with the latest snapshot, as far
     * as memory and disk have room. */
    uint32_t snapshot_after_entries;
    uint32_t snapshot_after_bytes;
    /* How many log entries are kept after a snapshot, so that slow members can
     * catch up without the snapshot. */
    uint32_t trailing_entries;
    /* The file from which the members of the Raft group derive their shared
     * secret; see hardtack.conf(5).  It is needed only for a group that was
     * created before release 0.1.0. */
    const char *secret_file;
    uint64_t reserved[7]; /* must be zero */
} ht_raft_config;

/**
 * Starts this node's member (replica) of a Raft group.  The member reads its
 * data directory, restores the state machine and connects to the other members.
 * If it fails later, it is restarted with growing pauses.  `table` holds the
 * state machine's callbacks, and `machine` is passed to each of them.  Both
 * must stay valid until ht_raft_free().  The function blocks while the
 * directory is read, so do not call it from an actor.
 *
 * Returns HT_OK, HT_ENOMEM, HT_ECLOSED or one of the following errors.
 * ht_raft_start_error() explains the error.
 *
 *   HT_EINVAL, HT_ECONFIG  A setting is wrong, the group knows this member
 *                          under another node name, or the group is older than
 *                          release 0.1.0 and config->secret_file is not set.
 *   HT_EEXIST              The node already has a member of this group, or
 *                          another process is using the directory.
 *   HT_ECORRUPT            The directory is damaged, or a newer release wrote
 *                          it.  A newer release's files are left unchanged.
 *   HT_EACCES, HT_ENOENT,  The directory cannot be read or written.
 *   HT_ENOSPC, HT_EIO
 */
HT_API HT_MUSTUSE ht_err ht_raft_start(ht_node *node,
                                       const ht_raft_config *config,
                                       const ht_raft_machine *table,
                                       void *machine,
                                       ht_raft **ret_raft);
/**
 * Returns a message that explains this thread's last error from
 * ht_raft_start(), ht_raft_verify(), ht_raft_backup() or
 * ht_raft_restore_backup().
 */
HT_API const char *ht_raft_start_error(void);
/**
 * Stops this node's member of a Raft group, and frees it.  Call it before
 * ht_node_free(), and not from an actor, because it blocks until the member's
 * actor has ended.  Does nothing for NULL.
 *
 * If the disk hangs, the function waits for ten seconds, or for the rest of the
 * node's shutdown time (ht_node_time_left()) if that is less.  The data
 * directory then stays locked until the disk responds.
 */
HT_API void ht_raft_free(ht_raft *raft);

/** Returns the actor that runs this node's member of the Raft group, or an
 * all-zero ref while the member is restarting. */
HT_API ht_ref ht_raft_ref(ht_raft *raft);
/** Returns the node on which this member of a Raft group runs. */
HT_API ht_node *ht_raft_node(ht_raft *raft);
/** Returns the name of the Raft group.  The string is valid until
 * ht_raft_free(). */
HT_API const char *ht_raft_group(const ht_raft *raft);

/* ---- commands and reads ------------------------------------------------- */

/**
 * Receives the outcome of ht_raft_propose(), in the member's actor.  err is:
 *
 *   HT_OK          The command was committed and applied as log entry `index`.
 *                  result is valid until this callback returns.
 *   HT_ECANCELLED  The command was not applied, and never will be.
 *   HT_ENOSPC      The same, because no majority has room on its disks.
 *   HT_EUNKNOWN    The command may have been applied.  This member cannot tell,
 *                  because its disk is full, or a snapshot replaced the entry.
 *   HT_ECLOSED     The member has stopped.  The command may still be applied.
 */
typedef void (*ht_raft_done_fn)(void *arg,
                                ht_err err,
                                ht_bytes result,
                                uint64_t index);
/**
 * Replicates a copy of `command` to the Raft group, and applies it to the state
 * machine once it is committed.  The callback `done` receives the outcome once,
 * after this function has returned, and may be NULL.  There is no timeout: the
 * command waits for as long as the group has no majority.  Call it only from a
 * callback that runs in the Raft member's actor.
 *
 * Returns HT_OK, HT_EINVAL, HT_ENOMEM or one of the following errors.  After an
 * error, done does not run.
 *
 *   HT_ENOTLEADER  This member is not the leader; see ht_raft_leader().
 *   HT_EBUSY       pending_max proposals are already waiting.
 *   HT_ENOSPC      No majority of the members has room on its disks.
 *   HT_ETOOBIG     The command is longer than command_bytes_max.
 */
HT_API HT_MUSTUSE ht_err ht_raft_propose(ht_raft *raft,
                                         ht_bytes command,
                                         ht_raft_done_fn done,
                                         void *arg);
/**
 * Receives the outcome of ht_raft_read(), in the actor of this node's Raft
 * member.  With HT_OK, the state machine is up to date and may be read.
 * HT_ENOTLEADER means that this member has lost the leadership, and HT_ECLOSED
 * that it has stopped.
 */
typedef void (*ht_raft_ready_fn)(void *arg, ht_err err);
/**
 * Prepares a linearizable read of the replicated state machine.  The callback
 * `ready` runs when the state machine contains every command that any member
 * had answered before this call.  Nothing is written to the log: the leader
 * only confirms its leadership with a majority, once for all waiting reads.
 * Call it only from a callback that runs in the Raft member's actor.
 *
 * `ready` runs once, possibly before this function returns.  It does not run if
 * the function returns HT_ENOTLEADER, HT_EBUSY or HT_ENOMEM.
 */
HT_API HT_MUSTUSE ht_err ht_raft_read(ht_raft *raft,
                                      ht_raft_ready_fn ready,
                                      void *arg);
/** Returns whether this node's member is the leader of its Raft group.  Call it
 * only from a callback that runs in the Raft member's actor. */
HT_API bool ht_raft_leads(const ht_raft *raft);
/**
 * Returns the Raft group's random id, which tells it from other groups of the
 * same name.  A group that is restored from a backup gets a new id.  Returns 0
 * if this member does not belong to a group yet.  Call it only from a callback
 * that runs in the Raft member's actor.
 */
HT_API uint64_t ht_raft_group_id(const ht_raft *raft);
/**
 * Returns the name of the node of the Raft group's leader, or "" if no leader
 * is known.  The string is valid until the running callback returns.  *ret_ref
 * receives the leader's actor.  If that is an all-zero ref although a leader is
 * known, call the actor hardtack.raft.GROUP on the leader's node by name.  Call
 * it only from a callback that runs in the Raft member's actor.
 */
HT_API const char *ht_raft_leader(const ht_raft *raft, ht_ref *ret_ref);

/* ---- members ------------------------------------------------------------ */

/**
 * Receives the outcome of a membership change, a transfer of leadership or a
 * snapshot.  It runs in the actor of this node's Raft member.  `text` is a
 * message that explains err, and is never NULL.
 */
typedef void (*ht_raft_change_fn)(void *arg, ht_err err, const char *text);
/**
 * Adds a new member to the Raft group.  That member must already have been
 * started on the node node_name, where it waits to be added.  It joins as a
 * learner, which receives the log but does not vote.  If voter is true, it
 * becomes a voter once it has caught up.
 *
 * Only the leader can change the group, and only one change can be in progress.
 * The service in hardtack/raft.proto accepts changes on any member.  Call this
 * function only in the leader's actor.
 *
 * The callback `done` receives the outcome once, and may be NULL.  It does not
 * run if the function returns HT_EINVAL, HT_ENOMEM or one of these errors:
 *
 *   HT_ENOTLEADER  This member is not the leader.
 *   HT_EBUSY       Another change is in progress, or the leader has committed
 *                  nothing since its election.
 *   HT_EEXIST      That node's member is already in the group.  As an
 *                  exception, a learner may be added again to make it a voter.
 *
 * `done` can also receive these errors:
 *
 *   HT_ENOCONN     The node is not connected, or no member is waiting there.
 *   HT_EDENIED     The node's member belongs to another group of this name.
 *   HT_ETIMEDOUT   The new member did not catch up, and remains a learner.
 *   HT_ECANCELLED  This member has lost the leadership.
 */
HT_API HT_MUSTUSE ht_err ht_raft_add(ht_raft *raft,
                                     const char *node_name,
                                     bool voter,
                                     ht_raft_change_fn done,
                                     void *arg);
/**
 * Removes the member on the node node_name from the Raft group.  That node may
 * be down.  A leader that removes itself transfers the leadership first.  Call
 * it only from a callback that runs in the Raft member's actor.
 *
 * The callback `done` and the errors HT_ENOTLEADER and HT_EBUSY have the same
 * meaning as for ht_raft_add().  The function also returns HT_ENOENT if the
 * node has no member, HT_EINVAL if the member is the last voter, and HT_ENOCONN
 * if the reachable members would no longer be a majority.
 */
HT_API HT_MUSTUSE ht_err ht_raft_remove(ht_raft *raft,
                                        const char *node_name,
                                        ht_raft_change_fn done,
                                        void *arg);
/**
 * Transfers the leadership of the Raft group to the member on the node
 * node_name.  If node_name is NULL, the most up-to-date member is chosen.  Call
 * it only in the leader's actor.
 *
 * The callback `done` and the errors HT_ENOTLEADER and HT_EBUSY have the same
 * meaning as for ht_raft_add().  The function also returns HT_ENOENT if the
 * node has no voting member, HT_EEXIST if that member already leads, and
 * HT_ENOCONN if it is not reachable.
 */
HT_API HT_MUSTUSE ht_err ht_raft_transfer(ht_raft *raft,
                                          const char *node_name,
                                          ht_raft_change_fn done,
                                          void *arg);
/**
 * Takes a snapshot of the state machine now, and removes the Raft log entries
 * that the snapshot replaces.  It works on any member of the group, not only
 * the leader.  The callback `done` receives HT_OK, HT_ENOSPC or HT_EIO.
 * Returns HT_EBUSY if a snapshot is being taken or received, and HT_ENOENT if
 * nothing has changed since the last snapshot.  Call it only from a callback
 * that runs in the Raft member's actor.
 */
HT_API HT_MUSTUSE ht_err ht_raft_snapshot(ht_raft *raft,
                                          ht_raft_change_fn done,
                                          void *arg);

/* ---- status ------------------------------------------------------------- */

/** One member (replica) of a Raft group, as listed in ht_raft_status. */
typedef struct ht_raft_member {
    /* The Raft member's id, which is chosen at random when its data directory
     * is created. */
    uint64_t id;
    char node[HT_RAFT_NAME_MAX];
    bool voter;
    bool leader;
    /* True if this member has answered the Raft leader within the last election
     * timeout.  Only the leader fills in online, match_index and
     * snapshot_sent_bytes. */
    bool online;
    uint64_t match_index;
    /* While the leader sends a snapshot to this member, the number of bytes
     * sent so far. */
    uint64_t snapshot_sent_bytes;
} ht_raft_member;

/** The state and the counters of this node's member (replica) of a Raft
 * group. */
typedef struct ht_raft_status {
    char group[65];
    char node[HT_RAFT_NAME_MAX];
    uint64_t id;
    ht_raft_role role;
    /* True if this node's replica currently belongs to the Raft group. */
    bool member;
    bool voter;
    /* True if this member has been removed from the group. */
    bool removed;
    /* True while writes are waiting for free disk space. */
    bool disk_full;
    /* Why the member is not running, or "" if it is running. */
    char failed[256];
    /* The name of the leader's node, or "" if no leader is known. */
    char leader[HT_RAFT_NAME_MAX];
    uint64_t term;
    /* The index of the first entry in this member's log. */
    uint64_t first_index;
    uint64_t last_index;
    /* The index of the last entry that is durable on this member's disk. */
    uint64_t stored_index;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t snapshot_index;
    /* The bytes appended to the log since the last snapshot. */
    uint64_t log_bytes;
    /* How long the oldest unfinished write has been waiting for the disk. */
    uint64_t disk_wait_us;
    /* The number of fsyncs.  This and the following counters begin at 0 when
     * the member starts. */
    uint64_t fsyncs;
    /* The total time spent in fsyncs. */
    uint64_t fsync_us;
    uint64_t proposals;
    /* The number of this member's proposals that were applied. */
    uint64_t commits;
    /* The sum of the latencies of all committed proposals, each measured from
     * ht_raft_propose() to its completion callback. */
    uint64_t commit_us;
    /* A histogram of commit times.  A commit is counted in the first bucket i
     * for which it took less than 2^i microseconds, or else in the last
     * bucket. */
    uint64_t commit_us_bucket[24];
    uint64_t reads;
    /* How often the leader has asked a majority to confirm its leadership,
     * which it does before it serves linearizable reads. */
    uint64_t read_rounds;
    /* The number of elections that this member has started. */
    uint64_t elections;
    /* The number of snapshots that this member has taken. */
    uint64_t snapshots;
    uint64_t messages_sent, messages_received, messages_refused;
    /* The number of proposals and reads that are waiting now. */
    uint64_t pending;
    uint32_t members_count;
    ht_raft_member members[HT_RAFT_MEMBERS_MAX];
} ht_raft_status;

/**
 * Copies the status of this node's Raft member to *ret_status.  In the member's
 * actor the values are current.  In other threads they are about one heartbeat
 * old.
 */
HT_API void ht_raft_status_get(ht_raft *raft, ht_raft_status *ret_status);
/** Calls fn for each Raft member on this node, before the function returns.  fn
 * must not keep the pointer raft. */
HT_API void
ht_raft_each(ht_node *node, void (*fn)(ht_raft *raft, void *arg), void *arg);

/* ---- directories and backups -------------------------------------------- */

/** What ht_raft_verify() has found in the data directory of a Raft member. */
typedef struct ht_raft_check {
    uint64_t id;
    uint64_t term;
    /* The last log index that the snapshot covers, or 0 without a snapshot. */
    uint64_t snapshot_index;
    uint64_t snapshot_bytes;
    /* The index of the first log entry, or 0 if the log is empty. */
    uint64_t first_index;
    uint64_t last_index;
    uint64_t entries;
    /* The size of a write to the log that a crash left unfinished.  Such a
     * write is harmless, and does not count as damage. */
    uint64_t torn_bytes;
} ht_raft_check;

/**
 * Checks every byte in the data directory of a Raft member that is not running,
 * and blocks until it has finished.
 *
 * Returns HT_ECORRUPT if a file is damaged; ht_raft_start_error() then says
 * which file, where and how.  Returns HT_EEXIST if a running member is using
 * the directory.  The other errors are HT_ENOENT, HT_EACCES, HT_EIO and
 * HT_ENOMEM.
 */
HT_API HT_MUSTUSE ht_err ht_raft_verify(const char *directory,
                                        ht_raft_check *ret_check);
/**
 * Copies the newest snapshot in a Raft member's data directory to a new file,
 * and verifies the copy.  The member may be running.  The function blocks.
 *
 * Returns HT_ENOENT if no snapshot has been taken yet, and HT_EEXIST if the
 * file already exists.  The other errors are those of ht_raft_verify().
 */
HT_API HT_MUSTUSE ht_err ht_raft_backup(const char *directory,
                                        const char *file);
/**
 * Creates the data directory of a Raft member from a file that ht_raft_backup()
 * wrote.  The member must run on the node node_name, and is the only member of
 * a new group.  Start it with ht_raft_config.bootstrap set to false, and then
 * add the other members.  The function blocks.
 *
 * Returns HT_EEXIST if the directory is not empty.  The other errors are those
 * of ht_raft_verify().
 */
HT_API HT_MUSTUSE ht_err ht_raft_restore_backup(const char *file,
                                                const char *directory,
                                                const char *node_name);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_RAFT_H */

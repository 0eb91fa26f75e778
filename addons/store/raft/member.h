/* SPDX-License-Identifier: Apache-2.0 */
/* member.h - the private struct of a Raft member, which runs as an actor.  The
 * actor connects three components: the core (the consensus logic), the store
 * (the member's files) and the runner (the threads that access those files).
 *
 * A struct ht_raft exists from ht_raft_start() to ht_raft_free().  When its
 * actor is restarted, the struct stays, and gets a new core, store and runner.
 * The fields that are declared after the lock are protected by it.  Only the
 * actor uses the other fields. */
#ifndef HTI_RAFT_MEMBER_H
#define HTI_RAFT_MEMBER_H

#include <hardtack/raft.h>
#include <pthread.h>

#include "addons/store/raft/core/core.h"
#include "addons/store/raft/disk/runner.h"
#include "addons/store/raft/format/bytes.h"

#define HTI_RAFT_VARIANT "HtRaft"
#define HTI_RAFT_SCOPE   "hardtack.raft"

struct hts_peer {
    uint64_t id;
    ht_ref ref; /* the member's actor, once it has sent something */
};

struct ht_raft {
    ht_node *node;
    ht_raft_config config;
    uint64_t log_bytes_max;                /* as in struct hts_core_config */
    bool entries_may_grow, bytes_may_grow; /* likewise */
    char group[65];
    char name[96]; /* the actor's */
    char *directory;
    const ht_raft_machine *table;
    void *machine;
    hts_format_fn check_format; /* may be NULL */
    const struct hts_io *io;
    struct hts_disk disk; /* locked as long as ht_raft lives */
    ht_ref supervisor;
    ht_raft *next; /* the list of all in the process */

    /* Used by the actor only. */
    ht_actor *self;
    struct hts_core *core;
    struct hts_store *store;
    void *runner; /* of io */
    struct hts_peer peers[HT_RAFT_MEMBERS_MAX];
    ht_timer_id timer;
    uint64_t timer_us; /* when the timer fires; 0: not set */
    bool flush_owed;   /* a message to self is queued */
    bool stopping;
    uint64_t status_us;
    struct hts_meta renewal; /* as in struct hts_load */
    bool sets_aside;         /* likewise */
    bool (*is_listed)(void *machine, const char *node); /* may be NULL */

    pthread_mutex_t lock;
    bool alive;   /* the actor is running */
    bool closing; /* do not restart the actor */
    ht_raft_status status;

    ht_histogram commit_us; /* any thread may read it */
};

extern const ht_behavior hts_member_behavior;

struct hts_when hts_member_now(const ht_raft *raft);
/* Ensures that hts_core_flush() runs after the messages that are in the mailbox
 * now. */
void hts_member_owe_flush(ht_raft *raft);
/* Returns the parameters for reading the member's directory. */
struct hts_load hts_member_load(const ht_raft *raft);
/* Opens store and core, before the actor's first start or in a restart.
 * hts_disk_error_message() explains an error. */
ht_err hts_member_open(ht_raft *raft);
/* Updates the copy of the status for other threads. */
void hts_member_publish(ht_raft *raft);
/* Frees the core and closes the files.  It waits for the disk threads only for
 * a limited time. */
void hts_member_close(ht_raft *raft);

/* service.c: handles the messages of hardtack/raft.proto.  HT_ENOVARIANT: it is
 * none of them. */
ht_err hts_member_service(ht_raft *raft,
                          ht_actor *self,
                          const ht_msg *msg,
                          ht_call call);

#endif /* HTI_RAFT_MEMBER_H */

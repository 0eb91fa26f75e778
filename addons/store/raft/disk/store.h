/* SPDX-License-Identifier: Apache-2.0 */
/* store.h - the persistent storage of a Raft member: all its files, and the
 * operations that change them, which are called disk jobs.  ("Store" here does
 * not mean the key-value store.)
 *
 * The member's consensus logic (core/core.h) creates the jobs, and gets them
 * back when they are finished.  The jobs run in two queues, each in order:
 *
 * - The queue for the log has the writes that a commit waits for.  All jobs
 *   that wait in it share one sync (group commit).
 * - The queue for files has the work that may take long, which is snapshots,
 *   the creation of the log's next file, and the deletion of files.
 *
 * In a real node each queue has a thread.  The simulation tests run both queues
 * in simulated time. */
#ifndef HTI_RAFT_DISK_STORE_H
#define HTI_RAFT_DISK_STORE_H

#include <sys/queue.h>

#include "addons/store/raft/disk/log.h"
#include "addons/store/raft/disk/meta.h"
#include "addons/store/raft/disk/snap.h"
#include "addons/store/raft/format/conf.h"
#include "base/text/node_name.h"

enum hts_job_kind {
    /* The log's queue. */
    HTI_JOB_META = 1, /* meta */
    HTI_JOB_APPEND,   /* index, entries, count */
    HTI_JOB_RESET,    /* index: the log continues after it */
    HTI_JOB_TRIM,     /* index: everything before it may be removed */
    /* The files' queue. */
    HTI_JOB_SPARE, /* the log's next file; returns the disk's room as size */
    HTI_JOB_SWEEP, /* one step of deleting the files that are not needed */
    HTI_JOB_SNAP_BEGIN,   /* info */
    HTI_JOB_SNAP_WRITE,   /* data */
    HTI_JOB_SNAP_END,     /* index; returns size */
    HTI_JOB_SNAP_ABANDON, /* cancels the snapshot that is being written */
    /* index, offset, size: checks the block at offset (0: the first), before
     * which are size bytes of data.  It advances both; len 0: the end. */
    HTI_JOB_SNAP_CHECK,
    HTI_JOB_PIECE_READ,    /* index, offset, len; returns data and size */
    HTI_JOB_PIECE_WRITE,   /* offset, data; offset 0 creates the file */
    HTI_JOB_PIECE_END,     /* checks the received file; returns info */
    HTI_JOB_INSTALL,       /* index: renames the received file */
    HTI_JOB_RESTORE_BEGIN, /* index: starts to read a snapshot's data */
    HTI_JOB_RESTORE_NEXT,  /* returns data; len 0: the end */
};

struct hts_job {
    STAILQ_ENTRY(hts_job) link;
    enum hts_job_kind kind;
    ht_err err; /* the result */
    struct hts_meta meta;
    uint64_t index;
    struct hts_entry **entries; /* allocated, with a reference to each entry */
    size_t count;
    size_t written; /* how many of them are written */
    bool spare;     /* result: call for the log's next file */
    bool sweep;     /* result: call for a step of deleting */
    uint64_t offset;
    uint64_t size;
    uint8_t *data; /* allocated */
    size_t len;
    uint64_t peer; /* used by the core: the member that the piece is for */
    struct hts_snap_info info;
    char text[160]; /* describes an error */
};
STAILQ_HEAD(hts_jobs, hts_job);

struct hts_job *hts_job_new(enum hts_job_kind kind); /* NULL without memory */
void hts_job_free(struct hts_job *job);
void hts_jobs_free(struct hts_jobs *jobs);
static inline bool hts_job_is_log(const struct hts_job *job)
{
    return job->kind <= HTI_JOB_TRIM;
}

/* Looks at the first block of a snapshot's data, and fails by hts_disk_fail()
 * if the state machine could not read that format.  Any thread. */
typedef ht_err (*hts_format_fn)(const char *name, ht_bytes first_block);

struct hts_store {
    struct hts_disk disk;
    hts_format_fn check_format; /* for received snapshots; may be NULL */
    struct hts_log *log;
    struct hts_snap_writer writer;
    bool writing;
    struct hts_snap_reader reader;
    bool reading;
    int received;           /* descriptor of the received file; -1: none */
    struct hts_trash trash; /* belongs to the files' queue */
    _Atomic uint64_t fsyncs;
    _Atomic bool full; /* the log waits for disk space */
    ht_err log_error;  /* of the first job that failed in the log's queue */
};

/* What a member starts with.  hts_boot_fini() frees what was not taken over. */
struct hts_boot {
    struct hts_meta meta;
    struct hts_snap_info snap; /* index 0: none */
    struct hts_cache cache;
    uint64_t torn_bytes;
};
void hts_boot_fini(struct hts_boot *boot);
/* The latest configuration in log and snapshot; the caller closes it.
 * HT_ENOENT: there is none. */
HT_MUSTUSE ht_err hts_store_conf(const struct hts_cache *cache,
                                 const struct hts_snap_info *snap,
                                 struct raft_configuration *ret_conf);

/* Creates the files of a new member with the id in who.  If who has a group,
 * creates that group too, with who's secret and the member on node_name as its
 * only voter. */
HT_MUSTUSE ht_err hts_store_create(const struct hts_disk *disk,
                                   const struct hts_meta *who,
                                   const char *node_name,
                                   uint32_t file_bytes);
/* Returns HT_OK if the directory contains a member, HT_ENOENT if it is empty,
 * and HT_ECORRUPT if it contains something else.  It first removes the files
 * that a crash during hts_store_create() has left, and moves those of a member
 * that is being set aside. */
HT_MUSTUSE ht_err hts_store_exists(const struct hts_disk *disk);
/* Reads and checks everything but the snapshot's data, and repairs it unless
 * read_only.  If a file has another version, nothing is written.  HT_ENOENT:
 * there is no member; HT_ECORRUPT. */
HT_MUSTUSE ht_err hts_store_open(const struct hts_disk *disk,
                                 uint32_t file_bytes,
                                 bool read_only,
                                 struct hts_boot *ret_boot,
                                 struct hts_store **ret_store);

#define HTI_DAMAGE_BYTES 160
/* Reads the directory for a backup, and changes nothing.  If the log is
 * damaged, boot gets its unbroken beginning, and `damage` says what is wrong;
 * otherwise that text is empty.  No member may start from the result.  boot
 * must be zeroed, and needs hts_boot_fini() after a failure too. */
HT_MUSTUSE ht_err hts_store_rescue(const struct hts_disk *disk,
                                   struct hts_boot *boot,
                                   char damage[HTI_DAMAGE_BYTES]);

struct hts_load {
    struct hts_disk disk;
    uint32_t file_bytes;
    bool read_only;
    /* Check all of the snapshot's data.  Otherwise only its first block is
     * checked, because the restore will read the rest anyway. */
    bool thorough;
    hts_format_fn check_format; /* may be NULL */
    /* If renewal.id is not 0, the member's files are first deleted, and created
     * anew by hts_store_create() with these two arguments. */
    struct hts_meta renewal;
    char node[HTI_NODE_NAME_BYTES_MAX + 1];
    /* The renewal deletes nothing, and moves the files into the folder "lost-"
     * and the old id. */
    bool sets_aside;
};
/* Carries out load->renewal.  After a crash in here, the directory has the old
 * member, none, or the new one. */
HT_MUSTUSE ht_err hts_store_renew(const struct hts_load *load);
/* Checks the snapshot's data, and then does what hts_store_open() does. */
HT_MUSTUSE ht_err hts_store_load(const struct hts_load *load,
                                 struct hts_boot *ret_boot,
                                 struct hts_store **ret_store);

/* Closes all files, and removes an unfinished snapshot.  No job may run after
 * this.  hts_store_free() does it too, if it was not done. */
void hts_store_close(struct hts_store *store);
void hts_store_free(struct hts_store *store);

/* Runs the jobs of the log's queue, and moves each to done.  If the disk is
 * full, the jobs that need space stay in the queue, together with the jobs that
 * must not overtake them, and the caller must try again later.  After a job has
 * failed, all later jobs fail too, until the directory is opened again.  They
 * would leave a gap in the log, or an entry of a term that was not stored. */
void hts_store_run_log(struct hts_store *store,
                       struct hts_jobs *jobs,
                       struct hts_jobs *done);
void hts_store_run_file(struct hts_store *store, struct hts_job *job);

#endif /* HTI_RAFT_DISK_STORE_H */

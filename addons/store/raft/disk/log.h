/* SPDX-License-Identifier: Apache-2.0 */
/* log.h - the Raft log on disk, which consists of append-only records in
 * numbered files.
 *
 * A file is named "log-" and 16 hex digits.  It is filled with zeros when it is
 * created, so that a sync has to write only data and no metadata.  A file is
 * never truncated to discard entries.  Instead, when the log is read, a record
 * with an entry replaces any earlier entry at the same index and all entries
 * after that index.  A record of the kind RESET discards all earlier entries.
 *
 * The records are numbered, and each says up to which number the log was synced
 * when that record was written.  After a crash, this tells two kinds of damage
 * apart:
 *
 * - If no later record says that the damaged record was synced, it is taken
 *   for a write that the crash interrupted.  Such a write was never
 *   acknowledged, so the end of the log is cleared from there on.
 * - Otherwise the log is corrupt, and opening it fails.
 *
 * If the last batch of records before a crash was synced and is damaged later,
 * it cannot be told from an interrupted write.
 *
 * Nothing in the log shows that its newest file is missing or was cut short. So
 * the metadata file records that file's number and size, after the file is on
 * disk and before it gets a record.  A crash or an earlier release may leave a
 * later file than the recorded one, but never only earlier ones.
 *
 * Thread: one at a time, except for hts_log_prepare() and hts_log_sweep(),
 * which a second thread may call. */
#ifndef HTI_RAFT_DISK_LOG_H
#define HTI_RAFT_DISK_LOG_H

#include "addons/store/raft/disk/trash.h"
#include "addons/store/raft/format/entry.h"

#define HTI_LOG_FILE_OVERHEAD 64 /* bytes of a file's head */
#define HTI_LOG_ENTRY_MAX     (16u << 20)

struct hts_log;

/* What hts_log_open() read.  The entries themselves are in its cache. */
struct hts_log_found {
    uint64_t entries;
    uint64_t torn_bytes;
    uint32_t files;
};

/* Reads only the version of each file.  HT_ECORRUPT: one has another version
 * than this release reads. */
HT_MUSTUSE ht_err hts_log_check_versions(const struct hts_disk *disk);
/* Reads the log, repairs its tail unless read_only, and prepares it for
 * appending.  cache is reset; it may be NULL, to check only.  After
 * HT_ECORRUPT, it has the entries before the damage.  A disk without a log has
 * an empty one. */
HT_MUSTUSE ht_err hts_log_open(const struct hts_disk *disk,
                               uint32_t file_bytes,
                               bool read_only,
                               struct hts_cache *cache,
                               struct hts_log_found *ret_found,
                               struct hts_log **ret_log);
void hts_log_free(struct hts_log *log);

/* Writes entries from index on.  They are durable only after hts_log_sync().
 * *done counts the written ones; set it to 0 before the first call.  After
 * HT_ENOSPC, or HT_EBUSY (the next file is being created), call again with the
 * same arguments.  Other errors are final. */
HT_MUSTUSE ht_err hts_log_append(struct hts_log *log,
                                 uint64_t index,
                                 struct hts_entry *const *entries,
                                 size_t count,
                                 size_t *done);
/* Forgets all entries; the next one is index + 1.  After HT_ENOSPC or HT_EBUSY,
 * try again. */
HT_MUSTUSE ht_err hts_log_reset(struct hts_log *log, uint64_t index);
HT_MUSTUSE ht_err hts_log_sync(struct hts_log *log);
/* Gives up the files that contain no entry from index on.  It does not touch
 * the disk, because appends would wait for that. */
void hts_log_trim(struct hts_log *log, uint64_t index);
/* Deletes the oldest of those files, through the trash unless that is NULL.
 * HT_ENOENT: none is left.  hts_log_free() deletes the rest. */
HT_MUSTUSE ht_err hts_log_sweep(struct hts_log *log, struct hts_trash *trash);

/* Whether the next file should be created while this one still has room.
 * Returns true once: then call hts_log_prepare(). */
bool hts_log_wants_spare(struct hts_log *log);
/* Creates the next file, in any thread.  HT_ENOSPC does no harm yet. */
HT_MUSTUSE ht_err hts_log_prepare(struct hts_log *log);

uint64_t hts_log_fsyncs(const struct hts_log *log);

#endif /* HTI_RAFT_DISK_LOG_H */

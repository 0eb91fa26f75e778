/* SPDX-License-Identifier: Apache-2.0 */
/* backup.h - the file format of a backup of a Raft member.
 *
 * A backup starts as a copy of a snapshot (snap.h), and has format version 1 if
 * that is all.  If the log has later commands, the version is 2, and the
 * snapshot's trailer is followed by more blocks and a second trailer.  The data
 * of those blocks, joined together, is the sequence of the log entries after
 * the snapshot's index:
 *
 * entry:   term u64 type u8 len u32 data[len]
 *
 * An entry is either a command or a barrier.  A restored group has members of
 * its own, so a change of membership is stored as a barrier.  Leaving it out
 * would shift the indexes of the later commands, which the state machine sees.
 *
 * Thread: any, but only one at a time for a file. */
#ifndef HTI_RAFT_DISK_BACKUP_H
#define HTI_RAFT_DISK_BACKUP_H

#include "addons/store/raft/disk/snap.h"
#include "addons/store/raft/format/entry.h"

/* Appends the entries of `log` that follow the snapshot `info` to the file
 * `name`, which must be a copy of that snapshot.  Does nothing unless they
 * include a command. */
HT_MUSTUSE ht_err hts_backup_add_log(const struct hts_disk *disk,
                                     const char *name,
                                     const struct hts_snap_info *info,
                                     const struct hts_cache *log);

/* Reads the header of a backup, like hts_snap_head(), but does not set
 * ret_info->size. */
HT_MUSTUSE ht_err hts_backup_head(const struct hts_disk *disk,
                                  const char *name,
                                  struct hts_snap_info *ret_info);
/* Reads and verifies a whole backup.  If `fn` is not NULL, it is called with
 * each block of the snapshot's data.  If `log` is not NULL, it receives the
 * entries, and needs hts_cache_fini() even after a failure.  Returns
 * HT_ECORRUPT if the file is damaged or cut off. */
HT_MUSTUSE ht_err hts_backup_read(const struct hts_disk *disk,
                                  const char *name,
                                  ht_err (*fn)(void *arg, ht_bytes data),
                                  void *arg,
                                  struct hts_cache *log);

#endif /* HTI_RAFT_DISK_BACKUP_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* meta.h - the metadata file of a Raft member.  It holds the member's identity,
 * its term and vote, and the secret shared by the members of its group.
 *
 * The file stores two copies of these values, each in a checksummed *slot*.  A
 * vote takes effect only after both slots have been written and synced, one
 * after the other.  A crash therefore leaves at least one valid slot, and
 * damage to a single slot is detected and repaired.
 *
 * Between the slots are small extra records called *notes*.  Releases before
 * 0.5.0 neither read nor modify them, so a note states only facts that remain
 * true while such a release uses the directory.  Each note has a checksum, and
 * a damaged note is treated as absent. */
#ifndef HTI_RAFT_DISK_META_H
#define HTI_RAFT_DISK_META_H

#include "addons/store/raft/disk/disk.h"
#include "addons/store/raft/format/bytes.h"

/* Records that the member has lost entries that it had acknowledged
 * (core/loss.c).  The leader of `term` detected the loss: the member does not
 * have that leader's log up to `index`. */
struct hts_loss {
    uint64_t term; /* 0 if nothing has been lost */
    uint64_t index;
};
/* A special value of hts_loss.index, which means that the member's files are
 * being *set aside*, that is, moved into a subdirectory. */
#define HTI_LOSS_SET_ASIDE UINT64_MAX
#define HTI_LOSS_TEXT "the member has lost entries that it had acknowledged"

struct hts_meta {
    uint64_t id;    /* the member's id; never 0 */
    uint64_t group; /* random id chosen at bootstrap; 0 if in no group yet */
    uint64_t term;
    uint64_t vote; /* id of the member voted for, or 0 */
    /* A random secret that only the group's members know.  It is chosen at
     * bootstrap and handed to new members by `raft add`.  It is all zeros if it
     * is not known yet, or if the file has version 1, which stores no secret
     * (migrate.h). */
    uint8_t secret[HTI_SECRET_BYTES];
    struct hts_loss loss; /* stored in its own checksummed record in the file */
};

/* Reads the metadata file.  Returns HT_ENOENT if it does not exist, or
 * HT_ECORRUPT if it is damaged or has a newer format version. */
HT_MUSTUSE ht_err hts_meta_read(const struct hts_disk *disk,
                                struct hts_meta *ret_meta);
/* Creates the metadata file, which is durable by the time this returns. */
HT_MUSTUSE ht_err hts_meta_create(const struct hts_disk *disk,
                                  const struct hts_meta *meta);
/* Overwrites the metadata file in place, which needs no free disk space.  The
 * new contents are durable by the time this returns.  Adds the number of syncs
 * to *ret_fsyncs. */
HT_MUSTUSE ht_err hts_meta_write(const struct hts_disk *disk,
                                 const struct hts_meta *meta,
                                 uint64_t *ret_fsyncs);

/* Identifies the newest log file, and gives the size that it was created
 * with. */
struct hts_newest_log {
    uint64_t number; /* 0 if no file has been recorded */
    uint64_t size;
};
/* Records the newest log file in the metadata file.  The log file's name and
 * size must already be durable.  This needs no free disk space, and does
 * nothing if there is no metadata file yet. */
HT_MUSTUSE ht_err hts_meta_write_newest(const struct hts_disk *disk,
                                        struct hts_newest_log newest);
HT_MUSTUSE ht_err hts_meta_read_newest(const struct hts_disk *disk,
                                       struct hts_newest_log *ret_newest);

#endif /* HTI_RAFT_DISK_META_H */

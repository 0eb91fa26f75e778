/* SPDX-License-Identifier: Apache-2.0 */
/* meta.h - the metadata file of a Raft member.  It holds the member's identity,
 * its term and vote, and the secret that the members of its group share.
 *
 * The file has two copies of these values, each in a slot with a checksum.  A
 * vote counts only after both slots have been written and synced, one after the
 * other.  So a crash leaves at least one valid slot, and damage to one slot is
 * detected and repaired.
 *
 * Between the slots are *notes*, which releases before 0.5.0 neither read nor
 * change.  A note says only what stays true while such a release uses the
 * directory.  It has a checksum, and a damaged note counts as absent. */
#ifndef HTI_RAFT_DISK_META_H
#define HTI_RAFT_DISK_META_H

#include "addons/store/raft/disk/disk.h"
#include "addons/store/raft/format/bytes.h"

/* The member has lost entries that it had acknowledged (core/loss.c), as the
 * leader of `term` has found.  It lacks that leader's log up to `index`. */
struct hts_loss {
    uint64_t term; /* 0: nothing is lost */
    uint64_t index;
};
/* This index says that the member's files are being moved into a folder. */
#define HTI_LOSS_SET_ASIDE UINT64_MAX
#define HTI_LOSS_TEXT      "the member has lost entries that it had acknowledged"

struct hts_meta {
    uint64_t id;    /* the member's; never 0 */
    uint64_t group; /* random, chosen at bootstrap; 0: in no group yet */
    uint64_t term;
    uint64_t vote; /* a member's id, 0: none */
    /* Random, chosen at bootstrap, and passed on by `raft add`: only members of
     * the group know it.  Zeros: it is not known yet, or the file has version
     * 1, which has none (migrate.h). */
    uint8_t secret[HTI_SECRET_BYTES];
    struct hts_loss loss; /* it is kept in a note */
};

/* HT_ENOENT: there is no file.  HT_ECORRUPT: it is damaged, or has a newer
 * version. */
HT_MUSTUSE ht_err hts_meta_read(const struct hts_disk *disk,
                                struct hts_meta *ret_meta);
/* Creates the file; it is on disk when this returns. */
HT_MUSTUSE ht_err hts_meta_create(const struct hts_disk *disk,
                                  const struct hts_meta *meta);
/* Replaces the contents; they are on disk when this returns.  Needs no free
 * space.  Adds the number of syncs to *ret_fsyncs. */
HT_MUSTUSE ht_err hts_meta_write(const struct hts_disk *disk,
                                 const struct hts_meta *meta,
                                 uint64_t *ret_fsyncs);

/* A file of the log, with the size in which it was created. */
struct hts_newest_log {
    uint64_t number; /* 0: none is recorded */
    uint64_t size;
};
/* Records the newest file of the log, whose name and size must be on disk.  It
 * needs no free space, and does nothing while there is no metadata file. */
HT_MUSTUSE ht_err hts_meta_write_newest(const struct hts_disk *disk,
                                        struct hts_newest_log newest);
HT_MUSTUSE ht_err hts_meta_read_newest(const struct hts_disk *disk,
                                       struct hts_newest_log *ret_newest);

#endif /* HTI_RAFT_DISK_META_H */

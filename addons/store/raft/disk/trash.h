/* SPDX-License-Identifier: Apache-2.0 */
/* trash.h - frees the space of deleted files a little at a time.
 *
 * A file system frees all blocks of a file when its last name and its last
 * descriptor are gone.  For a large snapshot, that delays the log's syncs.  So
 * a member opens such a file before it deletes it, and then shortens it step by
 * step.  The file has no name by then, so a crash leaves nothing behind.
 *
 * Thread: one at a time. */
#ifndef HTI_RAFT_DISK_TRASH_H
#define HTI_RAFT_DISK_TRASH_H

#include "addons/store/raft/disk/disk.h"

/* One step frees at most this much. */
#define HTI_TRASH_STEP_BYTES (16u << 20)
#define HTI_TRASH_FILES_MAX  4

/* Begins as all zero. */
struct hts_trash {
    int fds[HTI_TRASH_FILES_MAX];
    size_t count;
};

/* Call it just before you delete the file.  If the file cannot be held, its
 * space is freed at once.  A file that is not deleted after all stays whole. */
void hts_trash_hold(const struct hts_disk *disk,
                    struct hts_trash *trash,
                    const char *name);
/* Frees a part of one file.  Returns false if the trash was empty. */
bool hts_trash_step(const struct hts_disk *disk, struct hts_trash *trash);
/* Frees the rest at once. */
void hts_trash_fini(const struct hts_disk *disk, struct hts_trash *trash);

#endif /* HTI_RAFT_DISK_TRASH_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* disk.h - declares a simulated disk, on which tests run the code that stores
 * Raft's data.  In a simulated crash, each sector that was written but not
 * synced may be lost or may survive. */
#ifndef HTI_SIM_DISK_H
#define HTI_SIM_DISK_H

#include "addons/store/raft/disk/disk.h"

struct sim_disk;

struct sim_disk *sim_disk_new(uint64_t seed);
void sim_disk_free(struct sim_disk *disk);
/* Returns the file operations that the store uses to access this disk. */
struct hts_disk sim_disk_files(struct sim_disk *disk);
/* Returns a place in which the disk's owner may store a pointer. */
void **sim_disk_owner(struct sim_disk *disk);

struct sim_disk_counts {
    uint64_t written_bytes;
    uint64_t synced_bytes_max; /* the most that one sync had to write */
    uint64_t freed_bytes;
    uint64_t freed_bytes_max; /* the most that one operation has freed */
};
const struct sim_disk_counts *sim_disk_counts(const struct sim_disk *disk);
/* Sets the free space that the disk reports.  Writes do not depend on it. */
void sim_disk_set_room(struct sim_disk *disk, uint64_t bytes);

/* Simulates a power failure.  Some of the unsynced sectors survive, and so do
 * the first few unsynced changes to file names. */
void sim_disk_crash(struct sim_disk *disk);
/* Simulates the death of the process alone, which loses no written data. */
void sim_disk_close_all(struct sim_disk *disk);
/* After this many operations everything fails until the next crash. */
void sim_disk_die_after(struct sim_disk *disk, unsigned operations);
bool sim_disk_died(const struct sim_disk *disk);
/* New data fails with ENOSPC; existing data can be overwritten. */
void sim_disk_full(struct sim_disk *disk, bool full);
/* Makes the next sync fail.  If dies is true, the disk then dies.  Otherwise it
 * keeps working, but has lost the unsynced data, although reads still return
 * that data. */
void sim_disk_fail_sync(struct sim_disk *disk, bool dies);
/* Whether it has lost data while the process is still running. */
bool sim_disk_forgot(const struct sim_disk *disk);

/* Ends all faults. */
void sim_disk_calm(struct sim_disk *disk);

/* Flips a random bit of a durable file whose name begins with prefix; a second
 * flip restores it.  Returns false if there is no such file. */
bool sim_disk_flip(struct sim_disk *disk,
                   const char *prefix,
                   uint64_t at,
                   uint8_t bit);
/* Cuts the file with that prefix to len bytes.  Returns false if there is no
 * such file, or if it is not longer. */
bool sim_disk_cut(struct sim_disk *disk, const char *prefix, uint64_t len);
/* Deletes everything: a new disk. */
void sim_disk_wipe(struct sim_disk *disk);

#endif /* HTI_SIM_DISK_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* disk.h - the table of functions through which a Raft member accesses the
 * files in its directory.  disk.c implements the table with system calls.  For
 * tests, sim/ has a second implementation, which can simulate a crash by losing
 * the data that was not synced.
 *
 * File names are relative to the directory.  Each function returns 0, a count
 * or a descriptor on success, and a negative errno on failure.  A write either
 * writes all its bytes or fails, and after a failure the file's contents are
 * undefined.
 *
 * Thread: any, but only one at a time for each file. */
#ifndef HTI_RAFT_DISK_DISK_H
#define HTI_RAFT_DISK_DISK_H

#include <hardtack/base.h>
#include <sys/types.h>

#define HTI_DISK_READ   0
#define HTI_DISK_WRITE  1 /* the file must exist */
#define HTI_DISK_CREATE 2 /* create an empty file; replaces an existing one */

struct hts_disk_ops {
    int (*open)(void *arg, const char *name, int how);
    void (*close)(void *arg, int fd);
    /* Returns fewer than len bytes only at the end of the file. */
    ssize_t (*pread)(void *arg, int fd, void *buf, size_t len, uint64_t at);
    int (*pwrite)(void *arg, int fd, const void *buf, size_t len, uint64_t at);
    int (*sync)(void *arg, int fd);
    int (*rename)(void *arg, const char *from, const char *to);
    /* Moves a file into a subdirectory, which it creates if necessary and
     * syncs.  list() does not show the files in there. */
    int (*move_into)(void *arg, const char *name, const char *folder);
    int (*unlink)(void *arg, const char *name);
    int (*sync_dir)(void *arg);
    int (*list)(void *arg,
                void (*fn)(const char *name, uint64_t size, void *fn_arg),
                void *fn_arg);
    /* Cuts that many bytes off the end of a deleted file, and syncs it.  It
     * fails if the file is not longer than that, still has a name, or is open
     * elsewhere, for example in a backup. */
    int (*shorten)(void *arg, int fd, uint64_t by_bytes);
    /* The free bytes of the file system; UINT64_MAX: not known. */
    uint64_t (*room)(void *arg);
};

struct hts_disk {
    const struct hts_disk_ops *ops;
    void *arg;
};

/* Files of a series are named by a prefix and a number: "log-" and 16 hex
 * digits.  hts_disk_numbers() returns those that exist, in order; the caller
 * frees them. */
void hts_disk_name(char name[32], const char *prefix, uint64_t number);
HT_MUSTUSE ht_err hts_disk_numbers(const struct hts_disk *disk,
                                   const char *prefix,
                                   uint64_t **ret_numbers,
                                   size_t *ret_count);

/* Errors have an explanation, kept for each thread until its next call: what is
 * damaged and where, or the system's text, since several causes map to one
 * ht_err. */

/* Converts a negative errno to an ht_err. */
ht_err hts_disk_err(int negative_errno);
/* Returns err, and explains it. */
ht_err hts_disk_fail(ht_err err, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns HT_ECORRUPT for something that has a version of its format which this
 * release does not read, and explains it.  newest is the latest that it reads.
 */
ht_err
hts_disk_other_version(const char *what, uint64_t found, unsigned newest);
/* The explanation, if err is this thread's last error; else ht_strerror(). */
const char *hts_disk_error_message(ht_err err);

/* Opens a directory.  create: create it and its parents if necessary.  lock:
 * fails with HT_EEXIST if another member, in any process, has locked it.
 * Without create, the lock is only for reading, and no file is changed. */
HT_MUSTUSE ht_err hts_disk_open(const char *directory,
                                bool create,
                                bool lock,
                                struct hts_disk *ret_disk);
void hts_disk_close(struct hts_disk *disk); /* does nothing if zeroed */
/* Keeps a directory of hts_disk_open() open and locked until a copy of *disk is
 * closed too.  This is for a thread that its owner leaves behind. */
void hts_disk_share(const struct hts_disk *disk);
bool hts_disk_is_shared(const struct hts_disk *disk);

#endif /* HTI_RAFT_DISK_DISK_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* disk.c - implements the file operations of a Raft member (disk.h) with system
 * calls on a real directory.  It also keeps the message of each thread's last
 * disk error. */
#include "addons/store/raft/disk/disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/data/bytes.h"
#include "base/os/error_message.h"
#include "base/text/utf8.h"
#include "node/os/socket.h"

#define PATH_BYTES 4096

struct directory {
    int fd;
    int lock; /* descriptor of the lock file, or -1 */
    atomic_uint users;
};

static thread_local int last_errno; /* the last errno given to hts_disk_err() */
/* The error that error_message describes, or HT_OK if there is none. */
static thread_local ht_err message_err;
static thread_local char *error_message;

static ht_err errno_to_err(int negative_errno)
{
    switch (negative_errno) {
    case 0:
        return HT_OK;
    case -ENOMEM:
        return HT_ENOMEM;
    case -EACCES:
    case -EPERM:
    case -EROFS:
        return HT_EACCES;
    case -ENOENT:
    case -ENOTDIR:
        return HT_ENOENT;
    case -EEXIST:
        return HT_EEXIST;
    case -ENOSPC:
    case -EDQUOT:
        return HT_ENOSPC;
    default:
        return HT_EIO;
    }
}

ht_err hts_disk_err(int negative_errno)
{
    last_errno = negative_errno;
    message_err = HT_OK;
    return errno_to_err(negative_errno);
}

ht_err hts_disk_fail(ht_err err, const char *format, ...)
{
    char text[HTI_ERROR_MESSAGE_BYTES];
    va_list args;

    va_start(args, format);
    (void)hti_utf8_format_v(text, sizeof(text), format, args);
    va_end(args);
    hti_error_message_set(&error_message, text);
    message_err = err;
    return err;
}

ht_err hts_disk_other_version(const char *what, uint64_t found, unsigned newest)
{
    return hts_disk_fail(
        HT_ECORRUPT,
        "%s: has format version %" PRIu64 ", and this release reads %s %u",
        what, found, newest > 1 ? "versions 1 to" : "version", newest);
}

const char *hts_disk_error_message(ht_err err)
{
    if (err == HT_OK ||
        (err != message_err && err != errno_to_err(last_errno))) {
        return ht_strerror(err);
    }
    return err == message_err ? hti_error_message(error_message)
                              : strerror(-last_errno);
}

/* ---- numbered files ------------------------------------------------------ */

struct series {
    const char *prefix;
    uint64_t *numbers;
    size_t count, cap;
    bool failed; /* out of memory */
};

void hts_disk_name(char name[32], const char *prefix, uint64_t number)
{
    (void)snprintf(name, 32, "%s%016" PRIx64, prefix, number);
}

/* Adds a file's number to the series, if its name has exactly the form that
 * hts_disk_name() produces.  This is a callback for list(). */
static void collect_number(const char *name, uint64_t, void *arg)
{
    struct series *series = arg;
    size_t prefix_len = strlen(series->prefix);
    uint64_t number;
    uint64_t *numbers;
    char again[32];

    if (strncmp(name, series->prefix, prefix_len) != 0) {
        return;
    }
    number = strtoull(name + prefix_len, NULL, 16);
    hts_disk_name(again, series->prefix, number);
    if (strcmp(again, name) != 0) {
        return;
    }
    numbers = hti_grow(series->numbers, &series->cap, series->count + 1,
                       sizeof(*numbers));
    if (numbers == NULL) {
        series->failed = true;
        return;
    }
    series->numbers = numbers;
    numbers[series->count++] = number;
}

static int by_number(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a;
    uint64_t y = *(const uint64_t *)b;

    return x < y ? -1 : x > y;
}

ht_err hts_disk_numbers(const struct hts_disk *disk,
                        const char *prefix,
                        uint64_t **ret_numbers,
                        size_t *ret_count)
{
    struct series series = {.prefix = prefix};
    int err = disk->ops->list(disk->arg, collect_number, &series);

    if (err == 0 && series.failed) {
        err = -ENOMEM;
    }
    if (err != 0) {
        free(series.numbers);
        return hts_disk_err(err);
    }
    if (series.count > 0) {
        qsort(series.numbers, series.count, sizeof(uint64_t), by_number);
    }
    *ret_numbers = series.numbers;
    *ret_count = series.count;
    return HT_OK;
}

/* ---- a real directory ---------------------------------------------------- */

static int disk_open(void *arg, const char *name, int how)
{
    const struct directory *dir = arg;
    int flags = how == HTI_DISK_READ    ? O_RDONLY
                : how == HTI_DISK_WRITE ? O_RDWR
                                        : O_RDWR | O_CREAT | O_TRUNC;
    int fd = openat(dir->fd, name, flags | O_CLOEXEC | O_NOFOLLOW, 0600);

    return fd >= 0 ? fd : -errno;
}

static void disk_close(void *, int fd)
{
    (void)close(fd);
}

static ssize_t disk_pread(void *, int fd, void *buf, size_t len, uint64_t at)
{
    size_t got = 0;

    while (got < len) {
        ssize_t n =
            pread(fd, (uint8_t *)buf + got, len - got, (off_t)(at + got));

        if (n == 0) {
            break;
        }
        if (n < 0 && errno != EINTR) {
            return -errno;
        }
        got += n > 0 ? (size_t)n : 0;
    }
    return (ssize_t)got;
}

static int disk_pwrite(void *, int fd, const void *buf, size_t len, uint64_t at)
{
    size_t put = 0;

    while (put < len) {
        ssize_t n = pwrite(fd, (const uint8_t *)buf + put, len - put,
                           (off_t)(at + put));

        if (n < 0 && errno != EINTR) {
            return -errno;
        }
        put += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

static int disk_sync(void *, int fd)
{
    return fdatasync(fd) == 0 ? 0 : -errno;
}

static int disk_rename(void *arg, const char *from, const char *to)
{
    const struct directory *dir = arg;

    return renameat(dir->fd, from, dir->fd, to) == 0 ? 0 : -errno;
}

static int disk_move_into(void *arg, const char *name, const char *folder)
{
    const struct directory *dir = arg;
    int fd, err;

    if (mkdirat(dir->fd, folder, 0700) != 0 && errno != EEXIST) {
        return -errno;
    }
    fd = openat(dir->fd, folder,
                O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0) {
        return -errno;
    }
    err = renameat(dir->fd, name, fd, name) == 0 && fsync(fd) == 0 ? 0 : -errno;
    (void)close(fd);
    return err;
}

static int disk_unlink(void *arg, const char *name)
{
    const struct directory *dir = arg;

    return unlinkat(dir->fd, name, 0) == 0 ? 0 : -errno;
}

static int disk_sync_dir(void *arg)
{
    const struct directory *dir = arg;

    return fsync(dir->fd) == 0 ? 0 : -errno;
}

/* Calls `fn` for each regular file in the directory.  A file that is deleted
 * during the scan is skipped.  Any other failure is an error, because a member
 * that overlooked its files would create new ones. */
static int list_files(DIR *list,
                      void (*fn)(const char *name, uint64_t size, void *fn_arg),
                      void *fn_arg)
{
    struct dirent *entry;
    struct stat st;

    for (errno = 0; (entry = readdir(list)) != NULL; errno = 0) {
        if (entry->d_type != DT_REG && entry->d_type != DT_UNKNOWN) {
            continue;
        }
        /* NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions) */
        if (fstatat(dirfd(list), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) !=
            0) {
            if (errno != ENOENT) {
                break;
            }
        } else if (S_ISREG(st.st_mode)) {
            fn(entry->d_name, (uint64_t)st.st_size, fn_arg);
        }
    }
    return -errno;
}

static int disk_list(void *arg,
                     void (*fn)(const char *name, uint64_t size, void *fn_arg),
                     void *fn_arg)
{
    const struct directory *dir = arg;
    int fd = openat(dir->fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *list = fd >= 0 ? fdopendir(fd) : NULL;
    int err = list != NULL ? list_files(list, fn, fn_arg) : -errno;

    if (list != NULL) {
        (void)closedir(list);
    } else if (fd >= 0) {
        (void)close(fd);
    }
    return err;
}

/* Returns whether the file is open only through `fd`.  We find out by briefly
 * taking a write lease, which the kernel grants only to a file's sole user.  If
 * someone opens the file through /proc during the lease, this process receives
 * a signal, so we select SIGURG, which is harmless. */
static bool is_sole_user(int fd)
{
    return fcntl(fd, F_SETSIG, SIGURG) == 0 &&
           fcntl(fd, F_SETLEASE, F_WRLCK) == 0 &&
           fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

static int disk_shorten(void *arg, int fd, uint64_t by_bytes)
{
    struct stat st;

    if (fstat(fd, &st) != 0) {
        return -errno;
    }
    if ((uint64_t)st.st_size <= by_bytes || st.st_nlink > 0 ||
        !is_sole_user(fd)) {
        return -EINVAL;
    }
    return ftruncate(fd, st.st_size - (off_t)by_bytes) == 0 ? disk_sync(arg, fd)
                                                            : -errno;
}

static uint64_t disk_room(void *arg)
{
    const struct directory *dir = arg;
    struct statvfs st;

    return fstatvfs(dir->fd, &st) == 0 && st.f_blocks > 0
               ? (uint64_t)st.f_bavail * st.f_frsize
               : UINT64_MAX;
}

static const struct hts_disk_ops disk_ops = {
    .open = disk_open,
    .close = disk_close,
    .pread = disk_pread,
    .pwrite = disk_pwrite,
    .sync = disk_sync,
    .rename = disk_rename,
    .move_into = disk_move_into,
    .unlink = disk_unlink,
    .sync_dir = disk_sync_dir,
    .list = disk_list,
    .shorten = disk_shorten,
    .room = disk_room,
};

/* Syncs the parent of a new directory, so that the directory's name is durable.
 * If we lack permission to read the parent, we cannot sync it, and return
 * success anyway. */
static int sync_parent(const char *path)
{
    char parent[PATH_BYTES + sizeof("/..")];
    int fd, err;

    (void)snprintf(parent, sizeof(parent), "%s/..", path);
    fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return errno == EACCES ? 0 : -errno;
    }
    err = fsync(fd) == 0 ? 0 : -errno;
    (void)close(fd);
    return err;
}

/* Creates a directory unless it exists.  It is removed again if the sync fails,
 * because the next attempt would find it and skip the sync. */
static int make_directory(const char *path)
{
    int err;

    if (mkdir(path, 0700) != 0) {
        return errno == EEXIST ? 0 : -errno;
    }
    err = sync_parent(path);
    if (err != 0) {
        (void)rmdir(path);
    }
    return err;
}

static int make_directories(const char *path)
{
    char copy[PATH_BYTES];
    size_t len = strlen(path);
    int err = 0;

    if (len == 0 || len >= sizeof(copy)) {
        return -ENAMETOOLONG;
    }
    memcpy(copy, path, len + 1);
    for (size_t i = 1; err == 0 && i <= len; i++) {
        if (copy[i] != '/' && copy[i] != '\0') {
            continue;
        }
        copy[i] = '\0';
        err = make_directory(copy);
        copy[i] = path[i];
    }
    return err;
}

/* Takes the directory's lock, exclusively if `writes` is set.  We use flock()
 * because its lock is released when the process exits, and also works between
 * two members in the same process.  A reader does not create a missing lock
 * file, because no member can be running in a directory without one. */
static int lock_directory(struct directory *dir, bool writes)
{
    int flags = writes ? O_RDWR | O_CREAT : O_RDONLY;

    dir->lock = hti_fd_mark(openat(dir->fd, "lock", flags | O_CLOEXEC, 0600));
    if (dir->lock < 0) {
        return !writes && errno == ENOENT ? 0 : -errno;
    }
    if (flock(dir->lock, (writes ? LOCK_EX : LOCK_SH) | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK ? -EEXIST : -errno;
    }
    return 0;
}

ht_err hts_disk_open(const char *directory,
                     bool create,
                     bool lock,
                     struct hts_disk *ret_disk)
{
    struct directory *dir = malloc(sizeof(*dir));
    int err = dir != NULL ? 0 : -ENOMEM;

    if (err == 0 && create) {
        err = make_directories(directory);
    }
    if (err == 0) {
        dir->lock = -1;
        atomic_init(&dir->users, 1);
        dir->fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        err = dir->fd >= 0 ? 0 : -errno;
        if (err == 0 && lock) {
            err = lock_directory(dir, create);
        }
        if (err == 0) {
            *ret_disk = (struct hts_disk){.ops = &disk_ops, .arg = dir};
            return HT_OK;
        }
        hts_disk_close(&(struct hts_disk){.arg = dir});
        return err == -EEXIST
                   ? hts_disk_fail(HT_EEXIST, "is in use by another member")
                   : hts_disk_err(err);
    }
    free(dir);
    return hts_disk_err(err);
}

void hts_disk_close(struct hts_disk *disk)
{
    struct directory *dir = disk->arg;

    *disk = (struct hts_disk){};
    if (dir == NULL || atomic_fetch_sub(&dir->users, 1) > 1) {
        return;
    }
    if (dir->lock >= 0) {
        (void)close(dir->lock);
    }
    if (dir->fd >= 0) {
        (void)close(dir->fd);
    }
    free(dir);
}

void hts_disk_share(const struct hts_disk *disk)
{
    struct directory *dir = disk->arg;

    atomic_fetch_add(&dir->users, 1);
}

bool hts_disk_is_shared(const struct hts_disk *disk)
{
    struct directory *dir = disk->arg;

    return atomic_load(&dir->users) > 1;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "node/os/trusted_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* For each hti_trusted_kind, the permission bits that must not be set, and the
 * wording for the error message. */
static const struct {
    mode_t forbidden;
    const char *what;
    const char *chmod;
} rules[] = {
    [HTI_TRUSTED_SECRET] = {077, "read or written", "600"},
    [HTI_TRUSTED_KEY] = {027, "read or written", "640"},
    [HTI_TRUSTED_FILE] = {022, "written", "go-w"},
    [HTI_TRUSTED_SETTINGS] = {022, "written", "go-w"},
};

#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

static ht_err failed(const char *path, char *why, size_t why_len)
{
    int error = errno;

    snprintf(why, why_len, "%s: %s", path, strerror(error));
    return error == ENOENT || error == ENOTDIR ? HT_ENOENT
           : error == EACCES || error == EPERM ? HT_EACCES
                                               : HT_EIO;
}

/* Guesses whether the file is in a Kubernetes Secret volume, which only the
 * pod's own containers can see.  Such a volume is read-only, and its files are
 * symbolic links into a directory whose name starts with "..".  We do not look
 * for the link, so any file on a read-only mount matches if a component of its
 * real path starts with "..". */
static bool in_secret_volume(int fd, const char *path)
{
    char real[PATH_MAX];
    struct statvfs mount;

    return fstatvfs(fd, &mount) == 0 && (mount.f_flag & ST_RDONLY) != 0 &&
           realpath(path, real) != NULL && strstr(real, "/..") != NULL;
}

/* Returns the file's permission bits that give other users too much access, or
 * 0 if there are none. */
static mode_t others(int fd,
                     const char *path,
                     const struct stat *st,
                     enum hti_trusted_kind kind)
{
    mode_t mode = st->st_mode & rules[kind].forbidden;

    /* Allow a non-secret file to be writable by our own group.  This is common
     * and harmless on systems where each user has a private group. */
    if (rules[kind].forbidden == 022 && st->st_gid == getegid()) {
        mode &= ~(mode_t)020;
    }
    /* Allow a root-owned secret to be group-readable.  The group bits are the
     * only way for root to share a secret with another user, and both
     * Kubernetes (fsGroup) and systemd (credentials) rely on them. */
    if (st->st_uid == 0 && geteuid() != 0) {
        mode &= ~(mode_t)040;
    }
    if (mode != 0 && st->st_uid == 0 && in_secret_volume(fd, path)) {
        mode &= ~(mode_t)055;
    }
    return mode;
}

static ht_err check_open(int fd,
                         const char *path,
                         enum hti_trusted_kind kind,
                         char *why,
                         size_t why_len)
{
    struct stat st;

    if (fstat(fd, &st) != 0) {
        return failed(path, why, why_len);
    }
    /* Skip the checks for a device, whose permissions say nothing about who
     * controls the data that it returns. */
    if (kind == HTI_TRUSTED_SETTINGS && S_ISCHR(st.st_mode)) {
        return HT_OK;
    }
    if (!S_ISREG(st.st_mode) &&
        !(kind == HTI_TRUSTED_SETTINGS && S_ISFIFO(st.st_mode))) {
        snprintf(why, why_len, "%s is not a regular file", path);
        return HT_EACCES;
    }
    if (st.st_uid != geteuid() && st.st_uid != 0) {
        snprintf(why, why_len,
                 "%s belongs to user %ld; it must belong to us or to root",
                 path, (long)st.st_uid);
        return HT_EACCES;
    }
    if (others(fd, path, &st, kind) != 0) {
        bool secret_of_root = kind <= HTI_TRUSTED_KEY && st.st_uid != geteuid();

        snprintf(why, why_len, "%s can be %s by others (mode %04o); chmod %s",
                 path, rules[kind].what, (unsigned)(st.st_mode & 07777),
                 secret_of_root ? "640, and give it a group of this user"
                                : rules[kind].chmod);
        return HT_EACCES;
    }
    return HT_OK;
}

bool hti_looks_secret(const char *name)
{
    const char *last = strrchr(name, '/');
    size_t len = strlen(name);

    last = last != NULL ? last + 1 : name;
    last += strspn(last, "\"' ");
    /* Recognize the output of `hardtack cookie`, an Erlang cookie, and base64,
     * in that order. */
    return strspn(last, CAPITALS "abcdefghijklmnopqrstuvwxyz0123456789") >=
               32 ||
           (strlen(last) == 20 && strspn(last, CAPITALS) == 20) ||
           (len >= 24 && name[len - 1] == '=');
}

ht_err hti_trusted_file_open(const char *path,
                             enum hti_trusted_kind kind,
                             int *ret_fd,
                             char *why,
                             size_t why_len)
{
    /* Use O_NONBLOCK, because opening a FIFO would otherwise block until it has
     * a writer. */
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    ht_err err;

    if (fd < 0) {
        return failed(kind == HTI_TRUSTED_SECRET && hti_looks_secret(path)
                          ? "a secret file " HTI_NOT_SHOWN
                          : path,
                      why, why_len);
    }
    err = check_open(fd, path, kind, why, why_len);
    if (err != HT_OK) {
        (void)close(fd);
        return err;
    }
    *ret_fd = fd;
    return HT_OK;
}

/* Like read(), but first waits up to wait_ms for data, such as from a pipe, and
 * fails with ETIMEDOUT if none arrives.  If wait_ms is -1, there is no
 * timeout. */
static ssize_t read_some(int fd, int wait_ms, void *buf, size_t len)
{
    struct pollfd waited = {.fd = fd, .events = POLLIN};
    int ready = poll(&waited, 1, wait_ms);

    if (ready == 0) {
        errno = ETIMEDOUT;
    }
    return ready > 0 ? read(fd, buf, len) : -1;
}

/* Reads from `fd` until end of file.  Returns HT_ECONFIG if there are more than
 * `max` bytes. */
static ht_err read_all(int fd,
                       int wait_ms,
                       const char *path,
                       char *buf,
                       size_t max,
                       size_t *ret_len,
                       char *why,
                       size_t why_len)
{
    size_t len = 0;
    char more;

    for (;;) {
        ssize_t n = len < max ? read_some(fd, wait_ms, buf + len, max - len)
                              : read_some(fd, wait_ms, &more, 1);

        if (n < 0 && errno != EINTR && errno != EAGAIN) {
            return failed(path, why, why_len);
        }
        if (n == 0) {
            *ret_len = len;
            return HT_OK;
        }
        if (n > 0 && len == max) {
            snprintf(why, why_len, "%s is larger than %zu bytes", path, max);
            return HT_ECONFIG;
        }
        len += n > 0 ? (size_t)n : 0;
    }
}

ht_err hti_trusted_file_read(const char *path,
                             enum hti_trusted_kind kind,
                             void *buf,
                             size_t max,
                             size_t *ret_len,
                             char *why,
                             size_t why_len)
{
    int fd = -1;
    ht_err err = hti_trusted_file_open(path, kind, &fd, why, why_len);

    if (err == HT_OK) {
        err = read_all(fd, HTI_TRUSTED_PIPE_MS, path, buf, max, ret_len, why,
                       why_len);
        (void)close(fd);
    }
    return err;
}

ht_err hti_any_file_read(const char *path,
                         void *buf,
                         size_t max,
                         size_t *ret_len,
                         char *why,
                         size_t why_len)
{
    int fd;
    ht_err err;

    if (path == NULL) {
        return read_all(STDIN_FILENO, -1, HTI_STDIN_NAME, buf, max, ret_len,
                        why, why_len);
    }
    fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (fd < 0) {
        return failed(path, why, why_len);
    }
    err = read_all(fd, -1, path, buf, max, ret_len, why, why_len);
    (void)close(fd);
    return err;
}

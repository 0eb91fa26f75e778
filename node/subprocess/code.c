/* SPDX-License-Identifier: Apache-2.0 */
/* code.c - checks, retains and hashes the code of a subprocess.  See code.h. */
#include "node/subprocess/code.h"

#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/trusted_file.h"
#include "node/subprocess/elf.h"

#define MEMFD_NAME_MAX 249

static struct hti_stamp stamp_from(const struct stat *st)
{
    return (struct hti_stamp){.device = st->st_dev,
                              .inode = st->st_ino,
                              .size = (uint64_t)st->st_size,
                              .changed_ns =
                                  (uint64_t)st->st_ctim.tv_sec * 1000000000u +
                                  (uint64_t)st->st_ctim.tv_nsec};
}

struct hti_stamp hti_stamp_of(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 ? stamp_from(&st) : (struct hti_stamp){};
}

static struct hti_stamp stamp_of_open(int fd)
{
    struct stat st;

    return fstat(fd, &st) == 0 ? stamp_from(&st) : (struct hti_stamp){};
}

bool hti_stamp_equal(const struct hti_stamp *a, const struct hti_stamp *b)
{
    return memcmp(a, b, sizeof(*a)) == 0;
}

static ht_err refuse(const char *path, const char *text, char *why)
{
    (void)snprintf(why, HTI_CODE_WHY_BYTES, "%.280s %s", path, text);
    return HT_ECONFIG;
}

/* Checks that a plugin can be loaded or a program executed, and notes in `code`
 * if it has to be run from its path. */
static ht_err check_executable(const char *path,
                               bool is_plugin,
                               struct hti_code *code,
                               char *why)
{
    enum hti_elf kind = hti_elf_check(code->fd, code->stamp.size);

    if (kind == HTI_ELF_TRUNCATED) {
        return refuse(
            path, "is truncated: it was not copied or built to its end", why);
    }
    if (kind == HTI_ELF_FOREIGN) {
        return refuse(path, "was built for another kind of processor", why);
    }
    if (is_plugin && (kind == HTI_ELF_OTHER || kind == HTI_ELF_SCRIPT)) {
        return refuse(path, "is not a shared object", why);
    }
    if (kind == HTI_ELF_OTHER) {
        return refuse(path, "is neither a program nor a script with a #! line",
                      why);
    }
    if (!is_plugin && access(path, X_OK) != 0) {
        return refuse(path, "may not be executed; chmod +x", why);
    }
    code->calls_dladdr = kind == HTI_ELF_DLADDR;
    if (kind == HTI_ELF_SCRIPT) {
        code->not_kept = "it is a script";
    } else if (is_plugin && kind == HTI_ELF_ORIGIN) {
        code->not_kept = "it finds its libraries by $ORIGIN";
    }
    return HT_OK;
}

static ht_err
check_python(const char *path, const struct hti_code *code, char *why)
{
    enum hti_elf kind = hti_elf_check(code->fd, code->stamp.size);

    if (code->stamp.size == 0) {
        return refuse(path, "is empty", why);
    }
    return kind == HTI_ELF_OTHER || kind == HTI_ELF_SCRIPT
               ? HT_OK
               : refuse(path, "is neither Python source nor a zip application",
                        why);
}

/* Copies the file into a sealed memfd and returns its descriptor, or -1 on
 * failure.  The memfd is named after the path so that crash reports can show it
 * (base/os/symbol.c). */
static int copy_of(const char *path, const struct hti_code *code)
{
    size_t len = strlen(path);
    int copy =
        memfd_create(path + (len > MEMFD_NAME_MAX ? len - MEMFD_NAME_MAX : 0),
                     MFD_CLOEXEC | MFD_ALLOW_SEALING);
    ssize_t sent = 1;
    off_t at = 0;

    while (copy >= 0 && sent > 0 && (uint64_t)at < code->stamp.size) {
        sent = sendfile(copy, code->fd, &at,
                        (size_t)(code->stamp.size - (uint64_t)at));
    }
    if (copy >= 0 &&
        (sent <= 0 || fcntl(copy, F_ADD_SEALS,
                            F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW |
                                F_SEAL_WRITE) != 0)) {
        (void)close(copy);
        return -1;
    }
    return copy;
}

/* Retains the code if possible, by copying it into memory if `copies` is set.
 * Fails if the file has changed since it was checked.  If it has not, the copy
 * is identical and needs no check of its own. */
static ht_err
retain_code(const char *path, bool copies, struct hti_code *code, char *why)
{
    struct hti_stamp after;
    int copy = -1;

    if (code->not_kept == NULL && access("/proc/self/fd", X_OK) != 0) {
        code->not_kept = "/proc is not mounted";
    }
    if (copies && code->not_kept == NULL) {
        copy = copy_of(path, code);
        code->not_kept = copy < 0 ? "no copy in memory can be made" : NULL;
    }
    after = stamp_of_open(code->fd);
    if (copy >= 0) {
        (void)close(code->fd);
        code->fd = copy;
    }
    return hti_stamp_equal(&code->stamp, &after)
               ? HT_OK
               : refuse(path, "has changed while it was read", why);
}

ht_err hti_code_read(const char *path,
                     enum hti_code_kind kind,
                     struct hti_code *ret_code,
                     char why[HTI_CODE_WHY_BYTES])
{
    struct hti_code code = {.fd = -1};
    ht_err err = hti_trusted_file_open(path, HTI_TRUSTED_FILE, &code.fd, why,
                                       HTI_CODE_WHY_BYTES);

    if (err != HT_OK) {
        return err;
    }
    code.stamp = stamp_of_open(code.fd);
    err = kind == HTI_CODE_PYTHON
              ? check_python(path, &code, why)
              : check_executable(path, kind == HTI_CODE_PLUGIN, &code, why);
    if (err == HT_OK) {
        err = retain_code(path, kind != HTI_CODE_PROGRAM, &code, why);
    }
    if (err != HT_OK) {
        (void)close(code.fd);
        return err;
    }
    *ret_code = code;
    return HT_OK;
}

void hti_code_hash(const struct hti_code *code, char hash[HTI_HASH_CHARS + 1])
{
    unsigned char buf[32768], sum[crypto_hash_sha256_BYTES];
    crypto_hash_sha256_state state;
    ssize_t len;

    (void)crypto_hash_sha256_init(&state);
    for (off_t at = 0; (len = pread(code->fd, buf, sizeof(buf), at)) > 0;
         at += len) {
        (void)crypto_hash_sha256_update(&state, buf, (size_t)len);
    }
    (void)crypto_hash_sha256_final(&state, sum);
    (void)sodium_bin2hex(hash, HTI_HASH_CHARS + 1, sum, sizeof(sum));
}

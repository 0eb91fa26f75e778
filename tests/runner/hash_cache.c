/* SPDX-License-Identifier: Apache-2.0 */
/* hash_cache.c - replaces libsodium's crypto_pwhash() with a version that
 * caches its results in the folder $HT_HASH_CACHE.  hash_cache.py preloads it.
 * The results are the real hashes, so processes with and without this library
 * can connect to each other. */
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Reads a cached key.  A file that another process is still writing is too
 * short, and is treated as a cache miss. */
static bool load(const char *path, unsigned char *key, size_t len)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_whole = fd >= 0 && read(fd, key, len) == (ssize_t)len;

    if (fd >= 0) {
        close(fd);
    }
    return is_whole;
}

static void save(const char *path, const unsigned char *key, size_t len)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd >= 0) {
        if (write(fd, key, len) != (ssize_t)len) {
            unlink(path);
        }
        close(fd);
    }
}

int crypto_pwhash(unsigned char *const out,
                  unsigned long long outlen,
                  const char *const passwd,
                  unsigned long long passwdlen,
                  const unsigned char *const salt,
                  unsigned long long opslimit,
                  size_t memlimit,
                  int alg)
{
    const char *folder = getenv("HT_HASH_CACHE");
    unsigned char digest[crypto_generichash_BYTES];
    char name[2 * sizeof(digest) + 1], path[PATH_MAX] = "";

    if (folder != NULL) {
        crypto_generichash(digest, sizeof(digest), (const void *)passwd,
                           passwdlen, salt, crypto_pwhash_SALTBYTES);
        sodium_bin2hex(name, sizeof(name), digest, sizeof(digest));
        snprintf(path, sizeof(path), "%s/%s-%llu-%llu-%zu-%d", folder, name,
                 outlen, opslimit, memlimit, alg);
    }
    if (load(path, out, outlen)) {
        return 0;
    }
    if (crypto_pwhash_argon2id(out, outlen, passwd, passwdlen, salt, opslimit,
                               memlimit, alg) != 0) {
        return -1;
    }
    save(path, out, outlen);
    return 0;
}

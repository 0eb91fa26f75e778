/* SPDX-License-Identifier: Apache-2.0 */
/* migrate.c - upgrades a Raft member whose metadata file is in format version
 * 1, which lacks the secret that the members of a group use to authenticate
 * their messages.  The secret is derived from a file supplied by the operator
 * or, for a sole member without such a file, generated at random.  It is then
 * written to the metadata file.  See migrate.h for the rationale. */
#include "addons/store/raft/migrate.h"

#include <sodium.h>
#include <string.h>

#include "addons/store/raft/format/bytes.h"
#include "addons/store/raft/tools.h"
#include "base/os/error_message.h"
#include "node/os/text_file.h"

#define FILE_BYTES_MIN 32u
#define FILE_BYTES_MAX 4096u
/* The last MARK_BYTES of a derived secret are a hash of the preceding bytes.
 * This mark distinguishes a derived secret from a random one. */
#define MARK_BYTES 8u
#define KEY_BYTES  (HTI_SECRET_BYTES - MARK_BYTES)

static void mark_of(const uint8_t *secret, uint8_t ret_mark[MARK_BYTES])
{
    uint8_t hash[crypto_generichash_BYTES];

    (void)crypto_generichash(hash, sizeof(hash), secret, KEY_BYTES, NULL, 0);
    memcpy(ret_mark, hash, MARK_BYTES);
}

static bool is_derived(const uint8_t secret[HTI_SECRET_BYTES])
{
    uint8_t mark[MARK_BYTES];

    mark_of(secret, mark);
    return memcmp(mark, secret + KEY_BYTES, MARK_BYTES) == 0;
}

/* Derives meta->secret from the contents of the secret file.  The hash is keyed
 * with the group id, so groups that share a file still get different
 * secrets. */
static void derive(const char *text, size_t len, struct hts_meta *meta)
{
    uint8_t key[16] = "HTraftV1";

    hti_put_le(key + 8, meta->group, 8);
    (void)crypto_generichash(meta->secret, KEY_BYTES, (const uint8_t *)text,
                             len, key, sizeof(key));
    mark_of(meta->secret, meta->secret + KEY_BYTES);
}

/* Removes all newlines from `text` and returns its new length.  This way, the
 * file still yields the same secret after an editor has added or removed a line
 * break. */
static size_t join_lines(char *text, size_t len)
{
    size_t kept = 0;

    for (size_t i = 0; i < len; i++) {
        if (text[i] != '\n') {
            text[kept++] = text[i];
        }
    }
    return kept;
}

static ht_err derive_from(const char *path, struct hts_meta *meta)
{
    char text[FILE_BYTES_MAX];
    char why[HTI_ERROR_MESSAGE_BYTES];
    size_t len = 0;
    ht_err err = hti_text_file_read(path, HTI_TRUSTED_SECRET, HTI_TEXT_LIST,
                                    text, sizeof(text), &len, why, sizeof(why));

    if (err != HT_OK) {
        err = hts_disk_fail(HT_ECONFIG, "secret_file: %s", why);
    } else if ((len = join_lines(text, len)) < FILE_BYTES_MIN) {
        err = hts_disk_fail(HT_ECONFIG,
                            "secret_file: %s has fewer than %u characters; "
                            "make one with `hardtack cookie -o FILE`",
                            path, FILE_BYTES_MIN);
    } else {
        derive(text, len, meta);
    }
    sodium_memzero(text, sizeof(text));
    return err;
}

/* Verifies the whole directory without changing it, and sets *ret_alone if this
 * is the only member of its group. */
static ht_err verify_directory(const struct hts_load *load, bool *ret_alone)
{
    struct hts_load reading = *load;
    struct raft_configuration conf;
    struct hts_store *store = NULL;
    struct hts_boot boot = {};
    ht_err err;

    reading.read_only = true;
    reading.thorough = true;
    err = hts_store_load(&reading, &boot, &store);
    *ret_alone = false;
    if (err == HT_OK &&
        hts_store_conf(&boot.cache, &boot.snap, &conf) == HT_OK) {
        *ret_alone = conf.n == 1 && conf.servers[0].id == boot.meta.id;
        raft_configuration_close(&conf);
    }
    hts_boot_fini(&boot);
    hts_store_free(store);
    return err;
}

static ht_err draw_secret(ht_node *node, struct hts_meta *meta)
{
    struct hts_meta drawn;
    ht_err err = hts_raft_new_identity(node, true, &drawn);

    if (err == HT_OK) {
        memcpy(meta->secret, drawn.secret, HTI_SECRET_BYTES);
    }
    return err;
}

/* Verifies the directory and writes `meta` with its new secret.  If from_file
 * is true, `meta` already holds the derived secret.  Otherwise a random one is
 * generated, which is allowed only for the sole member of a group. */
static ht_err store_secret(ht_node *node,
                           const struct hts_load *load,
                           struct hts_meta *meta,
                           bool from_file)
{
    uint64_t fsyncs = 0;
    bool alone;
    ht_err err = verify_directory(load, &alone);

    if (err == HT_OK && !from_file) {
        err = alone ? draw_secret(node, meta)
                    : hts_disk_fail(
                          HT_ECONFIG,
                          "meta has version 1, in which a group has no secret. "
                          "Make a file with `hardtack cookie -o FILE`, and "
                          "give the same one to all members as secret_file");
    }
    return err == HT_OK ? hts_meta_write(&load->disk, meta, &fsyncs) : err;
}

ht_err hts_migrate(ht_node *node,
                   const struct hts_load *load,
                   const char *secret_file,
                   bool *ret_changed)
{
    struct hts_meta old, meta;
    bool from_file = secret_file != NULL;
    ht_err err = hts_meta_read(&load->disk, &old);

    *ret_changed = false;
    if (err != HT_OK || old.group == 0 ||
        (!sodium_is_zero(old.secret, HTI_SECRET_BYTES) &&
         !(from_file && is_derived(old.secret)))) {
        return err;
    }
    meta = old;
    if (from_file) {
        err = derive_from(secret_file, &meta);
        if (err != HT_OK ||
            memcmp(meta.secret, old.secret, HTI_SECRET_BYTES) == 0) {
            return err;
        }
    }
    err = store_secret(node, load, &meta, from_file);
    *ret_changed = err == HT_OK;
    return err;
}

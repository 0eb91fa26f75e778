/* SPDX-License-Identifier: Apache-2.0 */
/* open.c - reads the directory of a Raft member for a start or a rescue, and
 * checks that its metadata, snapshot and log fit together.  store.h declares
 * the functions. */
#include <stdlib.h>

#include "addons/store/raft/disk/store.h"
#include "base/text/utf8.h"

void hts_boot_fini(struct hts_boot *boot)
{
    hts_snap_info_fini(&boot->snap);
    hts_cache_fini(&boot->cache);
}

ht_err hts_store_conf(const struct hts_cache *cache,
                      const struct hts_snap_info *snap,
                      struct raft_configuration *ret_conf)
{
    const uint8_t *data = snap->conf;
    size_t len = snap->conf_len;

    for (size_t i = 0; i < cache->count; i++) {
        const struct hts_entry *entry = hts_cache_get(cache, cache->first + i);

        if (entry->type == HTI_ENTRY_CHANGE) {
            data = entry->data;
            len = entry->len;
        }
    }
    return len > 0 ? hts_conf_decode(data, len, ret_conf) : HT_ENOENT;
}

/* Checks what libraft assumes about its own disk.  It drops a wrong entry and
 * all later ones from the cache, so that a rescue can use the rest. */
static ht_err check_boot(struct hts_boot *boot)
{
    uint64_t term = 0;
    const char *wrong = NULL;

    for (size_t i = 0; i < boot->cache.count && wrong == NULL; i++) {
        uint64_t index = boot->cache.first + i;
        const struct hts_entry *entry = hts_cache_get(&boot->cache, index);

        if (index == boot->snap.index + 1 && term < boot->snap.term) {
            term = boot->snap.term;
        }
        if (entry->term > boot->meta.term || entry->term < term) {
            wrong = "an entry's term cannot be";
        }
        term = entry->term;
        if (entry->type == HTI_ENTRY_CHANGE
                ? !hts_conf_valid(entry->data, entry->len)
                : entry->len < 8) {
            wrong = "an entry cannot be read";
        }
        if (wrong != NULL) {
            hts_cache_cut(&boot->cache, index);
        }
    }
    if (boot->cache.first > boot->snap.index + 1) {
        wrong = "entries are missing between snapshot and log";
    } else if (boot->snap.index == 0 && boot->cache.count > 0 &&
               hts_cache_get(&boot->cache, 1)->type != HTI_ENTRY_CHANGE) {
        wrong = "the first entry is no configuration";
        hts_cache_cut(&boot->cache, 1);
    }
    if (boot->snap.term > boot->meta.term) {
        wrong = "the snapshot is of a later term";
    }
    return wrong == NULL ? HT_OK : hts_disk_fail(HT_ECORRUPT, "log: %s", wrong);
}

/* After a crash during the installation of a snapshot, the log may not contain
 * the snapshot's last entry.  Then the snapshot replaces the log. */
static ht_err
join_snapshot(struct hts_log *log, struct hts_boot *boot, bool read_only)
{
    struct hts_cache *cache = &boot->cache;
    uint64_t index = boot->snap.index;
    const struct hts_entry *last = hts_cache_get(cache, index);
    ht_err err;

    if (index == 0 || (last != NULL && last->term == boot->snap.term) ||
        (cache->count > 0 && cache->first == index + 1)) {
        return HT_OK;
    }
    if (cache->first > index + 1) {
        return HT_OK; /* check_boot() refuses this */
    }
    hts_cache_reset(cache, index + 1);
    if (read_only) {
        return HT_OK;
    }
    err = hts_log_reset(log, index);
    return err == HT_OK ? hts_log_sync(log) : err;
}

/* A member that has lost entries accepts no more, but under an older release it
 * does.  If its log now ends at the missing entry or later, and in the term of
 * the leader that missed it or a later one, the log has all committed entries
 * that were lost.  A later term of the member alone proves nothing. */
static bool has_caught_up(const struct hts_boot *boot)
{
    const struct hts_loss *loss = &boot->meta.loss;
    uint64_t index = boot->cache.first + boot->cache.count - 1;
    const struct hts_entry *last = hts_cache_get(&boot->cache, index);
    uint64_t term = last != NULL ? last->term : boot->snap.term;

    return term != loss->term ? term > loss->term : index >= loss->index;
}

static ht_err read_snapshot(const struct hts_disk *disk,
                            struct hts_snap_info *ret_info)
{
    uint64_t index = 0;
    char name[32];
    ht_err err = hts_snap_newest(disk, &index);

    if (err != HT_OK) {
        return err == HT_ENOENT ? HT_OK : err;
    }
    hts_snap_name(name, index);
    err = hts_snap_head(disk, name, ret_info);
    if (err == HT_OK && ret_info->index != index) {
        return hts_disk_fail(HT_ECORRUPT, "%s: holds another index", name);
    }
    return err;
}

/* Reads what is needed before the log, and checks the version of each file. */
static ht_err read_heads(const struct hts_disk *disk, struct hts_boot *boot)
{
    ht_err err = hts_meta_read(disk, &boot->meta);

    if (err == HT_OK) {
        err = read_snapshot(disk, &boot->snap);
    }
    hts_cache_reset(&boot->cache, boot->snap.index + 1);
    return err == HT_OK ? hts_log_check_versions(disk) : err;
}

ht_err hts_store_open(const struct hts_disk *disk,
                      uint32_t file_bytes,
                      bool read_only,
                      struct hts_boot *ret_boot,
                      struct hts_store **ret_store)
{
    struct hts_store *store = calloc(1, sizeof(*store));
    struct hts_boot boot = {0};
    struct hts_log_found found = {0};
    uint64_t fsyncs = 0;
    ht_err err;

    if (store == NULL) {
        return HT_ENOMEM;
    }
    store->disk = *disk;
    store->received = -1;
    err = read_heads(disk, &boot);
    /* The process before may have died between a rename and the sync of the
     * directory.  Sync it now, so that later writes do not depend on a name
     * that a crash could undo. */
    if (err == HT_OK && !read_only) {
        err = hts_disk_err(disk->ops->sync_dir(disk->arg));
    }
    /* Write term and vote again, because after a failed sync they may be in the
     * system's cache only. */
    if (err == HT_OK && !read_only) {
        err = hts_meta_write(disk, &boot.meta, &fsyncs);
    }
    if (err == HT_OK) {
        err = hts_log_open(disk, file_bytes, read_only, &boot.cache, &found,
                           &store->log);
    }
    if (err == HT_OK) {
        err = join_snapshot(store->log, &boot, read_only);
    }
    if (err == HT_OK) {
        err = check_boot(&boot);
    }
    if (err != HT_OK) {
        hts_boot_fini(&boot);
        hts_store_free(store);
        return err;
    }
    if (has_caught_up(&boot)) {
        boot.meta.loss = (struct hts_loss){0};
    }
    boot.torn_bytes = found.torn_bytes;
    *ret_boot = boot;
    *ret_store = store;
    return HT_OK;
}

/* Describes the first damage in `damage`, and returns any other error. */
static ht_err note_damage(ht_err err, char damage[HTI_DAMAGE_BYTES])
{
    if (err == HT_ECORRUPT && damage[0] == '\0') {
        (void)hti_utf8_copy(damage, HTI_DAMAGE_BYTES,
                            hts_disk_error_message(err), SIZE_MAX);
    }
    return err == HT_ECORRUPT ? HT_OK : err;
}

ht_err hts_store_rescue(const struct hts_disk *disk,
                        struct hts_boot *boot,
                        char damage[HTI_DAMAGE_BYTES])
{
    struct hts_log_found found;
    struct hts_log *log = NULL;
    ht_err err = read_heads(disk, boot);

    damage[0] = '\0';
    if (err == HT_OK) {
        err = note_damage(
            hts_log_open(disk, 0, true, &boot->cache, &found, &log), damage);
        hts_log_free(log);
    }
    if (err == HT_OK) {
        err = join_snapshot(NULL, boot, true);
    }
    if (err == HT_OK) {
        err = note_damage(check_boot(boot), damage);
    }
    if (has_caught_up(boot)) {
        boot->meta.loss = (struct hts_loss){0};
    }
    return err;
}

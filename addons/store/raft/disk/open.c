/* SPDX-License-Identifier: Apache-2.0 */
/* open.c - reads a Raft member's directory, either to start the member or to
 * salvage its data, and checks that the metadata, snapshot and log are
 * consistent.  The functions are declared in store.h. */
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

/* Verifies the invariants that libraft expects of its persistent state.  An
 * invalid entry and all later ones are dropped from the cache, so that
 * hts_store_rescue() can still use the entries before it. */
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

/* Resets the log if the snapshot supersedes it.  After a crash during the
 * installation of a snapshot, the log may end before the snapshot's last entry,
 * or hold an entry of another term at that index. */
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
        return HT_OK; /* a gap, which check_boot() will report */
    }
    hts_cache_reset(cache, index + 1);
    if (read_only) {
        return HT_OK;
    }
    err = hts_log_reset(log, index);
    return err == HT_OK ? hts_log_sync(log) : err;
}

/* Returns whether a member that once lost entries has since recovered them.
 * Such a member normally accepts no more entries, but it does when it runs
 * under an older release.
 *
 * The log contains all committed entries that were lost if its last entry is
 * from a later term than that of the leader that detected the loss, or from the
 * same term and at or beyond the missing index.  An increase in the member's
 * current term alone proves nothing. */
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

/* Reads the metadata and the snapshot's header, which are needed before the log
 * can be read, and checks the format version of each file. */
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
    struct hts_boot boot = {};
    struct hts_log_found found = {};
    uint64_t fsyncs = 0;
    ht_err err;

    if (store == NULL) {
        return HT_ENOMEM;
    }
    store->disk = *disk;
    store->received = -1;
    err = read_heads(disk, &boot);
    /* The previous process may have died between a rename and the directory
     * sync.  Sync now, so that later writes do not depend on a rename that a
     * crash could undo. */
    if (err == HT_OK && !read_only) {
        err = hts_disk_err(disk->ops->sync_dir(disk->arg));
    }
    /* Rewrite the term and vote, because after a failed sync they may exist
     * only in the page cache. */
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
        boot.meta.loss = (struct hts_loss){};
    }
    boot.torn_bytes = found.torn_bytes;
    *ret_boot = boot;
    *ret_store = store;
    return HT_OK;
}

/* Turns HT_ECORRUPT into HT_OK, saving its message in `damage` unless an
 * earlier one is already there.  Any other result is returned unchanged. */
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
        boot->meta.loss = (struct hts_loss){};
    }
    return err;
}

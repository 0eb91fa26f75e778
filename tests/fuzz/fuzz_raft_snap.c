/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_raft_snap.c - fuzzes the readers of snapshots and backups.  A header
 * that they accept must be usable, and a backup that they accept must restore
 * to a directory that a member can open.
 *
 * The input is a byte of flags, followed by the file.  Bit 0 repairs its
 * checksums.  If bit 1 is set, the input is instead the log of a valid backup,
 * and the upper six bits choose the size of its blocks.
 */
#include "addons/store/raft/disk/backup.h"
#include "addons/store/raft/disk/snap_format.h"
#include "addons/store/raft/disk/store.h"
#include "addons/store/raft/format/bytes.h"
#include "addons/store/raft/format/conf.h"
#include "addons/store/raft/tools.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/raft_disk.h"

#define NAME "snap-0000000000000005"

static void put_right(uint8_t *file, size_t len)
{
    size_t head;

    if (len < HTI_SNAP_HEAD) {
        return;
    }
    memcpy(file, HTI_SNAP_MAGIC, 8);
    hti_put_le(file + 8, HTI_SNAP_VERSION, 4);
    head = HTI_SNAP_HEAD + hti_get_le(file + 64, 4) % (len - HTI_SNAP_HEAD + 1);
    hti_put_le(file + 12, (uint32_t)head, 4);
    hti_put_le(file + 64, (uint32_t)(head - HTI_SNAP_HEAD), 4);
    hti_put_le(file + 16, hts_crc(file + HTI_SNAP_FIXED, head - HTI_SNAP_FIXED),
               4);
    for (size_t at = head; len - at >= 8;) {
        size_t block = hti_get_le(file + at, 4) % 64;

        if (block > len - at - 8) {
            return;
        }
        hti_put_le(file + at, (uint32_t)block, 4);
        hti_put_le(file + at + 4,
                   hts_crc(file + at + 8, block != 0         ? block
                                          : len - at - 8 < 8 ? 0
                                                             : 8),
                   4);
        at += 8 + block;
        if (block == 0) {
            return;
        }
    }
}

/* Writes a valid backup, except that `entries` is its log. */
static void
write_backup(const struct hts_disk *disk, ht_bytes entries, size_t block)
{
    static const uint8_t version = HTI_SNAP_WITH_LOG;
    struct hts_entry *conf = hts_conf_first_entry(1, "a@b");
    const struct hts_snap_info info = {.index = 5,
                                       .term = 2,
                                       .conf_index = 1,
                                       .conf = conf->data,
                                       .conf_len = (uint32_t)conf->len};
    struct hts_snap_writer writer;
    uint64_t size;

    if (hts_snap_create(disk, &info, &writer) != HT_OK ||
        hts_snap_finish(disk, &writer, &size) != HT_OK ||
        hts_snap_install(disk, HTI_SNAP_WRITTEN, info.index) != HT_OK) {
        abort();
    }
    writer =
        (struct hts_snap_writer){.fd = fuzz_find(disk->arg, NAME), .at = size};
    (void)fuzz_pwrite(disk->arg, writer.fd, &version, 1, 8);
    for (size_t at = 0; at < entries.len; at += block) {
        (void)!hts_snap_write(disk, &writer, (const uint8_t *)entries.data + at,
                              entries.len - at < block ? entries.len - at
                                                       : block);
    }
    (void)!hts_snap_finish(disk, &writer, &size);
    hts_entry_unref(conf);
}

static void check_restore(const struct hts_disk *from, size_t entries)
{
    struct fuzz_disk files = {};
    struct hts_disk to = {.ops = &fuzz_disk_ops, .arg = &files};
    struct hts_store *store = NULL;
    struct hts_boot boot = {};

    if (hts_raft_restore(NULL, from, NAME, &to, "a@b") != HT_OK ||
        hts_store_open(&to, 0, true, &boot, &store) != HT_OK ||
        boot.cache.count != entries) {
        abort();
    }
    hts_boot_fini(&boot);
    hts_store_free(store);
    fuzz_disk_fini(&files);
}

static void check_backup(const struct hts_disk *disk)
{
    struct hts_cache log = {};
    ht_err err = hts_backup_read(disk, NAME, NULL, NULL, &log);

    if (err == HT_OK) {
        check_restore(disk, log.count);
    } else if (hts_disk_error_message(err)[0] == '\0') {
        abort();
    }
    hts_cache_fini(&log);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_disk files = {};
    struct hts_disk disk = {.ops = &fuzz_disk_ops, .arg = &files};
    struct hts_snap_info info = {};
    ht_err err;

    if (size < 1) {
        return 0;
    }
    if (data[0] & 2) {
        write_backup(&disk, (ht_bytes){data + 1, size - 1}, data[0] / 4u + 1);
    } else {
        fuzz_disk_put(&files, 0, NAME, data + 1, size - 1);
        if (data[0] & 1) {
            put_right(files.files[0].bytes, size - 1);
        }
    }
    check_backup(&disk);
    err = hts_snap_check(&disk, NAME, NULL, NULL);
    if (err == HT_ECORRUPT && hts_disk_error_message(err)[0] == '\0') {
        abort();
    }
    err = hts_snap_head(&disk, NAME, &info);
    if (err == HT_OK) {
        struct raft_configuration conf;

        if (hts_conf_decode(info.conf, info.conf_len, &conf) != HT_OK) {
            abort();
        }
        raft_configuration_close(&conf);
    }
    hts_snap_info_fini(&info);
    fuzz_disk_fini(&files);
    return 0;
}

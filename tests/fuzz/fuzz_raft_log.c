/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_raft_log.c - no bytes in the log's files or the meta file harm a start:
 * they are refused with words, or the log can be appended to and read again.
 *
 * Input: a byte whose lowest bit says whether checksums are put right; two
 * bytes of the meta file's length; the meta file; then the log's only file.
 */
#include "addons/store/raft/disk/log_format.h"
#include "addons/store/raft/disk/store.h"
#include "addons/store/raft/format/bytes.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/raft_disk.h"

/* So that more than checksums is tried. */
static void put_right(uint8_t *log, size_t len)
{
    size_t at = HTI_LOG_FILE_OVERHEAD;

    if (len < at) {
        return;
    }
    hti_put_le(log, HTI_LOG_MAGIC, 8);
    hti_put_le(log + 8, HTI_LOG_VERSION, 4);
    hti_put_le(log + 16, 1, 8);
    hti_put_le(log + 12, hts_crc(log + 16, HTI_LOG_FILE_OVERHEAD - 16), 4);
    while (len - at >= HTI_LOG_HEAD) {
        size_t data_len = hti_get_le(log + at + 4, 4) % 200;

        if (data_len > len - at - HTI_LOG_HEAD) {
            return;
        }
        hti_put_le(log + at + 4, (uint32_t)data_len, 4);
        hti_put_le(log + at, hts_crc(log + at + 4, HTI_LOG_HEAD - 4 + data_len),
                   4);
        at += hts_log_record_size(data_len);
        at = at < len ? at : len;
    }
}

static void append_and_reopen(struct hts_disk *disk)
{
    struct hts_cache cache = {};
    struct hts_log_found found;
    struct hts_entry *entry = hts_entry_new(9, HTI_ENTRY_COMMAND, 8);
    struct hts_log *log = NULL;
    size_t done = 0;
    uint64_t next;

    require(hts_log_open(disk, 4096, false, &cache, &found, &log) == HT_OK);
    next = cache.first + cache.count;
    next = next != 0 ? next : 1;
    memset(entry->data, 7, 8);
    require(hts_log_append(log, next, &entry, 1, &done) == HT_OK);
    require(hts_log_sync(log) == HT_OK);
    hts_log_free(log);
    require(hts_log_open(disk, 4096, true, &cache, &found, &log) == HT_OK);
    require(hts_cache_get(&cache, next) != NULL &&
            hts_cache_get(&cache, next)->term == 9);
    hts_log_free(log);
    hts_entry_unref(entry);
    hts_cache_fini(&cache);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_disk files = {};
    struct hts_disk disk = {.ops = &fuzz_disk_ops, .arg = &files};
    struct hts_boot boot = {};
    struct hts_store *store = NULL;
    size_t meta;
    ht_err err;

    if (size < 3) {
        return 0;
    }
    meta = (size_t)(data[1] | data[2] << 8) % (size - 2);
    fuzz_disk_put(&files, 0, "meta", data + 3, meta);
    fuzz_disk_put(&files, 1, "log-0000000000000001", data + 3 + meta,
                  size - 3 - meta);
    if (data[0] & 1) {
        struct hts_meta good = {.id = 1, .group = 1, .term = 1u << 20};

        put_right(files.files[1].bytes, files.files[1].len);
        require(hts_meta_create(&disk, &good) == HT_OK);
    }
    err = hts_store_open(&disk, 4096, false, &boot, &store);
    require(err != HT_ECORRUPT || hts_disk_error_message(err)[0] != '\0');
    hts_boot_fini(&boot);
    hts_store_free(store);
    if (err == HT_OK) {
        append_and_reopen(&disk);
    }
    fuzz_disk_fini(&files);
    return 0;
}

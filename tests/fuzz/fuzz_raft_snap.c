/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_raft_snap.c - no bytes harm the reader of a snapshot; what it takes has
 * a head that can be used.
 *
 * Input: a byte whose lowest bit says whether checksums are put right; the
 * file.
 */
#include "addons/store/raft/disk/snap.h"
#include "addons/store/raft/disk/snap_format.h"
#include "addons/store/raft/format/bytes.h"
#include "addons/store/raft/format/conf.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/raft_disk.h"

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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_disk files = {0};
    struct hts_disk disk = {.ops = &fuzz_disk_ops, .arg = &files};
    struct hts_snap_info info = {0};
    ht_err err;

    if (size < 1) {
        return 0;
    }
    fuzz_disk_put(&files, 0, "snap-0000000000000005", data + 1, size - 1);
    if (data[0] & 1) {
        put_right(files.files[0].bytes, size - 1);
    }
    err = hts_snap_check(&disk, "snap-0000000000000005", NULL, NULL);
    if (err == HT_ECORRUPT && hts_disk_error_message(err)[0] == '\0') {
        abort();
    }
    err = hts_snap_head(&disk, "snap-0000000000000005", &info);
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

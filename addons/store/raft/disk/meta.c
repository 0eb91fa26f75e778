/* SPDX-License-Identifier: Apache-2.0 */
/* meta.c - reads and writes the file that holds a Raft member's identity, term
 * and vote.  The file has two copies of these values, called slots, as meta.h
 * describes. */
#include "addons/store/raft/disk/meta.h"

#include <string.h>

#include "addons/store/raft/format/bytes.h"

#define MAGIC      0x544d746661725448u /* "HTraftMT" */
#define VERSION    2
#define SLOT_BYTES 80
/* The size of a slot (one copy of the metadata) in format version 1.  Such a
 * slot is shorter, and has zeros where the secret would be. */
#define SLOT_BYTES_V1 64
/* The distance between the file's two copies of the metadata (slots), chosen so
 * that they do not share a disk sector. */
#define SLOT_SPACE 4096
/* The size and file offsets of the *notes*, which are small extra records in
 * the metadata file, each with a checksum and two numbers.  They lie in the
 * file's first disk block, which is already allocated, so writing them needs no
 * free space. */
#define NOTE_BYTES  20
#define LOSS_NOTE   128
#define NEWEST_NOTE 512
#define FILE_NAME   "meta"
#define NEW_NAME    "meta-new"

static void encode(uint8_t slot[SLOT_BYTES], const struct hts_meta *meta)
{
    memset(slot, 0, SLOT_BYTES);
    hti_put_le(slot, MAGIC, 8);
    hti_put_le(slot + 8, VERSION, 4);
    hti_put_le(slot + 16, meta->id, 8);
    hti_put_le(slot + 24, meta->group, 8);
    hti_put_le(slot + 32, meta->term, 8);
    hti_put_le(slot + 40, meta->vote, 8);
    memcpy(slot + 48, meta->secret, HTI_SECRET_BYTES);
    hti_put_le(slot + 12, hts_crc(slot + 16, SLOT_BYTES - 16), 4);
}

/* Returns a slot's format version, or 0 if the magic number is wrong. */
static uint64_t version_of(const uint8_t slot[SLOT_BYTES])
{
    return hti_get_le(slot, 8) == MAGIC ? hti_get_le(slot + 8, 4) : 0;
}

/* Decodes a slot, of which `len` bytes were read from the file.  Returns false
 * if the slot is invalid. */
static bool
decode(const uint8_t slot[SLOT_BYTES], size_t len, struct hts_meta *meta)
{
    uint64_t version = version_of(slot);
    size_t size = version == 1 ? SLOT_BYTES_V1 : SLOT_BYTES;

    if (version < 1 || version > VERSION || len < size ||
        hti_get_le(slot + 12, 4) != hts_crc(slot + 16, size - 16)) {
        return false;
    }
    *meta = (struct hts_meta){.id = hti_get_le(slot + 16, 8),
                              .group = hti_get_le(slot + 24, 8),
                              .term = hti_get_le(slot + 32, 8),
                              .vote = hti_get_le(slot + 40, 8)};
    if (version > 1) {
        memcpy(meta->secret, slot + 48, HTI_SECRET_BYTES);
    }
    return meta->id != 0 && meta->term <= HTI_NUMBER_MAX;
}

/* Returns the error for a file in which neither copy of the metadata can be
 * decoded.  This is the only case in which we report a newer format version.
 * If one copy is valid, a newer version in the other is either damage or an
 * unfinished write that never took effect. */
static ht_err unreadable_error(const uint8_t *first, const uint8_t *second)
{
    uint64_t version =
        version_of(first) > VERSION ? version_of(first) : version_of(second);

    return version > VERSION
               ? hts_disk_other_version(FILE_NAME, version, VERSION)
               : hts_disk_fail(HT_ECORRUPT, "%s: both copies are damaged",
                               FILE_NAME);
}

/* Reads a note (a small checksummed record of two numbers) at offset `at` of
 * the metadata file.  Both numbers are set to 0 if the note is absent or
 * damaged. */
static int read_note(const struct hts_disk *disk,
                     int fd,
                     uint64_t at,
                     uint64_t ret_values[2])
{
    uint8_t note[NOTE_BYTES] = {};
    ssize_t got = disk->ops->pread(disk->arg, fd, note, sizeof(note), at);
    bool good = hti_get_le(note, 4) == hts_crc(note + 4, NOTE_BYTES - 4);

    ret_values[0] = good ? hti_get_le(note + 4, 8) : 0;
    ret_values[1] = good ? hti_get_le(note + 12, 8) : 0;
    return got < 0 ? (int)got : 0;
}

static int write_note(const struct hts_disk *disk,
                      int fd,
                      uint64_t at,
                      const uint64_t values[2])
{
    uint8_t note[NOTE_BYTES];

    hti_put_le(note + 4, values[0], 8);
    hti_put_le(note + 12, values[1], 8);
    hti_put_le(note, hts_crc(note + 4, NOTE_BYTES - 4), 4);
    return disk->ops->pwrite(disk->arg, fd, note, sizeof(note), at);
}

ht_err hts_meta_read(const struct hts_disk *disk, struct hts_meta *ret_meta)
{
    uint8_t slots[2][SLOT_BYTES] = {{0}};
    struct hts_meta meta[2] = {{0}};
    uint64_t loss[2];
    bool good[2];
    int err;
    int fd = disk->ops->open(disk->arg, FILE_NAME, HTI_DISK_READ);

    if (fd < 0) {
        return hts_disk_err(fd);
    }
    for (int i = 0; i < 2; i++) {
        ssize_t got = disk->ops->pread(disk->arg, fd, slots[i], SLOT_BYTES,
                                       (uint64_t)i * SLOT_SPACE);

        if (got < 0) {
            disk->ops->close(disk->arg, fd);
            return hts_disk_err((int)got);
        }
        good[i] = decode(slots[i], (size_t)got, &meta[i]);
    }
    err = read_note(disk, fd, LOSS_NOTE, loss);
    disk->ops->close(disk->arg, fd);
    if (err != 0) {
        return hts_disk_err(err);
    }
    if (!good[0] && !good[1]) {
        return unreadable_error(slots[0], slots[1]);
    }
    /* Prefer the first slot.  It is written first, so it is the newer one if
     * both are valid. */
    *ret_meta = good[0] ? meta[0] : meta[1];
    ret_meta->loss = (struct hts_loss){loss[0], loss[1]};
    return HT_OK;
}

/* Writes and syncs each of the file's two copies of `meta` in turn.  If the
 * member has lost entries, first writes the separate record of that loss.
 * Returns 0 or a negative errno. */
static int write_slots(const struct hts_disk *disk,
                       int fd,
                       const struct hts_meta *meta,
                       uint64_t *ret_fsyncs)
{
    uint8_t slot[SLOT_BYTES];
    int err = 0;

    encode(slot, meta);
    if (meta->loss.term != 0) {
        err = write_note(disk, fd, LOSS_NOTE,
                         (uint64_t[]){meta->loss.term, meta->loss.index});
    }
    for (uint64_t i = 0; err == 0 && i < 2; i++) {
        err = disk->ops->pwrite(disk->arg, fd, slot, sizeof(slot),
                                i * SLOT_SPACE);
        if (err == 0) {
            err = disk->ops->sync(disk->arg, fd);
            ++*ret_fsyncs;
        }
    }
    return err;
}

ht_err hts_meta_create(const struct hts_disk *disk, const struct hts_meta *meta)
{
    uint64_t fsyncs = 0;
    int fd = disk->ops->open(disk->arg, NEW_NAME, HTI_DISK_CREATE);
    int err = fd < 0 ? fd : write_slots(disk, fd, meta, &fsyncs);

    if (fd >= 0) {
        disk->ops->close(disk->arg, fd);
    }
    if (err == 0) {
        err = disk->ops->rename(disk->arg, NEW_NAME, FILE_NAME);
    }
    if (err == 0) {
        err = disk->ops->sync_dir(disk->arg);
    }
    return hts_disk_err(err);
}

ht_err hts_meta_write(const struct hts_disk *disk,
                      const struct hts_meta *meta,
                      uint64_t *ret_fsyncs)
{
    int fd = disk->ops->open(disk->arg, FILE_NAME, HTI_DISK_WRITE);
    int err = fd < 0 ? fd : write_slots(disk, fd, meta, ret_fsyncs);

    if (fd >= 0) {
        disk->ops->close(disk->arg, fd);
    }
    return hts_disk_err(err) == HT_OK ? HT_OK : HT_EIO;
}

ht_err hts_meta_write_newest(const struct hts_disk *disk,
                             struct hts_newest_log newest)
{
    int fd = disk->ops->open(disk->arg, FILE_NAME, HTI_DISK_WRITE);
    int err;

    if (fd < 0) {
        return fd == -ENOENT ? HT_OK : hts_disk_err(fd);
    }
    err = write_note(disk, fd, NEWEST_NOTE,
                     (uint64_t[]){newest.number, newest.size});
    if (err == 0) {
        err = disk->ops->sync(disk->arg, fd);
    }
    disk->ops->close(disk->arg, fd);
    return hts_disk_err(err);
}

ht_err hts_meta_read_newest(const struct hts_disk *disk,
                            struct hts_newest_log *ret_newest)
{
    uint64_t values[2] = {};
    int fd = disk->ops->open(disk->arg, FILE_NAME, HTI_DISK_READ);
    int err = fd < 0 ? fd : read_note(disk, fd, NEWEST_NOTE, values);

    if (fd >= 0) {
        disk->ops->close(disk->arg, fd);
    }
    *ret_newest = (struct hts_newest_log){values[0], values[1]};
    return err == -ENOENT ? HT_OK : hts_disk_err(err);
}

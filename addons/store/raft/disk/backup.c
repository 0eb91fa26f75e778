/* SPDX-License-Identifier: Apache-2.0 */
/* backup.c - writes and reads the log entries that follow the snapshot in a
 * backup.  backup.h describes the format. */
#include "addons/store/raft/disk/backup.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "addons/store/raft/disk/log.h"
#include "addons/store/raft/disk/snap_format.h"
#include "addons/store/raft/format/bytes.h"

/* ---- writing ------------------------------------------------------------- */

static bool has_command(const struct hts_cache *log, uint64_t index)
{
    const struct hts_entry *entry;

    while ((entry = hts_cache_get(log, index++)) != NULL) {
        if (entry->type == HTI_ENTRY_COMMAND) {
            return true;
        }
    }
    return false;
}

/* Serializes an entry.  *time_ms tracks the time of the latest entry, because a
 * change of membership has no timestamp, but its barrier needs one. */
static void pack_entry(struct hti_bytes *out,
                       const struct hts_entry *entry,
                       uint64_t *time_ms)
{
    hti_put_u64(out, entry->term);
    if (entry->type == HTI_ENTRY_CHANGE) {
        hti_put_u8(out, HTI_ENTRY_BARRIER);
        hti_put_u32(out, HTI_STAMP_BYTES);
        hti_put_u64(out, *time_ms);
    } else {
        *time_ms = hti_get_le(entry->data, HTI_STAMP_BYTES);
        hti_put_u8(out, entry->type);
        hti_put_u32(out, (uint32_t)entry->len);
        hti_bytes_put(out, entry->data, entry->len);
    }
}

/* Writes the bytes of `packed` as blocks, and empties it. */
static ht_err flush(const struct hts_disk *disk,
                    struct hts_snap_writer *writer,
                    struct hti_bytes *packed)
{
    ht_err err = packed->failed ? HT_ENOMEM : HT_OK;

    for (size_t at = 0; err == HT_OK && at < packed->len;
         at += HTI_SNAP_BLOCK_MAX) {
        err = hts_snap_write(disk, writer, packed->data + at,
                             MIN(packed->len - at, HTI_SNAP_BLOCK_MAX));
    }
    packed->len = 0;
    return err;
}

static ht_err write_entries(const struct hts_disk *disk,
                            struct hts_snap_writer *writer,
                            const struct hts_snap_info *info,
                            const struct hts_cache *log)
{
    uint64_t time_ms = info->time_ms, end = log->first + log->count;
    struct hti_bytes packed = {};
    ht_err err = HT_OK;

    for (uint64_t i = info->index + 1; err == HT_OK && i < end; i++) {
        pack_entry(&packed, hts_cache_get(log, i), &time_ms);
        if (packed.len >= HTI_SNAP_BLOCK_MAX || i + 1 == end) {
            err = flush(disk, writer, &packed);
        }
    }
    hti_bytes_fini(&packed);
    return err;
}

ht_err hts_backup_add_log(const struct hts_disk *disk,
                          const char *name,
                          const struct hts_snap_info *info,
                          const struct hts_cache *log)
{
    static const uint8_t version[4] = {HTI_SNAP_WITH_LOG};
    struct hts_snap_writer writer = {.at = info->size};
    uint64_t size;
    ht_err err;

    if (!has_command(log, info->index + 1)) {
        return HT_OK;
    }
    writer.fd = disk->ops->open(disk->arg, name, HTI_DISK_WRITE);
    if (writer.fd < 0) {
        return hts_disk_err(writer.fd);
    }
    err = hts_snap_put(disk, writer.fd, (ht_bytes){version, sizeof(version)},
                       strlen(HTI_SNAP_MAGIC));
    if (err == HT_OK) {
        err = write_entries(disk, &writer, info, log);
    }
    if (err != HT_OK) {
        disk->ops->close(disk->arg, writer.fd);
        return err;
    }
    return hts_snap_finish(disk, &writer, &size);
}

/* ---- reading ------------------------------------------------------------- */

/* The state of reading a backup's entries. */
struct unpacking {
    const char *name;
    struct hts_cache *log; /* receives the entries; NULL to just check */
    uint64_t index, term;  /* of the last entry so far, or of the snapshot */
    struct hti_bytes rest; /* the start of an entry that is not complete yet */
};

static ht_err corrupt(const struct unpacking *state, const char *what)
{
    return hts_disk_fail(HT_ECORRUPT, "%s, entry %" PRIu64 ": %s", state->name,
                         state->index + 1, what);
}

static ht_err
add_entry(struct hts_cache *log, uint64_t term, uint8_t type, ht_bytes data)
{
    struct hts_entry *entry = hts_entry_new(term, type, data.len);

    if (entry == NULL || hts_cache_push(log, entry) != HT_OK) {
        hts_entry_unref(entry);
        return HT_ENOMEM;
    }
    memcpy(entry->data, data.data, data.len);
    return HT_OK;
}

/* Decodes the entry at the start of `bytes`, and stores its size in *ret_size,
 * or 0 if it is incomplete.  A member would refuse to start with an entry that
 * is rejected here. */
static ht_err
unpack_entry(struct unpacking *state, ht_bytes bytes, size_t *ret_size)
{
    struct hti_cursor in = {.data = bytes.data, .len = bytes.len};
    uint64_t term = hti_get_u64(&in);
    uint8_t type = hti_get_u8(&in);
    uint32_t len = hti_get_u32(&in);
    const uint8_t *data;

    *ret_size = 0;
    if (in.failed) {
        return HT_OK;
    }
    if (term < state->term || term > HTI_NUMBER_MAX ||
        state->index == HTI_NUMBER_MAX ||
        (type != HTI_ENTRY_COMMAND && type != HTI_ENTRY_BARRIER) ||
        len < HTI_STAMP_BYTES || len > HTI_LOG_ENTRY_MAX) {
        return corrupt(state, "the entry is invalid");
    }
    data = hti_get_bytes(&in, len);
    if (in.failed) {
        return HT_OK;
    }
    state->index++;
    state->term = term;
    *ret_size = in.at;
    return state->log != NULL
               ? add_entry(state->log, term, type, (ht_bytes){data, len})
               : HT_OK;
}

/* Decodes the entries that this block completes. */
static ht_err unpack_block(void *arg, ht_bytes block)
{
    struct unpacking *state = arg;
    struct hti_bytes *rest = &state->rest;
    size_t at = 0, size;
    ht_err err;

    hti_bytes_put(rest, block.data, block.len);
    if (rest->failed) {
        return HT_ENOMEM;
    }
    do {
        err = unpack_entry(state, (ht_bytes){rest->data + at, rest->len - at},
                           &size);
        at += size;
    } while (err == HT_OK && size > 0);
    if (at > 0) {
        rest->len -= at;
        memmove(rest->data, rest->data + at, rest->len);
    }
    return err;
}

/* Reads the entries.  The reader must be at the snapshot's trailer. */
static ht_err read_entries(const struct hts_disk *disk,
                           struct hts_snap_reader *reader,
                           struct unpacking state)
{
    ht_err err;

    reader->at += HTI_SNAP_TRAILER;
    reader->bytes = 0;
    reader->ended = reader->has_log = false;
    err = hts_snap_read_rest(disk, reader, unpack_block, &state);
    if (err == HT_OK && state.rest.len > 0) {
        err = corrupt(&state, "the entry is cut off");
    }
    hti_bytes_fini(&state.rest);
    return err;
}

ht_err hts_backup_head(const struct hts_disk *disk,
                       const char *name,
                       struct hts_snap_info *ret_info)
{
    struct hts_snap_reader reader = {};
    ht_err err = hts_snap_open_backup(disk, name, ret_info, &reader);

    if (err == HT_OK) {
        hts_snap_close(disk, &reader);
    }
    return err;
}

ht_err hts_backup_read(const struct hts_disk *disk,
                       const char *name,
                       ht_err (*fn)(void *arg, ht_bytes data),
                       void *arg,
                       struct hts_cache *log)
{
    struct hts_snap_reader reader = {};
    struct hts_snap_info info = {};
    ht_err err = hts_snap_open_backup(disk, name, &info, &reader);

    if (err != HT_OK) {
        return err;
    }
    if (log != NULL) {
        hts_cache_reset(log, info.index + 1);
    }
    err = hts_snap_read_rest(disk, &reader, fn, arg);
    if (err == HT_OK && reader.has_log) {
        err = read_entries(disk, &reader,
                           (struct unpacking){.name = name,
                                              .log = log,
                                              .index = info.index,
                                              .term = info.term});
    }
    hts_snap_info_fini(&info);
    hts_snap_close(disk, &reader);
    return err;
}

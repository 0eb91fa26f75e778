/* SPDX-License-Identifier: Apache-2.0 */
/* log.c - appends records to the Raft log, syncs them, and creates and removes
 * the log's files.  log.h describes the design. */
#include "addons/store/raft/disk/log.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "addons/store/raft/disk/log_format.h"
#include "addons/store/raft/disk/meta.h"
#include "addons/store/raft/format/bytes.h"

/* A new file is filled with zeros in blocks of this size. */
#define ZEROS_BYTES (256u << 10)
/* A single write stops collecting records once it reaches this size. */
#define BATCH_BYTES (1u << 20)

void hts_log_name(char name[32], uint64_t number)
{
    hts_disk_name(name, HTI_LOG_PREFIX, number);
}

bool hts_log_record_read(const uint8_t *buf,
                         size_t len,
                         struct hts_log_record *ret_record)
{
    uint32_t data_len;

    if (len < HTI_LOG_HEAD) {
        return false;
    }
    data_len = (uint32_t)hti_get_le(buf + 4, 4);
    if (data_len > HTI_LOG_ENTRY_MAX || data_len > len - HTI_LOG_HEAD ||
        hti_get_le(buf + 8, 8) == 0 ||
        hti_get_le(buf, 4) !=
            hts_crc(buf + 4, HTI_LOG_HEAD - 4 + (size_t)data_len)) {
        return false;
    }
    *ret_record = (struct hts_log_record){
        .seq = hti_get_le(buf + 8, 8),
        .durable = hti_get_le(buf + 16, 8),
        .index = hti_get_le(buf + 24, 8),
        .term = hti_get_le(buf + 32, 8),
        .kind = buf[40],
        .type = buf[41],
        .data = buf + HTI_LOG_HEAD,
        .len = data_len,
        .size = hts_log_record_size(data_len),
    };
    return true;
}

static void write_record(uint8_t *buf, const struct hts_log_record *record)
{
    memset(buf, 0, HTI_LOG_HEAD);
    hti_put_le(buf + 4, (uint32_t)record->len, 4);
    hti_put_le(buf + 8, record->seq, 8);
    hti_put_le(buf + 16, record->durable, 8);
    hti_put_le(buf + 24, record->index, 8);
    hti_put_le(buf + 32, record->term, 8);
    buf[40] = record->kind;
    buf[41] = record->type;
    if (record->len > 0) {
        memcpy(buf + HTI_LOG_HEAD, record->data, record->len);
    }
    memset(buf + HTI_LOG_HEAD + record->len, 0,
           hts_log_record_size(record->len) - HTI_LOG_HEAD - record->len);
    hti_put_le(buf, hts_crc(buf + 4, HTI_LOG_HEAD - 4 + record->len), 4);
}

ht_err hts_log_add_file(struct hts_log *log, uint64_t number)
{
    struct hts_log_file *files = hti_grow(log->files, &log->files_cap,
                                          log->files_count + 1, sizeof(*files));

    if (files == NULL) {
        return HT_ENOMEM;
    }
    log->files = files;
    log->files[log->files_count++] = (struct hts_log_file){.number = number};
    return HT_OK;
}

void hts_log_note_index(struct hts_log *log, uint64_t index)
{
    struct hts_log_file *file = &log->files[log->files_count - 1];

    if (!file->holds || index > file->max_index) {
        file->max_index = index;
    }
    file->holds = true;
}

static ht_err
fill_with_zeros(const struct hts_disk *disk, int fd, uint64_t bytes)
{
    uint8_t *zeros = calloc(1, ZEROS_BYTES);
    int err = zeros != NULL ? 0 : -ENOMEM;

    for (uint64_t at = 0; err == 0 && at < bytes;) {
        size_t len = bytes - at < ZEROS_BYTES ? (size_t)(bytes - at)
                                              : (size_t)ZEROS_BYTES;

        err = disk->ops->pwrite(disk->arg, fd, zeros, len, at);
        at += len;
    }
    free(zeros);
    return hts_disk_err(err);
}

/* Creates the next log file under a temporary name, fills it with zeros and
 * syncs it. */
static ht_err make_spare(const struct hts_log *log, uint64_t bytes)
{
    const struct hts_disk *disk = &log->disk;
    int fd = disk->ops->open(disk->arg, HTI_LOG_SPARE, HTI_DISK_CREATE);
    ht_err err = fd < 0 ? hts_disk_err(fd) : fill_with_zeros(disk, fd, bytes);

    if (err == HT_OK) {
        err = hts_disk_err(disk->ops->sync(disk->arg, fd));
    }
    if (fd >= 0) {
        disk->ops->close(disk->arg, fd);
    }
    if (err != HT_OK) {
        (void)disk->ops->unlink(disk->arg, HTI_LOG_SPARE);
    }
    return err;
}

bool hts_log_wants_spare(struct hts_log *log)
{
    if (log->fd < 0 || log->at <= log->size / 4 ||
        atomic_load(&log->spare) != HTI_SPARE_NONE) {
        return false;
    }
    atomic_store(&log->spare, HTI_SPARE_PREPARING);
    return true;
}

ht_err hts_log_prepare(struct hts_log *log)
{
    ht_err err = make_spare(log, log->file_bytes);

    atomic_store(&log->spare, err == HT_OK ? HTI_SPARE_READY : HTI_SPARE_NONE);
    return err;
}

static ht_err write_head(struct hts_log *log, uint64_t number)
{
    uint8_t head[HTI_LOG_FILE_OVERHEAD] = {};

    hti_put_le(head, HTI_LOG_MAGIC, 8);
    hti_put_le(head + 8, HTI_LOG_VERSION, 4);
    hti_put_le(head + 16, number, 8);
    hti_put_le(head + 24, log->seq, 8);
    hti_put_le(head + 12, hts_crc(head + 16, sizeof(head) - 16), 4);
    return hts_disk_err(
        log->disk.ops->pwrite(log->disk.arg, log->fd, head, sizeof(head), 0));
}

ht_err hts_log_record_newest(struct hts_log *log)
{
    struct hts_newest_log newest = {log->files[log->files_count - 1].number,
                                    log->size};

    log->fsyncs++;
    return hts_meta_write_newest(&log->disk, newest);
}

/* Switches to a new log file that is large enough for a record of `record`
 * bytes.  The current file is synced first, because only the last file of the
 * log may ever have a torn end. */
static ht_err switch_to_next_file(struct hts_log *log, size_t record)
{
    const struct hts_disk *disk = &log->disk;
    uint64_t number =
        log->files_count > 0 ? log->files[log->files_count - 1].number + 1 : 1;
    uint64_t size = log->file_bytes;
    char name[32];
    ht_err err = log->fd >= 0 ? hts_log_sync(log) : HT_OK;
    int spare;
    int fd;

    if (size < record + HTI_LOG_FILE_OVERHEAD) {
        size = record + HTI_LOG_FILE_OVERHEAD;
    }
    if (err != HT_OK) {
        return err;
    }
    spare = atomic_load(&log->spare);
    if (spare == HTI_SPARE_PREPARING) {
        /* hts_log_prepare() is still creating the file. */
        return HT_EBUSY;
    }
    if (spare == HTI_SPARE_NONE || size != log->file_bytes) {
        err = make_spare(log, size);
        if (err != HT_OK) {
            return err;
        }
    }
    atomic_store(&log->spare, HTI_SPARE_NONE);
    fd = disk->ops->open(disk->arg, HTI_LOG_SPARE, HTI_DISK_WRITE);
    if (fd < 0) {
        return hts_disk_err(fd);
    }
    err = hts_log_add_file(log, number);
    if (err != HT_OK) {
        disk->ops->close(disk->arg, fd);
        return err;
    }
    if (log->fd >= 0) {
        disk->ops->close(disk->arg, log->fd);
    }
    log->fd = fd;
    log->size = size;
    log->at = HTI_LOG_FILE_OVERHEAD;
    hts_log_name(name, number);
    err = write_head(log, number);
    if (err == HT_OK) {
        err = hts_log_sync(log);
    }
    if (err == HT_OK) {
        err = hts_disk_err(disk->ops->rename(disk->arg, HTI_LOG_SPARE, name));
    }
    if (err == HT_OK) {
        err = hts_disk_err(disk->ops->sync_dir(disk->arg));
        log->fsyncs++;
    }
    if (err == HT_OK) {
        err = hts_log_record_newest(log);
    }
    /* Report HT_ENOSPC as the permanent error HT_EIO, so that the caller does
     * not retry.  The file's space was allocated earlier, so at this point
     * HT_ENOSPC does not mean a lack of space for data. */
    return err == HT_ENOSPC ? HT_EIO : err;
}

static ht_err make_room(struct hts_log *log, size_t record)
{
    if (log->fd >= 0 && log->size - log->at >= record) {
        return HT_OK;
    }
    return switch_to_next_file(log, record);
}

static ht_err flush(struct hts_log *log, const uint8_t *buf, size_t len)
{
    ht_err err = hts_disk_err(
        log->disk.ops->pwrite(log->disk.arg, log->fd, buf, len, log->at));

    if (err == HT_OK) {
        log->at += len;
    }
    return err;
}

/* Writes one batch of entries with a single pwrite().  The batch is limited by
 * BATCH_BYTES and by the space left in the current file. */
static ht_err append_some(struct hts_log *log,
                          uint64_t index,
                          struct hts_entry *const *entries,
                          size_t count,
                          size_t *ret_written)
{
    size_t room = (size_t)(log->size - log->at);
    size_t len = 0;
    size_t n = 0;
    uint8_t *buf;
    uint8_t *to;
    ht_err err;

    while (n < count && (n == 0 || len < BATCH_BYTES) &&
           hts_log_record_size(entries[n]->len) <= room - len) {
        len += hts_log_record_size(entries[n++]->len);
    }
    assert(n > 0);
    buf = malloc(len);
    if (buf == NULL) {
        return HT_ENOMEM;
    }
    to = buf;
    for (size_t i = 0; i < n; i++) {
        write_record(to, &(struct hts_log_record){
                             .seq = log->seq + 1 + i,
                             .durable = log->durable,
                             .index = index + i,
                             .term = entries[i]->term,
                             .kind = HTI_LOG_ENTRY,
                             .type = entries[i]->type,
                             .data = entries[i]->data,
                             .len = entries[i]->len,
                         });
        to += hts_log_record_size(entries[i]->len);
    }
    err = flush(log, buf, len);
    free(buf);
    if (err == HT_OK) {
        log->seq += n;
        hts_log_note_index(log, index + n - 1);
        *ret_written = n;
    }
    return err;
}

ht_err hts_log_append(struct hts_log *log,
                      uint64_t index,
                      struct hts_entry *const *entries,
                      size_t count,
                      size_t *done)
{
    while (*done < count) {
        size_t written = 0;
        ht_err err = make_room(log, hts_log_record_size(entries[*done]->len));

        if (err == HT_OK) {
            err = append_some(log, index + *done, entries + *done,
                              count - *done, &written);
        }
        if (err != HT_OK) {
            return err;
        }
        *done += written;
    }
    return HT_OK;
}

ht_err hts_log_reset(struct hts_log *log, uint64_t index)
{
    uint8_t buf[HTI_LOG_HEAD];
    ht_err err = make_room(log, sizeof(buf));

    if (err != HT_OK) {
        return err;
    }
    write_record(buf, &(struct hts_log_record){.seq = log->seq + 1,
                                               .durable = log->durable,
                                               .index = index,
                                               .kind = HTI_LOG_RESET});
    err = flush(log, buf, sizeof(buf));
    if (err == HT_OK) {
        log->seq++;
        hts_log_note_index(log, index);
    }
    return err;
}

ht_err hts_log_sync(struct hts_log *log)
{
    int err;

    if (log->fd < 0) {
        return HT_OK;
    }
    err = log->disk.ops->sync(log->disk.arg, log->fd);
    log->fsyncs++;
    if (hts_disk_err(err) != HT_OK) {
        return HT_EIO;
    }
    log->durable = log->seq;
    return HT_OK;
}

void hts_log_trim(struct hts_log *log, uint64_t index)
{
    size_t gone = 0;

    while (gone + 1 < log->files_count &&
           (!log->files[gone].holds || log->files[gone].max_index < index)) {
        gone++;
    }
    if (gone == 0) {
        return;
    }
    /* Initialize trimmed_from on the first trim.  After that, only
     * hts_log_sweep() may change it. */
    if (atomic_load(&log->trimmed_to) == 0) {
        log->trimmed_from = log->files[0].number;
    }
    atomic_store(&log->trimmed_to, log->files[gone].number);
    log->files_count -= gone;
    memmove(log->files, log->files + gone,
            log->files_count * sizeof(log->files[0]));
}

/* Deletes the next trimmed log file.  Files are deleted oldest first, so that a
 * crash cannot leave a gap in the numbering. */
ht_err hts_log_sweep(struct hts_log *log, struct hts_trash *trash)
{
    const struct hts_disk *disk = &log->disk;
    uint64_t to = atomic_load(&log->trimmed_to);
    char name[32];
    int err;

    if (to == 0 || log->trimmed_from == to) {
        return HT_ENOENT;
    }
    hts_log_name(name, log->trimmed_from);
    if (trash != NULL) {
        hts_trash_hold(disk, trash, name);
    }
    err = disk->ops->unlink(disk->arg, name);
    if (err == 0 || err == -ENOENT) {
        err = disk->ops->sync_dir(disk->arg);
    }
    if (err == 0) {
        log->trimmed_from++;
    } else if (trash != NULL) {
        /* The deletion may not be durable, and the file could reappear after a
         * crash, so it must stay intact.  Close the files in `trash`, which
         * would otherwise be truncated step by step. */
        hts_trash_fini(disk, trash);
    }
    return hts_disk_err(err);
}

uint64_t hts_log_fsyncs(const struct hts_log *log)
{
    return log->fsyncs;
}

void hts_log_free(struct hts_log *log)
{
    if (log == NULL) {
        return;
    }
    while (hts_log_sweep(log, NULL) == HT_OK) {
    }
    if (log->fd >= 0) {
        log->disk.ops->close(log->disk.arg, log->fd);
    }
    free(log->files);
    free(log);
}

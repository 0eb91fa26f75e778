/* SPDX-License-Identifier: Apache-2.0 */
/* log_format.h - the format of the files of the Raft log, which log.c writes
 * and log_open.c reads.
 *
 * A file has a header, followed by records.  Below, each field is given with
 * its integer type, or with its length in bytes in brackets.
 *
 * header: magic[8] version u32 crc u32 number u64 previous u64 zeros[32]
 * record: crc u32 len u32 seq u64 durable u64 index u64 term u64
 *         kind u8 type u8 zeros[6] data[len] zeros to a multiple of 8
 *
 *   crc          the checksum of the rest of the header, or of the rest of
 *                the record with its data
 *   number       the number of the file, which is also in its name
 *   previous     the seq of the last record in the earlier files
 *   seq          the sequence number of the record
 *   durable      the seq up to which the log was synced when this record was
 *                written
 *   index, term  the position of the entry in the Raft log
 *   kind         HTI_LOG_ENTRY, or HTI_LOG_RESET to discard all entries
 *   type         the type of the Raft entry */
#ifndef HTI_RAFT_DISK_LOG_FORMAT_H
#define HTI_RAFT_DISK_LOG_FORMAT_H

#include <stdatomic.h>

#include "addons/store/raft/disk/log.h"
#include "addons/store/raft/format/bytes.h"

#define HTI_LOG_MAGIC   0x474c746661725448u /* "HTraftLG" */
#define HTI_LOG_VERSION 1
#define HTI_LOG_HEAD    48
#define HTI_LOG_ENTRY   1
#define HTI_LOG_RESET   2
#define HTI_LOG_PREFIX  "log-"
#define HTI_LOG_SPARE   "log-spare"

enum { HTI_SPARE_NONE, HTI_SPARE_MADE, HTI_SPARE_READY };

struct hts_log_file {
    uint64_t number;
    uint64_t max_index; /* the highest index in it */
    bool holds;         /* whether it contains any entry */
};

struct hts_log {
    struct hts_disk disk;
    uint32_t file_bytes;
    struct hts_log_file *files; /* oldest first; the last one is written to */
    size_t files_count;
    size_t files_cap;
    int fd;        /* the last file's; -1: none yet */
    uint64_t size; /* the last file's */
    uint64_t at;   /* the offset of the next record */
    uint64_t seq;  /* the last record's */
    uint64_t durable;
    _Atomic int spare; /* the state of the next file: one of these */
    uint64_t fsyncs;
    /* The files with the numbers from trimmed_from to before trimmed_to have
     * left the list, and wait to be deleted.  0: none was trimmed yet. */
    uint64_t trimmed_from;
    _Atomic uint64_t trimmed_to;
};

struct hts_log_record {
    uint64_t seq;
    uint64_t durable;
    uint64_t index;
    uint64_t term;
    uint8_t kind;
    uint8_t type;
    const uint8_t *data;
    size_t len;
    size_t size; /* with head and padding */
};

static inline size_t hts_log_record_size(size_t len)
{
    return (HTI_LOG_HEAD + len + 7) & ~(size_t)7;
}

/* Whether a complete and undamaged record begins at buf. */
bool hts_log_record_read(const uint8_t *buf,
                         size_t len,
                         struct hts_log_record *ret_record);
void hts_log_name(char name[32], uint64_t number);
/* Adds a file to the list, as the latest. */
HT_MUSTUSE ht_err hts_log_add_file(struct hts_log *log, uint64_t number);
/* Records the latest file in the metadata file (meta.h). */
HT_MUSTUSE ht_err hts_log_record_newest(struct hts_log *log);
/* The latest file contains an entry with this index. */
void hts_log_holds(struct hts_log *log, uint64_t index);

#endif /* HTI_RAFT_DISK_LOG_FORMAT_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* log.h - a member's side of a log that lies in a table.  It decides which call
 * of calls.h comes next, and applies the replies to the member's state.  It
 * does no I/O and reads no clock.  README.md has the rules.
 *
 * Thread: the member's actor, unless a comment says otherwise. */
#ifndef HTI_KV_TABLE_LOG_H
#define HTI_KV_TABLE_LOG_H

#include <hardtack/args.h>

#include "addons/store/kv/member/member.h"

enum hts_table_phase {
    HTI_KV_TABLE_LOADING, /* it needs the snapshot */
    /* It appends an entry without commands, and follows the log up to that. */
    HTI_KV_TABLE_OPENING,
    HTI_KV_TABLE_SERVING,
};

#define HTI_KV_TABLE_IDS 8192u

STAILQ_HEAD(hts_table_waits, hts_table_wait);

/* Any thread may read these. */
struct hts_table_numbers {
    _Atomic uint64_t up; /* it serves, and no failed append is outstanding */
    _Atomic uint64_t applied, saved; /* numbers of entries */
    _Atomic uint64_t polls, appends, failures, losses;
};

struct hts_table_log {
    struct hts_kv_member *member;
    uint64_t now_ms; /* the owner sets it before each call into the member */
    uint64_t save_entries, save_bytes; /* when a snapshot is due */

    enum hts_table_phase phase;
    bool serves; /* it is in the last phase, and the last call has succeeded */
    uint64_t applied_id; /* with numbers.applied, this is the anchor */
    uint64_t head;       /* the last entry, as far as it is known */
    uint64_t unsaved_bytes;
    uint64_t created_ms; /* the wall time at which the log was created */
    uint64_t heard_ms;   /* when the last reply arrived */
    uint64_t seen;       /* above all revisions that this member has served */
    uint64_t seen_since; /* of the state that it has served last */
    uint64_t lost;       /* for the opening entry; see command.proto */

    const char *call; /* the one that is under way, or NULL */
    uint64_t due_ms;  /* of the next call, unless there is a reason before */
    bool pausing;     /* no reason counts */
    bool must_tick, must_save;
    /* After a failed append, an empty entry is due at this time.  It is 0 again
     * when an entry has been committed.  Reads may go on meanwhile. */
    uint64_t retry_ms;
    uint64_t own_id;      /* of our entry that is not applied yet; 0: none */
    struct hti_bytes own; /* its bytes, while the append is under way */

    struct hts_table_waits queued, sent; /* writes; `sent` are in that entry */
    /* Reads: those that wait for a call, for its reply, and for the entries up
     * to the head that the reply has named. */
    struct hts_table_waits reads, reads_asked, reads_behind;
    size_t waits_count, waits_bytes;

    /* The ids of the latest entries, from the one that was loaded on. */
    uint64_t loaded, ids[HTI_KV_TABLE_IDS];

    struct hts_table_numbers numbers;
    char why[256]; /* the last failure; "" while it is up */
};

/* The argument of these functions is a struct hts_table_log. */
extern const struct hts_kv_log_ops hts_table_log_ops;

/* Writes the name of the member's actor, which a Raft member has too. */
void hts_table_member_name(const char *store, char ret[80]);

/* Adds a snapshot of the state to out, or sets out->failed. */
void hts_table_pack_state(struct hts_kv *kv, struct hti_bytes *out);

/* config has all defaults. */
void hts_table_log_init(struct hts_table_log *log,
                        struct hts_kv_member *member,
                        const ht_kv_config *config);

/* Returns the id of the entry n, or 0 if it is too old or not applied yet. */
uint64_t hts_table_log_id(const struct hts_table_log *log, uint64_t n);

/* Returns when hts_table_log_next() must be called, or UINT64_MAX while a call
 * is under way.  Any call into the member or the log may change it. */
uint64_t hts_table_log_due_ms(const struct hts_table_log *log);
/* Returns the method of the next call, and adds its arguments.  End that call
 * with one of the two functions below, also if args->err is set. */
const char *
hts_table_log_next(struct hts_table_log *log, uint64_t random, ht_args *args);
void hts_table_log_take(struct hts_table_log *log, ht_bytes rows);
/* Answers all that waits.  It may also be called without a call under way. */
void hts_table_log_fail(struct hts_table_log *log, const char *why);

#endif /* HTI_KV_TABLE_LOG_H */

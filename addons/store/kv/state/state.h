/* SPDX-License-Identifier: Apache-2.0 */
/* state.h - the key-value store as a deterministic state machine, which takes
 * commands and returns answers.  Raft replicates it.
 *
 * The state machine itself uses no log, network or clock.  A given sequence of
 * commands produces identical states and answers on every replica, whatever the
 * computer.  Restoring a snapshot has the same effect as applying all commands
 * before it.
 *
 * hts_kv_apply() carries out a write command (command.proto), and hts_kv_read()
 * carries out a read request (ask.proto).  Both produce an answer in the
 * encoding of request/error.h.
 *
 * Thread: one at a time.  An answer is valid until the next call. */
#ifndef HTI_KV_STATE_STATE_H
#define HTI_KV_STATE_STATE_H

#include "addons/store/kv/request/error.h"
#include "addons/store/kv/request/messages.h"
#include "addons/store/kv/state/dedupe.h"
#include "addons/store/kv/state/history.h"
#include "addons/store/kv/state/lease.h"
#include "addons/store/kv/state/map.h"

struct hts_kv {
    struct hts_kv_map map;
    struct hts_kv_leases leases;
    /* Request ids that callers gave, and those that fronts made.  They are kept
     * apart, so that a caller with many names does not make the store forget
     * what a front may have to repeat. */
    struct hts_kv_dedupe callers, fronts;
    struct hts_kv_history history;
    uint64_t revision;
    /* The store's identity: the id of the Raft group that created it. */
    uint64_t store;
    uint64_t group;   /* the group that has it now; 0: none yet */
    uint64_t since;   /* the first revision under the present group */
    uint64_t time_ms; /* the greatest time of all commands */
    uint64_t expired; /* number of keys that have expired */
    /* Number of repeated requests that got their stored answer. */
    uint64_t repeated;
    struct hti_bytes answer;
    struct hts_kv_restore *restore; /* a restore in progress, or NULL */
};

/* The history has its default limits.  NULL without memory. */
struct hts_kv *hts_kv_new(void);
/* Does nothing for NULL. */
void hts_kv_free(struct hts_kv *kv);

/* Applies a command.  It also returns HT_OK if the command was refused, and the
 * answer then says so.  HT_EPROTO means that the command cannot be decoded and
 * nothing was done.  HT_ENOMEM means that the state is incomplete and the
 * member must end. */
HT_MUSTUSE ht_err hts_kv_apply(struct hts_kv *kv,
                               ht_bytes command,
                               ht_bytes *ret_answer);
/* Works like hts_kv_apply(), for a command that was decoded from at most
 * HTI_KV_COMMAND_MAX bytes. */
HT_MUSTUSE ht_err hts_kv_apply_decoded(struct hts_kv *kv,
                                       const Command *command,
                                       ht_bytes *ret_answer);

/* Whether the store knows the command's request id, so that applying it would
 * only answer. */
bool hts_kv_is_repeated(const struct hts_kv *kv, const Command *command);

/* Does a Get, Range or LeaseInfo that was checked; the answer is kv->answer.
 * now_ms is the store's time, which may be later than the last command's. */
void hts_kv_read(struct hts_kv *kv, uint64_t now_ms, const Ask *ask);
/* Works like hts_kv_read(), but a Range leaves out the records of entities. */
void hts_kv_read_guarded(struct hts_kv *kv, uint64_t now_ms, const Ask *ask);

/* The memory for keys, values and leases, which the setting `bytes` limits.
 * History and stored answers have limits of their own. */
static inline uint64_t hts_kv_bytes(const struct hts_kv *kv)
{
    return kv->map.bytes + kv->leases.bytes;
}

/* The store's time at which something ends next; UINT64_MAX: never. */
uint64_t hts_kv_due_ms(struct hts_kv *kv);
/* A new leader's time is at most this far behind that of the old leader. */
#define HTI_KV_TIME_LOST_MS 1000u
/* When the next tick is due: when something ends, or earlier, if the time in
 * the log is old. */
uint64_t hts_kv_tick_ms(struct hts_kv *kv);

/* ---- snapshots ----------------------------------------------------------- */

#define HTI_KV_SNAPSHOT_FORMAT 1u
/* Returns the version of the snapshot that begins with these bytes, or 0 if
 * they do not tell.  Any thread. */
uint32_t hts_kv_snapshot_format(ht_bytes beginning);

struct hts_kv_cursor;

/* Opens a cursor that reads the present state while commands continue.  Fails
 * with HT_ENOMEM. */
HT_MUSTUSE ht_err hts_kv_snapshot_open(struct hts_kv *kv,
                                       struct hts_kv_cursor **ret_cursor);
/* Writes up to cap bytes to buf; *ret_len is 0 at the end.  Fails with
 * HT_ENOMEM, or with HT_ECANCELLED if the state was replaced meanwhile. */
HT_MUSTUSE ht_err hts_kv_snapshot_read(struct hts_kv *kv,
                                       struct hts_kv_cursor *cursor,
                                       void *buf,
                                       size_t cap,
                                       size_t *ret_len);
void hts_kv_snapshot_close(struct hts_kv *kv, struct hts_kv_cursor *cursor);

/* These three functions replace the state with a snapshot.  The first clears
 * the state, the second takes the snapshot in chunks of any size, and the third
 * checks that it was complete.  They fail with HT_EPROTO if the bytes are not a
 * snapshot of this format, or with HT_ENOMEM. */
HT_MUSTUSE ht_err hts_kv_restore_begin(struct hts_kv *kv);
HT_MUSTUSE ht_err hts_kv_restore_data(struct hts_kv *kv, ht_bytes piece);
HT_MUSTUSE ht_err hts_kv_restore_end(struct hts_kv *kv);

/* ---- for the parts of the store ------------------------------------------ */

/* Clears the state. */
void hts_kv_clear(struct hts_kv *kv);
/* Stores kv->answer for this request id.  If the answer is too large, an error
 * that says so is stored instead, which still keeps the request from being
 * carried out twice.  Fails with HT_ENOMEM. */
HT_MUSTUSE ht_err hts_kv_remember(struct hts_kv *kv,
                                  struct hts_kv_dedupe *dedupe,
                                  const RequestId *request);
/* Frees an unfinished restore. */
void hts_kv_restore_drop(struct hts_kv *kv);

#endif /* HTI_KV_STATE_STATE_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* log.c - follows a log that is kept in a database table, and appends a
 * member's writes to it.  log.h describes how to drive this module. */
#include "addons/store/kv/table/log.h"

#include <hardtack/node.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "addons/store/kv/request/limits.h"
#include "addons/store/kv/table/calls.h"
#include "addons/store/kv/table/entry.h"
#include "base/text/utf8.h"
#include "proto/pb.h"

#define POLL_MS  100u
#define PAUSE_MS 200u  /* delay before the next call after a failure */
#define RETRY_MS 1000u /* delay between a failed append and an empty entry */
/* If a poll finds that the last entry is this old, and something in the store
 * can expire, we append an empty entry to advance the store's time.  One entry
 * can advance it by at most HTI_KV_TABLE_STEP_MS.  As long as the database
 * responds quickly, entries are then frequent enough not to hit that limit. */
#define TICK_MS (HTI_KV_TABLE_STEP_MS - POLL_MS)
/* A write that has been queued for longer than this is cancelled.  By then,
 * either the front (the store's client side) is retrying it, or its caller has
 * gone away. */
#define QUEUED_MS       1500u
#define WAITS_MAX       16384u
#define WAITS_BYTES_MAX ((size_t)64 << 20)
#define BATCH_BYTES     ((size_t)1 << 20)
/* When a snapshot is due, each of a member's appends has a 1 in SAVE_ODDS
 * chance of being followed by a save.  This makes it unlikely that several
 * members save at the same time. */
#define SAVE_ODDS  16u
#define SAVE_PIECE ((size_t)1 << 20)

typedef Hardtack__Kvlog__Entry Entry;

/* A pending write or read.  A write has `done` and `command`, and a read has
 * `ready`. */
struct hts_table_wait {
    STAILQ_ENTRY(hts_table_wait) link;
    ht_raft_done_fn done;
    ht_raft_ready_fn ready;
    void *arg;
    uint64_t began_ms;
    /* kv->since when a write was checked; a restore changes it. */
    uint64_t since;
    uint64_t head; /* the entry that must be applied before a read is ready */
    size_t len;
    uint8_t command[];
};

/* ---- pending writes and reads -------------------------------------------- */

static ht_err add_wait(struct hts_table_log *log,
                       struct hts_table_waits *list,
                       const struct hts_table_wait *what,
                       ht_bytes command)
{
    struct hts_table_wait *wait;

    if (!log->serves) {
        return HT_ENOTLEADER;
    }
    if (log->waits_count >= WAITS_MAX || log->waits_bytes >= WAITS_BYTES_MAX) {
        return HT_EBUSY;
    }
    wait = malloc(sizeof(*wait) + command.len);
    if (wait == NULL) {
        return HT_ENOMEM;
    }
    *wait = *what;
    wait->began_ms = log->now_ms;
    wait->since = log->member->kv->since;
    wait->len = command.len;
    memcpy(wait->command, command.data, command.len);
    STAILQ_INSERT_TAIL(list, wait, link);
    log->waits_count++;
    log->waits_bytes += command.len;
    return HT_OK;
}

static void complete_first(struct hts_table_log *log,
                           struct hts_table_waits *list,
                           ht_err err,
                           ht_bytes result)
{
    struct hts_table_wait *wait = STAILQ_FIRST(list);

    STAILQ_REMOVE_HEAD(list, link);
    log->waits_count--;
    log->waits_bytes -= wait->len;
    if (wait->ready != NULL) {
        wait->ready(wait->arg, err);
    } else if (wait->done != NULL) {
        wait->done(wait->arg, err, result, log->numbers.applied);
    }
    free(wait);
}

static void complete_all(struct hts_table_log *log,
                         struct hts_table_waits *list,
                         ht_err err)
{
    while (!STAILQ_EMPTY(list)) {
        complete_first(log, list, err, (ht_bytes){});
    }
}

static void end_call(struct hts_table_log *log)
{
    log->call = NULL;
    hti_bytes_fini(&log->own);
    log->own = (struct hti_bytes){};
}

static bool is_in_flight(const struct hts_table_log *log, const char *method)
{
    return log->call != NULL && strcmp(log->call, method) == 0;
}

/* Records a failure, and fails all pending reads and writes.  Writes that were
 * already sent fail with HT_EUNKNOWN, since they may have been committed.  The
 * front (the store's client side) resends such a write, and then gets the
 * stored reply from an entry whose commit has been confirmed. */
void hts_table_log_fail(struct hts_table_log *log, const char *why)
{
    (void)hti_utf8_copy(log->why, sizeof(log->why), why, strlen(why));
    log->numbers.up = log->serves = false;
    log->numbers.failures++;
    if (log->own_id != 0) {
        log->retry_ms = log->now_ms + RETRY_MS;
    }
    end_call(log);
    log->own_id = 0;
    log->must_tick = log->must_save = false;
    log->pausing = true;
    log->due_ms = log->now_ms + PAUSE_MS;
    complete_all(log, &log->sent, HT_EUNKNOWN);
    complete_all(log, &log->queued, HT_ECANCELLED);
    complete_all(log, &log->reads_behind, HT_ENOTLEADER);
    complete_all(log, &log->reads_asked, HT_ENOTLEADER);
    complete_all(log, &log->reads, HT_ENOTLEADER);
}

/* Fails all pending requests and watches, and starts over from the snapshot.
 * Used when the current state can no longer be brought up to date from the
 * log. */
static void load_again(struct hts_table_log *log, const char *why)
{
    log->phase = HTI_KV_TABLE_LOADING;
    log->member->of_group = false;
    hts_table_log_fail(log, why);
    hts_kv_end_watches(log->member, "the member loads the store again");
}

/* ---- the next call ------------------------------------------------------- */

static bool may_append(const struct hts_table_log *log)
{
    return log->own_id == 0 && (log->phase == HTI_KV_TABLE_OPENING ||
                                log->must_tick || !STAILQ_EMPTY(&log->queued));
}

uint64_t hts_table_log_due_ms(const struct hts_table_log *log)
{
    bool urgent = may_append(log) || log->must_save ||
                  log->numbers.applied < log->head ||
                  !STAILQ_EMPTY(&log->reads);

    if (log->call != NULL) {
        return UINT64_MAX;
    }
    return urgent && !log->pausing ? 0 : log->due_ms;
}

static void put_number(struct hti_bytes *out, uint32_t key, uint64_t value)
{
    uint8_t field[16];

    hti_bytes_put(out, field,
                  (size_t)(hti_pb_put_uint(field, key, value) - field));
}

/* Packs queued writes into an Entry message, and moves them to log->sent.
 * Writes that have waited too long, or that were checked against an outdated
 * state, are cancelled instead. */
static void pack_entry(struct hts_table_log *log, struct hti_bytes *out)
{
    uint64_t since = log->member->kv->since;
    struct hts_table_wait *wait;

    put_number(out, HTI_PB_KEY(2, HTI_PB_VARINT), since);
    if (log->lost != 0) {
        put_number(out, HTI_PB_KEY(3, HTI_PB_VARINT), log->lost);
    }
    while ((wait = STAILQ_FIRST(&log->queued)) != NULL &&
           out->len < BATCH_BYTES) {
        if (wait->since != since || log->now_ms - wait->began_ms > QUEUED_MS) {
            complete_first(log, &log->queued, HT_ECANCELLED, (ht_bytes){});
            continue;
        }
        STAILQ_REMOVE_HEAD(&log->queued, link);
        STAILQ_INSERT_TAIL(&log->sent, wait, link);
        put_number(out, HTI_PB_KEY(1, HTI_PB_LEN), wait->len);
        hti_bytes_put(out, wait->command, wait->len);
    }
}

void hts_table_pack_state(struct hts_kv *kv, struct hti_bytes *out)
{
    struct hts_kv_cursor *cursor;
    size_t len = 1;

    out->failed = hts_kv_snapshot_open(kv, &cursor) != HT_OK;
    if (out->failed) {
        return;
    }
    while (len > 0 && !out->failed) {
        uint8_t *at = hti_bytes_add(out, SAVE_PIECE);

        out->failed =
            at == NULL ||
            hts_kv_snapshot_read(kv, cursor, at, SAVE_PIECE, &len) != HT_OK;
        out->len -= out->failed ? 0 : SAVE_PIECE - len;
    }
    hts_kv_snapshot_close(kv, cursor);
}

static enum hts_table_jump jump_of(const struct hts_table_log *log)
{
    if (log->phase == HTI_KV_TABLE_SERVING) {
        return HTI_KV_JUMP_IF_REPLACED;
    }
    return log->lost != 0 ? HTI_KV_JUMP_NOW : HTI_KV_JUMP_IF_OLD;
}

const char *
hts_table_log_next(struct hts_table_log *log, uint64_t random, ht_args *args)
{
    struct hti_bytes bytes = {};

    log->pausing = false;
    if (log->phase == HTI_KV_TABLE_LOADING) {
        return log->call = HTI_KV_TABLE_LOAD;
    }
    STAILQ_CONCAT(&log->reads_asked, &log->reads);
    ht_args_u64(args, log->numbers.applied);
    ht_args_u64(args, log->applied_id);
    if (log->must_save) {
        log->must_save = false;
        hts_table_pack_state(log->member->kv, &bytes);
        log->call = HTI_KV_TABLE_SAVE;
    } else if (may_append(log)) {
        log->must_tick = false;
        log->own_id = MAX(random, 1);
        log->numbers.appends++;
        ht_args_u64(args, log->own_id);
        ht_args_u64(args, jump_of(log));
        pack_entry(log, &bytes);
        log->call = HTI_KV_TABLE_APPEND;
    } else {
        log->numbers.polls++;
        return log->call = HTI_KV_TABLE_POLL;
    }
    ht_args_bytes(args, bytes.data, bytes.len);
    args->err = bytes.failed ? HT_ENOMEM : args->err;
    if (is_in_flight(log, HTI_KV_TABLE_APPEND)) {
        log->own = bytes;
    } else {
        hti_bytes_fini(&bytes);
    }
    return log->call;
}

/* ---- replies ------------------------------------------------------------- */

struct row {
    uint64_t numbers[4];
    ht_bytes bytes;
};

static bool read_row(ht_reader *rows, struct row *ret_row)
{
    for (size_t i = 0; i < 4; i++) {
        ret_row->numbers[i] = ht_read_u64(rows);
    }
    ret_row->bytes = ht_read_bytes(rows);
    return rows->err == HT_OK;
}

static void set_anchor(struct hts_table_log *log, uint64_t n, uint64_t id)
{
    log->numbers.applied = n;
    log->applied_id = log->ids[n % HTI_KV_TABLE_IDS] = id;
}

uint64_t hts_table_log_id(const struct hts_table_log *log, uint64_t n)
{
    uint64_t last = log->numbers.applied;

    return n >= log->loaded && n <= last && last - n < HTI_KV_TABLE_IDS
               ? log->ids[n % HTI_KV_TABLE_IDS]
               : 0;
}

/* Replaces the member's state with the snapshot in the reply to a Load call. */
static ht_err load(struct hts_table_log *log, const struct row *row)
{
    struct hts_kv_member *member = log->member;
    ht_err err =
        hts_kv_machine.restore(member, HT_RAFT_RESTORE_BEGIN, (ht_bytes){});

    if (err == HT_OK && row->bytes.len > 0) {
        err = hts_kv_machine.restore(member, HT_RAFT_RESTORE_DATA, row->bytes);
    }
    if (err == HT_OK) {
        err = hts_kv_machine.restore(member, HT_RAFT_RESTORE_END, (ht_bytes){});
    }
    if (err == HT_OK && row->bytes.len == 0) {
        err = hts_table_found(member->kv, row->numbers[1], 0);
    }
    if (err == HT_OK) {
        log->numbers.saved = log->head = log->loaded = row->numbers[0];
        set_anchor(log, row->numbers[0], row->numbers[1]);
        log->created_ms = row->numbers[2];
        log->unsaved_bytes = 0;
        log->phase = HTI_KV_TABLE_OPENING;
    }
    return err;
}

/* Called once the entry that we appended has been applied.  Decides whether to
 * save a snapshot, and whether the member can serve. */
static void on_own_entry(struct hts_table_log *log)
{
    /* Any writes still in `sent` were skipped, because their entry had been
     * checked against an outdated state. */
    complete_all(log, &log->sent, HT_ECANCELLED);
    log->must_save =
        log->own_id % SAVE_ODDS == 0 &&
        (log->numbers.applied >= log->numbers.saved + log->save_entries ||
         log->unsaved_bytes >= log->save_bytes);
    log->own_id = log->retry_ms = 0;
    /* If this state is older than one that we have already served, the database
     * has been rolled back.  We normally notice a rollback because our last
     * applied entry has vanished, but that check does not work once we have
     * fallen behind the start of the log.  Our front (the store's client side)
     * would reject the older state forever, so we report the loss in our next
     * entry. */
    if (log->member->kv->since < log->seen_since ||
        log->member->kv->revision + 1 < log->seen) {
        log->lost = log->seen;
        return;
    }
    log->lost = 0;
    log->phase = HTI_KV_TABLE_SERVING;
    log->member->of_group = true;
}

static ht_err
apply_commands(struct hts_table_log *log, const Entry *entry, bool own)
{
    ht_err err = HT_OK;

    for (size_t i = 0; err == HT_OK && i < entry->n_commands; i++) {
        const ht_bytes command = {entry->commands[i].data,
                                  entry->commands[i].len};
        ht_bytes result = {};

        err = hts_kv_machine.apply(log->member, log->numbers.applied, 0,
                                   command, &result);
        if (err == HT_OK && own && !STAILQ_EMPTY(&log->sent)) {
            complete_first(log, &log->sent, HT_OK, result);
        }
    }
    return err;
}

/* Applies one log entry.  Its commands are skipped if the store has been
 * restored since the writer checked them. */
static ht_err apply(struct hts_table_log *log, const struct row *row)
{
    const struct hts_table_entry at = {row->numbers[0], row->numbers[1],
                                       row->numbers[2], row->numbers[3],
                                       row->bytes};
    Entry *entry =
        hardtack__kvlog__entry__unpack(NULL, at.packed.len, at.packed.data);
    struct hts_kv *kv = log->member->kv;
    bool own = log->own_id != 0 && at.id == log->own_id;
    uint64_t before = kv->revision;
    ht_err err;

    if (entry == NULL) {
        return HT_EPROTO;
    }
    set_anchor(log, at.n, at.id);
    log->unsaved_bytes += at.packed.len;
    err = hts_table_entry_begin(kv, &at, entry->lost);
    if (kv->revision != before) {
        hts_kv_member_wake(log->member);
    }
    if (err == HT_OK && entry->since == kv->since) {
        err = apply_commands(log, entry, own);
    }
    if (err == HT_OK && own) {
        on_own_entry(log);
    }
    hardtack__kvlog__entry__free_unpacked(entry, NULL);
    return err;
}

/* Applies the entries in a reply, up to the first gap in their numbers.  A gap
 * can occur in the reply to an append, which ends with our own entry but may
 * omit some of the entries before it. */
static ht_err apply_rows(struct hts_table_log *log, ht_reader *rows)
{
    uint64_t before = log->numbers.applied;
    bool expects_entries =
        before < log->head && is_in_flight(log, HTI_KV_TABLE_POLL);
    ht_err err = HT_OK;
    struct row row;

    while (err == HT_OK && read_row(rows, &row)) {
        log->head = MAX(log->head, row.numbers[0]);
        if (log->own.len > 0 && row.numbers[1] == log->own_id) {
            row.bytes = (ht_bytes){log->own.data, log->own.len};
        }
        if (row.numbers[0] == log->numbers.applied + 1) {
            err = apply(log, &row);
        }
    }
    /* If a poll returned none of the entries that we know exist, someone has
     * deleted them.  Report corruption, since we would otherwise poll in a
     * tight loop forever. */
    return err == HT_OK && expects_entries && log->numbers.applied == before
               ? HT_ECORRUPT
               : err;
}

static void answer_reads(struct hts_table_log *log, uint64_t head)
{
    struct hts_table_wait *wait;

    STAILQ_FOREACH (wait, &log->reads_asked, link) {
        wait->head = head;
    }
    STAILQ_CONCAT(&log->reads_behind, &log->reads_asked);
    while ((wait = STAILQ_FIRST(&log->reads_behind)) != NULL &&
           wait->head <= log->numbers.applied) {
        complete_first(log, &log->reads_behind, HT_OK, (ht_bytes){});
    }
}

/* Returns whether the database has been rolled back.  Either it has lost the
 * last entry that we applied (our anchor), or it still has that entry but has
 * lost later ones that we know of. */
static bool is_rolled_back(const struct hts_table_log *log,
                           const struct row *head)
{
    return head->numbers[2] == HTI_KV_ANCHOR_LOST ||
           head->numbers[0] < log->head;
}

static bool needs_empty_entry(const struct hts_table_log *log, uint64_t age_ms)
{
    return (log->retry_ms != 0 && log->now_ms >= log->retry_ms) ||
           (!log->member->withdrawn && age_ms >= TICK_MS &&
            hts_kv_due_ms(log->member->kv) != UINT64_MAX);
}

static void serve(struct hts_table_log *log)
{
    log->seen = log->member->kv->revision + 1;
    log->seen_since = log->member->kv->since;
    log->serves = true;
    if (log->retry_ms == 0) {
        log->numbers.up = true;
        log->why[0] = '\0';
    }
}

static ht_err process_head_and_rows(struct hts_table_log *log,
                                    const struct row *head,
                                    ht_reader *rows)
{
    uint64_t own_before = log->own_id;
    ht_err err;

    if (is_rolled_back(log, head)) {
        log->lost = log->seen;
        log->numbers.losses += log->phase == HTI_KV_TABLE_SERVING;
        load_again(log, "the database has gone back to an earlier state");
        return HT_OK;
    }
    if (head->numbers[2] != HTI_KV_ANCHOR_FOUND) {
        load_again(log, "this node has fallen behind the log's beginning");
        return HT_OK;
    }
    if (head->numbers[1] != log->numbers.saved) {
        log->numbers.saved = head->numbers[1];
        log->unsaved_bytes = 0;
    }
    log->head = head->numbers[0];
    err = apply_rows(log, rows);
    if (err != HT_OK) {
        return err;
    }
    if (log->own_id != 0 && log->numbers.applied >= log->head) {
        hts_table_log_fail(log, "an entry that was appended is not in the log");
        return HT_OK;
    }
    log->must_tick =
        own_before == 0 && needs_empty_entry(log, head->numbers[3]);
    if (log->phase == HTI_KV_TABLE_SERVING) {
        serve(log);
    }
    answer_reads(log, head->numbers[0]);
    return HT_OK;
}

void hts_table_log_take(struct hts_table_log *log, ht_bytes rows)
{
    ht_reader reader = ht_reader_block(rows.data, rows.len);
    ht_err err = HT_EPROTO;
    struct row first;

    log->heard_ms = log->now_ms;
    log->due_ms = log->now_ms + POLL_MS;
    if (read_row(&reader, &first)) {
        err = log->phase == HTI_KV_TABLE_LOADING
                  ? load(log, &first)
                  : process_head_and_rows(log, &first, &reader);
    }
    if (err != HT_OK) {
        load_again(log, err == HT_ENOMEM
                            ? ht_strerror(err)
                            : "the log or its snapshot is damaged, or a newer "
                              "release has written it");
    }
    end_call(log);
}

/* ---- functions called by the member -------------------------------------- */

static ht_err
propose(void *arg, ht_bytes command, ht_raft_done_fn done, void *done_arg)
{
    struct hts_table_log *log = arg;
    const struct hts_table_wait wait = {.done = done, .arg = done_arg};

    return command.len > HTI_KV_COMMAND_MAX
               ? HT_ETOOBIG
               : add_wait(log, &log->queued, &wait, command);
}

static ht_err read_log(void *arg, ht_raft_ready_fn ready, void *ready_arg)
{
    struct hts_table_log *log = arg;
    const struct hts_table_wait wait = {.ready = ready, .arg = ready_arg};

    return add_wait(log, &log->reads, &wait, hti_bytes_of(""));
}

static bool leads(void *arg)
{
    const struct hts_table_log *log = arg;

    return log->serves;
}

static uint64_t group_id(void *arg)
{
    const struct hts_table_log *log = arg;

    return log->member->kv->group;
}

static const char *leader(void *arg)
{
    const struct hts_table_log *log = arg;

    return log->serves ? ht_node_name(log->member->node) : "";
}

static void status_get(void *arg, ht_raft_status *ret_status)
{
    const struct hts_table_log *log = arg;

    *ret_status = (ht_raft_status){.role = HT_RAFT_FOLLOWER,
                                   .member = log->member->of_group,
                                   .last_index = log->head,
                                   .commit_index = log->head,
                                   .applied_index = log->numbers.applied,
                                   .snapshot_index = log->numbers.saved};
    memcpy(ret_status->group, log->member->store, sizeof(ret_status->group));
    memcpy(ret_status->failed, log->why, sizeof(ret_status->failed));
    (void)snprintf(ret_status->node, sizeof(ret_status->node), "%s",
                   ht_node_name(log->member->node));
}

const struct hts_kv_log_ops hts_table_log_ops = {
    .propose = propose,
    .read = read_log,
    .leads = leads,
    .group_id = group_id,
    .leader = leader,
    .status_get = status_get,
};

void hts_table_member_name(const char *store, char ret[80])
{
    (void)snprintf(ret, 80, "hardtack.raft.%s", store);
}

void hts_table_log_init(struct hts_table_log *log,
                        struct hts_kv_member *member,
                        const ht_kv_config *config)
{
    *log =
        (struct hts_table_log){.member = member,
                               .save_entries = config->snapshot_after_entries,
                               .save_bytes = config->snapshot_after_bytes};
    STAILQ_INIT(&log->queued);
    STAILQ_INIT(&log->sent);
    STAILQ_INIT(&log->reads);
    STAILQ_INIT(&log->reads_asked);
    STAILQ_INIT(&log->reads_behind);
}

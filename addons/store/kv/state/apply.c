/* SPDX-License-Identifier: Apache-2.0 */
/* apply.c - applies a command from the Raft log to the state of the key-value
 * store.  It decodes the command, deletes any leases and keys that have
 * expired, executes the command's request, and produces the reply. */
#include <stdlib.h>
#include <string.h>

#include "addons/store/kv/request/check.h"
#include "addons/store/kv/request/limits.h"
#include "addons/store/kv/state/turn.h"

/* The maximum total size of the values in a transaction's reply. */
#define SHOWN_BYTES_MAX ((size_t)4 * 1024 * 1024)

/* ---- the state ----------------------------------------------------------- */

struct hts_kv *hts_kv_new(void)
{
    struct hts_kv *kv = calloc(1, sizeof(*kv));

    /* Preallocate the reply buffer, so that writing an error reply cannot fail
     * later. */
    if (kv == NULL || hti_bytes_add(&kv->answer, HTI_KV_REFUSAL_MAX) == NULL) {
        free(kv);
        return NULL;
    }
    RB_INIT(&kv->map.items);
    RB_INIT(&kv->leases.leases);
    RB_INIT(&kv->leases.timers);
    hts_kv_dedupe_init(&kv->callers);
    hts_kv_dedupe_init(&kv->fronts);
    kv->history.count_max = HTS_KV_HISTORY_MAX;
    kv->history.bytes_max = HTS_KV_HISTORY_BYTES_MAX;
    return kv;
}

void hts_kv_clear(struct hts_kv *kv)
{
    hts_kv_leases_fini(&kv->leases);
    hts_kv_map_fini(&kv->map);
    hts_kv_dedupe_clear(&kv->callers);
    hts_kv_dedupe_clear(&kv->fronts);
    hts_kv_history_reset(&kv->history, 0);
    kv->revision = 0;
    kv->store = 0;
    kv->group = 0;
    kv->since = 0;
    kv->time_ms = 0;
    kv->expired = 0;
}

void hts_kv_free(struct hts_kv *kv)
{
    if (kv == NULL) {
        return;
    }
    hts_kv_clear(kv);
    hts_kv_history_fini(&kv->history);
    hti_bytes_fini(&kv->answer);
    hts_kv_restore_drop(kv);
    free(kv);
}

uint64_t hts_kv_due_ms(struct hts_kv *kv)
{
    const struct hts_kv_timer *timer = hts_kv_timers_first(&kv->leases);

    return timer == NULL ? UINT64_MAX : timer->due_ms;
}

uint64_t hts_kv_tick_ms(struct hts_kv *kv)
{
    uint64_t due_ms = hts_kv_due_ms(kv);
    uint64_t old_ms = kv->time_ms + HTI_KV_TIME_LOST_MS;

    return due_ms == UINT64_MAX || due_ms < old_ms ? due_ms : old_ms;
}

/* ---- expiry -------------------------------------------------------------- */

/* Ends a lease and deletes as many of its keys as *budget allows.  Frees the
 * lease once its last key is gone. */
static void expire_lease(struct hts_kv_turn *turn,
                         struct hts_kv_lease *lease,
                         unsigned *budget)
{
    struct hts_kv_tie *tie;

    hts_kv_lease_end(&turn->kv->leases, lease);
    while (*budget > 0 && (tie = hts_kv_lease_first(lease)) != NULL) {
        hts_kv_delete(turn, tie->item, HTI_KV_EXPIRED);
        turn->kv->expired++;
        (*budget)--;
    }
    if (hts_kv_lease_first(lease) == NULL) {
        hts_kv_lease_free(&turn->kv->leases, lease);
    }
}

/* Deletes the leases and keys that have expired, up to the limit of
 * HTI_KV_EXPIRE_MAX per command. */
static void expire(struct hts_kv_turn *turn)
{
    struct hts_kv *kv = turn->kv;
    unsigned budget = HTI_KV_EXPIRE_MAX;
    struct hts_kv_timer *timer;

    while (budget > 0 && (timer = hts_kv_timers_first(&kv->leases)) != NULL &&
           timer->due_ms <= kv->time_ms) {
        budget--;
        if (timer->lease != NULL) {
            expire_lease(turn, timer->lease, &budget);
        } else {
            kv->expired++;
            hts_kv_delete(turn, hts_kv_timer_tie(timer)->item, HTI_KV_EXPIRED);
        }
    }
    hts_kv_turn_commit(turn);
}

/* ---- leases -------------------------------------------------------------- */

static void do_grant(struct hts_kv_turn *turn, const void *arg, void *ret_reply)
{
    const LeaseGrantRequest *request = arg;
    LeaseReply *ret = ret_reply;
    struct hts_kv *kv = turn->kv;

    if (hts_kv_lease_add(&kv->leases, turn->revision, request->ttl_ms,
                         kv->time_ms + request->ttl_ms, false) == NULL) {
        turn->starved = true;
    }
    turn->changed = true;
    ret->lease = turn->revision;
    ret->ttl_ms = request->ttl_ms;
    ret->remaining_ms = request->ttl_ms;
    ret->revision = turn->revision;
}

static void
do_keep_alive(struct hts_kv_turn *turn, const void *arg, void *ret_reply)
{
    const LeaseRequest *request = arg;
    LeaseReply *ret = ret_reply;
    struct hts_kv *kv = turn->kv;
    struct hts_kv_lease *lease = hts_kv_lease_find(&kv->leases, request->lease);

    hts_kv_lease_renew(&kv->leases, lease, kv->time_ms + lease->ttl_ms);
    ret->lease = lease->id;
    ret->ttl_ms = lease->ttl_ms;
    ret->remaining_ms = lease->ttl_ms;
    ret->revision = kv->revision;
}

static void
do_revoke(struct hts_kv_turn *turn, const void *arg, void *ret_reply)
{
    const LeaseRequest *request = arg;
    LeaseReply *ret = ret_reply;
    struct hts_kv_lease *lease =
        hts_kv_lease_find(&turn->kv->leases, request->lease);
    unsigned budget = HTI_KV_EXPIRE_MAX;

    ret->lease = lease->id;
    ret->ttl_ms = lease->ttl_ms;
    expire_lease(turn, lease, &budget);
    ret->revision = hts_kv_turn_revision(turn);
}

/* ---- a new group --------------------------------------------------------- */

/* Applies Found, the first command of a Raft group.  A new store takes the
 * group's id as its own.
 *
 * If the state came from a backup of another group, any changes that the old
 * group made after the backup are lost.  We then make the revision jump ahead,
 * so that a client that saw those changes cannot mistake new changes for their
 * continuation. */
static void do_found(struct hts_kv_turn *turn, const void *arg, void *)
{
    struct hts_kv *kv = turn->kv;
    const Found *found = arg;

    if (kv->group == found->group) {
        return; /* an earlier leader's Found has already been applied */
    }
    if (kv->group == 0) {
        kv->store = found->group;
    } else if (found->revision > kv->revision) {
        kv->revision = found->revision;
        hts_kv_history_reset(&kv->history, kv->revision);
    }
    kv->group = found->group;
    kv->since = kv->revision;
}

/* Does nothing.  A tick exists only to advance the time, which apply() has
 * already done, as it does for every command. */
static void do_tick(struct hts_kv_turn *, const void *, void *)
{
}

/* ---- checks that depend on the state ------------------------------------- */

static bool check_lease_exists(struct hts_kv *kv, uint64_t lease)
{
    return lease == 0 || hts_kv_lease_find(&kv->leases, lease) != NULL ||
           hts_kv_refuse(&kv->answer, HTI_KV_NO_LEASE,
                         "lease %llu has ended or never was",
                         (unsigned long long)lease);
}

static size_t length_of(struct hts_kv *kv, const char *key)
{
    const struct hts_kv_item *item =
        hts_kv_map_find(&kv->map, key, strlen(key));

    return item == NULL ? 0 : item->now->value_len;
}

/* Returns the key whose value appears in the reply to a transaction step, or
 * NULL if there is none. */
static const char *key_returned_by(const Op *op)
{
    if (op->op_case == HARDTACK__KV__OP__OP_GET) {
        return op->get->key;
    }
    if (op->op_case == HARDTACK__KV__OP__OP_PUT && op->put->want_previous) {
        return op->put->key;
    }
    return op->op_case == HARDTACK__KV__OP__OP_DEL && op->del->want_previous
               ? op->del->key
               : NULL;
}

/* Returns an upper bound on the total size of the values that the steps return.
 * It allows for a step returning a value that an earlier step of the same
 * transaction has written. */
static size_t
max_bytes_returned(struct hts_kv *kv, Op *const *steps, size_t count)
{
    size_t largest = 0;
    size_t total = 0;

    for (size_t i = 0; i < count; i++) {
        if (steps[i]->op_case == HARDTACK__KV__OP__OP_PUT) {
            size_t len = hts_kv_put_value(steps[i]->put).len;

            largest = len > largest ? len : largest;
        }
    }
    for (size_t i = 0; i < count; i++) {
        const char *key = key_returned_by(steps[i]);

        if (key != NULL) {
            size_t len = length_of(kv, key);

            total += len > largest ? len : largest;
        }
    }
    return total;
}

/* Checks the branch that the transaction would take: its reply must not be too
 * large, and the leases that it names must exist. */
static bool txn_possible(struct hts_kv *kv, const TxnRequest *request)
{
    bool held = hts_kv_txn_holds(kv, request);
    Op *const *steps = held ? request->then : request->otherwise;
    size_t count = held ? request->n_then : request->n_otherwise;
    size_t shown = max_bytes_returned(kv, steps, count);

    if (shown > SHOWN_BYTES_MAX) {
        return hts_kv_refuse(
            &kv->answer, HTI_KV_TOO_BIG,
            "a transaction that shows up to %zu bytes, at most %zu", shown,
            SHOWN_BYTES_MAX);
    }
    for (size_t i = 0; i < count; i++) {
        if (steps[i]->op_case == HARDTACK__KV__OP__OP_PUT &&
            !check_lease_exists(kv, steps[i]->put->lease)) {
            return false;
        }
    }
    return true;
}

#define COMMAND(field) HARDTACK__KVLOG__COMMAND__OP_##field

static const struct {
    struct hts_kv_action action;
    /* Offsets of fields within the request message, or 0 if it has no such
     * field. */
    size_t id_at;    /* offset of the RequestId */
    size_t lease_at; /* offset of the lease id */
} commands[] = {
    [COMMAND(PUT)] = {.action = HTS_KV_ACTION(put),
                      .id_at = offsetof(PutRequest, request),
                      .lease_at = offsetof(PutRequest, lease)},
    [COMMAND(DEL)] = {.action = HTS_KV_ACTION(del),
                      .id_at = offsetof(DelRequest, request)},
    [COMMAND(SWAP)] = {.action = HTS_KV_ACTION(swap),
                       .id_at = offsetof(SwapRequest, request),
                       .lease_at = offsetof(SwapRequest, lease)},
    [COMMAND(TXN)] = {.action = HTS_KV_ACTION(txn),
                      .id_at = offsetof(TxnRequest, request)},
    [COMMAND(GRANT)] = {.action = {do_grant,
                                   &hardtack__kv__lease_reply__descriptor},
                        .id_at = offsetof(LeaseGrantRequest, request)},
    [COMMAND(KEEP_ALIVE)] = {.action = {do_keep_alive,
                                        &hardtack__kv__lease_reply__descriptor},
                             .lease_at = offsetof(LeaseRequest, lease)},
    [COMMAND(REVOKE)] = {.action = {do_revoke,
                                    &hardtack__kv__lease_reply__descriptor},
                         .lease_at = offsetof(LeaseRequest, lease)},
    [COMMAND(TICK)] = {.action = {do_tick, &hardtack__empty__descriptor}},
    [COMMAND(FOUND)] = {.action = {do_found, &hardtack__empty__descriptor}},
};

/* Runs the checks that could refuse the command, before its first step is
 * executed.  On failure, returns false and leaves an error reply in
 * kv->answer. */
static bool can_apply(struct hts_kv *kv, const Command *command)
{
    size_t at = commands[command->op_case].lease_at;
    uint64_t lease = 0;

    if (at != 0) {
        memcpy(&lease, (const char *)command->put + at, sizeof(lease));
    }
    return hts_kv_check_command(command, &kv->answer) &&
           check_lease_exists(kv, lease) &&
           (command->op_case != COMMAND(TXN) || txn_possible(kv, command->txn));
}

/* ---- exactly-once execution ---------------------------------------------- */

/* Returns the command's request id: the caller's if it supplied one, or else
 * the one that a front (the store's proxy) has added.  Returns NULL
 * if there is neither. */
static const RequestId *id_of(const Command *command)
{
    size_t at = commands[command->op_case].id_at;
    const RequestId *id = NULL;

    if (at != 0) {
        memcpy(&id, (const char *)command->put + at, sizeof(void *));
    }
    if (id == NULL || id->client[0] == '\0') {
        id = command->request;
    }
    return id != NULL && id->client[0] != '\0' ? id : NULL;
}

bool hts_kv_is_repeated(const struct hts_kv *kv, const Command *command)
{
    const RequestId *id = id_of(command);
    ht_bytes answer;

    return id != NULL &&
           hts_kv_dedupe_find(id == command->request ? &kv->fronts
                                                     : &kv->callers,
                              id->client, id->sequence, &answer) != HTI_KV_NEW;
}

ht_err hts_kv_remember(struct hts_kv *kv,
                       struct hts_kv_dedupe *dedupe,
                       const RequestId *request)
{
    uint8_t room[HTI_KV_REFUSAL_MAX];
    struct hti_bytes instead = {.data = room, .cap = sizeof(room)};
    const struct hti_bytes *answer = &kv->answer;

    if (answer->len > HTI_KV_ANSWER_MAX) {
        (void)hts_kv_refuse(&instead, HTI_KV_TOO_BIG,
                            "it was done, but its answer of %zu bytes is not "
                            "remembered",
                            answer->len - 1);
        answer = &instead;
    }
    return hts_kv_dedupe_add(dedupe, request->client, request->sequence,
                             request->settled != 0,
                             (ht_bytes){answer->data, answer->len});
}

/* Executes a command unless its request id shows that it is a retry, in which
 * case the result is the stored reply, or an error if that has been dropped.
 * The reply to a new request is stored under its request id, if it has one. */
static ht_err
do_once(struct hts_kv_turn *turn, const Command *command, ht_bytes *ret_answer)
{
    const RequestId *id = id_of(command);
    struct hts_kv *kv = turn->kv;
    struct hts_kv_dedupe *dedupe =
        id == command->request ? &kv->fronts : &kv->callers;
    enum hts_kv_seen seen = HTI_KV_NEW;
    ht_err err = HT_OK;

    if (id != NULL && strlen(id->client) > HTI_KV_CLIENT_MAX) {
        id = NULL; /* the command is refused below; do not store that reply */
    }
    if (id != NULL) {
        seen = hts_kv_dedupe_find(dedupe, id->client, id->sequence, ret_answer);
        kv->repeated += seen != HTI_KV_NEW;
    }
    if (seen == HTI_KV_AGAIN) {
        return HT_OK;
    }
    if (seen == HTI_KV_FORGOTTEN) {
        (void)hts_kv_refuse(&kv->answer, HTI_KV_OLD_REQUEST,
                            "request %llu of this client is older than those "
                            "remembered; it may have been done",
                            (unsigned long long)id->sequence);
    } else {
        if (can_apply(kv, command)) {
            err = hts_kv_turn_answer(turn, &commands[command->op_case].action,
                                     command->put);
        }
        if (err == HT_OK && id != NULL) {
            err = hts_kv_remember(kv, dedupe, id);
        }
    }
    *ret_answer = (ht_bytes){kv->answer.data, kv->answer.len};
    return err;
}

static ht_err
apply(struct hts_kv_turn *turn, const Command *command, ht_bytes *ret_answer)
{
    ht_err err;

    if (command->op_case == HARDTACK__KVLOG__COMMAND__OP__NOT_SET) {
        /* This command must be from a later release.  We cannot skip it,
         * because this member's state would diverge from the others. */
        return HT_EPROTO;
    }
    if (command->time_ms > turn->kv->time_ms) {
        turn->kv->time_ms = command->time_ms;
    }
    turn->now_ms = turn->kv->time_ms;
    expire(turn);
    err = turn->starved ? HT_ENOMEM : do_once(turn, command, ret_answer);
    return err == HT_OK && command->op_case == COMMAND(TXN)
               ? hts_kv_txn_correct(turn, command->txn, ret_answer)
               : err;
}

static ht_err
decode_and_apply(struct hts_kv_turn *turn, ht_bytes bytes, ht_bytes *ret_answer)
{
    const Command *command;

    if (bytes.len > HTI_KV_COMMAND_MAX) {
        return HT_EPROTO;
    }
    command = hardtack__kvlog__command__unpack(turn->allocator, bytes.len,
                                               bytes.data);
    if (command == NULL) {
        return hti_arena_starved(turn->arena) ? HT_ENOMEM : HT_EPROTO;
    }
    return apply(turn, command, ret_answer);
}

ht_err hts_kv_apply(struct hts_kv *kv, ht_bytes command, ht_bytes *ret_answer)
{
    struct hts_kv_turn turn;
    ht_err err = hts_kv_turn_begin(&turn, kv);

    if (err == HT_OK) {
        err = decode_and_apply(&turn, command, ret_answer);
        hts_kv_turn_end(&turn);
    }
    return err;
}

ht_err hts_kv_apply_decoded(struct hts_kv *kv,
                            const Command *command,
                            ht_bytes *ret_answer)
{
    struct hts_kv_turn turn;
    ht_err err = hts_kv_turn_begin(&turn, kv);

    if (err == HT_OK) {
        err = apply(&turn, command, ret_answer);
        hts_kv_turn_end(&turn);
    }
    return err;
}

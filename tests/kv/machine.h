/* SPDX-License-Identifier: Apache-2.0 */
/* machine.h - drives the store's state machine directly, with one function per
 * command.  Replies are returned decoded. */
#ifndef TESTS_KV_MACHINE_H
#define TESTS_KV_MACHINE_H

#include "addons/store/kv/state/state.h"
#include "tests/lib/check.h"

struct machine {
    struct hts_kv *kv;
    uint64_t time_ms;   /* the timestamp for the next commands */
    const char *client; /* the client in their request ids, or NULL */
    uint64_t sequence;
    bool front;              /* mark the next puts' ids as made by a front */
    enum hts_kv_error error; /* the result of the last command */
    char words[300];         /* its error text, or "" on success */
    uint64_t revision;       /* in the last reply */
};

void machine_start(struct machine *m);
void machine_end(struct machine *m);

/* These apply a command.  A reply that is returned, or stored in *ret, must be
 * freed by the caller, and is NULL if the command was refused.  If `ret` is
 * NULL, only the fields of `m` are updated. */
void machine_put(struct machine *m, const char *key, const char *text);
void machine_put_more(struct machine *m, const PutRequest *put, PutReply **ret);
uint64_t machine_del(struct machine *m, const char *key);
DelReply *machine_del_prefix(struct machine *m, const char *prefix);
SwapReply *machine_swap(struct machine *m, const SwapRequest *swap);
TxnReply *machine_txn(struct machine *m, const TxnRequest *txn);
uint64_t machine_grant(struct machine *m, uint64_t ttl_ms);
void machine_keep_alive(struct machine *m, uint64_t lease);
void machine_revoke(struct machine *m, uint64_t lease);
void machine_tick(struct machine *m);
void machine_found(struct machine *m, uint64_t group, uint64_t revision);

/* Returns the key's value, which is valid until the next call, or NULL if the
 * key does not exist. */
const char *machine_get(struct machine *m, const char *key);
GetReply *machine_get_all(struct machine *m, const char *key);
RangeReply *machine_range(struct machine *m, const RangeRequest *range);
/* Returns a whole snapshot, in memory from malloc(). */
ht_bytes machine_snapshot(struct hts_kv *kv, size_t piece);
/* Restores a snapshot, `piece` bytes at a time.  Returns HT_OK or the error. */
ht_err machine_restore(struct hts_kv *kv, ht_bytes snapshot, size_t piece);
/* Encodes a command. */
ht_bytes machine_command(struct machine *m, Command *command);

#endif /* TESTS_KV_MACHINE_H */

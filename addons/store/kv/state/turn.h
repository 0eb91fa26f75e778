/* SPDX-License-Identifier: Apache-2.0 */
/* turn.h - a *turn* is the context in which the key-value store's state machine
 * executes one command or one read.  It holds the temporary memory, and the
 * revision to be assigned to the command's changes.
 *
 * A reply does not copy the keys and values that it returns.  Instead it points
 * into their reference-counted versions (map.h), and the turn holds a reference
 * to each of these until the reply has been serialised.  The reply therefore
 * stays valid even if a later step of a transaction overwrites or deletes the
 * key. */
#ifndef HTI_KV_STATE_TURN_H
#define HTI_KV_STATE_TURN_H

#include "addons/store/kv/state/state.h"
#include "proto/arena.h"

struct hts_kv_held;

struct hts_kv_turn {
    struct hts_kv *kv;
    struct hti_arena *arena;
    ProtobufCAllocator *allocator;
    struct hts_kv_held *held;
    uint64_t revision;  /* the revision assigned to new changes */
    uint64_t now_ms;    /* the store's time */
    bool hides_records; /* range reads omit the records of entities */
    bool changed;
    /* Set if we have run out of memory.  The work is then incomplete, but it is
     * safe to continue, and the code that started the turn checks this flag at
     * the end. */
    bool starved;
};

HT_MUSTUSE ht_err hts_kv_turn_begin(struct hts_kv_turn *turn,
                                    struct hts_kv *kv);
/* Commits the current revision if anything has changed, so that the next change
 * gets a new revision. */
void hts_kv_turn_commit(struct hts_kv_turn *turn);
void hts_kv_turn_end(struct hts_kv_turn *turn);

/* Allocates zeroed memory that lasts until the end of the turn.  If out of
 * memory, sets turn->starved and returns NULL. */
void *hts_kv_turn_alloc(struct hts_kv_turn *turn, size_t size);

/* Converts a version to a KeyValue message for a reply.  Returns NULL if out of
 * memory. */
KeyValue *hts_kv_show(struct hts_kv_turn *turn,
                      struct hts_kv_version *version,
                      bool as_text,
                      bool keys_only);

/* A function that executes a request and fills in its reply.  The request must
 * have been validated, and any leases that it names must exist. */
typedef void
hts_kv_do_fn(struct hts_kv_turn *turn, const void *request, void *ret_reply);
hts_kv_do_fn hts_kv_do_get, hts_kv_do_put, hts_kv_do_del, hts_kv_do_swap,
    hts_kv_do_txn;

/* The function that executes one kind of request, and the type of its reply. */
struct hts_kv_action {
    hts_kv_do_fn *run;
    const ProtobufCMessageDescriptor *reply;
};
#define HTS_KV_ACTION(name)                                                    \
    {hts_kv_do_##name, &hardtack__kv__##name##_reply__descriptor}
/* Allocates a reply, runs the action to fill it in, and returns it.  The reply
 * lasts until the end of the turn.  Returns NULL if it cannot be allocated. */
void *hts_kv_turn_do(struct hts_kv_turn *turn,
                     const struct hts_kv_action *action,
                     const void *request);
/* Runs the action like hts_kv_turn_do(), commits its changes, and encodes the
 * reply in kv->answer with hts_kv_answer(). */
ht_err hts_kv_turn_answer(struct hts_kv_turn *turn,
                          const struct hts_kv_action *action,
                          const void *request);
/* Returns the store's revision, including any changes that this turn has not
 * yet committed. */
static inline uint64_t hts_kv_turn_revision(const struct hts_kv_turn *turn)
{
    return turn->changed ? turn->revision : turn->kv->revision;
}

/* Returns whether all of the transaction's conditions hold. */
bool hts_kv_txn_holds(struct hts_kv *kv, const TxnRequest *request);
/* Corrects the reply to a transaction before it is sent to the caller, so that
 * each read that follows a change reports the revision of that change.  The
 * stored reply still has the revision from before the transaction, because it
 * is part of the replicated state and must match what members of release 0.2.0
 * store.  Can fail with HT_ENOMEM. */
HT_MUSTUSE ht_err hts_kv_txn_correct(struct hts_kv_turn *turn,
                                     const TxnRequest *request,
                                     ht_bytes *answer);

/* Deletes a key and records the deletion in the history.  `kind` is HTI_KV_DEL
 * or HTI_KV_EXPIRED. */
void hts_kv_delete(struct hts_kv_turn *turn,
                   struct hts_kv_item *item,
                   enum hts_kv_kind kind);

#endif /* HTI_KV_STATE_TURN_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* turn.h - a *turn* is the context in which the state machine of the key-value
 * store carries out one command or one read.  It holds the temporary memory,
 * and the revision number that the command's changes get.
 *
 * A reply does not copy the keys and values that it returns, but points into
 * their reference-counted records, the versions of map.h.  The turn keeps a
 * reference to each such version until the reply is serialised.  So the reply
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
    uint64_t revision;  /* of the changes that are made now */
    uint64_t now_ms;    /* the store's time */
    bool hides_records; /* A range leaves out the records of entities. */
    bool changed;
    /* Memory has run out.  The work is incomplete, but it is safe to continue,
     * and the code that began the turn checks this flag at the end. */
    bool starved;
};

HT_MUSTUSE ht_err hts_kv_turn_begin(struct hts_kv_turn *turn,
                                    struct hts_kv *kv);
/* Ends the present revision, if anything was changed; the next change gets a
 * new one. */
void hts_kv_turn_commit(struct hts_kv_turn *turn);
void hts_kv_turn_end(struct hts_kv_turn *turn);

/* Allocates zeroed memory that lives as long as the turn.  NULL: starved. */
void *hts_kv_turn_alloc(struct hts_kv_turn *turn, size_t size);

/* Converts a version to the KeyValue of a reply.  Returns NULL without
 * memory. */
KeyValue *hts_kv_show(struct hts_kv_turn *turn,
                      struct hts_kv_version *version,
                      bool as_text,
                      bool keys_only);

/* Does what a request says, and fills in its reply.  The request must be
 * checked, and the leases that it names must exist. */
typedef void
hts_kv_do_fn(struct hts_kv_turn *turn, const void *request, void *ret_reply);
hts_kv_do_fn hts_kv_do_get, hts_kv_do_put, hts_kv_do_del, hts_kv_do_swap,
    hts_kv_do_txn;

struct hts_kv_action {
    hts_kv_do_fn *run;
    const ProtobufCMessageDescriptor *reply;
};
#define HTS_KV_ACTION(name)                                                    \
    {                                                                          \
        hts_kv_do_##name, &hardtack__kv__##name##_reply__descriptor            \
    }
/* Runs the action with a new reply, which lives as long as the turn.  NULL:
 * starved. */
void *hts_kv_turn_do(struct hts_kv_turn *turn,
                     const struct hts_kv_action *action,
                     const void *request);
/* Runs the action as hts_kv_turn_do() does, and packs the reply into the
 * store's answer with hts_kv_answer(). */
ht_err hts_kv_turn_answer(struct hts_kv_turn *turn,
                          const struct hts_kv_action *action,
                          const void *request);
/* The store's revision, with the changes that are made now. */
static inline uint64_t hts_kv_turn_revision(const struct hts_kv_turn *turn)
{
    return turn->changed ? turn->revision : turn->kv->revision;
}

/* Whether the transaction's conditions hold. */
bool hts_kv_txn_holds(struct hts_kv *kv, const TxnRequest *request);
/* Gives each read that follows a change in a transaction the revision of that
 * change, in the answer that the caller gets.  The stored answer keeps the
 * revision before the transaction: it is part of the state, which must be the
 * same as on members of 0.2.0.  Fails with HT_ENOMEM. */
HT_MUSTUSE ht_err hts_kv_txn_correct(struct hts_kv_turn *turn,
                                     const TxnRequest *request,
                                     ht_bytes *answer);

/* Deletes a key; kind is HTI_KV_DEL or HTI_KV_EXPIRED. */
void hts_kv_delete(struct hts_kv_turn *turn,
                   struct hts_kv_item *item,
                   enum hts_kv_kind kind);

#endif /* HTI_KV_STATE_TURN_H */

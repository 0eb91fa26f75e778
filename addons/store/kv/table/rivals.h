/* SPDX-License-Identifier: Apache-2.0 */
/* rivals.h - prevents connected nodes from serving two different stores under
 * the same name, as would happen if some of them were configured with a
 * different database.
 *
 * In each *round*, a member asks all connected members which store they have.
 * A *rival* is a member that ours must yield to under the rules in claim.h.
 * While a member has a rival, it serves no requests and its node is not ready.
 *
 * Thread: the member's actor. */
#ifndef HTI_KV_TABLE_RIVALS_H
#define HTI_KV_TABLE_RIVALS_H

#include "addons/store/kv/request/client.h"
#include "addons/store/kv/table/claim.h"
#include "addons/store/kv/table/log.h"

/* The method by which one member asks another for its claim.  The argument is
 * the number of an entry that the caller has applied.  If the callee has not
 * applied that entry yet, it reads its log before replying. */
#define HTI_KV_CLAIM "HtKvClaim"

/* A request for another member's claim, and its result. */
struct hts_table_question {
    struct hts_table_rivals *rivals;
    char node[HT_RAFT_NAME_MAX];
    struct hts_table_claim claim;
    bool silent; /* the member was too slow or too busy to reply */
};

/* The state of a member's search for rivals.  Zero-initialize it, and then set
 * `log` and `started_ms`. */
struct hts_table_rivals {
    struct hts_table_log *log;
    uint64_t started_ms;
    uint64_t served_ms;  /* when the member first served, or 0 if it has not */
    uint64_t yielded_to; /* the first store that we yielded to, or 0 */
    /* When the next round starts.  The owner resets this to 0 when the set of
     * members changes. */
    uint64_t due_ms;
    /* The current rival; its `node` is "" if there is none. */
    struct hts_table_question rival;
    /* True if the last round found no rival.  Any thread may read this. */
    atomic_bool unrivalled;

    /* The remaining fields describe the current round. */
    unsigned waiting; /* outstanding replies, or 1 during the final log read */
    struct hts_table_claim own; /* our claim at the start of the round */
    /* The entry that we ask the other members to catch up to before
     * replying. */
    uint64_t oldest;
    struct hts_table_question questions[HTI_KV_MEMBERS_MAX];
    size_t count;
};

/* Starts a round if one is due.  Call it after each reply from the database
 * while the log is serving. */
void hts_table_rivals_update(struct hts_table_rivals *rivals);
/* Handles an HTI_KV_CLAIM call from another member. */
void hts_table_rivals_answer(const struct hts_table_rivals *rivals,
                             ht_bytes args,
                             ht_call call);
/* Clears the node fault, if any, that was set because of a rival. */
void hts_table_rivals_fini(const struct hts_table_rivals *rivals);

#endif /* HTI_KV_TABLE_RIVALS_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* rivals.h - keeps connected nodes from serving two stores of one name, as they
 * would if some of them were given another database.
 *
 * In each *round*, a member asks all connected members for their stores.  A
 * *rival* is a member to which ours must yield by the rules of claim.h.  While
 * a member has a rival, it serves nothing and its node is not ready.
 *
 * Thread: the member's actor. */
#ifndef HTI_KV_TABLE_RIVALS_H
#define HTI_KV_TABLE_RIVALS_H

#include "addons/store/kv/request/client.h"
#include "addons/store/kv/table/claim.h"
#include "addons/store/kv/table/log.h"

/* A call between members, whose reply is a claim.  Its argument is the number
 * of an entry that the asker has applied.  A member that lacks that entry reads
 * its log before it answers.  Release 0.4.0 sends no argument. */
#define HTI_KV_CLAIM "HtKvClaim"

struct hts_table_question {
    struct hts_table_rivals *rivals;
    char node[HT_RAFT_NAME_MAX];
    struct hts_table_claim claim;
    bool silent; /* the member is too slow or too busy to answer */
};

/* It begins zeroed, except for `log` and `started_ms`. */
struct hts_table_rivals {
    struct hts_table_log *log;
    uint64_t started_ms;
    uint64_t served_ms;  /* when the member first served; 0: not yet */
    uint64_t yielded_to; /* as in a claim */
    uint64_t
        due_ms; /* of the next round; the owner sets 0 when members change */
    struct hts_table_question rival; /* its node is "" if there is none */
    atomic_bool unrivalled; /* the last round has found none; any thread */

    /* These belong to one round. */
    unsigned waiting; /* for so many replies, or for the round's read */
    struct hts_table_claim own; /* at its beginning */
    uint64_t oldest;            /* the argument of its calls */
    struct hts_table_question questions[HTI_KV_MEMBERS_MAX];
    size_t count;
};

/* Begins a round if one is due.  Call it after each reply of the database while
 * the log serves. */
void hts_table_rivals_update(struct hts_table_rivals *rivals);
void hts_table_rivals_answer(const struct hts_table_rivals *rivals,
                             ht_bytes args,
                             ht_call call);
/* Clears the node's fault. */
void hts_table_rivals_fini(const struct hts_table_rivals *rivals);

#endif /* HTI_KV_TABLE_RIVALS_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* rivals.h - keeps connected nodes from serving two stores of one name, as they
 * would if some of them were given another database.
 *
 * In each *round*, a member asks all connected members for their stores.  A
 * *rival* is a member whose store has precedence over ours.  Of two different
 * stores, the older has precedence, and one on Raft counts as older.  Of two
 * copies of a store, the one that was restored later has, and then the one with
 * the longer log.  While a member has a rival, it serves nothing and its node
 * is not ready.
 *
 * Thread: the member's actor. */
#ifndef HTI_KV_TABLE_RIVALS_H
#define HTI_KV_TABLE_RIVALS_H

#include "addons/store/kv/table/log.h"

/* A call between members.  Its reply has the four numbers of a claim. */
#define HTI_KV_CLAIM "HtKvClaim"

struct hts_table_claim {
    uint64_t id; /* 0: the member has no store yet */
    uint64_t created_ms;
    /* Both are 0 if the member cannot use its database. */
    uint64_t since, applied;
    char node[HT_RAFT_NAME_MAX];
};

/* It begins zeroed, except for `log`. */
struct hts_table_rivals {
    struct hts_table_log *log;
    uint64_t
        due_ms; /* of the next round; the owner sets 0 when members change */
    unsigned waiting; /* for so many replies, or for the round's read */
    struct hts_table_claim best;  /* of this round */
    struct hts_table_claim rival; /* its id is 0 if there is none */
    atomic_bool unrivalled; /* the last round has found none; any thread */
};

/* Begins a round if one is due.  Call it after each reply of the database while
 * the log is up. */
void hts_table_rivals_update(struct hts_table_rivals *rivals);
void hts_table_rivals_answer(const struct hts_table_rivals *rivals,
                             ht_call call);
/* Clears the node's fault. */
void hts_table_rivals_fini(const struct hts_table_rivals *rivals);

#endif /* HTI_KV_TABLE_RIVALS_H */

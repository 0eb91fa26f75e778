/* SPDX-License-Identifier: Apache-2.0 */
/* claim.h - decides which of two connected members *yields*, if they have
 * different stores or diverged copies of one store.  A *claim* is what a member
 * says of itself for that purpose.  The first rule that applies decides:
 *
 * 1. Of two copies, the one that was restored later has precedence.
 * 2. A member yields to the store to which it first yielded, unless the other
 *    has done the same with ours.  So the two keep their order when both have
 *    to yield to a third store for a while.
 * 3. A member that is yielding to a third member makes nobody yield.
 * 4. A member that has never yielded has precedence over one that has, and that
 *    over one that is yielding now.
 * 5. If neither has yielded, one that served before the other started has
 *    precedence.
 * 6. The older store has precedence, or the copy with the longer log.
 *
 * Beside a member on Raft or of release 0.4.0, only the first and the last rule
 * apply, because that member applies no others.  A store on Raft counts as
 * older.  Both members reach the same result from the same two claims.
 *
 * This module does no I/O and keeps no state.  Thread: any. */
#ifndef HTI_KV_TABLE_CLAIM_H
#define HTI_KV_TABLE_CLAIM_H

#include <hardtack/args.h>
#include <hardtack/raft.h>

struct hts_table_claim {
    uint64_t id;         /* 0: the member has no store yet */
    uint64_t created_ms; /* 0: the store is on Raft */
    /* Both are 0 if the member cannot use its database. */
    uint64_t since, applied;

    bool is_full; /* it has the fields below, unlike one of Raft or 0.4.0 */
    uint64_t applied_id;
    /* The times since the member's start, and since it first served.  They are
     * durations, so the clocks of two nodes need not agree. */
    uint64_t running_ms, serving_ms; /* serving_ms 0: it has never served */
    uint64_t yielded_to; /* the first store to which it yielded; 0: none */
    char rival[HT_RAFT_NAME_MAX]; /* the node to which it is yielding, or "" */
};

void hts_table_claim_put(const struct hts_table_claim *claim, ht_args *out);
/* The id is 0 if the bytes are no claim. */
struct hts_table_claim hts_table_claim_read(ht_bytes bytes);

/* Applies the first and the last rule.  Returns whether a has precedence. */
bool hts_table_claim_precedes(const struct hts_table_claim *a,
                              const struct hts_table_claim *b);
/* Applies all rules to two full claims of different stores or diverged copies.
 * Returns whether the member on `node`, whose claim is `own`, must yield. */
bool hts_table_claim_yields(const struct hts_table_claim *own,
                            const char *node,
                            const struct hts_table_claim *other);

#endif /* HTI_KV_TABLE_CLAIM_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* claim.h - decides which of two connected members must *yield* (stop serving)
 * when they have different stores, or diverged copies of the same store.  Each
 * member describes itself in a *claim*, and the first of these rules that
 * applies decides:
 *
 * 1. Between two copies of a store, the more recently restored one wins.
 * 2. A member yields to the first store that it ever yielded to, unless the
 *    other member likewise first yielded to this member's store.  This keeps
 *    the order between the two stable if both have to yield to a third store
 *    for a while.
 * 3. Nobody yields to a member that is currently yielding to a third member.
 * 4. A member that has never yielded beats one that has yielded in the past,
 *    which in turn beats one that is yielding now.
 * 5. If neither has ever yielded, a member that was serving before the other
 *    one started wins.
 * 6. The older store wins, or, between copies, the one with the longer log.
 *
 * If the other member uses Raft, only rules 1 and 6 apply, because it
 * implements no others.  A store on Raft counts as the older one.  Given the
 * same two claims, both members reach the same result.
 *
 * This module does no I/O and keeps no state.  Thread: any. */
#ifndef HTI_KV_TABLE_CLAIM_H
#define HTI_KV_TABLE_CLAIM_H

#include <hardtack/args.h>
#include <hardtack/raft.h>

struct hts_table_claim {
    uint64_t id; /* the store's identity, or 0 if there is no store yet */
    uint64_t created_ms; /* when the log was created; 0 for a store on Raft */
    /* The revision at which the store was last restored or created, and the
     * number of the last entry applied.  Both are 0 if the member cannot use
     * its database. */
    uint64_t since, applied;

    /* True if the fields below are set.  Members that use Raft do not send
     * them. */
    bool is_full;
    uint64_t applied_id;
    /* How long ago the member started, and how long ago it first served.  These
     * are durations, so the clocks of two nodes need not agree. */
    uint64_t running_ms, serving_ms; /* serving_ms is 0 if it never served */
    uint64_t yielded_to; /* the first store that the member yielded to, or 0 */
    char rival[HT_RAFT_NAME_MAX]; /* the node it is yielding to now, or "" */
};

void hts_table_claim_put(const struct hts_table_claim *claim, ht_args *out);
/* Decodes a claim.  If the bytes are not a valid claim, the result's id is
 * 0. */
struct hts_table_claim hts_table_claim_read(ht_bytes bytes);

/* Returns whether claim `a` beats claim `b`, using only rules 1 and 6 above. */
bool hts_table_claim_precedes(const struct hts_table_claim *a,
                              const struct hts_table_claim *b);
/* Returns whether the member on `node`, whose claim is `own`, must yield to
 * `other`, using all the rules above.  Both claims must have is_full set, and
 * must describe different stores or diverged copies. */
bool hts_table_claim_yields(const struct hts_table_claim *own,
                            const char *node,
                            const struct hts_table_claim *other);

#endif /* HTI_KV_TABLE_CLAIM_H */

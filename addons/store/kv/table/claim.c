/* SPDX-License-Identifier: Apache-2.0 */
/* claim.c - encodes and compares claims.  See claim.h for the rules. */
#include "addons/store/kv/table/claim.h"

#include <string.h>

#include "base/text/utf8.h"

void hts_table_claim_put(const struct hts_table_claim *claim, ht_args *out)
{
    ht_args_u64(out, claim->id);
    ht_args_u64(out, claim->created_ms);
    ht_args_u64(out, claim->since);
    ht_args_u64(out, claim->applied);
    ht_args_u64(out, claim->applied_id);
    ht_args_u64(out, claim->running_ms);
    ht_args_u64(out, claim->serving_ms);
    ht_args_u64(out, claim->yielded_to);
    ht_args_bytes(out, claim->rival, strlen(claim->rival));
}

struct hts_table_claim hts_table_claim_read(ht_bytes bytes)
{
    ht_reader reader = ht_reader_block(bytes.data, bytes.len);
    struct hts_table_claim claim = {.id = ht_read_u64(&reader)};
    ht_bytes rival;

    claim.created_ms = ht_read_u64(&reader);
    claim.since = ht_read_u64(&reader);
    claim.applied = ht_read_u64(&reader);
    claim.id = reader.err == HT_OK ? claim.id : 0;
    claim.applied_id = ht_read_u64(&reader);
    claim.running_ms = ht_read_u64(&reader);
    claim.serving_ms = ht_read_u64(&reader);
    claim.yielded_to = ht_read_u64(&reader);
    rival = ht_read_bytes(&reader);
    claim.is_full = reader.err == HT_OK;
    if (claim.is_full) {
        (void)hti_utf8_copy(claim.rival, sizeof(claim.rival), rival.data,
                            rival.len);
    }
    return claim;
}

bool hts_table_claim_precedes(const struct hts_table_claim *a,
                              const struct hts_table_claim *b)
{
    if (a->id == 0 || b->id == 0) {
        return a->id != 0;
    }
    if (a->id != b->id) {
        return a->created_ms != b->created_ms ? a->created_ms < b->created_ms
                                              : a->id < b->id;
    }
    return a->since != b->since ? a->since > b->since : a->applied > b->applied;
}

static bool has_yielded(const struct hts_table_claim *a,
                        const struct hts_table_claim *to)
{
    return a->yielded_to == to->id;
}

/* Ranks a claim for rule 4 in claim.h: 0 if the member has never yielded, 1 if
 * it has in the past, and 2 if it is yielding now.  The lower rank wins. */
static int rank_of(const struct hts_table_claim *claim)
{
    return (claim->yielded_to != 0) + (claim->rival[0] != '\0');
}

/* Returns whether `a` wins by rule 5 in claim.h: it has never yielded, and was
 * serving before `b` started.  Both claims must have the same rank. */
static bool was_first(const struct hts_table_claim *a,
                      const struct hts_table_claim *b)
{
    return a->yielded_to == 0 && a->serving_ms > b->running_ms;
}

bool hts_table_claim_yields(const struct hts_table_claim *own,
                            const char *node,
                            const struct hts_table_claim *other)
{
    if (own->id == other->id && own->since != other->since) {
        return other->since > own->since;
    }
    if (has_yielded(own, other) != has_yielded(other, own)) {
        return has_yielded(own, other);
    }
    if (other->rival[0] != '\0' && strcmp(other->rival, node) != 0) {
        return false;
    }
    if (rank_of(other) != rank_of(own)) {
        return rank_of(other) < rank_of(own);
    }
    if (was_first(other, own) != was_first(own, other)) {
        return was_first(other, own);
    }
    if (own->id == other->id && own->applied == other->applied) {
        return other->applied_id < own->applied_id;
    }
    return hts_table_claim_precedes(other, own);
}

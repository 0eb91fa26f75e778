/* SPDX-License-Identifier: Apache-2.0 */
/* survey.h - asks other nodes, in rounds, what they know about a store.  Only
 * nodes that pass ht_peer_is_trusted() are asked, and replies are never carried
 * over from one round to the next.
 *
 * Thread: the member's actor. */
#ifndef HTI_KV_FORMATION_SURVEY_H
#define HTI_KV_FORMATION_SURVEY_H

#include "addons/store/kv/formation/plan.h"

/* The method that requests a report from a member's actor.  Only members that
 * have the `members` setting support it.  The reply is a packed Report. */
#define HTI_KV_REPORT "HtKvReport"

struct hts_kv_question;

struct hts_kv_survey {
    /* The owner must set these three fields. */
    ht_actor *self;
    const char *store;
    void (*on_done)(struct hts_kv_survey *survey);

    /* Until this time, a peer that we are still dialling for the first time
     * counts as not having replied.  Set by the owner. */
    uint64_t patient_ms;
    /* Set by the owner to make each round also send HTI_KV_WITHDRAWN to the
     * nodes that it asks. */
    bool is_withdrawn;

    /* The address of a peer that we are still dialling for the first time, or
     * "". */
    char untried[80];
    struct hts_kv_question *questions;
    size_t count, open;
    const Report **reports; /* has an extra slot for our own report */
};

/* Returns whether `node` is connected and trusted. */
bool hts_kv_survey_trusts(const struct hts_kv_survey *survey, const char *node);
/* Starts a round.  Asks the nodes in the `members` list and the Raft
 * configuration of our report `own`, as well as any other node that runs a
 * member.  If `everybody` is true, asks all connected nodes.
 *
 * Returns false if out of memory.  Otherwise on_done() is called exactly once,
 * possibly before this function returns. */
bool hts_kv_survey_start(struct hts_kv_survey *survey,
                         const Report *own,
                         bool everybody);
/* Returns the results of the round, which remain valid until the next round
 * starts. */
struct hts_kv_view hts_kv_survey_view(struct hts_kv_survey *survey,
                                      const Report *own);
/* Frees the replies.  While requests are still outstanding, this may be called
 * only if the actor is terminating. */
void hts_kv_survey_clear(struct hts_kv_survey *survey);

#endif /* HTI_KV_FORMATION_SURVEY_H */

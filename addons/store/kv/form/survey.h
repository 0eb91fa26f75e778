/* SPDX-License-Identifier: Apache-2.0 */
/* survey.h - asks other nodes what they have of a store, in rounds.  Only nodes
 * that ht_peer_is_trusted() accepts are asked, and no answer outlives its
 * round.
 *
 * Thread: the member's actor. */
#ifndef HTI_KV_FORM_SURVEY_H
#define HTI_KV_FORM_SURVEY_H

#include "addons/store/kv/form/plan.h"

/* A call to the actor of a member that has the setting `members`.  The reply is
 * a packed Report. */
#define HTI_KV_REPORT "HtKvReport"

struct hts_kv_question;

struct hts_kv_survey {
    /* The owner sets these three. */
    ht_actor *self;
    const char *store;
    void (*on_done)(struct hts_kv_survey *survey);

    /* Until this time, a peer whose first dial has not ended counts as silent.
     * The owner sets it too. */
    uint64_t patient_ms;
    /* The owner sets this if a round is to send HTI_KV_WITHDRAWN as well. */
    bool is_withdrawn;

    char untried[80]; /* the address of such a peer, or "" */
    struct hts_kv_question *questions;
    size_t count, open;
    const Report **reports; /* it has room for the asker's own report too */
};

/* Returns whether that node is connected, and its word counts. */
bool hts_kv_survey_trusts(const struct hts_kv_survey *survey, const char *node);
/* Begins a round.  It asks the nodes that own lists or has in its
 * configuration, and all others that run a member.  If `everybody` is true, it
 * asks all connected nodes.  on_done runs once, maybe before this returns,
 * unless memory is short and the result is false. */
bool hts_kv_survey_start(struct hts_kv_survey *survey,
                         const Report *own,
                         bool everybody);
/* Returns the answers, which are valid until the next round begins. */
struct hts_kv_view hts_kv_survey_view(struct hts_kv_survey *survey,
                                      const Report *own);
/* Frees the answers.  While questions are open, only an actor that is ending
 * may call this. */
void hts_kv_survey_clear(struct hts_kv_survey *survey);

#endif /* HTI_KV_FORM_SURVEY_H */

/* SPDX-License-Identifier: Apache-2.0 */
/* survey.c - collects one report from each of a set of nodes.  We try up to
 * three ways of getting it.  First we ask the node's member for a Report.  If
 * the node cannot supply one, we assemble a report from the member's Raft
 * status, which every release provides, and from the id of the store that the
 * node's front has contacted. */
#include "addons/store/kv/formation/survey.h"

#include <hardtack/args.h>
#include <hardtack/layer.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/store/kv/formation/list.h"
#include "addons/store/kv/front/front.h"
#include "addons/store/kv/request/client.h"
#include "hardtack/raft.pb-c.h"

#define ANSWER_MS 2000u
/* The maximum number of running members that we look up.  There can be more
 * only if several stores share a name. */
#define MEMBERS_MAX (4 * HT_RAFT_MEMBERS_MAX)

enum way { BY_REPORT, BY_STATUS, BY_FRONT };

/* The request to one node in the current round, and its result. */
struct hts_kv_question {
    struct hts_kv_survey *survey;
    char node[HT_RAFT_NAME_MAX];
    enum way way;
    bool trusted, answered;
    Report *unpacked; /* the reply to a BY_REPORT request */
    /* The report assembled from BY_STATUS and BY_FRONT replies.  It lists at
     * most one Raft member, which is stored in `seat`. */
    Report assembled;
    Seat seat, *seats[1];
};

static void ask(struct hts_kv_question *question, enum way way);

static void finish_request(struct hts_kv_survey *survey)
{
    if (--survey->open == 0) {
        survey->on_done(survey);
    }
}

static bool read_status(struct hts_kv_question *question, const ht_reply *reply)
{
    ht_reader reader = ht_reader_reply(reply);
    Hardtack__Raft__Status *status =
        (void *)ht_read_message(&reader, &hardtack__raft__status__descriptor);

    if (status == NULL) {
        return false;
    }
    hardtack__kvlog__seat__init(&question->seat);
    question->seat.node = question->node;
    question->seat.id = status->id;
    question->seat.voter = status->voter;
    question->seats[0] = &question->seat;
    question->assembled.id = status->id;
    question->assembled.leads = strcmp(status->role, "leader") == 0;
    question->assembled.seats = question->seats;
    question->assembled.n_seats = status->n_members > 0;
    protobuf_c_message_free_unpacked(&status->base, NULL);
    return true;
}

static bool read_answer(struct hts_kv_question *question, const ht_reply *reply)
{
    ht_reader reader = ht_reader_reply(reply);

    if (question->way == BY_STATUS) {
        return read_status(question, reply);
    }
    if (question->way == BY_FRONT) {
        question->assembled.known = ht_read_u64(&reader);
        return ht_read_end(&reader) == HT_OK;
    }
    question->unpacked =
        hardtack__kvlog__report__unpack(NULL, reply->len, reply->data);
    return question->unpacked != NULL &&
           strcmp(question->unpacked->node, question->node) == 0;
}

bool hts_kv_survey_trusts(const struct hts_kv_survey *survey, const char *node)
{
    char member[96];

    (void)snprintf(member, sizeof(member), "hardtack.raft.%s", survey->store);
    return ht_peer_is_trusted(ht_actor_node(survey->self), node, member);
}

/* Handles a node's reply, and moves on to the next way of asking if the report
 * is still incomplete. */
static void on_reply(ht_actor *, const ht_reply *reply, void *arg)
{
    struct hts_kv_question *question = arg;
    bool lacks = reply->err == HT_ENOPROC || reply->err == HT_ENOVARIANT;
    bool good = reply->err == HT_OK && read_answer(question, reply);

    if (question->way == BY_REPORT && reply->err == HT_ENOVARIANT) {
        ask(question, BY_STATUS);
    } else if (question->way != BY_FRONT &&
               (lacks || (good && question->way == BY_STATUS))) {
        ask(question, BY_FRONT);
    } else {
        question->answered = good || lacks;
    }
    finish_request(question->survey);
}

static void ask(struct hts_kv_question *question, enum way way)
{
    static const char *const variants[] = {[BY_REPORT] = HTI_KV_REPORT,
                                           [BY_STATUS] = "RaftStatus",
                                           [BY_FRONT] = HTI_KV_KNOWN};
    struct hts_kv_survey *survey = question->survey;
    Hardtack__Empty empty = HARDTACK__EMPTY__INIT;
    ht_args args = HT_ARGS_INIT;
    char actor[96];

    (void)snprintf(actor, sizeof(actor), "hardtack.raft.%s", survey->store);
    if (way == BY_FRONT) {
        hts_kv_front_name(survey->store, actor);
    }
    ht_args_message(&args, &empty.base);
    question->way = way;
    survey->open +=
        ht_call_name_async(survey->self, question->node, actor, variants[way],
                           args.data, args.len, ANSWER_MS, on_reply, question,
                           NULL) == HT_OK;
    ht_args_fini(&args);
}

/* ---- whom to ask --------------------------------------------------------- */

/* The context for consider_peer(), which selects the peers to ask. */
struct choice {
    struct hts_kv_survey *survey;
    const Report *own;
    bool everybody, patient, failed;
    size_t room;
    ht_ref members[MEMBERS_MAX];
    size_t members_count;
};

static bool has_seat(const Report *own, const char *node)
{
    for (size_t i = 0; i < own->n_seats; i++) {
        if (strcmp(own->seats[i]->node, node) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_wanted(const struct choice *choice, const ht_peer_info *peer)
{
    const Report *own = choice->own;
    bool is = choice->everybody ||
              hts_kv_list_has(own->list, own->n_list, peer->name) ||
              has_seat(own, peer->name);

    for (size_t i = 0; !is && i < choice->members_count; i++) {
        is = choice->members[i].node == peer->node;
    }
    return is && peer->node != 0 && strcmp(peer->name, own->node) != 0;
}

/* Adds a question for `peer` if it should be surveyed in this round.  Also
 * records the peer's address if we are still waiting for our first connection
 * attempt to it. */
static void consider_peer(const ht_peer_info *peer, void *arg)
{
    struct choice *choice = arg;
    struct hts_kv_survey *survey = choice->survey;
    struct hts_kv_question *question;

    if (choice->patient && peer->initiated && peer->node == 0 &&
        peer->last_error[0] == '\0') {
        (void)snprintf(survey->untried, sizeof(survey->untried), "%s",
                       peer->address);
    }
    if (choice->failed || !is_wanted(choice, peer)) {
        return;
    }
    if (survey->count == choice->room) {
        choice->room = 2 * choice->room + 4;
        question = realloc(survey->questions, choice->room * sizeof(*question));
        if (question == NULL) {
            choice->failed = true;
            return;
        }
        survey->questions = question;
    }
    question = &survey->questions[survey->count++];
    *question = (struct hts_kv_question){.survey = survey};
    (void)snprintf(question->node, sizeof(question->node), "%s", peer->name);
}

bool hts_kv_survey_start(struct hts_kv_survey *survey,
                         const Report *own,
                         bool everybody)
{
    struct choice choice = {
        .survey = survey, .own = own, .everybody = everybody};
    ht_node *node = ht_actor_node(survey->self);
    size_t count = ht_group_members(node, HTI_KV_SCOPE, survey->store,
                                    choice.members, MEMBERS_MAX);
    char front[80];

    hts_kv_front_name(survey->store, front);
    hts_kv_survey_clear(survey);
    survey->untried[0] = '\0';
    choice.patient = ht_now_ms(node) < survey->patient_ms;
    choice.members_count = count < MEMBERS_MAX ? count : MEMBERS_MAX;
    ht_peer_each(node, consider_peer, &choice);
    survey->reports = calloc(survey->count + 1, sizeof(const Report *));
    if (choice.failed || survey->reports == NULL) {
        return false;
    }
    survey->open = 1;
    for (size_t i = 0; i < survey->count; i++) {
        struct hts_kv_question *question = &survey->questions[i];

        hardtack__kvlog__report__init(&question->assembled);
        question->assembled.node = question->node;
        question->trusted = hts_kv_survey_trusts(survey, question->node);
        if (question->trusted) {
            ask(question, BY_REPORT);
        }
        if (question->trusted && survey->is_withdrawn) {
            hts_kv_tell_withdrawn(survey->self, question->node, front,
                                  own->group);
        }
    }
    finish_request(survey);
    return true;
}

struct hts_kv_view hts_kv_survey_view(struct hts_kv_survey *survey,
                                      const Report *own)
{
    struct hts_kv_view view = {.self = own,
                               .reports = survey->reports,
                               .silent = survey->untried,
                               .distrusted = ""};

    survey->reports[view.count++] = own;
    for (size_t i = 0; i < survey->count; i++) {
        const struct hts_kv_question *question = &survey->questions[i];

        /* Discard the reply of a node that has since disconnected, because the
         * node may have restarted by now. */
        if (question->answered &&
            hts_kv_survey_trusts(survey, question->node)) {
            survey->reports[view.count++] = question->way == BY_REPORT
                                                ? question->unpacked
                                                : &question->assembled;
        } else if (question->trusted) {
            view.silent = question->node;
            view.is_witness_silent |= strcmp(own->witness, question->node) == 0;
            view.is_member_silent |= has_seat(own, question->node);
        } else if (hts_kv_list_has(own->list, own->n_list, question->node)) {
            view.distrusted = question->node;
        }
    }
    return view;
}

void hts_kv_survey_clear(struct hts_kv_survey *survey)
{
    for (size_t i = 0; i < survey->count; i++) {
        if (survey->questions[i].unpacked != NULL) {
            hardtack__kvlog__report__free_unpacked(
                survey->questions[i].unpacked, NULL);
        }
    }
    free(survey->questions);
    free(survey->reports);
    survey->questions = NULL;
    survey->reports = NULL;
    survey->count = survey->open = 0;
}

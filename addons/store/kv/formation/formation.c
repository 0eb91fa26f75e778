/* SPDX-License-Identifier: Apache-2.0 */
/* formation.c - drives the formation of a store.  For as long as the member
 * runs, it repeats a *round* of three steps: collect reports from the other
 * nodes (survey.h), decide what to do (plan.h), and do it.  This file also
 * supplies our own report when another node asks for it. */
#include "addons/store/kv/formation/formation.h"

#include <hardtack/args.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/store/kv/formation/list.h"
#include "addons/store/kv/formation/probation.h"
#include "addons/store/kv/formation/survey.h"
#include "addons/store/kv/front/front.h"
#include "addons/store/raft/tools.h"
#include "hardtack/raft.pb-c.h"

/* Bounds for the pause between rounds, which doubles as long as nothing
 * changes. */
#define PAUSE_MIN_MS     25u
#define PAUSE_WAITING_MS 200u
#define PAUSE_MAX_MS     1000u
/* How long a status message must remain true before we log it.  Most of them
 * apply only for a moment during a normal startup. */
#define LOG_AFTER_MS 1000u
/* For this long after startup, we do not log a warning about having to wait,
 * since the members of a new store do not all start at the same moment. */
#define PATIENCE_MS 60000u
/* How long a newly started node waits for the outcome of its first connection
 * attempts.  The peers that it is dialling may know of an existing store. */
#define DIALS_MS    5000u
#define FAULT_BYTES 96

/* The formation state of one member. */
struct hts_kv_formation {
    struct hts_kv_survey survey; /* must be the first field */
    ht_raft_machine machine;
    struct hts_kv_member *member;
    ht_node *node;
    struct hts_kv_list list;
    struct hts_kv_probation probation;
    uint64_t run;
    uint64_t digest; /* digest of the previous round's view */
    size_t rounds;
    /* A peer outside `members` may know of a store; initially true. */
    bool hears;
    uint32_t pause_ms;
    ht_timer_id timer;
    /* The pending call from `raft create`; id 0 if there is none. */
    ht_call creation;
    /* The plan whose status we last published; only `standing` and `text`
     * matter. */
    struct hts_kv_plan published;
    uint64_t log_ms;     /* when to log published.text; 0 if already logged */
    uint64_t patient_ms; /* don't warn about waiting until this time */
    bool has_logged;     /* our last log line reported a problem */
};

/* ---- this node's report -------------------------------------------------- */

/* This node's report, together with the storage that it points into. */
struct own_report {
    Report report;
    ht_raft_status status;
    Seat seats[HT_RAFT_MEMBERS_MAX], *pointers[HT_RAFT_MEMBERS_MAX];
};

/* Builds this node's report in `own`, and returns it. */
static const Report *build_own_report(struct hts_kv_formation *formation,
                                      struct own_report *own)
{
    const struct hts_kv_member *member = formation->member;
    const struct hts_kv *kv = member->kv;
    const struct hts_log_state log = hts_raft_log_state(member->raft);
    Report *report = &own->report;

    ht_raft_status_get(member->raft, &own->status);
    hardtack__kvlog__report__init(report);
    report->node = own->status.node;
    report->run = formation->run;
    report->list = formation->list.names;
    report->n_list = formation->list.count;
    report->known =
        member->own.known != 0 ? member->own.known : formation->hears;
    report->id = own->status.id;
    report->group = ht_raft_group_id(member->raft);
    report->finished =
        kv->restore == NULL && kv->group != 0 && kv->group == report->group;
    report->since = kv->since;
    if (!log.restoring) {
        report->store = kv->store != 0 ? kv->store : report->group;
        /* Stores from the earliest releases have data but no id.  Do not report
         * them as unused, or they would be mistaken for a failed creation and
         * their directories would be emptied. */
        report->unused = !report->finished && !log.has_commands &&
                         (kv->store != 0 || kv->revision == 0);
    }
    report->leads = own->status.role == HT_RAFT_LEADER;
    report->seats_committed = log.is_conf_committed;
    report->has_lost = log.has_lost;
    report->last_term = log.last_term;
    report->last_index = own->status.last_index;
    hts_kv_probation_describe(&formation->probation, ht_now_ms(formation->node),
                              report);
    report->seats = own->pointers;
    for (uint32_t i = 0; i < own->status.members_count; i++) {
        hardtack__kvlog__seat__init(&own->seats[i]);
        own->seats[i].node = own->status.members[i].node;
        own->seats[i].id = own->status.members[i].id;
        own->seats[i].voter = own->status.members[i].voter;
        own->pointers[report->n_seats++] = &own->seats[i];
    }
    return report;
}

static void answer_report(struct hts_kv_formation *formation, ht_call call)
{
    struct own_report own;
    const Report *report = build_own_report(formation, &own);
    uint8_t *bytes = malloc(hardtack__kvlog__report__get_packed_size(report));

    if (bytes == NULL) {
        (void)ht_reply_error(formation->survey.self, call, HT_EOVERLOAD,
                             "out of memory");
        return;
    }
    (void)ht_reply_ok(formation->survey.self, call, bytes,
                      hardtack__kvlog__report__pack(report, bytes));
    free(bytes);
}

/* ---- readiness and the log ----------------------------------------------- */

static const char *fault_name(const char *store, char ret[FAULT_BYTES])
{
    (void)snprintf(ret, FAULT_BYTES, "hardtack.members.%s", store);
    return ret;
}

bool hts_kv_formation_waits(ht_raft *raft)
{
    char name[FAULT_BYTES], why[8];

    return ht_node_fault(ht_raft_node(raft),
                         fault_name(ht_raft_group(raft), name), why,
                         sizeof(why));
}

/* Logs the status message in formation->published, or that the last problem we
 * logged has been resolved. */
static void log_standing(struct hts_kv_formation *formation)
{
    const char *store = formation->member->store,
               *text = formation->published.text;
    enum hts_kv_standing standing = formation->published.standing;
    bool is_early = standing == HTI_KV_WAITING &&
                    ht_now_ms(formation->node) < formation->patient_ms;

    if (standing >= HTI_KV_REFUSED) {
        ht_node_log(formation->node, HT_LOG_ERROR, "HT-KV-OLD-DIRECTORY",
                    "store=%s text=\"%s\"", store, text);
    } else if (standing == HTI_KV_RIVALLED) {
        ht_node_log(formation->node, HT_LOG_ERROR, "HT-KV-EARLIER-STORE",
                    "store=%s text=\"%s\"", store, text);
    } else if (standing == HTI_KV_WAITING) {
        ht_node_log(formation->node, is_early ? HT_LOG_INFO : HT_LOG_WARN,
                    "HT-KV-WAITING", "store=%s text=\"%s\"", store, text);
    } else if (standing == HTI_KV_WARNED) {
        ht_node_log(formation->node, HT_LOG_WARN, "HT-KV-MEMBERS",
                    "store=%s text=\"%s\"", store, text);
    } else if (formation->has_logged) {
        ht_node_log(formation->node, HT_LOG_INFO, "HT-KV-SETTLED", "store=%s",
                    store);
    }
    formation->has_logged = standing != HTI_KV_READY;
    formation->log_ms = is_early ? formation->patient_ms : 0;
}

/* Publishes the plan's status: sets or clears the node's readiness fault, takes
 * the member out of service if necessary, and logs the status message when it
 * is due. */
static void publish_standing(struct hts_kv_formation *formation,
                             const struct hts_kv_plan *plan)
{
    struct hts_kv_member *member = formation->member;
    uint64_t now_ms = ht_now_ms(formation->node);
    char name[FAULT_BYTES];

    if (plan->standing != formation->published.standing ||
        strcmp(plan->text, formation->published.text) != 0) {
        formation->published = *plan;
        formation->log_ms = now_ms + LOG_AFTER_MS;
        ht_node_set_fault(formation->node, fault_name(member->store, name),
                          plan->standing >= HTI_KV_WAITING ? plan->text : NULL);
        member->withdrawn = plan->standing >= HTI_KV_RIVALLED;
        if (member->withdrawn) {
            hts_kv_end_watches(member, "the member's directory is outdated");
        }
    }
    if (formation->log_ms != 0 &&
        (now_ms >= formation->log_ms || member->withdrawn)) {
        log_standing(formation);
    }
}

/* ---- a round ------------------------------------------------------------- */

static void pause_for(struct hts_kv_formation *formation, uint32_t ms)
{
    formation->pause_ms = ms;
    hts_kv_member_set_timer(formation->member, &formation->timer, ms);
}

/* Carries out the plan's step.  If Raft refuses a membership change, or the
 * change fails, a later round tries again. */
static void execute_step(struct hts_kv_formation *formation,
                         const struct hts_kv_plan *plan)
{
    struct hts_kv_member *member = formation->member;

    member->held = plan->step != HTI_KV_FINISH;
    switch (plan->step) {
    case HTI_KV_STAY:
        break;
    case HTI_KV_CREATE:
        ht_node_log(formation->node, HT_LOG_WARN, "HT-KV-CREATED",
                    "store=%s text=\"all members are empty, so this node "
                    "creates a new, empty store; if there was one before, "
                    "restore it (docs/restoring.md)\"",
                    member->store);
        hts_raft_renew(member->raft, true);
        break;
    case HTI_KV_DISCARD:
        ht_node_log(formation->node, HT_LOG_INFO, "HT-KV-BEGUN-AGAIN",
                    "store=%s", member->store);
        hts_raft_renew(member->raft, false);
        break;
    case HTI_KV_SET_ASIDE:
        ht_node_log(formation->node, HT_LOG_WARN, "HT-KV-SET-ASIDE",
                    "store=%s folder=lost-%016" PRIx64, member->store,
                    plan->id);
        hts_raft_renew(member->raft, false);
        break;
    case HTI_KV_ADD:
        (void)!ht_raft_add(member->raft, plan->node, true, NULL, NULL);
        break;
    case HTI_KV_REMOVE:
        if (ht_raft_remove(member->raft, plan->node, NULL, NULL) == HT_OK) {
            ht_node_log(formation->node, HT_LOG_WARN, "HT-KV-REPLACING",
                        "store=%s node=%s", member->store, plan->node);
        }
        break;
    case HTI_KV_FINISH:
        hts_kv_member_schedule_tick(member);
        break;
    }
}

/* Replies to the pending `raft create` command.  The command succeeds if this
 * round creates the store, or if an operator has chosen to keep our new store
 * even though a peer knows of another one (probation.waived). */
static void reply_to_raft_create(struct hts_kv_formation *formation,
                                 const struct hts_kv_plan *plan)
{
    Hardtack__Empty empty = HARDTACK__EMPTY__INIT;
    ht_args args = HT_REPLY_INIT;

    if (plan->step == HTI_KV_CREATE || formation->probation.waived) {
        ht_args_message(&args, &empty.base);
        (void)ht_args_reply(formation->survey.self, formation->creation, &args);
    } else {
        (void)ht_reply_error(formation->survey.self, formation->creation,
                             HT_EFAILED,
                             ht_raft_group_id(formation->member->raft) != 0
                                 ? "this node has a store already"
                                 : plan->text);
    }
    formation->creation.id = 0;
}

/* Completes a round once all reports are in: makes a plan, carries it out, and
 * schedules the next round. */
static void on_surveyed(struct hts_kv_survey *survey)
{
    struct hts_kv_formation *formation = (struct hts_kv_formation *)survey;
    struct own_report own;
    struct hts_kv_view view =
        hts_kv_survey_view(survey, build_own_report(formation, &own));
    uint64_t digest = hts_kv_view_digest(&view);
    struct hts_kv_plan plan = formation->published;
    uint32_t most_ms;

    view.steady = digest == formation->digest;
    view.forced = formation->creation.id != 0;
    view.round = formation->rounds++;
    formation->digest = digest;
    if (plan.standing != HTI_KV_SUPERSEDED) {
        hts_kv_plan(&view, &plan);
        hts_kv_probation_update(&formation->probation, &view,
                                ht_now_ms(formation->node), &plan);
    }
    formation->hears = plan.hears;
    if (view.forced && view.steady) {
        reply_to_raft_create(formation, &plan);
    }
    publish_standing(formation, &plan);
    execute_step(formation, &plan);
    most_ms = plan.standing == HTI_KV_WAITING || plan.step != HTI_KV_STAY
                  ? PAUSE_WAITING_MS
                  : PAUSE_MAX_MS;
    pause_for(formation, !view.steady ? PAUSE_MIN_MS
                         : 2 * formation->pause_ms < most_ms
                             ? 2 * formation->pause_ms
                             : most_ms);
}

static void begin_round(struct hts_kv_formation *formation)
{
    struct own_report own;
    const Report *report = build_own_report(formation, &own);
    bool everybody = (report->group == 0 && !formation->member->own.spare) ||
                     hts_kv_probation_is_open(&formation->probation,
                                              ht_now_ms(formation->node));

    formation->timer.id = 0;
    formation->survey.is_withdrawn =
        formation->published.standing == HTI_KV_RIVALLED;
    if (!hts_kv_survey_start(&formation->survey, report, everybody)) {
        pause_for(formation, PAUSE_MAX_MS);
    }
}

/* ---- the state machine wrapper ------------------------------------------- */

static struct hts_kv_formation *formation_of(void *machine)
{
    return ((struct hts_kv_member *)machine)->formation;
}

static bool is_listed(void *machine, const char *node)
{
    const struct hts_kv_list *list = &formation_of(machine)->list;

    return hts_kv_list_has(list->names, list->count, node);
}

static void on_start(void *machine, ht_raft *raft, ht_actor *self)
{
    struct hts_kv_formation *formation = formation_of(machine);

    hts_kv_machine.on_start(machine, raft, self);
    hts_raft_protect_members(raft, is_listed);
    formation->member->held = true;
    formation->survey.self = self;
    formation->survey.patient_ms = ht_now_ms(formation->node) + DIALS_MS;
    formation->run = ht_random(formation->node);
    formation->hears = true;
    formation->creation.id = 0;
    formation->timer.id = 0;
    pause_for(formation, PAUSE_MIN_MS);
}

/* Handles a change of Raft role.  A decision to let the group accept writes
 * (HTI_KV_FINISH) is valid only for the term in which it was made, so we revoke
 * it here. */
static void on_role(void *machine, ht_raft_role role, uint64_t term)
{
    formation_of(machine)->member->held = true;
    hts_kv_machine.on_role(machine, role, term);
}

/* Handles HTI_KV_WITHDRAWN, in which a peer announces that a new store has been
 * taken out of service (probation.h).  Untrusted peers are ignored. */
static void handle_withdrawn(struct hts_kv_formation *formation,
                             const ht_msg *msg,
                             ht_call call)
{
    const char *node = ht_ref_node_name(formation->node, ht_msg_from(msg));
    ht_reader reader = ht_reader_args(msg);

    if (strcmp(node, ht_node_name(formation->node)) == 0 ||
        hts_kv_survey_trusts(&formation->survey, node)) {
        hts_kv_probation_hear_withdrawn(&formation->probation,
                                        ht_read_u64(&reader),
                                        ht_now_ms(formation->node));
    }
    (void)ht_reply_ok(formation->survey.self, call, NULL, 0);
}

static ht_err
on_message(void *machine, ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct hts_kv_formation *formation = formation_of(machine);

    if (strcmp(ht_msg_variant(msg), HTI_KV_REPORT) == 0) {
        answer_report(formation, call);
    } else if (strcmp(ht_msg_variant(msg), HTI_KV_WITHDRAWN) == 0) {
        handle_withdrawn(formation, msg, call);
    } else if (strcmp(ht_msg_variant(msg), "RaftCreate") != 0) {
        return hts_kv_machine.on_message(machine, self, msg, call);
    } else if (!ht_may_administer(self, call, "RaftCreate")) {
        (void)ht_reply_error(self, call, HT_EDENIED,
                             "only an administrator may do this");
    } else if (formation->creation.id != 0) {
        (void)ht_reply_error(self, call, HT_EFAILED,
                             "HT_EBUSY: another such command is under way");
    } else {
        formation->creation = call;
    }
    return HT_OK;
}

static ht_err on_event(void *machine, ht_actor *self, const ht_event *event)
{
    struct hts_kv_formation *formation = formation_of(machine);

    if (event->kind == HT_EVENT_TIMER &&
        event->u.timer.timer.id == formation->timer.id) {
        begin_round(formation);
        return HT_OK;
    }
    return hts_kv_machine.on_event(machine, self, event);
}

/* Runs at every heartbeat, which lets us restart the rounds if their timer
 * could not be set because we were out of memory. */
static void on_status(void *machine)
{
    struct hts_kv_formation *formation = formation_of(machine);

    hts_kv_machine.on_status(machine);
    if (formation->survey.self != NULL && formation->timer.id == 0 &&
        formation->survey.open == 0) {
        pause_for(formation, PAUSE_MAX_MS);
    }
}

static void on_stop(void *machine)
{
    hts_kv_survey_clear(&formation_of(machine)->survey);
    formation_of(machine)->survey.self = NULL;
    hts_kv_machine.on_stop(machine);
}

const ht_raft_machine *
hts_kv_formation_machine(const struct hts_kv_formation *formation)
{
    return &formation->machine;
}

ht_err hts_kv_formation_new(struct hts_kv_member *member,
                            ht_node *node,
                            const ht_kv_config *config)
{
    static const struct hts_kv_plan first = {
        .standing = HTI_KV_WAITING, .text = "the store's member is starting"};
    struct hts_kv_formation *formation = calloc(1, sizeof(*formation));
    char why[400];

    if (formation == NULL) {
        return HT_ENOMEM;
    }
    if (hts_kv_list_init(&formation->list, config, why, sizeof(why)) != HT_OK) {
        hts_raft_set_error("", why);
        free(formation);
        return HT_ECONFIG;
    }
    formation->member = member;
    formation->node = node;
    formation->patient_ms = ht_now_ms(node) + PATIENCE_MS;
    formation->survey.store = member->store;
    formation->survey.on_done = on_surveyed;
    formation->machine = hts_kv_machine;
    formation->machine.on_start = on_start;
    formation->machine.on_role = on_role;
    formation->machine.on_message = on_message;
    formation->machine.on_event = on_event;
    formation->machine.on_status = on_status;
    formation->machine.on_stop = on_stop;
    member->formation = formation;
    member->own.listed = is_listed(member, ht_node_name(node));
    member->own.spare = !member->own.listed;
    publish_standing(formation, &first);
    return HT_OK;
}

void hts_kv_formation_free(struct hts_kv_formation *formation)
{
    char name[FAULT_BYTES];

    if (formation != NULL) {
        ht_node_set_fault(formation->node,
                          fault_name(formation->member->store, name), NULL);
        free(formation);
    }
}

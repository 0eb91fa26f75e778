/* SPDX-License-Identifier: Apache-2.0 */
/* service.c - implements the Subprocesses administration service.  Requests
 * contain neither paths nor code, so an administrator can run only what is
 * already configured on the node. */
#include <string.h>

#include "base/data/bytes.h"
#include "node/admin/answer.h"
#include "node/subprocess/child/catch.h"
#include "node/subprocess/child/status.h"
#include "node/subprocess/manager.h"
#include "proto/admin/admin.pb-c.h"

/* The delay before the first progress report, and the longer interval between
 * later ones. */
#define FIRST_REPORT_MS 2000
#define REPORT_MS       5000

/* Fills in a Crash message.  The message borrows its strings from `crash`. */
static void fill_crash(Hardtack__Admin__Crash *out,
                       const struct hti_crash *crash)
{
    out->at_ms = crash->at_ms;
    out->pid = crash->pid;
    out->code = (char *)crash->code;
    out->cause = (char *)hti_cause_name(crash->cause);
    out->signal =
        (char *)(crash->signal != 0 ? hti_signal_name(crash->signal) : "");
    out->status = (uint32_t)crash->status;
    out->address = (char *)crash->address;
    out->actor = (char *)crash->actor;
    out->method = (char *)crash->method;
    out->reason = (char *)crash->why;
    out->backtrace = (char *)crash->backtrace;
}

/* Stores the final reply of a change until the caller fetches it with Await. */
static void store_late_reply(struct hti_subprocess *sub,
                             const ProtobufCMessage *reply)
{
    uint8_t *packed;

    hti_bytes_fini(&sub->late_reply);
    packed = hti_bytes_add(&sub->late_reply,
                           protobuf_c_message_get_packed_size(reply));
    sub->late_ticket = packed != NULL ? sub->change.ticket : 0;
    if (packed != NULL) {
        (void)protobuf_c_message_pack(reply, packed);
    }
}

void hti_subprocesses_answer(struct hti_subprocess *sub,
                             const struct hti_change *change,
                             ht_err err,
                             const char *why,
                             const char *code,
                             const struct hti_crash *crash)
{
    Hardtack__Admin__ChangeReply out = HARDTACK__ADMIN__CHANGE_REPLY__INIT;
    Hardtack__Admin__Crash crash_out = HARDTACK__ADMIN__CRASH__INIT;

    if (change->call.id == 0 && !change->caller_is_away) {
        return;
    }
    hti_admin_set_result(&out.error, &out.reason, err, why);
    out.code = (char *)code;
    out.before = (char *)change->was;
    out.carried_actors = change->carried.actors;
    out.carried_descriptors = change->carried.descriptors;
    out.left_actors = change->carried.left;
    out.warnings = (char *)change->warnings;
    out.left_reason = (char *)change->carried.why;
    if (crash != NULL && crash->has_report) {
        fill_crash(&crash_out, crash);
        out.crash = &crash_out;
    }
    if (change->caller_is_away) {
        store_late_reply(sub, &out.base);
    } else {
        hti_admin_send(sub->manager->self, change->call, &out);
    }
}

/* ---- progress ----------------------------------------------------------- */

void hti_subprocesses_report(struct hti_subprocess *sub, uint64_t checked)
{
    Hardtack__Admin__ChangeReply out = HARDTACK__ADMIN__CHANGE_REPLY__INIT;
    struct hti_change *change = &sub->change;
    uint64_t now_ms = ht_now_ms(sub->manager->node);

    if (change->ticket != 0 && !change->caller_is_away &&
        now_ms >= change->report_ms) {
        out.ticket = change->ticket;
        out.checked = checked;
        hti_admin_send(sub->manager->self, change->call, &out);
        change->caller_is_away = true;
        change->report_ms = now_ms + REPORT_MS;
    }
}

/* Handles Await, which a caller sends with its ticket after a progress report.
 * The call either resumes waiting for the change or, if the change has ended,
 * gets the stored reply. */
static void await(struct hti_subprocess *sub, uint64_t ticket, ht_call call)
{
    Hardtack__Admin__ChangeReply *late =
        ticket != 0 && ticket == sub->late_ticket
            ? hardtack__admin__change_reply__unpack(NULL, sub->late_reply.len,
                                                    sub->late_reply.data)
            : NULL;

    if (sub->change.caller_is_away && ticket == sub->change.ticket) {
        sub->change.caller_is_away = false;
        sub->change.call = call;
    } else if (late != NULL) {
        hti_admin_send(sub->manager->self, call, late);
    } else {
        (void)ht_reply_error(sub->manager->self, call, HT_EFAILED,
                             "the result of the change is no longer known");
    }
    hardtack__admin__change_reply__free_unpacked(late, NULL);
}

/* ---- List --------------------------------------------------------------- */

static const char *state_of(const struct hti_subprocess *sub)
{
    const struct hti_change *change = &sub->change;

    if (sub->serving == NULL) {
        return sub->present == NULL ? "starting" : "restarting";
    }
    if (change->stage == HTI_CHANGE_NONE || change->kind == HTI_CHANGE_CHECK ||
        change->kind == HTI_CHANGE_TRIAL) {
        return "running";
    }
    return change->stage == HTI_CHANGE_ON_PROBATION ? "probation" : "upgrading";
}

static void fill_process(Hardtack__Admin__Subprocess *out,
                         const struct hti_process *process)
{
    pid_t pid = process->joined != 0 ? process->joined : process->spawned.pid;

    out->pid = (uint64_t)pid;
    out->memory = hti_status_resident_bytes(pid);
    out->uptime_ms =
        ht_now_ms(process->of->manager->node) - process->started_ms;
}

static void fill_subprocess(struct hti_arena *memory,
                            Hardtack__Admin__Subprocess *out,
                            const struct hti_subprocess *sub)
{
    const ht_subprocess_spec *spec =
        sub->present != NULL ? sub->present->spec : sub->spec;
    uint32_t probation_ms = sub->spec->probation_ms;

    out->name = (char *)sub->name;
    out->state = (char *)state_of(sub);
    out->memory_max = spec->memory_bytes;
    out->path = (char *)hti_spec_path(spec);
    out->code = sub->present != NULL ? sub->present->hash : out->code;
    out->before = sub->before != NULL ? sub->before->hash : out->before;
    out->restarts = sub->counts.restarts;
    out->crashes = sub->counts.crashes;
    out->upgrades = sub->counts.upgrades;
    out->rollbacks = sub->counts.rollbacks;
    out->draining = hti_subprocess_draining(sub);
    /* The longest that an upgrade can take without reporting progress: the file
     * is read, the new version starts, the old process finishes its work, the
     * new version takes over and goes through probation, and the previous
     * version restarts. */
    out->change_ms = 5 * (uint64_t)sub->manager->server->settings->c.drain_ms +
                     (probation_ms != HT_INFINITE ? probation_ms : 0) +
                     HTI_READING_MS;
    if (sub->serving != NULL) {
        fill_process(out, sub->serving);
    }
    for (size_t i = 0; i < HTI_CRASHES_KEPT && sub->crashes[i] != NULL; i++) {
        Hardtack__Admin__Crash *crash =
            hti_arena_add(memory, &out->latest, &out->n_latest,
                          &hardtack__admin__crash__descriptor);

        if (crash != NULL) {
            fill_crash(crash, sub->crashes[i]);
        }
    }
}

static void list(struct hti_manager *manager, const char *name, ht_call call)
{
    Hardtack__Admin__SubprocessesReply out =
        HARDTACK__ADMIN__SUBPROCESSES_REPLY__INIT;
    const struct hti_asked asked = {
        .self = manager->self, .call = call, .memory = hti_arena_new(SIZE_MAX)};
    const struct hti_subprocess *sub;

    TAILQ_FOREACH (sub, &manager->subprocesses, link) {
        Hardtack__Admin__Subprocess *one =
            asked.memory == NULL || sub->stops ||
                    (name[0] != '\0' && strcmp(name, sub->name) != 0)
                ? NULL
                : hti_arena_add(asked.memory, &out.subprocesses,
                                &out.n_subprocesses,
                                &hardtack__admin__subprocess__descriptor);

        if (one != NULL) {
            fill_subprocess(asked.memory, one, sub);
        }
    }
    hti_admin_answer(&asked, asked.memory != NULL ? &out : NULL);
    hti_arena_free(asked.memory);
}

/* ---- the handler -------------------------------------------------------- */

static void begin_change(struct hti_subprocess *sub,
                         const char *method,
                         const Hardtack__Admin__SubprocessRequest *in,
                         ht_call call)
{
    hti_change_begin(sub,
                     hti_begins(method, "Upgrade")     ? HTI_CHANGE_UPGRADE
                     : strcmp(method, "Rollback") == 0 ? HTI_CHANGE_ROLLBACK
                     : strcmp(method, "Try") == 0      ? HTI_CHANGE_TRIAL
                                                       : HTI_CHANGE_CHECK,
                     in->code, strcmp(method, "UpgradeStrictly") == 0, call,
                     NULL);
    /* Issue a progress ticket only if the change is in progress.  A change that
     * was refused has already been replied to. */
    if (in->takes_progress && sub->change.call.id == call.id) {
        sub->change.ticket = ++sub->tickets;
        sub->change.report_ms = ht_now_ms(sub->manager->node) + FIRST_REPORT_MS;
    }
}

static void change(struct hti_manager *manager,
                   const char *method,
                   const Hardtack__Admin__SubprocessRequest *in,
                   ht_call call)
{
    Hardtack__Admin__ChangeReply out = HARDTACK__ADMIN__CHANGE_REPLY__INIT;
    struct hti_subprocess *sub = hti_manager_find(manager, in->name);

    if (!ht_may_administer(manager->self, call, method)) {
        (void)ht_reply_error(manager->self, call, HT_EDENIED,
                             "only an administrator may change a subprocess");
    } else if (sub == NULL) {
        hti_admin_set_result(&out.error, &out.reason, HT_ENOENT,
                             "there is no such subprocess");
        hti_admin_send(manager->self, call, &out);
    } else if (strcmp(method, "Await") == 0) {
        await(sub, in->ticket, call);
    } else {
        begin_change(sub, method, in, call);
    }
}

ht_err hti_subprocesses_serve(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *method = ht_msg_variant(msg);
    ht_reader reader = ht_reader_args(msg);
    Hardtack__Admin__SubprocessRequest *in;
    ht_err err = HT_OK;

    if (call.id == 0 ||
        protobuf_c_service_descriptor_get_method_by_name(
            &hardtack__admin__subprocesses__descriptor, method) == NULL) {
        return HT_ENOVARIANT;
    }
    in = (void *)ht_read_message(
        &reader, &hardtack__admin__subprocess_request__descriptor);
    if (ht_read_end(&reader) != HT_OK || in == NULL) {
        err = HT_EARGS;
    } else if (strcmp(method, "List") == 0) {
        list(ht_state(self), in->name, call);
    } else {
        change(ht_state(self), method, in, call);
    }
    protobuf_c_message_free_unpacked((ProtobufCMessage *)in, NULL);
    return err;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* crash.c - decides what becomes of the requests that were running in a process
 * when it ended.
 *
 * The request that has caused the crash is *guilty*.  It fails, and its entity
 * gives the same answer for a while.  All other requests go back to the head of
 * their queues.  The manager has taken none of their changes, because an actor
 * sends those together with the answer, so they can simply run again.
 *
 * A crash report names the guilty request.  Without a report, each running
 * request gets a *strike* and becomes a suspect.  send/gate.c repeats the
 * suspects one at a time, and a later crash convicts one of them. */
#include "addons/entity/host/host.h"
#include "addons/entity/subprocess/parent/isolation.h"
#include "addons/entity/work/request.h"
#include "base/text/utf8.h"

/* A suspect that ran beside other requests is convicted with this many earlier
 * strikes, if none of the others was a suspect. */
#define STRIKES_AMONG_OTHERS 2
/* Any suspect is convicted with this many, so that the crashes come to an
 * end. */
#define STRIKES_MAX 5
/* A request may cause a crash that is blamed on something else, such as a plain
 * actor that it calls.  So no request runs into more crashes than this.  The
 * limit of a post is lower, because a post that fails is sent again. */
#define CRASHES_MAX      64
#define POST_CRASHES_MAX 8
/* The next suspect begins beside a slow one after its share of TRIALS_MS, which
 * is below the usual timeout of a call, but after HTE_SUSPECTS_MS at the
 * latest. */
#define TRIALS_MS     3000

#define REQUEST(link) HTE_REQUEST_OF(link, in_stage)

struct verdict {
    bool crashed;
    /* The request that is known to be guilty; NULL if none is. */
    const struct hte_request *guilty;
    /* The requests of this entity become suspects, or all requests do. */
    const struct hte_entity *suspect;
    bool all_suspect;
    /* The suspects with at least this many earlier strikes are guilty. */
    unsigned strikes;
};

/* ---- finding the guilty request ------------------------------------------ */

/* An earlier actor of the entity may still be ending under the same label.  The
 * manager may not have heard of the present actor's pid yet. */
static bool is_blamed(const struct hte_entity *e, const ht_process_event *ended)
{
    char name[HTE_KEY_MAX];

    if (e->running.count == 0) {
        return false;
    }
    return e->actor.pid != 0 && ended->actor.pid != 0
               ? e->actor.pid == ended->actor.pid
               : strcmp(hte_entity_name(e, name), ended->label) == 0;
}

/* A report without a tag comes from a callback such as init or a timer's.  That
 * callback belongs to the entity's call, if the entity has only one. */
static struct verdict read_report(const struct hte_process *process,
                                  const ht_process_event *ended)
{
    for (const struct hte_isolated *isolated = process->awake; isolated != NULL;
         isolated = isolated->hh.next) {
        const struct hte_entity *e = isolated->entity;
        struct verdict verdict = {.strikes = STRIKES_MAX};

        if (is_blamed(e, ended)) {
            verdict.guilty = e->running.count == 1
                                 ? REQUEST(e->running.first)
                                 : hte_request_running(e, ended->tag);
            verdict.suspect = verdict.guilty == NULL ? e : NULL;
            return verdict;
        }
    }
    return (struct verdict){0};
}

static struct verdict guess(const struct hte_process *process)
{
    size_t running = 0, repeated = 0;

    for (const struct hte_isolated *isolated = process->awake; isolated != NULL;
         isolated = isolated->hh.next) {
        for (struct hte_queue_node *s = isolated->entity->running.first;
             s != NULL; s = s->next) {
            running++;
            repeated += REQUEST(s)->strikes > 0;
        }
    }
    return (struct verdict){.all_suspect = true,
                            .strikes = running == 1    ? 1
                                       : repeated == 1 ? STRIKES_AMONG_OTHERS
                                                       : STRIKES_MAX};
}

/* After a rollback, the old code gets the call that the new code crashed on. */
static struct verdict find_verdict(const struct hte_process *process,
                                   const ht_process_event *ended)
{
    struct verdict verdict;

    if (ended->why.kind != HT_EXIT_FAILED || ended->rolled_back) {
        return (struct verdict){0};
    }
    verdict = ended->has_report &&
                      (!ht_ref_is_none(ended->actor) || ended->label[0] != '\0')
                  ? read_report(process, ended)
                  : guess(process);
    verdict.crashed = true;
    return verdict;
}

/* ---- carrying the verdict out -------------------------------------------- */

/* HT_ENODEDOWN makes a post's sender count the crash, as if a node had died. */
static void
convict(struct hte_entity *e, struct hte_request *request, const char *reason)
{
    hte_entity_pause(e, reason);
    hte_request_answer(e, request,
                       request->kind == KIND(POST) ? HT_ENODEDOWN : HT_EFAILED,
                       hti_bytes_of(reason));
}

static void judge_entity(struct hte_entity *e,
                         const struct verdict *verdict,
                         const char *reason)
{
    struct hte_subprocess *subprocess = e->type->isolation->subprocess;
    bool suspect = verdict->all_suspect || verdict->suspect == e;

    for (struct hte_queue_node *s = e->running.first, *next; s != NULL;
         s = next) {
        struct hte_request *request = REQUEST(s);

        next = s->next;
        request->crashes += verdict->crashed;
        if (request == verdict->guilty ||
            request->crashes >= (request->kind == KIND(POST) ? POST_CRASHES_MAX
                                                             : CRASHES_MAX) ||
            (suspect && request->strikes >= verdict->strikes)) {
            convict(e, request, reason);
        } else if (suspect) {
            subprocess->suspects += request->strikes++ == 0;
        }
    }
    hte_requests_rewind(e);
    hte_entity_ended(e);
    hte_entity_mark(e);
}

static void make_seniors(struct hte_subprocess *subprocess)
{
    for (const struct hte_type *type = subprocess->manager->types; type != NULL;
         type = type->hh.next) {
        if (type->isolation == NULL ||
            type->isolation->subprocess != subprocess) {
            continue;
        }
        for (struct hte_queue_node *s = type->waiting.first; s != NULL;
             s = s->next) {
            struct hte_request *request = HTE_REQUEST_OF(s, in_type);

            subprocess->seniors += !request->senior;
            request->senior = true;
        }
    }
}

void hte_crash_judge(struct hte_process *process, const ht_process_event *ended)
{
    const struct verdict verdict = find_verdict(process, ended);
    char reason[512];

    (void)hti_utf8_copy(reason, sizeof(reason), ended->why.text, SIZE_MAX);
    while (process->awake != NULL) {
        judge_entity(process->awake->entity, &verdict, reason);
    }
    if (verdict.crashed) {
        make_seniors(process->subprocess);
        hte_crash_begin_trials(process->subprocess);
    }
}

void hte_crash_begin_trials(struct hte_subprocess *subprocess)
{
    subprocess->trial = NULL;
    subprocess->trial_ms =
        hte_min(HTE_SUSPECTS_MS, TRIALS_MS / (subprocess->suspects + 1));
    subprocess->since_ms = hte_now(subprocess->manager);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* queue_details.c - lists a job queue's lanes or schedules.  See
 * queue_details.h. */
#include "addons/gateway/dashboard/queue_details.h"

#include <hardtack/jobs.h>
#include <sys/param.h>

#include "addons/gateway/dashboard/forward.h"
#include "addons/view/queues.h"
#include "base/text/utf8.h"

#define ROWS_MAX 100
#define LIST_MS  5000

typedef Hardtack__Dashboard__QueueSchedule QueueSchedule;
typedef Hardtack__Jobs__ListedLane ListedLane;

/* Copies only what describes the schedule.  The rest of its job, such as the
 * last error, is not for the dashboard's clients. */
static QueueSchedule schedule_of(const Hardtack__Jobs__Job *job, bool with_name)
{
    QueueSchedule out = HARDTACK__DASHBOARD__QUEUE_SCHEDULE__INIT;

    if (job != NULL && job->schedule != NULL) {
        out.key = with_name || job->schedule->is_declared ? job->key : out.key;
        out.service = job->service;
        out.method = job->method;
        out.schedule = job->schedule;
    }
    return out;
}

static void send_page(const Hardtack__Jobs__Page *page,
                      bool with_names,
                      ProtobufCClosure reply,
                      void *call)
{
    Hardtack__Dashboard__QueueDetails out =
        HARDTACK__DASHBOARD__QUEUE_DETAILS__INIT;
    QueueSchedule schedules[ROWS_MAX], *schedule_list[ROWS_MAX];
    ListedLane lanes[ROWS_MAX], *lane_list[ROWS_MAX];

    out.schedules = schedule_list;
    out.n_schedules = MIN(page->n_jobs, ROWS_MAX);
    for (size_t i = 0; i < out.n_schedules; i++) {
        schedules[i] = schedule_of(page->jobs[i]->job, with_names);
        schedule_list[i] = &schedules[i];
    }
    out.lanes = lane_list;
    out.n_lanes = MIN(page->n_lanes, ROWS_MAX);
    for (size_t i = 0; i < out.n_lanes; i++) {
        lanes[i] = *page->lanes[i];
        lanes[i].name = with_names ? lanes[i].name : (char *)"";
        lane_list[i] = &lanes[i];
    }
    out.more = page->next[0] != '\0';
    reply(&out.base, call);
}

static void
send_named(ProtobufCMessage *page, ProtobufCClosure reply, void *call)
{
    send_page((Hardtack__Jobs__Page *)page, true, reply, call);
}

static void
send_unnamed(ProtobufCMessage *page, ProtobufCClosure reply, void *call)
{
    send_page((Hardtack__Jobs__Page *)page, false, reply, call);
}

#define LIST(send)                                                             \
    {.actor = HT_ENTITIES,                                                     \
     .method = "Call",                                                         \
     .answer = &hardtack__jobs__page__descriptor,                              \
     .timeout_ms = LIST_MS,                                                    \
     .missing = "no connected node hosts job queues",                          \
     .is_to_entity = true,                                                     \
     .convert = (send)}

void gw_queue_details(unsigned *count,
                      struct gw_queue_details what,
                      Hardtack__Dashboard__QueueDetails_Closure reply,
                      void *call)
{
    static const struct gw_forward_method named = LIST(send_named),
                                          unnamed = LIST(send_unnamed);
    Hardtack__Entity__CallRequest request =
        HARDTACK__ENTITY__CALL_REQUEST__INIT;
    Hardtack__Jobs__Range range = HARDTACK__JOBS__RANGE__INIT;
    char name[sizeof(HT_JOBS_TYPE "/") + HTV_QUEUE_NAME_BYTES];
    ht_args args = HT_ARGS_INIT;

    (void)hti_utf8_format(name, sizeof(name), HT_JOBS_TYPE "/%s", what.queue);
    range.table = (char *)what.table;
    range.limit = ROWS_MAX;
    ht_args_message(&args, &range.base);
    request.name = name;
    request.method = (char *)"List";
    request.args = (ProtobufCBinaryData){args.len, args.data};
    if (args.err != HT_OK) {
        ht_fail(call, HT_EFAILED, ht_strerror(args.err));
    } else {
        gw_forward(count, what.with_names ? &named : &unnamed, what.node,
                   what.via, &request.base, (ProtobufCClosure)reply, call);
    }
    ht_args_fini(&args);
}

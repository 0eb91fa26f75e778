/* SPDX-License-Identifier: Apache-2.0 */
/* census.c - lists and counts the job queues.  See census.h. */
#include "addons/view/census.h"

#include <hardtack/jobs.h>
#include <hardtack/message.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "addons/view/label.h"
#include "addons/view/relay.h"
#include "addons/view/survey_internal.h"
#include "base/data/bytes.h"
#include "base/text/node_name.h"
#include "base/text/utf8.h"

#define IDS_PAGE  500
#define ANSWER_MS 5000
/* We keep each queue's reply to Count, so its size needs a limit. */
#define TOTALS_BYTES_MAX 1024
/* The maximum number of Count calls in flight. */
#define CALLS_MAX 32
/* The time between the starts of two passes is at least PERIOD_MS_MIN, and at
 * least QUEUE_MS for each queue.  That limits the load on a large cluster. */
#define PERIOD_MS_MIN 1000
#define QUEUE_MS      4
/* Once a pass has overrun its period by this long, the queues that it has not
 * reached count as out of date. */
#define OVERRUN_MS 5000
#define NO_CALLER  "no node that is up can call entities"

struct htv_census {
    ht_actor *self;
    struct htv_survey *survey;
    struct htv_queues *queues;
    /* The node that makes the calls for us, or "" if there is none. */
    char caller[HTI_NODE_NAME_BYTES_MAX + 1];
    bool has_host;    /* a node that is up hosts queues */
    bool is_between;  /* the caller is the node between us and that host */
    bool must_relay;  /* such a caller has turned out not to know the queues */
    bool has_counted; /* a pass has ended since the table was emptied */
    bool is_running;  /* a pass is in progress */
    uint64_t pass;    /* the number of the current or last pass */
    uint64_t began_ms;
    /* The names that this pass has listed so far.  They enter the table
     * together, so that it stays sorted. */
    struct htv_queues listed;
    char after[HTV_QUEUE_NAME_BYTES]; /* the last of those names */
    struct htv_queue *next;           /* the next queue to count */
    size_t calls;                     /* Count calls in flight */
};

/* The context of a Count call.  No queue is removed while one is in flight. */
struct count {
    struct htv_census *census;
    struct htv_queue *queue;
};

static uint64_t now_ms(const struct htv_census *c)
{
    return ht_now_ms(ht_actor_node(c->self));
}

static void set_error(char to[HTV_QUEUE_ERROR_BYTES], const char *text)
{
    hti_utf8_copy_printable(to, HTV_QUEUE_ERROR_BYTES, text, strlen(text));
}

/* ---- calling ------------------------------------------------------------- */

/* Ranks a node as a caller: 3 if it owns queues, 2 if it only offers to, 1 if
 * it uses other entities and is connected to us, and otherwise 0. */
static int rank_of(const struct htv_seen *seen)
{
    const Hardtack__Admin__StatusReply *status = htv_seen_status(seen);
    bool uses_entities = false;

    for (size_t i = 0; i < status->n_metrics; i++) {
        const Hardtack__Admin__Metric *metric = status->metrics[i];

        if (strcmp(metric->name, "hardtack_entity_shards") == 0 &&
            strstr(metric->labels, "type=\"" HT_JOBS_TYPE "\"") != NULL) {
            return metric->value > 0 ? 3 : 2;
        }
        uses_entities |= hti_begins(metric->name, "hardtack_entity_");
    }
    return uses_entities && seen->via[0] == '\0';
}

/* Chooses the best node.  If we are not connected to it, we use the entity
 * manager of the node in between, as `hardtack jobs` would.  Having that node
 * relay the calls is a last resort, because it logs each one. */
static void choose_caller(struct htv_census *c)
{
    const char *name = "";
    int best = 0;

    for (const struct htv_seen *seen = c->survey->nodes;
         seen != NULL && best < 3; seen = seen->hh.next) {
        int rank = rank_of(seen);

        if (rank > best) {
            best = rank;
            c->is_between = seen->via[0] != '\0' && !c->must_relay;
            name = c->is_between ? seen->via : seen->name;
        }
    }
    (void)hti_utf8_copy(c->caller, sizeof(c->caller), name, SIZE_MAX);
    c->has_host = best >= 2;
}

const char *htv_census_caller(const struct htv_census *c)
{
    return c->caller[0] != '\0' ? c->caller : NULL;
}

/* Calls the caller's entity manager.  Returns NULL if the call has started, and
 * otherwise the reason why not. */
static const char *call(struct htv_census *c,
                        const char *method,
                        const ProtobufCMessage *request,
                        ht_reply_fn on_reply,
                        void *arg,
                        void (*drop)(void *arg))
{
    const struct htv_route route = {.via = htv_survey_via(c->survey, c->caller),
                                    .node = c->caller,
                                    .actor = HT_ENTITIES,
                                    .method = method,
                                    .timeout_ms = ANSWER_MS,
                                    .relayed_ms = ANSWER_MS};
    ht_err err;

    if (c->caller[0] == '\0') {
        return NO_CALLER;
    }
    err = htv_relay_call(c->self, &route, request, on_reply, arg, drop);
    return err == HT_OK ? NULL : ht_strerror(err);
}

static void *read_reply(const ht_reply *reply,
                        const ProtobufCMessageDescriptor *type)
{
    ht_reader reader = ht_reader_reply(reply);

    return reply->err == HT_OK ? ht_read_message(&reader, type) : NULL;
}

static const char *why_unread(const ht_reply *reply)
{
    return reply->err != HT_OK ? htv_reply_reason(reply)
                               : "the answer is malformed";
}

void *htv_entity_reply(const ht_reply *reply,
                       const ProtobufCMessageDescriptor *type)
{
    Hardtack__Entity__CallReply *outer =
        read_reply(reply, &hardtack__entity__call_reply__descriptor);
    void *inner = outer != NULL
                      ? read_reply(&(ht_reply){.data = outer->data.data,
                                               .len = outer->data.len,
                                               .reason = ""},
                                   type)
                      : NULL;

    ht_message_free(outer);
    return inner;
}

/* ---- counting ------------------------------------------------------------ */

static void count_more(struct htv_census *c);

static void on_counted(ht_actor *, const ht_reply *reply, void *arg)
{
    const struct count *count = arg;
    struct htv_census *c = count->census;
    struct htv_queue *queue = count->queue;
    Hardtack__Jobs__Totals *totals =
        reply->len <= TOTALS_BYTES_MAX
            ? htv_entity_reply(reply, &hardtack__jobs__totals__descriptor)
            : NULL;

    set_error(queue->error, totals != NULL ? "" : why_unread(reply));
    if (totals != NULL) {
        /* Only operators may see the names of lanes. */
        if (totals->held_up_lane[0] != '\0') {
            totals->held_up_lane[0] = '\0';
        }
        ht_message_free(queue->totals);
        queue->totals = totals;
        queue->counted_ms = now_ms(c);
    }
    queue->asked_pass = c->pass;
    c->calls--;
    count_more(c);
}

static void count_one(struct htv_census *c, struct htv_queue *queue)
{
    Hardtack__Entity__CallRequest request =
        HARDTACK__ENTITY__CALL_REQUEST__INIT;
    char name[sizeof(HT_JOBS_TYPE "/") + HTV_QUEUE_NAME_BYTES];
    const Hardtack__Empty empty = HARDTACK__EMPTY__INIT;
    ht_args args = HT_ARGS_INIT;
    struct count *count = malloc(sizeof(*count));
    const char *why = ht_strerror(HT_ENOMEM);

    (void)hti_utf8_format(name, sizeof(name), HT_JOBS_TYPE "/%s", queue->name);
    request.name = name;
    request.method = (char *)"Count";
    ht_args_message(&args, &empty.base);
    request.args = (ProtobufCBinaryData){args.len, args.data};
    if (count != NULL && args.err == HT_OK) {
        *count = (struct count){c, queue};
        why = call(c, "Call", &request.base, on_counted, count, free);
    }
    ht_args_fini(&args);
    if (why == NULL) {
        c->calls++;
        return;
    }
    free(count);
    set_error(queue->error, why);
    queue->asked_pass = c->pass;
}

/* Starts as many Count calls as may be in flight.  Ends the pass once none
 * remain. */
static void count_more(struct htv_census *c)
{
    for (; c->next != NULL && c->calls < CALLS_MAX;
         c->next = c->next->hh.next) {
        count_one(c, c->next);
    }
    if (c->calls == 0) {
        c->is_running = c->queues->is_counting = false;
        c->has_counted = true;
    }
}

/* ---- listing ------------------------------------------------------------- */

/* Lists the queues that have workers.  A queue is not stored until its first
 * job, so until then it is known only from its host's metrics. */
static void list_served(struct htv_census *c, const struct htv_seen *seen)
{
    const Hardtack__Admin__StatusReply *status = htv_seen_status(seen);
    char name[HTV_LABEL_BYTES];

    for (size_t i = 0; i < status->n_metrics; i++) {
        const Hardtack__Admin__Metric *metric = status->metrics[i];

        if (strcmp(metric->name, "hardtack_jobs_workers") == 0 &&
            metric->value > 0 && htv_label(metric->labels, "queue", name)) {
            (void)htv_queues_add(&c->listed, name);
        }
    }
}

/* Removes the queues that are gone from the table, and adds the new ones.
 * Nothing is removed unless the listing `is_whole`. */
static void update_table(struct htv_census *c, bool is_whole)
{
    struct htv_queue *queue;

    for (queue = c->queues->all; queue != NULL; queue = queue->hh.next) {
        if (!is_whole || htv_queues_find(&c->listed, queue->name) != NULL) {
            queue->listed_pass = c->pass;
        }
    }
    htv_queues_prune(c->queues, c->pass);
    for (queue = c->listed.all; queue != NULL; queue = queue->hh.next) {
        (void)htv_queues_add(c->queues, queue->name);
    }
    htv_queues_prune(c->queues, 0);
}

/* Ends the listing, and starts to count.  `why` says why the listing has
 * failed, or is NULL. */
static void end_listing(struct htv_census *c, const char *why)
{
    for (const struct htv_seen *seen = c->survey->nodes; seen != NULL;
         seen = seen->hh.next) {
        list_served(c, seen);
    }
    set_error(c->queues->error, why != NULL ? why : c->listed.error);
    update_table(c, why == NULL);
    htv_queues_prune(&c->listed, UINT64_MAX);
    c->queues->is_counting = false;
    for (struct htv_queue *q = c->queues->all; q != NULL; q = q->hh.next) {
        c->queues->is_counting |= q->asked_pass == 0;
    }
    c->next = c->queues->all;
    count_more(c);
}

/* Ends a listing that has found no sign of job queues.  That is a failure only
 * if we know of some. */
static void end_without_queues(struct htv_census *c, const char *why)
{
    end_listing(c, c->queues->all != NULL || c->has_host ? why : NULL);
}

static void list_page(struct htv_census *c);

static void on_ids(ht_actor *, const ht_reply *reply, void *arg)
{
    struct htv_census *c = arg;
    Hardtack__Entity__IdsReply *page =
        read_reply(reply, &hardtack__entity__ids_reply__descriptor);
    unsigned before = HASH_COUNT(c->listed.all);

    for (size_t i = 0; page != NULL && i < page->n_ids; i++) {
        (void)htv_queues_add(&c->listed, page->ids[i]);
        (void)hti_utf8_copy(c->after, sizeof(c->after), page->ids[i], SIZE_MAX);
    }
    if (c->is_between && !c->must_relay &&
        (reply->err == HT_ENOPROC || reply->err == HT_EARGS)) {
        c->must_relay = true;
        choose_caller(c);
        list_page(c);
    } else if (reply->err == HT_EARGS) { /* no node has ever hosted queues */
        end_without_queues(c, why_unread(reply));
    } else if (page == NULL) {
        end_listing(c, why_unread(reply));
    } else if (page->more && HASH_COUNT(c->listed.all) > before) {
        list_page(c);
    } else {
        end_listing(c, NULL);
    }
    ht_message_free(page);
}

static void list_page(struct htv_census *c)
{
    Hardtack__Entity__IdsRequest request = HARDTACK__ENTITY__IDS_REQUEST__INIT;
    const char *why;

    request.type = (char *)HT_JOBS_TYPE;
    request.after = c->after;
    request.limit = IDS_PAGE;
    why = call(c, "Ids", &request.base, on_ids, c, NULL);
    if (why != NULL) {
        end_without_queues(c, why);
    }
}

/* ---- passes -------------------------------------------------------------- */

static uint64_t period_ms(const struct htv_census *c)
{
    return MAX(PERIOD_MS_MIN, (uint64_t)QUEUE_MS * HASH_COUNT(c->queues->all));
}

static void begin_pass(struct htv_census *c)
{
    c->is_running = true;
    c->pass++;
    c->began_ms = now_ms(c);
    c->after[0] = c->listed.error[0] = '\0';
    c->queues->is_counting = !c->has_counted && c->has_host;
    list_page(c);
}

/* Marks the queues that an overrunning pass has not counted yet. */
static void mark_overdue(struct htv_census *c)
{
    for (struct htv_queue *q = c->queues->all; q != NULL; q = q->hh.next) {
        if (q->asked_pass != c->pass && q->error[0] == '\0') {
            set_error(q->error, "it is waiting to be counted");
        }
    }
}

static void empty_table(struct htv_census *c)
{
    htv_queues_prune(c->queues, UINT64_MAX);
    c->queues->error[0] = '\0';
    c->queues->is_counting = true;
    c->has_counted = c->must_relay = false;
}

void htv_census_update(struct htv_census *c, bool is_wanted)
{
    uint64_t elapsed_ms = now_ms(c) - c->began_ms;

    if (htv_survey_rounds(c->survey) == 0) {
        return;
    }
    if (is_wanted) {
        choose_caller(c);
    }
    if (c->is_running) {
        if (elapsed_ms > period_ms(c) + OVERRUN_MS) {
            mark_overdue(c);
        }
    } else if (!is_wanted) {
        empty_table(c);
    } else if (!c->has_counted || elapsed_ms >= period_ms(c)) {
        begin_pass(c);
    }
}

struct htv_census *htv_census_new(ht_actor *self, struct htv_survey *survey)
{
    struct htv_census *c = calloc(1, sizeof(*c));

    if (c != NULL) {
        c->self = self;
        c->survey = survey;
        c->queues = &survey->queues;
        empty_table(c);
    }
    return c;
}

void htv_census_free(struct htv_census *c)
{
    if (c != NULL) {
        htv_queues_prune(&c->listed, UINT64_MAX);
        free(c);
    }
}

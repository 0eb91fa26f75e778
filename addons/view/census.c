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

#define SCAN_PAGE 500
#define ANSWER_MS 5000
/* We keep each queue's reply to Count, so its size needs a limit. */
#define TOTALS_BYTES_MAX 1024
/* The maximum number of Count calls in flight. */
#define CALLS_MAX 32
/* The time between the starts of two passes is at least PERIOD_MS_MIN, and at
 * least QUEUE_MS for each queue.  That limits the load on a large cluster. */
#define PERIOD_MS_MIN 1000
#define QUEUE_MS      4
/* That time after the listing was denied.  Its receiver logs each denial. */
#define DENIED_MS 60000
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
    bool is_denied;   /* the last listing was denied */
    bool is_running;  /* a pass is in progress */
    uint64_t pass;    /* the number of the current or last pass */
    uint64_t began_ms;
    /* The queues that this pass has listed so far, with the totals of those
     * that are idle.  They enter the table together, so that it stays sorted.
     */
    struct htv_queues listed;
    char after[HTV_QUEUE_NAME_BYTES]; /* where the next page starts */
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
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the call owns `count` */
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
        if (!c->next->is_idle) {
            count_one(c, c->next);
        }
    }
    if (c->calls == 0) {
        c->is_running = c->queues->is_counting = false;
        c->has_counted = true;
    }
}

/* ---- listing ------------------------------------------------------------- */

/* Lists a stored queue.  It is idle unless its record shows any sign of work.
 */
static void list_stored(struct htv_census *c,
                        const Hardtack__Entity__Entry *entry)
{
    struct htv_queue *queue = htv_queues_add(&c->listed, entry->id);
    Hardtack__Jobs__State *state =
        hardtack__jobs__state__unpack(NULL, entry->data.len, entry->data.data);

    if (queue != NULL && queue->totals == NULL && state != NULL &&
        entry->fault[0] == '\0' && entry->last_post == 0 && !state->is_paused &&
        (state->pending | state->failed | state->undelivered) == 0) {
        queue->totals =
            hardtack__jobs__totals__unpack(NULL, 0, (const uint8_t *)"");
        queue->is_idle = queue->totals != NULL;
    }
    ht_message_free(state);
}

/* Lists the queues for which a node's metrics show workers or jobs.  A queue is
 * not stored until its first job, and its workers never are.  Returns false if
 * the node has left out some queues that have workers. */
static bool list_awake(struct htv_census *c, const struct htv_seen *seen)
{
    const Hardtack__Admin__StatusReply *status = htv_seen_status(seen);
    char name[HTV_LABEL_BYTES];
    struct htv_queue *queue;

    for (size_t i = 0; i < status->n_metrics; i++) {
        const Hardtack__Admin__Metric *metric = status->metrics[i];

        if (hti_begins(metric->name, "hardtack_jobs_") && !metric->counter &&
            metric->value > 0 && htv_label(metric->labels, "queue", name) &&
            (queue = htv_queues_add(&c->listed, name)) != NULL) {
            queue->is_idle = false;
        }
    }
    for (size_t i = 0;
         seen->state == HTI_SEEN_UP && i < seen->now.look->n_cut_metrics; i++) {
        if (strcmp(seen->now.look->cut_metrics[i], "hardtack_jobs_workers") ==
            0) {
            return false;
        }
    }
    return true;
}

/* Gives a queue of the table the totals from the listing, if it is idle.  One
 * that had workers is counted once more, in case its host is silent. */
static void update_queue(struct htv_census *c,
                         struct htv_queue *queue,
                         struct htv_queue *listed,
                         bool knows_workers)
{
    queue->is_idle = listed->is_idle && knows_workers &&
                     (queue->totals == NULL || queue->totals->workers == 0);
    if (queue->is_idle) {
        ht_message_free(queue->totals);
        queue->totals = listed->totals;
        listed->totals = NULL;
        queue->counted_ms = c->began_ms;
        queue->asked_pass = c->pass;
        queue->error[0] = '\0';
    }
}

/* Removes the queues that are gone from the table, and adds the new ones.
 * Nothing is removed if the listing has failed, for the reason `why`. */
static void update_table(struct htv_census *c, const char *why)
{
    struct htv_queue *queue;
    bool knows_workers = c->has_host;

    for (const struct htv_seen *seen = c->survey->nodes; seen != NULL;
         seen = seen->hh.next) {
        knows_workers &= list_awake(c, seen);
    }
    for (queue = c->queues->all; queue != NULL; queue = queue->hh.next) {
        if (why != NULL || htv_queues_find(&c->listed, queue->name) != NULL) {
            queue->listed_pass = c->pass;
        }
        if (why != NULL && queue->is_idle) {
            set_error(queue->error, why);
        }
    }
    set_error(c->queues->error, why != NULL ? why : c->listed.error);
    htv_queues_prune(c->queues, c->pass);
    for (auto listed = c->listed.all; listed != NULL;
         listed = listed->hh.next) {
        if ((queue = htv_queues_add(c->queues, listed->name)) != NULL) {
            update_queue(c, queue, listed, knows_workers);
        }
    }
    htv_queues_prune(c->queues, 0);
}

/* Ends the listing, and starts to count.  `why` says why the listing has
 * failed, or is NULL. */
static void end_listing(struct htv_census *c, const char *why)
{
    update_table(c, why);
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

static void on_page(ht_actor *, const ht_reply *reply, void *arg)
{
    struct htv_census *c = arg;
    Hardtack__Entity__ScanReply *page =
        read_reply(reply, &hardtack__entity__scan_reply__descriptor);

    for (size_t i = 0; page != NULL && i < page->n_entries; i++) {
        list_stored(c, page->entries[i]);
    }
    c->is_denied = reply->err == HT_EDENIED;
    if (c->is_between && !c->must_relay &&
        (reply->err == HT_ENOPROC || reply->err == HT_EARGS)) {
        c->must_relay = true;
        choose_caller(c);
        list_page(c);
    } else if (reply->err == HT_EARGS || c->is_denied) {
        /* HT_EARGS means that no node has ever hosted queues. */
        end_without_queues(c, why_unread(reply));
    } else if (page == NULL) {
        end_listing(c, why_unread(reply));
    } else if (page->more && c->listed.error[0] == '\0' &&
               strncmp(page->last, c->after, sizeof(c->after) - 1) > 0) {
        (void)hti_utf8_copy(c->after, sizeof(c->after), page->last, SIZE_MAX);
        list_page(c);
    } else {
        end_listing(c, NULL);
    }
    ht_message_free(page);
}

static void list_page(struct htv_census *c)
{
    Hardtack__Entity__ScanRequest request =
        HARDTACK__ENTITY__SCAN_REQUEST__INIT;
    const char *why;

    request.type = (char *)HT_JOBS_TYPE;
    request.after = c->after;
    request.limit = SCAN_PAGE;
    why = call(c, "Scan", &request.base, on_page, c, NULL);
    if (why != NULL) {
        end_without_queues(c, why);
    }
}

/* ---- passes -------------------------------------------------------------- */

static uint64_t period_ms(const struct htv_census *c)
{
    return MAX(c->is_denied ? DENIED_MS : PERIOD_MS_MIN,
               (uint64_t)QUEUE_MS * HASH_COUNT(c->queues->all));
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

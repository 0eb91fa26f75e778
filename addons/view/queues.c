/* SPDX-License-Identifier: Apache-2.0 */
/* queues.c - the table of a cluster's job queues.  See queues.h. */
#include "addons/view/queues.h"

#include <hardtack/message.h>
#include <stdlib.h>
#include <string.h>

#include "base/text/utf8.h"

/* How long a job must have been due although its queue has workers, and how
 * long one job must have held up an ordered lane, for that to be a trouble.
 * The alerts in config/alerts.yml use the same times. */
#define LATE_MS    900000
#define HELD_UP_MS 3600000

/* ---- troubles ------------------------------------------------------------ */

/* Returns the queue's totals, or zeros if they are missing or out of date. */
static const Hardtack__Jobs__Totals *current(const struct htv_queue *queue)
{
    static const Hardtack__Jobs__Totals none = HARDTACK__JOBS__TOTALS__INIT;

    return queue->totals != NULL && queue->error[0] == '\0' ? queue->totals
                                                            : &none;
}

static bool is_silent(const struct htv_queue *queue, uint64_t *ret_jobs)
{
    *ret_jobs = 0;
    return queue->error[0] != '\0';
}

static bool has_failed(const struct htv_queue *queue, uint64_t *ret_jobs)
{
    *ret_jobs = current(queue)->failed;
    return *ret_jobs > 0;
}

static bool has_failing(const struct htv_queue *queue, uint64_t *ret_jobs)
{
    *ret_jobs = current(queue)->failing;
    return *ret_jobs > 0;
}

static bool is_unserved(const struct htv_queue *queue, uint64_t *ret_jobs)
{
    const Hardtack__Jobs__Totals *is = current(queue);

    *ret_jobs = is->waiting;
    return !is->is_paused && is->slots == 0 && is->oldest_due_ms > 0;
}

static bool is_late(const struct htv_queue *queue, uint64_t *ret_jobs)
{
    const Hardtack__Jobs__Totals *is = current(queue);

    *ret_jobs = is->waiting;
    return !is->is_paused && is->slots > 0 && is->oldest_due_ms >= LATE_MS;
}

static bool is_held_up(const struct htv_queue *queue, uint64_t *ret_jobs)
{
    *ret_jobs = 0;
    return !current(queue)->is_paused &&
           current(queue)->held_up_ms >= HELD_UP_MS;
}

static bool has_stalled(const struct htv_queue *queue, uint64_t *ret_jobs)
{
    *ret_jobs = 0;
    return current(queue)->stalled_schedules > 0;
}

static bool is_damaged(const struct htv_queue *queue, uint64_t *ret_jobs)
{
    *ret_jobs = 0;
    return current(queue)->damaged > 0;
}

static bool is_paused(const struct htv_queue *queue, uint64_t *ret_jobs)
{
    *ret_jobs = current(queue)->waiting;
    return current(queue)->is_paused;
}

const struct htv_queue_trouble htv_queue_troubles[] = {
    {"no answer", "does not answer", "do not answer", is_silent},
    {"damaged", "has damaged rows", "have damaged rows", is_damaged},
    {"failed jobs", "has failed jobs", "have failed jobs", has_failed},
    {"failing jobs", "has jobs that keep failing",
     "have jobs that keep failing", has_failing},
    {"no worker", "has no worker", "have no worker", is_unserved},
    {"late", "is far behind", "are far behind", is_late},
    {"held up", "has a lane that is held up", "have a lane that is held up",
     is_held_up},
    {"stalled schedule", "has a schedule that does not run",
     "have a schedule that does not run", has_stalled},
    {"paused", "is paused", "are paused", is_paused},
    {},
};

/* ---- the table ----------------------------------------------------------- */

struct htv_queue *htv_queues_find(const struct htv_queues *queues,
                                  const char *name)
{
    struct htv_queue *queue;

    HASH_FIND_STR(queues->all, name, queue);
    return queue;
}

static struct htv_queue *add_new(struct htv_queues *queues, const char *name)
{
    size_t len = strlen(name);
    struct htv_queue *queue = calloc(1, sizeof(*queue) + len + 1);

    if (queue == NULL) {
        return NULL;
    }
    memcpy(queue->name, name, len + 1);
    HASH_ADD_KEYPTR(hh, queues->all, queue->name, len, queue);
    if (!hti_in_table(&queue->hh)) {
        free(queue);
        return NULL;
    }
    return queue;
}

struct htv_queue *htv_queues_add(struct htv_queues *queues, const char *name)
{
    struct htv_queue *queue = htv_queues_find(queues, name);

    if (queue != NULL) {
        return queue;
    }
    if (HASH_COUNT(queues->all) >= HTV_QUEUES_MAX) {
        (void)hti_utf8_format(queues->error, sizeof(queues->error),
                              "there are more than %d", HTV_QUEUES_MAX);
    } else if (strlen(name) >= HTV_QUEUE_NAME_BYTES ||
               (queue = add_new(queues, name)) == NULL) {
        (void)hti_utf8_format(queues->error, sizeof(queues->error),
                              "there is no room for a queue's name");
    }
    return queue;
}

static int by_name(const struct htv_queue *a, const struct htv_queue *b)
{
    return strcmp(a->name, b->name);
}

void htv_queues_prune(struct htv_queues *queues, uint64_t pass)
{
    struct htv_queue *queue, *next;

    HASH_ITER(hh, queues->all, queue, next)
    {
        if (queue->listed_pass < pass) {
            /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each leaves it */
            HASH_DEL(queues->all, queue);
            ht_message_free(queue->totals);
            free(queue);
        }
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): no freed queue is in it */
    HASH_SORT(queues->all, by_name);
}

/* ---- pages --------------------------------------------------------------- */

static bool is_selected(const struct htv_queue *queue,
                        const Hardtack__Dashboard__QueuesRequest *request)
{
    uint64_t jobs;

    if (request->name[0] != '\0') {
        return strcmp(queue->name, request->name) == 0;
    }
    for (auto kind = htv_queue_troubles; kind->name != NULL; kind++) {
        if (strcmp(kind->name, request->trouble) == 0) {
            return kind->test(queue, &jobs);
        }
    }
    return request->trouble[0] == '\0';
}

static void add_row(struct htv_queue *queue,
                    uint64_t now_ms,
                    struct hti_arena *memory,
                    Hardtack__Dashboard__QueuesReply *page)
{
    Hardtack__Dashboard__Queue *row =
        hti_arena_add(memory, &page->queues, &page->n_queues,
                      &hardtack__dashboard__queue__descriptor);
    uint64_t jobs;

    if (row == NULL) {
        return;
    }
    row->name = queue->name;
    row->error = queue->error;
    if (queue->totals != NULL) {
        row->totals = queue->totals;
        row->age_ms = now_ms - queue->counted_ms;
    }
    for (auto kind = htv_queue_troubles; kind->name != NULL; kind++) {
        if (kind->test(queue, &jobs)) {
            (void)hti_arena_push(memory, &row->troubles, &row->n_troubles,
                                 (char *)kind->name);
        }
    }
}

void htv_queues_page(const struct htv_queues *queues,
                     const Hardtack__Dashboard__QueuesRequest *request,
                     uint64_t now_ms,
                     struct hti_arena *memory,
                     Hardtack__Dashboard__QueuesReply *ret_page)
{
    hardtack__dashboard__queues_reply__init(ret_page);
    ret_page->is_counting = queues->is_counting;
    ret_page->error = (char *)queues->error;
    for (struct htv_queue *q = queues->all; q != NULL; q = q->hh.next) {
        if (!is_selected(q, request)) {
            continue;
        }
        ret_page->total++;
        if (strcmp(q->name, request->after) <= 0) {
            ret_page->skipped++;
        } else if (ret_page->n_queues < HTV_QUEUES_PAGE) {
            add_row(q, now_ms, memory, ret_page);
        }
    }
}

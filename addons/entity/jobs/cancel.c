/* SPDX-License-Identifier: Apache-2.0 */
/* cancel.c - implements a queue's methods Cancel, for one job, and
 * CancelWaiting, for a backlog.
 *
 * A page does not outlive its callback.  If a job in it has a lane that is not
 * ready, the call therefore waits for the lane, and then reads the page again.
 */
#include <hardtack/message.h>
#include <inttypes.h>

#include "addons/entity/jobs/queue.h"

/* The most pages of later jobs that one call of CancelWaiting skips.  They hold
 * about twice as many jobs as can wait to be added. */
#define SKIPS_MAX   64
#define CURSOR_SIZE (HT_ENTITY_KEY_MAX + 48)

typedef Hardtack__Jobs__Backlog Backlog;

/* ---- one job ------------------------------------------------------------- */

static bool has_joined_lane(const Job *job)
{
    return job->lane != NULL && job->lane->turn != 0;
}

/* Returns the lease of the job at a place, or NULL if it is not running. */
static struct entry *lease_at(const struct queue *q, const char *place)
{
    struct position is;
    uint32_t level;

    return hte_jobs_parse_place(place, &level, &is)
               ? hte_jobs_lease_find(q, is.ticket)
               : NULL;
}

/* Removes a job that is pending but not running, and deletes its row. */
static void withdraw(struct queue *q, uint32_t level, struct position is)
{
    hte_level_remove(q, &q->levels[level], is);
    hte_jobs_unschedule(q, level, is);
}

/* Cancels a job that is not running, and takes ownership of it.  `lane` is the
 * lane that it has joined, or NULL.  That must have been ready when the current
 * callback began. */
static void
cancel_waiting(struct queue *q, const char *place, Job *job, struct lane *lane)
{
    struct position is;
    uint32_t level;

    if (hte_jobs_parse_place(place, &level, &is)) {
        withdraw(q, level, is);
        if (lane != NULL) {
            hte_lane_drop_head(lane);
        }
    } else {
        hte_lane_unpark(lane, job);
    }
    hte_jobs_end(q, job, HTE_PHASE(CANCELLED), NULL);
}

/* A lane's job keeps its row, marked as cancelled, so that it holds its place
 * in the lane until its handler has finished. */
static void cancel_running(struct queue *q, struct entry *e, const char *place)
{
    struct stream *worker = hte_jobs_worker(q, e->stream);
    Job *job;

    if (e->lane != NULL) {
        job = hte_jobs_copy(q, &e->job->base);
        e->job->end = HTE_PHASE(CANCELLED);
        e->job->is_key_free = true;
        hte_jobs_put_row(q, place, &e->job->base);
    } else {
        /* The handler keeps its slot until the worker reports otherwise. */
        if (worker != NULL && worker->slots > 0) {
            worker->slots--;
        }
        job = hte_jobs_recall(q, e);
    }
    if (job != NULL) {
        job->attempts++;
        hte_jobs_end(q, job, HTE_PHASE(CANCELLED), NULL);
    }
}

static bool reply_with(const struct turn *turn, Phase phase)
{
    Status out = HARDTACK__JOBS__STATUS__INIT;

    out.phase = phase;
    return hte_turn_reply(turn, &out.base);
}

/* Frees the call's key if it has one, since the key's job has no row. */
static void free_key(struct queue *q, const struct turn *turn)
{
    if (turn->key != NULL) {
        hte_jobs_set_key(q, turn->key, NULL);
    }
}

static bool cancel_lease(struct queue *q,
                         const struct turn *turn,
                         struct entry *e,
                         const char *place)
{
    Phase end = e->job->end;

    if (end == HTE_PHASE(UNKNOWN)) {
        cancel_running(q, e, place);
    }
    return reply_with(turn,
                      end == HTE_PHASE(UNKNOWN) ? HTE_PHASE(PENDING) : end);
}

/* ---- a damaged job ------------------------------------------------------- */

/* A damaged row does not say whether it has a lane, so we search the lanes for
 * one that waits for it.  If the job was running, that lane has neither a head
 * nor a running job.  The row is deleted last, so that a crash cannot leave a
 * lane stuck without a damaged row to show for it. */

static bool waits_for(const struct search *search, const Lane *row, bool runs)
{
    return row->head_ticket == search->is.ticket ||
           (row->head_ticket == 0 && !runs && row->idle_ms == 0);
}

/* Returns a reference to the lane of a row if that may be waiting for the
 * damaged job, or else NULL. */
static struct lane *suspect_of(struct queue *q,
                               const struct search *search,
                               const ht_entity_row *row)
{
    const char *name = row->key + strlen("lane/");
    const struct lane *lane = hte_lane_find(q, name);
    Lane *stored = hte_jobs_unpack(q, row, &hardtack__jobs__lane__descriptor);
    bool is_suspect =
        strlen(name) < HTE_LANE_SIZE &&
        (stored == NULL ||
         waits_for(search, stored, lane != NULL && lane->running > 0));

    ht_message_free(stored);
    return is_suspect ? hte_lane_ref(q, name) : NULL;
}

/* Releases the lanes of the call's page that have lost their running jobs.
 * Returns a reference to the lane whose head is the damaged job, or else NULL.
 * Sets is_over if the whole table has been searched without finding that. */
static struct lane *
search_page(struct queue *q, struct turn *turn, bool *ret_is_over)
{
    const ht_entity_page *page = turn->page;
    struct search *search = turn->search;

    for (size_t i = 0; i < page->count; i++) {
        struct lane *lane = suspect_of(q, search, &page->rows[i]);

        if (!hte_jobs_has_room(q) || !hte_turn_has_lane(turn, lane)) {
            hte_lane_unref(lane);
            return NULL;
        }
        if (lane != NULL && lane->row.head_ticket == search->is.ticket) {
            return lane;
        }
        if (lane != NULL) {
            hte_lane_release(lane);
            hte_lane_unref(lane);
        }
        (void)snprintf(search->after, sizeof(search->after), "%s",
                       page->rows[i].key);
    }
    *ret_is_over = page->next == NULL;
    if (page->next != NULL) {
        (void)snprintf(search->after, sizeof(search->after), "%s", page->next);
    }
    return NULL;
}

static bool read_lanes(struct turn *turn)
{
    return hte_jobs_read_range(turn,
                               (ht_entity_range){"lane/", turn->search->after,
                                                 .limit = HT_ENTITY_PAGE_MAX});
}

static bool cancel_damaged(struct queue *q, struct turn *turn)
{
    const struct search *search = turn->search;
    char place[HTE_PLACE_SIZE];
    /* A copy in memory may have started since the search began. */
    struct entry *e = hte_jobs_lease_find(q, search->is.ticket);
    bool is_over = !hte_jobs_state(q)->is_extended;
    struct lane *lane = NULL;

    if (e != NULL) {
        return cancel_lease(q, turn, e,
                            hte_jobs_place(search->level, search->is, place));
    }
    if (!is_over && turn->page == NULL) {
        return read_lanes(turn);
    }
    if (!is_over && (lane = search_page(q, turn, &is_over)) == NULL &&
        !is_over) {
        return false;
    }
    withdraw(q, search->level, search->is);
    if (lane != NULL) {
        hte_lane_drop_head(lane);
        hte_lane_unref(lane);
    }
    free_key(q, turn);
    return reply_with(turn, HTE_PHASE(PENDING));
}

static bool begin_search(struct queue *q, struct turn *turn, const char *place)
{
    struct search search = {};

    if (!hte_jobs_parse_place(place, &search.level, &search.is)) {
        return reply_with(turn, HTE_PHASE(FAILED));
    }
    if ((turn->search = hte_jobs_need(q, malloc(sizeof(search)))) == NULL) {
        return false;
    }
    *turn->search = search;
    turn->page = NULL;
    return cancel_damaged(q, turn);
}

/* ---- Cancel -------------------------------------------------------------- */

/* Returns the job in a row, or NULL if that is damaged. */
static Job *unpack(struct queue *q, const ht_entity_row *row)
{
    Job *job = hte_jobs_unpack_job(q, row);
    struct position is;
    uint32_t level;

    if (job != NULL && job->end == HTE_PHASE(UNKNOWN) &&
        !hte_jobs_parse_place(row->key, &level, &is) &&
        !(hti_begins(row->key, "parked/") && has_joined_lane(job))) {
        ht_message_free(job);
        return NULL;
    }
    return job;
}

static bool cancel_row(struct queue *q, struct turn *turn)
{
    const ht_entity_row *row = turn->page->rows;
    struct entry *e = lease_at(q, row->key);
    Job *job = e == NULL ? unpack(q, row) : NULL;
    Phase end = job != NULL ? job->end : HTE_PHASE(UNKNOWN);
    struct lane *lane;
    bool is_ready;

    if (job == NULL) {
        return e != NULL ? cancel_lease(q, turn, e, row->key)
                         : begin_search(q, turn, row->key);
    }
    if (end != HTE_PHASE(UNKNOWN)) {
        ht_message_free(job);
        return reply_with(turn, end);
    }
    lane = has_joined_lane(job) ? hte_lane_ref(q, job->lane->name) : NULL;
    is_ready = !has_joined_lane(job) ||
               (lane != NULL && hte_turn_has_lane(turn, lane));
    if (is_ready) {
        cancel_waiting(q, row->key, job, lane);
    } else {
        ht_message_free(job);
    }
    hte_lane_unref(lane);
    return is_ready && reply_with(turn, HTE_PHASE(PENDING));
}

bool hte_jobs_on_cancel(struct queue *q, struct turn *turn)
{
    const Status *holder = hte_turn_holder(turn);
    const Name *in = turn->request;

    if (turn->search != NULL) {
        return cancel_damaged(q, turn);
    }
    if (turn->page != NULL && turn->page->count > 0) {
        return cancel_row(q, turn);
    }
    if (turn->page != NULL) {
        free_key(q, turn);
        return reply_with(turn, HTE_PHASE(UNKNOWN));
    }
    if (turn->key == NULL) {
        return hte_jobs_read_place(turn, in->place);
    }
    return holder != NULL && holder->phase == HTE_PHASE(PENDING)
               ? hte_jobs_read_place(turn, holder->place)
               : reply_with(turn, holder != NULL ? holder->phase
                                                 : HTE_PHASE(UNKNOWN));
}

/* ---- CancelWaiting ------------------------------------------------------- */

/* A job moves from the gate to the parked ones, and from there to a level.  We
 * go through those *stages* in the same order, so that no job moves behind us.
 */
enum stage { AT_GATE, PARKED, IN_LEVEL, STAGES };

/* A cursor is written as these three, with a space after each number. */
struct cursor {
    uint64_t stage;
    uint64_t last_ticket; /* at the first call; later jobs have higher ids */
    const char *after;    /* the last place that was covered, or "" */
};

static char *text_of(struct cursor cursor, char ret_text[CURSOR_SIZE])
{
    (void)snprintf(ret_text, CURSOR_SIZE, "%" PRIu64 " %" PRIu64 " %s",
                   cursor.stage, cursor.last_ticket, cursor.after);
    return ret_text;
}

/* Returns a cursor whose stage is at least STAGES if the text is invalid. */
static struct cursor parse_cursor(const struct queue *q, const char *text)
{
    struct cursor cursor = {AT_GATE, hte_jobs_state(q)->last_ticket, ""};
    char *at;

    if (text[0] != '\0') {
        cursor.stage = strtoull(text, &at, 10);
        cursor.last_ticket = strtoull(at, &at, 10);
        cursor.stage = *at == ' ' ? cursor.stage : STAGES;
        cursor.after = at + (*at == ' ');
    }
    return cursor;
}

static bool read_stage(struct turn *turn, struct cursor cursor)
{
    const Backlog *in = turn->request;
    char prefix[HTE_PLACE_SIZE] = "pending/";

    for (size_t i = 0; turn->lanes != NULL && i < HTE_SELECTED_MAX; i++) {
        if (!hte_turn_has_lane(turn, turn->lanes[i])) {
            return false;
        }
    }
    if (cursor.stage == AT_GATE) {
        (void)snprintf(prefix, sizeof(prefix), "pending/%d/", HTE_GATE);
    } else if (cursor.stage == PARKED) {
        (void)snprintf(prefix, sizeof(prefix), "parked/%s%s", in->lane,
                       in->all ? "" : "/");
    }
    return hte_jobs_read_range(
        turn,
        (ht_entity_range){prefix, cursor.after, .limit = HTE_SELECTED_MAX});
}

/* Returns the job in a row if the call is to cancel it, or else NULL. */
static Job *select_job(struct queue *q,
                       const Backlog *in,
                       struct cursor cursor,
                       const ht_entity_row *row)
{
    Job *job = lease_at(q, row->key) == NULL ? unpack(q, row) : NULL;

    if (job != NULL && job->id <= cursor.last_ticket &&
        job->end == HTE_PHASE(UNKNOWN) && !hte_job_repeats(job) &&
        (in->all ||
         (job->lane != NULL && strcmp(job->lane->name, in->lane) == 0))) {
        return job;
    }
    ht_message_free(job);
    return NULL;
}

/* Unpacks the selected jobs of the call's page, and starts to read all their
 * lanes at once.  Returns the number of rows before the first one whose lane is
 * not ready. */
static size_t select_jobs(struct queue *q,
                          struct turn *turn,
                          struct cursor cursor,
                          Job **jobs)
{
    size_t ready = turn->page->count;

    for (size_t i = 0; i < turn->page->count; i++) {
        Job *job = select_job(q, turn->request, cursor, &turn->page->rows[i]);
        bool has_lane = job != NULL && has_joined_lane(job);
        struct lane *lane = has_lane ? hte_lane_ref(q, job->lane->name) : NULL;

        jobs[i] = job;
        hte_lane_unref(turn->lanes[i]);
        turn->lanes[i] = lane;
        if (has_lane && (lane == NULL || !hte_turn_has_lane(turn, lane))) {
            ready = MIN(ready, i);
        }
    }
    return ready;
}

/* Replies after the first `covered` rows of the call's page. */
static bool reply_with_cursor(const struct turn *turn,
                              struct cursor cursor,
                              size_t covered,
                              uint32_t count)
{
    Hardtack__Jobs__Changed out = HARDTACK__JOBS__CHANGED__INIT;
    const ht_entity_page *page = turn->page;
    char next[CURSOR_SIZE];

    if (covered == page->count) {
        cursor.stage += page->next == NULL;
        cursor.after = page->next != NULL ? page->next : "";
    } else if (covered > 0) {
        cursor.after = page->rows[covered - 1].key;
    }
    out.count = count;
    out.next = cursor.stage < STAGES ? text_of(cursor, next) : out.next;
    return hte_turn_reply(turn, &out.base);
}

/* We wait for lanes only once, and then cover as much of the page as we can. */
static bool
cancel_page(struct queue *q, struct turn *turn, struct cursor cursor)
{
    const ht_entity_page *page = turn->page;
    bool may_wait = turn->lanes == NULL, must_wait;
    Job *jobs[HTE_SELECTED_MAX];
    size_t ready, covered = 0;
    uint32_t count = 0;

    if (may_wait) {
        turn->lanes = calloc(HTE_SELECTED_MAX, sizeof(struct lane *));
    }
    if (hte_jobs_need(q, turn->lanes) == NULL) {
        return false;
    }
    ready = select_jobs(q, turn, cursor, jobs);
    must_wait = may_wait && ready < page->count;
    for (; !must_wait && covered < ready && hte_jobs_has_room(q); covered++) {
        if (jobs[covered] != NULL) {
            cancel_waiting(q, page->rows[covered].key, jobs[covered],
                           turn->lanes[covered]);
            count++;
        }
    }
    for (size_t i = covered; i < page->count; i++) {
        ht_message_free(jobs[i]);
    }
    return !must_wait && reply_with_cursor(turn, cursor, covered, count);
}

/* Returns whether all jobs of a page were added after the first call. */
static bool has_only_later_jobs(struct queue *q,
                                const ht_entity_page *page,
                                struct cursor cursor)
{
    bool is_later = true;

    for (size_t i = 0; is_later && i < page->count; i++) {
        Job *job = hte_jobs_unpack_job(q, &page->rows[i]);

        is_later = job != NULL && job->id > cursor.last_ticket;
        ht_message_free(job);
    }
    return is_later;
}

/* Reads the next page without a reply.  Producers add jobs only between our
 * calls, and could otherwise stay ahead of the cursor for ever. */
static bool skip_page(struct queue *q, struct turn *turn, struct cursor cursor)
{
    Backlog *in = turn->request;
    char next[CURSOR_SIZE];

    cursor.after = turn->page->next;
    hte_jobs_must(q, ht_message_set(in, &in->after, text_of(cursor, next)));
    turn->skips++;
    return read_stage(turn, cursor);
}

bool hte_jobs_on_cancel_waiting(struct queue *q, struct turn *turn)
{
    const Backlog *in = turn->request;
    const struct cursor cursor = parse_cursor(q, in->after);
    InLane lane = HARDTACK__JOBS__IN_LANE__INIT;

    lane.name = in->lane;
    if (in->all == (in->lane[0] != '\0') || cursor.stage >= STAGES) {
        return hte_turn_fail(turn, HT_EARGS,
                             "give either a lane or all, and as after only the "
                             "last reply's next");
    }
    if (!in->all && hte_jobs_check_lane(&lane) != NULL) {
        return hte_turn_fail(turn, HT_EARGS, hte_jobs_check_lane(&lane));
    }
    if (turn->page == NULL) {
        return read_stage(turn, cursor);
    }
    return turn->page->next != NULL && turn->skips < SKIPS_MAX &&
                   has_only_later_jobs(q, turn->page, cursor)
               ? skip_page(q, turn, cursor)
               : cancel_page(q, turn, cursor);
}

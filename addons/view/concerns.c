/* SPDX-License-Identifier: Apache-2.0 */
/* concerns.c - finds the problems in a cluster that need human attention.  See
 * concerns.h. */
#include "addons/view/concerns.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "base/text/utf8.h"

#define STUCK      "hardtack_entity_posts_stuck"
#define LAST_CRASH "hardtack_subprocess_last_crash_time_seconds"
#define CRASHES    "hardtack_subprocess_crashes_total"
/* How long a subprocess crash continues to be listed as a concern. */
#define RECENT_MS 3600000
#define TEXT_MAX  256
/* An actor is reported once its mailbox length or busy percentage reaches these
 * thresholds. */
#define BACKLOG_MESSAGES 1000
#define BUSY_PERCENT     80
/* The maximum number of actors to report for each kind of concern, so that a
 * hundred busy workers do not crowd out the other kinds. */
#define ACTORS_MAX 3
/* The same for job queues.  If more have a trouble, the last line sums up the
 * rest. */
#define QUEUE_LINES_MAX 3

typedef Hardtack__Admin__Actor Actor;
typedef Hardtack__Dashboard__Concern Concern;
typedef Hardtack__Admin__Metric Metric;

/* The state of one call to htv_concerns_find(). */
struct finding {
    struct htv_concerns *out;
    struct hti_arena *memory;
    uint64_t unix_ms;
};

/* Appends a concern to the list and returns it.  Returns NULL if the list is
 * full or we run out of memory. */
static Concern *add_concern(struct finding *f,
                            const char *kind,
                            const struct htv_seen *seen,
                            const char *subject,
                            uint64_t count)
{
    Concern concern = HARDTACK__DASHBOARD__CONCERN__INIT;
    char text[TEXT_MAX];

    if (f->out->count == HTV_CONCERNS_MAX) {
        f->out->more = true;
        return NULL;
    }
    (void)hti_utf8_copy(text, sizeof(text), subject, SIZE_MAX);
    concern.kind = (char *)kind;
    concern.node = seen != NULL ? seen->name : concern.node;
    concern.subject = hti_arena_text(f->memory, text);
    concern.count = count;
    if (concern.subject == NULL) {
        return NULL;
    }
    f->out->all[f->out->count] = concern;
    return &f->out->all[f->out->count++];
}

/* Returns the value of the metric's first label. */
static const char *label_of(const Metric *metric, char text[TEXT_MAX])
{
    const char *value = metric->labels + strcspn(metric->labels, "\"");

    value += *value != '\0';
    (void)hti_utf8_copy(text, TEXT_MAX, value, strcspn(value, "\""));
    return text;
}

/* Returns a metric's value as a count, or 0 if `metric` is NULL.  The value is
 * clamped, because another node could report any number. */
static uint64_t count_of(const Metric *metric)
{
    return metric != NULL && metric->value >= 1
               ? (uint64_t)MIN(metric->value, UINT32_MAX)
               : 0;
}

/* Records the stuck posts that one node reports for an entity type.  The counts
 * from all nodes that host the type are summed into one concern. */
static void add_posts(struct finding *f, const Metric *metric)
{
    char type[TEXT_MAX];

    (void)label_of(metric, type);
    for (size_t i = 0; i < f->out->count; i++) {
        if (strcmp(f->out->all[i].subject, type) == 0) {
            f->out->all[i].count += count_of(metric);
            return;
        }
    }
    add_concern(f, "posts", NULL, type, count_of(metric));
}

static void find_posts(struct finding *f, const struct htv_seen *seen)
{
    const Hardtack__Admin__StatusReply *status = htv_seen_status(seen);

    for (size_t i = 0; i < status->n_metrics; i++) {
        if (strcmp(status->metrics[i]->name, STUCK) == 0 &&
            count_of(status->metrics[i]) > 0) {
            add_posts(f, status->metrics[i]);
        }
    }
}

static void find_unready(struct finding *f, const struct htv_seen *seen)
{
    if (seen->state == HTI_SEEN_DOWN || seen->state == HTI_SEEN_SILENT) {
        add_concern(f, seen->state == HTI_SEEN_DOWN ? "down" : "silent", seen,
                    seen->reason, 0);
    } else if (htv_seen_status(seen)->unready[0] != '\0') {
        add_concern(f, "unready", seen, htv_seen_status(seen)->unready, 0);
    }
}

static void find_crashes(struct finding *f, const struct htv_seen *seen)
{
    const Hardtack__Admin__StatusReply *status = htv_seen_status(seen);
    char name[TEXT_MAX];

    for (size_t i = 0; i < status->n_metrics; i++) {
        const Metric *last = status->metrics[i];

        if (strcmp(last->name, LAST_CRASH) == 0 && last->value > 0 &&
            last->value * 1000 + RECENT_MS > (double)f->unix_ms) {
            add_concern(f, "crashes", seen, label_of(last, name),
                        count_of(htv_metric(status->metrics, status->n_metrics,
                                            CRASHES, last->labels)));
        }
    }
}

/* Reports the faults of the store and of the entities' storage.  Most of them
 * leave the node ready.  If it is not, find_unready() has given the reason. */
static void find_faults(struct finding *f, const struct htv_seen *seen)
{
    static const struct {
        const char *metric;
        bool is_bad_if_set;
        const char *text;
    } faults[] = {
        {"hardtack_store_has_leader", false, "the store has no leader"},
        {"hardtack_store_disk_full", true, "the store's disk is full"},
        {"hardtack_store_full", true, "the store is full"},
        {"hardtack_store_postgres_up", false, "the store's database is down"},
        {"hardtack_entity_storage_lost", true, "the entities' storage is lost"},
        {"hardtack_entity_storage_wrong", true,
         "the entities have the wrong storage"}};
    const Hardtack__Admin__StatusReply *status = htv_seen_status(seen);

    for (size_t k = 0;
         status->unready[0] == '\0' && k < sizeof(faults) / sizeof(faults[0]);
         k++) {
        bool is_bad = false;

        for (size_t i = 0; i < status->n_metrics && !is_bad; i++) {
            is_bad =
                strcmp(status->metrics[i]->name, faults[k].metric) == 0 &&
                (status->metrics[i]->value != 0) == faults[k].is_bad_if_set;
        }
        if (is_bad) {
            add_concern(f, "fault", seen, faults[k].text, 0);
        }
    }
}

/* ---- job queues ---------------------------------------------------------- */

static void add_queues(struct finding *f,
                       const char *name,
                       uint64_t jobs,
                       const char *text,
                       const char *trouble,
                       const char *error)
{
    char *copy = hti_arena_text(f->memory, text);
    Concern *concern =
        copy != NULL ? add_concern(f, "queues", NULL, name, jobs) : NULL;

    if (concern != NULL) {
        concern->text = copy;
        concern->trouble = (char *)trouble;
        concern->error = (char *)error;
    }
}

/* The queues that have one kind of trouble. */
struct troubled {
    uint64_t count, jobs; /* of all of them, listed or not */
    /* Those with the most jobs, worst first.  The extra slot receives the entry
     * that drops out. */
    struct {
        const struct htv_queue *queue;
        uint64_t jobs;
    } list[QUEUE_LINES_MAX + 1];
};

static struct troubled collect_queues(const struct htv_queues *queues,
                                      const struct htv_queue_trouble *kind)
{
    struct troubled found = {};
    uint64_t jobs;

    for (const struct htv_queue *q = queues->all; q != NULL; q = q->hh.next) {
        size_t at = MIN(found.count, QUEUE_LINES_MAX);

        if (!kind->test(q, &jobs)) {
            continue;
        }
        for (; at > 0 && jobs > found.list[at - 1].jobs; at--) {
            found.list[at] = found.list[at - 1];
        }
        found.list[at].queue = q;
        found.list[at].jobs = jobs;
        found.count++;
        found.jobs += jobs;
    }
    return found;
}

static void add_troubled(struct finding *f,
                         const struct htv_queue_trouble *kind,
                         struct troubled found)
{
    size_t named =
        found.count <= QUEUE_LINES_MAX ? found.count : QUEUE_LINES_MAX - 1;
    char text[HTV_QUEUE_NAME_BYTES + TEXT_MAX];

    for (size_t i = 0; i < named; i++) {
        const struct htv_queue *queue = found.list[i].queue;

        (void)hti_utf8_format(text, sizeof(text), "queue %s %s", queue->name,
                              kind->one);
        add_queues(f, queue->name, found.list[i].jobs, text, kind->name,
                   queue->error);
        found.jobs -= found.list[i].jobs;
    }
    if (found.count > named) {
        (void)hti_utf8_format(text, sizeof(text), "%" PRIu64 " more queues %s",
                              found.count - named, kind->many);
        add_queues(f, "", found.jobs, text, kind->name, "");
    }
}

static void find_queues(struct finding *f, const struct htv_queues *queues)
{
    if (queues->error[0] != '\0') {
        add_queues(f, "", 0, "the list of job queues is incomplete", "",
                   queues->error);
    }
    for (auto kind = htv_queue_troubles; kind->name != NULL; kind++) {
        add_troubled(f, kind, collect_queues(queues, kind));
    }
}

/* ---- actors ------------------------------------------------------------- */

const char *htv_actor_title(const Actor *actor, char buf[HTV_TITLE_BYTES])
{
    bool has_both = actor->name[0] != '\0' && actor->label[0] != '\0';

    (void)hti_utf8_format(buf, HTV_TITLE_BYTES, "%s%s%s%s", actor->name,
                          has_both ? " (" : "", actor->label,
                          has_both ? ")" : "");
    return buf[0] != '\0' ? buf : actor->ref;
}

/* The actors that are worst affected by one kind of problem, worst first. */
struct worst {
    const char *kind;
    size_t count; /* total number of affected actors, listed or not */
    struct suspect {
        const struct htv_seen *seen;
        const Actor *actor;
        uint64_t amount;
        /* NULL for "backlog" and "busy". */
        const Hardtack__Admin__Trouble *trouble;
    } list[ACTORS_MAX + 1];
};

/* Counts an affected actor, and inserts it into the sorted list.  The extra
 * slot at the end of the list receives the entry that drops out. */
static void insert_suspect(struct worst *worst, struct suspect suspect)
{
    size_t at = MIN(worst->count, ACTORS_MAX);

    worst->count++;
    for (; at > 0 && suspect.amount > worst->list[at - 1].amount; at--) {
        worst->list[at] = worst->list[at - 1];
    }
    worst->list[at] = suspect;
}

static bool is_listed(const struct finding *f, const Actor *actor)
{
    for (size_t i = 0; i < f->out->count; i++) {
        if (strcmp(f->out->all[i].ref, actor->ref) == 0) {
            return true;
        }
    }
    return false;
}

/* Adds a node's backlogged or busy actors to `worst`, depending on worst->kind.
 * Actors that are already listed are skipped: an overloaded actor usually has a
 * backlog, and one with a backlog is usually busy, so we report only the first
 * of these symptoms. */
static void collect_loaded_actors(const struct finding *f,
                                  struct worst *worst,
                                  const struct htv_seen *seen)
{
    const Hardtack__Admin__LookReply *look = seen->now.look;
    bool by_busy = strcmp(worst->kind, "busy") == 0;

    for (size_t i = 0; i < (by_busy ? look->n_by_busy : look->n_by_mailbox);
         i++) {
        const Actor *actor = by_busy ? look->by_busy[i] : look->by_mailbox[i];
        uint64_t amount =
            by_busy ? actor->busy_percent : actor->mailbox_messages;

        if (amount >= (by_busy ? BUSY_PERCENT : BACKLOG_MESSAGES) &&
            !actor->system && !is_listed(f, actor)) {
            insert_suspect(worst, (struct suspect){seen, actor, amount, NULL});
        }
    }
}

static void collect_troubled_actors(const struct finding *,
                                    struct worst *worst,
                                    const struct htv_seen *seen)
{
    const Hardtack__Admin__LookReply *look = seen->now.look;

    for (size_t i = 0; i < look->n_in_trouble; i++) {
        const Actor *actor = look->in_trouble[i];

        for (size_t t = 0; t < actor->n_troubles; t++) {
            const Hardtack__Admin__Trouble *trouble = actor->troubles[t];

            if (strcmp(trouble->kind, worst->kind) == 0) {
                insert_suspect(
                    worst,
                    (struct suspect){seen, actor, trouble->count, trouble});
            }
        }
    }
}

static void add_worst(struct finding *f, const struct worst *worst)
{
    char title[HTV_TITLE_BYTES];

    f->out->more |= worst->count > ACTORS_MAX;
    for (size_t i = 0; i < MIN(worst->count, ACTORS_MAX); i++) {
        const struct suspect *s = &worst->list[i];
        bool by_parent = s->trouble != NULL && s->trouble->parent[0] != '\0';
        Concern *concern = add_concern(
            f, worst->kind, s->seen,
            by_parent ? s->trouble->parent : htv_actor_title(s->actor, title),
            s->amount);

        if (concern != NULL) {
            concern->child =
                s->trouble != NULL ? s->trouble->child : concern->child;
            concern->ref = strcmp(worst->kind, "gave_up") != 0 ? s->actor->ref
                                                               : concern->ref;
        }
    }
}

static void find_actors(struct finding *f, const struct htv_survey *survey)
{
    static const struct {
        const char *name;
        void (*suspect)(const struct finding *,
                        struct worst *,
                        const struct htv_seen *);
    } kinds[] = {{"gave_up", collect_troubled_actors},
                 {"restarts", collect_troubled_actors},
                 {"held_back", collect_troubled_actors},
                 {"waiting", collect_troubled_actors},
                 {"overload", collect_troubled_actors},
                 {"backlog", collect_loaded_actors},
                 {"busy", collect_loaded_actors}};

    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        struct worst worst = {.kind = kinds[i].name};

        for (const struct htv_seen *seen = survey->nodes; seen != NULL;
             seen = seen->hh.next) {
            if (seen->state == HTI_SEEN_UP) {
                kinds[i].suspect(f, &worst, seen);
            }
        }
        add_worst(f, &worst);
    }
}

void htv_concerns_find(const struct htv_survey *survey,
                       uint64_t unix_ms,
                       struct hti_arena *memory,
                       struct htv_concerns *ret_concerns)
{
    static void (*const finders[])(struct finding *,
                                   const struct htv_seen *) = {
        find_posts, find_unready, find_faults, find_crashes};
    struct finding f = {ret_concerns, memory, unix_ms};

    ret_concerns->count = 0;
    ret_concerns->more = false;
    for (size_t i = 0; i < sizeof(finders) / sizeof(finders[0]); i++) {
        for (const struct htv_seen *seen = survey->nodes; seen != NULL;
             seen = seen->hh.next) {
            finders[i](&f, seen);
        }
    }
    find_queues(&f, &survey->queues);
    find_actors(&f, survey);
}

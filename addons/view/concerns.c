/* SPDX-License-Identifier: Apache-2.0 */
#include "addons/view/concerns.h"

#include <string.h>
#include <sys/param.h>

#include "base/text/utf8.h"

#define STUCK      "hardtack_entity_posts_stuck"
#define LAST_CRASH "hardtack_subprocess_last_crash_time_seconds"
#define CRASHES    "hardtack_subprocess_crashes_total"
/* A crash is listed for this long. */
#define RECENT_MS 3600000
#define TEXT_MAX  256

typedef Hardtack__Dashboard__Concern Concern;
typedef Hardtack__Admin__Metric Metric;

struct finding {
    struct htv_concerns *out;
    struct hti_arena *memory;
    uint64_t unix_ms;
};

static void add(struct finding *f,
                const char *kind,
                const struct htv_seen *seen,
                const char *subject,
                uint64_t count)
{
    Concern concern = HARDTACK__DASHBOARD__CONCERN__INIT;
    char text[TEXT_MAX];

    if (f->out->count == HTV_CONCERNS_MAX) {
        f->out->more = true;
        return;
    }
    (void)hti_utf8_copy(text, sizeof(text), subject, SIZE_MAX);
    concern.kind = (char *)kind;
    concern.node = seen != NULL ? seen->name : concern.node;
    concern.subject = hti_arena_text(f->memory, text);
    concern.count = count;
    if (concern.subject != NULL) {
        f->out->all[f->out->count++] = concern;
    }
}

/* Returns the value of the metric's first label. */
static const char *label_of(const Metric *metric, char text[TEXT_MAX])
{
    const char *value = metric->labels + strcspn(metric->labels, "\"");

    value += *value != '\0';
    (void)hti_utf8_copy(text, TEXT_MAX, value, strcspn(value, "\""));
    return text;
}

/* Another node may report any number. */
static uint64_t count_of(const Metric *metric)
{
    return metric != NULL && metric->value >= 1
               ? (uint64_t)MIN(metric->value, UINT32_MAX)
               : 0;
}

/* The posts of a type are counted over all its hosts. */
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
    add(f, "posts", NULL, type, count_of(metric));
}

static const Hardtack__Admin__StatusReply *
status_of(const struct htv_seen *seen)
{
    static const Hardtack__Admin__StatusReply none =
        HARDTACK__ADMIN__STATUS_REPLY__INIT;

    return seen->state == HTI_SEEN_UP ? seen->now.look->status : &none;
}

static void find_posts(struct finding *f, const struct htv_seen *seen)
{
    const Hardtack__Admin__StatusReply *status = status_of(seen);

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
        add(f, seen->state == HTI_SEEN_DOWN ? "down" : "silent", seen,
            seen->reason, 0);
    } else if (status_of(seen)->unready[0] != '\0') {
        add(f, "unready", seen, status_of(seen)->unready, 0);
    }
}

static void find_crashes(struct finding *f, const struct htv_seen *seen)
{
    const Hardtack__Admin__StatusReply *status = status_of(seen);
    char name[TEXT_MAX];

    for (size_t i = 0; i < status->n_metrics; i++) {
        const Metric *last = status->metrics[i];

        if (strcmp(last->name, LAST_CRASH) == 0 && last->value > 0 &&
            last->value * 1000 + RECENT_MS > (double)f->unix_ms) {
            add(f, "crashes", seen, label_of(last, name),
                count_of(htv_metric(status->metrics, status->n_metrics, CRASHES,
                                    last->labels)));
        }
    }
}

void htv_concerns_find(const struct htv_survey *survey,
                       uint64_t unix_ms,
                       struct hti_arena *memory,
                       struct htv_concerns *ret_concerns)
{
    static void (*const finders[])(
        struct finding *, const struct htv_seen *) = {find_posts, find_unready,
                                                      find_crashes};
    struct finding f = {ret_concerns, memory, unix_ms};

    ret_concerns->count = 0;
    ret_concerns->more = false;
    for (size_t i = 0; i < sizeof(finders) / sizeof(finders[0]); i++) {
        for (const struct htv_seen *seen = survey->nodes; seen != NULL;
             seen = seen->hh.next) {
            finders[i](&f, seen);
        }
    }
}

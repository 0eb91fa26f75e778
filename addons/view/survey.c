/* SPDX-License-Identifier: Apache-2.0 */
#include "addons/view/survey_internal.h"

#include <stdlib.h>
#include <string.h>

#define HANDLED "hardtack_messages_handled_total"

/* ---- small things ------------------------------------------------------- */

double htv_rate(double now, double before, uint64_t ms)
{
    return ms > 0 && now >= before ? (now - before) * 1000.0 / (double)ms : 0;
}

/* A broken link is not down: it may go on without a loss. */
bool htv_survey_ready(const Hardtack__Admin__Node *link)
{
    return link != NULL && (strcmp(link->state, "ready") == 0 ||
                            strcmp(link->state, "broken") == 0);
}

static size_t links_count(const Hardtack__Admin__LookReply *look)
{
    return look != NULL && look->nodes != NULL ? look->nodes->n_nodes : 0;
}

static int by_name(const void *a, const void *b)
{
    const Hardtack__Admin__Node *const *left = a, *const *right = b;
    int order = strcmp((*left)->name, (*right)->name);

    return order != 0 ? order : strcmp((*left)->address, (*right)->address);
}

/* The place of the first link that is not before this name. */
static size_t place_of(const Hardtack__Admin__LookReply *look, const char *name)
{
    size_t from = 0, to = links_count(look);

    while (from < to) {
        size_t middle = from + (to - from) / 2;

        if (strcmp(look->nodes->nodes[middle]->name, name) < 0) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    return from;
}

/* NULL: no link of that name is at this place. */
static const Hardtack__Admin__Node *
link_at(const Hardtack__Admin__LookReply *look, size_t i, const char *name)
{
    return i < links_count(look) &&
                   strcmp(look->nodes->nodes[i]->name, name) == 0
               ? look->nodes->nodes[i]
               : NULL;
}

const Hardtack__Admin__Node *
htv_survey_link(const Hardtack__Admin__LookReply *look,
                const Hardtack__Admin__Node *link)
{
    const Hardtack__Admin__Node *found = NULL, *other;

    for (size_t i = place_of(look, link->name);
         (other = link_at(look, i, link->name)) != NULL; i++) {
        if (strcmp(other->address, link->address) == 0) {
            return other;
        }
        if (found == NULL || htv_survey_ready(other)) {
            found = other;
        }
    }
    return found;
}

/* Without memory the old text stays. */
static void set_text(char **at, const char *text)
{
    char *copy = strdup(text);

    if (copy != NULL) {
        free(*at);
        *at = copy;
    }
}

static void answer_free(struct htv_answer *answer)
{
    if (answer->look != NULL) {
        hardtack__admin__look_reply__free_unpacked(answer->look, NULL);
    }
}

const Hardtack__Admin__Metric *
htv_metric(Hardtack__Admin__Metric *const *metrics,
           size_t count,
           const char *name,
           const char *labels)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(metrics[i]->name, name) == 0 &&
            (labels == NULL || strcmp(metrics[i]->labels, labels) == 0)) {
            return metrics[i];
        }
    }
    return NULL;
}

/* 0 if it is missing: another version may not have this metric. */
static double value_of(const Hardtack__Admin__LookReply *look, const char *name)
{
    const Hardtack__Admin__Metric *metric =
        htv_metric(look->status->metrics, look->status->n_metrics, name, NULL);

    return metric != NULL ? metric->value : 0;
}

/* ---- nodes -------------------------------------------------------------- */

static void seen_free(struct htv_seen *seen)
{
    answer_free(&seen->now);
    answer_free(&seen->before);
    free(seen->name);
    free(seen->via);
    free(seen->reason);
    free(seen);
}

static struct htv_seen *find(const struct htv_survey *survey, const char *name)
{
    struct htv_seen *seen;

    HASH_FIND_STR(survey->nodes, name, seen);
    return seen;
}

/* NULL: there are too many, or there is no memory. */
static struct htv_seen *find_or_add(struct htv_survey *survey, const char *name)
{
    struct htv_seen *seen = find(survey, name);

    if (seen != NULL || HASH_COUNT(survey->nodes) == HTI_SURVEY_NODES_MAX) {
        return seen;
    }
    seen = calloc(1, sizeof(*seen));
    if (seen == NULL) {
        return NULL;
    }
    seen->name = strdup(name);
    seen->via = strdup("");
    seen->reason = strdup("");
    if (seen->name != NULL && seen->via != NULL && seen->reason != NULL) {
        HASH_ADD_KEYPTR(hh, survey->nodes, seen->name, strlen(name), seen);
    }
    if (!hti_in_table(&seen->hh)) {
        seen_free(seen);
        return NULL;
    }
    return seen;
}

struct htv_survey *htv_survey_new(const char *first, bool through)
{
    struct htv_survey *survey = calloc(1, sizeof(*survey));

    if (survey == NULL) {
        return NULL;
    }
    STAILQ_INIT(&survey->to_ask);
    survey->through = through;
    survey->own_name = strdup(first);
    if (survey->own_name == NULL || find_or_add(survey, first) == NULL) {
        htv_survey_free(survey);
        return NULL;
    }
    return survey;
}

static void happened_free(struct htv_happened *event)
{
    free(event->node);
    free(event->peer);
    free(event->reason);
}

void htv_survey_free(struct htv_survey *survey)
{
    struct htv_seen *seen, *next;

    if (survey == NULL) {
        return;
    }
    HASH_ITER(hh, survey->nodes, seen, next)
    {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each leaves the table */
        HASH_DEL(survey->nodes, seen);
        seen_free(seen);
    }
    for (size_t i = 0; i < HTI_SURVEY_EVENTS_MAX; i++) {
        happened_free(&survey->events[i]);
    }
    free(survey->own_name);
    free(survey);
}

/* ---- events ------------------------------------------------------------- */

static void happened(struct htv_survey *survey,
                     struct htv_survey_now now,
                     const char *kind,
                     const char *node,
                     const char *peer,
                     const char *reason)
{
    struct htv_happened *event =
        &survey->events[survey->events_count % HTI_SURVEY_EVENTS_MAX];

    happened_free(event);
    *event = (struct htv_happened){
        .number = ++survey->events_count,
        .round = survey->round,
        .at_ms = now.unix_ms,
        .kind = kind,
        .node = strdup(node),
        .peer = strdup(peer),
        .reason = strdup(reason),
    };
}

/* ---- asking ------------------------------------------------------------- */

void htv_survey_begin(struct htv_survey *survey)
{
    struct htv_seen *own = survey->nodes;

    survey->round = survey->ended + 1;
    survey->left_out = 0;
    if (own->reached_round != survey->round) {
        own->reached_round = survey->round;
        STAILQ_INIT(&survey->to_ask);
        STAILQ_INSERT_TAIL(&survey->to_ask, own, to_ask);
    }
}

const char *htv_survey_next(struct htv_survey *survey)
{
    const struct htv_seen *seen = STAILQ_FIRST(&survey->to_ask);

    if (seen == NULL) {
        return NULL;
    }
    STAILQ_REMOVE_HEAD(&survey->to_ask, to_ask);
    return seen->name;
}

const char *htv_survey_via(const struct htv_survey *survey, const char *name)
{
    const struct htv_seen *seen = find(survey, name);

    return seen != NULL ? seen->via : "";
}

/* Notes that a peer of `asker` is connected, and how to ask it: directly if we
 * are connected to it, else through a node that we ask directly. */
static void reach(struct htv_survey *survey,
                  const struct htv_seen *asker,
                  const Hardtack__Admin__Node *link)
{
    bool direct = strcmp(asker->name, survey->own_name) == 0;
    struct htv_seen *peer;

    if (link->hidden || link->name[0] == '\0' || !htv_survey_ready(link)) {
        return;
    }
    peer = find_or_add(survey, link->name);
    if (peer == NULL) {
        survey->left_out += direct;
        return;
    }
    if (peer->reached_round == survey->round ||
        (!direct && asker->via[0] != '\0')) {
        return;
    }
    peer->reached_round = survey->round;
    peer->ractor = strcmp(link->auth, "ractor") == 0;
    peer->erlang = strcmp(link->auth, "erlang") == 0;
    set_text(&peer->via, direct && !survey->through ? "" : asker->name);
    if (!peer->ractor && !peer->erlang) {
        STAILQ_INSERT_TAIL(&survey->to_ask, peer, to_ask);
    }
}

void htv_survey_looked(struct htv_survey *survey,
                       const char *name,
                       Hardtack__Admin__LookReply *look,
                       struct htv_survey_now now)
{
    struct htv_seen *seen = find(survey, name);

    if (seen == NULL || look->status == NULL) {
        hardtack__admin__look_reply__free_unpacked(look, NULL);
        return;
    }
    if (seen->before.look != NULL) {
        hardtack__admin__look_reply__free_unpacked(seen->before.look, NULL);
    }
    seen->before.look = seen->now.look;
    seen->before.look_ms = seen->now.look_ms;
    seen->now.look = look;
    seen->now.look_ms = now.ms;
    seen->answered_round = survey->round;
    for (size_t i = 0; i < links_count(look); i++) {
        reach(survey, seen, look->nodes->nodes[i]);
    }
    if (links_count(look) > 0) {
        qsort(look->nodes->nodes, links_count(look), sizeof(void *), by_name);
    }
}

bool htv_survey_silent(struct htv_survey *survey,
                       const char *name,
                       const char *reason)
{
    struct htv_seen *seen = find(survey, name);

    if (seen != NULL) {
        set_text(&seen->reason, reason);
    }
    return seen != NULL;
}

/* ---- the end of a round ------------------------------------------------- */

static bool is_there(const struct htv_seen *seen)
{
    return seen->state == HTI_SEEN_UP || seen->state == HTI_SEEN_SILENT ||
           seen->state == HTI_SEEN_RACTOR || seen->state == HTI_SEEN_ERLANG;
}

/* Why a node is down: the error of our own link, or of a node that dials it. */
static const char *why_down(const struct htv_survey *survey,
                            const struct htv_seen *gone)
{
    const struct htv_seen *seen;

    if (gone->reason[0] != '\0') {
        return gone->reason;
    }
    for (seen = survey->nodes; seen != NULL; seen = seen->hh.next) {
        const Hardtack__Admin__LookReply *look =
            seen->answered_round == survey->round ? seen->now.look : NULL;
        const Hardtack__Admin__Node *link;

        for (size_t i = place_of(look, gone->name);
             (link = link_at(look, i, gone->name)) != NULL; i++) {
            if (link->last_error[0] != '\0') {
                return link->last_error;
            }
        }
    }
    return "";
}

static enum htv_seen_state state_of(const struct htv_survey *survey,
                                    const struct htv_seen *seen)
{
    if (seen->reached_round != survey->round) {
        return seen->state == HTI_SEEN_NEW ? HTI_SEEN_NEW : HTI_SEEN_DOWN;
    }
    if (seen->ractor || seen->erlang) {
        return seen->erlang ? HTI_SEEN_ERLANG : HTI_SEEN_RACTOR;
    }
    return seen->answered_round == survey->round ? HTI_SEEN_UP
                                                 : HTI_SEEN_SILENT;
}

static void settle_node(struct htv_survey *survey,
                        struct htv_seen *seen,
                        struct htv_survey_now now)
{
    enum htv_seen_state state = state_of(survey, seen);
    const Hardtack__Admin__LookReply *before = seen->before.look;
    bool was_there = is_there(seen);

    seen->changed = state != seen->state;
    if (!seen->changed) {
        if (state == HTI_SEEN_UP && before != NULL &&
            before->status->incarnation !=
                seen->now.look->status->incarnation) {
            seen->since_ms = now.ms;
            seen->changed = true;
            happened(survey, now, "restarted", seen->name, "", "");
        }
        return;
    }
    seen->state = state;
    seen->since_ms = now.ms;
    if (state == HTI_SEEN_DOWN) {
        set_text(&seen->reason, why_down(survey, seen));
        happened(survey, now, "down", seen->name, "", seen->reason);
    } else if (state == HTI_SEEN_SILENT) {
        happened(survey, now, "silent", seen->name, "", seen->reason);
    } else {
        happened(survey, now, was_there ? "answers" : "up", seen->name, "", "");
        set_text(&seen->reason, "");
    }
}

/* Whether to report a change of this link from this end.  If both ends have
 * answered, only the first by name reports it. */
static bool tells_of(const struct htv_survey *survey,
                     const struct htv_seen *seen,
                     const Hardtack__Admin__Node *link)
{
    const struct htv_seen *peer = find(survey, link->name);

    return !link->hidden && peer != NULL && is_there(peer) && !peer->changed &&
           !seen->changed &&
           (peer->answered_round != survey->round ||
            strcmp(seen->name, peer->name) < 0);
}

/* An answer has only the first links of a node with many.  Another one has not
 * ended just because it is missing there. */
static bool would_list(const Hardtack__Admin__LookReply *look,
                       const Hardtack__Admin__Node *link)
{
    return look->nodes == NULL || look->nodes->total <= links_count(look) ||
           place_of(look, link->name) < links_count(look);
}

/* Reports links that are ready in one answer and not in the other. */
static void compare_links(struct htv_survey *survey,
                          const struct htv_seen *seen,
                          bool up,
                          struct htv_survey_now now)
{
    const Hardtack__Admin__LookReply *with =
        up ? seen->now.look : seen->before.look;
    const Hardtack__Admin__LookReply *without =
        up ? seen->before.look : seen->now.look;

    for (size_t i = 0; with->nodes != NULL && i < with->nodes->n_nodes; i++) {
        const Hardtack__Admin__Node *link = with->nodes->nodes[i];
        const Hardtack__Admin__Node *other = htv_survey_link(without, link);

        if (htv_survey_ready(link) && !htv_survey_ready(other) &&
            (other != NULL || would_list(without, link)) &&
            tells_of(survey, seen, link)) {
            happened(survey, now, up ? "link_up" : "link_down", seen->name,
                     link->name, !up && other != NULL ? other->last_error : "");
        }
    }
}

static uint32_t cut(double value)
{
    return value >= UINT32_MAX ? UINT32_MAX : value > 0 ? (uint32_t)value : 0;
}

static void add_point(struct htv_seen *seen)
{
    struct htv_point *point =
        &seen->points[seen->points_count++ % HTI_SURVEY_POINTS_MAX];
    const Hardtack__Admin__LookReply *now = seen->now.look;
    const Hardtack__Admin__LookReply *before = seen->before.look;
    uint64_t ms = seen->now.look_ms - seen->before.look_ms;
    double bytes = 0;

    *point = (struct htv_point){0};
    if (seen->state != HTI_SEEN_UP || now == NULL) {
        return;
    }
    point->queued = cut(value_of(now, "hardtack_mailbox_messages"));
    point->clients = cut(value_of(now, "hardtack_gateway_websockets"));
    if (before == NULL) {
        return;
    }
    point->handled_rate =
        cut(htv_rate(value_of(now, HANDLED), value_of(before, HANDLED), ms));
    for (size_t i = 0; now->nodes != NULL && i < now->nodes->n_nodes; i++) {
        const Hardtack__Admin__Node *link = now->nodes->nodes[i];
        const Hardtack__Admin__Node *old = htv_survey_link(before, link);

        if (old != NULL) {
            bytes += htv_rate((double)link->sent_bytes, (double)old->sent_bytes,
                              ms) +
                     htv_rate((double)link->received_bytes,
                              (double)old->received_bytes, ms);
        }
    }
    point->bytes_rate = cut(bytes);
}

/* Removes nodes that have been down for long, or were never reached. */
static void forget_old(struct htv_survey *survey, struct htv_survey_now now)
{
    struct htv_seen *seen, *next;

    HASH_ITER(hh, survey->nodes, seen, next)
    {
        if (seen->state == HTI_SEEN_NEW ||
            (seen->state == HTI_SEEN_DOWN &&
             now.ms - seen->since_ms > HTI_SURVEY_FORGET_MS)) {
            HASH_DEL(survey->nodes, seen);
            seen_free(seen);
        }
    }
}

void htv_survey_end(struct htv_survey *survey, struct htv_survey_now now)
{
    struct htv_seen *seen;

    for (seen = survey->nodes; seen != NULL; seen = seen->hh.next) {
        settle_node(survey, seen, now);
    }
    for (seen = survey->nodes; seen != NULL; seen = seen->hh.next) {
        if (seen->answered_round == survey->round &&
            seen->before.look != NULL) {
            compare_links(survey, seen, true, now);
            compare_links(survey, seen, false, now);
        }
        add_point(seen);
    }
    survey->ended = survey->round;
    STAILQ_INIT(&survey->to_ask);
    forget_old(survey, now);
}

uint64_t htv_survey_rounds(const struct htv_survey *survey)
{
    return survey->ended;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* survey_view.c - the picture that is shown.  Texts are lent by the survey; the
 * messages and lists live in the view's own memory. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/view/survey_internal.h"
#include "proto/arena.h"

/* The memory of a view may have so much, and more for each node. */
#define VIEW_BYTES_MAX (8u << 20)
#define NODE_BYTES_MAX ((size_t)128 * 1024)

/* The names of the fields in JSON: of a node and its series, of a link, and of
 * the longest lists of groups, actors and events. */
#define NODE_NAMES_BYTES 256
#define LINK_NAMES_BYTES 560
#define REST_NAMES_BYTES 32768

#define DASHBOARD(name)  &hardtack__dashboard__##name##__descriptor

/* ---- nodes -------------------------------------------------------------- */

static const char *state_word(enum htv_seen_state state)
{
    switch (state) {
    case HTI_SEEN_UP:
        return "up";
    case HTI_SEEN_SILENT:
        return "silent";
    case HTI_SEEN_RACTOR:
        return "ractor";
    case HTI_SEEN_ERLANG:
        return "erlang";
    case HTI_SEEN_NEW:
    case HTI_SEEN_DOWN:
        break;
    }
    return "down";
}

static double rate(uint64_t now, uint64_t before, uint64_t ms)
{
    return htv_rate((double)now, (double)before, ms);
}

/* An actor that has not moved on for this time is worth a word. */
#define BUSY_MS 1000

const char *htv_link_state(const Hardtack__Admin__Node *link,
                           char buf[HTV_STATE_BYTES])
{
    if (strcmp(link->state, "ready") != 0) {
        return link->state;
    }
    snprintf(buf, HTV_STATE_BYTES, "busy %.1f s", (double)link->busy_ms / 1000);
    return link->leaving              ? "leaving"
           : link->busy_ms >= BUSY_MS ? buf
                                      : link->state;
}

static void fill_link(Hardtack__Dashboard__Link *out,
                      Hardtack__Admin__Node *in,
                      const Hardtack__Admin__Node *old,
                      uint64_t ms)
{
    out->end = in;
    if (old == NULL) {
        return;
    }
    out->sent_bytes_rate = rate(in->sent_bytes, old->sent_bytes, ms);
    out->received_bytes_rate =
        rate(in->received_bytes, old->received_bytes, ms);
    out->sent_frames_rate = rate(in->sent_frames, old->sent_frames, ms);
    out->received_frames_rate =
        rate(in->received_frames, old->received_frames, ms);
}

static void add_links(struct hti_arena *memory,
                      Hardtack__Dashboard__Node *out,
                      const struct htv_seen *seen)
{
    const Hardtack__Admin__NodesReply *nodes = seen->now.look->nodes;
    size_t count = nodes != NULL ? nodes->n_nodes : 0;
    uint64_t ms = seen->now.look_ms - seen->before.look_ms;

    for (size_t i = 0; i < count && out->n_links < HTI_SURVEY_LINKS_MAX; i++) {
        Hardtack__Admin__Node *link = nodes->nodes[i];
        Hardtack__Dashboard__Link *shown =
            link->hidden ? NULL
                         : hti_arena_add(memory, &out->links, &out->n_links,
                                         DASHBOARD(link));

        if (shown != NULL) {
            char state[HTV_STATE_BYTES];

            shown->condition =
                hti_arena_text(memory, htv_link_state(link, state));
            fill_link(shown, link, htv_survey_link(seen->before.look, link),
                      ms);
        }
    }
}

/* Finds the same metric in the node's previous answer.  Nodes keep their order,
 * so look at the same place first. */
static const Hardtack__Admin__Metric *
metric_before(const Hardtack__Admin__StatusReply *before,
              const Hardtack__Admin__Metric *now,
              size_t place)
{
    if (place < before->n_metrics &&
        strcmp(before->metrics[place]->name, now->name) == 0 &&
        strcmp(before->metrics[place]->labels, now->labels) == 0) {
        return before->metrics[place];
    }
    return htv_metric(before->metrics, before->n_metrics, now->name,
                      now->labels);
}

/* Another node's word: no count is larger, and JSON has no infinity. */
static bool is_number(double value)
{
    return value > -1e18 && value < 1e18;
}

static bool is_of_link(const Hardtack__Admin__Metric *metric)
{
    return strncmp(metric->labels, "peer=", 5) == 0;
}

static void add_metrics(struct hti_arena *memory,
                        Hardtack__Dashboard__Node *out,
                        const struct htv_seen *seen,
                        bool all)
{
    const Hardtack__Admin__StatusReply *now = seen->now.look->status;
    const Hardtack__Admin__LookReply *before = seen->before.look;
    uint64_t ms = seen->now.look_ms - seen->before.look_ms;

    for (size_t i = 0; i < now->n_metrics; i++) {
        const Hardtack__Admin__Metric *metric = now->metrics[i], *old = NULL;
        Hardtack__Admin__Metric *shown;

        if (!is_number(metric->value) ||
            (!all && (metric->value == 0 || is_of_link(metric)))) {
            continue;
        }
        shown = hti_arena_add(memory, &out->metrics, &out->n_metrics,
                              &hardtack__admin__metric__descriptor);
        if (shown == NULL) {
            return;
        }
        *shown = *metric;
        if (!all) {
            shown->help = (char *)protobuf_c_empty_string;
        }
        if (metric->counter && before != NULL) {
            old = metric_before(before->status, metric, i);
        }
        shown->rate = old != NULL ? htv_rate(metric->value, old->value, ms) : 0;
    }
}

static void add_look(struct hti_arena *memory,
                     Hardtack__Dashboard__Node *out,
                     const struct htv_seen *seen,
                     const char *metrics_of)
{
    const Hardtack__Admin__StatusReply *status = seen->now.look->status;

    out->version = status->version;
    out->uptime_ms = status->uptime_ms;
    out->incarnation = status->incarnation;
    out->pid = status->pid;
    add_links(memory, out, seen);
    add_metrics(memory, out, seen,
                metrics_of == NULL || strcmp(metrics_of, seen->name) == 0);
}

static void fill_node(struct hti_arena *memory,
                      Hardtack__Dashboard__Node *out,
                      const struct htv_seen *seen,
                      const char *metrics_of,
                      struct htv_survey_now now)
{
    out->name = seen->name;
    out->state = (char *)state_word(seen->state);
    out->reason = seen->reason;
    out->via = seen->via;
    out->since_ms = now.ms - seen->since_ms;
    if (seen->state == HTI_SEEN_UP) {
        add_look(memory, out, seen, metrics_of);
    }
}

static void add_nodes(struct hti_arena *memory,
                      Hardtack__Dashboard__ViewReply *out,
                      const struct htv_survey *survey,
                      const char *metrics_of,
                      struct htv_survey_now now)
{
    const struct htv_seen *seen;

    out->nodes_left_out = survey->left_out;
    for (seen = survey->nodes; seen != NULL; seen = seen->hh.next) {
        Hardtack__Dashboard__Node *shown =
            seen->state == HTI_SEEN_NEW
                ? NULL
                : hti_arena_add(memory, &out->nodes, &out->n_nodes,
                                DASHBOARD(node));

        if (shown != NULL) {
            fill_node(memory, shown, seen, metrics_of, now);
        }
    }
}

/* ---- groups ------------------------------------------------------------- */

/* Groups are the same everywhere: those that our own node sees. */
static void add_groups(Hardtack__Dashboard__ViewReply *out,
                       const struct htv_survey *survey)
{
    const struct htv_seen *own = survey->nodes;

    if (own->now.look != NULL && own->now.look->groups != NULL) {
        const Hardtack__Admin__GroupsReply *groups = own->now.look->groups;

        out->groups_total = groups->total;
        out->groups = groups->groups;
        out->n_groups = groups->n_groups;
    }
}

/* ---- actors ------------------------------------------------------------- */

struct ranked {
    const struct htv_seen *seen;
    Hardtack__Admin__Actor *actor;
};

static int by_mailbox(const void *a, const void *b)
{
    const struct ranked *left = a;
    const struct ranked *right = b;

    return (left->actor->mailbox_messages < right->actor->mailbox_messages) -
           (left->actor->mailbox_messages > right->actor->mailbox_messages);
}

static int by_handled(const void *a, const void *b)
{
    const struct ranked *left = a;
    const struct ranked *right = b;

    return (left->actor->handled < right->actor->handled) -
           (left->actor->handled > right->actor->handled);
}

static Hardtack__Admin__Actor **
list_of(const Hardtack__Admin__LookReply *look, bool handled, size_t *ret_count)
{
    *ret_count = 0;
    if (look == NULL) {
        return NULL;
    }
    *ret_count = handled ? look->n_by_handled : look->n_by_mailbox;
    return handled ? look->by_handled : look->by_mailbox;
}

/* What it handled since the answer before, if it was in a list of that too. */
static double rate_of(const struct ranked *ranked)
{
    const struct htv_answer *before = &ranked->seen->before;
    uint64_t ms = ranked->seen->now.look_ms - before->look_ms;

    for (int handled = 0; handled <= 1; handled++) {
        size_t count;
        Hardtack__Admin__Actor **list =
            list_of(before->look, handled != 0, &count);

        for (size_t i = 0; i < count; i++) {
            if (strcmp(list[i]->ref, ranked->actor->ref) == 0) {
                return rate(ranked->actor->handled, list[i]->handled, ms);
            }
        }
    }
    return 0;
}

static void fill_actor(Hardtack__Dashboard__Actor *out,
                       const struct ranked *ranked)
{
    out->node = ranked->seen->name;
    out->actor = ranked->actor;
    out->handled_rate = rate_of(ranked);
}

/* The first of all nodes together. */
static void top_actors(struct hti_arena *memory,
                       const struct htv_survey *survey,
                       bool handled,
                       Hardtack__Dashboard__Actor ***actors,
                       size_t *actors_count)
{
    size_t max = (size_t)HASH_COUNT(survey->nodes) * HTI_SURVEY_ACTORS_MAX,
           count = 0;
    struct ranked *all = hti_arena_alloc(memory, max * sizeof(*all));
    const struct htv_seen *seen;

    for (seen = survey->nodes; seen != NULL; seen = seen->hh.next) {
        size_t n;
        Hardtack__Admin__Actor **list = list_of(
            seen->state == HTI_SEEN_UP ? seen->now.look : NULL, handled, &n);

        for (size_t i = 0; all != NULL && i < n && count < max; i++) {
            all[count++] = (struct ranked){seen, list[i]};
        }
    }
    if (count > 0) {
        qsort(all, count, sizeof(*all), handled ? by_handled : by_mailbox);
    }
    count = count < HTI_SURVEY_ACTORS_MAX ? count : HTI_SURVEY_ACTORS_MAX;
    for (size_t i = 0; i < count; i++) {
        Hardtack__Dashboard__Actor *shown =
            hti_arena_add(memory, actors, actors_count, DASHBOARD(actor));

        if (shown != NULL) {
            fill_actor(shown, &all[i]);
        }
    }
}

/* ---- what happened ------------------------------------------------------ */

static char *or_empty(char *text)
{
    return text != NULL ? text : (char *)protobuf_c_empty_string;
}

static void add_events(struct hti_arena *memory,
                       Hardtack__Dashboard__ViewReply *out,
                       const struct htv_survey *survey,
                       uint64_t after)
{
    uint64_t kept = survey->events_count < HTI_SURVEY_EVENTS_MAX
                        ? survey->events_count
                        : HTI_SURVEY_EVENTS_MAX;

    for (uint64_t i = survey->events_count - kept; i < survey->events_count;
         i++) {
        const struct htv_happened *event =
            &survey->events[i % HTI_SURVEY_EVENTS_MAX];
        Hardtack__Dashboard__Event *shown =
            event->round <= after
                ? NULL
                : hti_arena_add(memory, &out->events, &out->n_events,
                                DASHBOARD(event));

        if (shown == NULL) {
            continue;
        }
        shown->number = event->number;
        shown->at_ms = event->at_ms;
        shown->kind = (char *)event->kind;
        shown->node = or_empty(event->node);
        shown->peer = or_empty(event->peer);
        shown->reason = or_empty(event->reason);
    }
}

static void fill_series(struct hti_arena *memory,
                        Hardtack__Dashboard__Series *out,
                        const struct htv_seen *seen,
                        uint64_t rounds)
{
    uint64_t kept = seen->points_count < HTI_SURVEY_POINTS_MAX
                        ? seen->points_count
                        : HTI_SURVEY_POINTS_MAX;
    size_t count = (size_t)(rounds < kept ? rounds : kept);
    uint32_t *values = hti_arena_alloc(memory, 4 * count * sizeof(*values));

    out->node = seen->name;
    if (values == NULL) {
        return;
    }
    out->n_handled_rate = out->n_bytes_rate = out->n_queued = out->n_clients =
        count;
    out->handled_rate = values;
    out->bytes_rate = values + count;
    out->queued = values + 2 * count;
    out->clients = values + 3 * count;
    for (size_t i = 0; i < count; i++) {
        const struct htv_point *point =
            &seen->points[(seen->points_count - count + i) %
                          HTI_SURVEY_POINTS_MAX];

        out->handled_rate[i] = point->handled_rate;
        out->bytes_rate[i] = point->bytes_rate;
        out->queued[i] = point->queued;
        out->clients[i] = point->clients;
    }
}

static void add_series(struct hti_arena *memory,
                       Hardtack__Dashboard__ViewReply *out,
                       const struct htv_survey *survey,
                       uint64_t after)
{
    const struct htv_seen *seen;

    for (seen = survey->nodes; seen != NULL; seen = seen->hh.next) {
        Hardtack__Dashboard__Series *shown =
            seen->points_count == 0
                ? NULL
                : hti_arena_add(memory, &out->series, &out->n_series,
                                DASHBOARD(series));

        if (shown != NULL) {
            fill_series(memory, shown, seen, survey->ended - after);
        }
    }
}

/* ---- all of it ---------------------------------------------------------- */

ht_err htv_survey_view(const struct htv_survey *survey,
                       uint64_t after,
                       const char *metrics_of,
                       struct htv_survey_now now,
                       struct htv_view *ret_view)
{
    struct hti_arena *memory = hti_arena_new(
        VIEW_BYTES_MAX + HASH_COUNT(survey->nodes) * NODE_BYTES_MAX);
    Hardtack__Dashboard__ViewReply *out = &ret_view->reply;

    if (memory == NULL) {
        return HT_ENOMEM;
    }
    after = after <= survey->ended ? after : 0;
    hardtack__dashboard__view_reply__init(out);
    out->tick = survey->ended;
    out->now_ms = now.unix_ms;
    out->node = survey->own_name;
    add_nodes(memory, out, survey, metrics_of, now);
    add_groups(out, survey);
    top_actors(memory, survey, false, &out->by_mailbox, &out->n_by_mailbox);
    top_actors(memory, survey, true, &out->by_handled, &out->n_by_handled);
    add_events(memory, out, survey, after);
    add_series(memory, out, survey, after);
    ret_view->memory = memory;
    if (hti_arena_starved(memory)) {
        htv_view_fini(ret_view);
        return HT_ENOMEM;
    }
    return HT_OK;
}

/* ---- how much of it ----------------------------------------------------- */

/* Not less than it takes as JSON, where fields that are 0 have their names too.
 */
static size_t json_bytes(const ProtobufCMessage *message, size_t of_names)
{
    return 3 * protobuf_c_message_get_packed_size(message) + of_names;
}

/* Takes from *room, if that is enough. */
static bool fits(size_t *room, size_t bytes)
{
    bool enough = bytes <= *room;

    *room -= enough ? bytes : 0;
    return enough;
}

/* Each node that is shown has a series, at the same place. */
static void fit_nodes(Hardtack__Dashboard__ViewReply *out, size_t *room)
{
    size_t count = out->n_nodes;

    out->n_nodes = out->n_series = 0;
    *room = fits(room, json_bytes(&out->base, REST_NAMES_BYTES)) ? *room : 0;
    for (size_t i = 0; i < count; i++) {
        Hardtack__Dashboard__Node node = *out->nodes[i];

        node.n_links = 0;
        if (!fits(room, json_bytes(&node.base, NODE_NAMES_BYTES) +
                            json_bytes(&out->series[i]->base, 0)) &&
            i > 0) {
            break;
        }
        out->n_nodes = out->n_series = i + 1;
    }
    out->nodes_left_out += count - out->n_nodes;
}

/* The size of one more link for each node that has more than so many. */
static size_t next_links_bytes(const Hardtack__Dashboard__ViewReply *out,
                               size_t each)
{
    size_t bytes = 0;

    for (size_t i = 0; i < out->n_nodes; i++) {
        if (each < out->nodes[i]->n_links) {
            bytes +=
                json_bytes(&out->nodes[i]->links[each]->base, LINK_NAMES_BYTES);
        }
    }
    return bytes;
}

void htv_view_fit(struct htv_view *view, size_t bytes)
{
    Hardtack__Dashboard__ViewReply *out = &view->reply;
    size_t each = 0;

    fit_nodes(out, &bytes);
    while (each < HTI_SURVEY_LINKS_MAX &&
           fits(&bytes, next_links_bytes(out, each))) {
        each++;
    }
    for (size_t i = 0; i < out->n_nodes; i++) {
        if (out->nodes[i]->n_links > each) {
            out->links_left_out += out->nodes[i]->n_links - each;
            out->nodes[i]->n_links = each;
        }
    }
}

void htv_view_fini(struct htv_view *view)
{
    hti_arena_free(view->memory);
    view->memory = NULL;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* survey_fixture.h - lets a test feed made-up replies to a survey of the
 * cluster, and check the resulting view. */
#ifndef TESTS_VIEW_SURVEY_FIXTURE_H
#define TESTS_VIEW_SURVEY_FIXTURE_H

#include "addons/view/survey.h"
#include "typed/describe.h"
#include "typed/json/json_pb.h"

#include <math.h>
#include <sys/param.h>

#include "tests/lib/check.h"

typedef Hardtack__Dashboard__Node node;

static struct htv_survey *s;
static struct htv_view view;
static struct htv_survey_now now;

/* ---- answers ------------------------------------------------------------ */

struct peer {
    const char *name, *state, *auth;
    uint64_t sent_bytes;
    const char *last_error;
    bool hidden, leaving, visitor;
    uint32_t busy_ms;
    uint64_t since_ms;
};

enum {
    NODES = HTI_SURVEY_NODES_MAX,
    LINKS = HTI_SURVEY_LINKS_MAX,
    CROWD = 1500,
    DEFAULT_BYTES = 512 * 1024
};

static double websockets;   /* the value that every node reports */
static size_t unlisted;     /* ready links left out of each reply */
static size_t more_metrics; /* metrics in addition to the usual four */
static const char *version; /* reported by every node */
static uint64_t uptime_ms;  /* reported by every node */
static Hardtack__Admin__LostNode
    *lost; /* reported by every node; may be NULL */

static inline void
metric_init(Hardtack__Admin__Metric *metric, const char *name, double value)
{
    hardtack__admin__metric__init(metric);
    metric->name = (char *)name;
    metric->help = (char *)"Some words.";
    metric->value = value;
}

static inline void answer(const char *name,
                          uint64_t incarnation,
                          uint64_t handled,
                          const struct peer *peers,
                          size_t count)
{
    Hardtack__Admin__LookReply out = HARDTACK__ADMIN__LOOK_REPLY__INIT;
    Hardtack__Admin__StatusReply status = HARDTACK__ADMIN__STATUS_REPLY__INIT;
    Hardtack__Admin__NodesReply nodes = HARDTACK__ADMIN__NODES_REPLY__INIT;
    static Hardtack__Admin__Node links[CROWD];
    Hardtack__Admin__Node *list[CROWD];
    Hardtack__Admin__Actor actor = HARDTACK__ADMIN__ACTOR__INIT;
    Hardtack__Admin__Actor *actors[] = {&actor};
    Hardtack__Admin__Metric metrics[5];
    Hardtack__Admin__Metric **counted =
        calloc(4 + more_metrics, sizeof(void *));
    char ref[64];
    uint8_t *bytes;
    size_t len;

    status.name = (char *)name;
    status.incarnation = incarnation;
    metric_init(&metrics[0], "hardtack_gateway_websockets", websockets);
    metric_init(&metrics[1], "hardtack_messages_handled_total",
                (double)handled);
    metrics[1].counter = true;
    metric_init(&metrics[2], "hardtack_timers", 0);
    status.metrics = counted;
    metric_init(&metrics[3], "odd", NAN);
    metric_init(&metrics[4], "other_things_of_a_node_total", 123456);
    for (; status.n_metrics < 4 + more_metrics; status.n_metrics++) {
        counted[status.n_metrics] = &metrics[MIN(status.n_metrics, 4)];
    }
    status.version = (char *)version;
    status.nodes = status.nodes_ready = unlisted;
    snprintf(ref, sizeof(ref), "<%s.1.5>", name);
    actor.ref = ref;
    actor.handled = handled;
    actor.mailbox_messages = handled % 7;
    for (size_t i = 0; i < count; i++) {
        hardtack__admin__node__init(&links[i]);
        links[i].name = (char *)peers[i].name;
        links[i].state = (char *)peers[i].state;
        links[i].auth = (char *)(peers[i].auth ? peers[i].auth : "hardtack");
        links[i].sent_bytes = peers[i].sent_bytes;
        links[i].leaving = peers[i].leaving;
        links[i].busy_ms = peers[i].busy_ms;
        links[i].since_ms = peers[i].since_ms;
        links[i].hidden = peers[i].hidden;
        links[i].visitor = peers[i].visitor;
        if (peers[i].last_error != NULL) {
            links[i].last_error = (char *)peers[i].last_error;
        }
        list[i] = &links[i];
        status.nodes += !peers[i].hidden;
        status.nodes_ready +=
            !peers[i].hidden && strcmp(peers[i].state, "ready") == 0;
    }
    nodes.nodes = list;
    nodes.n_nodes = count;
    nodes.total = count + unlisted;
    status.uptime_ms = uptime_ms;
    out.status = &status;
    out.lost = &lost;
    out.n_lost = lost != NULL;
    out.nodes = &nodes;
    out.by_handled = actors;
    out.n_by_handled = 1;
    len = hardtack__admin__look_reply__get_packed_size(&out);
    bytes = malloc(len);
    assert_non_null(bytes);
    hardtack__admin__look_reply__pack(&out, bytes);
    htv_survey_looked(s, name, (ht_bytes){bytes, len}, now);
    free(bytes);
    free(counted);
}

#define LOOKED(name, incarnation, handled, ...)                                \
    do {                                                                       \
        const struct peer peers_[] = {__VA_ARGS__};                            \
        answer(name, incarnation, handled, peers_,                             \
               sizeof(peers_) / sizeof(peers_[0]));                            \
    } while (0)

static inline void asks(const char *name, const char *via)
{
    const char *next = htv_survey_next(s);

    assert_non_null(next);
    assert_string_equal(next, name);
    assert_string_equal(htv_survey_via(s, name), via);
}

static inline void asks_nobody(void)
{
    assert_null(htv_survey_next(s));
}

static inline void end(void)
{
    htv_survey_end(s, now);
    now.ms += 2000;
    now.unix_ms += 2000;
}

/* ---- what is shown ------------------------------------------------------ */

static inline void look_within(uint64_t after, size_t bytes)
{
    htv_view_fini(&view);
    assert_int_equal(htv_survey_view(s, after, "a@h", bytes, now, &view),
                     HT_OK);
}

static inline void look_after(uint64_t after)
{
    look_within(after, SIZE_MAX);
}

static inline const node *shown(const char *name)
{
    for (size_t i = 0; i < view.reply.n_nodes; i++) {
        if (strcmp(view.reply.nodes[i]->name, name) == 0) {
            return view.reply.nodes[i];
        }
    }
    return NULL;
}

static inline void is(const char *name, const char *state)
{
    assert_non_null(shown(name));
    assert_string_equal(shown(name)->state, state);
}

static inline void
last_event(const char *kind, const char *name, const char *reason)
{
    const Hardtack__Dashboard__Event *event;

    assert_true(view.reply.n_events > 0);
    event = view.reply.events[view.reply.n_events - 1];
    assert_string_equal(event->kind, kind);
    assert_string_equal(event->node, name);
    assert_string_equal(event->reason, reason);
}

static inline int set_up(void **)
{
    now = (struct htv_survey_now){.ms = 1000, .unix_ms = 5000000};
    memset(&view, 0, sizeof(view));
    more_metrics = 0;
    uptime_ms = 0;
    lost = NULL;
    websockets = 0;
    version = "0.1.0";
    s = htv_survey_new("a@h", false);
    return s == NULL;
}

static inline int tear_down(void **)
{
    htv_view_fini(&view);
    htv_survey_free(s);
    return 0;
}

/* Runs one survey of a chain: we are node a, b is connected to us, and c is
 * connected only to b. */
static inline void a_round(uint64_t incarnation, uint64_t handled)
{
    htv_survey_begin(s);
    asks("a@h", "");
    asks_nobody();
    LOOKED("a@h", 1, handled, {.name = "b@h", .state = "ready"},
           {.name = "cli@h", .state = "ready", .hidden = true});
    asks("b@h", "");
    LOOKED("b@h", 1, 2 * handled,
           {.name = "a@h", .state = "ready", .sent_bytes = 10 * handled},
           {.name = "c@h", .state = "ready"});
    asks("c@h", "b@h");
    LOOKED("c@h", incarnation, 0, {.name = "b@h", .state = "ready"});
    asks_nobody();
    end();
}

#endif /* TESTS_VIEW_SURVEY_FIXTURE_H */

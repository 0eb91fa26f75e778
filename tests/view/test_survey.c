/* SPDX-License-Identifier: Apache-2.0 */
/* The picture of a cluster, from answers that nobody gave. */
#include "tests/view/survey_fixture.h"

static double handled_rate(const char *name)
{
    const node *seen = shown(name);
    const Hardtack__Admin__Metric *metric = htv_metric(
        seen->metrics, seen->n_metrics, "hardtack_messages_handled_total", "");

    return metric != NULL ? metric->rate : 0;
}

TEST(test_every_node_is_asked_once)
{
    a_round(1, 0);
    look_after(0);
    assert_int_equal(view.reply.tick, 1);
    assert_int_equal(view.reply.n_nodes, 3);
    is("a@h", "up");
    is("b@h", "up");
    is("c@h", "up");
    assert_string_equal(shown("c@h")->via, "b@h");
    assert_int_equal(view.reply.n_events, 3);
    assert_int_equal(shown("a@h")->n_links, 1); /* not the program's */
}

TEST(test_rates)
{
    a_round(1, 0);
    a_round(1, 1000);
    look_after(1);
    assert_float_equal(handled_rate("a@h"), 500, 0.1);
    assert_float_equal(handled_rate("b@h"), 1000, 0.1);
    assert_float_equal(shown("b@h")->links[0]->sent_bytes_rate, 5000, 0.1);
    assert_int_equal(view.reply.n_series, 3);
    assert_int_equal(view.reply.series[1]->n_bytes_rate, 1);
    assert_int_equal(view.reply.series[1]->bytes_rate[0], 5000);
    assert_int_equal(view.reply.n_by_handled, 3);
    assert_string_equal(view.reply.by_handled[0]->node, "b@h");
    assert_float_equal(view.reply.by_handled[0]->handled_rate, 1000, 0.1);
    /* A counter that began anew is no rate. */
    a_round(1, 10);
    look_after(0);
    assert_float_equal(handled_rate("a@h"), 0, 0.1);
    assert_int_equal(view.reply.series[0]->n_handled_rate, 3);
}

TEST(test_a_node_that_is_lost)
{
    a_round(1, 0);
    assert_true(htv_survey_silent(s, "b@h", "it was unplugged"));
    assert_false(htv_survey_silent(s, "cli@h", "it ended"));
    htv_survey_begin(s);
    asks("a@h", "");
    LOOKED("a@h", 1, 0, {.name = "b@h", .state = "waiting"});
    asks_nobody();
    end();
    look_after(1);
    is("b@h", "down");
    is("c@h", "down");
    assert_string_equal(shown("b@h")->reason, "it was unplugged");
    assert_int_equal(view.reply.n_events, 2);
    last_event("down", "c@h", "");
    a_round(1, 0);
    look_after(2);
    is("b@h", "up");
    assert_string_equal(shown("b@h")->reason, "");
    assert_int_equal(view.reply.n_events, 2);
    last_event("up", "c@h", "");
}

static void round_of_two(void)
{
    htv_survey_begin(s);
    asks("a@h", "");
    LOOKED("a@h", 1, 0, {.name = "b@h", .state = "ready", .since_ms = 3000});
    asks("b@h", "");
    LOOKED("b@h", 1, 0, {.name = "a@h", .state = "ready", .since_ms = 3000});
    asks_nobody();
    end();
}

TEST(test_what_happened_before_the_first_round)
{
    static const struct {
        const char *node, *kind;
        uint64_t ago_ms;
    } events[] = {
        {"a@h", "up", 90000}, {"c@h", "down", 40000}, {"b@h", "up", 3000}};
    Hardtack__Admin__LostNode c = HARDTACK__ADMIN__LOST_NODE__INIT;
    const uint64_t began_ms = now.unix_ms;

    c.name = (char *)"c@h";
    c.ago_ms = 40000;
    lost = &c;
    uptime_ms = 90000;
    round_of_two();
    look_after(0);
    is("c@h", "down");
    assert_int_equal(view.reply.n_events, 3);
    for (size_t i = 0; i < 3; i++) {
        assert_string_equal(view.reply.events[i]->node, events[i].node);
        assert_string_equal(view.reply.events[i]->kind, events[i].kind);
        assert_int_equal(view.reply.events[i]->number, i + 1);
        assert_int_equal(view.reply.events[i]->at_ms,
                         began_ms - events[i].ago_ms);
    }
    /* It is shown for as long as a node misses it. */
    now.ms += HTI_SURVEY_FORGET_MS;
    round_of_two();
    look_after(1);
    is("c@h", "down");
    assert_int_equal(view.reply.n_events, 0);
    lost = NULL;
    round_of_two();
    look_after(2);
    assert_null(shown("c@h"));
}

static void round_with_script(struct peer script, bool is_asked)
{
    htv_survey_begin(s);
    asks("a@h", "");
    answer("a@h", 1, 0, &script, script.name != NULL);
    if (is_asked) {
        asks("script@h", "");
        LOOKED("script@h", 1, 0, {.name = "a@h", .state = "ready"});
    }
    asks_nobody();
    end();
    look_after(0);
}

TEST(test_a_script_is_down_only_after_a_crash)
{
    const struct peer runs = {
        .name = "script@h", .state = "ready", .visitor = true};
    Hardtack__Admin__LostNode crashed = HARDTACK__ADMIN__LOST_NODE__INIT;
    struct peer leaves = runs;

    leaves.leaving = true;
    round_with_script(runs, true);
    is("script@h", "up");
    round_with_script((struct peer){}, false);
    assert_null(shown("script@h"));
    last_event("left", "script@h", "");

    round_with_script(runs, true);
    round_with_script(leaves, false);
    assert_null(shown("script@h"));
    last_event("left", "script@h", "");

    round_with_script(runs, true);
    crashed.name = (char *)"script@h";
    lost = &crashed;
    round_with_script((struct peer){}, false);
    is("script@h", "down");
}

TEST(test_a_node_includes_its_subprocesses)
{
    static const struct {
        const char *name;
        double own, first, second, shown;
    } rows[] = {{"hardtack_actors", 10, 3, 4, 17},
                {"hardtack_messages_dropped_total", 0, 0, 5, 5},
                {"hardtack_mailbox_messages", 9, 4, 4, 9},
                {"hardtack_messages_handled_total", 20, 100, 50, 150},
                {"process_open_fds", 30, 20, 20, 30}};

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        Hardtack__Admin__LookReply out = HARDTACK__ADMIN__LOOK_REPLY__INIT;
        Hardtack__Admin__StatusReply status =
            HARDTACK__ADMIN__STATUS_REPLY__INIT;
        Hardtack__Admin__Metric m[3], *list[] = {&m[0], &m[1], &m[2]};
        uint8_t bytes[512];

        metric_init(&m[0], rows[i].name, rows[i].own);
        metric_init(&m[1], rows[i].name, rows[i].first);
        metric_init(&m[2], rows[i].name, rows[i].second);
        m[1].labels = (char *)"subprocess=\"one\"";
        m[2].labels = (char *)"subprocess=\"two\"";
        status.metrics = list;
        status.n_metrics = 3;
        out.status = &status;
        htv_survey_begin(s);
        asks("a@h", "");
        htv_survey_looked(
            s, "a@h",
            (ht_bytes){bytes, hardtack__admin__look_reply__pack(&out, bytes)},
            now);
        end();
        look_after(0);
        assert_int_equal(shown("a@h")->metrics[0]->value, rows[i].shown);
    }
}

TEST(test_the_dialling_node_supplies_the_reason_for_a_down_event)
{
    a_round(1, 0);
    htv_survey_begin(s);
    asks("a@h", "");
    LOOKED("a@h", 1, 0, {.name = "b@h", .state = "ready"});
    asks("b@h", "");
    LOOKED("b@h", 1, 0, {.name = "a@h", .state = "ready"},
           {.name = "c@h", .state = "waiting", .last_error = "refused"});
    asks_nobody();
    end();
    look_after(1);
    last_event("down", "c@h", "refused");
    assert_int_equal(view.reply.n_events, 1);
}

TEST(test_a_node_that_does_not_answer)
{
    a_round(1, 0);
    htv_survey_begin(s);
    asks("a@h", "");
    LOOKED("a@h", 1, 0, {.name = "b@h", .state = "ready"});
    asks("b@h", "");
    htv_survey_silent(s, "b@h", "timed out");
    asks_nobody();
    end();
    look_after(1);
    is("b@h", "silent");
    assert_string_equal(shown("b@h")->reason, "timed out");
    assert_int_equal(shown("b@h")->n_links, 0);
    a_round(1, 0);
    look_after(2);
    is("b@h", "up");
    assert_string_equal(view.reply.events[0]->kind, "answers");
}

TEST(test_a_restart_and_a_ractor_node)
{
    a_round(1, 0);
    a_round(2, 0);
    look_after(1);
    last_event("restarted", "c@h", "");
    htv_survey_begin(s);
    asks("a@h", "");
    LOOKED("a@h", 1, 0, {.name = "r@h", .state = "ready", .auth = "ractor"});
    asks_nobody();
    end();
    look_after(2);
    is("r@h", "ractor");
}

TEST(test_links_come_and_go)
{
    for (int linked = 0; linked < 3; linked++) {
        const char *ready = linked == 1 ? "ready" : "waiting";

        htv_survey_begin(s);
        asks("a@h", "");
        LOOKED("a@h", 1, 0, {.name = "b@h", .state = "ready"},
               {.name = "c@h", .state = "ready"});
        asks("b@h", "");
        asks("c@h", "");
        LOOKED("b@h", 1, 0, {.name = "a@h", .state = "ready"},
               {.name = "c@h", .state = ready, .last_error = "cut"});
        LOOKED("c@h", 1, 0, {.name = "a@h", .state = "ready"},
               {.name = "b@h", .state = ready});
        end();
        look_after((uint64_t)linked);
        if (linked == 0) {
            continue;
        }
        /* Told once, though both ends know. */
        assert_int_equal(view.reply.n_events, 1);
        last_event(linked == 1 ? "link_up" : "link_down", "b@h",
                   linked == 1 ? "" : "cut");
        assert_string_equal(view.reply.events[0]->peer, "c@h");
    }
}

TEST(test_a_survey_through_the_first_node)
{
    htv_survey_free(s);
    s = htv_survey_new("a@h", true);
    assert_non_null(s);
    htv_survey_begin(s);
    asks("a@h", "");
    LOOKED("a@h", 1, 0, {.name = "b@h", .state = "ready"});
    asks("b@h", "a@h");
    LOOKED("b@h", 1, 0, {.name = "a@h", .state = "ready"},
           {.name = "c@h", .state = "ready"});
    asks_nobody();
    end();
    look_after(0);
    is("b@h", "up");
    assert_null(shown("c@h"));
}

TEST(test_leaving_broken_busy)
{
    static const char *const want[] = {"leaving", "broken", "busy 8.0 s"};

    htv_survey_begin(s);
    asks("a@h", "");
    LOOKED("a@h", 1, 0, {.name = "b@h", .state = "ready", .leaving = true},
           {.name = "c@h", .state = "broken", .busy_ms = 8000},
           {.name = "d@h", .state = "ready", .busy_ms = 8000});
    end();
    look_after(0);
    for (size_t i = 0; i < 3; i++) {
        assert_string_equal(shown("a@h")->links[i]->condition, want[i]);
    }
    assert_string_equal(shown("c@h")->state, "silent"); /* and not down */
}

/* Of the six actors, the first is overloaded and holds children back.  All are
 * busy, and the first two have a backlog. */
TEST(test_many_busy_actors_hide_no_other_trouble)
{
    static const char *const want[] = {"held_back 0 2",  "overload 0 7",
                                       "backlog 1 1000", "busy 5 95",
                                       "busy 4 94",      "busy 3 93"};
    static char names[6][2] = {"0", "1", "2", "3", "4", "5"};
    Hardtack__Admin__LookReply out = HARDTACK__ADMIN__LOOK_REPLY__INIT;
    Hardtack__Admin__StatusReply status = HARDTACK__ADMIN__STATUS_REPLY__INIT;
    Hardtack__Admin__Trouble overload = HARDTACK__ADMIN__TROUBLE__INIT;
    Hardtack__Admin__Trouble held = overload, *troubles[] = {&overload, &held};
    Hardtack__Admin__Actor actors[6], *list[6];
    uint8_t bytes[1024];
    char got[64];

    for (unsigned i = 0; i < 6; i++) {
        hardtack__admin__actor__init(list[i] = &actors[i]);
        actors[i].ref = actors[i].label = names[i];
        actors[i].busy_percent = 90 + i;
        actors[i].mailbox_messages = i < 2 ? 1000 : 999;
    }
    overload.kind = (char *)"overload";
    overload.count = 7;
    held.kind = (char *)"held_back";
    held.count = 2;
    actors[0].troubles = troubles;
    actors[0].n_troubles = 2;
    out.status = &status;
    out.by_mailbox = out.by_busy = out.in_trouble = list;
    out.n_by_mailbox = out.n_by_busy = 6;
    out.n_in_trouble = 1;
    status.name = (char *)"a@h";
    htv_survey_begin(s);
    htv_survey_looked(
        s, "a@h",
        (ht_bytes){bytes, hardtack__admin__look_reply__pack(&out, bytes)}, now);
    end();
    look_after(0);
    assert_int_equal(view.reply.n_concerns, 6);
    for (size_t i = 0; i < 6; i++) {
        const Hardtack__Dashboard__Concern *c = view.reply.concerns[i];

        snprintf(got, sizeof(got), "%s %s %u", c->kind, c->subject,
                 (unsigned)c->count);
        assert_string_equal(got, want[i]);
    }
    assert_true(view.reply.more_concerns);
    assert_string_equal(view.reply.by_busy[0]->actor->label, "5");
}

TEST(test_metrics)
{
    const Hardtack__Admin__Metric *metric;

    websockets = 7;
    a_round(1, 5);
    websockets = 0;
    look_after(0);
    assert_int_equal(view.reply.series[0]->clients[0], 7);
    /* All of a that are numbers, and of b those that are not 0. */
    assert_int_equal(shown("a@h")->n_metrics, 3);
    assert_int_equal(shown("b@h")->n_metrics, 2);
    metric = htv_metric(shown("a@h")->metrics, 3, "hardtack_timers", NULL);
    assert_string_equal(metric->help, "Some words.");
    assert_null(htv_metric(shown("a@h")->metrics, 3, "hardtack_timers", "x"));
    assert_null(htv_metric(shown("b@h")->metrics, 2, "hardtack_timers", NULL));
    /* Of somebody who was never heard of. */
    htv_survey_silent(s, "x@h", "nobody");
}

CHECK_MAIN(set_up, tear_down)

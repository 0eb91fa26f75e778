/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the table of job queues with made-up totals, including those that would
 * take a real queue an hour to reach. */
#include "addons/view/label.h"
#include "addons/view/survey_internal.h"
#include "tests/view/survey_fixture.h"

#define HOUR_MS 3600000

static Hardtack__Jobs__Totals *add(const char *name)
{
    struct htv_queue *queue = htv_queues_add(&s->queues, name);

    assert_non_null(queue);
    queue->totals = hardtack__jobs__totals__unpack(NULL, 0, (uint8_t *)"");
    assert_non_null(queue->totals);
    queue->totals->slots = 1;
    return queue->totals;
}

/* Checks the concerns' texts and counts, with a semicolon after each. */
static void check_concerns(const char *expected)
{
    char text[2048] = "";

    a_round(1, 0);
    look_after(0);
    for (size_t i = 0; i < view.reply.n_concerns; i++) {
        snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s %u;",
                 view.reply.concerns[i]->text,
                 (unsigned)view.reply.concerns[i]->count);
    }
    assert_string_equal(text, expected);
}

TEST(test_slow_and_damaged_queues_need_attention)
{
    add("late")->oldest_due_ms = HOUR_MS;
    add("held")->held_up_ms = HOUR_MS;
    add("torn")->damaged = 1;
    check_concerns("queue torn has damaged rows 0;queue late is far behind 0;"
                   "queue held has a lane that is held up 0;");
}

TEST(test_a_schedule_that_does_not_run_needs_attention)
{
    add("q")->stalled_schedules = 1;
    check_concerns("queue q has a schedule that does not run 0;");
}

TEST(test_busy_and_idle_queues_do_not_need_attention)
{
    Hardtack__Jobs__Totals *busy = add("busy"), *delayed = add("delayed");

    busy->waiting = 100000;
    busy->oldest_due_ms = busy->held_up_ms = 60000;
    delayed->slots = 0;
    delayed->waiting = 1;
    check_concerns("");
}

TEST(test_a_pause_explains_the_waiting)
{
    Hardtack__Jobs__Totals *totals = add("q");

    totals->is_paused = true;
    totals->waiting = 2;
    totals->oldest_due_ms = totals->held_up_ms = HOUR_MS;
    check_concerns("queue q is paused 2;");
}

TEST(test_the_worst_queues_are_named_and_the_rest_summed_up)
{
    add("a")->failed = 1;
    add("b")->failed = 30;
    add("c")->failed = 2;
    add("d")->failed = 40;
    check_concerns("queue d has failed jobs 40;queue b has failed jobs 30;"
                   "2 more queues have failed jobs 3;");
}

TEST(test_a_full_table_needs_attention)
{
    char name[16];

    for (int i = 0; i < HTV_QUEUES_MAX; i++) {
        snprintf(name, sizeof(name), "%d", i);
        (void)add(name);
    }
    check_concerns("");
    assert_null(htv_queues_add(&s->queues, "one more"));
    check_concerns("the list of job queues is incomplete 0;");
}

TEST(test_a_node_with_too_many_values_stays_in_the_view)
{
    more_metrics = 2000;
    a_round(1, 0);
    look_within(0, 100000);
    assert_int_equal(view.reply.n_nodes, 3);
    assert_int_equal(shown("b@h")->n_cut_metrics, 1);
    assert_string_equal(shown("b@h")->cut_metrics[0],
                        "other_things_of_a_node_total");
}

TEST(test_labels)
{
    char value[HTV_LABEL_BYTES], longer[HTV_LABEL_BYTES + 16];

    assert_true(htv_label("a=\"x\\\",q=\\\"\",q=\"\\\\\\n\"", "q", value));
    assert_string_equal(value, "\\\n");
    assert_false(htv_label("aq=\"1\",qa=\"2\"", "q", value));
    assert_false(htv_label("a=\"\\", "q", value));
    snprintf(longer, sizeof(longer), "q=\"%0*d\"", HTV_LABEL_BYTES, 0);
    assert_false(htv_label(longer, "q", value));
}

CHECK_MAIN(set_up, tear_down)

/* SPDX-License-Identifier: Apache-2.0 */
/* Rounds with and without actors and groups, on a node that asks itself. */
#include "addons/view/asker.h"
#include "tests/lib/check.h"

static ht_node *node;
static struct htv_asker *asker;
static bool has_ended, had_lists;

static void on_round(void *arg)
{
    (void)arg;
    has_ended = true;
}

static ht_err on_init(ht_actor *self, void *arg)
{
    asker = htv_asker_new(self, ht_node_name(node), false, on_round, arg);
    return ht_group_join(node, NULL, "g", ht_self(self));
}

static ht_err on_message(ht_actor *self, const ht_msg *msg, ht_call call)
{
    (void)self;
    (void)call;
    htv_asker_begin(asker, strcmp(ht_msg_variant(msg), "lists") == 0);
    had_lists = htv_asker_has_lists(asker);
    return HT_OK;
}

static void check_round(ht_ref ref, bool lists, bool lists_meanwhile)
{
    struct htv_view view;

    has_ended = false;
    CHECK_OK(ht_cast(node, ref, lists ? "lists" : "brief", NULL, 0));
    while (!has_ended) {
        CHECK_OK(ht_node_poll(node, 10));
    }
    CHECK(had_lists == lists_meanwhile && htv_asker_has_lists(asker) == lists);
    CHECK_OK(htv_survey_view(htv_asker_survey(asker), 0, NULL,
                             htv_asker_now(asker), &view));
    CHECK((view.reply.n_groups > 0) == lists);
    CHECK((view.reply.n_by_handled > 0) == lists);
    CHECK(view.reply.nodes[0]->n_metrics > 0);
    CHECK(view.reply.series[0]->n_queued == view.reply.tick);
    htv_view_fini(&view);
}

static void test_history_goes_on_without_lists(void **state)
{
    static const ht_behavior behavior = {.init = on_init, .handle = on_message};
    const ht_config config = {.name = "a", .single_threaded = true};
    ht_ref ref;

    (void)state;
    CHECK_OK(ht_node_start(&config, &node));
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &ref));
    check_round(ref, false, false);
    check_round(ref, true, false);
    check_round(ref, true, true);
    check_round(ref, false, false);
    ht_node_free(node);
    htv_asker_free(asker);
}

CHECK_MAIN(cmocka_unit_test(test_history_goes_on_without_lists))

/* SPDX-License-Identifier: Apache-2.0 */
/* Rounds on a node that asks itself. */
#include "addons/view/asker.h"
#include "node/admin/answer.h"
#include "tests/lib/check.h"

static ht_node *node;
static struct htv_asker *asker;
static bool has_ended, had_lists;

static void on_round(void *)
{
    has_ended = true;
}

static ht_err on_init(ht_actor *self, void *arg)
{
    asker = htv_asker_new(self, ht_node_name(node), true, on_round, arg);
    return ht_group_join(node, NULL, "g", ht_self(self));
}

static ht_err on_message(ht_actor *, const ht_msg *msg, ht_call)
{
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
    CHECK_OK(htv_survey_view(htv_asker_survey(asker), 0, NULL, SIZE_MAX,
                             htv_asker_now(asker), &view));
    CHECK((view.reply.n_groups > 0) == lists);
    CHECK((view.reply.n_by_handled > 0) == lists);
    CHECK(view.reply.nodes[0]->n_metrics > 0);
    CHECK(view.reply.series[0]->n_queued == view.reply.tick);
    htv_view_fini(&view);
}

static ht_ref start(void)
{
    static const ht_behavior behavior = {.init = on_init, .handle = on_message};
    const ht_config config = {.name = "a", .single_threaded = true};
    ht_ref ref;

    CHECK_OK(ht_node_start(&config, &node));
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &ref));
    return ref;
}

TEST(test_history_goes_on_without_lists)
{
    ht_ref ref = start();

    check_round(ref, false, false);
    check_round(ref, true, false);
    check_round(ref, true, true);
    check_round(ref, false, false);
    ht_node_free(node);
    htv_asker_free(asker);
}

enum { PEERS = 200 };
static size_t held_count;

/* An administration with many peers, which holds the calls that it is to pass
 * on. */
static ht_err on_admin(ht_actor *self, const ht_msg *msg, ht_call call)
{
    Hardtack__Admin__LookReply look = HARDTACK__ADMIN__LOOK_REPLY__INIT;
    Hardtack__Admin__StatusReply status = HARDTACK__ADMIN__STATUS_REPLY__INIT;
    Hardtack__Admin__NodesReply nodes = HARDTACK__ADMIN__NODES_REPLY__INIT;
    static Hardtack__Admin__Node links[PEERS];
    Hardtack__Admin__Node *list[PEERS];
    char names[PEERS][16];

    if (strcmp(ht_msg_variant(msg), "Call") == 0) {
        held_count++;
        return HT_OK;
    }
    for (int i = 0; i < PEERS; i++) {
        snprintf(names[i], sizeof(names[i]), "n%d@h", i);
        hardtack__admin__node__init(&links[i]);
        links[i].name = names[i];
        links[i].state = (char *)"ready";
        list[i] = &links[i];
    }
    nodes.nodes = list;
    nodes.n_nodes = PEERS;
    look.status = &status;
    look.nodes = &nodes;
    hti_admin_send(self, call, &look);
    return HT_OK;
}

TEST(test_the_number_of_calls_in_progress_is_limited)
{
    static const ht_behavior admin = {.handle = on_admin};
    ht_ref ref = start(), fake;

    CHECK_OK(ht_stop(node, ht_find(node, "hardtack.admin"), "it is replaced"));
    while (!ht_ref_is_none(ht_find(node, "hardtack.admin"))) {
        CHECK_OK(ht_node_poll(node, 10));
    }
    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.name = "hardtack.admin", .behavior = &admin},
        &fake));
    has_ended = false;
    CHECK_OK(ht_cast(node, ref, "brief", NULL, 0));
    for (int i = 0; i < 20 || held_count < HTI_ASKER_CALLS_MAX; i++) {
        CHECK_OK(ht_node_poll(node, 0));
    }
    CHECK(held_count == HTI_ASKER_CALLS_MAX);
    /* Each that ends, here by its time-out, makes way for another. */
    while (held_count < 2 * HTI_ASKER_CALLS_MAX) {
        CHECK_OK(ht_node_poll(node, 10));
    }
    CHECK(!has_ended);
    (void)ht_node_drain(node, 1); /* Do not wait for the held calls. */
    ht_node_free(node);
    htv_asker_free(asker);
}

CHECK_MAIN(NULL, NULL)

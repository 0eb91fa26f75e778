/* SPDX-License-Identifier: Apache-2.0 */
/* The pages of actors and groups that an operator gets. */
#include "node/admin/list.h"
#include "node/inspect/top.h"
#include "tests/lib/check.h"

#define ACTORS 40

static ht_node *node;
static struct hti_arena *memory;
static ht_ref refs[ACTORS];

static ht_err ignore(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

static ht_ref spawn(const char *name)
{
    static const ht_behavior behavior = {.handle = ignore};
    ht_ref ref;

    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.name = name, .behavior = &behavior}, &ref));
    return ref;
}

static void end_actor(ht_ref ref)
{
    CHECK_OK(ht_stop(node, ref, NULL));
    while (ht_is_alive(node, ref)) {
        CHECK_OK(ht_node_poll(node, 0));
    }
}

static int setup(void **)
{
    const ht_config config = {.name = "a", .single_threaded = true};

    CHECK_OK(ht_node_start(&config, &node));
    memory = hti_arena_new(SIZE_MAX);
    for (size_t i = 0; i < ACTORS; i++) {
        char name[16];

        snprintf(name, sizeof name, "actor-%zu", i);
        refs[i] = spawn(name);
    }
    return 0;
}

static int teardown(void **)
{
    hti_arena_free(memory);
    ht_node_free(node);
    return 0;
}

/* ---- actors ------------------------------------------------------------- */

static const Hardtack__Admin__ActorsReply *answered;

static void on_page(ht_actor *, const ht_reply *reply, void *)
{
    CHECK_OK(reply->err);
    answered =
        hti_rows_unpack(&(struct hti_rows){node, memory, ""},
                        &hardtack__admin__actors_reply__descriptor, reply);
}

static void ask_for_page(ht_actor *self, void *request)
{
    ht_args args = HT_ARGS_INIT;

    ht_args_message(&args, request);
    CHECK_OK(ht_call_name_async(self, NULL, "hardtack.admin", "Actors",
                                args.data, args.len, HT_INFINITE, on_page, NULL,
                                NULL));
    ht_args_fini(&args);
}

static const Hardtack__Admin__ActorsReply *
page_of(ht_ref asker, Hardtack__Admin__PageRequest *request)
{
    answered = NULL;
    CHECK_OK(ht_run_in(node, asker, ask_for_page, NULL, request));
    while (answered == NULL) {
        CHECK_OK(ht_node_poll(node, 0));
    }
    return answered;
}

/* The last actor of each page ends, and a new one takes its slot. */
TEST(test_pages_show_each_actor_once)
{
    Hardtack__Admin__PageRequest request = HARDTACK__ADMIN__PAGE_REQUEST__INIT;
    const Hardtack__Admin__ActorsReply *page;
    unsigned seen[ACTORS] = {};
    ht_ref asker = spawn("asker");

    request.limit = 7;
    while ((page = page_of(asker, &request))->n_actors > 0) {
        CHECK(page->n_actors <= 7 && page->total >= ACTORS);
        for (size_t i = 0; i < page->n_actors; i++) {
            request.after = page->actors[i]->pid;
            for (size_t k = 0; k < ACTORS; k++) {
                seen[k] += refs[k].pid == request.after;
            }
        }
        if (strncmp(page->actors[page->n_actors - 1]->name, "actor-", 6) == 0) {
            end_actor((ht_ref){refs[0].node, request.after});
            (void)spawn(NULL);
        }
    }
    for (size_t k = 0; k < ACTORS; k++) {
        assert_int_equal(seen[k], 1);
    }
    request.after = UINT64_MAX;
    CHECK(page_of(asker, &request)->n_actors == 0);
}

static Hardtack__Inspect__Row *top[2 * HTI_TOP_MAX];

static size_t find_top(enum hti_order order, uint32_t max)
{
    Hardtack__Inspect__ListRequest request =
        HARDTACK__INSPECT__LIST_REQUEST__INIT;
    Hardtack__Inspect__ListReply page = HARDTACK__INSPECT__LIST_REPLY__INIT;

    request.top = max;
    hti_top_list(&(struct hti_rows){node, memory, ""}, &request, &page);
    return hti_top_sort(&page, order, max, false, top);
}

TEST(test_a_look_names_the_fullest_mailboxes)
{
    for (size_t i = 0; i < ACTORS; i++) {
        for (size_t n = 0; n < i * 7 % ACTORS; n++) {
            CHECK_OK(ht_cast(node, refs[i], "x", NULL, 0));
        }
    }
    CHECK(find_top(HTI_BY_MAILBOX, 0) == 0);
    CHECK(find_top(HTI_BY_MAILBOX, 3) == 3);
    assert_string_equal(top[0]->name, "actor-17");
    assert_string_equal(top[1]->name, "actor-34");
    assert_string_equal(top[2]->name, "actor-11");
    CHECK(top[0]->mailbox_messages == ACTORS - 1);
    /* One is empty. */
    CHECK(find_top(HTI_BY_MAILBOX, UINT32_MAX) == ACTORS - 1);
}

static ht_err fail_at_once(ht_actor *self, void *)
{
    return ht_kill(ht_actor_node(self), ht_self(self));
}

/* Starts a supervisor without a name, whose intensity is in arg. */
static ht_err start_branch(ht_actor *self, void *arg)
{
    static const ht_behavior failing = {.init = fail_at_once};
    const ht_child_spec child = {.id = "leaf", .actor.behavior = &failing};

    return ht_supervisor_start(
        ht_actor_node(self),
        &(ht_supervisor_spec){.intensity = *(const uint32_t *)arg,
                              .period_ms = 3600000,
                              .children = &child,
                              .children_count = 1},
        NULL);
}

TEST(test_a_look_names_supervisors_in_trouble_by_their_parents)
{
    static const ht_behavior branch = {.init = start_branch};
    static uint32_t never = 0, soon = 1;
    unsigned patient = 0, given_up = 0;
    const ht_child_spec children[] = {
        {.id = "patient", .actor = {.behavior = &branch, .arg = &never}},
        {.id = "hasty", .actor = {.behavior = &branch, .arg = &soon}}};

    CHECK_OK(ht_supervisor_start(node,
                                 &(ht_supervisor_spec){.name = "root",
                                                       .children = children,
                                                       .children_count = 2},
                                 NULL));
    while (find_top(HTI_BY_TROUBLE, 1) == 0 || top[0]->troubles[0]->count < 3 ||
           strcmp(top[0]->troubles[0]->kind, "gave_up") != 0) {
        CHECK_OK(ht_node_poll(node, 10));
    }
    assert_string_equal(top[0]->name, "hasty");
    assert_string_equal(top[0]->troubles[0]->child, "leaf");

    for (size_t i = 0, count = find_top(HTI_BY_TROUBLE, 20); i < count; i++) {
        patient += strcmp(top[i]->troubles[0]->parent, "patient") == 0;
        given_up += strcmp(top[i]->troubles[0]->kind, "gave_up") == 0;
    }
    CHECK(patient == 1 && given_up == 1);
}

/* ---- groups ------------------------------------------------------------- */

/* Each is "SG": a scope and a name of one letter. */
static void join(const char *groups)
{
    for (; groups[0] != '\0'; groups += groups[2] != '\0' ? 3 : 2) {
        CHECK_OK(ht_group_join(node, (char[]){groups[0], 0},
                               (char[]){groups[1], 0}, refs[0]));
    }
}

static void check_page(const Hardtack__Admin__GroupsRequest *request,
                       const char *want)
{
    const Hardtack__Admin__GroupsReply *page =
        hti_admin_groups(memory, node, request);
    char got[128] = "";

    for (size_t i = 0; i < page->n_groups; i++) {
        snprintf(got + strlen(got), sizeof got - strlen(got), "%s%s%s",
                 i > 0 ? " " : "", page->groups[i]->scope,
                 page->groups[i]->group);
        CHECK(page->groups[i]->n_members == 1);
    }
    assert_string_equal(got, want);
}

TEST(test_a_page_of_groups_begins_after_the_last_group_listed)
{
    Hardtack__Admin__GroupsRequest request =
        HARDTACK__ADMIN__GROUPS_REQUEST__INIT;
    Hardtack__Admin__Group last = HARDTACK__ADMIN__GROUP__INIT;

    join("c1 a2 b2 a1 b3 b1");
    request.limit = 3;
    check_page(&request, "a1 a2 b1");
    CHECK(hti_admin_groups(memory, node, &request)->total == 6);
    request.after = 4;
    check_page(&request, "b3 c1");
    last.scope = (char *)"b";
    last.group = (char *)"1";
    request.last = &last;
    check_page(&request, "b2 b3 c1");
    CHECK_OK(ht_group_leave(node, "b", "1", refs[0]));
    check_page(&request, "b2 b3 c1");
    request.scope = (char *)"a";
    check_page(&request, "");
    request.scope = (char *)"b";
    check_page(&request, "b2 b3");
    request.scope = (char *)"c";
    last.scope = (char *)"a";
    check_page(&request, "c1");
}

TEST(test_a_name_is_found_in_every_scope)
{
    Hardtack__Admin__GroupsRequest request =
        HARDTACK__ADMIN__GROUPS_REQUEST__INIT;

    join("a1 a2 a5 a7 a8 b5 c1 c2 d6 d7 e4 f5 f6 g1 g9");
    request.group = (char *)"5";
    check_page(&request, "a5 b5 f5");
    request.scope = (char *)"a";
    check_page(&request, "a5");
    request.scope = (char *)"c";
    check_page(&request, "");
    request.scope = (char *)"z";
    check_page(&request, "");
}

static void see_groups(const ht_sample *sample, void *arg)
{
    if (strcmp(sample->name, "hardtack_groups") == 0) {
        *(double *)arg = sample->value;
    }
}

TEST(test_the_gauge_counts_groups_with_members)
{
    double groups = 0;

    join("a1 a2 b1");
    CHECK_OK(ht_group_join(node, "a", "1", refs[1]));
    CHECK_OK(ht_group_leave(node, "a", "2", refs[0]));
    CHECK_OK(ht_metric_each(node, see_groups, &groups));
    CHECK(groups == 2);
}

CHECK_MAIN(setup, teardown)

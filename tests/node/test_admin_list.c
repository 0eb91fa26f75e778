/* SPDX-License-Identifier: Apache-2.0 */
/* The pages of actors and groups that an operator gets. */
#include "node/admin_list.h"
#include "tests/lib/check.h"

#define ACTORS 40

static ht_node *node;
static struct hti_arena *memory;
static ht_ref refs[ACTORS];

static ht_err ignore(ht_actor *self, const ht_msg *msg, ht_call call)
{
    (void)self;
    (void)msg;
    (void)call;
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

static int setup(void **state)
{
    const ht_config config = {.name = "a", .single_threaded = true};

    (void)state;
    CHECK_OK(ht_node_start(&config, &node));
    memory = hti_arena_new(SIZE_MAX);
    for (size_t i = 0; i < ACTORS; i++) {
        char name[16];

        snprintf(name, sizeof name, "actor-%zu", i);
        refs[i] = spawn(name);
    }
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    hti_arena_free(memory);
    ht_node_free(node);
    return 0;
}

/* ---- actors ------------------------------------------------------------- */

/* The last actor of each page ends, and a new one takes its slot. */
static void test_pages_show_each_actor_once(void **state)
{
    Hardtack__Admin__PageRequest request = HARDTACK__ADMIN__PAGE_REQUEST__INIT;
    const Hardtack__Admin__ActorsReply *page;
    unsigned seen[ACTORS] = {0};

    (void)state;
    request.limit = 7;
    while ((page = hti_admin_actors(memory, node, &request))->n_actors > 0) {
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
    CHECK(hti_admin_actors(memory, node, &request)->n_actors == 0);
}

static void test_a_look_names_the_fullest_mailboxes(void **state)
{
    Hardtack__Admin__LookRequest request = HARDTACK__ADMIN__LOOK_REQUEST__INIT;
    const Hardtack__Admin__LookReply *look;

    (void)state;
    for (size_t i = 0; i < ACTORS; i++) {
        for (size_t n = 0; n < i * 7 % ACTORS; n++) {
            CHECK_OK(ht_cast(node, refs[i], "x", NULL, 0));
        }
    }
    CHECK(hti_admin_look(memory, node, 0, &request)->n_by_mailbox == 0);
    request.actors = 3;
    look = hti_admin_look(memory, node, 0, &request);
    CHECK(look->n_by_mailbox == 3);
    assert_string_equal(look->by_mailbox[0]->name, "actor-17");
    assert_string_equal(look->by_mailbox[1]->name, "actor-34");
    assert_string_equal(look->by_mailbox[2]->name, "actor-11");
    CHECK(look->by_mailbox[0]->mailbox_messages == ACTORS - 1);
    request.actors = UINT32_MAX;
    look = hti_admin_look(memory, node, 0, &request);
    CHECK(look->n_by_mailbox == ACTORS - 1); /* one is empty */
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

CHECK_MAIN(T(test_pages_show_each_actor_once),
           T(test_a_look_names_the_fullest_mailboxes))

/* SPDX-License-Identifier: Apache-2.0 */
/* test_destinations.c - casts that wait, from a thread and from actors, to
 * entities, to global names and through faults of the network. */
#include <hardtack/entity.h>
#include <hardtack/kv.h>
#include <hardtack/test.h>

#include "tests/lib/check.h"

#define SENDERS 3
#define CASTS   100u

/* The number of the next cast that is due from each sender. */
static uint32_t due[SENDERS];

/* It needs 3 ms for each cast, and answers a call with its node's name. */
static ht_err count(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *here = ht_node_name(ht_actor_node(self));
    uint32_t note[2];

    if (strcmp(ht_msg_variant(msg), "Note") != 0) {
        (void)ht_reply_ok(self, call, here, strlen(here) + 1);
        return HT_OK;
    }
    memcpy(note, ht_msg_args(msg).data, sizeof(note));
    HT_SIM_CHECK(ht_sim_of(ht_actor_node(self)), note[1] == due[note[0]]++);
    return ht_sleep(self, 3);
}

static const ht_behavior counter = {.handle = count};
static const ht_actor_spec slow = {.name = "slow",
                                   .behavior = &counter,
                                   .waits = true,
                                   .mailbox_messages_max = 4};

static ht_err send_notes(ht_node *node, const ht_dest *to, uint32_t sender)
{
    ht_err err = HT_OK;

    for (uint32_t note[2] = {sender, 0}; err == HT_OK && note[1] < CASTS;
         note[1]++) {
        err = ht_cast_wait(node, to, "Note", note, sizeof(note));
    }
    return err;
}

static bool has_all(void *senders)
{
    for (unsigned i = 0; i < (uintptr_t)senders; i++) {
        if (due[i] != CASTS) {
            return false;
        }
    }
    return true;
}

/* ---- faults ------------------------------------------------------------- */

static ht_err send_as_actor(ht_actor *self, void *arg)
{
    static const ht_dest to = {.name = "slow", .timeout_ms = 60000};
    ht_node *node = ht_actor_node(self);

    for (uint32_t note[2] = {ht_sim_number(node), 0}; note[1] < CASTS;
         note[1]++) {
        HT_SIM_OK(arg, ht_cast_wait(node, &to, "Note", note, sizeof(note)));
        HT_SIM_OK(arg, ht_sleep(self, ht_sim_random(arg, 4)));
    }
    return HT_OK;
}

static void through_cuts(ht_sim *sim, void *)
{
    static const ht_behavior sender = {.init = send_as_actor};

    memset(due, 0, sizeof(due));
    HT_SIM_OK(sim, ht_spawn(ht_sim_node(sim, 0), &slow, NULL));
    ht_sim_run(sim, 200);
    for (unsigned i = 0; i < SENDERS; i++) {
        HT_SIM_OK(sim,
                  ht_spawn(ht_sim_node(sim, i),
                           &(ht_actor_spec){
                               .behavior = &sender, .arg = sim, .waits = true},
                           NULL));
    }
    for (unsigned i = 0; i < 4; i++) {
        ht_sim_run(sim, 50 + ht_sim_random(sim, 200));
        ht_sim_cut(sim, 0, 1 + ht_sim_random(sim, SENDERS - 1));
    }
    HT_SIM_CHECK(sim, ht_sim_until(sim, has_all, (void *)SENDERS, 60000));
}

TEST(test_nothing_is_lost_or_reordered_by_cuts)
{
    ht_sim_test(&(ht_sim_config){.nodes = SENDERS}, 10, through_cuts);
}

static ht_err sleep_forever(ht_actor *self, void *)
{
    return ht_sleep(self, HT_INFINITE);
}

static void to_a_node_that_dies(ht_sim *sim, void *)
{
    static const ht_behavior stuck = {.init = sleep_forever};
    ht_dest to = {.name = "slow", .node = "n1@sim", .timeout_ms = 500};
    ht_node *node = ht_sim_node(sim, 0);
    ht_actor_spec spec = slow;

    spec.behavior = &stuck;
    HT_SIM_OK(sim, ht_spawn(ht_sim_node(sim, 1), &spec, NULL));
    HT_SIM_OK(sim, send_notes(node, &to, 0));
    ht_sim_run(sim, 200);
    HT_SIM_CHECK(sim, send_notes(node, &to, 0) == HT_ETIMEDOUT);
    ht_sim_power_off(sim, 1);
    to.timeout_ms = HT_INFINITE;
    HT_SIM_CHECK(sim, send_notes(node, &to, 0) == HT_ENOCONN);
}

TEST(test_the_wait_ends_with_the_link)
{
    ht_sim_test(&(ht_sim_config){.nodes = 2}, 3, to_a_node_that_dies);
}

/* ---- entities ----------------------------------------------------------- */

/* The caller's node keeps four casts for one entity, and drops the rest. */
static ht_err start_entities(ht_node *node, void *)
{
    const ht_entity_type type = {
        .actor = {.name = "cart", .behavior = &counter, .waits = true},
        .shards = 2};
    ht_err err = ht_entity_start(node, &(ht_entity_config){.calls_max = 16});

    return err == HT_OK && ht_sim_number(node) == 0
               ? ht_entity_host(node, &type)
               : err;
}

static void to_an_entity(ht_sim *sim, void *)
{
    ht_node *node = ht_sim_node(sim, 1);

    memset(due, 0, sizeof(due));
    ht_sim_run(sim, 3000);
    HT_SIM_OK(sim, send_notes(node, &(ht_dest){.name = "cart/alice"}, 0));
    HT_SIM_CHECK(sim, ht_sim_until(sim, has_all, (void *)1, 10000));
    HT_SIM_CHECK(sim, send_notes(node, &(ht_dest){.name = "cart/"}, 0) ==
                          HT_ENOPROC);
}

TEST(test_casts_to_an_entity_are_not_dropped)
{
    ht_sim_test(
        &(ht_sim_config){.nodes = 2, .members = 1, .start = start_entities}, 2,
        to_an_entity);
}

/* ---- global names ------------------------------------------------------- */

static void check_holder(ht_sim *sim, const ht_dest *to, const char *want)
{
    ht_node *node = ht_sim_node(sim, 0);
    ht_stream stream;
    ht_reply reply;

    HT_SIM_OK(sim, ht_ask_wait(node, to, "Where", NULL, 0, &reply));
    HT_SIM_CHECK(sim, strcmp(reply.data, want) == 0);
    ht_reply_fini(&reply);
    HT_SIM_OK(sim, ht_stream_open(node, to, "Where", NULL, 0, &stream));
    HT_SIM_OK(sim, ht_stream_next_wait(node, stream, 0, &reply));
    HT_SIM_CHECK(sim, strcmp(reply.data, want) == 0);
    ht_reply_fini(&reply);
    ht_stream_close(node, stream);
}

static void to_a_singleton(ht_sim *sim, void *)
{
    const ht_dest to = {
        .global = "slow", .tries = HT_INFINITE, .timeout_ms = 30000};

    memset(due, 0, sizeof(due));
    HT_SIM_OK(sim, ht_singleton_start(ht_sim_node(sim, 1), &slow));
    HT_SIM_OK(sim, send_notes(ht_sim_node(sim, 0), &to, 0));
    HT_SIM_CHECK(sim, ht_sim_until(sim, has_all, (void *)1, 10000));
    HT_SIM_OK(sim, ht_singleton_start(ht_sim_node(sim, 2), &slow));
    check_holder(sim, &to, "n1@sim");

    /* The holder's node is frozen, so it cannot withdraw its announcement. */
    ht_sim_pause(sim, 1, 15000);
    ht_sim_run(sim, 13000);
    check_holder(sim, &to, "n2@sim");
    ht_sim_run(sim, 10000);
    check_holder(sim, &(ht_dest){.name = "global:slow"}, "n2@sim");
}

TEST(test_a_global_name_follows_its_holder)
{
    ht_sim_test(&(ht_sim_config){.nodes = 3, .members = 1}, 3, to_a_singleton);
}

static void to_a_name_that_is_given_up(ht_sim *sim, void *)
{
    ht_node *node = ht_sim_node(sim, 0), *far = ht_sim_node(sim, 1);
    ht_probe *holder = ht_probe_new(sim, 1, NULL);
    const ht_dest to = {.name = "global:a/b"};

    HT_SIM_OK(sim, ht_register_global(far, "a/b", ht_probe_ref(holder), NULL));
    ht_sim_run(sim, 200);
    HT_SIM_OK(sim, ht_cast_wait(node, &to, "Hello", NULL, 0));
    (void)ht_probe_expect(holder, "Hello", 200);
    HT_SIM_OK(sim, ht_unregister_global(far, "a/b"));
    ht_sim_run(sim, 200);
    HT_SIM_CHECK(sim, ht_cast_wait(node, &to, "Hello", NULL, 0) == HT_ENOPROC);
}

/* The name has a slash, and the nodes also have entities. */
TEST(test_a_global_name_ends_before_its_holder)
{
    ht_sim_test(
        &(ht_sim_config){.nodes = 2, .members = 1, .start = start_entities}, 1,
        to_a_name_that_is_given_up);
}

/* ---- a thread that receives --------------------------------------------- */

static ht_err fail_with_a_link(ht_actor *self, void *ref)
{
    ht_received got;

    CHECK_OK(ht_link(self, *(ht_ref *)ref));
    return ht_receive_any(self, 100, &got);
}

static ht_err act_forever(ht_actor *self, void *result)
{
    *(ht_err *)result = ht_act_wait(ht_actor_node(self), sleep_forever, NULL);
    return HT_OK;
}

static void acts(ht_sim *sim, void *)
{
    static const ht_behavior caller = {.init = act_forever};
    ht_node *node = ht_sim_node(sim, 0);
    ht_ref ref = ht_probe_ref(ht_probe_new(sim, 0, NULL));
    ht_err result = HT_OK;

    CHECK_ERR(ht_act_wait(node, NULL, NULL), HT_EINVAL);
    CHECK_ERR(ht_act_wait(node, fail_with_a_link, &ref), HT_ETIMEDOUT);
    ht_sim_run(sim, 1);
    CHECK(!ht_is_alive(node, ref));

    CHECK_OK(ht_spawn(
        node,
        &(ht_actor_spec){.behavior = &caller, .arg = &result, .waits = true},
        &ref));
    CHECK_OK(ht_kill(node, ref));
    ht_sim_run(sim, 1);
    CHECK_ERR(result, HT_ECANCELLED);
}

TEST(test_a_function_runs_as_an_actor)
{
    ht_sim_test(&(ht_sim_config){}, 1, acts);
}

CHECK_MAIN(NULL, NULL)

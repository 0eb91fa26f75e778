/* SPDX-License-Identifier: Apache-2.0 */
/* test_entity.c - one promise or limit at a time, on simulated nodes. */
#include "tests/lib/check.h"

#include "tests/entity/world.h"

#define A          "diary/a"
#define B          "diary/b"
#define C          "diary/c"
#define TEXT(text) hte_lend(text)
#define READ       DEED(.entry = 0)
#define HOUR_MS    UINT64_C(3600000)

static struct world_call calls[8192], *last;
static size_t calls_count;

static void prepare(unsigned nodes)
{
    world_new(
        &(struct sim_options){.seed = 1, .nodes = nodes, .only_cuts = true});
    world.sim->latency_ms = 1;
    world.sim->way = SIM_BY_LIST;
    calls_count = 0;
}

static void start(unsigned nodes)
{
    prepare(nodes);
    world_start();
}

static int finish(void **state)
{
    (void)state;
    for (size_t i = 0; i < calls_count; i++) {
        protobuf_c_message_free_unpacked(calls[i].output, NULL);
    }
    return !world_free();
}

static struct world_call *
begin(unsigned node, struct world_call like, const void *input)
{
    CHECK(calls_count < sizeof(calls) / sizeof(calls[0]));
    last = &calls[calls_count++];
    *last = like;
    world_call(node, last, input);
    return last;
}
#define BEGIN(node, input, ...)                                                \
    begin(node, (struct world_call){.name = __VA_ARGS__}, input)

static ht_err end_of(const struct world_call *call)
{
    while (!call->ended) {
        world_run(1);
    }
    return call->err;
}
#define CALL(...) end_of(BEGIN(__VA_ARGS__))

static uint32_t count_of(unsigned node, const char *name)
{
    CHECK_OK(CALL(node, READ, name));
    return last->page.count;
}

static const Hardtack__Entity__WhereReply *ask_about(const char *method,
                                                     const char *name)
{
    CHECK_OK(CALL(0,
                  MESSAGE(Hardtack__Entity__WhereRequest,
                          hardtack__entity__where_request, .name = TEXT(name)),
                  HT_ENTITIES, .method = method));
    return last->output;
}

static ht_err move(const char *name, const char *node)
{
    ht_err err = CALL(
        0,
        MESSAGE(Hardtack__Entity__MoveRequest, hardtack__entity__move_request,
                .type = TEXT("diary"),
                .shard = hte_shard_number(hte_id_of(name), world.type.shards),
                .node = TEXT(node)),
        HT_ENTITIES, .method = "Move");

    world_run(200);
    return err;
}

static void outage(uint64_t for_ms)
{
    sim_crash(world.sim, 0);
    sim_run(world.sim, for_ms);
    world_restart(0);
}

static size_t stored_answers(const char *name)
{
    Hardtack__Hub__Record *record = way_record(name);
    size_t count = record->n_answers;

    hardtack__hub__record__free_unpacked(record, NULL);
    return count;
}

/* ---- calls and sleep ---------------------------------------------------- */

static void test_alone_needs_no_store(void **state)
{
    (void)state;
    prepare(1);
    world.config.alone = true;
    world.type.idle_ms = 100;
    world_start();
    CHECK_OK(
        CALL(0,
             DEED(.entry = 1, .post = POSTING(.deed = DEED(.entry = 2),
                                              .to = TEXT(B), .after_ms = 500)),
             A));
    world_run(1000);
    CHECK(world_metric("awake") == 0 && world.commands == 0);
    CHECK(count_of(0, A) == 1 && count_of(0, B) == 1);
}

static void test_wrong_calls_are_refused(void **state)
{
    (void)state;
    start(2);
    CHECK_ERR(CALL(0, READ, "nothing/a"), HT_ENOPROC);
    CHECK_ERR(CALL(0, READ, "diary/"), HT_ENOPROC);
    CHECK_ERR(CALL(0, READ, A, .method = "Nothing"), HT_ENOVARIANT);
    CHECK_ERR(CALL(0, READ, A, .method = "Move", .via = "n1@sim"),
              HT_ENOVARIANT);
    CHECK_OK(CALL(0, READ, A, .via = "n1@sim"));
    CHECK_OK(
        ht_register(world_node(world_owner(A)), "ref",
                    world.nodes[world_owner(A)].hub->types->entities->actor));
    CHECK_ERR(CALL(world_owner(A), READ, "ref"), HT_EDENIED);
    (void)BEGIN(0, READ, HT_ENTITIES, .method = HT_ENTITIES_LEAVE,
                .via = "n1@sim", .cast = true);
    world_run(100);
    CHECK(world.nodes[1].hub->presence == HTE_STAYING);
}

static void test_waking_and_sleeping_write_nothing(void **state)
{
    uint64_t commands;

    (void)state;
    prepare(1);
    world.type.idle_ms = 100;
    world_start();
    CHECK_OK(CALL(0, DEED(.entry = 1, .wait_kept = true), A));
    commands = world.commands;
    CHECK_OK(CALL(0, DEED(.alarm_ms = 1000), A));
    world_run(900);
    CHECK(ask_about("Where", A)->awake); /* it has a timer */
    world_run(400);
    CHECK(!ask_about("Where", A)->awake);
    CHECK(count_of(0, A) == 1 && world_metric("wakes_total") == 2 &&
          world.commands == commands);
}

static void test_interleave(void **state)
{
    (void)state;
    prepare(1);
    world.type.interleave = true;
    world_start();
    (void)BEGIN(0, DEED(.wait_ms = 1000), A);
    CHECK_OK(CALL(0, DEED(.call = TEXT(A), .inner = READ), A));
    CHECK(!calls[0].ended);
    CHECK_OK(end_of(&calls[0]));
}

static void test_interleaved_calls_get_their_own_answers(void **state)
{
    (void)state;
    prepare(1);
    world.type.interleave = true;
    world_start();
    for (uint32_t i = 0; i < 100; i++) {
        (void)BEGIN(0, DEED(.wait_ms = i % 3 == 1 ? 200 - i : 2000), A);
    }
    world_run(1000);
    for (uint32_t i = 0; i < 100; i++) {
        CHECK(calls[i].ended == (i % 3 == 1));
    }
    CHECK_OK(end_of(last));
}

static void test_a_call_that_is_not_answered_changes_nothing(void **state)
{
    (void)state;
    start(1);
    (void)BEGIN(0, DEED(.entry = 1), A);
    (void)BEGIN(0, DEED(.entry = 2, .stop = true), A);
    (void)BEGIN(0, DEED(.entry = 3, .ballast = 1 << 20), A);
    CHECK_ERR(CALL(0, DEED(.entry = 4, .wait_ms = 100000), A), HT_ETIMEDOUT);
    CHECK(calls[1].err == HT_EFAILED && calls[2].err == HT_ETOOBIG);
    CHECK(count_of(0, A) == 1);
}

static void test_one_that_cannot_wake_pauses(void **state)
{
    (void)state;
    start(1);
    world.cannot_wake = true;
    for (int i = 0; i < 200; i++) {
        CHECK_ERR(CALL(0, READ, A), HT_EFAILED);
        CHECK(strstr(last->reason, ht_strerror(HT_EIO)) != NULL);
    }
    CHECK(world_metric("wakes_total") < 8);
    world.cannot_wake = false;
    world_run(15000);
    CHECK(count_of(0, A) == 0);
}

static void test_a_damaged_record_is_not_written_over(void **state)
{
    uint64_t commands;

    (void)state;
    start(1);
    CHECK_OK(CALL(0,
                  MESSAGE(PutRequest, hardtack__kv__put_request,
                          .key = TEXT("hardtack/entity-state/" A),
                          .data_case = HARDTACK__KV__PUT_REQUEST__DATA_TEXT,
                          .text = TEXT("this is ~~~ no record")),
                  "hardtack.kv", .method = "Put"));
    commands = world.commands;
    CHECK_ERR(CALL(0, DEED(.entry = 1), A), HT_EFAILED);
    CHECK(world.commands == commands);
}

static void test_a_key_outlives_forgetting_for_ten_minutes(void **state)
{
    (void)state;
    start(1);
    CHECK_OK(CALL(0,
                  DEED(.entry = 1, .post = POSTING(.deed = DEED(.entry = 2),
                                                   .after_ms = 5000)),
                  A, .key = "k"));
    CHECK_OK(CALL(0, DEED(.forget = true), A));
    outage(HTE_ANSWER_MS - 10000);
    CHECK_OK(CALL(0, DEED(.entry = 1), A, .key = "k"));
    CHECK(last->page.count == 1 && count_of(0, A) == 0);
    world_run(80000);
    CHECK(stored_answers(A) == 0);
}

static void test_the_newest_keys_stay(void **state)
{
    static char keys[300][8];
    const struct hte_entity *a;

    (void)state;
    start(1);
    for (size_t i = 0; i < 300; i++) {
        (void)snprintf(keys[i], sizeof(keys[i]), "%zu", i);
        CHECK_OK(CALL(0, DEED(.entry = 1), A, .key = keys[i]));
    }
    CHECK(count_of(0, A) == 300);
    a = hte_entity_find(world.nodes[0].hub->types, "a");
    CHECK(a->done.count == 256 + 1);
    CHECK(hte_job_next(hte_job_from(a, 0, 0)) == NULL);
    CHECK_OK(CALL(0, DEED(.entry = 1), A, .key = keys[44]));
    CHECK(last->page.count == 45);
    CHECK_OK(CALL(0, DEED(.entry = 1), A, .key = keys[43]));
    CHECK(last->page.count == 301);
}

static void test_reads_between_changes_are_stored_with_them(void **state)
{
    (void)state;
    start(1);
    for (uint32_t i = 0; i < 21; i++) {
        (void)BEGIN(0, DEED(.entry = i % 3 == 1), A);
    }
    CHECK_OK(end_of(last));
    CHECK(stored_answers(A) == 20);
}

static void test_deadlocks_are_named(void **state)
{
    uint64_t began_ms;

    (void)state;
    start(3);
    CHECK(count_of(0, A) + count_of(0, B) + count_of(0, C) == 0);
    began_ms = sim_now(world.sim);
    CHECK_ERR(
        CALL(0,
             DEED(.call = TEXT(B),
                  .inner = DEED(.call = TEXT(C),
                                .inner = DEED(.call = TEXT(A), .inner = READ))),
             A),
        HT_EFAILED);
    assert_string_equal(last->reason, "deadlock: " A " waits for " B
                                      " waits for " C " waits for " A);
    CHECK(sim_now(world.sim) - began_ms <= 200);
    /* Between two requests that know nothing of each other. */
    (void)BEGIN(world_owner(A), DEED(.call = TEXT(B), .inner = READ), A);
    (void)CALL(world_owner(B), DEED(.call = TEXT(A), .inner = READ), B);
    CHECK(end_of(last - 1) == HT_EFAILED || last->err == HT_EFAILED);
    /* A long wait is none. */
    (void)BEGIN(0, DEED(.call = TEXT(B), .inner = DEED(.wait_ms = 1000)), A);
    CHECK_OK(CALL(0, DEED(.call = TEXT(A), .inner = READ), C));
    CHECK_OK(end_of(last - 1));
}

static void test_a_late_deadlock_is_named_as_soon(void **state)
{
    const struct hte_entity *a;

    (void)state;
    start(1);
    (void)BEGIN(0, DEED(.wait_ms = 1700), B);
    (void)BEGIN(0, DEED(.call = TEXT(A), .inner = READ), B);
    (void)BEGIN(0, DEED(.call = TEXT(B), .inner = READ), A);
    (void)BEGIN(0, READ, A);
    world_run(1650);
    a = hte_entity_find(world.nodes[0].hub->types, "a");
    CHECK(a->probes == 3 && hte_entity_find(a->type, "b")->probes == 4);
    (void)BEGIN(0, READ, A); /* it might have closed a cycle */
    world_run(10);
    CHECK(a->probes == 1);
    world_run(250);
    CHECK(world_metric("deadlocks_total") > 0);
    CHECK_OK(end_of(last));
}

/* No probe passes an entity while several of its calls run. */
static void test_a_deadlock_is_named_when_probes_pass_again(void **state)
{
    ht_entity_type type;

    (void)state;
    prepare(1);
    world.config.alone = true;
    world_start();
    type = world.type;
    type.actor.name = "open";
    type.interleave = true;
    CHECK_OK(ht_entity_host(world_node(0), &type));
    world_run(500);
    (void)BEGIN(0, DEED(.wait_ms = 3300), "open/a");
    CHECK_ERR(CALL(0,
                   DEED(.call = TEXT("open/a"),
                        .inner = DEED(.call = TEXT(A), .inner = READ)),
                   A),
              HT_EFAILED);
    CHECK(world_metric("deadlocks_total") == 1);
}

static void test_a_storage_that_has_failed_is_asked_again(void **state)
{
    const struct hte_type *type;

    (void)state;
    start(1);
    type = world.nodes[0].hub->types;
    CHECK_OK(CALL(0, DEED(.entry = 1), A));
    world.nodes[0].cut_off_ms = sim_now(world.sim) + 700;
    (void)BEGIN(0, DEED(.entry = 2), A);
    (void)BEGIN(0, READ, B);
    world_run(700);
    CHECK(type->n.storage_failed > 2 && type->polled.count == 0);
    CHECK(end_of(last - 1) == HT_OK && end_of(last) == HT_OK);
}

/* ---- limits ------------------------------------------------------------- */

static void test_limits_have_an_answer_and_a_counter(void **state)
{
    (void)state;
    prepare(1);
    world.config.calls_max = 4;
    world.type.awake_max = 2;
    world.type.waiting_max = 1;
    world_start();
    (void)BEGIN(0, DEED(.wait_ms = 1000), A);
    (void)BEGIN(0, DEED(.wait_ms = 1000), B);
    world_run(100);
    CHECK_ERR(CALL(0, READ, C), HT_EOVERLOAD);
    (void)BEGIN(0, READ, A);
    CHECK_ERR(CALL(0, READ, A), HT_EOVERLOAD);
    (void)BEGIN(0, READ, B);
    CHECK_ERR(CALL(0, READ, B), HT_EOVERLOAD);
    CHECK(world.nodes[0].hub->refused == 1 &&
          world_metric("refused_total") == 3);
    world_run(1000);
    CHECK(count_of(0, C) == 0 && world_metric("awake") == 2);
}

static void test_a_burst_loses_nothing(void **state)
{
    (void)state;
    prepare(1);
    world.type.waiting_max = 3200;
    world_start();
    for (uint32_t i = 1; i <= 3200; i++) {
        (void)BEGIN(0, DEED(.entry = i), A);
    }
    CHECK_OK(end_of(last));
    CHECK(last->page.count == 3200 && world_metric("refused_total") > 0);
    for (uint32_t i = 1; i <= 3300; i++) {
        (void)BEGIN(0, DEED(.entry = i), B, .cast = true);
    }
    CHECK(count_of(0, B) == 3300 && last->page.last == 3300);
}

static void test_large_answers_are_not_kept_for_long(void **state)
{
    static const char *const keys[] = {"1", "2", "3"};

    (void)state;
    start(1);
    for (size_t i = 0; i < 3; i++) {
        CHECK_OK(
            CALL(0, DEED(.entry = 1, .ballast = 300000), A, .key = keys[i]));
    }
    for (size_t i = 0; i < 100; i++) {
        (void)BEGIN(0, READ, A);
    }
    CHECK_OK(end_of(last));
    CHECK(world_metric("refused_total") > 0 &&
          world.nodes[0].hub->answers_bytes < 400000);
    outage(5000);
    CHECK_OK(CALL(0, DEED(.entry = 1), A, .key = "3"));
    CHECK_ERR(CALL(0, DEED(.entry = 1), A, .key = "1"), HT_EFAILED);
    CHECK(strstr(last->reason, "it was done") != NULL && count_of(0, A) == 3);
}

static void test_a_slow_entity_stops_no_others(void **state)
{
    static char names[100][16];

    (void)state;
    prepare(1);
    world.config.calls_max = 1000;
    world_start();
    for (size_t i = 0; i < 1000; i++) {
        (void)BEGIN(0, DEED(.wait_ms = 20000), A, .cast = true);
    }
    for (size_t i = 0; i < 100; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "diary/%zu", i);
        (void)BEGIN(0, DEED(.post = POSTING(.to = TEXT(A))), names[i]);
    }
    (void)BEGIN(
        0, DEED(.post = POSTING(.deed = DEED(.entry = 1), .after_ms = 100)), B,
        .cast = true);
    world_run(500);
    CHECK(count_of(0, B) == 1 && world_metric("casts_failed_total") == 750);
}

static void test_a_tick_leaves_alone_what_waits_for_an_event(void **state)
{
    const struct hte_type *type;

    (void)state;
    start(1);
    type = world.nodes[0].hub->types;
    (void)BEGIN(0, DEED(.wait_ms = 1000), A);
    (void)BEGIN(0, DEED(.wait_ms = 1000), B);
    (void)BEGIN(0, READ, B);
    (void)BEGIN(0, READ, B);
    world_run(500);
    CHECK(type->busy.count == 2 && type->polled.count == 0);
    CHECK(type->calm && type->hub->paused.count == 0);
    CHECK(type->hub->tick_asks.count + type->hub->tick_lines.count == 0);
    CHECK(world_metric("calls_waiting") == 2 && type->n.oldest_us > 0);
    CHECK_OK(end_of(last));
    world_run(100);
    CHECK(world_metric("calls_waiting") == 0 && type->n.oldest_us == 0);
    CHECK(type->hub->lines == NULL);
}

static void test_types_are_told_apart(void **state)
{
    ht_entity_type type;
    char name[16];

    (void)state;
    prepare(1);
    world.config.alone = true;
    world_start();
    type = world.type;
    type.actor.name = name;
    for (unsigned i = 0; i < 40; i++) {
        (void)snprintf(name, sizeof(name), "d%u", i);
        CHECK_OK(ht_entity_host(world_node(0), &type));
    }
    world_run(500);
    CHECK_OK(CALL(0, DEED(.entry = 1), "d1/a"));
    CHECK(count_of(0, "d1/a") == 1 && count_of(0, "d10/a") == 0);
    CHECK_ERR(CALL(0, READ, "d/a"), HT_ENOPROC);
}

static void test_posts_are_limited(void **state)
{
    (void)state;
    start(1);
    for (int i = 0; i <= HTE_POSTS_MAX; i++) {
        (void)BEGIN(0, DEED(.post = POSTING(.after_ms = 5000)), A);
    }
    CHECK(end_of(last) == HT_EFAILED && last[-1].err == HT_OK);
    assert_string_equal(last->reason, "HT_EBUSY");
    world_run(10000);
    CHECK(world_metric("posts_total") == HTE_POSTS_MAX);
    CHECK_OK(CALL(0, DEED(.post = POSTING(.after_ms = 5000)), A));
}

/* ---- nodes -------------------------------------------------------------- */

static void test_doubt_is_only_a_pause(void **state)
{
    (void)state;
    start(1);
    CHECK_OK(CALL(0, DEED(.entry = 1), A));
    world.nodes[0].cut_off_ms = UINT64_MAX;
    while (world_metric("in_doubt") == 0) {
        world_run(1);
    }
    (void)BEGIN(0, READ, A);
    world_run(100);
    CHECK(!last->ended);
    world.nodes[0].cut_off_ms = 0;
    CHECK_OK(end_of(last));
    CHECK(last->page.token == calls[0].page.token &&
          world_metric("wakes_total") == 1);
}

static void test_a_confirmation_that_has_failed_is_repeated(void **state)
{
    (void)state;
    prepare(1);
    world.type.confirm = true;
    world_start();
    CHECK(count_of(0, A) == 0);
    world_run(200);
    CHECK(world.nodes[0].hub->types->calm);
    world.nodes[0].cut_off_ms = sim_now(world.sim) + 500;
    CHECK(count_of(0, A) == 0);
}

static void test_a_move_by_hand_ends_a_call_that_hangs(void **state)
{
    const struct world_call *slow;

    (void)state;
    start(2);
    CHECK_ERR(move(A, "n7@sim"), HT_EARGS);
    CHECK_OK(move(A, "n0@sim"));
    slow = BEGIN(0, DEED(.entry = 1, .wait_ms = 2500), A);
    CHECK_OK(move(A, "n1@sim"));
    CHECK_OK(end_of(slow));
    CHECK(slow->page.count == 1 && world_owner(A) == 1);
    assert_string_equal(ask_about("Where", A)->shard->why,
                        "n0@sim was told to move it");
}

static void test_a_shard_knows_the_lines_that_follow_it(void **state)
{
    const struct hte_hub *hub;

    (void)state;
    start(2);
    hub = world.nodes[0].hub;
    CHECK(hte_shard_find(hub, A) != hte_shard_find(hub, B));
    CHECK_OK(move(A, "n1@sim"));
    (void)BEGIN(0, DEED(.wait_ms = 500), B);
    (void)BEGIN(0, DEED(.wait_ms = 500), A, .timeout_ms = 20000);
    world_run(100);
    CHECK(hte_shard_find(hub, A)->lines.count == 1);
    sim_crash(world.sim, 1);
    CHECK_OK(end_of(last));
    world_run(1000);
    CHECK(hte_shard_find(hub, A)->lines.count + hub->stalled.count == 0);
}

static void test_where_names_an_owner_that_is_frozen(void **state)
{
    const Hardtack__Entity__WhereReply *where;

    (void)state;
    start(2);
    CHECK_OK(move(A, "n1@sim"));
    CHECK(!ask_about("Where", A)->unanswered);
    sim_freeze(world.sim, 1, 2000);
    where = ask_about("Where", A);
    CHECK(where->unanswered);
    assert_string_equal(where->shard->node, "n1@sim");
}

static void test_a_shard_does_not_go_back_to_an_older_version(void **state)
{
    (void)state;
    start(2);
    sim_crash(world.sim, 1);
    world.type.version = 1;
    world_restart(1);
    world_run(6000);
    CHECK_OK(move(A, "n1@sim"));
    CHECK_OK(CALL(0, DEED(.entry = 1), A));
    sim_crash(world.sim, 1);
    world_run(4000);
    CHECK_ERR(CALL(0, READ, A), HT_EEXPIRED);
    CHECK(strstr(last->reason, "of diary has had no owner for") != NULL);
    world_restart(1);
    CHECK(count_of(1, A) == 1);
}

static void test_a_call_takes_down_two_nodes_at_most(void **state)
{
    (void)state;
    prepare(4);
    world_start();
    while (!world_leave(0)) {
        world_run(1);
    }
    CHECK_ERR(CALL(0, DEED(.crash = true), A, .timeout_ms = 60000), HT_EFAILED);
    CHECK(world.crashes == 2 && count_of(0, A) == 0);
}

/* ---- cancels ------------------------------------------------------------ */

#define HOST 1u /* of A; the other two nodes are fronts only */

static void start_with_host(bool interleave)
{
    prepare(3);
    world.type.interleave = interleave;
    world_start();
    CHECK_OK(move(A, "n1@sim"));
}

static void cancel(unsigned node, struct world_call *call)
{
    world_cancel(node, call);
    world_run(200);
    CHECK(call->cancelled);
}

static void test_a_cancelled_call_leaves_its_front(void **state)
{
    (void)state;
    start(2);
    CHECK_OK(move(A, "n1@sim"));
    sim_crash(world.sim, 1);
    cancel(0, BEGIN(0, DEED(.entry = 1), A, .timeout_ms = HT_INFINITE));
    (void)BEGIN(0, DEED(.entry = 2), A, .timeout_ms = HT_INFINITE);
    world_run(200);
    cancel(0, last);
    CHECK(world_metric("calls_kept") == 0 && count_of(0, A) == 0);
    /* The first was sent, so only its host could have known. */
    assert_int_equal(world_any_metric("hardtack_calls_skipped_total"), 1);
}

static void test_a_cancelled_call_is_not_begun_at_its_host(void **state)
{
    (void)state;
    start_with_host(false);
    for (uint32_t node = 0; node <= HOST; node++) {
        /* The short wait may end before the hub's next tick. */
        for (uint32_t wait_ms = 20; wait_ms <= 500; wait_ms += 480) {
            uint32_t count = count_of(node, A);

            (void)BEGIN(node, DEED(.wait_ms = wait_ms), A);
            (void)BEGIN(node, DEED(.entry = 1), A);
            (void)BEGIN(node, DEED(.entry = 2), A, .cast = true);
            (void)BEGIN(node, DEED(.entry = 3), A);
            world_run(8);
            cancel(node, last - 2);
            CHECK_OK(end_of(last));
            CHECK(last->page.count == count + 2 && last->page.last == 3);
        }
    }
    CHECK(world.entries[1].begun == 0);
    assert_int_equal(world_any_metric("hardtack_calls_skipped_total"), 4);
}

static void test_a_call_ends_with_its_caller_or_link(void **state)
{
    (void)state;
    start_with_host(false);
    (void)BEGIN(0, DEED(.entry = 1, .wait_ms = 4000, .watch = true), A);
    world_run(100);
    (void)BEGIN(2, DEED(.entry = 2), A, .via = "n0@sim");
    world_run(100);
    sim_net_drop_node(world.sim, 2, true);
    sim_crash(world.sim, 2);
    world_run(1000);
    CHECK_OK(ht_kill(world_node(0), world.nodes[0].caller));
    CHECK(count_of(HOST, A) == 0 && world.entries[1].told == 1 &&
          world.entries[2].begun == 0);
}

static void test_the_calls_of_a_dead_front_are_not_begun(void **state)
{
    (void)state;
    start_with_host(false);
    (void)BEGIN(HOST, DEED(.wait_ms = 2000), A);
    (void)BEGIN(0, DEED(.entry = 1), A);
    /* The cast must not be lost, and must not overtake these two. */
    (void)BEGIN(2, DEED(.entry = 4), A);
    (void)BEGIN(2, DEED(.entry = 5), A);
    (void)BEGIN(2, DEED(.entry = 2), A, .cast = true);
    (void)BEGIN(2, DEED(.entry = 3), A);
    world_run(100);
    for (unsigned node = 0; node <= 2; node += 2) {
        sim_net_drop_node(world.sim, node, true);
        sim_crash(world.sim, node);
    }
    CHECK(count_of(HOST, A) == 3 && last->page.last == 2);
}

static void test_a_hidden_front_keeps_its_order_over_two_links(void **state)
{
    struct world_call *first;

    (void)state;
    start_with_host(false);
    sim_net_drop_node(world.sim, 2, true);
    sim_crash(world.sim, 2);
    world.sim->nodes[2].hidden = true;
    world_restart(2);
    world_run(20000);
    (void)BEGIN(HOST, DEED(.wait_ms = 20000), A, .timeout_ms = 60000);
    world_run(20);
    first = BEGIN(2, DEED(.entry = 1), A, .timeout_ms = 60000);
    world_run(100);
    sim_partition(world.sim, 2, HOST, true);
    sim_net_drop_node(world.sim, 2, true);
    world_run(2000);
    sim_partition(world.sim, 2, HOST, false);
    world_run(5000);
    CHECK_OK(CALL(2, DEED(.entry = 2), A, .timeout_ms = 60000));
    CHECK_OK(end_of(first));
    CHECK(first->page.count == 1 && last->page.count == 2);
}

static void test_a_call_that_is_cut_short_changes_nothing(void **state)
{
    (void)state;
    start_with_host(false);
    for (uint32_t node = 0; node <= HOST; node++) {
        const char *key = node == HOST ? "here" : "there";
        const Deed *deed =
            DEED(.entry = 1, .wait_ms = 1000, .watch = true,
                 .post = POSTING(.deed = DEED(.entry = 2), .to = TEXT(B)));

        (void)BEGIN(node, deed, A, .key = key);
        world_run(100);
        cancel(node, last);
        CHECK(world.entries[1].told == node + 1 && count_of(0, A) == node &&
              count_of(0, B) == node);
        CHECK_OK(CALL(node, deed, A, .key = key));
        CHECK(last->page.count == node + 1);
    }
}

static void test_a_handler_that_answers_keeps_its_changes(void **state)
{
    (void)state;
    start_with_host(false);
    (void)BEGIN(0, DEED(.entry = 1, .wait_ms = 1000), A, .key = "k");
    world_run(100);
    cancel(0, last);
    CHECK_OK(CALL(2, DEED(.entry = 1), A, .key = "k"));
    CHECK(world.unwanted == 1 && world.entries[1].begun == 1 &&
          count_of(0, A) == 1);
}

static void test_with_interleave_a_cancel_spares_the_others(void **state)
{
    struct world_call *plain, *keyed;

    (void)state;
    start_with_host(true);
    plain = BEGIN(0, DEED(.entry = 1, .wait_ms = 1000, .watch = true), A);
    keyed = BEGIN(0, DEED(.entry = 2, .wait_ms = 1000, .watch = true), A,
                  .key = "k");
    (void)BEGIN(0, DEED(.entry = 3, .wait_ms = 1000, .watch = true), A);
    world_run(100);
    cancel(0, plain);
    cancel(0, keyed);
    CHECK_OK(end_of(last));
    CHECK_OK(CALL(0, DEED(.entry = 2), A, .key = "k"));
    CHECK(world.entries[1].told == 1 && count_of(0, A) == 3);
}

static void test_a_call_that_is_sent_again_is_not_cancelled(void **state)
{
    struct world_call *first;

    (void)state;
    start_with_host(false);
    first = BEGIN(0, DEED(.entry = 1, .wait_ms = 1000, .watch = true), A,
                  .timeout_ms = HT_INFINITE);
    (void)BEGIN(0, DEED(.entry = 2), A, .timeout_ms = HT_INFINITE);
    (void)BEGIN(0, DEED(.entry = 3, .wait_ms = 5000, .watch = true), A,
                .timeout_ms = HT_INFINITE);
    world_run(100);
    sim_partition(world.sim, 0, HOST, true);
    sim_net_drop_node(world.sim, 0, true);
    world_run(2000);
    sim_partition(world.sim, 0, HOST, false);
    CHECK_OK(end_of(first + 1));
    CHECK(first->err == HT_OK && first[1].page.count == 2 &&
          world.entries[1].begun == 1);
    cancel(0, last);
    CHECK(world.entries[3].told == 1);
}

/* The other node knows all numbers, and even repeats the request first. */
static void test_only_its_front_cancels_a_call(void **state)
{
    (void)state;
    start_with_host(false);
    for (uint32_t node = 0; node <= HOST; node++) {
        struct world_call *call =
            BEGIN(node, DEED(.entry = 1, .wait_ms = 1000, .watch = true), A);
        Request forged = HARDTACK__HUB__REQUEST__INIT;
        ht_args args = HT_ARGS_INIT;

        world_run(100);
        forged.name = TEXT(A);
        forged.front = world.nodes[node].hub->id;
        forged.number = world.nodes[node].hub->last_number;
        forged.token = hte_shard_find(world.nodes[HOST].hub, A)->held;
        forged.repeated = true;
        (void)BEGIN(2, &forged, HT_ENTITIES, .method = "HtRequest",
                    .via = "n1@sim");
        (void)BEGIN(2, &forged, HT_ENTITIES, .method = "HtCancel",
                    .via = "n1@sim", .cast = true);
        ht_args_message(&args, &forged.base);
        CHECK_OK(ht_cast_name(world_node(HOST), NULL, HT_ENTITIES, "HtCancel",
                              args.data, args.len)); /* without a sender */
        ht_args_fini(&args);
        CHECK_OK(end_of(call));
    }
}

/* ---- posts -------------------------------------------------------------- */

static void test_posts_are_replaced_and_taken_back(void **state)
{
    (void)state;
    prepare(2);
    world.type.idle_ms = 100;
    world_start();
    CHECK_OK(CALL(0,
                  DEED(.post = POSTING(.deed = DEED(.entry = 1),
                                       .name = TEXT("x"), .after_ms = 1000)),
                  A));
    CHECK_OK(CALL(0,
                  DEED(.post = POSTING(.deed = DEED(.entry = 2),
                                       .name = TEXT("x"), .after_ms = 70000)),
                  A));
    CHECK_OK(
        CALL(0,
             DEED(.post = POSTING(.deed = DEED(.entry = 3), .name = TEXT("y"),
                                  .to = TEXT(B), .every_ms = 1000)),
             A));
    world_run(2500);
    CHECK_OK(CALL(0, DEED(.unpost = TEXT("y")), A));
    CHECK_ERR(CALL(0, DEED(.unpost = TEXT("y")), A), HT_EFAILED);
    world_run(67000);
    CHECK(count_of(0, A) == 0);
    world_run(600);
    CHECK(world_metric("posts_total") == 4 && stored_answers(B) == 0);
    CHECK(count_of(0, B) == 3 && count_of(0, A) == 1 && last->page.last == 2);
}

/* Names, times and ids are each in another order, and the entity sleeps between
 * the rounds. */
static void test_many_posts_are_found_and_stay_in_order(void **state)
{
    const Hardtack__Entity__WhereReply *where;
    char name[8];

    (void)state;
    prepare(1);
    world.type.idle_ms = 100;
    world_start();
    for (uint32_t round = 1; round <= 3; round++) {
        for (uint32_t i = 0; i < 300; i += round) {
            (void)snprintf(name, sizeof(name), "%u", i * 7 % 300);
            (void)BEGIN(
                0,
                round == 3
                    ? DEED(.unpost = name)
                    : DEED(.post = POSTING(.name = name,
                                           .after_ms =
                                               HOUR_MS * (1 + i * round % 11))),
                A);
        }
        CHECK_OK(end_of(last));
        world_run(500);
    }
    where = ask_about("Where", A);
    assert_int_equal(where->n_posts, 200);
    for (size_t i = 0; i < where->n_posts; i++) {
        CHECK(strtoul(where->posts[i]->name, NULL, 10) % 3 != 0);
        CHECK(i == 0 || where->posts[i - 1]->due_ms <= where->posts[i]->due_ms);
    }
}

static void test_what_was_missed_for_days_comes_once(void **state)
{
    (void)state;
    start(1);
    CHECK_OK(
        CALL(0,
             DEED(.post = POSTING(.deed = DEED(.entry = 1), .after_ms = HOUR_MS,
                                  .every_ms = HOUR_MS)),
             A));
    for (uint32_t day = 1; day <= 3; day++) {
        outage(24 * HOUR_MS);
        world_run(1000);
        CHECK(world_metric("posts_total") == 1 && count_of(0, A) == day);
    }
}

/* 1200 entities get a post that is due 1.5 s after this returns. */
static void start_with_many_posts(void)
{
    static char names[1200][16];

    prepare(1);
    world.type.shards = 1;
    world_start();
    for (size_t i = 0; i < 1200; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "diary/%zu", i);
        (void)BEGIN(
            0,
            DEED(.post = POSTING(.deed = DEED(.entry = 1), .after_ms = 2000)),
            names[i]);
    }
    world_run(500);
}

static void test_a_backlog_of_posts_leaves_room_for_calls(void **state)
{
    (void)state;
    start_with_many_posts();
    world_run(1400);
    sim_freeze(world.sim, 0, 300);
    world_run(290);
    for (unsigned i = 0; i < 20; i++) {
        (void)BEGIN(0, READ, A);
        world_run(10);
    }
    assert_in_range(world_metric("posts_total"), 200, 600);
    world_run(250); /* without calls, the rest is not held back */
    assert_int_equal(world_metric("posts_total"), 1200);
}

static void test_many_are_due_after_an_outage(void **state)
{
    (void)state;
    start_with_many_posts();
    sim_crash(world.sim, 0);
    world.type.awake_max = 100;
    world_restart(0);
    world_run(6000);
    assert_int_equal(world_metric("posts_total"), 1200);
}

static void test_more_shards_are_due_than_may_list(void **state)
{
    static char names[200][16];
    const struct hte_hub *hub;

    (void)state;
    prepare(1);
    world.type.shards = 100;
    world_start();
    for (size_t i = 0; i < 200; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "diary/%zu", i);
        CHECK_OK(CALL(0, DEED(.post = POSTING(.after_ms = HOUR_MS)), names[i]));
    }
    outage(2 * HOUR_MS);
    world.delay_ms = 20;
    world_run(10000);
    hub = world.nodes[0].hub;
    CHECK(world_metric("posts_total") == 200);
    CHECK(hub->paused.count + hub->io.unlisted.count == 0);
}

static void test_a_post_that_fails_comes_again(void **state)
{
    (void)state;
    start(1);
    CHECK_OK(CALL(0,
                  DEED(.post = POSTING(.deed = DEED(.entry = 1, .refuse = true),
                                       .to = TEXT(B))),
                  A));
    world_run(10000);
    CHECK(ask_about("Where", A)->posts[0]->failures == 4);
    world.cured = true;
    world_run(6000);
    CHECK(ask_about("Where", A)->n_posts == 0 && count_of(0, B) == 1);
}

static void test_a_post_that_crashes_nodes_is_set_aside(void **state)
{
    (void)state;
    start(1);
    (void)BEGIN(0,
                DEED(.post = POSTING(.deed = DEED(.entry = 1, .crash = true),
                                     .after_ms = 100)),
                A);
    CHECK_OK(CALL(
        0, DEED(.post = POSTING(.deed = DEED(.entry = 1), .after_ms = 100)),
        B));
    for (int i = 0; i < 30; i++) {
        world_run(1000);
        world_restart(0);
    }
    CHECK(world.crashes == 4 && ask_about("Where", A)->posts[0]->set_aside);
    CHECK(count_of(0, A) == 0 && count_of(0, B) == 1);
    CHECK_OK(CALL(0, DEED(.post = POSTING(.after_ms = 100)), A));
    CHECK(ask_about("Where", A)->posts[1]->set_aside);
    world_run(1000);
    CHECK(ask_about("Where", A)->n_posts == 1);
    world.cured = true;
    CHECK(!ask_about("Again", A)->posts[0]->set_aside);
    world_run(100);
    CHECK(count_of(0, A) == 1);
}

/* As a former owner of the sender would send it, after a long standstill. */
static void test_a_released_post_is_not_done_again(void **state)
{
    Request late = HARDTACK__HUB__REQUEST__INIT;
    ht_args args = HT_ARGS_INIT;

    (void)state;
    start(1);
    CHECK_OK(CALL(
        0, DEED(.post = POSTING(.deed = DEED(.entry = 1), .to = TEXT(B))), A));
    late.revision = last->page.token - 1;
    world_run(1000);
    outage(5000);
    CHECK(count_of(0, B) == 1);
    ht_args_message(&args, &DEED(.entry = 1)->base);
    late.kind = KIND(POST);
    late.name = TEXT(B);
    late.method = TEXT("Act");
    late.args = (ProtobufCBinaryData){args.len, args.data};
    late.key = TEXT(A " 1 0");
    late.token = last->page.token;
    late.front = late.number = late.timeout_ms = 2000;
    CHECK_OK(CALL(0, &late, HT_ENTITIES, .method = HTE_REQUEST));
    CHECK(count_of(0, B) == 1);
    ht_args_fini(&args);
}

#define TEST(name) cmocka_unit_test_teardown(test_##name, finish)
/* Sends 2048 requests with different keys: an entity remembers no more. */
static void send_keys(Request request)
{
    char key[16];

    CHECK_OK(CALL(0, READ, A));
    request.name = TEXT(B);
    request.method = TEXT("Act");
    request.key = key;
    request.token = hte_shard_find(world.nodes[0].hub, B)->held;
    request.revision = request.token;
    for (request.number = 1; request.number <= 2048; request.number++) {
        (void)snprintf(key, sizeof(key), "%u", (unsigned)request.number);
        (void)BEGIN(0, &request, HT_ENTITIES, .method = HTE_REQUEST);
        if (request.number % 512 == 0) {
            CHECK_OK(end_of(last));
        }
    }
}

/* The senders were away for long, and release their posts from another node. */
static void test_old_posts_that_are_released_make_room(void **state)
{
    Request request = HARDTACK__HUB__REQUEST__INIT;
    ht_args args = HT_ARGS_INIT;

    (void)state;
    start(1);
    ht_args_message(&args, &DEED(.entry = 1)->base);
    request.kind = KIND(POST);
    request.args = (ProtobufCBinaryData){args.len, args.data};
    request.front = request.timeout_ms = 2000;
    send_keys(request);
    outage(HOUR_MS);
    request.kind = KIND(RELEASE);
    request.front++;
    send_keys(request);
    ht_args_fini(&args);
    CHECK(count_of(0, B) == 2048);
}

CHECK_MAIN(TEST(alone_needs_no_store),
           TEST(wrong_calls_are_refused),
           TEST(waking_and_sleeping_write_nothing),
           TEST(interleave),
           TEST(interleaved_calls_get_their_own_answers),
           TEST(a_call_that_is_not_answered_changes_nothing),
           TEST(one_that_cannot_wake_pauses),
           TEST(a_damaged_record_is_not_written_over),
           TEST(a_key_outlives_forgetting_for_ten_minutes),
           TEST(the_newest_keys_stay),
           TEST(reads_between_changes_are_stored_with_them),
           TEST(deadlocks_are_named),
           TEST(a_late_deadlock_is_named_as_soon),
           TEST(a_deadlock_is_named_when_probes_pass_again),
           TEST(a_storage_that_has_failed_is_asked_again),
           TEST(limits_have_an_answer_and_a_counter),
           TEST(a_burst_loses_nothing),
           TEST(large_answers_are_not_kept_for_long),
           TEST(a_slow_entity_stops_no_others),
           TEST(a_tick_leaves_alone_what_waits_for_an_event),
           TEST(types_are_told_apart),
           TEST(posts_are_limited),
           TEST(doubt_is_only_a_pause),
           TEST(a_confirmation_that_has_failed_is_repeated),
           TEST(a_move_by_hand_ends_a_call_that_hangs),
           TEST(a_shard_knows_the_lines_that_follow_it),
           TEST(where_names_an_owner_that_is_frozen),
           TEST(a_shard_does_not_go_back_to_an_older_version),
           TEST(a_call_takes_down_two_nodes_at_most),
           TEST(a_cancelled_call_leaves_its_front),
           TEST(a_cancelled_call_is_not_begun_at_its_host),
           TEST(a_call_ends_with_its_caller_or_link),
           TEST(the_calls_of_a_dead_front_are_not_begun),
           TEST(a_hidden_front_keeps_its_order_over_two_links),
           TEST(a_call_that_is_cut_short_changes_nothing),
           TEST(a_handler_that_answers_keeps_its_changes),
           TEST(with_interleave_a_cancel_spares_the_others),
           TEST(a_call_that_is_sent_again_is_not_cancelled),
           TEST(only_its_front_cancels_a_call),
           TEST(posts_are_replaced_and_taken_back),
           TEST(many_posts_are_found_and_stay_in_order),
           TEST(what_was_missed_for_days_comes_once),
           TEST(a_backlog_of_posts_leaves_room_for_calls),
           TEST(many_are_due_after_an_outage),
           TEST(more_shards_are_due_than_may_list),
           TEST(a_post_that_fails_comes_again),
           TEST(a_post_that_crashes_nodes_is_set_aside),
           TEST(a_released_post_is_not_done_again),
           TEST(old_posts_that_are_released_make_room))

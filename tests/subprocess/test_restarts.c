/* SPDX-License-Identifier: Apache-2.0 */
/* test_restarts.c - what crashes, restarts and upgrades of a subprocess do to
 * its actors, their names and their callers, and what add-ons are told. */
#include "actor/state/slot.h"
#include "subprocess/parent/state.h"
#include "tests/subprocess/scene.h"

static struct witness a, b, old, new;

static const struct hti_child_process_end segfault = {
    .why = {HT_EXIT_FAILED, "SIGSEGV"}, .restarts = true};

static int start(void **)
{
    scene_start(1);
    return 0;
}

static int stop(void **)
{
    scene_stop();
    return 0;
}

/* Starts the next process of the shop, with an actor of that name. */
static struct pipe_process *start_next(struct witness *w, const char *name)
{
    struct pipe_process *p =
        pipe_process_start(scene.parent, scene.subprocesses[SHOP]);

    witness_in(w, p->node, (ht_actor_spec){.name = name});
    scene.processes[SHOP] = p;
    return p;
}

TEST(test_only_the_guilty_call_fails)
{
    struct hti_child_process_end end = segfault;
    ht_monitor_id monitor;
    ht_actor *callee;

    (void)witness_at(&old, SHOP, "x");
    (void)witness_at(&a, REMOTE, NULL);
    (void)witness_at(&b, BANK, NULL);
    AS(&b, CHECK_OK(ht_monitor(self, ht_find(b.node, "x"), &monitor)));
    (void)call(&b, ht_find(b.node, "x"), "Keep", 1000);
    settle();
    (void)call(&a, ht_find(a.node, "x"), "Keep", 1000);
    settle();
    callee = hti_actor_find(old.node, old.ref.pid);
    callee->serving = (uint32_t)old.kept.id;
    end.call = hti_uplink_call_of(callee);
    callee->serving = 0;
    pipe_process_crash(scene.processes[SHOP], &end);
    scene.processes[SHOP] = NULL;
    run(2);
    SAW(&a, "HT_EFAILED(SIGSEGV) ");
    SAW(&b, "HT_ENOPROC(SIGSEGV) down:failed(SIGSEGV) ");
}

TEST(test_a_reused_process_number_continues_pid_generations_unless_few_remain)
{
    static const uint32_t last_and_next[][2] = {{7, 8}, {UINT32_MAX - 2, 0}};

    for (size_t i = 0; i < 2; i++) {
        struct hti_child_process *process = scene.processes[SHOP]->child;
        unsigned number = process->number;

        process->last_generation = last_and_next[i][0];
        process->subprocess->subprocess_set->last_number = number - 1;
        pipe_process_stop(scene.processes[SHOP]);
        scene.processes[SHOP] = NULL;
        run(10);
        pipe_process_promote(start_next(&new, NULL));
        assert_int_equal(hti_pid_process(new.ref.pid), number);
        assert_int_equal(new.node->table.first_generation, last_and_next[i][1]);
    }
}

static uint64_t blamed;

static ht_err answer_and_crash(ht_actor *self, const ht_msg *, ht_call call)
{
    CHECK_OK(ht_reply_ok(self, call, NULL, 0));
    blamed = hti_uplink_call_of(self);
    return HT_OK;
}

TEST(test_a_call_whose_answer_is_lost_in_its_crash_is_guilty)
{
    static const ht_behavior behavior = {.handle = answer_and_crash};
    struct pipe_process *p = scene.processes[SHOP];
    struct hti_child_process_end end = segfault;

    CHECK_OK(ht_spawn(
        p->node, &(ht_actor_spec){.behavior = &behavior, .name = "x"}, NULL));
    (void)witness_at(&a, PARENT, NULL);
    (void)call(&a, ht_find(a.node, "x"), "Poison", 1000);
    pipe_settle(scene.world);
    CHECK(pipe_process_down(p, SIZE_MAX) && pipe_process_turn(p, 1));
    end.call = blamed;
    pipe_process_crash(p, &end);
    scene.processes[SHOP] = NULL;
    settle();
    SAW(&a, "HT_EFAILED(SIGSEGV) ");
}

TEST(test_a_singleton_gets_the_cast_that_a_slow_subprocess_has_accepted)
{
    const ht_dest boss = {.global = "boss"};
    struct pipe_process *before = scene.processes[SHOP];

    (void)witness_at(&old, SHOP, NULL);
    CHECK_OK(ht_group_join(old.node, HT_GLOBAL_SCOPE, "boss", old.ref));
    settle();
    CHECK_OK(ht_cast_to(node_at(BANK), &boss, "One", NULL, 0));
    settle();
    scene.processes[BANK]->stalled = true;
    CHECK_OK(ht_cast_to(node_at(BANK), &boss, "Two", NULL, 0));
    pipe_process_promote(start_next(&new, NULL));
    run(200);
    scene.processes[BANK]->stalled = false;
    run(1000);
    CHECK(before->drained);
    SAW(&old, "One Two ");
    pipe_process_stop(before);
}

TEST(test_messages_wait_for_the_restart)
{
    ht_node *parent = node_at(PARENT);
    ht_ref crashed;

    witness_in(&old, node_at(SHOP),
               (ht_actor_spec){.name = "x", .mailbox_messages_max = 3});
    (void)witness_at(&b, SHOP, "gone");
    (void)witness_at(&a, REMOTE, NULL);
    crashed = ht_whereis(parent, "x");
    pipe_process_crash(scene.processes[SHOP], &segfault);
    CHECK_OK(ht_cast_name(parent, NULL, "x", "One", NULL, 0));
    run(2);
    CHECK_ERR(ht_cast(parent, crashed, "Lost", NULL, 0), HT_ENOPROC);
    (void)call(&a, ht_find(a.node, "x"), "Two", 1000);
    (void)call(&a, ht_find(a.node, "gone"), "Echo", 1000);
    settle();
    CHECK_OK(ht_cast_name(parent, NULL, "x", "Three", NULL, 0));
    CHECK_ERR(ht_cast_name(parent, NULL, "x", "Four", NULL, 0), HT_EBUSY);
    pipe_process_promote(start_next(&new, "x"));
    run(3);
    SAW(&new, "One Two Three ");
    CHECK(strstr(a.log, "HT_OK(hi) ") != NULL);
    CHECK(strstr(a.log, "HT_ENOPROC") != NULL);
    CHECK(ht_ref_is_none(ht_find(a.node, "gone")));
}

TEST(test_a_crash_cancels_the_calls_of_the_process)
{
    (void)witness_at(&old, SHOP, NULL);
    (void)witness_at(&a, REMOTE, "a");
    (void)call(&old, ht_find(old.node, "a"), "Keep", HT_INFINITE);
    settle();
    pipe_process_crash(scene.processes[SHOP], &segfault);
    scene.processes[SHOP] = NULL;
    settle();
    SAW(&a, "Keep kept:HT_ECANCELLED ");
}

TEST(test_an_upgrade_keeps_order_calls_and_refs)
{
    struct pipe_process *before = scene.processes[SHOP], *next;
    ht_monitor_id monitor;
    ht_ref kept;

    CHECK_OK(
        ht_group_join(before->node, NULL, "g", witness_at(&old, SHOP, "x")));
    (void)witness_at(&a, REMOTE, NULL);
    kept = ht_find(a.node, "x");
    AS(&a, CHECK_OK(ht_monitor(self, kept, &monitor)));
    (void)call(&a, kept, "Keep", HT_INFINITE);
    next = start_next(&new, "x");
    CHECK_OK(ht_group_join(next->node, NULL, "g", new.ref));
    settle();
    CHECK(ht_ref_equal(ht_find(a.node, "x"), kept));
    assert_int_equal(ht_group_members(a.node, NULL, "g", NULL, 0), 1);

    before->stalled = true;
    AS(&a, CHECK_OK(ht_cast(a.node, kept, "One", NULL, 0)));
    pipe_process_promote(next);
    AS(&a, CHECK_OK(ht_cast(a.node, kept, "Two", NULL, 0)));
    run(5);
    SAW(&new, "");
    assert_int_equal(ht_find(a.node, "x").pid, new.ref.pid);
    assert_int_equal(ht_find(a.node, "group:g").pid, new.ref.pid);
    before->stalled = false;
    run(100);
    SAW(&old, "Keep One ");
    SAW(&new, "Two ");
    CHECK(ht_ref_equal(ht_whereis(old.node, "x"), old.ref));

    CHECK(!before->drained);
    AS(&old, CHECK_OK(ht_reply_ok(self, old.kept, "old", 3)));
    run(10);
    CHECK(before->drained);
    pipe_process_stop(before);
    settle();
    (void)call(&a, kept, "Echo", 1000);
    settle();
    SAW(&a, "HT_OK(old) down:shutdown(node is stopping) HT_OK(hi) ");
}

TEST(test_a_drain_follows_the_casts_that_an_upgrade_holds)
{
    struct pipe_process *before = scene.processes[SHOP], *next;
    ht_node *parent = node_at(PARENT);

    (void)witness_at(&old, SHOP, "x");
    next = start_next(&new, "x");
    before->stalled = true;
    CHECK_OK(ht_cast_name(parent, NULL, "x", "One", NULL, 0));
    pipe_process_promote(next);
    CHECK_OK(ht_cast_name(parent, NULL, "x", "Two", NULL, 0));
    CHECK_OK(ht_drain(parent, ht_find(parent, "x")));
    run(5);
    before->stalled = false;
    run(100);
    SAW(&new, "Two ");
    CHECK(!ht_is_alive(new.node, new.ref));
    pipe_process_stop(before);
}

TEST(test_answers_and_ends_keep_their_place_in_an_upgrade)
{
    struct pipe_process *before = scene.processes[SHOP], *next;
    ht_monitor_id monitor;

    (void)witness_at(&old, SHOP, "x");
    (void)witness_at(&a, PARENT, "a");
    next = start_next(&new, "x");
    settle();
    AS(&new, CHECK_OK(ht_monitor(self, ht_find(new.node, "a"), &monitor)));
    (void)call(&new, ht_find(new.node, "a"), "Keep", HT_INFINITE);
    settle();
    before->stalled = true;
    AS(&a, CHECK_OK(ht_cast_name(a.node, NULL, "x", "One", NULL, 0)));
    pipe_process_promote(next);
    AS(&a, CHECK_OK(ht_cast_name(a.node, NULL, "x", "Two", NULL, 0));
       CHECK_OK(ht_reply_ok(self, a.kept, "late", 4));
       CHECK_OK(ht_cast_name(a.node, NULL, "x", "Three", NULL, 0)));
    CHECK_OK(ht_kill(a.node, a.ref));
    run(5);
    SAW(&new, "");
    before->stalled = false;
    run(100);
    SAW(&new, "Two HT_OK(late) Three down:killed(killed) ");
    pipe_process_stop(before);
}

TEST(test_code_that_does_not_start_changes_nothing)
{
    struct pipe_process *before = scene.processes[SHOP];

    (void)witness_at(&old, SHOP, "x");
    (void)start_next(&new, "x");
    settle();
    pipe_process_crash(scene.processes[SHOP], &segfault);
    scene.processes[SHOP] = before;
    run(60);
    assert_int_equal(ht_find(node_at(REMOTE), "x").pid, old.ref.pid);
    CHECK(!before->drained);
}

TEST(test_the_later_holder_of_a_name_is_ended)
{
    witness_in(&a, node_at(SHOP), (ht_actor_spec){.name = "x"});
    witness_in(&b, node_at(BANK), (ht_actor_spec){.name = "x"});
    CHECK(pipe_process_up(scene.processes[SHOP], SIZE_MAX));
    settle();
    CHECK(ht_is_alive(a.node, a.ref) && !ht_is_alive(b.node, b.ref));
    assert_int_equal(ht_whereis(b.node, "x").pid, a.ref.pid);
}

TEST(test_no_pid_comes_twice)
{
    ht_ref first;

    first = witness_at(&old, SHOP, "x");
    for (unsigned i = 0; i < 2 * HTI_PROCESSES_MAX; i++) {
        pipe_process_crash(scene.processes[SHOP], &segfault);
        pipe_process_promote(start_next(&new, "x"));
        run(2);
        CHECK(new.ref.pid != first.pid);
        assert_int_equal(ht_whereis(node_at(PARENT), "x").pid, new.ref.pid);
    }
}

TEST(test_a_bad_record_breaks_only_its_process)
{
    ht_node *parent = node_at(PARENT);
    const struct hti_record forged = {.kind = HTI_RECORD_CAST,
                                      .pid = witness_at(&b, BANK, "b").pid,
                                      .to = witness_at(&a, PARENT, NULL),
                                      .text = {"Forged", 6}};

    CHECK_OK(
        hti_wire_send(hti_uplink_wire(scene.processes[SHOP]->uplink), &forged));
    CHECK_OK(ht_cast_name(parent, NULL, "b", "One", NULL, 0));
    settle();
    CHECK_ERR(scene.processes[SHOP]->broken, HT_EPROTO);
    SAW(&a, "");
    SAW(&b, "One ");
}

static char events[256];
static uint64_t held;

static void listen_to(void *node, const ht_process_event *e)
{
    static const char *const names[] = {"record",   "started", "ready",
                                        "promoted", "retired", "ended"};

    (void)snprintf(events + strlen(events), sizeof(events) - strlen(events),
                   "%s%.*s ", names[e->kind], (int)e->record.len,
                   e->record.len > 0 ? (const char *)e->record.data : "");
    if (e->kind == HT_PROCESS_READY || e->kind == HT_PROCESS_RETIRED) {
        held = e->process;
        ht_process_hold(node, held);
    }
}

TEST(test_an_add_on_delays_promotion_and_end)
{
    struct pipe_process *before = scene.processes[SHOP], *next;
    ht_node *parent = node_at(PARENT);
    const ht_bytes parts[] = {{":a", 2}, {"b", 1}};

    ht_process_listen(parent, HT_CHANNEL_TEST, listen_to, parent);
    next = start_next(&new, "x");
    ht_process_listen(next->node, HT_CHANNEL_TEST, listen_to, next->node);
    CHECK_OK(ht_process_send(next->node, 0, HT_CHANNEL_TEST, parts, 2));
    pipe_process_promote(next);
    CHECK_OK(ht_process_send(parent, held, HT_CHANNEL_TEST, parts, 1));
    settle();
    CHECK(!next->promoted);
    ht_process_forbid_rollback(parent, held);
    ht_process_release(parent, held);
    run(100);
    CHECK(next->promoted && !next->may_roll_back && !before->drained);
    ht_process_release(parent, held);
    settle();
    CHECK(before->drained);
    pipe_process_stop(before);
    CHECK_ERR(ht_process_send(parent, held, HT_CHANNEL_TEST, parts, 1),
              HT_ECLOSED);
    assert_string_equal(
        events, "started record:ab ready record:a promoted retired ended ");
    ht_process_listen(parent, HT_CHANNEL_TEST, NULL, NULL);
}

TEST(test_each_bit_of_an_index_tells_process_proxies_apart)
{
    const uint64_t process = UINT64_C(200) << HTI_INDEX_BITS;
    ht_node *node = node_at(PARENT);

    for (uint32_t bit = 0; bit < HTI_INDEX_BITS; bit++) {
        bool is_registered;

        assert_null(hti_slot_of(node, process | 1u << bit));
        pthread_mutex_lock(&node->lock);
        is_registered = hti_slot_register_process_proxy(
            hti_slot_at(node, bit + 1), process | 1u << bit);
        pthread_mutex_unlock(&node->lock);
        CHECK(is_registered);
    }
    for (uint32_t bit = 0; bit < HTI_INDEX_BITS; bit++) {
        CHECK(hti_slot_of(node, process | 1u << bit) ==
              hti_slot_at(node, bit + 1));
    }
    assert_null(hti_slot_of(node, process));
}

CHECK_MAIN(start, stop)

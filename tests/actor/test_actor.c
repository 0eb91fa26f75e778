/* SPDX-License-Identifier: Apache-2.0 */
/* Life of actors: spawn, stop, kill, drain, errors, the node's end. */
#include "tests/lib/check.h"
#include "tests/lib/host.h"
#include "tests/lib/tracer.h"

static struct host host;
static ht_node *node;

static int setup(void **)
{
    node = host_new(&host);
    return 0;
}

static int teardown(void **)
{
    host_free(&host);
    return 0;
}

TEST(test_spawn_runs_init_at_once)
{
    static struct tracer p = {.echo = false};
    ht_ref ref = tracer_spawn(node, &p, NULL);

    CHECK(ref.node == HOST_HANDLE && ref.pid >= 1);
    CHECK(ht_is_alive(node, ref));
    CHECK(!ht_is_alive(node, (ht_ref){}));
    CHECK(!ht_is_alive(node, (ht_ref){.node = 99, .pid = ref.pid}));
    CHECK_OK(ht_cast(node, ref, "hello", "x", 1));
    host_run(&host);
    TRACER_CHECK(&p, "hello(x) ");
    CHECK(ht_ref_is_none(p.from));
}

/* The arguments repeat the variant. */
static ht_err count_if_same(ht_actor *self, const ht_msg *msg, ht_call)
{
    assert_string_equal(ht_msg_variant(msg), ht_msg_args(msg).data);
    ++*(size_t *)ht_state(self);
    return HT_OK;
}

/* Short variants are copied and checked in words that overlap. */
TEST(test_each_byte_of_a_variant_is_checked_and_arrives)
{
    static const ht_behavior behavior = {.handle = count_if_same};
    size_t handled = 0;
    char variant[24] = "";
    ht_ref ref;

    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &behavior, .arg = &handled}, &ref));
    for (size_t len = 0; len < sizeof(variant); len++) {
        for (size_t i = len; i-- > 0;) {
            variant[i] = '\x80';
            CHECK_ERR(ht_cast(node, ref, variant, NULL, 0), HT_EINVAL);
            variant[i] = (char)('A' + len + i);
        }
        CHECK_OK(ht_cast(node, ref, variant, variant, len + 1));
        host_run(&host);
    }
    CHECK_OK(ht_cast(node, ref, "\xc3\xa4", "\xc3\xa4", 3));
    CHECK_ERR(ht_cast(node, ref, "a", NULL, 1), HT_EINVAL);
    host_run(&host);
    assert_int_equal(handled, sizeof(variant) + 1);
}

static ht_err fill_a_batch(ht_actor *self, const ht_msg *, ht_call)
{
    ++*(int *)ht_state(self);
    hti_sched_end_round();
    return HT_OK;
}

TEST(test_a_queued_actor_runs_before_a_batch_is_written)
{
    static const ht_behavior behavior = {.handle = fill_a_batch};
    static struct tracer p = {.echo = false};
    static int batches;
    ht_ref other = tracer_spawn(node, &p, NULL), sender;

    CHECK_OK(ht_spawn(node,
                      &(ht_actor_spec){.behavior = &behavior, .arg = &batches},
                      &sender));
    host_run(&host);
    CHECK_OK(ht_cast(node, sender, "", NULL, 0));
    CHECK_OK(ht_cast(node, sender, "", NULL, 0));
    CHECK_OK(ht_cast(node, other, "hello", "x", 1));
    CHECK(hti_sched_round(node, 0, 4096).more);
    assert_int_equal(batches, 1);
    TRACER_CHECK(&p, "hello(x) ");
}

TEST(test_failed_init_leaves_nothing)
{
    static struct tracer p = {.init_err = HT_EIO};
    struct hti_rt_stats stats;
    ht_ref ref = {};

    CHECK_ERR(ht_spawn(node,
                       &(ht_actor_spec){.behavior = &tracer_behavior,
                                        .arg = &p,
                                        .name = "taken"},
                       &ref),
              HT_EIO);
    CHECK(ht_ref_is_none(ref));
    CHECK(ht_ref_is_none(ht_whereis(node, "taken")));
    TRACER_CHECK(&p, "");
    hti_rt_stats(node, &stats);
    CHECK(stats.actors == 0);
}

TEST(test_spawn_refuses_bad_arguments)
{
    static struct tracer p = {.echo = false};
    ht_actor_spec link = {
        .behavior = &tracer_behavior, .arg = &p, .link = true};
    ht_actor_spec named = {
        .behavior = &tracer_behavior, .arg = &p, .name = "one"};

    CHECK_ERR(
        ht_spawn(NULL,
                 &(ht_actor_spec){.behavior = &tracer_behavior, .arg = &p},
                 NULL),
        HT_EINVAL);
    CHECK_ERR(ht_spawn(node, &(ht_actor_spec){.arg = &p}, NULL), HT_EINVAL);
    CHECK_ERR(ht_spawn(node, &link, NULL), HT_EINVAL);
    tracer_spawn(node, &p, &named);
    CHECK_ERR(ht_spawn(node, &named, NULL), HT_EEXIST);
    CHECK(ht_ref_equal(ht_whereis(node, "one"), p.ref));
}

static ht_err check_state(ht_actor *self, void *arg)
{
    return ht_state(self) == arg ? HT_OK : HT_EFAILED;
}

static ht_err check_state_later(ht_actor *self, const ht_msg *, ht_call)
{
    return *(int *)ht_state(self) == 7 ? HT_OK : HT_EFAILED;
}

TEST(test_the_state_is_the_argument_until_one_is_set)
{
    static const ht_behavior with_init = {.init = check_state,
                                          .handle = check_state_later};
    static const ht_behavior without = {.handle = check_state_later};
    int x = 7;
    ht_ref ref;

    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &with_init, .arg = &x},
                      &ref));
    CHECK_OK(ht_cast(node, ref, "", NULL, 0));
    host_run(&host);
    CHECK(ht_is_alive(node, ref));
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &without, .arg = &x},
                      &ref));
    CHECK_OK(ht_cast(node, ref, "", NULL, 0));
    host_run(&host);
    CHECK(ht_is_alive(node, ref));
}

TEST(test_stop_ends_after_the_current_message)
{
    static struct tracer p = {.echo = false};
    ht_ref ref = tracer_spawn(node, &p, NULL);

    CHECK_OK(ht_cast(node, ref, "a", NULL, 0));
    CHECK_OK(ht_stop(node, ref, "enough"));
    CHECK_OK(ht_stop(node, ref, "twice"));
    host_run(&host);
    TRACER_CHECK(&p, "end(normal:enough) ");
    CHECK(!ht_is_alive(node, ref));
    CHECK_ERR(ht_stop(node, ref, NULL), HT_ENOPROC);
    CHECK_ERR(ht_kill(node, ref), HT_ENOPROC);
    CHECK_ERR(ht_drain(node, ref), HT_ENOPROC);
    CHECK_ERR(ht_cast(node, ref, "a", NULL, 0), HT_ENOPROC);
}

TEST(test_kill_wins_over_stop)
{
    static struct tracer p = {.echo = false};
    ht_ref ref = tracer_spawn(node, &p, NULL);

    CHECK_OK(ht_stop(node, ref, "enough"));
    CHECK_OK(ht_kill(node, ref));
    host_run(&host);
    TRACER_CHECK(&p, "end(killed:killed) ");
}

TEST(test_drain_handles_what_is_queued_and_refuses_more)
{
    static struct tracer p = {.echo = false};
    ht_ref ref = tracer_spawn(node, &p, NULL);

    CHECK_OK(ht_cast(node, ref, "a", NULL, 0));
    CHECK_OK(ht_cast(node, ref, "b", NULL, 0));
    CHECK_OK(ht_drain(node, ref));
    CHECK_ERR(ht_cast(node, ref, "c", NULL, 0), HT_ENOPROC);
    host_run(&host);
    TRACER_CHECK(&p, "a() b() end(drained:drained) ");
}

TEST(test_drain_of_more_than_one_turn)
{
    static struct tracer p = {.echo = false};
    ht_ref ref = tracer_spawn(node, &p, NULL);

    for (int i = 0; i < 300; i++) {
        CHECK_OK(ht_cast(node, ref, "", NULL, 0));
    }
    CHECK_OK(ht_drain(node, ref));
    host_run(&host);
    CHECK(strlen(p.trace) == 300 * 3 + strlen("end(drained:drained) "));
}

TEST(test_an_error_of_a_handler_ends_the_actor)
{
    static struct tracer p = {.ret = HT_EIO};
    ht_ref ref = tracer_spawn(node, &p, NULL);

    CHECK_OK(ht_cast(node, ref, "a", NULL, 0));
    CHECK_OK(ht_cast(node, ref, "b", NULL, 0));
    host_run(&host);
    TRACER_CHECK(&p, "a() end(failed:input or output failed) ");
    CHECK(!ht_is_alive(node, ref));
}

TEST(test_a_refused_message_does_not_end_the_actor)
{
    static struct tracer p = {.ret = HT_ENOVARIANT};
    ht_ref ref = tracer_spawn(node, &p, NULL);
    struct hti_rt_stats stats;

    CHECK_OK(ht_cast(node, ref, "a", NULL, 0));
    host_run(&host);
    p.ret = HT_EARGS;
    CHECK_OK(ht_cast(node, ref, "b", NULL, 0));
    host_run(&host);
    TRACER_CHECK(&p, "a() b() ");
    CHECK(ht_is_alive(node, ref));
    hti_rt_stats(node, &stats);
    CHECK(stats.dropped == 2);
}

TEST(test_a_pid_is_not_used_again)
{
    ht_ref refs[100];

    for (int i = 0; i < 100; i++) {
        struct tracer p = {.echo = false};

        refs[i] = tracer_spawn(node, &p, NULL);
        CHECK_OK(ht_kill(node, refs[i]));
        host_run(&host);
        for (int j = 0; j < i; j++) {
            CHECK(refs[j].pid != refs[i].pid);
            CHECK(!ht_is_alive(node, refs[j]));
        }
    }
}

/* ---- inside ------------------------------------------------------------- */

struct nest {
    struct tracer outer, inner;
    ht_ref self_of_inner;
};

static ht_err inner_init(ht_actor *self, void *arg)
{
    struct nest *nest = arg;

    CHECK(ht_current() == self);
    nest->self_of_inner = ht_self(self);
    ht_set_state(self, &nest->inner);
    return nest->inner.init_err;
}

static void spawn_inner(ht_actor *self, void *arg)
{
    struct nest *nest = arg;
    static ht_behavior behavior;

    behavior = tracer_behavior;
    behavior.init = inner_init;
    nest->outer.err = ht_spawn(
        ht_actor_node(self),
        &(ht_actor_spec){.behavior = &behavior, .arg = nest, .link = true},
        &nest->inner.ref);
    CHECK(ht_current() == self);
}

TEST(test_spawn_in_a_handler_is_inline)
{
    static struct nest nest;

    memset(&nest, 0, sizeof(nest));
    tracer_spawn(node, &nest.outer, NULL);
    tracer_do(node, &nest.outer, spawn_inner, &nest);
    host_run(&host);
    CHECK_OK(nest.outer.err);
    CHECK(ht_ref_equal(nest.self_of_inner, nest.inner.ref));
    /* linked: the end of one is the end of the other */
    CHECK_OK(ht_kill(node, nest.outer.ref));
    host_run(&host);
    TRACER_CHECK(&nest.inner, "end(killed:killed) ");
}

TEST(test_a_linked_child_that_fails_to_start_is_only_an_error)
{
    static struct nest nest;

    memset(&nest, 0, sizeof(nest));
    nest.inner.init_err = HT_EIO;
    tracer_spawn(node, &nest.outer, NULL);
    tracer_do(node, &nest.outer, spawn_inner, &nest);
    host_run(&host);
    CHECK_ERR(nest.outer.err, HT_EIO);
    CHECK(ht_is_alive(node, nest.outer.ref));
    TRACER_CHECK(&nest.outer, "");
}

static void stop_self(ht_actor *self, void *)
{
    CHECK_OK(ht_stop(ht_actor_node(self), ht_self(self), NULL));
}

TEST(test_an_actor_stops_itself)
{
    static struct tracer p = {.echo = false};

    tracer_spawn(node, &p, NULL);
    tracer_do(node, &p, stop_self, NULL);
    host_run(&host);
    TRACER_CHECK(&p, "end(normal:) ");
}

/* ---- the node ----------------------------------------------------------- */

static struct tracer heir;

static void last_words(ht_actor *self, struct tracer *)
{
    (void)!ht_cast(ht_actor_node(self), heir.ref, "bye", NULL, 0);
}

TEST(test_terminate_may_send_and_is_heard_before_the_down)
{
    static struct tracer p = {.on_terminate = last_words};

    heir = (struct tracer){.echo = false};
    tracer_spawn(node, &p, NULL);
    tracer_spawn(node, &heir, NULL);
    CHECK_OK(ht_kill(node, p.ref));
    host_run(&host);
    TRACER_CHECK(&heir, "bye() ");
    CHECK(ht_ref_equal(heir.from, p.ref));
}

TEST(test_stop_of_the_node_ends_all_actors_and_refuses_spawns)
{
    static struct tracer p, q;

    tracer_spawn(node, &p, NULL);
    tracer_spawn(node, &q, NULL);
    CHECK(!hti_rt_is_quiet(node));
    hti_rt_stop(node);
    CHECK_ERR(
        ht_spawn(node,
                 &(ht_actor_spec){.behavior = &tracer_behavior, .arg = &p},
                 NULL),
        HT_ECLOSED);
    host_run(&host);
    TRACER_CHECK(&p, "end(shutdown:node is stopping) ");
    TRACER_CHECK(&q, "end(shutdown:node is stopping) ");
    CHECK(hti_rt_is_quiet(node));
}

TEST(test_free_ends_whoever_is_left)
{
    static struct tracer p = {.echo = false};

    tracer_spawn(node, &p, NULL);
    CHECK_OK(ht_cast(node, p.ref, "a", NULL, 0));
    hti_rt_free(node);
    host.node = NULL;
    TRACER_CHECK(&p, "end(shutdown:node is stopping) ");
}

TEST(test_idle_means_nothing_queued_and_nothing_open)
{
    static struct tracer p = {.echo = false};

    tracer_spawn(node, &p, NULL);
    host_run(&host);
    CHECK(hti_rt_is_idle(node));
    CHECK_OK(ht_cast(node, p.ref, "a", NULL, 0));
    CHECK(!hti_rt_is_idle(node));
    host_run(&host);
    CHECK(hti_rt_is_idle(node));
}

TEST(test_the_idle_check_finds_a_busy_actor_in_any_slot)
{
    static struct tracer p[3];
    static const size_t order[] = {1, 0, 2, 1, 1, 2, 0};

    CHECK(hti_rt_is_idle(node));
    for (size_t i = 0; i < 3; i++) {
        tracer_spawn(node, &p[i], NULL);
    }
    for (size_t i = 0; i < sizeof order / sizeof order[0]; i++) {
        host_run(&host);
        CHECK(hti_rt_is_idle(node));
        CHECK_OK(ht_cast(node, p[order[i]].ref, "a", NULL, 0));
        CHECK(!hti_rt_is_idle(node));
    }
}

static void count(const ht_actor_info *info, void *arg)
{
    unsigned *n = arg;

    (*n)++;
    assert_string_equal(info->name, "listed");
    CHECK(info->mailbox_messages == 2 && info->mailbox_bytes == 5);
    CHECK(info->handled == 1 && info->dropped == 1);
}

TEST(test_each_shows_names_and_counts)
{
    static struct tracer p = {.echo = false};
    unsigned n = 0;

    tracer_spawn(node, &p,
                 &(ht_actor_spec){.name = "listed", .mailbox_messages_max = 2});
    CHECK_OK(ht_cast(node, p.ref, "z", NULL, 0));
    host_run(&host);
    CHECK_OK(ht_cast(node, p.ref, "a", "bc", 2));
    CHECK_OK(ht_cast(node, p.ref, "d", "e", 1));
    CHECK_ERR(ht_cast(node, p.ref, "f", NULL, 0), HT_EBUSY);
    ht_actor_each(node, count, &n);
    CHECK(n == 1);
}

TEST(test_new_refuses_a_wrong_configuration)
{
    struct host h = {.now_ns = 1};
    struct hti_rt_config config = host_config(&h, "x");

    config.scheds = 0;
    CHECK_ERR(host_start(&h, &config), HT_EINVAL);
    config.scheds = HTI_SCHEDS_MAX + 1;
    CHECK_ERR(host_start(&h, &config), HT_EINVAL);
    config.scheds = 2; /* but single-threaded */
    CHECK_ERR(host_start(&h, &config), HT_EINVAL);
    config = host_config(&h, NULL);
    CHECK_ERR(host_start(&h, &config), HT_EINVAL);
    hti_rt_free(NULL);
}

TEST(test_refs_travel_by_instance)
{
    static struct tracer p = {.echo = false};
    uint8_t instance[16], other[16] = {9};
    ht_ref ref;

    tracer_spawn(node, &p, NULL);
    CHECK_OK(hti_rt_ref_out(node, p.ref, instance));
    CHECK_OK(hti_rt_ref_in(node, instance, p.ref.pid, &ref));
    CHECK(ht_ref_equal(ref, p.ref));
    CHECK_ERR(hti_rt_ref_out(node, (ht_ref){}, instance), HT_EINVAL);
    CHECK_ERR(hti_rt_ref_in(node, other, 1, &ref), HT_EINVAL);
}

static void note_run(ht_actor *self, void *arg)
{
    CHECK(ht_current() == self && ht_state(self) == arg);
    tracer_note(arg, "run ");
}

static void note_drop(void *arg)
{
    tracer_note(arg, "drop ");
}

TEST(test_a_function_runs_in_an_actor_or_is_dropped)
{
    static struct tracer p = {.echo = false};
    ht_ref remote = {12345, 1};

    tracer_spawn(node, &p, &(ht_actor_spec){.mailbox_messages_max = 2});
    CHECK_OK(ht_cast(node, p.ref, "a", NULL, 0));
    CHECK_OK(ht_run_in(node, p.ref, note_run, note_drop, &p));
    CHECK_ERR(ht_run_in(node, p.ref, note_run, note_drop, &p), HT_EBUSY);
    host_run(&host);
    TRACER_CHECK(&p, "a() run ");
    for (int i = 0; i < 10; i++) { /* what it took is given back */
        CHECK_OK(ht_run_in(node, p.ref, note_run, NULL, &p));
        host_run(&host);
    }
    p.trace[0] = '\0';
    CHECK_OK(ht_run_in(node, p.ref, note_run, note_drop, &p));
    CHECK_OK(ht_run_in(node, p.ref, note_run, NULL, &p));
    CHECK_OK(ht_kill(node, p.ref));
    host_run(&host);
    TRACER_CHECK(&p, "end(killed:killed) drop ");
    CHECK_ERR(ht_run_in(node, p.ref, note_run, note_drop, &p), HT_ENOPROC);
    CHECK_ERR(ht_run_in(node, remote, note_run, note_drop, &p), HT_EINVAL);
    CHECK_ERR(ht_stop_wait(node, p.ref, NULL, 0), HT_EINVAL); /* one thread */
    TRACER_CHECK(&p, "");
}

TEST(test_tools_find_the_service)
{
    /* What it is does not matter here. */
    static const char service[1];
    static const ht_behavior behavior = {.handle = check_state_later,
                                         .service = (const void *)service};
    static const ht_behavior deaf = {.service = (const void *)service};
    ht_ref ref;

    CHECK_ERR(ht_spawn(node, &(ht_actor_spec){.behavior = &deaf}, &ref),
              HT_EINVAL);
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &ref));
    CHECK(hti_rt_actor_service(node, ref.pid) == (const void *)service);
    CHECK_OK(ht_kill(node, ref));
    host_run(&host);
    CHECK(hti_rt_actor_service(node, ref.pid) == NULL);
}

CHECK_MAIN(setup, teardown)

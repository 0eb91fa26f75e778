/* SPDX-License-Identifier: Apache-2.0 */
/* test_library.c - the promises of hardtack/test.h.  All times are simulated.
 */
#include "tests/lib/check.h"

#include <errno.h>
#include <hardtack/entity.h>
#include <hardtack/kv.h>
#include <hardtack/test.h>
#include <signal.h>
#include <sys/resource.h>

static ht_sim *sim;

#define BEGIN(...)                                                             \
    ((void)state, CHECK_OK(ht_sim_new(&(ht_sim_config){__VA_ARGS__}, &sim)))
#define NODE(i) ht_sim_node(sim, i)

static int end(void **)
{
    ht_sim_free(sim);
    sim = NULL;
    return 0;
}

static ht_err put(ht_node *node)
{
    return ht_kv_put(node, NULL, "motd", "Ahoy", 4, NULL, NULL);
}

/* ---- the clock ---------------------------------------------------------- */

static ht_err sleep_a_week(ht_actor *self, void *probe)
{
    ht_err err = ht_sleep(self, 7 * 86400000);

    return err != HT_OK ? err
                        : ht_cast(NODE(0), ht_probe_ref(probe), "up", NULL, 0);
}

TEST(test_time_passes_by_hand)
{
    static const ht_behavior sleeper = {.init = sleep_a_week};
    ht_probe *probe;
    uint64_t began_ms, wall_ms;
    ht_reply reply;

    BEGIN(.nodes = 1);
    began_ms = ht_sim_now_ms(sim);
    wall_ms = ht_wall_ms(NODE(0));
    probe = ht_probe_new(sim, 0, NULL);
    CHECK_OK(ht_spawn(
        NODE(0),
        &(ht_actor_spec){.behavior = &sleeper, .arg = probe, .waits = true},
        NULL));
    ht_sim_shift_clock(sim, 0, -5);
    CHECK(ht_wall_ms(NODE(0)) == wall_ms - 5);
    ht_sim_run(sim, 7 * 86400000 - 1);
    CHECK(ht_probe_next(probe, 0) == NULL);
    CHECK(ht_probe_expect(probe, "up", 1000)->at_ms == began_ms + 7 * 86400000);
    CHECK(ht_call_wait(NODE(0), ht_probe_ref(probe), "", NULL, 0, 70, &reply) ==
          HT_ETIMEDOUT);
    CHECK(ht_now_ms(NODE(0)) == began_ms + 7 * 86400000 + 70);
    ht_reply_fini(&reply);
}

static ht_err spin(ht_actor *self, const ht_msg *, ht_call)
{
    return ht_cast(NODE(0), ht_self(self), "", NULL, 0);
}

TEST(test_a_busy_actor_does_not_stop_the_clock)
{
    static const ht_behavior spinner = {.handle = spin};
    ht_ref ref;

    BEGIN(.nodes = 1);
    CHECK_OK(ht_spawn(NODE(0), &(ht_actor_spec){.behavior = &spinner}, &ref));
    CHECK_OK(ht_cast(NODE(0), ref, "", NULL, 0));
    ht_sim_run(sim, 1);
    CHECK(ht_is_alive(NODE(0), ref));
}

/* ---- probes and the network --------------------------------------------- */

static ht_probe *near, *far;

/* near is on node 0 and monitors far, whose ref this returns. */
static ht_ref make_probes(void)
{
    near = ht_probe_new(sim, 0, NULL);
    far = ht_probe_new(sim, 1, "far");
    ht_sim_run(sim, 100);
    CHECK_OK(ht_probe_monitor(near, ht_find(NODE(0), "far")));
    ht_sim_run(sim, 100);
    return ht_find(NODE(0), "far");
}

static bool is_down(uint32_t within_ms, ht_exit_kind kind)
{
    const ht_probe_event *event = ht_probe_next(near, within_ms);

    CHECK(event == NULL ||
          (event->kind == HT_PROBE_DOWN && event->exit == kind));
    return event != NULL;
}

TEST(test_probes_call_and_answer)
{
    const ht_probe_event *event;
    ht_ref ref;

    BEGIN(.nodes = 2);
    ref = make_probes();
    CHECK_OK(ht_probe_call(near, ref, "price", "rum", 3, 0));
    CHECK_OK(ht_probe_call(near, ref, "steal", NULL, 0, 0));
    event = ht_probe_expect(far, "price", 100);
    assert_string_equal(event->data.data, "rum");
    CHECK(event->from.pid == ht_probe_ref(near).pid);
    CHECK_OK(ht_probe_reply(far, event->call, "9", 1));
    CHECK_OK(ht_probe_refuse(far, ht_probe_expect(far, "steal", 100)->call,
                             HT_EDENIED, "no"));
    assert_string_equal(ht_probe_next(near, 100)->data.data, "9");
    event = ht_probe_next(near, 100);
    CHECK(event->kind == HT_PROBE_REPLY && event->err == HT_EDENIED);
    assert_string_equal(event->text, "no");
    CHECK_OK(ht_stop_wait(NODE(0), ref, NULL, 0));
    CHECK_ERR(ht_probe_cast(far, ref, "", NULL, 0), HT_ENOPROC);
}

TEST(test_cuts_pauses_and_partitions)
{
    ht_ref ref;

    BEGIN(.nodes = 2);
    ref = make_probes();
    CHECK_OK(ht_probe_cast(near, ref, "cut", NULL, 0));
    ht_sim_cut(sim, 0, 1);
    (void)ht_probe_expect(far, "cut", 1000);
    ht_sim_pause(sim, 1, HT_INFINITE);
    CHECK_OK(ht_probe_cast(near, ref, "paused", NULL, 0));
    CHECK(ht_probe_next(far, 1000) == NULL);
    ht_sim_pause(sim, 1, 0);
    (void)ht_probe_expect(far, "paused", 0);
    CHECK(!is_down(0, 0));
    ht_sim_isolate(sim, 1, true);
    CHECK(is_down(60000, HT_EXIT_NOCONNECTION));
    ht_sim_heal(sim);
    CHECK_OK(ht_probe_cast(near, ht_find(NODE(0), "far"), "back", NULL, 0));
    (void)ht_probe_expect(far, "back", 100);
}

TEST(test_lost_packets_come_late)
{
    ht_ref ref;

    BEGIN(.nodes = 2);
    ref = make_probes();
    ht_sim_lose_packets(sim, 1, true);
    for (unsigned sent = 0; sent == 0 || ht_probe_next(far, 100); sent++) {
        CHECK(sent < 50);
        CHECK_OK(ht_probe_cast(near, ref, "", NULL, 0));
    }
}

TEST(test_a_program_connects_its_nodes)
{
    BEGIN(.nodes = 2, .apart = true);
    (void)ht_probe_new(sim, 1, "far");
    ht_sim_run(sim, 1000);
    CHECK(ht_ref_is_none(ht_find(NODE(0), "far")));
    CHECK_ERR(ht_connect_wait(NODE(0), "sim:3", NULL), HT_ENOCONN);
    CHECK_OK(ht_connect_wait(NODE(0), "sim:2", NULL));
    CHECK(!ht_ref_is_none(ht_find(NODE(0), "far")));
    CHECK(ht_node_port(NODE(1)) == 2 && ht_node_fd(NODE(1)) == -1);
    CHECK_ERR(ht_node_reload(NODE(1)), HT_EUNSUPPORTED);
    ht_node_stop(NODE(1));
    CHECK_OK(ht_node_run(NODE(1)));
}

/* ---- the life of a program ---------------------------------------------- */

static unsigned running, drained;
static ht_err start_result;

static ht_err part_start(ht_node *node, const ht_config_file *, void **ret)
{
    running++;
    *ret = node;
    return start_result;
}

static void part_drain(void **node)
{
    drained += ht_node_time_left(*node) <= 2000;
}

static void part_stop(void *node)
{
    CHECK_OK(ht_node_poll(node, 1));
    running--;
}

static const ht_part counted = {.name = "counted",
                                .start = part_start,
                                .drain = part_drain,
                                .stop = part_stop};
static const ht_part *const parts[] = {&counted, NULL};

TEST(test_three_ways_to_end)
{
    uint64_t now_ms;

    BEGIN(.nodes = 2, .parts = parts, .settings = "[limits]\ndrain = 5s\n");
    (void)make_probes();
    now_ms = ht_sim_now_ms(sim);
    ht_sim_kill(sim, 1);
    CHECK(NODE(1) == NULL && running == 1 && ht_sim_now_ms(sim) == now_ms);
    CHECK(is_down(2000, HT_EXIT_NOCONNECTION));
    ht_sim_heal(sim);
    (void)make_probes();
    ht_sim_power_off(sim, 1);
    CHECK(!is_down(1000, 0) && is_down(60000, HT_EXIT_NOCONNECTION));
    ht_sim_heal(sim);
    (void)make_probes();
    CHECK(drained == 0 && ht_node_incarnation(NODE(1)) == 3);
    ht_sim_stop(sim, 1);
    CHECK(drained == 1 && running == 1 && is_down(100, HT_EXIT_SHUTDOWN));
}

TEST(test_parts_are_drained_after_a_drain_of_the_node)
{
    drained = 0;
    BEGIN(.parts = parts, .settings = "[limits]\ndrain = 5s\n");
    CHECK_OK(ht_node_drain(NODE(0), 0));
    ht_sim_stop(sim, 0);
    assert_int_equal(drained, 1);
}

TEST(test_a_start_fails)
{
    ht_sim *other;

    BEGIN(.parts = parts);
    ht_sim_kill(sim, 0);
    start_result = HT_EIO;
    CHECK_ERR(ht_sim_start(sim, 0), HT_EIO);
    CHECK(NODE(0) == NULL && strstr(ht_start_error(), "counted") != NULL);
    CHECK_ERR(ht_sim_new(&(ht_sim_config){.nodes = 2, .parts = parts}, &other),
              HT_EIO);
    CHECK_ERR(ht_sim_new(&(ht_sim_config){.settings = "[no]"}, &other),
              HT_ECONFIG);
    CHECK_ERR(ht_sim_new(&(ht_sim_config){.members = 2}, &other), HT_EINVAL);
    CHECK(running == 0);
    start_result = HT_OK;
    CHECK_OK(ht_sim_start(sim, 0));
}

/* ---- the store ---------------------------------------------------------- */

static ht_kv *members[3];

static ht_err own_start(ht_node *node, void *)
{
    const ht_kv_config config = {.directory = "/nowhere",
                                 .bootstrap = ht_sim_number(node) == 1};

    return ht_kv_start(node, &config, &members[ht_sim_number(node)]);
}

static void own_stop(ht_node *node, void *)
{
    ht_kv_free(members[ht_sim_number(node)]);
}

TEST(test_a_program_starts_its_own_store)
{
    BEGIN(.nodes = 3, .start = own_start, .stop = own_stop);
    CHECK_ERR(ht_sim_add_members(sim, "other"), HT_ENOENT);
    CHECK_OK(ht_sim_add_members(sim, "kv"));
    CHECK_OK(put(NODE(1)));
    for (unsigned i = 0; i < 3; i++) {
        ht_sim_power_off(sim, i);
    }
    CHECK_OK(ht_sim_start(sim, 0));
    CHECK_OK(ht_sim_start(sim, 2));
    ht_sim_run(sim, 10000);
    CHECK_OK(ht_kv_del(NODE(0), NULL, "motd"));
}

TEST(test_slow_hung_and_full_disks)
{
    static const char large[200000];
    uint64_t began_ms;

    BEGIN(.members = 1);
    ht_sim_slow_disk(sim, 0, 300);
    began_ms = ht_sim_now_ms(sim);
    CHECK_OK(put(NODE(0)));
    CHECK(ht_sim_now_ms(sim) >= began_ms + 300);
    ht_sim_slow_disk(sim, 0, HT_INFINITE);
    CHECK(put(NODE(0)) != HT_OK);
    ht_sim_heal(sim);
    CHECK_OK(put(NODE(0)));
    ht_sim_fill_disk(sim, 0, true);
    CHECK(ht_kv_put(NODE(0), NULL, "a", large, sizeof large, NULL, NULL) !=
          HT_OK);
    ht_sim_heal(sim);
    ht_sim_run(sim, 100);
    CHECK_OK(ht_kv_put(NODE(0), NULL, "a", large, sizeof large, NULL, NULL));
}

static void work(void *err)
{
    *(ht_err *)err = put(NODE(0));
}

static void worked(ht_actor *self, void *err)
{
    CHECK_OK(
        ht_cast(NODE(0), ht_self(self), ht_errname(*(ht_err *)err), NULL, 0));
}

static ht_err block(ht_actor *self, void *err)
{
    return ht_block(self, work, worked, NULL, err);
}

TEST(test_blocking_work_may_wait)
{
    ht_err err;

    BEGIN(.members = 1);
    near = ht_probe_new(sim, 0, NULL);
    CHECK_OK(ht_probe_run(near, block, &err));
    (void)ht_probe_expect(near, "HT_OK", 5000);
}

/* ---- replays, in other processes ---------------------------------------- */

static ht_err ignore(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

static ht_err start_entities(ht_node *node, void *)
{
    static const ht_behavior idle = {.handle = ignore};
    const ht_entity_type type = {.actor = {.name = "idle", .behavior = &idle},
                                 .shards = 8};

    CHECK_OK(ht_singleton_start(node, &type.actor));
    CHECK_OK(ht_entity_start(node, NULL));
    return ht_entity_host(node, &type);
}

static void fail_second_seed(ht_sim *own, void *how)
{
    static unsigned runs;

    if (++runs < 2 && getenv("HT_SIM_SEED") == NULL) {
        return;
    }
    if (strcmp(how, "signal") == 0) {
        (void)raise(SIGABRT);
    } else if (strcmp(how, "exit") == 0) {
        exit(1);
    }
    for (unsigned i = 0; i < 6; i++) {
        (void)put(ht_sim_node(own, 2));
        ht_sim_fault(own, HT_FAULT_ANY);
    }
    ht_sim_fail(own, "%llx", (unsigned long long)ht_sim_signature(own));
}

/* Returns how many lines it prints. */
static unsigned
run_failing(const char *variable, const char *how, char failure[1024])
{
    char line[1024];
    unsigned lines = 0, replays = 0;
    FILE *out, *errors = tmpfile();

    CHECK(errors != NULL);
    snprintf(line, sizeof line, "exec env %s '%s' %s 2>/dev/fd/%d", variable,
             program_invocation_name, how, fileno(errors));
    for (out = popen(line, "r"); fgets(line, sizeof line, out); lines++) {
        if (strstr(line, "seed 42, ") == line) {
            strcpy(failure, line);
        }
    }
    CHECK(pclose(out) != 0);
    while (fgets(line, sizeof line, errors)) {
        replays += strstr(line, "to replay: HT_SIM_SEED=42 ") == line &&
                   strstr(line, how) != NULL;
    }
    CHECK(fclose(errors) == 0 && replays == 1);
    return lines;
}

TEST(test_a_failure_is_replayed)
{
    char first[1024] = "none", again[1024] = "";

    CHECK(run_failing("", "check", first) < 20);
    CHECK(run_failing("HT_SIM_SEED=42", "check", again) > 20);
    assert_string_equal(first, again);
    (void)run_failing("", "signal", again);
    (void)run_failing("", "exit", again);
}

int main(int argc, char **argv)
{
    const ht_sim_config failing = {.seed = 41,
                                   .nodes = 3,
                                   .members = 3,
                                   .spared = 1,
                                   .start = start_entities,
                                   .arg = argv[1]};

    if (argc == 2) {
        (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        ht_sim_test(&failing, 3, fail_second_seed);
        return 0;
    }
    return check_run(NULL, end);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Worker pools.  What happens is a line of text: "+0" when worker 0 starts,
 * "0a" when it gets the message "a", "-0" when it ends. */
#include <hardtack/wait.h>

#include "base/data/mem.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"

#define WORK_MS 10

static struct host host;
static ht_node *node;
static ht_ref pool, client;
static char lines[1024];

static struct {
    struct worker {
        ht_ref ref;
        ht_call call;
    } workers[10];
    unsigned started, writable, answers, errors;
    unsigned starts_max; /* later ones fail; 0: none does */
    ht_err error;
} seen;

static void note(const char *before, ht_actor *self, const char *after)
{
    size_t len = strlen(lines);

    snprintf(lines + len, sizeof lines - len, "%s%s%td%s", len > 0 ? " " : "",
             before, (struct worker *)ht_state(self) - seen.workers, after);
}

#define EXPECT(after_ms, want)                                                 \
    do {                                                                       \
        host_advance(&host, after_ms);                                         \
        assert_string_equal(lines, want);                                      \
        lines[0] = '\0';                                                       \
    } while (0)

/* ---- workers answer after WORK_MS --------------------------------------- */

static ht_err worker_init(ht_actor *self, void *)
{
    if (seen.starts_max != 0 && seen.started == seen.starts_max) {
        return HT_EIO;
    }
    seen.workers[seen.started].ref = ht_self(self);
    ht_set_state(self, &seen.workers[seen.started++]);
    note("+", self, "");
    return HT_OK;
}

static ht_err worker_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct worker *worker = ht_state(self);
    ht_timer_id timer;

    note("", self, ht_msg_variant(msg));
    if (ht_msg_variant(msg)[0] == '!') {
        return HT_EIO;
    }
    if (call.id == 0) {
        return HT_OK;
    }
    CHECK(ht_ref_equal(ht_msg_from(msg), client));
    worker->call = call;
    if (ht_msg_variant(msg)[0] == '~') {
        return HT_OK;
    }
    return ht_timer_start(self, WORK_MS, 0, NULL, &timer);
}

static ht_err worker_event(ht_actor *self, const ht_event *)
{
    return ht_reply_ok(self, ((struct worker *)ht_state(self))->call, NULL, 0);
}

static void worker_terminate(ht_actor *self, const ht_exit *)
{
    note("-", self, "");
}

static const ht_behavior worker = {.init = worker_init,
                                   .handle = worker_handle,
                                   .on_event = worker_event,
                                   .terminate = worker_terminate};

/* ---- the client --------------------------------------------------------- */

static void on_answer(ht_actor *, const ht_reply *reply, void *)
{
    if (reply->err == HT_OK) {
        seen.answers++;
    } else {
        seen.errors++;
        seen.error = reply->err;
    }
}

/* Makes a call of each letter.  "?" has a short timeout; "~" has none, and is
 * never answered. */
static ht_err client_handle(ht_actor *self, const ht_msg *msg, ht_call)
{
    for (const char *c = ht_msg_variant(msg); *c != '\0'; c++) {
        ht_err err = ht_call_async(self, pool, (char[]){*c, '\0'}, c, 1,
                                   *c == '?'   ? 1
                                   : *c == '~' ? HT_INFINITE
                                               : 0,
                                   on_answer, NULL, NULL);

        CHECK_OK(err == HT_EBUSY ? ht_notify_writable(self, pool) : err);
    }
    return HT_OK;
}

static ht_err client_event(ht_actor *, const ht_event *event)
{
    seen.writable += event->kind == HT_EVENT_WRITABLE;
    return HT_OK;
}

static void call_each(const char *letters)
{
    CHECK_OK(ht_cast(node, client, letters, NULL, 0));
    host_run(&host);
}

static ht_err start(ht_pool_spec spec)
{
    spec.worker.behavior = &worker;
    return ht_spawn(node,
                    &(ht_actor_spec){.behavior = &ht_pool,
                                     .arg = &spec,
                                     .mailbox_messages_max = 6},
                    &pool);
}

static int setup(void **)
{
    static const ht_behavior behavior = {.handle = client_handle,
                                         .on_event = client_event};

    memset(&seen, 0, sizeof seen);
    lines[0] = '\0';
    node = host_new(&host);
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &client));
    return 0;
}

static int teardown(void **)
{
    host_advance(&host, 1000);
    CHECK(hti_rt_is_idle(node)); /* nothing is left in any load */
    host_free(&host);
    return 0;
}

/* ---- tests -------------------------------------------------------------- */

TEST(test_a_worker_is_busy_until_it_answers)
{
    CHECK_OK(start((ht_pool_spec){.workers = 1}));
    call_each("a?b");
    EXPECT(0, "+0 0a");
    EXPECT(WORK_MS, "0b"); /* nobody waits for "?" any more */
    EXPECT(WORK_MS, "");
    CHECK(seen.answers == 2 && seen.error == HT_ETIMEDOUT);
}

static void cast_each(const char *letters)
{
    for (const char *c = letters; *c != '\0'; c++) {
        CHECK_OK(ht_cast(node, pool, (char[]){*c, '\0'}, c, 1));
        host_run(&host);
    }
}

TEST(test_a_worker_is_free_when_nobody_waits)
{
    CHECK_OK(start((ht_pool_spec){.workers = 1}));
    call_each("~");
    cast_each("a");
    EXPECT(60000, "+0 0~");
    CHECK_OK(ht_stop(node, client, NULL));
    EXPECT(0, "0a");
}

TEST(test_by_turn_and_by_load)
{
    CHECK_OK(start((ht_pool_spec){.workers = 2}));
    cast_each("abc");
    EXPECT(0, "+0 +1 0a 1b 0c");
    CHECK_OK(start((ht_pool_spec){.workers = 2, .by = HT_BY_LOAD}));
    cast_each("abc");
    EXPECT(0, "+2 +3 3a 3b 3c");
}

static uint64_t either_case(const ht_msg *msg)
{
    return (uint64_t)ht_msg_variant(msg)[0] | ' ';
}

TEST(test_a_key_waits_only_for_its_worker)
{
    ht_pool_spec spec = {.workers_max = 1000, .by = HT_BY_KEY};

    CHECK_OK(start(spec));
    call_each("aaA");
    EXPECT(0, "+0 +1 +2 1a 2A");
    EXPECT(WORK_MS, "1a");
    spec.key = either_case;
    CHECK_OK(start(spec));
    call_each("aAb");
    EXPECT(0, "+3 +4 +5 4a 5b");
    EXPECT(WORK_MS, "4A");
}

TEST(test_a_pool_grows_and_shrinks)
{
    CHECK_OK(start((ht_pool_spec){.workers_max = 3, .idle_ms = 100}));
    call_each("abcd");
    EXPECT(0, "+0 +1 +2 0a 1b 2c");
    /* Each worker has its turn, but only one is needed. */
    for (unsigned i = 0; i < 20; i++) {
        host_advance(&host, 20);
        call_each("e");
    }
    host_advance(&host, 1000);
    CHECK(seen.started == 3 && seen.answers == 24);
    CHECK(strchr(strrchr(lines, '-'), 'e') != NULL);
    call_each("abc");
    CHECK(seen.started == 5);
}

TEST(test_a_full_pool_stops_its_senders)
{
    uint32_t busy_ms;
    uint64_t queued;

    CHECK_OK(start((ht_pool_spec){.workers = 1}));
    call_each("abcdef");
    call_each("g");
    EXPECT(2 * WORK_MS, "+0 0a 0b 0c");
    CHECK(seen.writable == 0);
    hti_rt_health(node, &busy_ms, &queued);
    CHECK(queued == 3);
    EXPECT(100, "0d 0e 0f");
    CHECK(seen.writable == 1);
}

TEST(test_refuse)
{
    CHECK_OK(
        start((ht_pool_spec){.workers_max = 2, .when_busy = HT_POOL_REFUSE}));
    call_each("abc");
    cast_each("d");
    EXPECT(100, "+0 +1 0a 1b");
    CHECK(seen.errors == 1 && seen.error == HT_EOVERLOAD);
    CHECK(ht_node_dropped(node) == 2);
}

TEST(test_a_dead_worker_is_replaced)
{
    CHECK_OK(start((ht_pool_spec){.workers = 1}));
    seen.starts_max = 1;
    call_each("!a");
    EXPECT(100, "+0 0! -0");
    CHECK(seen.errors == 1 && seen.error == HT_EFAILED);
    seen.starts_max = 0;
    EXPECT(1000, "+1 1a");
    /* The pool gets the message before it hears of the worker's end. */
    CHECK_OK(ht_kill(node, seen.workers[1].ref));
    cast_each("b");
    EXPECT(2000, "-1 +2 2b");
}

static void fail_now(ht_actor *self, void *)
{
    CHECK_OK(ht_actor_fail(self, "on purpose"));
}

TEST(test_a_busy_worker_that_fails_stops_no_pool)
{
    CHECK_OK(start((ht_pool_spec){.workers = 1}));
    call_each("~ab");
    CHECK_OK(ht_run_in(node, seen.workers[0].ref, fail_now, NULL, NULL));
    EXPECT(100, "+0 0~ -0 +1 1a 1b");
    CHECK(seen.answers == 2 && seen.errors == 1 && seen.error == HT_EFAILED);
    CHECK_OK(start((ht_pool_spec){.workers = 1}));
    cast_each("cd");
    EXPECT(0, "+2 2c 2d");
}

TEST(test_a_drain_finishes_all_queued_calls)
{
    CHECK_OK(start((ht_pool_spec){.workers = 1}));
    call_each("ab");
    CHECK_OK(ht_drain(node, pool));
    CHECK_ERR(ht_cast(node, pool, "c", NULL, 0), HT_ENOPROC);
    EXPECT(100, "+0 0a 0b -0");
    CHECK(seen.answers == 2 && !ht_is_alive(node, pool));
}

TEST(test_a_node_that_drains_replaces_workers)
{
    CHECK_OK(start((ht_pool_spec){.workers = 1}));
    hti_rt_refuse(node);
    call_each("!a");
    EXPECT(100, "+0 0! -0 +1 1a");
}

TEST(test_a_supervisor_restarts_the_whole)
{
    static ht_pool_spec spec = {.worker.behavior = &worker, .group = "g"};
    const ht_child_spec child = {
        .actor = {.name = "pool", .behavior = &ht_pool, .arg = &spec}};
    ht_ref sup;

    CHECK_OK(ht_supervisor_start(
        node, &(ht_supervisor_spec){.children = &child, .children_count = 1},
        &sup));
    pool = ht_find(node, "group:g");
    call_each("ab");
    CHECK_OK(ht_kill(node, pool));
    EXPECT(100, "+0 0a -0 +1");
    CHECK(seen.errors == 2 && seen.error == HT_ENOPROC);
    pool = ht_find(node, "group:g");
    cast_each("c");
    hti_rt_stop(node);
    EXPECT(0, "1c -1");
    CHECK(hti_rt_is_quiet(node));
}

TEST(test_starts_that_fail)
{
    CHECK_ERR(start((ht_pool_spec){.workers = 2, .workers_max = 1}), HT_EINVAL);
    CHECK_ERR(start((ht_pool_spec){.worker.name = "w"}), HT_EINVAL);
    seen.starts_max = 1;
    CHECK_ERR(start((ht_pool_spec){.workers = 2}), HT_EIO);
    EXPECT(0, "+0 -0");
}

/* ---- workers that wait -------------------------------------------------- */

static ht_err slow_init(ht_actor *self, void *arg)
{
    ht_err err = ht_sleep(self, WORK_MS);

    return err == HT_OK ? worker_init(self, arg) : err;
}

/* "w" waits for a call that is not answered. */
static ht_err slow_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_err err = worker_handle(self, msg, call);
    ht_reply reply;

    return ht_msg_variant(msg)[0] == 'w'
               ? ht_call_wait(node, ht_self(self), "", NULL, 0, 0, &reply)
               : err;
}

static void start_slow(uint32_t workers_max)
{
    static const ht_behavior slow = {.init = slow_init,
                                     .handle = slow_handle,
                                     .terminate = worker_terminate};
    ht_pool_spec spec = {.worker = {.behavior = &slow, .waits = true},
                         .workers_max = workers_max};

    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &ht_pool, .arg = &spec}, &pool));
}

TEST(test_an_init_that_fails_later_loses_no_message)
{
    seen.starts_max = 1;
    start_slow(1);
    cast_each("!ab");
    EXPECT(1000, "+0 0! -0");
    seen.starts_max = 0;
    EXPECT(2000, "+1 1a 1b");
}

TEST(test_no_more_workers_start_than_messages_wait)
{
    start_slow(8);
    cast_each("abc");
    host_advance(&host, 100);
    CHECK(seen.started == 3);
}

TEST(test_a_kill_reaches_the_workers)
{
    start_slow(1);
    cast_each("w");
    EXPECT(100, "+0 0w");
    CHECK_OK(ht_kill(node, pool));
    EXPECT(0, "-0");
}

static void stop_after_a_call(ht_actor *self, void *)
{
    ht_reply reply;

    CHECK_OK(ht_stop(node, ht_self(self), NULL));
    CHECK_ERR(ht_call_wait(node, client, "", NULL, 0, WORK_MS, &reply),
              HT_ETIMEDOUT);
    ht_reply_fini(&reply);
}

TEST(test_a_worker_that_was_told_to_end_gets_no_message)
{
    start_slow(1);
    EXPECT(100, "+0");
    CHECK_OK(
        ht_run_in(node, seen.workers[0].ref, stop_after_a_call, NULL, NULL));
    EXPECT(0, "");
    cast_each("ab");
    EXPECT(100, "-0 +1 1a 1b");
}

static ht_err receiving_init(ht_actor *self, void *arg)
{
    ht_received got = {};

    CHECK_OK(ht_timer_start(self, WORK_MS, 0, NULL, &(ht_timer_id){}));
    while (got.event == NULL) {
        CHECK_OK(ht_receive_any(self, HT_INFINITE, &got));
        CHECK(got.msg == NULL);
    }
    return worker_init(self, arg);
}

TEST(test_a_worker_whose_init_receives_gets_work)
{
    static const ht_behavior behavior = {.init = receiving_init,
                                         .handle = worker_handle};
    ht_pool_spec spec = {.worker = {.behavior = &behavior, .waits = true}};

    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &ht_pool, .arg = &spec}, &pool));
    cast_each("ab");
    EXPECT(WORK_MS, "+0 0a 0b");
}

/* One of these allocations is the timer of the pause.  Each fails twice, so the
 * spare timer is used again. */
TEST(test_a_restart_survives_each_failed_allocation)
{
    CHECK_OK(start((ht_pool_spec){.workers = 1}));
    EXPECT(0, "+0");
    for (long n = 0; n < 20; n++) {
        seen.started = 0;
        CHECK_OK(ht_stop(node, seen.workers[0].ref, NULL));
        hti_alloc_fail_after(n / 2 + 1);
        host_run(&host);
        hti_alloc_fail_after(0);
        cast_each("a");
        EXPECT(2000, "-0 +0 0a");
    }
}

/* ---- with threads ------------------------------------------------------- */

#define KEYS     7
#define MESSAGES 5000

/* The counter of a key has no lock.  Now and then a worker ends. */
static ht_err count_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    unsigned *counters = ht_state(self);
    unsigned count = ++counters[*(const uint8_t *)ht_msg_args(msg).data];

    (void)ht_reply_ok(self, call, &count, sizeof count);
    return count % 500 == 0 ? HT_EFAILED : HT_OK;
}

TEST_WITH(test_threads, NULL, NULL)
{
    static const ht_behavior behavior = {.handle = count_handle};
    static struct host_threads threads;
    static unsigned counters[KEYS];
    ht_pool_spec spec = {.worker = {.behavior = &behavior, .arg = counters},
                         .workers = 1,
                         .workers_max = 5,
                         .idle_ms = 1,
                         .by = HT_BY_KEY};
    const ht_actor_spec actor = {.behavior = &ht_pool,
                                 .arg = &spec,
                                 .mailbox_messages_max = 2 * MESSAGES};

    node = host_threads_new(&threads, 3);
    CHECK_OK(ht_spawn(node, &actor, &pool));
    for (unsigned i = 0; i < MESSAGES / KEYS * KEYS; i++) {
        CHECK_OK(ht_cast(node, pool, "", &(uint8_t){(uint8_t)(i % KEYS)}, 1));
    }
    for (uint8_t key = 0; key < KEYS; key++) {
        ht_reply reply;

        CHECK_OK(ht_call_wait(node, pool, "", &key, 1, 100000, &reply));
        CHECK(counters[key] == MESSAGES / KEYS + 1);
        ht_reply_fini(&reply);
    }
    host_threads_free(&threads);
}

CHECK_MAIN(setup, teardown)

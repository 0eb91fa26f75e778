/* SPDX-License-Identifier: Apache-2.0 */
/* Wakes of loops and connections, in orders that real threads seldom have. */
#include <sched.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>

#include "cluster/state/state.h"
#include "node/net/conn_internal.h"
#include "tests/node/fixture.h"

static struct log lines = LOG_INIT;

/* The loop of a polled node does not run between the two wakes. */
TEST(test_two_wakes_of_a_connection_count_once)
{
    ht_config config = node_config("far", HT_ENCRYPT_NONE, &lines);
    ht_node *far = node_start(&config), *near;
    const struct hti_link_conn *conn;
    char address[64];

    config.name = "near";
    config.threads = 0;
    config.single_threaded = true;
    near = node_start(&config);
    CHECK_OK(ht_connect_wait(near, node_address(far, address), NULL));
    conn = TAILQ_FIRST(&hti_server_of(near)->cluster->links)->writer;
    conn->io->wake(conn->io_arg);
    conn->io->wake(conn->io_arg);
    CHECK_OK(ht_node_drain(near, PATIENCE_MS / 4));
    ht_node_free(near);
    ht_node_free(far);
    log_fini(&lines);
}

static struct hti_loop *loop;
static struct hti_io hot;
static atomic_bool was_read, has_worked;

static void do_work(struct hti_work *)
{
    has_worked = true;
}

/* Like the first read from shared memory, it reports no activity. */
static void read_hot(struct hti_io *io, int)
{
    static struct hti_work work = {.run = do_work};

    hti_io_fini(io);
    hti_loop_defer(loop, &work);
    was_read = true;
}

static void make_hot(struct hti_task *)
{
    hti_io_init(&hot, loop, -1, read_hot);
    hti_io_expect_more(&hot);
    loop->pauses = (struct hti_pauses){};
    loop->looks = 0;
}

/* The second loop has no timers, so nothing else would wake it. */
TEST(test_a_loop_does_the_work_that_its_polling_has_queued)
{
    static struct hti_task task = {.run = make_hot};
    ht_config config = node_config("alone", HT_ENCRYPT_NONE, &lines);
    ht_node *node;

    config.spin_us = 1000;
    node = node_start(&config);
    loop = &hti_server_of(node)->loops[1];
    WAIT_FOR(hti_loop_sleeps(loop));
    hti_loop_post(loop, &task);
    WAIT_FOR(was_read && hti_loop_sleeps(loop));
    CHECK(has_worked);
    ht_node_free(node);
    log_fini(&lines);
}

static _Atomic unsigned rounds_seen, round_of_task;
static uint64_t (*real_on_round)(struct hti_server *, struct hti_loop *);

static uint64_t count_round(struct hti_server *server, struct hti_loop *own)
{
    rounds_seen++;
    return real_on_round(server, own);
}

static void count_rounds(struct hti_task *)
{
    real_on_round = loop->on_round;
    loop->on_round = count_round;
}

static void note_round(struct hti_task *)
{
    round_of_task = rounds_seen + 1;
}

/* The message "wake" also wakes the loop, after the task has been posted. */
static ht_err post_task(ht_actor *, const ht_msg *msg, ht_call)
{
    static struct hti_task task = {.run = note_round};

    hti_loop_post(loop, &task);
    if (strcmp(ht_msg_variant(msg), "wake") == 0) {
        hti_loop_wake(loop);
    }
    return HT_OK;
}

/* Returns the number of rounds that follow the one in which the task ran. */
static unsigned rounds_after_task(ht_node *node, ht_ref ref, const char *how)
{
    WAIT_FOR(hti_loop_sleeps(loop));
    round_of_task = 0;
    CHECK_OK(ht_cast(node, ref, how, NULL, 0));
    WAIT_FOR(round_of_task != 0 && hti_loop_sleeps(loop));
    return rounds_seen - round_of_task;
}

/* An unrelated wakeup may add a round, so the first check has several tries. */
TEST(test_a_task_that_an_actor_posts_costs_no_further_round)
{
    static const ht_behavior posting = {.handle = post_task};
    static struct hti_task counting = {.run = count_rounds};
    ht_config config = node_config("alone", HT_ENCRYPT_NONE, &lines);
    unsigned tries = 0;
    ht_node *node;
    ht_ref ref;

    config.threads = 1;
    config.spin_us = HT_INFINITE;
    node = node_start(&config);
    loop = &hti_server_of(node)->loops[0];
    hti_loop_post(loop, &counting);
    WAIT_FOR(rounds_seen > 0);
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &posting}, &ref));
    while (rounds_after_task(node, ref, "post") > 0) {
        CHECK(++tries < 20);
    }
    CHECK(rounds_after_task(node, ref, "wake") > 0);
    ht_node_free(node);
    log_fini(&lines);
}

enum { TIMERS = 2000 };
static atomic_uint timer_sets, timers_fired;

/* The library calls this function, and sched_yield() below, in place of libc's.
 */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
HT_API int timerfd_settime(int fd,
                           int flags,
                           const struct itimerspec *value,
                           struct itimerspec *ret_old)
{
    timer_sets++;
    return (int)syscall(SYS_timerfd_settime, fd, flags, value, ret_old);
}

static ht_err start_due_timer(ht_actor *self, void *arg)
{
    return ht_timer_start(self, 0, 0, arg, NULL);
}

static ht_err start_next_timer(ht_actor *self, const ht_event *)
{
    return ++timers_fired < TIMERS ? start_due_timer(self, NULL) : HT_OK;
}

TEST(test_a_timer_that_is_due_does_not_set_the_kernels_timer)
{
    static const ht_behavior ticking = {.init = start_due_timer,
                                        .on_event = start_next_timer};
    ht_config config = node_config("alone", HT_ENCRYPT_NONE, &lines);
    ht_node *node = node_start(&config);

    timer_sets = 0;
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &ticking}, NULL));
    WAIT_FOR(timers_fired == TIMERS);
    assert_in_range(timer_sets, 0, TIMERS / 4);
    ht_node_free(node);
    log_fini(&lines);
}

static thread_local unsigned yields;

HT_API int sched_yield(void)
{
    yields++;
    return (int)syscall(SYS_sched_yield);
}

static ht_err answer_timer(ht_actor *self, const ht_event *event)
{
    return ht_reply_ok(self, (ht_call){(uintptr_t)event->u.timer.arg}, NULL, 0);
}

static ht_err answer_later(ht_actor *self, const ht_msg *, ht_call call)
{
    return ht_timer_start(self, 2, 0, (void *)(uintptr_t)call.id, NULL);
}

struct series {
    uint32_t spin_us;
    int policy;
    unsigned yields;
};

static void *make_calls(void *arg)
{
    static const ht_behavior slow = {.handle = answer_later,
                                     .on_event = answer_timer};
    ht_config config = node_config("alone", HT_ENCRYPT_NONE, &lines);
    struct series *series = arg;
    ht_dest to = {.timeout_ms = PATIENCE_MS};
    ht_reply reply;
    ht_node *node;

    config.spin_us = series->spin_us;
    node = node_start(&config);
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &slow}, &to.ref));
    CHECK(pthread_setschedparam(pthread_self(), series->policy,
                                &(struct sched_param){}) == 0);
    yields = 0;
    for (unsigned i = 0; i < 20; i++) {
        CHECK_OK(ht_ask_wait(node, &to, "Get", NULL, 0, &reply));
        ht_reply_fini(&reply);
    }
    series->yields = yields;
    ht_node_free(node);
    return NULL;
}

static unsigned yields_of_a_series(uint32_t spin_us, int policy)
{
    struct series series = {spin_us, policy, 0};
    pthread_t thread;

    CHECK(pthread_create(&thread, NULL, make_calls, &series) == 0);
    CHECK(pthread_join(thread, NULL) == 0);
    log_fini(&lines);
    return series.yields;
}

/* SCHED_BATCH stands for the real-time policies, which need a privilege. */
TEST(test_only_an_ordinary_thread_polls_for_its_answers)
{
    CHECK(yields_of_a_series(100000, SCHED_OTHER) > 0);
    assert_int_equal(yields_of_a_series(100000, SCHED_BATCH), 0);
    assert_int_equal(yields_of_a_series(HT_INFINITE, SCHED_OTHER), 0);
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* Wakes of loops and connections, in orders that real threads seldom have. */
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

static void do_work(struct hti_work *work)
{
    (void)work;
    has_worked = true;
}

/* Like the first read from shared memory, it reports no activity. */
static void read_hot(struct hti_io *io, int events)
{
    static struct hti_work work = {.run = do_work};

    (void)events;
    hti_io_fini(io);
    hti_loop_defer(loop, &work);
    was_read = true;
}

static void make_hot(struct hti_task *task)
{
    (void)task;
    hti_io_init(&hot, loop, -1, read_hot);
    hti_io_expect_more(&hot);
    loop->pauses = (struct hti_pauses){0};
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

enum { TIMERS = 2000 };
static atomic_uint timer_sets, timers_fired;

/* The library is linked statically, so it calls this in place of libc's. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int timerfd_settime(int fd,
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

static ht_err start_next_timer(ht_actor *self, const ht_event *event)
{
    (void)event;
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

CHECK_MAIN(NULL, NULL)

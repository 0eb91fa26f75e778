/* SPDX-License-Identifier: Apache-2.0 */
/* A member can be stopped while its disk hangs. */
#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "node/server/server.h"
#include "tests/raft/fixture.h"

static struct log log_ = LOG_INIT;
static struct member m;
static ht_raft_config config;

static atomic_bool fails_once, hangs;
static atomic_uint hanging; /* the number of calls that hang now */

/* This takes the place of the C library's function. */
REPLACES_LIBC int fdatasync(int fd)
{
    const struct timespec pause = {.tv_nsec = 1000000};

    if (atomic_exchange(&fails_once, false)) {
        atomic_store(&hangs, true);
        errno = EIO;
        return -1;
    }
    if (atomic_load(&hangs)) {
        atomic_fetch_add(&hanging, 1);
        while (atomic_load(&hangs)) {
            nanosleep(&pause, NULL);
        }
        atomic_fetch_sub(&hanging, 1);
    }
    return (int)syscall(SYS_fdatasync, fd);
}

/* With true, the node behaves as it does when its time to drain is over. */
static void set_hurry(bool hurry)
{
    atomic_store(&hti_server_of(m.node)->hand_over_ms, hurry ? 1 : 0);
}

static int setup(void **)
{
    ht_config node = node_config("one", HT_ENCRYPT_NONE, &log_);

    m = (struct member){.node = node_start(&node), .dir = temp_dir()};
    config = member_config(m.dir, true);
    member_start(&m, &config);
    WAIT_FOR(atomic_load(&m.machine.leads));
    assert_int_equal(member_do(&m, "answered"), 1);
    return 0;
}

static int teardown(void **)
{
    atomic_store(&hangs, false);
    ht_raft_free(m.raft);
    ht_node_free(m.node);
    remove_dir(m.dir);
    log_fini(&log_);
    return 0;
}

/* Stops the member in mid-write.  Nobody may use its directory until that write
 * has ended, and then nothing that was answered is lost. */
static void stop_and_start_again(void)
{
    ht_raft_check check;

    CHECK_OK(ht_cast(m.node, ht_raft_ref(m.raft), "Do", "y", 1));
    WAIT_FOR(atomic_load(&hanging) > 0);
    set_hurry(true);
    ht_raft_free(m.raft);
    m.raft = NULL;
    set_hurry(false);
    CHECK(atomic_load(&hanging) > 0);
    CHECK_ERR(ht_raft_verify(m.dir, &check), HT_EEXIST);

    atomic_store(&hangs, false);
    WAIT_FOR(ht_raft_verify(m.dir, &check) == HT_OK);
    member_start(&m, &config);
    WAIT_FOR(member_read(&m) >= 1);
}

TEST(test_a_write_of_the_log_hangs)
{
    atomic_store(&hangs, true);
    stop_and_start_again();
    CHECK(log_has(&log_, "HT-RAFT-HUNG"));
}

TEST(test_the_restart_after_an_error_hangs)
{
    atomic_store(&fails_once, true);
    stop_and_start_again();
    CHECK(log_has(&log_, "the disk does not answer"));
}

TEST(test_a_restart_waits_for_threads_that_were_left)
{
    atomic_store(&hangs, true);
    CHECK_OK(ht_cast(m.node, ht_raft_ref(m.raft), "Do", "y", 1));
    WAIT_FOR(atomic_load(&hanging) > 0);
    set_hurry(true);
    CHECK_OK(ht_kill(m.node, ht_raft_ref(m.raft)));
    WAIT_FOR(strstr(member_status(&m).failed, "an earlier request") != NULL);
    set_hurry(false);
    atomic_store(&hangs, false);
    WAIT_FOR(member_do(&m, "z") >= 2);
}

CHECK_MAIN(setup, teardown)

/* SPDX-License-Identifier: Apache-2.0 */
/* A spinlock whose holder has a lower priority than the thread that waits. */
#include <sched.h>
#include <unistd.h>

#include "tests/lib/check.h"

static int yield_in_vain(void);
static long let_holder_run(long number, ...);

#define sched_yield yield_in_vain
#define syscall     let_holder_run
#include "base/os/spin.h"

static struct hti_spin lock;
static unsigned yields, sleeps;

static int yield_in_vain(void)
{
    CHECK(++yields < 100);
    return 0;
}

static long let_holder_run(long number, ...)
{
    CHECK(number == SYS_nanosleep);
    sleeps++;
    hti_spin_unlock(&lock);
    errno = EINTR;
    return -1;
}

TEST(test_the_waiter_sleeps_when_yields_do_not_help)
{
    hti_spin_lock(&lock);
    errno = 0;
    hti_spin_lock(&lock);
    CHECK(errno == 0 && yields > 0 && sleeps == 1);
    CHECK(!hti_spin_try(&lock));
}

CHECK_MAIN(NULL, NULL)

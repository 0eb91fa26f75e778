/* SPDX-License-Identifier: Apache-2.0 */
/* kernel.c - replaces the system calls for time and for descriptors.  Sockets
 * are real, but nobody blocks on them, and all clocks are simulated. */
#include <errno.h>
#include <stdarg.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tests/threads/shuffle/internal.h"

/* These calls take time, so that a loop that polls until a deadline ends. */
#define CLOCK_READ_NS 200
#define EMPTY_POLL_NS 2000

/* ---- time --------------------------------------------------------------- */

REPLACES int clock_gettime(clockid_t clock, struct timespec *ret)
{
    uint64_t ns;

    if (me == NULL) {
        return REAL(clock_gettime)(clock, ret);
    }
    shuffle.now_ns += CLOCK_READ_NS;
    ns = shuffle.now_ns + (clock == CLOCK_REALTIME ? EPOCH_NS : 0);
    *ret = (struct timespec){(time_t)(ns / SECOND), (long)(ns % SECOND)};
    step(CALLER, 0);
    return 0;
}

REPLACES int nanosleep(const struct timespec *length, struct timespec *left)
{
    if (me == NULL) {
        return REAL(nanosleep)(length, left);
    }
    give_way(SLEEPING, NULL, shuffle.now_ns + ns_of(length));
    return 0;
}

REPLACES int usleep(useconds_t us)
{
    return nanosleep(&(struct timespec){us / 1000000, us % 1000000 * 1000},
                     NULL);
}

/* A timer is an eventfd, which order.c writes when its time has come. */
REPLACES int timerfd_create(int clock, int flags)
{
    return me != NULL ? eventfd(0, flags) : REAL(timerfd_create)(clock, flags);
}

REPLACES int timerfd_settime(int fd,
                             int flags,
                             const struct itimerspec *when,
                             struct itimerspec *old)
{
    uint64_t expirations;

    if (me == NULL || fd >= FDS_MAX) {
        return REAL(timerfd_settime)(fd, flags, when, old);
    }
    REAL(syscall)(SYS_read, fd, &expirations, sizeof(expirations));
    set_timer(fd, ns_of(&when->it_value) +
                      ((flags & TFD_TIMER_ABSTIME) != 0 ? 0 : shuffle.now_ns));
    return 0;
}

REPLACES long syscall(long number, ...)
{
    long a[6];
    va_list args;

    va_start(args, number);
    for (int i = 0; i < 6; i++) {
        a[i] = va_arg(args, long);
    }
    va_end(args);
    if (me != NULL && number == SYS_membarrier) {
        step(CALLER, 0);
        memory_sync_all();
        return 0;
    }
    /* Only a thread that spins sleeps in this way. */
    if (me != NULL && number == SYS_nanosleep) {
        return sched_yield();
    }
    return REAL(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

/* ---- waiting for descriptors -------------------------------------------- */

static uint64_t begin_poll(uintptr_t caller, int ms)
{
    step(caller, 0);
    return ms < 0 ? NEVER : shuffle.now_ns + (unsigned)ms * MS;
}

/* Takes the result of a poll without a timeout.  Returns false if that result
 * is final, and otherwise waits until the poll is worth repeating. */
static bool wait_to_poll_again(int ready,
                               struct pollfd *fds,
                               nfds_t count,
                               uint64_t until_ns)
{
    if (ready != 0) {
        memory_sync();
        return false;
    }
    if (shuffle.now_ns >= until_ns) {
        shuffle.now_ns += EMPTY_POLL_NS;
        return false;
    }
    me->fds = fds;
    me->fds_count = count;
    give_way(count != 0 ? WAITING : SLEEPING, NULL, until_ns);
    me->fds_count = 0;
    return true;
}

REPLACES int epoll_wait(int fd, struct epoll_event *events, int max, int ms)
{
    struct pollfd epoll = {.fd = fd, .events = POLLIN};
    uint64_t until_ns = begin_poll(CALLER, ms);
    int ready;

    do {
        ready = REAL(epoll_wait)(fd, events, max, me != NULL ? 0 : ms);
    } while (me != NULL && wait_to_poll_again(ready, &epoll, 1, until_ns));
    return ready;
}

REPLACES int poll(struct pollfd *fds, nfds_t count, int ms)
{
    uint64_t until_ns = begin_poll(CALLER, ms);
    int ready;

    do {
        ready = REAL(poll)(fds, count, me != NULL ? 0 : ms);
    } while (me != NULL && wait_to_poll_again(ready, fds, count, until_ns));
    return ready;
}

/* ---- calls that may make another thread's descriptor ready -------------- */

static ssize_t note_io(ssize_t result)
{
    if (me != NULL && (result >= 0 || errno != EAGAIN)) {
        shuffle.must_poll = true;
        memory_sync();
    }
    return result;
}

#define DEFINE_IO(T, name, parameters, arguments)                              \
    REPLACES T name parameters                                                 \
    {                                                                          \
        step(CALLER, 0);                                                       \
        return (T)note_io(REAL(name) arguments);                               \
    }

/* clang-format off */
DEFINE_IO(ssize_t, write, (int fd, const void *buf, size_t len), (fd, buf, len))
DEFINE_IO(ssize_t, writev, (int fd, const struct iovec *iov, int n), (fd, iov, n))
DEFINE_IO(ssize_t, readv, (int fd, const struct iovec *iov, int n), (fd, iov, n))
DEFINE_IO(ssize_t, send, (int fd, const void *buf, size_t len, int flags), (fd, buf, len, flags))
DEFINE_IO(ssize_t, recv, (int fd, void *buf, size_t len, int flags), (fd, buf, len, flags))
DEFINE_IO(ssize_t, sendmsg, (int fd, const struct msghdr *msg, int flags), (fd, msg, flags))
DEFINE_IO(ssize_t, recvmsg, (int fd, struct msghdr *msg, int flags), (fd, msg, flags))
DEFINE_IO(int, connect, (int fd, __CONST_SOCKADDR_ARG to, socklen_t len), (fd, to, len))
DEFINE_IO(int, shutdown, (int fd, int how), (fd, how))
DEFINE_IO(int, eventfd_write, (int fd, eventfd_t value), (fd, value))
DEFINE_IO(int, epoll_ctl, (int epoll, int op, int fd, struct epoll_event *event), (epoll, op, fd, event))
/* clang-format on */

REPLACES int close(int fd)
{
    step(CALLER, 0);
    if (me != NULL && fd >= 0 && fd < FDS_MAX) {
        set_timer(fd, 0);
    }
    return (int)note_io(REAL(close)(fd));
}

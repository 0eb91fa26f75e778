/* SPDX-License-Identifier: Apache-2.0 */
/* courier.c - passes descriptors over Unix sockets.  See courier.h. */
#include "node/subprocess/transport/courier.h"

#include <errno.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

/* The maximum number of messages that a well-behaved process has in flight. */
#define MESSAGES_MAX (HTI_CARRY_FDS_MAX / HTI_FDS_AT_ONCE + 1)

/* A one-byte message with space for descriptors in its control data. */
struct envelope {
    char byte;
    struct iovec iov;
    alignas(
        struct cmsghdr) char control[CMSG_SPACE(HTI_FDS_AT_ONCE * sizeof(int))];
    struct msghdr header;
};

static void envelope_init(struct envelope *e, size_t count)
{
    *e = (struct envelope){.iov = {&e->byte, 1},
                           .header = {.msg_iov = &e->iov,
                                      .msg_iovlen = 1,
                                      .msg_control = e->control}};
    e->header.msg_controllen = (socklen_t)CMSG_SPACE(count * sizeof(int));
}

bool hti_fds_send(int socket, const int *fds, size_t count)
{
    struct envelope e;
    struct cmsghdr *control;

    envelope_init(&e, count);
    control = CMSG_FIRSTHDR(&e.header);
    control->cmsg_level = SOL_SOCKET;
    control->cmsg_type = SCM_RIGHTS;
    control->cmsg_len = (socklen_t)CMSG_LEN(count * sizeof(int));
    memcpy(CMSG_DATA(control), fds, count * sizeof(int));
    return sendmsg(socket, &e.header, MSG_DONTWAIT | MSG_NOSIGNAL) == 1;
}

ssize_t hti_fds_receive(int socket, int fds[HTI_FDS_AT_ONCE], int flags)
{
    struct envelope e;
    const struct cmsghdr *control;
    size_t len = 0;
    ssize_t n;

    envelope_init(&e, HTI_FDS_AT_ONCE);
    do {
        n = recvmsg(socket, &e.header, flags | MSG_CMSG_CLOEXEC);
    } while (n < 0 && errno == EINTR);
    control = n == 1 ? CMSG_FIRSTHDR(&e.header) : NULL;
    if (control != NULL && control->cmsg_type == SCM_RIGHTS) {
        len = control->cmsg_len - CMSG_LEN(0);
        memcpy(fds, CMSG_DATA(control), len);
    }
    return n == 1 ? (ssize_t)(len / sizeof(int)) : -1;
}

/* ---- the courier -------------------------------------------------------- */

static bool send_all(int socket, const int *fds, size_t count)
{
    for (size_t at = 0; at < count; at += HTI_FDS_AT_ONCE) {
        if (!hti_fds_send(socket, fds + at,
                          count - at < HTI_FDS_AT_ONCE ? count - at
                                                       : HTI_FDS_AT_ONCE)) {
            return false;
        }
    }
    return true;
}

static void close_fd(int fd)
{
    (void)close(fd);
}

/* Receives the pending descriptors, from up to MESSAGES_MAX messages.  Unless
 * there are exactly `count`, closes them and returns false.  There may be too
 * few because the kernel silently drops descriptors when we are at the
 * open-file limit. */
static bool receive_all(int socket, int *fds, size_t count)
{
    int some[HTI_FDS_AT_ONCE];
    size_t got = 0;
    ssize_t n;

    for (unsigned messages = 0;
         messages < MESSAGES_MAX &&
         (n = hti_fds_receive(socket, some, MSG_DONTWAIT)) >= 0;
         messages++) {
        for (ssize_t i = 0; i < n; i++, got++) {
            if (got < count) {
                fds[got] = some[i];
            } else {
                close_fd(some[i]);
            }
        }
    }
    for (size_t i = 0; got != count && i < got && i < count; i++) {
        close_fd(fds[i]);
    }
    return got == count;
}

/* Returns how many descriptors the parent may hold for one upgrade: half of the
 * open-file limit.  The other half is left for the node's own connections. */
static size_t room(void)
{
    struct rlimit limit;

    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? (size_t)(limit.rlim_cur / 2)
                                                 : 0;
}

const struct hti_courier_ops hti_courier_ops = {
    .send = send_all, .receive = receive_all, .close = close_fd, .room = room};

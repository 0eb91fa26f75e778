/* SPDX-License-Identifier: Apache-2.0 */
/* network.h - a network with a delay between two hosts, and TCP relays.
 *
 * Each host is a network namespace with a TUN device, and a process carries the
 * packets between the two devices.  So TCP sees the real round trip, and the
 * kernel needs no netem.  The rate has no limit, and no packet is dropped. */
#ifndef BENCH_NETWORK_H
#define BENCH_NETWORK_H

#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/queue.h>

#include "bench/measure.h"

#define NEAR_HOST    "10.77.0.1"
#define FAR_HOST     "10.77.0.2"
#define PACKET_BYTES 70000

static inline void need(bool is_done, const char *what)
{
    if (!is_done) {
        err(1, "%s", what);
    }
}

/* Returns true in a new process, which ends with this one. */
static inline bool fork_helper(void)
{
    pid_t pid = fork();

    need(pid >= 0, "fork");
    return pid == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0;
}

/* ---- the delay ---------------------------------------------------------- */

/* Moves this process to a new host, and returns the host's device. */
static inline int become_host(const char *address)
{
    struct ifreq request = {.ifr_name = "wire",
                            .ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR};
    char command[160];
    int tun;

    need(unshare(CLONE_NEWNET) == 0, "a network namespace");
    tun = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    need(tun >= 0 && ioctl(tun, TUNSETIFF, &request) == 0 &&
             ioctl(tun, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) == 0,
         "/dev/net/tun");
    snprintf(command, sizeof(command),
             "ip link set lo up && ip address add %s/24 dev wire && ip link "
             "set wire txqueuelen 10000 up",
             address);
    need(system(command) == 0, command);
    return tun;
}

struct packet {
    STAILQ_ENTRY(packet) entry;
    uint64_t due_ns;
    size_t len;
    int to;
    uint8_t data[];
};
STAILQ_HEAD(packets, packet);

static inline void
take_packets(struct packets *packets, int from, int to, uint64_t delay_ns)
{
    static uint8_t data[PACKET_BYTES];
    ssize_t len;

    for (int i = 0; i < 16 && (len = read(from, data, sizeof(data))) > 0; i++) {
        struct packet *p = malloc(sizeof(*p) + (size_t)len);

        need(p != NULL, "malloc");
        *p = (struct packet){
            .due_ns = now_ns() + delay_ns, .len = (size_t)len, .to = to};
        memcpy(p->data, data, p->len);
        STAILQ_INSERT_TAIL(packets, p, entry);
    }
}

static inline void join_hosts(int a, int b, uint64_t trip_ns)
{
    struct packets packets = STAILQ_HEAD_INITIALIZER(packets);
    struct pollfd fds[] = {{a, POLLIN, 0}, {b, POLLIN, 0}};

    if (!fork_helper()) {
        return;
    }
    prctl(PR_SET_TIMERSLACK, 1);
    for (;;) {
        struct timespec wait = {};
        struct packet *p;

        take_packets(&packets, a, b, trip_ns / 2);
        take_packets(&packets, b, a, trip_ns / 2);
        while ((p = STAILQ_FIRST(&packets)) != NULL &&
               (wait.tv_nsec = (long)(p->due_ns - now_ns())) <= 0) {
            (void)!write(p->to, p->data, p->len);
            STAILQ_REMOVE_HEAD(&packets, entry);
            free(p);
        }
        (void)ppoll(fds, 2, p != NULL ? &wait : NULL, NULL);
    }
}

/* ---- TCP ---------------------------------------------------------------- */

static inline int listen_anywhere(int *ret_port)
{
    struct sockaddr_in at = {.sin_family = AF_INET};
    socklen_t len = sizeof(at);
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    need(listen(fd, 8) == 0 &&
             getsockname(fd, (struct sockaddr *)&at, &len) == 0,
         "listen");
    *ret_port = ntohs(at.sin_port);
    return fd;
}

static inline int dial(const char *host, int port)
{
    struct sockaddr_in at = {.sin_family = AF_INET,
                             .sin_port = htons((uint16_t)port),
                             .sin_addr = {inet_addr(host)}};
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    need(connect(fd, (struct sockaddr *)&at, sizeof(at)) == 0, "connect");
    return fd;
}

/* Copies from the first of two sockets to the second. */
static inline void *relay_bytes(void *sockets)
{
    const int *fds = sockets;
    char data[128 * 1024];
    ssize_t len;

    setsockopt(fds[1], IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    while ((len = read(fds[0], data, sizeof(data))) > 0 &&
           send(fds[1], data, (size_t)len, MSG_NOSIGNAL) == len) {
    }
    _exit(0);
}

/* Starts a relay for one connection on the present host.  Returns its port. */
static inline int start_relay(const char *host, int port)
{
    int own, listener = listen_anywhere(&own), fds[3];
    pthread_t thread;

    if (fork_helper()) {
        fds[0] = fds[2] = accept(listener, NULL, NULL);
        fds[1] = dial(host, port);
        need(pthread_create(&thread, NULL, relay_bytes, fds) == 0, "a thread");
        relay_bytes(fds + 1);
    }
    close(listener);
    return own;
}

#endif /* BENCH_NETWORK_H */

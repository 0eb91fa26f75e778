/* SPDX-License-Identifier: Apache-2.0 */
/* raw_mesh.c - the least that an idle mesh can cost: 64 threads in plain C, of
 * which each sends 40 bytes a second to each other, and answers nothing.
 *
 *   raw_mesh SECONDS   the part of a processor that each takes, in percent
 */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sys/epoll.h>

#include "bench/measure.h"

#define NODES 64

static struct node {
    int epoll, count, fds[NODES];
} nodes[NODES];

static int must(int result)
{
    if (result < 0) {
        perror("raw_mesh");
        exit(1);
    }
    return result;
}

static void *run(void *arg)
{
    const struct node *node = arg;
    struct epoll_event ready[NODES];
    char bytes[40] = {};

    for (uint64_t second = 0;;) {
        uint64_t ms = now_ns() / 1000000;

        for (int i = 0; second != ms / 1000 && i < node->count; i++) {
            (void)send(node->fds[i], bytes, sizeof(bytes), 0);
        }
        second = ms / 1000;
        for (int n =
                 epoll_wait(node->epoll, ready, NODES, (int)(1000 - ms % 1000));
             n > 0; n--) {
            (void)recv(ready[n - 1].data.fd, bytes, sizeof(bytes), 0);
        }
    }
    return NULL;
}

static int add(struct node *node, int fd)
{
    must(
        setsockopt(must(fd), IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)));
    must(epoll_ctl(node->epoll, EPOLL_CTL_ADD, fd,
                   &(struct epoll_event){EPOLLIN, {.fd = fd}}));
    return node->fds[node->count++] = fd;
}

static void connect_all(void)
{
    struct sockaddr_in in = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr *at = (struct sockaddr *)&in;
    int listener = must(socket(AF_INET, SOCK_STREAM, 0));

    must(bind(listener, at, sizeof(in)));
    must(listen(listener, 1));
    must(getsockname(listener, at, &(socklen_t){sizeof(in)}));
    for (int i = 0; i < NODES; i++) {
        nodes[i].epoll = must(epoll_create1(0));
        for (int j = 0; j < i; j++) {
            must(connect(add(&nodes[i], socket(AF_INET, SOCK_STREAM, 0)), at,
                         sizeof(in)));
            add(&nodes[j], accept(listener, NULL, NULL));
        }
    }
}

int main(int argc, char **argv)
{
    unsigned seconds = argc == 2 ? (unsigned)atoi(argv[1]) : 0;
    pthread_t thread;
    double before;

    if (seconds == 0) {
        fprintf(stderr, "usage: raw_mesh SECONDS\n");
        return 2;
    }
    connect_all();
    for (int i = 0; i < NODES; i++) {
        must(-pthread_create(&thread, NULL, run, &nodes[i]));
    }
    sleep(2);
    before = cpu_ns();
    sleep(seconds);
    printf("percent=%.3f\n",
           (cpu_ns() - before) / (seconds * 1e9) / NODES * 100);
    return 0;
}

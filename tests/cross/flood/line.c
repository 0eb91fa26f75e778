/* SPDX-License-Identifier: Apache-2.0 */
/* line.c - a TCP relay on loopback that behaves like a distant line.  It needs
 * no root.  A thread carries each direction of a connection. */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/param.h>
#include <sys/queue.h>

#include "tests/cross/flood/flood.h"

#define TRIP_MS      20.0
#define BYTES_PER_MS 40000.0
#define PIECE_BYTES  65536

/* Bytes that are on their way. */
struct piece {
    STAILQ_ENTRY(piece) entry;
    double due_ms;
    size_t len;
    char bytes[PIECE_BYTES];
};

struct direction {
    int from, to;
    double free_at_ms; /* The line has carried all pieces by then. */
    STAILQ_HEAD(, piece) pieces;
};

static int listener, far_port;

static void need(bool is_done, const char *what)
{
    must(is_done ? HT_OK : HT_EIO, what);
}

/* Returns false at the end of the connection. */
static bool take_piece(struct direction *d)
{
    struct piece *piece = malloc(sizeof *piece);
    ssize_t len = piece != NULL ? read(d->from, piece->bytes, PIECE_BYTES) : -1;

    if (len <= 0) {
        free(piece);
        return false;
    }
    d->free_at_ms = MAX(d->free_at_ms, now_ms()) + (double)len / BYTES_PER_MS;
    piece->due_ms = d->free_at_ms + TRIP_MS / 2;
    piece->len = (size_t)len;
    STAILQ_INSERT_TAIL(&d->pieces, piece, entry);
    return true;
}

static void *carry(void *arg)
{
    struct direction *d = arg;
    struct pollfd input = {.fd = d->from, .events = POLLIN};
    struct piece *first;

    /* The line buffers what it carries in one round trip, and no more. */
    while (poll(&input, d->free_at_ms < now_ms() + TRIP_MS, 1) != 1 ||
           take_piece(d)) {
        while ((first = STAILQ_FIRST(&d->pieces)) != NULL &&
               first->due_ms <= now_ms()) {
            (void)send(d->to, first->bytes, first->len, MSG_NOSIGNAL);
            STAILQ_REMOVE_HEAD(&d->pieces, entry);
            free(first);
        }
    }
    shutdown(d->to, SHUT_RDWR);
    return NULL;
}

static void start_thread(void *(*run)(void *arg), void *arg)
{
    pthread_t thread;

    need(pthread_create(&thread, NULL, run, arg) == 0, "a thread");
    pthread_detach(thread);
}

static void start_direction(int from, int to)
{
    struct direction *d = malloc(sizeof *d);

    need(d != NULL, "memory");
    *d = (struct direction){from, to, 0, STAILQ_HEAD_INITIALIZER(d->pieces)};
    setsockopt(to, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    start_thread(carry, d);
}

static struct sockaddr_in loopback(int port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)port),
                                .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static void *accept_connections(void *arg)
{
    const struct sockaddr_in address = loopback(far_port);
    int near;

    while ((near = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0) {
        int far = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

        need(connect(far, (const void *)&address, sizeof address) == 0,
             "the relay's connection");
        start_direction(near, far);
        start_direction(far, near);
    }
    return arg;
}

int slow_line_start(int port)
{
    struct sockaddr_in address = loopback(0);
    socklen_t len = sizeof address;

    far_port = port;
    listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    need(bind(listener, (void *)&address, len) == 0 &&
             listen(listener, 8) == 0 &&
             getsockname(listener, (void *)&address, &len) == 0,
         "the relay's port");
    start_thread(accept_connections, NULL);
    return ntohs(address.sin_port);
}

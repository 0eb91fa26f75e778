/* SPDX-License-Identifier: Apache-2.0 */
/* web_clients.h - the WebSocket clients of a benchmark, all on one thread.  The
 * program that includes this file defines on_text(), and creates epoll_fd. */
#ifndef BENCH_WEB_CLIENTS_H
#define BENCH_WEB_CLIENTS_H

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "bench/measure.h"

#define ACK_EVERY         32
#define FRAME_BYTES_MAX   1200
#define OUTPUT_FRAMES_MAX 64

struct client {
    int fd;
    unsigned long received, ids;
    unsigned long
        last[2]; /* the number of the last message of each of its rooms */
    size_t rest_len;
    char rest[400]; /* the beginning of a frame */
};

static void on_text(struct client *c, const char *text, size_t len);

static int epoll_fd;
/* These count the messages and answers that the clients have received, and
 * those that they will have when the server has done all it was asked to. */
static size_t got, expected;

static char output[OUTPUT_FRAMES_MAX * FRAME_BYTES_MAX];
static size_t output_len;

static void need(bool condition, const char *what)
{
    if (!condition) {
        fprintf(stderr, "%s: %s (%s)\n", program_invocation_short_name, what,
                strerror(errno));
        exit(1);
    }
}

/* ---- sending ------------------------------------------------------------ */

/* Adds a text frame to the output.  Its mask changes nothing. */
__attribute__((format(printf, 1, 2))) static void say(const char *format, ...)
{
    char text[FRAME_BYTES_MAX - 8], *at = output + output_len;
    va_list args;
    size_t len;

    va_start(args, format);
    len = (size_t)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    *at++ = (char)0x81;
    *at++ = (char)(0x80 | (len < 126 ? len : 126));
    if (len >= 126) {
        *at++ = (char)(len >> 8);
        *at++ = (char)len;
    }
    memset(at, 0, 4);
    memcpy(at + 4, text, len);
    output_len = (size_t)(at - output) + 4 + len;
}

static void send_output(const struct client *c)
{
    need(output_len == 0 ||
             write(c->fd, output, output_len) == (ssize_t)output_len,
         "a write has failed");
    output_len = 0;
}

/* ---- receiving ---------------------------------------------------------- */

static void acknowledge(struct client *c)
{
    if (++c->received % ACK_EVERY == 0) {
        say("{\"type\":\"ack\",\"received\":%lu}", c->received);
    }
}

static void on_readable(struct client *c)
{
    static char data[1 << 16];
    ssize_t n = read(c->fd, data + c->rest_len, sizeof(data) - c->rest_len);
    size_t at = 0, len = c->rest_len + (size_t)n;

    need(n > 0, "a client was closed");
    memcpy(data, c->rest, c->rest_len);
    while (len - at >= 4) {
        const uint8_t *head = (const uint8_t *)data + at;
        size_t head_len = head[1] == 126 ? 4 : 2;
        size_t size = head[1] == 126 ? (size_t)head[2] << 8 | head[3] : head[1];

        need(head[0] == 0x81 && head[1] <= 126, "a frame is unexpected");
        if (len - at < head_len + size) {
            break;
        }
        on_text(c, data + at + head_len, size);
        at += head_len + size;
    }
    c->rest_len = len - at;
    need(c->rest_len <= sizeof(c->rest), "a frame is too large");
    memcpy(c->rest, data + at, c->rest_len);
    send_output(c);
}

static void receive_some(void)
{
    struct epoll_event events[256];
    int count = epoll_wait(epoll_fd, events, 256, 60000);

    need(count > 0, "nothing comes any more");
    for (int i = 0; i < count; i++) {
        on_readable(events[i].data.ptr);
    }
}

/* Receives until at most so many messages are still under way. */
static void receive(size_t under_way)
{
    while (got + under_way < expected) {
        receive_some();
    }
}

/* ---- the server --------------------------------------------------------- */

static void upgrade(struct client *c, const char *path)
{
    char answer[1024];
    size_t len = 0;

    output_len = (size_t)snprintf(
        output, sizeof(output),
        "GET %s HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n"
        "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
        "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
        path);
    send_output(c);
    while (memmem(answer, len, "\r\n\r\n", 4) == NULL) {
        ssize_t n = read(c->fd, answer + len, sizeof(answer) - len);

        need(n > 0, "the upgrade got no answer");
        len += (size_t)n;
    }
    need(strncmp(answer, "HTTP/1.1 101", 12) == 0, "the upgrade was refused");
}

static void open_client(struct client *c, uint16_t port, const char *path)
{
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(port),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};

    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    need(c->fd >= 0 &&
             setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1},
                        sizeof(int)) == 0 &&
             connect(c->fd, (const struct sockaddr *)&to, sizeof(to)) == 0 &&
             epoll_ctl(epoll_fd, EPOLL_CTL_ADD, c->fd, &event) == 0,
         "a client cannot connect");
    upgrade(c, path);
}

static double server_us(clockid_t clock)
{
    struct timespec t;

    need(clock_gettime(clock, &t) == 0, "the server has ended");
    return 1e6 * (double)t.tv_sec + (double)t.tv_nsec / 1e3;
}

#endif /* BENCH_WEB_CLIENTS_H */

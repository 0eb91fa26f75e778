/* SPDX-License-Identifier: Apache-2.0 */
/* websocket.c - many WebSocket clients, for any server that understands the
 * JSON messages of the gateway.
 *
 *   websocket PORT CLIENTS PID
 *
 * Each client subscribes to a room of all clients, and to a room of ten.  For
 * each kind of load, the program prints the processor time that the process PID
 * has used for one delivery or call, in µs.  It fails if a message is lost,
 * doubled or out of order.  The clients acknowledge what they get, as the
 * JavaScript client does. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "bench/measure.h"

#define ROOM_SIZE       10
#define BURST           64
#define CALLERS_MAX     1000
#define CALLS_AT_ONCE   100
#define ROOMS_AT_ONCE   50
#define ACK_EVERY       32
#define FRAME_BYTES_MAX 1200

enum room { OF_ALL, OF_TEN };

struct client {
    int fd;
    unsigned long received, ids;
    unsigned long last[OF_TEN + 1]; /* the number of each room's last message */
    size_t rest_len;
    char rest[400]; /* the beginning of a frame */
};

static struct client *clients;
static size_t clients_count;
static int epoll_fd;
static unsigned long numbers[OF_TEN + 1];
/* These count the messages and answers that the clients have received, and
 * those that they will have when the server has done all it was asked to. */
static size_t got, expected;

static char output[BURST * FRAME_BYTES_MAX];
static size_t output_len;

static void need(bool condition, const char *what)
{
    if (!condition) {
        fprintf(stderr, "websocket: %s (%s)\n", what, strerror(errno));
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

/* The text begins with a mark, the kind of the room and the message's number.
 */
static void publish(enum room kind, size_t room)
{
    say("{\"type\":\"cast\",\"to\":\"group:room-%d-%zu\",\"all\":true,"
        "\"method\":\"Said\",\"payload\":{\"user\":\"alice\",\"text\":\"~%d%"
        "08lu "
        "is a line of chat that has about the usual length\"}}",
        kind, room, kind, numbers[kind]);
    expected += kind == OF_ALL ? clients_count : ROOM_SIZE;
}

/* ---- receiving ---------------------------------------------------------- */

static void on_text(struct client *c, const char *text, size_t len)
{
    const char *mark = memchr(text, '~', len);

    if (memmem(text, len, "\"welcome\"", 9) != NULL) {
        return;
    }
    if (mark != NULL) {
        need(strtoul(mark + 2, NULL, 10) == ++c->last[mark[1] != '0'],
             "a message is out of order");
    } else {
        need(memmem(text, len, "\"value\":14.5", 12) != NULL ||
                 memmem(text, len, "\"ok\"", 4) != NULL,
             "an answer is wrong");
    }
    got++;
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

        need(head[0] == 0x81 && head_len + size <= sizeof(c->rest),
             "a frame is unexpected");
        if (len - at < head_len + size) {
            break;
        }
        on_text(c, data + at + head_len, size);
        at += head_len + size;
    }
    c->rest_len = len - at;
    memcpy(c->rest, data + at, c->rest_len);
    send_output(c);
}

/* Receives until at most so many messages are still under way. */
static void receive(size_t under_way)
{
    while (got + under_way < expected) {
        struct epoll_event events[256];
        int count = epoll_wait(epoll_fd, events, 256, 60000);

        need(count > 0, "nothing comes any more");
        for (int i = 0; i < count; i++) {
            on_readable(events[i].data.ptr);
        }
    }
}

/* ---- the loads ---------------------------------------------------------- */

static void upgrade(struct client *c)
{
    char answer[1024];
    size_t len = 0;

    output_len = (size_t)snprintf(
        output, sizeof(output),
        "GET /ws HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n"
        "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
        "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n");
    send_output(c);
    while (memmem(answer, len, "\r\n\r\n", 4) == NULL) {
        ssize_t n = read(c->fd, answer + len, sizeof(answer) - len);

        need(n > 0, "the upgrade got no answer");
        len += (size_t)n;
    }
    need(strncmp(answer, "HTTP/1.1 101", 12) == 0, "the upgrade was refused");
}

static void join(size_t index, uint16_t port)
{
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(port),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct client *c = &clients[index];
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};

    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    need(c->fd >= 0 &&
             setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1},
                        sizeof(int)) == 0 &&
             connect(c->fd, (const struct sockaddr *)&to, sizeof(to)) == 0 &&
             epoll_ctl(epoll_fd, EPOLL_CTL_ADD, c->fd, &event) == 0,
         "a client cannot connect");
    upgrade(c);
    say("{\"type\":\"hello\"}");
    for (int kind = OF_ALL; kind <= OF_TEN; kind++) {
        say("{\"type\":\"subscribe\",\"to\":\"group:room-%d-%zu\","
            "\"msg_id\":\"s%d\"}",
            kind, kind == OF_ALL ? 0 : index / ROOM_SIZE, kind);
        expected++;
    }
    send_output(c);
}

static void to_all(unsigned times, unsigned at_once)
{
    while (times-- > 0) {
        for (unsigned i = 0; i < at_once; i++) {
            numbers[OF_ALL]++;
            publish(OF_ALL, 0);
        }
        send_output(&clients[0]);
        receive(0);
    }
}

static void one_room(void)
{
    to_all(10, 1);
}

static void burst(void)
{
    to_all(1, BURST);
}

static void rooms_of_ten(void)
{
    for (size_t speaker = 0; speaker < ROOM_SIZE; speaker++) {
        numbers[OF_TEN]++;
        for (size_t room = 0; room < clients_count / ROOM_SIZE; room++) {
            receive((size_t)ROOMS_AT_ONCE * ROOM_SIZE);
            publish(OF_TEN, room);
            send_output(&clients[room * ROOM_SIZE + speaker]);
        }
        receive(0);
    }
}

static void call(size_t count, const char *method, const char *payload)
{
    size_t callers = clients_count < CALLERS_MAX ? clients_count : CALLERS_MAX;

    for (size_t i = 0; i < count; i++) {
        struct client *c = &clients[i % callers];

        receive(CALLS_AT_ONCE - 1);
        say("{\"type\":\"call\",\"to\":\"calculator\",\"method\":\"%s\","
            "\"payload\":%s,\"msg_id\":\"%lu\"}",
            method, payload, c->ids++);
        send_output(c);
        expected++;
    }
    receive(0);
}

static void small_calls(void)
{
    call(40000, "Add", "{\"a\":10,\"b\":4.5}");
}

static void large_calls(void)
{
    char payload[1100];

    snprintf(payload, sizeof(payload), "{\"text\":\"10 + 4.5%1000s\"}", "");
    call(20000, "Eval", payload);
}

static double server_us(clockid_t clock)
{
    struct timespec t;

    need(clock_gettime(clock, &t) == 0, "the server has ended");
    return 1e6 * (double)t.tv_sec + (double)t.tv_nsec / 1e3;
}

static void measure(const char *name, void (*load)(void), clockid_t clock)
{
    double before_us = server_us(clock);
    size_t before = got;

    load();
    printf("%s=%.3f\n", name,
           (server_us(clock) - before_us) / (double)(got - before));
}

int main(int argc, char **argv)
{
    clockid_t clock;

    clients_count = argc == 4 ? strtoul(argv[2], NULL, 10) : 0;
    if (clients_count < CALLS_AT_ONCE || clients_count % ROOM_SIZE != 0) {
        fprintf(stderr, "usage: websocket PORT CLIENTS PID; CLIENTS is a "
                        "multiple of 10, and at least 100\n");
        return 2;
    }
    clients = calloc(clients_count, sizeof(*clients));
    epoll_fd = epoll_create1(0);
    need(clients != NULL && epoll_fd >= 0 &&
             clock_getcpuclockid((pid_t)strtol(argv[3], NULL, 10), &clock) == 0,
         "it cannot start");
    for (size_t i = 0; i < clients_count; i++) {
        join(i, (uint16_t)strtoul(argv[1], NULL, 10));
    }
    receive(0);
    /* A server that compiles its code while it runs gets time for that. */
    to_all(2, 1);
    small_calls();
    measure("one_room", one_room, clock);
    measure("rooms_of_ten", rooms_of_ten, clock);
    measure("burst", burst, clock);
    measure("calls", small_calls, clock);
    measure("large_calls", large_calls, clock);
    return 0;
}

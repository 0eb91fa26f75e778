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
#include "bench/web_clients.h"

#define ROOM_SIZE     10
#define BURST         64
#define CALLERS_MAX   1000
#define CALLS_AT_ONCE 100
#define ROOMS_AT_ONCE 50

enum room { OF_ALL, OF_TEN };

static struct client *clients;
static size_t clients_count;
static unsigned long numbers[OF_TEN + 1];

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
    acknowledge(c);
}

/* ---- the loads ---------------------------------------------------------- */

static void join(size_t index, uint16_t port)
{
    struct client *c = &clients[index];

    open_client(c, port, "/ws");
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

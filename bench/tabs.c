/* SPDX-License-Identifier: Apache-2.0 */
/* tabs.c - the browser tabs of bench/run-rooms.
 *
 *   tabs PORT room|match ROOMS TABS LINES RATE WIDTH PID...
 *
 * TABS tabs join each room, and take turns to say LINES lines in it.  All rooms
 * together get RATE lines a second, but at most WIDTH lines are under way.  The
 * program prints the processor time that the processes PID have used for one
 * delivery, and the time from saying a line to seeing it.  It fails if a line
 * is lost, doubled or out of order.
 *
 * The standard input has a token for each user, or "-" if the server has no
 * sessions.  With a session, a tab acknowledges its messages and asks for more
 * items, as the JavaScript client does. */
#include <inttypes.h>
#include <poll.h>

#include "bench/web_clients.h"

#define USERS_MAX     12
#define DEMAND        64
#define CALLS_AT_ONCE 50

static struct client *tabs;
static unsigned long *items; /* how many each tab has received */
static const char *type;
static size_t rooms, room_size, users;
static char tokens[USERS_MAX][1000];
static bool has_sessions, is_match;
static uint32_t delays[SAMPLES_MAX];
static size_t delays_count;

/* ---- receiving ---------------------------------------------------------- */

/* Each line has its number, and later a "~" and the time when it was said. */
static void read_lines(struct client *c, const char *text, const char *end)
{
    static const char key[] = "\"number\":";
    const char *mark;

    for (; (mark = memchr(text, '~', (size_t)(end - text))) != NULL;
         text = mark + 1) {
        const char *number =
            memmem(text, (size_t)(mark - text), key, strlen(key));
        uint64_t delay = now_ns() - strtoull(mark + 1, NULL, 10);

        need(number != NULL, "a line has no number");
        number += strlen(key);
        need(strtoul(number + (*number == '"'), NULL, 10) == ++c->last[0],
             "a line is out of order");
        if (delays_count < SAMPLES_MAX) {
            delays[delays_count++] =
                delay < UINT32_MAX ? (uint32_t)delay : UINT32_MAX;
        }
        got++;
    }
}

static void on_item(struct client *c, const char *text, size_t len)
{
    unsigned long count = ++items[c - tabs];

    got += count == 1; /* The first item is the answer to the join. */
    read_lines(c, text, text + len);
    if (has_sessions && count % (DEMAND / 2) == 0) {
        say("{\"type\":\"more\",\"msg_id\":\"join\",\"demand\":%lu}",
            count + DEMAND);
    }
}

static bool begins(const char *text, size_t len, const char *prefix)
{
    return len >= strlen(prefix) && memcmp(text, prefix, strlen(prefix)) == 0;
}

static void on_text(struct client *c, const char *text, size_t len)
{
    if (begins(text, len, "{\"type\":\"item\"")) {
        on_item(c, text, len);
    } else if (begins(text, len, "{\"type\":\"reply\"")) {
        got++;
    } else if (begins(text, len, "{\"type\":\"welcome\"")) {
        return;
    } else {
        fprintf(stderr, "tabs: a message is unexpected: %.*s\n", (int)len,
                text);
        exit(1);
    }
    if (has_sessions) {
        acknowledge(c);
    }
}

/* epoll_wait() alone would wait only for whole milliseconds. */
static void receive_until(uint64_t due_ns)
{
    for (uint64_t now; (now = now_ns()) < due_ns;) {
        const struct timespec left = {(time_t)((due_ns - now) / 1000000000u),
                                      (long)((due_ns - now) % 1000000000u)};

        if (ppoll(&(struct pollfd){epoll_fd, POLLIN, 0}, 1, &left, NULL) > 0) {
            receive_some();
        }
    }
}

/* ---- the load ----------------------------------------------------------- */

static void
call(size_t room, size_t seat, const char *method, const char *payload)
{
    struct client *c = &tabs[room * room_size + seat];

    say("{\"to\":\"%s/%zu\",\"method\":\"%s\",\"payload\":%s,"
        "\"msg_id\":\"%lu\",\"timeout_ms\":30000}",
        type, room, method, payload, c->ids++);
    send_output(c);
    expected++;
}

static void open_tabs(uint16_t port)
{
    for (size_t i = 0; i < rooms * room_size; i++) {
        size_t user = i % room_size % users;
        char path[100];

        snprintf(path, sizeof(path), "/ws?room=%s/%zu&user=user-%zu", type,
                 i / room_size, user);
        open_client(&tabs[i], port, path);
        if (has_sessions) {
            say("{\"type\":\"hello\",\"token\":\"%s\"}", tokens[user]);
            send_output(&tabs[i]);
        }
    }
}

static void invite(void)
{
    for (size_t user = 1; user < users; user++) {
        char payload[50];

        snprintf(payload, sizeof(payload), "{\"user\":\"user-%zu\"}", user);
        for (size_t room = 0; room < rooms; room++) {
            receive(CALLS_AT_ONCE - 1);
            call(room, 0, "Invite", payload);
        }
    }
    receive(0);
}

static void join(void)
{
    for (size_t i = 0; i < rooms * room_size; i++) {
        receive(CALLS_AT_ONCE - 1);
        say("{\"to\":\"%s/%zu\",\"method\":\"Join\",\"payload\":{},"
            "\"msg_id\":\"join\",\"demand\":%d}",
            type, i / room_size, DEMAND);
        send_output(&tabs[i]);
        expected++;
    }
    receive(0);
}

static void talk(size_t lines, size_t rate, size_t width)
{
    uint64_t began_ns = now_ns();

    for (size_t i = 0; i < lines * rooms; i++) {
        char payload[200];

        receive_until(began_ns + i * 1000000000u / rate);
        receive((width - 1) * (room_size + 1));
        snprintf(payload, sizeof(payload),
                 is_match ? "{\"x\":312.5,\"y\":87.25,\"note\":\"~%" PRIu64
                            "\"}"
                          : "{\"text\":\"~%" PRIu64
                            " is a line of chat that has the usual length\"}",
                 now_ns());
        call(i % rooms, i / rooms % room_size, is_match ? "Move" : "Say",
             payload);
        expected += room_size;
    }
    receive(0);
}

static size_t count_of(const char *text)
{
    size_t count = strtoul(text, NULL, 10);

    need(count > 0, "an argument is no positive number");
    return count;
}

static double processes_us(char **pids)
{
    double sum = 0;

    for (clockid_t clock; *pids != NULL; pids++) {
        need(clock_getcpuclockid((pid_t)count_of(*pids), &clock) == 0,
             "the server has ended");
        sum += server_us(clock);
    }
    return sum;
}

static void measure(size_t lines, size_t rate, size_t width, char **pids)
{
    double before_us;

    /* A server that compiles its code while it runs gets time for that. */
    talk((lines + 1) / 2, rate, width);
    delays_count = 0;
    before_us = processes_us(pids);
    talk(lines, rate, width);
    printf("cpu_us=%.3f\n", (processes_us(pids) - before_us) /
                                (double)(lines * rooms * room_size));
    printf("p50_us=%.1f\n", percentile(delays, delays_count, 0.5));
    printf("p99_us=%.1f\n", percentile(delays, delays_count, 0.99));
}

int main(int argc, char **argv)
{
    if (argc < 9) {
        fprintf(
            stderr,
            "usage: tabs PORT room|match ROOMS TABS LINES RATE WIDTH PID...\n");
        return 2;
    }
    type = argv[2];
    is_match = strcmp(type, "match") == 0;
    rooms = count_of(argv[3]);
    room_size = count_of(argv[4]);
    while (users < USERS_MAX && scanf("%999s", tokens[users]) == 1) {
        users++;
    }
    has_sessions = strcmp(tokens[0], "-") != 0;
    tabs = calloc(rooms * room_size, sizeof(*tabs));
    items = calloc(rooms * room_size, sizeof(*items));
    epoll_fd = epoll_create1(0);
    need(users > 0 && tabs != NULL && items != NULL && epoll_fd >= 0,
         "it cannot start");
    open_tabs((uint16_t)count_of(argv[1]));
    if (!is_match) {
        invite();
    }
    join();
    measure(count_of(argv[5]), count_of(argv[6]), count_of(argv[7]), argv + 8);
    return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* epmd.c - looks up Erlang nodes in epmd, Erlang's port mapper, and keeps this
 * node registered there.  See epmd.h. */
#include "node/net/epmd.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/data/bytes.h"
#include "node/os/socket.h"

#define AGAIN_MS 1000

enum {
    REGISTER = 120,
    REGISTERED = 118,
    REGISTERED_OLD = 121,
    LOOK_UP = 122,
    FOUND = 119,
    VISIBLE = 77,
    HIDDEN = 72,
    VERSION = 6, /* the version of Erlang's handshake */
};

enum outcome { UNKNOWN, IS_REGISTERED, NAME_TAKEN, NO_MAPPER };

struct hti_epmd {
    struct hti_server *server;
    struct hti_task start, stop;
    struct hti_io io;
    struct hti_loop_timer timer; /* attempt timeout or retry delay */
    int fd;                      /* -1 between attempts */
    struct hti_epmd_answer answer;
    _Atomic(enum outcome) outcome; /* result of the last attempt */
};

/* ---- requests and replies ------------------------------------------------ */

/* Sends a request to epmd, consisting of a two-byte length, `head`, the part of
 * `name` before the @, and `zeros` zero bytes.  A newly connected socket
 * accepts this much in a single write. */
static bool send_request(int fd, ht_bytes head, const char *name, size_t zeros)
{
    uint8_t request[32 + HTI_NAME_BYTES_MAX] = {};
    size_t name_len = strcspn(name, "@"), len = head.len + name_len + zeros;

    hti_put_be(request, len, 2);
    memcpy(mempcpy(request + 2, head.data, head.len), name, name_len);
    return send(fd, request, 2 + len, MSG_NOSIGNAL) == (ssize_t)(2 + len);
}

/* Reads from the socket, and keeps the first few bytes in `answer`.  Returns
 * false on EOF or error. */
static bool receive(int fd, struct hti_epmd_answer *answer)
{
    uint8_t bytes[512];
    ssize_t n = recv(fd, bytes, sizeof bytes, 0);

    for (ssize_t i = 0; i < n && answer->len < sizeof answer->bytes; i++) {
        answer->bytes[answer->len++] = bytes[i];
    }
    return n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR));
}

bool hti_epmd_ask(int fd, const char *name)
{
    return send_request(fd, (ht_bytes){&(uint8_t){LOOK_UP}, 1}, name, 0);
}

int hti_epmd_port(int fd, struct hti_epmd_answer *answer)
{
    int port;

    if (!receive(fd, answer) || answer->bytes[1] != 0) {
        return -1;
    }
    if (answer->len < sizeof answer->bytes) {
        return 0;
    }
    port = (int)hti_get_be(answer->bytes + 2, 2);
    return answer->bytes[0] == FOUND && port != 0 ? port : -1;
}

static bool send_registration(const struct hti_epmd *e)
{
    const ht_config *c = &e->server->settings->c;
    uint8_t head[11] = {REGISTER, [3] = c->hidden ? HIDDEN : VISIBLE,
                        [6] = VERSION, [8] = VERSION};

    hti_put_be(head + 1, (uint64_t)e->server->erlang_port, 2);
    hti_put_be(head + 9, strlen(c->name), 2);
    return send_request(e->fd, (ht_bytes){head, sizeof head}, c->name, 2);
}

/* ---- the registration --------------------------------------------------- */

static void hang_up(struct hti_epmd *e)
{
    hti_io_fini(&e->io);
    if (e->fd >= 0) {
        close(e->fd);
        e->fd = -1;
    }
}

/* Records the outcome of a registration attempt, and logs it if it has changed.
 * Unless the attempt succeeded, closes the socket and schedules a retry. */
static void finish_attempt(struct hti_epmd *e, enum outcome outcome)
{
    static const char *const messages[] = {
        [IS_REGISTERED] = "registered",
        [NAME_TAKEN] = "another node on this machine has the name",
        [NO_MAPPER] = "no port mapper answers, so Erlang nodes cannot find "
                      "this one yet; `epmd -daemon` starts it",
    };
    struct hti_server *server = e->server;
    struct hti_loop *loop = &server->loops[0];

    if (e->outcome != outcome) {
        hti_log(&server->log,
                outcome == IS_REGISTERED ? HT_LOG_INFO : HT_LOG_ERROR,
                "HT-ERLANG-EPMD", "epmd_port=%d port=%d text=\"%s\"",
                server->settings->c.epmd_port, server->erlang_port,
                messages[outcome]);
        e->outcome = outcome;
    }
    if (outcome == IS_REGISTERED) {
        hti_timer_unset(&loop->timers, &e->timer);
    } else {
        hang_up(e);
        hti_timer_set(&loop->timers, &e->timer, loop->now_ms + AGAIN_MS);
    }
}

static void on_ready(struct hti_io *io, int)
{
    struct hti_epmd *e = HTI_CONTAINER(io, struct hti_epmd, io);
    const uint8_t *answer = e->answer.bytes;
    bool is_ok = io->events == HT_WRITE
                     ? send_registration(e) && hti_io_set(io, HT_READ) == HT_OK
                     : receive(e->fd, &e->answer);

    if (!is_ok || (e->answer.len > 0 && answer[0] != REGISTERED &&
                   answer[0] != REGISTERED_OLD)) {
        finish_attempt(e, NO_MAPPER);
    } else if (e->answer.len >= 2) {
        finish_attempt(e, answer[1] == 0 ? IS_REGISTERED : NAME_TAKEN);
    }
}

static bool dial(struct hti_epmd *e)
{
    const struct sockaddr_in here = {
        .sin_family = AF_INET,
        .sin_port = htons((uint16_t)e->server->settings->c.epmd_port),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };

    e->answer = (struct hti_epmd_answer){.len = 0};
    e->fd = hti_fd_mark(
        socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (e->fd < 0 || (connect(e->fd, (const void *)&here, sizeof here) < 0 &&
                      errno != EINPROGRESS)) {
        return false;
    }
    hti_io_init(&e->io, &e->server->loops[0], e->fd, on_ready);
    return hti_io_set(&e->io, HT_WRITE) == HT_OK;
}

static void on_timer(struct hti_loop_timer *timer, uint64_t now_ms)
{
    struct hti_epmd *e = HTI_CONTAINER(timer, struct hti_epmd, timer);

    if (e->fd < 0 && dial(e)) {
        hti_timer_set(&e->server->loops[0].timers, timer,
                      now_ms + e->server->settings->c.connect_timeout_ms);
    } else {
        finish_attempt(e, NO_MAPPER);
    }
}

static void start_registration(struct hti_task *task)
{
    struct hti_epmd *e = HTI_CONTAINER(task, struct hti_epmd, start);
    struct hti_loop *loop = &e->server->loops[0];

    e->timer.fire = on_timer;
    on_timer(&e->timer, loop->now_ms);
}

static void stop_registration(struct hti_task *task)
{
    struct hti_epmd *e = HTI_CONTAINER(task, struct hti_epmd, stop);

    hang_up(e);
    hti_timer_unset(&e->server->loops[0].timers, &e->timer);
    hti_server_leave(e->server);
}

static bool has_outcome(void *arg)
{
    const struct hti_epmd *e = arg;

    return e->outcome != UNKNOWN;
}

ht_err hti_epmd_start(struct hti_server *server)
{
    struct hti_epmd *e;

    if (server->erlang_port == 0 || server->settings->c.no_epmd) {
        return HT_OK;
    }
    e = server->epmd = calloc(1, sizeof *e);
    if (e == NULL) {
        return HT_ENOMEM;
    }
    e->server = server;
    e->start.run = start_registration;
    e->stop.run = stop_registration;
    e->fd = -1;
    hti_loop_post(&server->loops[0], &e->start);
    (void)hti_server_wait(server, has_outcome, e, HT_INFINITE);
    if (e->outcome == NAME_TAKEN) {
        return hti_start_fail(HT_EADDRINUSE,
                              "the port mapper has another node named %s",
                              server->settings->c.name);
    }
    return HT_OK;
}

void hti_epmd_stop(struct hti_server *server)
{
    if (server->epmd != NULL) {
        hti_server_enter(server);
        hti_loop_post(&server->loops[0], &server->epmd->stop);
    }
}

int ht_node_erlang_port(const ht_node *node)
{
    const struct hti_server *server = hti_server_of(node);

    return server != NULL ? server->erlang_port : 0;
}

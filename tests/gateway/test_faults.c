/* SPDX-License-Identifier: Apache-2.0 */
/* Web clients read streams through a gateway on a simulated node, from writers
 * on other nodes.  Links and the clients' connections are cut, and all nodes
 * are restarted.  Items come in order, without gaps and only on demand.  Each
 * request ends once and is in its client's trace, and nothing is left over.
 *
 * The gateway is the whole one.  Its connections are Unix sockets, which
 * deliver at once, and the test tells it when they are ready.  So a seed still
 * gives the same run each time. */
#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <sys/un.h>
#include <unistd.h>

#include "actor/state/state.h"
#include "actor/trace/spans.h"
#include "addons/gateway/net/conn.h"
#include "addons/gateway/net/state.h"
#include "base/data/bytes.h"
#include "tests/lib/check.h"
#include "tests/sim/sim_faults.h"

enum { NODES = 3, GATE = NODES - 1, CLIENTS = 3, AT_ONCE = 3, STEPS = 400 };
enum { ITEM_BYTES_MAX = 6000, WINDOW = 16, PLENTY = 1000, GRACE_MS = 120000 };

#define CLIENT_SPAN UINT64_C(0x1234)

static ht_sim *sim;
static bool only_cuts; /* have happened so far, and they break no stream */
static unsigned whole, broken, cancelled, resumed, not_resumed, held;

static unsigned below(unsigned n)
{
    return ht_sim_random(sim, n);
}

/* Its number is its msg_id, its payload, and the end of its trace id. */
static struct request {
    struct client *client; /* NULL: it has ended, or its session has */
    unsigned writer, items, item_bytes; /* no items: it is a plain call */
    bool gives_up; /* its writer sends an error after the items */
    unsigned demand, written, got, repeats;
    bool sampled, begun, cancelled, answered, failed;
    /* These are the spans of the gateway, of its call, and of the handler. */
    struct {
        uint64_t id, parent;
        ht_err result;
    } spans[HTI_SPAN_CLIENT + 1];
} requests[1 + (STEPS + 1) * CLIENTS];
static unsigned last_request;

static unsigned number_of(const struct request *r)
{
    return (unsigned)(r - requests);
}

static struct request *request_at(uint64_t number)
{
    HT_SIM_CHECK(sim, number >= 1 && number <= last_request);
    return &requests[number];
}

/* ---- the writers -------------------------------------------------------- */

static unsigned writing;

/* A window doubles only after all of it was read, so it grows by no more than
 * the client has asked for.  A large item takes two of its places. */
static unsigned window_max(const struct request *r)
{
    return WINDOW + (r->demand < WINDOW / 2 ? 0 : r->demand);
}

static void write_more(ht_actor *self, ht_call call, ht_err state, void *arg)
{
    char item[ITEM_BYTES_MAX + 1];
    struct request *r = arg;

    while (state == HT_OK && r->written < r->items) {
        snprintf(item, sizeof(item), "%*u", (int)r->item_bytes, r->written);
        state = ht_reply_more(self, call, item, strlen(item));
        r->written += state == HT_OK;
        HT_SIM_CHECK(sim, r->written <= r->demand + window_max(r));
    }
    if (state == HT_OK && r->gives_up) {
        ht_reply_error(self, call, HT_EOVERLOAD, NULL);
    } else if (state == HT_OK) {
        ht_reply_ok(self, call, NULL, 0);
    }
}

static void stop_writing(void *)
{
    writing--;
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_trace trace = ht_trace_current();
    ht_bytes args = ht_msg_args(msg);
    struct request *r;
    char text[16];

    snprintf(text, sizeof(text), "%.*s", (int)args.len,
             (const char *)args.data);
    r = request_at(strtoul(text, NULL, 10));
    HT_SIM_CHECK(sim, !r->begun);
    HT_SIM_CHECK(sim, hti_get_be(trace.trace_id + 8, 8) == number_of(r));
    HT_SIM_CHECK(sim, trace.flags == (r->sampled ? HT_TRACE_SAMPLED : 0));
    HT_SIM_OK(sim, ht_call_watch(self, call, write_more, stop_writing, r));
    r->begun = true;
    writing++;
    write_more(self, call, HT_OK, r);
    return HT_OK;
}

/* ---- spans -------------------------------------------------------------- */

static void collect_spans(ht_node *node)
{
    for (ht_span *span; (span = hti_spans_take(node)) != NULL;
         hti_span_free(span)) {
        const uint8_t *trace = span->context.trace_id;
        struct request *r;

        if (hti_get_be(trace, 8) != 0) {
            continue; /* the gateway has begun it, for a call to nobody */
        }
        r = request_at(hti_get_be(trace + 8, 8));
        HT_SIM_CHECK(sim, r->sampled && span->kind <= HTI_SPAN_CLIENT);
        HT_SIM_CHECK(sim, r->spans[span->kind].id == 0);
        r->spans[span->kind].id = hti_get_be(span->context.span_id, 8);
        r->spans[span->kind].parent = hti_get_be(span->parent.span_id, 8);
        r->spans[span->kind].result = span->result;
    }
}

/* A request that has failed may have reached no writer. */
static void check_spans(const struct request *r)
{
    enum { OWN = HTI_SPAN_OWN, CALL = HTI_SPAN_CLIENT, WORK = HTI_SPAN_SERVER };

    if (!r->sampled || !r->answered) {
        return;
    }
    HT_SIM_CHECK(sim, r->spans[OWN].parent == CLIENT_SPAN);
    HT_SIM_CHECK(sim, (r->spans[OWN].result != HT_OK) == r->failed);
    HT_SIM_CHECK(sim, !r->begun || r->spans[CALL].parent == r->spans[OWN].id);
    HT_SIM_CHECK(sim, r->failed || r->spans[WORK].parent == r->spans[CALL].id);
}

/* ---- the gateway's node ------------------------------------------------- */

static ht_gateway *gateway;
static unsigned gateway_life;
static struct sockaddr_un address;
static socklen_t address_len;

/* These are in the order in which they were added, not by descriptor. */
static struct watch {
    int fd, events;
    void *token;
} watches[8 * CLIENTS];
static unsigned watches_count;

/* A small buffer lets a slow client hold the gateway up soon. */
static ht_err watch(void *, unsigned, int fd, int events, void *token, void **)
{
    struct watch *w = watches, *end = watches + watches_count;

    while (w < end && w->fd != fd) {
        w++;
    }
    if (w == end) {
        CHECK(++watches_count < sizeof(watches) / sizeof(watches[0]));
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){4096}, sizeof(int));
    }
    *w = (struct watch){fd, events, token};
    if (token == NULL) {
        *w = watches[--watches_count];
    }
    return HT_OK;
}

static void report_ready(void)
{
    for (const struct watch *w = watches; w < watches + watches_count; w++) {
        struct pollfd p = {.fd = w->fd, .events = POLLIN | POLLOUT};
        int ready;

        CHECK(poll(&p, 1, 0) >= 0);
        ready = ((p.revents & ~POLLOUT) != 0 ? HT_READ : 0) |
                ((p.revents & ~POLLIN) != 0 ? HT_WRITE : 0);
        if ((ready & w->events) != 0) {
            hti_rt_fd_ready(gateway->node, w->token, ready & w->events);
        }
    }
}

/* The kernel gives the socket an abstract name that is free. */
static void listen_instead_of(int tcp)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);

    address = (struct sockaddr_un){.sun_family = AF_UNIX};
    address_len = sizeof(address);
    CHECK(bind(fd, (void *)&address, sizeof(address.sun_family)) == 0);
    CHECK(getsockname(fd, (void *)&address, &address_len) == 0);
    CHECK(listen(fd, 2 * CLIENTS) == 0 && dup2(fd, tcp) == tcp);
    close(fd);
}

static void start_gateway(ht_node *node)
{
    static const char *const public[] = {"w*"};
    static struct hti_host_ops host;
    const ht_gateway_config config = {.address = "127.0.0.1",
                                      .port = HT_PORT_ANY,
                                      .public_targets = public,
                                      .public_targets_count = 1,
                                      .queued_bytes_max = 65536,
                                      .resume_bytes_max = 1 << 20,
                                      .handshake_timeout_ms = GRACE_MS,
                                      .idle_ms = 10 * GRACE_MS,
                                      .grace_ms = GRACE_MS};

    host = *node->host;
    host.watch = watch;
    node->host = &host;
    CHECK_OK(ht_gateway_start(node, &config, &gateway));
    listen_instead_of(gateway->loops[0].listen_fd);
    gateway_life++;
}

static ht_err start(ht_node *node, void *)
{
    static const ht_behavior behavior = {.handle = handle};
    const char name[] = {'w', (char)('0' + ht_sim_number(node)), '\0'};

    if (ht_sim_number(node) == GATE) {
        start_gateway(node);
        return HT_OK;
    }
    return ht_spawn(node, &(ht_actor_spec){.name = name, .behavior = &behavior},
                    NULL);
}

static void stop(ht_node *node, void *)
{
    if (ht_sim_number(node) == GATE) {
        ht_gateway_free(gateway);
        gateway = NULL;
    }
    collect_spans(node);
}

/* ---- what a client says ------------------------------------------------- */

/* After a resume it calls nobody.  The error comes after all that it has
 * missed, so then it knows which requests to repeat. */
enum phase { AWAY, UPGRADING, GREETING, CATCHING_UP, READY };

static struct client {
    enum phase phase;
    int fd;
    char in[4 * ITEM_BYTES_MAX];
    size_t in_len;
    char token[128];
    unsigned gateway_life; /* that has given the token */
    unsigned received, resumes, open;
} clients[CLIENTS];

/* What is sent to a gateway that has ended is lost. */
static void put(const struct client *c, const void *data, size_t len)
{
    ssize_t n = send(c->fd, data, len, MSG_NOSIGNAL);

    HT_SIM_CHECK(sim, n == (ssize_t)len || errno == EPIPE);
}

/* Takes message.  The mask is zero, and so changes nothing. */
static void say(const struct client *c, json_t *message)
{
    uint8_t frame[256] = {0x81};
    size_t len = json_dumpb(message, NULL, 0, JSON_COMPACT);
    size_t head = len < 126 ? 6 : 8;

    frame[1] = (uint8_t)(0x80 | (len < 126 ? len : 126));
    frame[3] = len < 126 ? 0 : (uint8_t)len;
    CHECK(head + len <= sizeof(frame));
    json_dumpb(message, (char *)frame + head, len, JSON_COMPACT);
    json_decref(message);
    put(c, frame, head + len);
}

static void say_about(const struct request *r, const char *type, json_t *more)
{
    json_object_set_new(more, "type", json_string(type));
    json_object_set_new(more, "msg_id", json_sprintf("%u", number_of(r)));
    say(r->client, more);
}

static void say_call(const struct request *r)
{
    say_about(
        r, "call",
        json_pack("{s:o, s:o, s:o, s:o*}", "to", json_sprintf("w%u", r->writer),
                  "payload", json_sprintf("%u", number_of(r)), "traceparent",
                  json_sprintf("00-%032x-%016x-%02x", number_of(r),
                               (unsigned)CLIENT_SPAN, r->sampled),
                  "demand", r->items > 0 ? json_integer(r->demand) : NULL));
}

static void steer(const struct request *r)
{
    if (r->cancelled) {
        say_about(r, "cancel", json_object());
    } else if (r->items > 0) {
        say_about(r, "more", json_pack("{s:i}", "demand", r->demand));
    }
}

static void begin(struct client *c, unsigned items, unsigned demand)
{
    struct request *r = &requests[++last_request];

    *r = (struct request){.client = c, .items = items, .demand = demand};
    r->writer = below(GATE);
    r->item_bytes = below(2) * below(ITEM_BYTES_MAX);
    r->gives_up = items > 0 && below(4) == 0;
    r->sampled = below(4) != 0;
    c->open++;
    say_call(r);
}

static void dial(struct client *c)
{
    static const char upgrade[] =
        "GET / HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n"
        "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
        "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";

    c->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    CHECK(connect(c->fd, (void *)&address, address_len) == 0);
    put(c, upgrade, strlen(upgrade));
    c->phase = UPGRADING;
}

static void hang_up(struct client *c)
{
    if (c->phase != AWAY) {
        close(c->fd);
    }
    c->phase = AWAY;
    c->in_len = 0;
}

/* ---- what it hears ------------------------------------------------------ */

static const char *text_of(const json_t *message, const char *field)
{
    const char *text = json_string_value(json_object_get(message, field));

    return text != NULL ? text : "";
}

static bool is(const json_t *message, const char *type)
{
    return strcmp(text_of(message, "type"), type) == 0;
}

static void forget(struct request *r)
{
    r->client->open--;
    r->client = NULL;
}

static void repeat(struct request *r)
{
    r->repeats++;
    say_call(r);
    steer(r);
}

static void each_open(const struct client *c, void (*fn)(struct request *r))
{
    for (struct request *r = requests + 1; r <= requests + last_request; r++) {
        if (r->client == c) {
            fn(r);
        }
    }
}

/* Only a restart of the gateway ends a session here. */
static void on_welcome(struct client *c, const json_t *message)
{
    bool goes_on = json_is_true(json_object_get(message, "resumed"));

    HT_SIM_CHECK(sim, goes_on == (c->gateway_life == gateway_life));
    resumed += goes_on && c->open > 0;
    not_resumed += !goes_on && c->open > 0;
    snprintf(c->token, sizeof(c->token), "%s", text_of(message, "resume"));
    c->gateway_life = gateway_life;
    c->phase = goes_on ? CATCHING_UP : READY;
    if (goes_on) {
        say(c, json_pack("{s:s, s:s, s:o}", "to", "who", "payload", "",
                         "msg_id", json_sprintf("-%u", ++c->resumes)));
    } else {
        c->received = 0;
        each_open(c, forget);
    }
}

static void on_error(struct request *r, const char *code)
{
    r->failed = true;
    if (strcmp(code, "HT_ECANCELLED") == 0) {
        HT_SIM_CHECK(sim, r->cancelled);
        cancelled++;
    } else if (strcmp(code, "HT_EOVERLOAD") == 0) {
        HT_SIM_CHECK(sim, r->gives_up && r->got == r->items);
    } else {
        HT_SIM_CHECK(sim, !only_cuts);
        broken += r->got > 0;
    }
}

static void
on_answer(struct client *c, struct request *r, const json_t *message)
{
    /* A repeat that has crossed the end gets that end again. */
    if (r->answered) {
        HT_SIM_CHECK(sim, r->repeats-- > 0 && !is(message, "item"));
        HT_SIM_CHECK(sim, is(message, "error") == r->failed);
        return;
    }
    HT_SIM_CHECK(sim, r->client == c);
    if (is(message, "item")) {
        HT_SIM_CHECK(sim, r->got < r->demand);
        HT_SIM_CHECK(sim,
                     strtoul(text_of(message, "payload"), NULL, 10) == r->got);
        r->got++;
        return;
    }
    if (is(message, "error")) {
        on_error(r, text_of(message, "code"));
    } else {
        HT_SIM_CHECK(sim, is(message, r->items > 0 ? "ok" : "reply"));
        HT_SIM_CHECK(sim, r->begun && r->got == r->items);
        whole += r->items > 0;
    }
    r->answered = true;
    forget(r);
}

static void on_message(struct client *c, const json_t *message)
{
    long id = strtol(text_of(message, "msg_id"), NULL, 10);

    ht_sim_note(sim, "client %d gets %s %ld %s", (int)(c - clients),
                text_of(message, "type"), id, text_of(message, "code"));
    if (is(message, "welcome")) {
        on_welcome(c, message);
        return;
    }
    c->received++;
    if (id >= 0) {
        on_answer(c, request_at((uint64_t)id), message);
    } else if (-id == c->resumes) {
        each_open(c, repeat);
        c->phase = READY;
    }
}

/* These two return the number of bytes used; 0: more must come. */

static size_t take_upgrade(struct client *c)
{
    const char *end = memmem(c->in, c->in_len, "\r\n\r\n", 4);

    if (end == NULL) {
        return 0;
    }
    say(c, c->token[0] == '\0'
               ? json_pack("{s:s}", "type", "hello")
               : json_pack("{s:s, s:s, s:i}", "type", "resume", "resume",
                           c->token, "received", c->received));
    c->phase = GREETING;
    return (size_t)(end + 4 - c->in);
}

static size_t take_frame(struct client *c)
{
    const uint8_t *in = (const uint8_t *)c->in;
    size_t head = in[1] == 126 ? 4 : 2;
    size_t len = in[1] == 126 ? hti_get_be(in + 2, 2) : in[1];
    json_t *message;

    if (c->in_len < head + len) {
        return 0;
    }
    HT_SIM_CHECK(sim, in[0] == 0x81);
    message = json_loadb(c->in + head, len, 0, NULL);
    on_message(c, message);
    json_decref(message);
    return head + len;
}

/* A client notices at once that the gateway has ended. */
static void hear(struct client *c, size_t bytes_max)
{
    ssize_t n = recv(c->fd, c->in + c->in_len, bytes_max, 0);
    size_t used;

    HT_SIM_CHECK(sim, n > 0 || (n < 0 && errno == EAGAIN));
    c->in_len += n > 0 ? (size_t)n : 0;
    do {
        used = c->phase == UPGRADING ? take_upgrade(c) : take_frame(c);
        c->in_len -= used;
        memmove(c->in, c->in + used, c->in_len);
    } while (used > 0);
}

/* ---- a seed ------------------------------------------------------------- */

static void pass(unsigned ms)
{
    const struct gw_client *client;

    report_ready();
    ht_sim_run(sim, ms);
    for (unsigned i = 0; i < NODES; i++) {
        if (ht_sim_node(sim, i) != NULL) {
            collect_spans(ht_sim_node(sim, i));
        }
    }
    LIST_FOREACH (client, &gateway->loops[0].clients, entry) {
        held += !TAILQ_EMPTY(&client->streams_held) && client->conn != NULL;
    }
}

static void steer_by_chance(struct request *r)
{
    if (below(4) == 0) {
        r->demand += below(12);
        r->cancelled |= r->items > 0 && below(30) == 0;
        steer(r);
    }
}

/* It does not hang up before the welcome, which has its new token. */
static void act(struct client *c)
{
    if (c->phase >= CATCHING_UP && below(40) == 0) {
        hang_up(c);
    } else if (c->phase == READY && c->open < AT_ONCE && below(4) == 0) {
        unsigned items = below(5) == 0 ? 0 : 1 + below(60);

        begin(c, items, below(3) == 0 ? PLENTY : 1 + below(4));
    } else if (c->phase == READY) {
        each_open(c, steer_by_chance);
        say(c, json_pack("{s:s, s:i}", "type", "ack", "received", c->received));
    }
}

static void disturb(void)
{
    if (below(15) == 0) {
        ht_sim_fault(sim, only_cuts ? HT_FAULT_CUT : HT_FAULT_ANY);
    } else if (!only_cuts && below(150) == 0) {
        (below(2) ? ht_sim_kill : ht_sim_stop)(sim, GATE);
        HT_SIM_OK(sim, ht_sim_start(sim, GATE));
        for (struct client *c = clients; c < clients + CLIENTS; c++) {
            hang_up(c);
        }
    }
}

static void suffer(void)
{
    for (unsigned step = 0; step < STEPS; step++) {
        only_cuts = step < STEPS / 3;
        for (struct client *c = clients; c < clients + CLIENTS; c++) {
            if (c->phase != AWAY) {
                hear(c, 1 + below(2 * ITEM_BYTES_MAX));
                act(c);
            } else if (below(5) == 0) {
                dial(c);
            }
        }
        disturb();
        pass(below(40));
    }
}

static void demand_all(struct request *r)
{
    if (r->demand < PLENTY) {
        r->demand = PLENTY;
        steer(r);
    }
}

static void read_to_the_end(struct client *c)
{
    if (c->phase == AWAY) {
        dial(c);
    }
    for (unsigned i = 0; c->phase != READY || c->open > 0; i++) {
        HT_SIM_CHECK(sim, i < 3000);
        pass(20);
        hear(c, 2 * ITEM_BYTES_MAX);
        if (c->phase == READY) {
            each_open(c, demand_all);
        }
    }
}

/* Each client leaves a stream open, which must end with its session. */
static void leave(void)
{
    for (struct client *c = clients; c < clients + CLIENTS; c++) {
        begin(c, PLENTY, 1);
    }
    pass(1000);
    HT_SIM_CHECK(sim, writing == CLIENTS);
    for (struct client *c = clients; c < clients + CLIENTS; c++) {
        hang_up(c);
    }
    pass(GRACE_MS + 5000);
}

static void check_nothing_is_left(void)
{
    const struct gw_loop *loop = &gateway->loops[0];

    HT_SIM_CHECK(sim, writing == 0 && watches_count == 1);
    HT_SIM_CHECK(sim, LIST_EMPTY(&loop->clients) && gateway->away_bytes == 0);
    for (unsigned i = 0; i < GW_GAUGES; i++) {
        HT_SIM_CHECK(sim, loop->gauges[i] == 0);
    }
    sim_check_no_calls(sim);
}

static void run(ht_sim *cluster, void *)
{
    sim = cluster;
    last_request = 0;
    memset(clients, 0, sizeof(clients));
    suffer();
    ht_sim_heal(sim);
    pass(10000);
    for (struct client *c = clients; c < clients + CLIENTS; c++) {
        read_to_the_end(c);
    }
    leave();
    check_nothing_is_left();
    for (unsigned i = 1; i <= last_request; i++) {
        check_spans(&requests[i]);
    }
}

static const ht_sim_config config = {.nodes = NODES,
                                     .spared = 1,
                                     .settings =
                                         "[trace]\ncollector = http://x\n",
                                     .start = start,
                                     .stop = stop};

TEST(test_seeds)
{
    sim_test_faults(&config, 6, run);
    CHECK_OVER_SEEDS(whole > 0 && broken > 0 && cancelled > 0);
    CHECK_OVER_SEEDS(resumed > 0 && not_resumed > 0 && held > 0);
}

/* The signature would not do: it covers the log, which names the port. */
static unsigned chance_after_a_run(void)
{
    unsigned chance;

    CHECK_OK(ht_sim_new(&config, &sim));
    run(sim, NULL);
    chance = below(UINT32_MAX);
    ht_sim_free(sim);
    return chance;
}

TEST(test_a_seed_can_be_replayed)
{
    unsigned first = chance_after_a_run();

    CHECK(chance_after_a_run() == first);
}

CHECK_MAIN(NULL, NULL)

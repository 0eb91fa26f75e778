/* SPDX-License-Identifier: Apache-2.0 */
/* test_cuts.c - two real nodes under load, whose connections are cut at random
 * bytes.  Everything must arrive once and in order, and nobody hears of it.
 *
 * A relay stands between them.  HT_CUTS is the number of cuts: `make cuts` does
 * 10,000. */
#include <netinet/tcp.h>

#include "tests/node/fixture.h"

#define CUTS      40
#define BYTES_MAX 20000

/* ---- the relay ---------------------------------------------------------- */

struct relay {
    pthread_t thread;
    int listener, port, to_port;
    unsigned cuts_max;
    _Atomic unsigned cuts, passages;
    _Atomic bool stop;
};

/* One connection through the relay. */
struct passage {
    struct relay *relay;
    int client, server;
    uint64_t rng;
};

static uint64_t rnd(uint64_t *rng)
{
    uint64_t x = *rng;

    x ^= x << 13;
    x ^= x >> 7;
    x ^= x << 17;
    return *rng = x;
}

/* Passes up to left bytes on; returns how many, or -1 at the end. */
static ssize_t pass(int from, int to, uint64_t left)
{
    uint8_t buf[64 * 1024];
    ssize_t n = recv(from, buf, left < sizeof(buf) ? left : sizeof(buf), 0);

    for (ssize_t at = 0; at < n;) {
        ssize_t sent = send(to, buf + at, (size_t)(n - at), MSG_NOSIGNAL);

        if (sent <= 0) {
            return -1;
        }
        at += sent;
    }
    return n > 0 ? n : -1;
}

/* Some connections live for long, others end inside the handshake. */
static uint64_t lifetime(struct passage *p)
{
    if (atomic_load(&p->relay->cuts) >= p->relay->cuts_max) {
        return UINT64_MAX;
    }
    return 1 + rnd(&p->rng) % (rnd(&p->rng) % 8 == 0 ? 2000 : 1000000);
}

static void carry(struct passage *p)
{
    struct pollfd fds[2] = {{p->client, POLLIN, 0}, {p->server, POLLIN, 0}};
    struct linger reset = {.l_onoff = 1};
    uint64_t left = lifetime(p);
    const int yes = 1;

    /* As the nodes do; else the relay holds small frames back for 40 ms. */
    setsockopt(p->client, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
    setsockopt(p->server, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
    while (left > 0 && !atomic_load(&p->relay->stop)) {
        if (poll(fds, 2, 20) < 0) {
            return;
        }
        for (unsigned i = 0; i < 2; i++) {
            ssize_t n = (fds[i].revents & (POLLIN | POLLHUP)) == 0
                            ? 0
                            : pass(fds[i].fd, fds[!i].fd, left);

            if (n < 0) {
                return;
            }
            left -= (uint64_t)n;
        }
    }
    if (rnd(&p->rng) % 2 == 0) {
        setsockopt(p->client, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
        setsockopt(p->server, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    }
    atomic_fetch_add(&p->relay->cuts, 1);
}

static void *passage_main(void *arg)
{
    struct passage *p = arg;
    struct relay *relay = p->relay;

    carry(p);
    close(p->server);
    close(p->client);
    free(p);
    atomic_fetch_sub(&relay->passages, 1);
    return NULL;
}

static void *relay_main(void *arg)
{
    struct relay *r = arg;
    uint64_t rng = 88172645463325252u;

    while (!atomic_load(&r->stop)) {
        int client = accept(r->listener, NULL, NULL);
        struct passage *p = malloc(sizeof(*p));
        pthread_t thread;

        CHECK(p != NULL);
        if (client < 0) {
            free(p);
            continue;
        }
        *p = (struct passage){r, client, raw_connect(r->to_port), rnd(&rng)};
        atomic_fetch_add(&r->passages, 1);
        CHECK(pthread_create(&thread, NULL, passage_main, p) == 0);
        pthread_detach(thread);
    }
    return NULL;
}

static void relay_start(struct relay *r, int to_port, unsigned cuts)
{
    memset(r, 0, sizeof(*r));
    r->to_port = to_port;
    r->cuts_max = cuts;
    r->listener = raw_listen(&r->port);
    CHECK(pthread_create(&r->thread, NULL, relay_main, r) == 0);
}

static void relay_end(struct relay *r)
{
    atomic_store(&r->stop, true);
    shutdown(r->listener, SHUT_RDWR);
    pthread_join(r->thread, NULL);
    WAIT_FOR(atomic_load(&r->passages) == 0);
    close(r->listener);
}

/* ---- who sends and who counts ------------------------------------------- */

struct counter {
    _Atomic uint64_t next;
    _Atomic uint64_t wrong;
};

static ht_err counter_init(ht_actor *self, void *arg)
{
    ht_set_state(self, arg);
    return HT_OK;
}

static ht_err counter_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct counter *counter = ht_state(self);
    ht_bytes args = ht_msg_args(msg);
    uint64_t number;

    if (call.id != 0) {
        return ht_reply_ok(self, call, args.data, args.len);
    }
    memcpy(&number, args.data, sizeof(number));
    if (number != atomic_load(&counter->next) ||
        (args.len > 8 &&
         ((const uint8_t *)args.data)[args.len - 1] != (uint8_t)number)) {
        atomic_fetch_add(&counter->wrong, 1);
    }
    atomic_store(&counter->next, number + 1);
    return HT_OK;
}

static const ht_behavior counter_behavior = {
    .init = counter_init,
    .handle = counter_handle,
};

static void send_number(ht_node *node, ht_ref to, uint64_t number)
{
    static uint8_t bytes[BYTES_MAX];
    const struct timespec pause = {.tv_nsec = 100000};
    uint64_t rng = number * UINT64_C(0x9e3779b97f4a7c15) + 1;
    size_t len = 8 + rnd(&rng) % (rng % 16 == 0 ? BYTES_MAX - 8 : 200);
    ht_err err;

    bytes[len - 1] = (uint8_t)number;
    memcpy(bytes, &number, sizeof(number));
    while ((err = ht_cast(node, to, "Number", bytes, len)) == HT_EBUSY) {
        nanosleep(&pause, NULL);
    }
    CHECK_OK(err);
}

/* ---- how long links were broken ----------------------------------------- */

#define RESUME_MS_MAX 1000

struct resumes {
    _Atomic unsigned count, by_ms[RESUME_MS_MAX + 1];
};

static void
note_resume(ht_log_level, const char *id, const char *text, void *arg)
{
    struct resumes *resumes = arg;

    if (getenv("TEST_LOG") != NULL) {
        fprintf(stderr, "%s %s\n", id, text);
    }
    if (strcmp(id, "HT-NODE-RESUMED") == 0) {
        unsigned long ms = strtoul(strrchr(text, '=') + 1, NULL, 10);

        resumes->by_ms[ms < RESUME_MS_MAX ? ms : RESUME_MS_MAX]++;
        resumes->count++;
    }
}

static unsigned percentile(const struct resumes *resumes, unsigned percent)
{
    unsigned ms = 0, sum = resumes->by_ms[0];

    while (ms < RESUME_MS_MAX && sum * 100 < resumes->count * percent) {
        sum += resumes->by_ms[++ms];
    }
    return ms;
}

static void run(ht_encryption encryption, bool both_dial)
{
    const char *wanted = getenv("HT_CUTS");
    unsigned cuts = wanted == NULL ? CUTS : (unsigned)atoi(wanted);
    struct resumes resumes = {};
    ht_config ca = node_config("a", encryption, NULL);
    ht_config cb = node_config("b", encryption, NULL);
    struct counter counter = {};
    struct relay to_b, to_a;
    ht_node *a, *b;
    uint64_t sent = 0;
    char address[64];
    ht_ref ref, peer;

    ca.log = cb.log = note_resume;
    ca.log_arg = cb.log_arg = &resumes;
    ca.silence_ms = cb.silence_ms = 60000; /* the machine may be slow */
    cb.mailbox_messages_max = 1000000;
    cb.mailbox_bytes_max = 1 << 30;
    a = node_start(&ca);
    b = node_start(&cb);
    CHECK_OK(ht_spawn(b,
                      &(ht_actor_spec){.behavior = &counter_behavior,
                                       .arg = &counter,
                                       .name = "counter"},
                      &ref));
    relay_start(&to_b, ht_node_port(b), cuts);
    relay_start(&to_a, ht_node_port(a), cuts);
    snprintf(address, sizeof(address), "127.0.0.1:%d", to_b.port);
    CHECK_OK(ht_connect(a, address, NULL));
    if (both_dial) {
        snprintf(address, sizeof(address), "127.0.0.1:%d", to_a.port);
        CHECK_OK(ht_connect(b, address, NULL));
    }
    WAIT_FOR(!ht_ref_is_none(ht_find(a, "counter")));
    peer = ht_find(a, "counter");
    while (atomic_load(&to_a.cuts) + atomic_load(&to_b.cuts) < cuts) {
        send_number(a, peer, sent++);
        if (sent % 1000 == 0) {
            ht_reply reply;

            CHECK_OK(ht_call_wait(a, peer, "Echo", "x", 1, 60000, &reply));
            ht_reply_fini(&reply);
        }
    }
    WAIT_FOR(atomic_load(&counter.next) == sent);
    CHECK(atomic_load(&counter.wrong) == 0);
    print_message("%u cuts, %llu casts; resumed in %u ms (p50), %u ms (p99)\n",
                  cuts, (unsigned long long)sent, percentile(&resumes, 50),
                  percentile(&resumes, 99));
    relay_end(&to_a);
    relay_end(&to_b);
    ht_node_free(a);
    ht_node_free(b);
}

TEST(test_plain)
{
    run(HT_ENCRYPT_NONE, false);
}

TEST(test_cookie)
{
    run(HT_ENCRYPT_COOKIE, false);
}

TEST(test_both_nodes_dial)
{
    run(HT_ENCRYPT_COOKIE, true);
}

CHECK_MAIN(NULL, NULL)

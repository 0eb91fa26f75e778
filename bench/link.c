/* SPDX-License-Identifier: Apache-2.0 */
/* link.c - actors on two nodes in two processes over loopback.
 *
 * - `link rpc SIZE SECONDS ENC WAIT CALLERS` prints p50 and p99 in us, and the
 *   calls a second.
 * - `link paced RATE SECONDS ENC` makes RATE calls of 64 B a second at even
 *   intervals.  It prints the processor time of both nodes in % of a core.
 * - `link cast SIZE SECONDS ENC` prints the messages a second.  The receiver
 *   counts them, and checks the number and the end of each.
 * - `link beside SIZE SECONDS ENC WORK` makes calls of 64 B beside casts that
 *   fill the link, and whose receiver works WORK us for each.  It also prints
 *   the rate of the casts over the rate that they have alone.
 * - `link connect COUNT ENC` prints the time from a dial until it is ready.
 * - `link memory PEERS ENC` prints the resident bytes for a connected peer.
 *
 * ENC: none or cookie for TCP, unix or unix-cookie for a Unix socket, or socket
 * for a Unix socket without shared memory.  WAIT: default, spin (poll before
 * sleeping, long enough to stay awake), block (never poll), or one (never poll,
 * both on one processor).  The last three pin each node to a processor.
 * Schedulers, timeouts and mailboxes are the defaults, unless the variable
 * SCHEDULERS has a number.
 */
#include <signal.h>
#include <stdatomic.h>

#include "bench/node.h"

static int server_cpu = -1; /* where to pin the server; the client on 0 */
static uint64_t work_us;    /* of the sink, for each cast */

/* ---- the server's process ----------------------------------------------- */

static uint64_t sink_count;

/* A cast's first bytes are its number, the last says so again. */
static void stamp(uint8_t *payload, size_t size, uint64_t number)
{
    memcpy(payload, &number, sizeof(number));
    payload[size - 1] = (uint8_t)(number % 251);
}

static void check_stamp(ht_bytes args)
{
    uint64_t number = 0;

    if (args.len > sizeof(number)) {
        memcpy(&number, args.data, sizeof(number));
    }
    if (args.len <= sizeof(number) || number != sink_count ||
        ((const uint8_t *)args.data)[args.len - 1] != number % 251) {
        fprintf(stderr, "link: not message %llu\n",
                (unsigned long long)sink_count);
        exit(1);
    }
}

static ht_err server_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_bytes args = ht_msg_args(msg);

    if (call.id == 0) {
        uint64_t until = work_us > 0 ? now_ns() + work_us * 1000 : 0;

        check_stamp(args);
        sink_count++;
        while (work_us > 0 && now_ns() < until) {
        }
        return HT_OK;
    }
    if (strcmp(ht_msg_variant(msg), "count") == 0) {
        return ht_reply_ok(self, call, &sink_count, sizeof(sink_count));
    }
    return ht_reply_ok(self, call, args.data, args.len);
}

static void serve(ht_node *node)
{
    static const ht_behavior behavior = {.handle = server_handle};
    ht_actor_spec spec = {.behavior = &behavior, .name = "server"};
    ht_ref ref;

    must(ht_spawn(node, &spec, &ref), "spawn");
    spec.name = "sink";
    must(ht_spawn(node, &spec, &ref), "spawn");
}

/* ---- one at a time, by some callers ------------------------------------- */

static struct {
    ht_ref to;
    uint8_t *payload;
    size_t size;
    uint64_t start, end;
    bool paced; /* otherwise each call follows the answer to the last */
    uint32_t *samples;
    _Atomic size_t count;
    _Atomic int running;
    _Atomic size_t failed;
} rpc;

static void rpc_next(ht_actor *self);

static void rpc_done(ht_actor *self, const ht_reply *reply, void *arg)
{
    uint64_t t = now_ns();
    uint64_t sent = (uint64_t)(uintptr_t)arg;

    if (reply->err != HT_OK || reply->len != rpc.size ||
        memcmp(reply->data, rpc.payload, rpc.size) != 0) {
        atomic_fetch_add(&rpc.failed, 1);
    } else if (sent >= rpc.start) {
        size_t i = atomic_fetch_add(&rpc.count, 1);
        if (i < SAMPLES_MAX) {
            rpc.samples[i] = (uint32_t)(t - sent);
        }
    }
    if (t < rpc.end && !rpc.paced) {
        rpc_next(self);
    } else if (!rpc.paced) {
        atomic_fetch_sub(&rpc.running, 1);
    }
}

static void rpc_next(ht_actor *self)
{
    ht_err err = ht_call_async(self, rpc.to, "echo", rpc.payload, rpc.size, 0,
                               rpc_done, (void *)(uintptr_t)now_ns(), NULL);

    if (err != HT_OK) {
        atomic_fetch_add(&rpc.failed, 1);
        atomic_fetch_sub(&rpc.running, 1);
    }
}

static ht_err rpc_handle(ht_actor *self, const ht_msg *, ht_call)
{
    rpc_next(self);
    return HT_OK;
}

static void wait_while(_Atomic int *running)
{
    struct timespec nap = {.tv_nsec = 20000000};

    while (atomic_load(running) > 0) {
        nanosleep(&nap, NULL);
    }
}

/* Returns false if a call failed.  The percentiles are in us. */
static bool measure_calls(
    ht_node *node, double seconds, int callers, double ret_us[2], double *ret_s)
{
    static const ht_behavior behavior = {.handle = rpc_handle};
    size_t n;
    size_t kept;

    rpc.samples = calloc(SAMPLES_MAX, sizeof(*rpc.samples));
    rpc.start = now_ns() + 200000000u;
    rpc.end = rpc.start + (uint64_t)(seconds * 1e9);
    atomic_store(&rpc.count, 0);
    atomic_store(&rpc.running, callers);
    for (int i = 0; i < callers; i++) {
        ht_ref ref;
        must(ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &ref),
             "spawn");
        must(ht_cast(node, ref, "go", NULL, 0), "go");
    }
    wait_while(&rpc.running);
    n = atomic_load(&rpc.count);
    kept = n < SAMPLES_MAX ? n : SAMPLES_MAX;
    ret_us[0] = percentile(rpc.samples, kept, 0.5);
    ret_us[1] = percentile(rpc.samples, kept, 0.99);
    *ret_s = (double)n / seconds;
    free(rpc.samples);
    if (atomic_load(&rpc.failed) != 0) {
        fprintf(stderr, "link: %zu calls failed\n", atomic_load(&rpc.failed));
        return false;
    }
    return true;
}

static void rpc_payload(size_t size)
{
    rpc.size = size;
    rpc.payload = malloc(size + 1);
    memset(rpc.payload, 'x', size + 1);
}

static int run_rpc(size_t size, double seconds, int callers)
{
    ht_node *node;
    double us[2];
    double calls_s;
    struct server server = server_start(serve, server_cpu);

    node = client_of(&server);
    rpc.to = ht_find(node, "server");
    rpc_payload(size);
    if (!measure_calls(node, seconds, callers, us, &calls_s)) {
        return 1;
    }
    printf("p50_us=%.2f p99_us=%.2f calls_s=%.0f\n", us[0], us[1], calls_s);
    ht_node_free(node);
    server_stop(&server);
    free(rpc.payload);
    return 0;
}

/* ---- at a modest rate --------------------------------------------------- */

static ht_err on_beats(ht_actor *self, int fd, int, void *)
{
    char beats[64];

    for (ssize_t n = read(fd, beats, sizeof(beats));
         n > 0 && now_ns() < rpc.end; n--) {
        rpc_next(self);
    }
    return HT_OK;
}

static ht_err paced_init(ht_actor *self, void *arg)
{
    return ht_watch(self, *(int *)arg, HT_READ, on_beats, NULL);
}

static double cpu_seconds(pid_t pid)
{
    struct timespec used = {};
    clockid_t clock;

    if (clock_getcpuclockid(pid, &clock) == 0) {
        clock_gettime(clock, &used);
    }
    return (double)used.tv_sec + (double)used.tv_nsec / 1e9;
}

static int run_paced(uint64_t rate, double seconds)
{
    static const ht_behavior behavior = {.init = paced_init,
                                         .handle = rpc_handle};
    struct server server;
    ht_node *node;
    double used;
    int beats[2];
    pid_t drummer;

    must(pipe(beats) == 0 ? HT_OK : HT_EIO, "pipe");
    drummer = fork();
    if (drummer == 0) {
        close(beats[0]);
        beat(beats[1], rate);
        _exit(0);
    }
    server = server_start(serve, server_cpu);
    node = client_of(&server);
    rpc.to = ht_find(node, "server");
    rpc_payload(64);
    rpc.samples = calloc(SAMPLES_MAX, sizeof(*rpc.samples));
    rpc.paced = true;
    rpc.start = now_ns() + 200000000u;
    rpc.end = rpc.start + (uint64_t)(seconds * 1e9);
    must(ht_spawn(node, &(ht_actor_spec){.behavior = &behavior, .arg = beats},
                  NULL),
         "spawn");
    usleep(200000);
    used = -cpu_seconds(getpid()) - cpu_seconds(server.pid);
    usleep((useconds_t)(seconds * 1e6));
    used += cpu_seconds(getpid()) + cpu_seconds(server.pid);
    must(rpc.failed == 0 ? HT_OK : HT_EFAILED, "call");
    ht_node_free(node);
    server_stop(&server);
    kill(drummer, SIGKILL);
    waitpid(drummer, NULL, 0);
    printf("percent=%.1f p50_us=%.2f calls_s=%.0f\n", 100 * used / seconds,
           percentile(rpc.samples, rpc.count, 0.5),
           (double)rpc.count / seconds);
    free(rpc.samples);
    free(rpc.payload);
    return 0;
}

/* ---- one way ------------------------------------------------------------ */

static struct {
    ht_ref to;
    uint8_t *payload;
    size_t size;
    uint64_t end;
    uint64_t sent;
    _Atomic uint64_t told; /* sent, for other threads */
    _Atomic int running;
} stream;

/* Send until the outbox refuses, or for a while; then let others run. */
static ht_err stream_some(ht_actor *self)
{
    ht_node *node = ht_actor_node(self);

    atomic_store_explicit(&stream.told, stream.sent, memory_order_relaxed);
    if (now_ns() >= stream.end) {
        atomic_store(&stream.running, 0);
        return HT_OK;
    }
    for (int i = 0; i < 512; i++) {
        ht_err err;

        stamp(stream.payload, stream.size, stream.sent);
        err = ht_cast(node, stream.to, "data", stream.payload, stream.size);
        if (err == HT_EBUSY) {
            return ht_notify_writable(self, stream.to);
        }
        if (err != HT_OK) {
            return err;
        }
        stream.sent++;
    }
    return ht_cast(node, ht_self(self), "more", NULL, 0);
}

static ht_err stream_handle(ht_actor *self, const ht_msg *, ht_call)
{
    return stream_some(self);
}

static ht_err stream_event(ht_actor *self, const ht_event *)
{
    return stream_some(self);
}

static void stream_end(ht_actor *, const ht_exit *why)
{
    if (why->kind == HT_EXIT_FAILED) {
        fprintf(stderr, "link: sender failed: %s\n", why->text);
    }
    atomic_store(&stream.running, 0);
}

static void stream_start(ht_node *node, size_t size, double seconds)
{
    static const ht_behavior behavior = {.handle = stream_handle,
                                         .on_event = stream_event,
                                         .terminate = stream_end};
    ht_ref ref;

    stream.size = size;
    stream.payload = calloc(1, size + 1);
    atomic_store(&stream.running, 1);
    must(ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &ref),
         "spawn");
    stream.end = now_ns() + (uint64_t)(seconds * 1e9);
    must(ht_cast(node, ref, "go", NULL, 0), "go");
}

/* Waits until the target has counted every cast. */
static bool all_received(ht_node *node)
{
    uint64_t got = 0;
    ht_reply reply;

    /* A call of an ordinary thread has no order with the casts: ask until all
     * are there. */
    do {
        ht_err err =
            ht_call_wait(node, stream.to, "count", NULL, 0, 60000, &reply);

        if (err == HT_EBUSY || err == HT_EOVERLOAD) {
            ht_reply_fini(&reply);
            usleep(100);
            continue;
        }
        must(err, "count");
        memcpy(&got, reply.data, sizeof(got));
        ht_reply_fini(&reply);
    } while (got < stream.sent && now_ns() < stream.end + 60000000000u);
    if (got != stream.sent) {
        fprintf(stderr, "link: sent %llu, received %llu\n",
                (unsigned long long)stream.sent, (unsigned long long)got);
    }
    return got == stream.sent;
}

static int run_cast(size_t size, double seconds)
{
    ht_node *node;
    uint64_t start_ns;
    uint64_t took;
    struct server server = server_start(serve, server_cpu);

    node = client_of(&server);
    stream.to = ht_find(node, "server");
    start_ns = now_ns();
    stream_start(node, size, seconds);
    wait_while(&stream.running);
    if (!all_received(node)) {
        return 1;
    }
    took = now_ns() - start_ns;
    ht_node_free(node);
    server_stop(&server);
    printf("msgs_s=%.0f mb_s=%.0f cpu_ns=%.0f\n",
           (double)stream.sent / ((double)took / 1e9),
           (double)stream.sent * (double)size / ((double)took / 1e3),
           cpu_ns() / (double)stream.sent);
    free(stream.payload);
    return 0;
}

/* ---- a call beside casts ------------------------------------------------ */

/* Casts per second, since it was asked last. */
static double stream_rate(void)
{
    static uint64_t then_ns, sent_then;
    uint64_t ns = now_ns() - then_ns, sent = stream.told - sent_then;

    then_ns += ns;
    sent_then += sent;
    return (double)sent * 1e9 / (double)ns;
}

static int run_beside(size_t size, double seconds)
{
    ht_node *node;
    double beside[2];
    double calls_s, casts_s, casts_alone;
    struct server server = server_start(serve, server_cpu);

    node = client_of(&server);
    rpc.to = ht_find(node, "server");
    stream.to = ht_find(node, "sink");
    rpc_payload(64);
    stream_start(node, size, 2 * seconds + 0.5);
    usleep(100000);
    (void)stream_rate();
    usleep((useconds_t)(seconds * 1e6));
    casts_alone = stream_rate();
    if (!measure_calls(node, seconds, 1, beside, &calls_s)) {
        return 1;
    }
    casts_s = stream_rate();
    wait_while(&stream.running);
    if (!all_received(node)) {
        return 1;
    }
    printf("p50_us=%.2f p99_us=%.2f casts_s=%.0f of_alone=%.2f\n", beside[0],
           beside[1], casts_s, casts_s / casts_alone);
    ht_node_free(node);
    server_stop(&server);
    free(rpc.payload);
    free(stream.payload);
    return 0;
}

/* ---- connecting --------------------------------------------------------- */

static int run_connect(size_t count)
{
    uint32_t *samples = calloc(count, sizeof(*samples));
    ht_node *node;
    struct server server = server_start(serve, server_cpu);

    for (size_t i = 0; i < count; i++) {
        uint64_t t;
        node = start("client", 0, 1);
        t = now_ns();
        connect_to(node, server.port);
        samples[i] = (uint32_t)(now_ns() - t);
        ht_node_free(node);
    }
    printf("p50_us=%.2f\n", percentile(samples, count, 0.5));
    server_stop(&server);
    free(samples);
    return 0;
}

/* ---- memory ------------------------------------------------------------- */

/* One process with `count` nodes that all dial the server: the server's growth
 * is the cost of an accepted peer. */
static int run_memory(size_t count)
{
    ht_node **nodes = calloc(count, sizeof(*nodes));
    long before;
    long after;
    struct server server = server_start(serve, server_cpu);

    for (size_t i = 0; i < count; i++) {
        char name[32];
        snprintf(name, sizeof(name), "client%zu", i);
        nodes[i] = start(name, 0, 1);
    }
    /* The first connection pays for what all share. */
    connect_to(nodes[0], server.port);
    before = resident(server.pid);
    for (size_t i = 1; i < count; i++) {
        connect_to(nodes[i], server.port);
    }
    after = resident(server.pid);
    printf("bytes_peer=%.0f\n", (double)(after - before) / (double)(count - 1));
    for (size_t i = 0; i < count; i++) {
        ht_node_free(nodes[i]);
    }
    server_stop(&server);
    free(nodes);
    return 0;
}

static int usage(void)
{
    fprintf(stderr,
            "usage: link rpc SIZE SECONDS ENC default|block|spin|one CALLERS\n"
            "       link paced RATE SECONDS ENC\n"
            "       link cast SIZE SECONDS ENC\n"
            "       link beside SIZE SECONDS ENC WORK_US\n"
            "       link connect COUNT none|cookie\n"
            "       link memory PEERS none|cookie\n"
            "ENC is none, cookie, unix, unix-cookie or socket.\n");
    return 2;
}

int main(int argc, char **argv)
{
    const char *count = getenv("SCHEDULERS");

    schedulers = count != NULL ? (unsigned)atoi(count) : 0;
    spin_us = 0;
    if (argc == 5 && strcmp(argv[1], "paced") == 0 && set_encryption(argv[4]) &&
        atol(argv[2]) > 1) {
        return run_paced((uint64_t)atol(argv[2]), atof(argv[3]));
    }
    if (argc == 7 && strcmp(argv[1], "rpc") == 0 && set_encryption(argv[4])) {
        if (strcmp(argv[5], "default") != 0) {
            spin_us = strcmp(argv[5], "spin") == 0 ? 1000 : HT_INFINITE;
            server_cpu = strcmp(argv[5], "one") == 0 ? 0 : 1;
            pin(0);
        }
        return run_rpc((size_t)atol(argv[2]), atof(argv[3]), atoi(argv[6]));
    }
    if (argc == 5 && strcmp(argv[1], "cast") == 0 && set_encryption(argv[4]) &&
        atol(argv[2]) > (long)sizeof(uint64_t)) {
        return run_cast((size_t)atol(argv[2]), atof(argv[3]));
    }
    if (argc == 6 && strcmp(argv[1], "beside") == 0 &&
        set_encryption(argv[4]) && atol(argv[2]) > (long)sizeof(uint64_t)) {
        work_us = (uint64_t)atol(argv[5]);
        return run_beside((size_t)atol(argv[2]), atof(argv[3]));
    }
    if (argc == 4 && strcmp(argv[1], "connect") == 0 &&
        set_encryption(argv[3])) {
        return run_connect((size_t)atol(argv[2]));
    }
    if (argc == 4 && strcmp(argv[1], "memory") == 0 &&
        set_encryption(argv[3])) {
        return run_memory((size_t)atol(argv[2]));
    }
    return usage();
}

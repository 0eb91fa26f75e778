/* SPDX-License-Identifier: Apache-2.0 */
/* local.c - actors of one node, on as many schedulers as there are cores, or
 * as SCHEDULERS in the environment says.  OTEL_EXPORTER_OTLP_ENDPOINT turns
 * tracing on, and TRACE_ONE_IN is its sampling rate.
 *
 *   local pingpong SECONDS         two actors, one message: ns a round trip
 *   local ring SECONDS TOKENS      a thousand actors in a ring: ns a hop
 *   local fanin SECONDS SENDERS [STEPS]
 *                                  to one actor: messages/s; a sender computes
 *                                  so many steps of 1 or 2 ns for each
 *   local second SECONDS SENDERS [STEPS]
 *                                  the same on one scheduler and on two, by
 *                                  turns: the median ratio of their rates
 *   local call SECONDS             one caller: p50 in us, calls/s
 *   local straight SECONDS CALLS   so many calls for each message, by callbacks
 *                                  and by a handler that waits: ns a call
 *   local idle COUNT               so many actors started: s, bytes each
 *   local used COUNT               their bytes when called, named and grouped
 *   local cancel COUNT             one of so many timers cancelled: ns
 *   local demonitor COUNT          one of so many monitors removed: ns with
 *                                  empty caches, if it was just made, and if
 *                                  all are removed
 *
 * Every message has 64 bytes, and a number that whoever gets it checks.
 */
#include <semaphore.h>
#include <string.h>

#include <hardtack.h>

#include "bench/measure.h"

#define SIZE        64
#define RING        1000
#define SENDERS_MAX 128

struct message {
    uint64_t number, from;
    uint8_t rest[SIZE - 16];
};

/* In a cache line of its own, or the cores would wait for the benchmark. */
struct counter {
    alignas(64) uint64_t n;
};

static ht_node *node;
static uint64_t end_ns;
static sem_t ended;

static void must(ht_err err, const char *what)
{
    if (err != HT_OK) {
        fprintf(stderr, "local: %s: %s %s\n", what, ht_strerror(err),
                ht_start_error());
        exit(1);
    }
}

static void start_node(unsigned schedulers)
{
    const char *one_in = getenv("TRACE_ONE_IN");
    const ht_config config = {.name = "local",
                              .threads = schedulers,
                              .trace_one_in =
                                  one_in != NULL ? (uint32_t)atoi(one_in) : 0};

    must(ht_node_start(&config, &node), "start");
}

static ht_ref
spawn(const ht_behavior *behavior, void *arg, uint32_t mailbox_messages)
{
    const ht_actor_spec spec = {.behavior = behavior,
                                .arg = arg,
                                .mailbox_messages_max = mailbox_messages,
                                .mailbox_bytes_max = mailbox_messages * 1024};
    ht_ref ref;

    must(ht_spawn(node, &spec, &ref), "spawn");
    return ref;
}

static void cast(ht_ref to, const struct message *m)
{
    must(ht_cast(node, to, "m", m, sizeof(*m)), "cast");
}

static struct message message_of(const ht_msg *msg)
{
    ht_bytes args = ht_msg_args(msg);
    struct message m;

    if (args.len != sizeof(m)) {
        fprintf(stderr, "local: a message of %zu bytes\n", args.len);
        exit(1);
    }
    memcpy(&m, args.data, sizeof(m));
    return m;
}

static void expect(uint64_t got, uint64_t want)
{
    if (got != want) {
        fprintf(stderr, "local: message %llu where %llu was due\n",
                (unsigned long long)got, (unsigned long long)want);
        exit(1);
    }
}

static void start(double seconds)
{
    end_ns = now_ns() + (uint64_t)(seconds * 1e9);
}

static void wait_for_ends(unsigned count)
{
    while (count > 0) {
        count -= sem_wait(&ended) == 0;
    }
}

/* ---- two actors, and a ring of them --------------------------------------
 *
 * Each passes what it gets to the next, and counts; the first one looks at the
 * clock now and then, and lets the tokens end. */

struct member {
    alignas(64) ht_ref next;
    uint64_t passed;
    uint64_t look; /* at the clock each time so many were passed; 0: never */
};

static struct member members[RING];
static unsigned tokens;
static struct counter seen[SENDERS_MAX]; /* of each token, hops */

static ht_err pass(ht_actor *self, const ht_msg *msg, ht_call)
{
    struct member *me = ht_state(self);
    struct message m = message_of(msg);

    /* A token is in one place at a time: no two write its count at once. */
    expect(m.number, seen[m.from].n);
    seen[m.from].n++;
    me->passed++;
    if (me->look != 0 && me->passed % me->look == 0 && now_ns() >= end_ns) {
        sem_post(&ended);
        return HT_OK;
    }
    m.number++;
    cast(me->next, &m);
    return HT_OK;
}

static void run_ring(double seconds, unsigned size, unsigned count)
{
    static const ht_behavior behavior = {.handle = pass};
    ht_ref refs[RING];
    uint64_t hops = 0, passed = 0, began;

    for (unsigned i = 0; i < size; i++) {
        refs[i] = spawn(&behavior, &members[i], 0);
        members[i].look = i > 0 ? 0 : size == 2 ? 64 : 1;
    }
    for (unsigned i = 0; i < size; i++) {
        members[i].next = refs[(i + 1) % size];
    }
    tokens = count;
    start(seconds);
    began = now_ns();
    for (unsigned i = 0; i < tokens; i++) {
        struct message m = {.from = i};

        cast(refs[(uint64_t)i * size / tokens], &m);
    }
    wait_for_ends(tokens);
    began = now_ns() - began;
    for (unsigned i = 0; i < tokens; i++) {
        hops += seen[i].n;
    }
    for (unsigned i = 0; i < size; i++) {
        passed += members[i].passed;
    }
    expect(passed, hops);
    printf("hop_ns=%.1f messages=%.0f\n", (double)began / (double)hops,
           (double)hops);
    if (size == 2) {
        printf("round_ns=%.1f\n", 2 * (double)began / (double)hops);
    }
}

/* ---- many to one -------------------------------------------------------- */

static struct {
    ht_ref sink;
    unsigned steps;
    struct counter sent[SENDERS_MAX];
    uint64_t got[SENDERS_MAX];
} fan;

static ht_err sink_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct message m;

    if (call.id != 0) {
        return ht_reply_ok(self, call, fan.got, sizeof(fan.got));
    }
    m = message_of(msg);
    expect(m.number, fan.got[m.from]);
    fan.got[m.from]++;
    return HT_OK;
}

static uint8_t compute(uint64_t x)
{
    for (unsigned i = 0; i < fan.steps; i++) {
        x = x * x + i;
    }
    return (uint8_t)(x >> 56);
}

static ht_err send_some(ht_actor *self, uint64_t from)
{
    struct message m = {.from = from};

    if (now_ns() >= end_ns) {
        sem_post(&ended);
        return HT_OK;
    }
    for (int i = 0; i < 256; i++) {
        ht_err err;

        m.number = fan.sent[from].n;
        m.rest[0] = compute(m.number);
        err = ht_cast(node, fan.sink, "m", &m, sizeof(m));
        if (err == HT_EBUSY) {
            return ht_notify_writable(self, fan.sink);
        }
        must(err, "cast");
        fan.sent[from].n++;
    }
    return ht_cast(node, ht_self(self), "more", NULL, 0);
}

static ht_err sender_handle(ht_actor *self, const ht_msg *, ht_call)
{
    return send_some(self, (uint64_t)(uintptr_t)ht_state(self));
}

static ht_err sender_event(ht_actor *self, const ht_event *)
{
    return send_some(self, (uint64_t)(uintptr_t)ht_state(self));
}

/* Returns messages/s. */
static double fan_in(double seconds, unsigned senders)
{
    static const ht_behavior sink = {.handle = sink_handle};
    static const ht_behavior sender = {.handle = sender_handle,
                                       .on_event = sender_event};
    uint64_t total = 0, got, began;
    ht_reply reply;

    memset(fan.sent, 0, sizeof(fan.sent));
    memset(fan.got, 0, sizeof(fan.got));
    fan.sink = spawn(&sink, NULL, 16384);
    start(seconds);
    began = now_ns();
    for (unsigned i = 0; i < senders; i++) {
        ht_ref ref = spawn(&sender, (void *)(uintptr_t)i, 0);

        must(ht_cast(node, ref, "go", NULL, 0), "go");
    }
    wait_for_ends(senders);
    do {
        got = total = 0;
        must(ht_call_wait(node, fan.sink, "count", NULL, 0, 60000, &reply),
             "count");
        for (unsigned i = 0; i < senders; i++) {
            uint64_t n;

            memcpy(&n, (const char *)reply.data + i * sizeof(n), sizeof(n));
            got += n;
            total += fan.sent[i].n;
        }
        ht_reply_fini(&reply);
    } while (got < total && now_ns() < end_ns + 60000000000u);
    began = now_ns() - began;
    expect(got, total);
    return (double)got / ((double)began / 1e9);
}

#define PAIR_S 0.2

/* Two processes differ by more than the schedulers do: the speed of the host
 * changes, and so does the order of the blocks in a new heap. */
static void run_second(double seconds, unsigned senders)
{
    size_t pairs = 1 + (size_t)(seconds / PAIR_S);
    uint32_t *permille = calloc(pairs, sizeof(*permille));

    for (size_t pair = 0; pair < pairs; pair++) {
        double rates[2];

        for (size_t i = pair; i < pair + 2; i++) {
            ht_node_free(node);
            start_node(1 + i % 2);
            rates[i % 2] = fan_in(PAIR_S / 2, senders);
        }
        permille[pair] = (uint32_t)(1000 * rates[1] / rates[0] + 0.5);
    }
    printf("two_over_one=%.3f\n", percentile(permille, pairs, 0.5));
    free(permille);
}

/* ---- calls -------------------------------------------------------------- */

static struct {
    ht_ref to;
    struct message m;
    uint64_t sent_ns, calls;
    uint32_t *samples;
} rpc;

static ht_err echo(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_bytes args = ht_msg_args(msg);

    return ht_reply_ok(self, call, args.data, args.len);
}

static void call_next(ht_actor *self);

static void called(ht_actor *self, const ht_reply *reply, void *)
{
    uint64_t t = now_ns();

    must(reply->err, "call");
    if (reply->len != SIZE || memcmp(reply->data, &rpc.m, SIZE) != 0) {
        fprintf(stderr, "local: another answer\n");
        exit(1);
    }
    if (rpc.calls < SAMPLES_MAX) {
        rpc.samples[rpc.calls] = (uint32_t)(t - rpc.sent_ns);
    }
    rpc.calls++;
    if (t < end_ns) {
        call_next(self);
    } else {
        sem_post(&ended);
    }
}

static void call_next(ht_actor *self)
{
    rpc.m.number++;
    rpc.sent_ns = now_ns();
    must(ht_call_async(self, rpc.to, "m", &rpc.m, SIZE, HT_INFINITE, called,
                       NULL, NULL),
         "call");
}

static ht_err caller_handle(ht_actor *self, const ht_msg *, ht_call)
{
    call_next(self);
    return HT_OK;
}

static void run_call(double seconds)
{
    static const ht_behavior server = {.handle = echo};
    static const ht_behavior caller = {.handle = caller_handle};
    uint64_t began;

    rpc.samples = calloc(SAMPLES_MAX, sizeof(*rpc.samples));
    rpc.to = spawn(&server, NULL, 0);
    start(seconds);
    began = now_ns();
    must(ht_cast(node, spawn(&caller, NULL, 0), "go", NULL, 0), "go");
    wait_for_ends(1);
    began = now_ns() - began;
    printf("p50_us=%.3f calls_s=%.0f\n",
           percentile(rpc.samples,
                      rpc.calls < SAMPLES_MAX ? rpc.calls : SAMPLES_MAX, 0.5),
           (double)rpc.calls / ((double)began / 1e9));
    free(rpc.samples);
}

/* ---- calls by callbacks, and in a straight line ------------------------- */

#define SLICE 1000 /* calls; then it is the other caller's turn */

static struct {
    ht_ref callers[2]; /* by callbacks, waiting */
    uint32_t *ns[2];   /* of each slice */
    unsigned calls, slices;
} line;

/* False: it was the last answer for this message. */
static bool take_answer(const ht_reply *reply)
{
    must(reply->err, "call");
    expect(reply->len == SIZE && memcmp(reply->data, &rpc.m, SIZE) == 0, true);
    if (++rpc.m.number % line.calls != 0) {
        return true;
    }
    if (rpc.m.number % SLICE == 0) {
        line.ns[line.slices % 2][line.slices / 2] =
            (uint32_t)(now_ns() - rpc.sent_ns);
        line.slices++;
        rpc.sent_ns = now_ns();
    }
    if (line.slices < 2 ||
        (rpc.sent_ns < end_ns && line.slices < SAMPLES_MAX)) {
        cast(line.callers[line.slices % 2], &rpc.m);
    } else {
        sem_post(&ended);
    }
    return false;
}

static void ask_again(ht_actor *self, const ht_reply *reply, void *arg)
{
    if (reply == NULL || take_answer(reply)) {
        must(ht_call_async(self, rpc.to, "m", &rpc.m, SIZE, 0, ask_again, arg,
                           NULL),
             "call");
    }
}

static ht_err ask_by_callback(ht_actor *self, const ht_msg *, ht_call)
{
    ask_again(self, NULL, NULL);
    return HT_OK;
}

static ht_err ask_straight(ht_actor *, const ht_msg *, ht_call)
{
    for (bool more = true; more;) {
        ht_reply reply;

        reply.err = ht_call_wait(node, rpc.to, "m", &rpc.m, SIZE, 0, &reply);
        more = take_answer(&reply);
        ht_reply_fini(&reply);
    }
    return HT_OK;
}

static void run_straight(double seconds, unsigned calls)
{
    static const ht_behavior server = {.handle = echo};
    static const ht_behavior callers[] = {{.handle = ask_by_callback},
                                          {.handle = ask_straight}};
    double ns[2];

    for (int i = 0; i < 2; i++) {
        const ht_actor_spec spec = {.behavior = &callers[i], .waits = i == 1};

        must(ht_spawn(node, &spec, &line.callers[i]), "spawn");
        line.ns[i] = calloc(SAMPLES_MAX, sizeof(*line.ns[i]));
    }
    line.calls = calls;
    rpc.to = spawn(&server, NULL, 0);
    start(seconds);
    rpc.sent_ns = now_ns();
    cast(line.callers[0], &rpc.m);
    wait_for_ends(1);
    for (int i = 0; i < 2; i++) {
        ns[i] = percentile(line.ns[i], line.slices / 2, 0.5) * 1000 / SLICE;
        free(line.ns[i]);
    }
    printf("callback_ns=%.0f more_ns=%.0f\n", ns[0], ns[1] - ns[0]);
}

/* ---- idle ones ---------------------------------------------------------- */

static ht_err start_many(ht_actor *self, const ht_msg *, ht_call)
{
    static const ht_behavior behavior = {.handle = echo};
    unsigned *left = ht_state(self);

    /* Not all in one turn: others have a right to theirs. */
    for (unsigned i = 0; i < 1000 && *left > 0; i++, (*left)--) {
        (void)spawn(&behavior, NULL, 0);
    }
    if (*left > 0) {
        return ht_cast(node, ht_self(self), "more", NULL, 0);
    }
    sem_post(&ended);
    return HT_OK;
}

/* Started by an actor, as a program would; without touching memory first. */
static void run_idle(unsigned count)
{
    static const ht_behavior starter = {.handle = start_many};
    long before = resident(getpid());
    unsigned left = count;
    uint64_t began;

    began = now_ns();
    must(ht_cast(node, spawn(&starter, &left, 0), "go", NULL, 0), "go");
    wait_for_ends(1);
    printf("start_s=%.3f bytes_actor=%.0f\n", (double)(now_ns() - began) / 1e9,
           (double)(resident(getpid()) - before) / count);
}

/* Prints the memory of an actor after each further step of its usual use. */
static void run_used(unsigned count)
{
    static const ht_behavior behavior = {.handle = echo};
    static const char *const steps[] = {"called", "named", "member"};
    ht_ref *refs =
        memset(malloc(count * sizeof(*refs)), 1, count * sizeof(*refs));
    long before = resident(getpid());
    char name[32];
    ht_reply reply;

    for (size_t step = 0; step < 3; step++) {
        for (unsigned i = 0; i < count; i++) {
            if (step == 0) {
                refs[i] = spawn(&behavior, NULL, 0);
                must(ht_call_wait(node, refs[i], "echo", NULL, 0, 0, &reply),
                     "call");
                ht_reply_fini(&reply);
            } else if (step == 1) {
                snprintf(name, sizeof(name), "user%u", i);
                must(ht_register(node, name, refs[i]), "name");
            } else {
                must(ht_group_join(node, NULL, "users", refs[i]), "join");
            }
        }
        printf("bytes_%s=%.0f\n", steps[step],
               (double)(resident(getpid()) - before) / count);
    }
    free(refs);
}

/* ---- one of many timers or monitors ---------------------------------------
 */

#define STRIDE 7919 /* a prime: they are taken back in another order */

static ht_err cancel_timers(ht_actor *self, const ht_msg *, ht_call call)
{
    size_t count = *(size_t *)ht_state(self);
    ht_timer_id *ids = calloc(count, sizeof(*ids));
    uint64_t began;

    for (size_t i = 0; i < count; i++) {
        must(ht_timer_start(self, 60000, 0, NULL, &ids[i]), "timer");
    }
    began = now_ns();
    for (size_t i = 0; i < count; i++) {
        must(ht_timer_cancel(self, ids[i * STRIDE % count]), "cancel");
    }
    printf("each_ns=%.0f\n", (double)(now_ns() - began) / (double)count);
    free(ids);
    return ht_reply_ok(self, call, NULL, 0);
}

#define FEW         1000
#define CACHE_BYTES (256u << 20)

static void empty_caches(void)
{
    volatile char *other = calloc(1, CACHE_BYTES);

    for (size_t i = 0; other != NULL && i < CACHE_BYTES; i += 64) {
        other[i] = 1;
    }
    free((void *)(uintptr_t)other);
}

/* Removes some of the count monitors, and makes them again.  Returns the ns of
 * one removal. */
static double renew_monitors(ht_actor *self,
                             ht_ref target,
                             ht_monitor_id *ids,
                             size_t count,
                             size_t some)
{
    uint64_t ns = now_ns();

    for (size_t i = 0; i < some; i++) {
        must(ht_demonitor(self, ids[i * STRIDE % count]), "demonitor");
    }
    ns = now_ns() - ns;
    for (size_t i = 0; i < some; i++) {
        must(ht_monitor(self, target, &ids[i * STRIDE % count]), "monitor");
    }
    return (double)ns / (double)some;
}

static ht_err remove_monitors(ht_actor *self, const ht_msg *, ht_call call)
{
    static const ht_behavior behavior = {.handle = echo};
    size_t count = *(size_t *)ht_state(self), few = count < FEW ? count : FEW;
    ht_monitor_id *ids = calloc(count, sizeof(*ids));
    ht_ref target = spawn(&behavior, NULL, 0);

    for (size_t i = 0; i < count; i++) {
        must(ht_monitor(self, target, &ids[i]), "monitor");
    }
    empty_caches();
    printf("cold_ns=%.0f ", renew_monitors(self, target, ids, count, few));
    printf("warm_ns=%.0f ", renew_monitors(self, target, ids, count, few));
    printf("each_ns=%.0f\n", renew_monitors(self, target, ids, count, count));
    free(ids);
    return ht_reply_ok(self, call, NULL, 0);
}

static void run_once(const ht_behavior *behavior, size_t count)
{
    ht_reply reply;

    must(ht_call_wait(node, spawn(behavior, &count, 0), "go", NULL, 0,
                      HT_INFINITE, &reply),
         "go");
    ht_reply_fini(&reply);
}

int main(int argc, char **argv)
{
    static const ht_behavior timers = {.handle = cancel_timers};
    static const ht_behavior monitors = {.handle = remove_monitors};
    const char *schedulers = getenv("SCHEDULERS");
    const char *what = argc > 2 ? argv[1] : "";
    double seconds = argc > 2 ? atof(argv[2]) : 0;
    unsigned n = argc > 3 ? (unsigned)atoi(argv[3]) : 0;

    sem_init(&ended, 0, 0);
    fan.steps = argc > 4 ? (unsigned)atoi(argv[4]) : 0;
    start_node(schedulers != NULL ? (unsigned)atoi(schedulers) : 0);
    if (argc == 3 && strcmp(what, "pingpong") == 0) {
        run_ring(seconds, 2, 1);
    } else if (argc == 4 && strcmp(what, "ring") == 0 && n > 0 &&
               n <= SENDERS_MAX) {
        run_ring(seconds, RING, n);
    } else if (argc <= 5 && strcmp(what, "fanin") == 0 && n > 0 &&
               n <= SENDERS_MAX) {
        printf("msgs_s=%.0f\n", fan_in(seconds, n));
    } else if (argc <= 5 && strcmp(what, "second") == 0 && n > 0 &&
               n <= SENDERS_MAX) {
        run_second(seconds, n);
    } else if (argc == 3 && strcmp(what, "call") == 0) {
        run_call(seconds);
    } else if (argc == 4 && strcmp(what, "straight") == 0 && n > 0 &&
               SLICE % n == 0) {
        run_straight(seconds, n);
    } else if (argc == 3 && strcmp(what, "idle") == 0) {
        run_idle((unsigned)seconds);
    } else if (argc == 3 && strcmp(what, "used") == 0) {
        run_used((unsigned)seconds);
    } else if (argc == 3 && strcmp(what, "cancel") == 0) {
        run_once(&timers, (size_t)seconds);
    } else if (argc == 3 && strcmp(what, "demonitor") == 0) {
        run_once(&monitors, (size_t)seconds);
    } else {
        fprintf(stderr, "usage: local pingpong SECONDS | ring SECONDS TOKENS | "
                        "fanin|second SECONDS SENDERS [STEPS] | call SECONDS | "
                        "idle|used COUNT | straight SECONDS CALLS | "
                        "cancel COUNT | demonitor COUNT\n");
        return 2;
    }
    ht_node_free(node);
    return 0;
}

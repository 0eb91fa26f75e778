/* SPDX-License-Identifier: Apache-2.0 */
/* primes_plugin - runs two actors on each node: a worker that finds primes, and
 * a front end named "primes" that forwards calls to the workers on all nodes.
 * See README.md. */
#include <hardtack/plugin.h>
#include <hardtack/stop.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "primes.pb-ht.h"

#define WORKER  "primes-worker"  /* the worker's name on each node */
#define WORKERS "primes-workers" /* the group of all workers */

static Primes__Number number(uint64_t value)
{
    Primes__Number out = PRIMES__NUMBER__INIT;

    out.value = value;
    return out;
}

/* ---- a worker ----------------------------------------------------------- */

struct worker {
    uint64_t tested;
    uint32_t from, below, count; /* the last Count's range and result */
};

static bool is_prime(uint32_t n)
{
    struct worker *w = ht_state(ht_current());

    w->tested++;
    for (uint32_t d = 2; d <= n / d; d++)
        if (n % d == 0)
            return false;
    return n >= 2;
}

/* Streams primes until the range is finished or the reader falls behind.
 * ht_call_watch() calls this function again when the reader is ready for
 * more. */
static void write_more(ht_actor *self, ht_call call, ht_err state, void *arg)
{
    Primes__Range *rest = arg;

    while (state == HT_OK && rest->from < rest->below) {
        Primes__Number out = number(rest->from);

        if (is_prime(rest->from))
            state = ht_service_more(call, &out.base);
        rest->from += state == HT_OK;
    }
    if (state == HT_OK)
        ht_reply_ok(self, call, NULL, 0);
    else if (state != HT_EBUSY)
        ht_reply_error(self, call, state, "List is a stream, and must be read");
}

static void worker__list(Primes__Primes_Service *service,
                         const Primes__Range *in,
                         Primes__Number_Closure reply,
                         void *call)
{
    Primes__Range *rest = malloc(sizeof(*rest));

    (void)service;
    (void)reply;
    if (rest == NULL || ht_call_watch(ht_current(), ht_service_call(call),
                                      write_more, free, rest) != HT_OK) {
        ht_fail(call, HT_EOVERLOAD, NULL);
        free(rest);
        return;
    }
    *rest = *in;
    write_more(ht_current(), ht_service_call(call), HT_OK, rest);
}

static void worker__count(Primes__Primes_Service *service,
                          const Primes__Range *in,
                          Primes__Number_Closure reply,
                          void *call)
{
    struct worker *w = ht_state(ht_current());
    bool known = in->from == w->from && in->below == w->below;
    Primes__Number out = number(known ? w->count : 0);

    (void)service;
    for (uint32_t n = in->from; !known && n < in->below; n++) {
        if (n % 1024 == 0 &&
            ht_call_left_ms(ht_current(), ht_service_call(call)) == 0) {
            /* The caller has stopped waiting. */
            ht_fail(call, HT_EEXPIRED, NULL);
            return;
        }
        out.value += is_prime(n);
    }
    *w = (struct worker){w->tested, in->from, in->below, (uint32_t)out.value};
    reply(&out, call);
}

static void worker__tested(Primes__Primes_Service *service,
                           const Hardtack__Empty *in,
                           Primes__Total_Closure reply,
                           void *call)
{
    const struct worker *w = ht_state(ht_current());
    Primes__Total out = PRIMES__TOTAL__INIT;

    (void)service;
    (void)in;
    out.value = w->tested;
    reply(&out, call);
}

static ht_err worker_init(ht_actor *self, void *arg)
{
    ht_err err =
        ht_group_join(ht_actor_node(self), NULL, WORKERS, ht_self(self));

    (void)arg;
    if (err)
        return err;
    /* Only List stays open, for as long as its reader likes.  A stopping node
     * need not wait for that, because the reader resumes on another node. */
    ht_set_background(self, true);
    ht_set_state(self, calloc(1, sizeof(struct worker)));
    return ht_state(self) != NULL ? HT_OK : HT_ENOMEM;
}

static void worker_end(ht_actor *self, const ht_exit *why)
{
    (void)why;
    free(ht_state(self));
}

/* ---- the front end ------------------------------------------------------- */

/* Returns the front end's destination.  Lost calls are retried, since counting
 * twice does no harm.  The actor's state is a circuit breaker. */
static ht_dest to_workers(void)
{
    return (ht_dest){.group = WORKERS,
                     .tries = 3,
                     .retry = HT_RETRY_LOST,
                     .breaker = ht_state(ht_current())};
}

/* Forwards a List call to a worker.  A stopping node waits for the calls that
 * it has forwarded, so we mark this one as background work. */
static void front__list(Primes__Primes_Service *service,
                        const Primes__Range *in,
                        Primes__Number_Closure reply,
                        void *call)
{
    const ht_dest to = to_workers();

    (void)service;
    ht_set_background(ht_current(), true);
    primes__primes__list__forward(&to, in, reply, call);
    ht_set_background(ht_current(), false);
}

/* Forwards a Count call, using the range as the routing key.  A repeated
 * request therefore goes to the worker that has cached the result. */
static void front__count(Primes__Primes_Service *service,
                         const Primes__Range *in,
                         Primes__Number_Closure reply,
                         void *call)
{
    ht_dest to = to_workers();
    char key[32];

    (void)service;
    snprintf(key, sizeof(key), "%u-%u", in->from, in->below);
    to.route = (ht_route){.by = HT_BY_KEY, .key = key, .key_len = strlen(key)};
    primes__primes__count__forward(&to, in, reply, call);
}

struct sum {
    uint64_t tested;
    char missing[1024];
};

static void
add_up(const ht_answer *from, ht_err err, const Primes__Total *part, void *arg)
{
    struct sum *sum = arg;
    size_t len = strlen(sum->missing);

    if (!err)
        sum->tested += part->value;
    else
        snprintf(sum->missing + len, sizeof(sum->missing) - len, "%s%s",
                 len > 0 ? " " : "", from->node);
}

/* Asks every worker how many numbers it has tested, and replies with the sum.
 * The front end blocks while it waits, so we use a short timeout and leave out
 * any worker that is too busy to reply. */
static void front__tested(Primes__Primes_Service *service,
                          const Hardtack__Empty *in,
                          Primes__Total_Closure reply,
                          void *call)
{
    const ht_dest all = {.name = WORKER, .timeout_ms = 500};
    Primes__Total out = PRIMES__TOTAL__INIT;
    struct sum sum = {0};
    ht_err err = primes__primes__tested__all_wait(ht_actor_node(ht_current()),
                                                  &all, in, add_up, &sum);

    (void)service;
    out.value = sum.tested;
    out.missing = sum.missing;
    reply(err && sum.missing[0] == '\0' ? NULL : &out, call);
}

static ht_err front_init(ht_actor *self, void *arg)
{
    ht_breaker *breaker = NULL;
    ht_err err = ht_breaker_new(5, 1000, &breaker);

    (void)arg;
    ht_set_state(self, breaker);
    return err;
}

static void front_end(ht_actor *self, const ht_exit *why)
{
    (void)why;
    ht_breaker_free(ht_state(self));
}

static ht_err primes_start(ht_node *node, const char *args)
{
    static const Primes__Primes_Service works = PRIMES__PRIMES__INIT(worker__);
    static const Primes__Primes_Service fronts = PRIMES__PRIMES__INIT(front__);
    static const ht_behavior worker = {.init = worker_init,
                                       .handle = ht_serve,
                                       .terminate = worker_end,
                                       .service = &works.base};
    static const ht_behavior front = {.init = front_init,
                                      .handle = ht_serve,
                                      .terminate = front_end,
                                      .service = &fronts.base};
    const ht_actor_spec spec = {
        .name = "primes", .behavior = &front, .waits = true};
    /* This lets gRPC tools, such as grpcurl, see that List is a stream. */
    ht_err err = ht_service_declare_stream(&primes__primes__descriptor, "List");

    (void)args;
    if (!err)
        err = ht_spawn(
            node, &(ht_actor_spec){.name = WORKER, .behavior = &worker}, NULL);
    return err ? err : ht_spawn(node, &spec, NULL);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "primes", primes_start, NULL};

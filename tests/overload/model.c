/* SPDX-License-Identifier: Apache-2.0 */
/* model.c - runs a load on the model of a node (model.h). */
#include "tests/overload/model.h"

#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include "actor/call/private.h"
#include "actor/call/siblings.h"
#include "tests/lib/splitmix.h"

#define MS       UINT64_C(1000000)
#define BEGIN_NS (1000000 * MS)

enum { ACTORS_MAX = 2048, CALLS_MAX = 400000 };

static struct call {
    struct hti_queued_call queued;
    const struct traffic *traffic;
    struct actor *actor;
    struct call *next, *parent;
    double factor;
    uint64_t queued_ns;
    uint64_t gone_ns; /* when the callee learns that the caller has left */
    int hops;
    bool has_started, has_failed, is_over;
} calls[CALLS_MAX];

static struct actor {
    struct call *head, *tail;
    struct hti_overload *overload;
    uint64_t code, resumed_ns;
    int idle_workers;
    bool is_ready;
} actors[ACTORS_MAX], *run_queue[ACTORS_MAX];

static struct event {
    uint64_t at_ns;
    void (*happen)(struct call *call);
    struct call *call;
} heap[CALLS_MAX];

static struct model {
    const struct load *load;
    bool refuses;
    struct outcome outcome;
    /* One placeholder per class, for its next arrival. */
    struct call arrivals[CLASSES_MAX];
    uint64_t dice[CLASSES_MAX];
    uint64_t now_ns, backend_free_ns;
    int calls, actors, events, busy_threads, first_of[GROUPS_MAX];
    unsigned pushed, popped;
    /* These hold only the shared overload states. */
    ht_node node;
    struct hti_calls node_calls;
} m;

double model_random(uint64_t *state)
{
    return ((double)(splitmix(++*state) >> 12) + 0.5) / 0x1p52;
}

static uint64_t ns_of(double ms)
{
    return (uint64_t)(ms * 1e6);
}

/* ---- events and queues -------------------------------------------------- */

static void plan(uint64_t at_ns, void (*happen)(struct call *), struct call *c)
{
    int i = m.events++;

    if (i == CALLS_MAX) {
        abort();
    }
    for (; i > 0 && heap[(i - 1) / 2].at_ns > at_ns; i = (i - 1) / 2) {
        heap[i] = heap[(i - 1) / 2];
    }
    heap[i] = (struct event){at_ns, happen, c};
}

static struct event next_event(void)
{
    struct event first = heap[0], last = heap[--m.events];
    int i = 0;

    for (int child = 1; child < m.events; child = 2 * i + 1) {
        child +=
            child + 1 < m.events && heap[child + 1].at_ns < heap[child].at_ns;
        if (heap[child].at_ns >= last.at_ns) {
            break;
        }
        heap[i] = heap[child];
        i = child;
    }
    heap[i] = last;
    return first;
}

static void wake(struct actor *a)
{
    if (!a->is_ready && a->idle_workers > 0 && a->head != NULL) {
        a->is_ready = true;
        run_queue[m.pushed++ % ACTORS_MAX] = a;
    }
}

static void put(struct call *c)
{
    struct actor *a = c->actor;

    c->next = NULL;
    *(a->head != NULL ? &a->tail->next : &a->head) = c;
    a->tail = c;
    wake(a);
}

/* ---- callers ------------------------------------------------------------ */

static struct call *
new_call(const struct traffic *k, int actor, uint32_t timeout_ms)
{
    struct call *c = &calls[m.calls++];

    if (m.calls == CALLS_MAX) {
        abort();
    }
    *c = (struct call){.queued = {.deadline_ns = m.now_ns + timeout_ms * MS,
                                  .queue = (uint64_t)actor,
                                  .timeout_ms = timeout_ms},
                       .traffic = k,
                       .actor = &actors[actor],
                       .queued_ns = m.now_ns};
    put(c);
    return c;
}

static int below(uint64_t *dice, int limit)
{
    return (int)(model_random(dice) * limit);
}

/* Returns a factor whose mean is about 1. */
static double lognormal(uint64_t *dice, double sigma)
{
    double normal = -2;

    for (int i = 0; i < 4; i++) {
        normal += model_random(dice);
    }
    return exp(sigma * (normal * sqrt(3) - sigma / 2));
}

/* Makes one call.  A remote call has used up a little of its timeout before it
 * is sent, and its cancellation may travel slightly faster than it did. */
static void call_once(const struct traffic *k, uint64_t *dice)
{
    int delay_ms = k->trip > 0 && k->timeout != 0 ? below(dice, 4) : 0;
    int actor =
        m.first_of[k->group] + below(dice, m.load->groups[k->group].actors);
    int caller = below(dice, k->callers != 0 ? k->callers : 1000);
    struct call *c = new_call(k, actor, (uint32_t)(k->timeout - delay_ms));

    c->queued.caller =
        hti_overload_caller((uint64_t)(k - m.load->classes), (uint64_t)caller);
    c->hops = k->hops + k->is_async;
    c->gone_ns = k->patience > 0 ? m.now_ns + ns_of(k->patience)
                                 : c->queued.deadline_ns -
                                       ns_of(model_random(dice) * k->trip / 8);
    c->factor = k->spread > 0 ? lognormal(dice, k->spread) : 1;
}

static void arrive(struct call *arrival)
{
    ptrdiff_t i = arrival - m.arrivals;
    const struct traffic *k = &m.load->classes[i];
    int seconds = m.load->seconds != 0 ? m.load->seconds : 30;

    if (m.now_ns >= BEGIN_NS + ns_of(k->to > 0 ? k->to : 1000 * seconds)) {
        return;
    }
    for (int n = MAX(k->burst, 1); n > 0; n--) {
        call_once(k, &m.dice[i]);
        m.outcome.sent[i]++;
    }
    if (k->loop == 0) {
        double gap = k->is_even ? 1 : -log(model_random(&m.dice[i]));

        plan(m.now_ns + ns_of(gap * 1000 / k->rate), arrive, arrival);
    }
}

/* ---- handlers ----------------------------------------------------------- */

static void end_wait(struct call *c);

static void finish(struct call *c)
{
    const struct traffic *k = c->traffic;
    uint64_t limit_ns = ns_of(k->patience > 0 ? k->patience : k->timeout);

    if (c->is_over || k->timeout == 0) {
        return;
    }
    c->is_over = true;
    c->queued.is_cancelled = m.now_ns >= c->gone_ns;
    if (c->queued.waited_us != 0) {
        hti_siblings_ended(&m.node, c->actor->code, &c->actor->overload,
                           &c->queued, m.now_ns);
    }
    if (c->parent != NULL) {
        c->parent->has_failed = c->has_failed;
        plan(m.now_ns, end_wait, c->parent);
        return;
    }
    m.outcome.answered[k - m.load->classes] +=
        !c->has_failed && !c->queued.is_cancelled &&
        m.now_ns - c->queued_ns + ns_of(k->trip) < limit_ns;
    if (k->loop != 0) {
        plan(m.now_ns + MS, arrive, &m.arrivals[k - m.load->classes]);
    }
}

static void hop(struct call *c)
{
    if (c->hops-- > 0) {
        put(c);
    } else {
        finish(c);
    }
}

static void end_handler(struct actor *a)
{
    a->idle_workers++;
    wake(a);
}

static void end_wait(struct call *c)
{
    const struct traffic *k = c->traffic;

    if (!k->is_async) {
        if (k->sleep + k->backend + k->next_cpu > 0) {
            c->actor->resumed_ns = m.now_ns;
        }
        end_handler(c->actor);
    }
    hop(c);
}

static void call_next_group(struct call *c)
{
    struct call *inner =
        new_call(c->traffic, m.first_of[c->traffic->group + 1],
                 (uint32_t)howmany(c->queued.deadline_ns - m.now_ns, MS));

    inner->parent = c;
    inner->gone_ns = c->gone_ns;
    inner->factor = c->factor;
    inner->queued.caller = hti_overload_caller(CLASSES_MAX, c->queued.queue);
}

static void begin_wait(struct call *c)
{
    const struct traffic *k = c->traffic;
    uint64_t until_ns = m.now_ns + ns_of(k->sleep * c->factor);
    uint64_t gone_ns = MAX(m.now_ns, c->gone_ns);

    /* An actor closes an open call when its caller has gone. */
    if (c->actor->code != 0 && (c->hops > 0 || k->sleep + k->backend > 0)) {
        plan(gone_ns, finish, c);
    }
    if (k->next_cpu > 0 && m.now_ns < gone_ns) {
        call_next_group(c);
        return;
    }
    if (k->backend > 0) {
        until_ns =
            MAX(m.now_ns, m.backend_free_ns) + ns_of(k->backend * c->factor);
        m.backend_free_ns = until_ns;
    } else if (k->gives_up && k->timeout != 0) {
        until_ns = MIN(until_ns, gone_ns);
    }
    plan(until_ns, end_wait, c);
}

static void end_computing(struct call *c)
{
    m.busy_threads--;
    if (c->parent != NULL || c->traffic->is_async) {
        end_handler(c->actor);
    }
    if (c->parent != NULL) {
        finish(c);
    } else {
        begin_wait(c);
    }
}

static bool admits(struct actor *a, struct call *c)
{
    c->queued.is_cancelled = m.now_ns >= c->gone_ns;
    c->queued.was_behind = a->resumed_ns > c->queued_ns;
    return m.refuses
               ? hti_siblings_judge(&m.node, a->code, &a->overload, &c->queued,
                                    m.now_ns) == HTI_VERDICT_START
               : !c->queued.is_cancelled;
}

static void take_turn(struct actor *a)
{
    struct call *c;

    while ((c = a->head) != NULL) {
        a->head = c->next;
        if (c->has_started) {
            hop(c);
        } else if (c->traffic->timeout != 0 && !admits(a, c)) {
            c->has_failed = true;
            finish(c);
        } else {
            double ms =
                c->parent != NULL ? c->traffic->next_cpu : c->traffic->cpu;

            c->has_started = true;
            a->idle_workers--;
            m.busy_threads++;
            plan(m.now_ns + ns_of(ms * c->factor), end_computing, c);
            break;
        }
    }
    a->is_ready = false;
    wake(a);
}

/* ---- a run -------------------------------------------------------------- */

static void populate(uint64_t seed)
{
    for (int i = 0; i < GROUPS_MAX; i++) {
        const struct group *g = &m.load->groups[i];

        m.first_of[i] = m.actors;
        for (int n = g->actors; n > 0; n--) {
            actors[m.actors++] = (struct actor){
                .code = (uint64_t)g->code, .idle_workers = MAX(g->workers, 1)};
        }
    }
    for (unsigned i = 0; i < CLASSES_MAX; i++) {
        const struct traffic *k = &m.load->classes[i];

        m.dice[i] = splitmix(seed * CLASSES_MAX + i);
        for (int n = k->loop != 0 ? k->loop : k->rate > 0; n > 0; n--) {
            plan(BEGIN_NS + ns_of(k->from) + i, arrive, &m.arrivals[i]);
        }
    }
}

struct outcome model_run(const struct load *load, uint64_t seed, bool refuses)
{
    m = (struct model){
        .load = load, .refuses = refuses, .node.calls = &m.node_calls};
    populate(seed);
    while (m.events > 0) {
        struct event event = next_event();

        m.now_ns = event.at_ns;
        event.happen(event.call);
        while (m.busy_threads < THREADS && m.popped != m.pushed) {
            take_turn(run_queue[m.popped++ % ACTORS_MAX]);
        }
    }
    for (int i = 0; i < m.actors; i++) {
        free(actors[i].overload);
    }
    hti_siblings_free(&m.node);
    return m.outcome;
}

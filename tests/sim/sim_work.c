/* SPDX-License-Identifier: Apache-2.0 */
/* sim_work.c - the workload of the simulated nodes: actors start and end, join
 * groups, and are called, cast to and monitored.  Records are kept to check the
 * results. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/sim_internal.h"

#define SENDERS_MAX 64

void sim_work_group(unsigned i, char buf[16])
{
    snprintf(buf, 16, "group%u", i);
}

void sim_work_name(unsigned i, char buf[16])
{
    snprintf(buf, 16, "name%u", i);
}

/* ---- workers: members of groups ----------------------------------------- */

/* A cast contains its sender and an increasing number.  For each pair of sender
 * and target, the numbers must arrive in order; some may be missing, unless
 * nothing but cuts happens. */
struct numbered {
    uint32_t node;
    uint32_t pad;
    uint64_t incarnation;
    uint64_t seq;
    uint64_t after; /* previous seq accepted for this target; 0 if unknown */
};

struct sender {
    uint32_t node;
    uint64_t incarnation;
    uint64_t last;
};

struct worker {
    struct sim_node *n;
    struct sender senders[SENDERS_MAX];
    size_t senders_count;
};

static ht_err worker_init(ht_actor *self, void *arg)
{
    struct worker *w = calloc(1, sizeof(*w));

    assert(w != NULL);
    w->n = arg;
    ht_set_state(self, w);
    return HT_OK;
}

static void worker_terminate(ht_actor *self, const ht_exit *)
{
    free(ht_state(self));
}

static void check_order(struct worker *w, const struct numbered *m)
{
    struct sender *s = NULL;

    for (size_t i = 0; i < w->senders_count; i++) {
        if (w->senders[i].node == m->node &&
            w->senders[i].incarnation == m->incarnation) {
            s = &w->senders[i];
        }
    }
    if (s == NULL) {
        if (w->senders_count == SENDERS_MAX) {
            return;
        }
        s = &w->senders[w->senders_count++];
        s->node = m->node;
        s->incarnation = m->incarnation;
        s->last = 0;
    }
    if (m->seq <= s->last ||
        (w->n->sim->options.only_cuts && m->after > s->last)) {
        sim_violation(w->n->sim, "%s got %llu after %llu from node %u",
                      w->n->name, (unsigned long long)m->seq,
                      (unsigned long long)s->last, m->node);
    }
    s->last = m->seq;
}

static ht_err worker_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct worker *w = ht_state(self);
    ht_bytes args = ht_msg_args(msg);

    if (strcmp(ht_msg_variant(msg), "number") == 0) {
        struct numbered m;
        if (args.len < sizeof(m)) {
            return HT_EARGS;
        }
        memcpy(&m, args.data, sizeof(m));
        check_order(w, &m);
        return HT_OK;
    }
    if (strcmp(ht_msg_variant(msg), "echo") == 0) {
        return ht_reply_ok(self, call, args.data, args.len);
    }
    if (strcmp(ht_msg_variant(msg), "refuse") == 0) {
        return ht_reply_error(self, call, HT_EFAILED, "as asked");
    }
    if (strcmp(ht_msg_variant(msg), "never") == 0) {
        return HT_OK;
    }
    return HT_ENOVARIANT;
}

static const ht_behavior worker = {
    .init = worker_init,
    .handle = worker_handle,
    .terminate = worker_terminate,
};

/* Gives the actor a random name, taking it from any local actor that has it. */
static void give_name(struct sim_node *n, ht_ref ref)
{
    char name[16];

    sim_work_name(sim_below(n->sim, SIM_NAMES), name);
    (void)ht_unregister(n->node, name);
    if (ht_register(n->node, name, ref) != HT_OK) {
        sim_violation(n->sim, "%s: a free name is refused", n->name);
    }
}

static void spawn_worker(struct sim_node *n)
{
    char group[16];
    ht_ref ref;

    if (ht_spawn(n->node, &(ht_actor_spec){.behavior = &worker, .arg = n},
                 &ref) == HT_OK) {
        sim_work_group(sim_below(n->sim, SIM_GROUPS), group);
        if (ht_group_join(n->node, NULL, group, ref) != HT_OK) {
            sim_violation(n->sim, "%s: a new worker cannot join", n->name);
        }
        if (sim_below(n->sim, 2) == 0) {
            give_name(n, ref);
        }
    }
}

/* ---- the client: one per node, which acts on the simulation's orders ---- */

static void check_alone(struct sim_node *n)
{
    if (sim_books(n)->computes) {
        sim_violation(n->sim, "%s: an actor runs beside itself", n->name);
    }
}

static void client_replied(ht_actor *, const ht_reply *reply, void *arg)
{
    struct sim_node *n = arg;

    check_alone(n);
    sim_books(n)->calls_ended++;
    if (n->sim->options.only_cuts && reply->err == HT_ENODEDOWN) {
        sim_violation(n->sim, "%s: a cut ends a call", n->name);
    }
    sim_note(n->sim, "%s > reply %s", n->name, ht_errname(reply->err));
}

static bool pick(struct sim_node *n, ht_ref *ret)
{
    char group[16];

    sim_work_group(sim_below(n->sim, SIM_GROUPS), group);
    return ht_group_pick(n->node, NULL, group, false, ret) == HT_OK;
}

static void client_call(ht_actor *self, struct sim_node *n)
{
    static const char *const variants[] = {"echo", "echo", "refuse", "never",
                                           "nonsense"};
    char payload[200] = {};
    ht_ref to;

    if (pick(n, &to) &&
        ht_call_async(self, to, variants[sim_below(n->sim, 5)], payload,
                      sim_below(n->sim, sizeof(payload)),
                      200 + sim_below(n->sim, 3000), client_replied, n,
                      NULL) == HT_OK) {
        sim_books(n)->calls_started++;
    }
}

/* ---- a long-running handler --------------------------------------------- */

/* The maximum number of nested handlers that run the simulation themselves. */
#define COMPUTING_MAX 4
#define TICKS         10

/* Another actor on the same node, which must keep running meanwhile. */
struct ticker {
    uint32_t ms;
    unsigned ticks;
};

static ht_err ticker_init(ht_actor *self, void *arg)
{
    const struct ticker *ticker = arg;
    ht_timer_id timer;

    return ht_timer_start(self, ticker->ms, ticker->ms, NULL, &timer);
}

static ht_err ticker_event(ht_actor *self, const ht_event *)
{
    struct ticker *ticker = ht_state(self);

    ticker->ticks++;
    return HT_OK;
}

static const ht_behavior ticking = {.init = ticker_init,
                                    .on_event = ticker_event};

static void start_timer(ht_actor *self, struct sim_node *n, uint32_t ms)
{
    ht_timer_id timer;

    if (ht_timer_start(self, ms, 0, NULL, &timer) == HT_OK) {
        sim_books(n)->timers_started++;
    }
}

/* Simulates a long handler.  It loses its scheduler and runs the simulation
 * from inside the handler, so that all nodes keep running, including this
 * one. */
static void client_compute(ht_actor *self, struct sim_node *n)
{
    struct ticker ticker = {.ms = 1 + sim_below(n->sim, 800)};
    ht_actor_spec spec = {
        .behavior = &ticking, .arg = &ticker, .local_only = true};
    ht_ref ref;

    if (sim_work(n->sim)->computing == COMPUTING_MAX ||
        ht_spawn(n->node, &spec, &ref) != HT_OK) {
        return;
    }
    sim_note(n->sim, "%s > computes", n->name);
    start_timer(self, n, ticker.ms);
    sim_work(n->sim)->computing++;
    sim_books(n)->computes = true;
    hti_sched_lose(n->node);
    sim_run(n->sim, (uint64_t)TICKS * ticker.ms);
    sim_books(n)->computes = false;
    sim_work(n->sim)->computing--;
    if (ticker.ticks != TICKS) {
        sim_violation(n->sim, "%s: %u ticks of %d while an actor computes",
                      n->name, ticker.ticks, TICKS);
    }
    (void)ht_stop(n->node, ref, NULL);
    start_timer(self, n, ticker.ms);
    client_call(self, n);
}

/* ---- bookkeeping -------------------------------------------------------- */

/* Records a monitor.  The record is removed when the monitor fires, so that
 * firing twice is detected. */
static void book_monitor(struct sim_node *n, uint64_t id, ht_ref ref)
{
    sim_books(n)->monitors[sim_books(n)->monitors_count++] =
        (struct sim_monitor){id, ref};
}

static void book_down(struct sim_node *n, uint64_t id, ht_ref ref)
{
    for (size_t i = 0; i < sim_books(n)->monitors_count; i++) {
        if (sim_books(n)->monitors[i].id == id) {
            if (!ht_ref_equal(sim_books(n)->monitors[i].ref, ref)) {
                sim_violation(n->sim, "%s: a monitor fires for another actor",
                              n->name);
            }
            sim_books(n)->monitors[i] =
                sim_books(n)->monitors[--sim_books(n)->monitors_count];
            return;
        }
    }
    sim_violation(n->sim, "%s: monitor %llu fires again", n->name,
                  (unsigned long long)id);
}

/* Records a wait for a writable event.  Repeated requests for the same target
 * count as one, until the event arrives. */
static void book_wait(struct sim_node *n, ht_ref ref)
{
    for (size_t i = 0; i < sim_books(n)->waits_count; i++) {
        if (ht_ref_equal(sim_books(n)->waits[i], ref)) {
            return;
        }
    }
    sim_books(n)->waits[sim_books(n)->waits_count++] = ref;
}

static void book_writable(struct sim_node *n, ht_ref ref)
{
    for (size_t i = 0; i < sim_books(n)->waits_count; i++) {
        if (ht_ref_equal(sim_books(n)->waits[i], ref)) {
            sim_books(n)->waits[i] =
                sim_books(n)->waits[--sim_books(n)->waits_count];
            return;
        }
    }
    sim_violation(n->sim, "%s is told to go on, and did not wait", n->name);
}

static bool is_alive(struct sim_node *n, ht_ref ref)
{
    const char *name = ht_ref_node_name(n->node, ref);

    for (unsigned i = 0; i < n->sim->nodes_count; i++) {
        struct sim_node *at = &n->sim->nodes[i];

        if (strcmp(at->name, name) == 0) {
            return ht_is_alive(at->node, (ht_ref){HTI_LOCAL_HANDLE, ref.pid}) &&
                   ht_is_alive(n->node, ref);
        }
    }
    return false;
}

void sim_work_check(struct sim_node *n)
{
    if (sim_books(n)->timers_started != sim_books(n)->timers_fired) {
        sim_violation(n->sim, "%s: %llu timers started, %llu fired", n->name,
                      (unsigned long long)sim_books(n)->timers_started,
                      (unsigned long long)sim_books(n)->timers_fired);
    }
    if (sim_books(n)->waits_count != 0) {
        sim_violation(n->sim, "%s was refused and never told to go on",
                      n->name);
    }
    for (size_t i = 0; i < sim_books(n)->monitors_count; i++) {
        if (!is_alive(n, sim_books(n)->monitors[i].ref)) {
            sim_violation(n->sim, "%s: monitor %llu never fired", n->name,
                          (unsigned long long)sim_books(n)->monitors[i].id);
        }
    }
}

/* ---- the client's actions ----------------------------------------------- */

/* Sends a few numbered casts.  The numbers keep increasing even if casts are
 * lost, because we check order rather than delivery.  Some casts are large
 * enough to be fragmented. */
static void client_cast(ht_actor *self, struct sim_node *n)
{
    const unsigned len_max = 300 * 1024;
    size_t len = sizeof(struct numbered);
    struct numbered m = {.node = n->index, .incarnation = n->incarnation};
    uint8_t *payload;
    ht_ref to;

    if (!pick(n, &to)) {
        return;
    }
    /* Sometimes send more than a small outbox accepts.  A sender that is
     * refused asks for a writable event. */
    if (sim_below(n->sim, n->sim->outbox_bytes_max < len_max ? 5 : 20) == 0) {
        len += sim_below(n->sim, len_max);
    }
    payload = calloc(1, len);
    assert(payload != NULL);
    for (unsigned i = sim_below(n->sim, 8) + 1; i > 0; i--) {
        struct sim_last_cast *last =
            &sim_books(n)->last_casts[(to.node * 8 + to.pid) % SIM_TARGETS_MAX];

        m.after = ht_ref_equal(last->to, to) ? last->seq : 0;
        m.seq = ++sim_books(n)->casts;
        memcpy(payload, &m, sizeof(m));
        ht_err err = ht_cast(n->node, to, "number", payload, len);
        if (err == HT_EBUSY && sim_books(n)->waits_count < SIM_WAITS_MAX &&
            ht_notify_writable(self, to) == HT_OK) {
            book_wait(n, to);
        }
        if (err != HT_OK) {
            break;
        }
        *last = (struct sim_last_cast){to, m.seq};
    }
    free(payload);
}

static ht_err client_handle(ht_actor *self, const ht_msg *msg, ht_call)
{
    struct sim_node *n = ht_state(self);
    const char *what = ht_msg_variant(msg);

    check_alone(n);
    if (strcmp(what, "call") == 0) {
        client_call(self, n);
    } else if (strcmp(what, "cast") == 0) {
        client_cast(self, n);
    } else if (strcmp(what, "monitor") == 0) {
        ht_monitor_id monitor;
        ht_ref to;
        if (sim_books(n)->monitors_count < SIM_MONITORS_MAX && pick(n, &to)) {
            if (ht_monitor(self, to, &monitor) == HT_OK) {
                book_monitor(n, monitor.id, to);
            } else {
                sim_note(n->sim, "%s > cannot monitor", n->name);
            }
        }
    } else if (strcmp(what, "stop") == 0) {
        ht_ref to;
        if (pick(n, &to)) {
            (void)ht_stop(n->node, to, "the simulator says so");
        }
    } else if (strcmp(what, "compute") == 0) {
        client_compute(self, n);
    }
    return HT_OK;
}

static ht_err client_event(ht_actor *self, const ht_event *event)
{
    struct sim_node *n = ht_state(self);

    check_alone(n);
    if (event->kind == HT_EVENT_TIMER) {
        sim_books(n)->timers_fired++;
    } else if (event->kind == HT_EVENT_DOWN) {
        sim_note(n->sim, "%s > down %s", n->name,
                 ht_exit_name(event->u.down.why.kind));
        book_down(n, event->u.down.monitor.id, event->u.down.ref);
        if (n->sim->options.only_cuts &&
            event->u.down.why.kind == HT_EXIT_NOCONNECTION) {
            sim_violation(n->sim, "%s: a cut fires a monitor", n->name);
        }
    } else if (event->kind == HT_EVENT_WRITABLE) {
        sim_note(n->sim, "%s > writable", n->name);
        book_writable(n, event->u.writable.ref);
    }
    return HT_OK;
}

static ht_err client_init(ht_actor *self, void *arg)
{
    ht_set_state(self, arg);
    return HT_OK;
}

static const ht_behavior client = {
    .init = client_init,
    .handle = client_handle,
    .on_event = client_event,
};

void sim_work_start(struct sim_node *n)
{
    ht_actor_spec spec = {.behavior = &client, .arg = n, .name = "client"};

    if (ht_spawn(n->node, &spec, &sim_books(n)->client) != HT_OK) {
        sim_violation(n->sim, "%s: no client", n->name);
    }
    for (unsigned i = n->hidden ? 0 : sim_below(n->sim, 4); i > 0; i--) {
        spawn_worker(n);
    }
}

/* Kills a random local group member, or moves it to a random group. */
static void disturb(struct sim_node *n, bool leave)
{
    char group[16];
    ht_ref refs[32];
    size_t count;

    sim_work_group(sim_below(n->sim, SIM_GROUPS), group);
    count = ht_group_local_members(n->node, NULL, group, refs, 32);
    if (count == 0) {
        return;
    }
    count = count > 32 ? 32 : count;
    if (!leave) {
        (void)ht_kill(n->node, refs[sim_below(n->sim, (unsigned)count)]);
    } else {
        ht_ref ref = refs[sim_below(n->sim, (unsigned)count)];
        (void)ht_group_leave(n->node, NULL, group, ref);
        sim_work_group(sim_below(n->sim, SIM_GROUPS), group);
        (void)!ht_group_join(n->node, NULL, group, ref);
    }
}

void sim_work_act(struct sim_node *n)
{
    static const char *const orders[] = {"call", "cast", "monitor", "stop",
                                         "compute"};
    unsigned what = sim_below(n->sim, 21);
    /* Workers start faster than they end, so cap them in a long run. */
    bool has_enough =
        sim_work(n->sim)->sick != NULL &&
        ht_group_local_members(n->node, NULL, "group0", NULL, 0) > 1;

    if (what < 3 && !n->hidden && !n->draining && !has_enough) {
        spawn_worker(n);
    } else if (what < 5) {
        disturb(n, what == 3);
    } else {
        unsigned i = what < 12   ? 0
                     : what < 17 ? 1
                     : what < 19 ? 2
                     : what < 20 ? 3
                                 : 4;
        (void)!ht_cast(n->node, sim_books(n)->client, orders[i], NULL, 0);
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* test_upgrade_sim.c - a seeded simulation of how a replaced process finishes
 * its work (subprocess/parent/closing.c).  Each seed chooses a program
 * (movers.h), and upgrades it once or twice under traffic that does not pause,
 * often beside a long job.  Bytes move in pieces of any size, after delays.
 *
 *   - A message is handled once, or its sender gets an error.  A try does not
 *     use up a call's time, and may_refuse() lists the reasons for a refusal.
 *   - A sender's messages are handled in order, and no actor gets a message
 *     after a later reply from the same sender.
 *   - A publication reaches only one process, and a subscriber that misses one
 *     is told.
 *   - Only a forced upgrade cuts work.
 *   - A process that stays serves, and ends once its work is done.
 *
 * Where the product makes an exception, the comment on the check or on the plan
 * says so.  tests/sim/sim.h describes the command line. */
#include <hardtack/kind.h>
#include <hardtack/stop.h>

#include "subprocess/parent/state.h"
#include "tests/sim/sim.h"
#include "tests/subprocess/movers.h"

#define SEEDS         200
#define PROCESSES_MAX 3
/* The time that a process without work may take to end. */
#define CLOSING_MS (2 * HTI_TICKS_MS + 10 * LAG_MS)

/* What a run can reach. */
enum feat {
    TRY,
    OVERTAKE,
    REOPENING,
    WITHDRAWAL,
    STAY,
    LATE_MOVE,
    HAND_OVER,
    HELPER_GAP,
    CUT,
    FEATS
};

static const char *const feat_names[FEATS] = {
    [TRY] = "hold calls in a try",
    [OVERTAKE] = "overtake a held call",
    [REOPENING] = "reopen",
    [WITHDRAWAL] = "withdraw a mover that gets casts",
    [STAY] = "leave a process that stays",
    [LATE_MOVE] = "end such a process under traffic",
    [HAND_OVER] = "pass held calls to a keeper",
    [HELPER_GAP] = "tell a helper of a gap",
    [CUT] = "cut work by force"};
static unsigned totals[FEATS]; /* the number of seeds that have reached each */

struct process {
    struct pipe_process *pipe; /* NULL unless it is running */
    ht_node *node;
    struct witness runner; /* starts the singletons */
    uint64_t starts_ms;    /* 0 if the run does not have this process */
    bool is_forced, is_promoted, stays;
    enum hti_closing_step step;
    uint32_t lag_ms; /* how long it may leave its records unread */
    uint64_t replaced_ms, deadline_ms; /* both are 0 until it is replaced */
    uint64_t closed_ms;                /* when it was last seen closed */
    uint64_t caught_up_ms; /* when it last had nothing left to read or do */
    unsigned stalls; /* a bit for each kind of progress that it is not making */
    uint64_t sealed_ms; /* when it was sealed, or 0 if it is not */
};

/* Stands in for the store, which lets only one instance have a global name. */
struct singleton {
    struct actor *instance;
    bool is_retired;
    uint64_t due_ms; /* when the next step is taken */
};

static struct {
    uint32_t drain_ms;
    bool has_peer;
    uint32_t long_ms; /* the length of the long job, or 0 */
    uint64_t long_ends_ms;
    uint64_t cut_ms; /* when a process whose work was cut last ended, or 0 */
    struct process processes[PROCESSES_MAX], bank, *current;
    struct singleton singletons[MOVERS_MAX];
    struct actor *clients[PLACES];
    bool reached[FEATS];
} scenario;

#define EACH_PROCESS(p)                                                        \
    for (struct process *p = scenario.processes;                               \
         p < scenario.processes + PROCESSES_MAX; p++)                          \
        if (p->pipe != NULL)
#define EACH_ACTOR(a)                                                          \
    for (struct actor *a = play.actors; a < play.actors + play.actors_count;   \
         a++)                                                                  \
        if (a->is_alive)

static enum place choose_outside(void)
{
    static const enum place places[] = {PARENT, BANK, REMOTE};

    return places[roll(scenario.has_peer ? 3 : 2)];
}

/* ---- the plan ----------------------------------------------------------- */

/* A rollover does not wait for the casts to a child's name or to its helper, so
 * such a child gets none. */
static bool rolls_over(const struct habits *h)
{
    return play.has_crew && !h->is_singleton;
}

static struct habits choose_mover(void)
{
    static const uint32_t jobs_ms[] = {0, 20, 150, 400};
    struct habits h = {};

    h.is_singleton = roll(play.has_crew ? 6 : 2) == 0;
    h.cast_percent = rolls_over(&h) || roll(4) != 0 ? 0 : roll(3) != 0 ? 40 : 1;
    /* A keeper cannot pass a mover's very first cast to another node. */
    h.moves_away = h.is_singleton && scenario.has_peer && h.cast_percent != 1 &&
                   roll(6) == 0;
    h.job_ms = jobs_ms[roll(4)];
    h.answers_late = roll(2) == 0;
    h.calls_caller = roll(3) == 0;
    h.reports = roll(2) == 0;
    h.is_called_back = h.calls_caller && roll(2) == 0;
    h.has_helper = roll(3) != 0;
    h.links_helper = roll(2) == 0;
    h.delegates = h.has_helper && roll(2) == 0;
    h.subscribes = roll(8) == 0;
    h.publishes = roll(3) == 0;
    return h;
}

static struct habits choose_helper(const struct habits *mover)
{
    struct habits h = {.cast_percent = 40};

    h.subscribes = roll(4) != 0;
    h.has_group = mover->has_helper && !rolls_over(mover) && roll(3) == 0;
    h.job_ms = h.has_group ? roll(100) : 0;
    return h;
}

static uint32_t choose_lag(void)
{
    return roll(2) == 0 ? 0 : roll(LAG_MS / 5);
}

static void choose_plan(void)
{
    const uint32_t drain_ms = scenario.drain_ms = 4000 + roll(4000);
    const uint32_t longs_ms[] = {0, drain_ms / 4, drain_ms * 2 / 3, drain_ms,
                                 drain_ms * 5 / 2};

    scenario.has_peer = roll(3) != 0;
    play.has_crew = roll(4) == 0;
    play.movers = play.has_crew   ? MOVERS_MAX
                  : roll(10) == 0 ? 0
                                  : 1 + roll(MOVERS_MAX);
    for (unsigned i = 0; i < play.movers; i++) {
        play.habits[MOVER + i] = choose_mover();
        play.habits[HELPER + i] = choose_helper(&play.habits[MOVER + i]);
    }
    play.habits[WORKER].cast_percent = 40;
    play.habits[WORKER].job_ms = roll(300);
    play.habits[WORKER].publishes = roll(2) == 0;
    play.habits[LISTENER].subscribes = true;
    play.overlaps = roll(play.has_crew ? 2 : 4) == 0;
    play.period_ms = 30 + roll(150);
    play.timeout_ms = roll(3) != 0 ? 5000 : 2000 + roll(1000);
    scenario.bank.lag_ms = 3 * choose_lag();
    scenario.long_ms = longs_ms[roll(5)];
    scenario.long_ms += roll(scenario.long_ms / 3 + 1);
    pipe_set_latency(scene.world, choose_lag());
}

static bool gets_casts(const struct habits *h)
{
    return h->cast_percent != 0 || h->subscribes;
}

/* Returns whether a mover may have to be withdrawn, which rules out tries. */
static bool has_casts(void)
{
    return gets_casts(&play.habits[MOVER]) ||
           gets_casts(&play.habits[MOVER + 1]);
}

/* Returns whether the steady traffic cannot keep an old process at work.  It
 * can if there are no tries, or if a mover always awaits a reply from its
 * callers, whose calls are then never held. */
static bool always_moves(void)
{
    for (unsigned i = 0; i < play.movers; i++) {
        const struct habits *h = &play.habits[i];

        if (has_casts() ? h->job_ms != 0 || h->reports || play.overlaps
                        : h->job_ms != 0 && h->calls_caller) {
            return false;
        }
    }
    return true;
}

/* ---- what the node and the store would do ------------------------------- */

static void start_timer(struct actor *a, uint32_t period_ms, void *arg)
{
    const struct witness w = {.node = a->node, .ref = a->ref};

    AS(&w,
       CHECK_OK(ht_timer_start(self, roll(period_ms), period_ms, arg, NULL)));
}

static struct actor *start_client(ht_node *node)
{
    struct actor *a = spawn(node, CLIENT, (ht_actor_spec){});

    start_timer(a, play.period_ms, NULL);
    return a;
}

static void start_process(struct process *p, struct pipe_process *pipe)
{
    p->pipe = pipe;
    p->node = pipe->node;
    p->lag_ms = choose_lag();
    pipe->child->config.drain_ms = scenario.drain_ms;
    witness_in(&p->runner, p->node, (ht_actor_spec){.system = true});
    (void)spawn(p->node, WORKER, (ht_actor_spec){.name = names[WORKER]});
    (void)spawn(p->node, LISTENER, (ht_actor_spec){});
    CHECK_OK(
        ht_kind_add(p->node, &(ht_kind_spec){.name = "mover",
                                             .actor.behavior = &behavior}));
    hti_uplink_ready(p->node);
}

/* Each upgrade gives all earlier processes a new deadline. */
static void note_promotion(struct process *p)
{
    note("process %td is promoted", p - scenario.processes);
    p->is_promoted = true;
    EACH_PROCESS (old) {
        if (old < p && !old->pipe->drained) {
            hti_child_process_retire(old->pipe->child, p->is_forced);
            old->deadline_ms = now_ms() + scenario.drain_ms;
        }
    }
    play.may_cut |= p->is_forced;
    scenario.current->replaced_ms = scenario.current != p ? now_ms() : 0;
    scenario.current = p;
    (void)start_client(p->node);
}

static struct process *home_of(const struct actor *a)
{
    EACH_PROCESS (p) {
        if (p->node == a->node) {
            return p;
        }
    }
    return NULL;
}

static void run_singleton(unsigned role)
{
    struct singleton *s = &scenario.singletons[role];
    struct actor *a = s->instance;

    if (now_ms() < s->due_ms) {
        return;
    }
    s->due_ms = now_ms() + roll(100);
    if (a != NULL && !a->is_alive) {
        *s = (struct singleton){.due_ms = now_ms() + LAG_MS + roll(200)};
    } else if (a == NULL && play.habits[role].moves_away &&
               scenario.current != scenario.processes) {
        s->instance = spawn(node_at(REMOTE), role, (ht_actor_spec){});
    } else if (a == NULL && !ht_upgrade_is_waiting(scenario.current->node)) {
        AS(&scenario.current->runner,
           s->instance =
               spawn(scenario.current->node, role, (ht_actor_spec){}));
        ht_drain_last(s->instance->node, s->instance->ref);
    } else if (a != NULL && a->named_ms == 0) {
        a->named_ms = now_ms();
        CHECK_OK(ht_group_join(a->node, HT_GLOBAL_SCOPE, names[role], a->ref));
    } else if (a != NULL && a->node->stop.retires && !s->is_retired) {
        s->is_retired = true;
        CHECK_OK(ht_retire(a->node, a->ref));
    }
}

static void start_child(uint32_t role)
{
    const ht_remote_spec remote = {.kind = "mover",
                                   .name = names[role],
                                   .args = &role,
                                   .args_len = sizeof(role)};
    const ht_child_spec child = {.id = "mover", .remote = &remote};
    ht_node *node = node_at(choose_outside());
    ht_ref supervisor;

    CHECK_OK(ht_supervisor_start(node, &(ht_supervisor_spec){.period_ms = 100},
                                 &supervisor));
    (void)!ht_supervisor_add(node, supervisor, &child);
}

static bool has_movers(const struct process *p)
{
    EACH_ACTOR (a) {
        if (a->node == p->node && is_mover(a->role)) {
            return true;
        }
    }
    return false;
}

static void stop_process(struct process *p)
{
    note("process %td stops", p - scenario.processes);
    scenario.reached[LATE_MOVE] |= p->stays && play.flows && !play.may_cut;
    if (p->node->stop.is_cut) {
        EXPECT(play.may_cut, "work is cut without force");
        scenario.cut_ms = now_ms();
    }
    EACH_ACTOR (a) {
        scenario.reached[CUT] |= a->node == p->node && a->jobs != 0;
    }
    pipe_process_stop(p->pipe);
    p->pipe = NULL;
}

/* A drained process gets SIGTERM, and then lets its movers end. */
static void manage(struct process *p)
{
    if (p->pipe == NULL) {
        if (p->node == NULL && p->starts_ms != 0 && now_ms() >= p->starts_ms &&
            p[-1].is_promoted) {
            start_process(
                p, pipe_process_start(scene.parent, scene.subprocesses[SHOP]));
        }
    } else if (p->pipe->promoted && !p->is_promoted) {
        note_promotion(p);
    } else if (p->pipe->ready && !p->is_promoted) {
        (p->is_forced ? hti_child_process_promote
                      : hti_child_process_promote_strictly)(p->pipe->child);
    } else if (p->pipe->drained && p->node->stop.retires &&
               (p->node->stop.is_cut ||
                (!has_movers(p) &&
                 hti_work_is_done(p->node, HTI_WORK_ALL, true)))) {
        stop_process(p);
    }
}

/* ---- checks between the steps ------------------------------------------- */

static void observe_proxy(const struct hti_process_proxy *s)
{
    bool *reached = scenario.reached;

    EXPECT(s->rollover == HTI_ROLLOVER_NONE || play.has_crew,
           "a child is rolled over, although nobody can stand in for it");
    reached[TRY] |= s->closure == HTI_CLOSURE_KEEPS && s->closed_out != 0;
    reached[OVERTAKE] |= s->overtaken != 0;
    reached[WITHDRAWAL] |= s->closure == HTI_CLOSURE_WITHDRAWN && s->has_casts;
    reached[HAND_OVER] |=
        s->closure == HTI_CLOSURE_SEALED && s->closed_out != 0;
}

static void note_step(struct process *p, const struct hti_closing *c)
{
    note("process %td enters step %d%s", p - scenario.processes, (int)c->step,
         c->is_sealed ? ", sealed" : "");
    p->step = c->step;
    if (c->step == HTI_CLOSING_OPEN) {
        scenario.reached[REOPENING] = true;
        for (uint32_t id = 0; id < play.messages_count; id++) {
            messages[id].has_seen_reopening |=
                messages[id].answered_ms == 0 ||
                messages[id].answered_ms + LAG_MS > now_ms();
        }
    }
}

static void observe(struct process *p)
{
    const struct hti_child_process *child = p->pipe->child;
    const struct hti_closing *c = &child->closing;
    const bool is_finishing = hti_child_process_is_finishing(child);

    EXPECT(p->pipe->broken == HT_OK, "a wire breaks: %s", p->pipe->why);
    sign(child->wire.waiting);
    sign(hti_uplink_wire(p->pipe->uplink)->waiting);
    for (const struct hti_process_proxy *s = child->process_proxies; s != NULL;
         s = s->hh.next) {
        observe_proxy(s);
    }
    if (p->step != c->step) {
        note_step(p, c);
    }
    if (c->step != HTI_CLOSING_OPEN) {
        p->closed_ms = now_ms();
    }
    if (c->is_sealed != (p->sealed_ms != 0)) {
        p->sealed_ms = c->is_sealed ? now_ms() : 0;
    }
    if (p->deadline_ms != 0 && !is_finishing && !p->stays) {
        note("process %td stays", p - scenario.processes);
        scenario.reached[STAY] = p->stays = true;
        EXPECT(c->step == HTI_CLOSING_OPEN || c->is_sealed || !has_movers(p),
               "the movers stay closed after the deadline");
    }
    EXPECT(!is_finishing || p->pipe->drained ||
               now_ms() < p->deadline_ms + LAG_MS || p->deadline_ms == 0,
           "a process neither ends nor stays at its deadline");
}

/* Checks that a subscriber on which a mover may rely is not left behind.
 * A singleton that has no name yet at the switch is not known to be a mover, so
 * it and its helper fare like a listener. */
static void check_subscriber(const struct actor *a, const struct process *p)
{
    const struct hti_closing *c = &p->pipe->child->closing;
    const struct actor *mover = a->mover != NULL ? a->mover : a;
    const uint64_t slack_ms = PUBLISH_MS + 3 * LAG_MS;
    const bool is_current = now_ms() < a->current_ms + slack_ms;

    if (!play.flows || !p->is_promoted || c->is_sealed || !has_movers(p) ||
        !mover->is_alive) {
        return;
    }
    if (a->role == LISTENER || mover->named_ms == 0 ||
        (p->replaced_ms != 0 && mover->named_ms + LAG_MS > p->replaced_ms)) {
        EXPECT(p->replaced_ms == 0 ||
                   now_ms() < a->current_ms + 1000 + slack_ms,
               "an old %s is not told of its gap", names[a->role]);
    } else if (a->mover != NULL && !p->stays && !play.may_cut) {
        EXPECT(is_current && a->gaps == 0,
               "%s misses publications before the deadline", names[a->role]);
    } else {
        EXPECT(is_current || now_ms() < p->closed_ms + slack_ms,
               "%s is stale after a reopening", names[a->role]);
    }
    scenario.reached[HELPER_GAP] |= a->mover != NULL && a->gaps != 0;
}

static bool is_listed(const struct actor *a)
{
    ht_node *parent = node_at(PARENT);
    const ht_ref ref =
        play.habits[a->role].is_singleton
            ? hti_dir_find_global(parent->directory, names[a->role])
            : ht_whereis(parent, names[a->role]);

    return ref.pid == a->ref.pid;
}

static void check_actor(const struct actor *a, const struct process *p)
{
    EXPECT(a->jobs == 0 || !p->pipe->drained || play.may_cut,
           "a process is drained while %s has a job", names[a->role]);
    if (is_mover(a->role) && a->named_ms != 0 &&
        now_ms() > MAX(a->named_ms, p->closed_ms) + LAG_MS) {
        EXPECT(is_listed(a), "%s serves, but cannot be found", names[a->role]);
    }
    if (play.habits[a->role].subscribes) {
        check_subscriber(a, p);
    }
}

/* ---- time --------------------------------------------------------------- */

/* Between the times at which it catches up, a process makes some progress, but
 * may be unable to read, to write or to run. */
static void move_bytes(struct process *p)
{
    struct pipe_process *pipe = p->pipe;

    if (now_ms() >= p->caught_up_ms + p->lag_ms) {
        p->caught_up_ms = now_ms();
        p->stalls = roll(8);
        while (pipe_process_down(pipe, SIZE_MAX) ||
               pipe_process_turn(pipe, 64) || pipe_process_up(pipe, SIZE_MAX)) {
        }
    }
    for (unsigned i = roll(4); i > 0; i--) {
        const unsigned what = roll(3);

        if ((p->stalls >> what & 1) == 0) {
            (void)(what == 0   ? pipe_process_up(pipe, roll(600))
                   : what == 1 ? pipe_process_down(pipe, roll(600))
                               : pipe_process_turn(pipe, 1 + roll(4)));
        }
    }
}

static void step(void)
{
    pipe_run(scene.world, 1 + roll(4));
    for (unsigned i = 0; i < PROCESSES_MAX; i++) {
        manage(&scenario.processes[i]);
    }
    for (unsigned role = 0; role < play.movers; role++) {
        if (play.habits[role].is_singleton) {
            run_singleton(role);
        }
    }
    move_bytes(&scenario.bank);
    EACH_PROCESS (p) {
        move_bytes(p);
        observe(p);
    }
    EACH_ACTOR (a) {
        if (home_of(a) != NULL) {
            check_actor(a, home_of(a));
        }
    }
}

static void run_for(uint64_t ms)
{
    for (uint64_t end_ms = now_ms() + ms; now_ms() < end_ms;) {
        step();
    }
}

static bool is_upgraded(void)
{
    for (unsigned i = 1; i < PROCESSES_MAX; i++) {
        const struct process *p = &scenario.processes[i];

        if (p->starts_ms != 0 && (!p->is_promoted || p[-1].pipe != NULL)) {
            return false;
        }
    }
    return true;
}

static bool await_upgrades(uint64_t end_ms)
{
    while (!is_upgraded() && now_ms() < end_ms) {
        step();
    }
    return is_upgraded();
}

/* ---- a run -------------------------------------------------------------- */

static void begin(uint64_t seed, bool traces)
{
    memset(&play, 0, sizeof(play));
    memset(&scenario, 0, sizeof(scenario));
    play.seed = seed;
    play.dice = seed << 32;
    play.traces = traces;
    scene_start(seed);
    choose_plan();
    scenario.bank.pipe = scene.processes[BANK];
    scenario.current = scenario.processes;
    start_process(scenario.current, scene.processes[SHOP]);
    scene.processes[SHOP] = NULL;
    (void)spawn(node_at(PARENT), CLIENT, (ht_actor_spec){.name = "idle"});
    scenario.clients[PARENT] = start_client(node_at(PARENT));
    scenario.clients[BANK] = start_client(node_at(BANK));
    if (scenario.has_peer) {
        scenario.clients[REMOTE] = start_client(node_at(REMOTE));
    } else {
        pipe_cut(scene.parent, scene.remote);
    }
    play.publisher = scenario.clients[choose_outside()];
    start_timer(play.publisher, PUBLISH_MS, play.publisher);
    run_for(LAG_MS);
    for (unsigned role = 0; role < play.movers; role++) {
        if (!play.habits[role].is_singleton) {
            start_child(role);
        }
    }
    run_for(5 * LAG_MS);
    play.flows = true;
    EACH_ACTOR (a) {
        a->current_ms = now_ms();
    }
    run_for(1000);
}

static void send_now(struct message m)
{
    const struct actor *a = scenario.clients[choose_outside()];
    const struct witness w = {.node = a->node, .ref = a->ref};
    ht_dest dest = dest_of(m.to);

    dest.timeout_ms = HT_INFINITE;
    AS(&w, send_message(self, dest, m));
}

/* Starts the long job, and makes sure that the parent knows which movers get
 * many casts. */
static void start_work(void)
{
    for (unsigned role = 0; role < play.movers; role++) {
        if (play.habits[role].cast_percent > 1) {
            send_now((struct message){.to = role});
        }
    }
    send_now((struct message){.to = play.movers != 0 && roll(3) == 0 ? MOVER
                                                                     : WORKER,
                              .is_call = true,
                              .job_ms = scenario.long_ms});
    scenario.long_ends_ms = now_ms() + scenario.long_ms;
    run_for(LAG_MS);
}

/* The interval between the tries of a process that stays doubles, so its next
 * try may be as far away as its promotion. */
static void upgrade(void)
{
    struct process *second = &scenario.processes[1], *third = second + 1;
    uint64_t last_ms = second->starts_ms = now_ms();

    second->is_forced = roll(8) == 0;
    if (roll(4) == 0) {
        last_ms = third->starts_ms = now_ms() + roll(scenario.drain_ms * 3 / 2);
        third->is_forced = roll(3) == 0;
    }
    last_ms = MAX(last_ms + scenario.drain_ms, scenario.long_ends_ms);
    if (always_moves()) {
        EXPECT(await_upgrades(2 * last_ms - second->starts_ms + 2 * CLOSING_MS),
               "an old process does not end under traffic");
    } else {
        (void)await_upgrades(last_ms + scenario.drain_ms);
    }
    run_for(500);
    play.flows = false;
    EXPECT(await_upgrades(now_ms() + play.timeout_ms + CLOSING_MS),
           "an old process without work does not end");
}

static bool is_settled(void)
{
    for (uint32_t id = 0; id < play.messages_count; id++) {
        if (messages[id].is_call && messages[id].answered_ms == 0 &&
            messages[id].from->is_alive) {
            return false;
        }
    }
    EACH_ACTOR (a) {
        if (a->jobs != 0) {
            return false;
        }
    }
    return true;
}

/* Returns when the parent stopped holding a call back from the old code: either
 * it was handled, or it was left to a successor. */
static uint64_t released_ms(const struct message *m)
{
    uint64_t ms = m->handled_ms != 0 ? m->handled_ms : UINT64_MAX;

    for (unsigned i = 0; i < PROCESSES_MAX; i++) {
        const uint64_t sealed_ms = scenario.processes[i].sealed_ms;

        if (sealed_ms != 0 && sealed_ms + 1000 > m->sent_ms) {
            ms = MIN(ms, sealed_ms);
        }
    }
    return ms;
}

/* Returns whether a message may be refused, because its receiver cannot be kept
 * reachable, or because a reply has overtaken it in a try that has failed.
 *
 * The new process cannot find a name that a keeper holds.  Outside of the
 * parent, a global name that changes hands briefly has two holders.  A mover's
 * successor does not get the calls that were kept for it from its own process.
 */
static bool may_refuse(const struct message *m)
{
    const struct habits *h = &play.habits[m->to];

    if (!is_mover(m->to)) {
        return m->to != WORKER;
    }
    if (gets_casts(h) || h->moves_away || rolls_over(h)) {
        return true;
    }
    if (!is_outside(m->from) &&
        (!h->is_singleton || released_ms(m) <= m->answered_ms)) {
        return true;
    }
    if (m->is_unsent) {
        return h->is_singleton && m->from->node != node_at(PARENT);
    }
    return (h->calls_caller || h->reports) && m->has_seen_reopening;
}

static void check_message(const struct message *m)
{
    const uint32_t id = id_of(m);

    if (m->err == HT_OK) {
        EXPECT(m->handled_ms != 0, "message %u is lost", id);
    } else if (m->err != HT_ETIMEDOUT || !is_mover(m->to)) {
        EXPECT(m->err == HT_ENOPROC && m->handled_ms == 0 && may_refuse(m),
               "message %u fails with %s", id, ht_errname(m->err));
        return;
    }
    EXPECT(play.may_cut ||
               released_ms(m) < m->sent_ms + play.timeout_ms * 5 / 6 + LAG_MS,
           "call %u is held for too long", id);
}

/* Returns whether what was sent at this time may have met a process whose work
 * was cut. */
static bool may_be_cut(uint64_t sent_ms)
{
    return scenario.cut_ms != 0 && sent_ms < scenario.cut_ms + LAG_MS;
}

static void check_outcome(void)
{
    unsigned movers = 0;

    EXPECT(is_settled(), "a call or a job never ends");
    for (uint32_t id = 0; id < play.messages_count; id++) {
        if (!may_be_cut(messages[id].sent_ms)) {
            check_message(&messages[id]);
        }
    }
    for (uint32_t id = 0; id < play.publications_count; id++) {
        EXPECT(publications[id].is_heard[LISTENER] ||
                   may_be_cut(publications[id].sent_ms),
               "publication %u reaches no listener", id);
    }
    EACH_ACTOR (a) {
        movers += is_mover(a->role);
    }
    EXPECT(movers == play.movers, "%u of %u movers run", movers, play.movers);
}

static void describe(void)
{
    note("drain=%u long=%u lag=%u period=%u crew=%d overlaps=%d",
         scenario.drain_ms, scenario.long_ms, scenario.bank.lag_ms,
         play.period_ms, play.has_crew, play.overlaps);
    for (unsigned role = 0; role < play.movers; role++) {
        const struct habits *h = &play.habits[role];

        note("%s: singleton=%d away=%d casts=%u job=%u late=%d calls_caller=%d "
             "called_back=%d helper=%d linked=%d delegates=%d "
             "reports=%d subscribes=%d",
             names[role], h->is_singleton, h->moves_away, h->cast_percent,
             h->job_ms, h->answers_late, h->calls_caller, h->is_called_back,
             h->has_helper, h->links_helper, h->delegates, h->reports,
             h->subscribes);
    }
}

static bool run_seed(uint64_t seed, bool traces)
{
    begin(seed, traces);
    describe();
    start_work();
    upgrade();
    for (unsigned i = 0; i == 0 || (i < 30 && !is_settled()); i++) {
        run_for(500);
    }
    check_outcome();
    for (unsigned i = 0; i < FEATS; i++) {
        totals[i] += scenario.reached[i];
    }
    EACH_PROCESS (p) {
        pipe_process_stop(p->pipe);
    }
    play.traces = false;
    play.may_cut = true;
    scene_stop();
    return play.violations == 0;
}

/* Prints the totals.  A change that is meant to preserve behaviour must leave
 * the signature of a range of seeds as it was. */
static void sum_up(void)
{
    printf("signature %016" PRIx64 "\n", signature);
    for (unsigned i = 0; i < FEATS; i++) {
        printf("%u seeds %s\n", totals[i], feat_names[i]);
    }
}

TEST(test_an_old_process_serves_correctly_until_its_work_is_done)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        CHECK(run_seed(seed, false));
    }
    sum_up();
    for (unsigned i = 0; i < FEATS; i++) {
        CHECK(totals[i] >= SEEDS / 50);
    }
}

/* In order, these seeds have a call-back that waits behind an overtaken call, a
 * rollover that never ends, a mover that moves only because replies overtake
 * its calls, a call that runs short of time while the timers tick, and a call
 * to a new child that would overtake the calls that were kept for it. */
TEST(test_seeds_with_rare_events)
{
    CHECK(run_seed(208, false));
    CHECK(run_seed(297, false));
    CHECK(run_seed(334, false));
    CHECK(run_seed(402, false));
    CHECK(run_seed(294, false));
}

int main(int argc, char **argv)
{
    return sim_has_seeds(argc) ? sim_main(argv, run_seed, sum_up)
                               : check_run(NULL, NULL);
}

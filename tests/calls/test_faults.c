/* SPDX-License-Identifier: Apache-2.0 */
/* All kinds of calls run at once on a simulated cluster with faults.  Each call
 * ends once and by its deadline, a stream has no gap, a breaker opens and
 * closes by its rule, and nothing is left over. */
#include "tests/lib/check.h"
#include "tests/sim/sim_faults.h"

enum { NODES = 3, CLIENT = NODES - 1 };
enum { SLOTS = 12, STEPS = 400, ITEMS = 12, TIMEOUT_MS = 1500 };
enum { FAILURES = 3, OPEN_MS = 300 };

static ht_sim *sim;
static unsigned answered, streamed, failed;

static uint32_t below(uint32_t n)
{
    return ht_sim_random(sim, n);
}

/* ---- the workers -------------------------------------------------------- */

enum mode { ANSWER, FAIL, HOLD, COUNT, FORWARD };

static struct worker {
    enum mode mode;
    uint32_t size; /* of a stream's messages */
    ht_dest next;
} workers[NODES];
static unsigned watched;

/* The argument of a call is its number. */
static bool was_refused[(STEPS + 1) * SLOTS];
static uint32_t calls;

static void write_items(ht_actor *self, ht_call call, ht_err state, void *arg)
{
    static uint32_t item[2500];
    const struct worker *w = ht_state(self);
    uint32_t *next = arg;

    if (state != HT_OK) {
        HT_SIM_CHECK(sim, ht_call_left_ms(self, call) == 0);
        return;
    }
    for (; state == HT_OK && *next < ITEMS; *next += state == HT_OK) {
        item[0] = *next;
        state = ht_reply_more(self, call, item, w->size);
    }
    if (state == HT_OK) {
        ht_reply_ok(self, call, NULL, 0);
    } else if (state != HT_EBUSY) {
        ht_reply_error(self, call, state, NULL);
    }
}

static void unwatch(void *next)
{
    watched--;
    free(next);
}

static ht_err work(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const struct worker *w = ht_state(self);
    uint32_t *next = calloc(1, sizeof(*next)), number;

    memcpy(&number, ht_msg_args(msg).data, sizeof(number));
    HT_SIM_CHECK(sim, !was_refused[number]);
    HT_SIM_OK(sim, ht_call_watch(self, call, write_items, unwatch, next));
    watched++;
    if (w->mode == ANSWER) {
        ht_reply_ok(self, call, "!", 1);
    } else if (w->mode == FAIL) {
        ht_reply_error(self, call, HT_EOVERLOAD, "no");
    } else if (w->mode == COUNT) {
        write_items(self, call, HT_OK, next);
    } else if (w->mode == FORWARD) {
        ht_forward(self, call, &w->next, "Do", &number, sizeof(number));
    }
    return HT_OK;
}

/* A node forwards only to the one before it, so there are no circles. */
static void change_worker(unsigned i)
{
    static const enum mode modes[] = {ANSWER, FAIL,    HOLD,   COUNT,
                                      COUNT,  FORWARD, FORWARD};
    struct worker *w = &workers[i];

    w->mode = modes[below(i == 0 ? 5 : 7)];
    w->size = 4 + below(9000);
    w->next = (ht_dest){.name = "w", .node = i == 1 ? "n0@sim" : "n1@sim"};
    w->next.tries = below(3);
    w->next.window = below(4);
}

static ht_err start(ht_node *node, void *)
{
    static const ht_behavior behavior = {.handle = work};
    const ht_actor_spec spec = {.name = "w",
                                .behavior = &behavior,
                                .arg = &workers[ht_sim_number(node)]};
    ht_ref ref;
    ht_err err = ht_spawn(node, &spec, &ref);

    return err != HT_OK ? err : ht_group_join(node, NULL, "g", ref);
}

/* ---- the breakers ------------------------------------------------------- */

/* The first slot has a breaker of its own and never cancels, so the test knows
 * that breaker's state.  The other slots share one. */
static ht_breaker *own, *shared;
static struct {
    unsigned failures; /* in a row */
    uint64_t trial_ms; /* when the next one may pass */
} model;
static unsigned refusals, failed_trials, closings;

static bool is_trouble(ht_err err)
{
    return err == HT_EBUSY || err == HT_ENOPROC || err == HT_ENOCONN ||
           err == HT_EOVERLOAD || err == HT_ENODEDOWN || err == HT_ETIMEDOUT ||
           err == HT_EEXPIRED || err == HT_EFAILED;
}

static void model_begin(ht_err err)
{
    bool refuses =
        model.failures >= FAILURES && ht_sim_now_ms(sim) < model.trial_ms;

    HT_SIM_CHECK(sim, refuses == (err == HT_EBREAKER));
    refusals += refuses;
}

static void model_end(ht_err err)
{
    if (model.failures >= FAILURES) {
        ++*(is_trouble(err) ? &failed_trials : &closings);
    }
    model.failures = is_trouble(err) ? model.failures + 1 : 0;
    model.trial_ms = ht_sim_now_ms(sim) + OPEN_MS;
}

/* ---- the client --------------------------------------------------------- */

static struct slot {
    bool busy, answered;
    ht_err err;
    size_t len;
    uint64_t began_ms;
    ht_call_id call;
    ht_stream stream;
    uint32_t read;
} slots[SLOTS];

static void on_reply(ht_actor *, const ht_reply *reply, void *arg)
{
    struct slot *s = arg;

    HT_SIM_CHECK(sim, s->busy && !s->answered);
    HT_SIM_CHECK(sim, ht_sim_now_ms(sim) <= s->began_ms + TIMEOUT_MS);
    s->answered = true;
    s->err = reply->err;
    s->len = reply->len;
    if (s->stream.id != 0 && s->len > 1) {
        HT_SIM_CHECK(sim, memcmp(reply->data, &s->read, sizeof(s->read)) == 0);
        s->read++;
    }
    if (s == slots && s->err != HT_EBREAKER) {
        model_end(s->err);
    }
}

static void read_next(ht_actor *self, struct slot *s)
{
    s->answered = false;
    s->began_ms = ht_sim_now_ms(sim);
    HT_SIM_OK(sim, ht_stream_next_async(self, s->stream, TIMEOUT_MS, on_reply,
                                        s, &s->call));
}

static void ask(ht_actor *self, struct slot *s, const ht_dest *to)
{
    ht_err err = ht_ask_async(self, to, "Do", &calls, sizeof(calls), on_reply,
                              s, &s->call);

    was_refused[calls] = err == HT_EBREAKER;
    if (s == slots) {
        model_begin(err);
    }
    if (err != HT_OK) {
        on_reply(self, &(ht_reply){.err = err}, s);
    }
}

static void begin(ht_actor *self, struct slot *s)
{
    enum { TO_ALL, GUARDED, STREAM, PLAIN };
    ht_dest to = {.group = "g", .timeout_ms = TIMEOUT_MS};
    unsigned kind = s == slots ? GUARDED : below(PLAIN + 1);

    to.tries = below(4);
    to.try_ms = below(2) * 200;
    to.retry = below(4);
    to.window = below(6);
    to.all = kind == TO_ALL;
    to.breaker = kind != GUARDED ? NULL : s == slots ? own : shared;
    *s = (struct slot){.busy = true, .began_ms = ht_sim_now_ms(sim)};
    was_refused[++calls] = false;
    if (kind != STREAM) {
        ask(self, s, &to);
        return;
    }
    to.timeout_ms = 0;
    HT_SIM_OK(sim, ht_stream_open(ht_actor_node(self), &to, "Do", &calls,
                                  sizeof(calls), &s->stream));
    read_next(self, s);
}

static void end(ht_actor *self, struct slot *s)
{
    if (s->busy && !s->answered) {
        HT_SIM_OK(sim, ht_call_cancel(self, s->call));
    }
    ht_stream_close(ht_actor_node(self), s->stream);
    s->busy = false;
}

static void look(ht_actor *self, struct slot *s)
{
    if (!s->answered) {
        HT_SIM_CHECK(sim, ht_sim_now_ms(sim) <= s->began_ms + TIMEOUT_MS);
    } else if (s->stream.id != 0 && s->len > 1) {
        read_next(self, s);
    } else {
        HT_SIM_CHECK(sim, s->err != HT_ECLOSED || s->read == ITEMS);
        ++*(s->err == HT_OK        ? &answered
            : s->err == HT_ECLOSED ? &streamed
                                   : &failed);
        end(self, s);
    }
}

static ht_err step(ht_actor *self, void *)
{
    for (struct slot *s = slots; s < slots + SLOTS; s++) {
        (s->busy ? look : begin)(self, s);
    }
    if (below(7) == 0) {
        end(self, &slots[1 + below(SLOTS - 1)]);
    }
    return HT_OK;
}

static ht_err end_all(ht_actor *self, void *)
{
    for (struct slot *s = slots; s < slots + SLOTS; s++) {
        end(self, s);
    }
    return HT_OK;
}

/* ---- a seed ------------------------------------------------------------- */

/* The first call may be a trial; the others need a breaker that has closed. */
static void check_closes(ht_breaker *breaker)
{
    const ht_dest to = {.group = "g", .breaker = breaker};
    ht_reply reply;

    was_refused[++calls] = false;
    for (unsigned i = 0; i < NODES; i++) {
        HT_SIM_OK(sim, ht_ask_wait(ht_sim_node(sim, CLIENT), &to, "Do", &calls,
                                   sizeof(calls), &reply));
        ht_reply_fini(&reply);
    }
}

static void suffer(ht_probe *client)
{
    for (unsigned i = 0; i < STEPS; i++) {
        HT_SIM_OK(sim, ht_probe_run(client, step, NULL));
        if (below(20) == 0) {
            ht_sim_fault(sim, below(2) ? HT_FAULT_CUT : HT_FAULT_ANY);
        } else if (below(6) == 0) {
            change_worker(below(NODES));
        }
        ht_sim_run(sim, below(40));
    }
    HT_SIM_OK(sim, ht_probe_run(client, end_all, NULL));
}

static void run(ht_sim *cluster, void *)
{
    sim = cluster;
    calls = model.failures = 0;
    HT_SIM_OK(sim, ht_breaker_new(FAILURES, OPEN_MS, &own));
    HT_SIM_OK(sim, ht_breaker_new(FAILURES, OPEN_MS, &shared));
    suffer(ht_probe_new(sim, CLIENT, NULL));
    ht_sim_heal(sim);
    ht_sim_run(sim, 30000);
    sim_check_no_calls(sim);
    HT_SIM_CHECK(sim, watched == 0);
    memset(workers, 0, sizeof(workers));
    memset(slots, 0, sizeof(slots));
    check_closes(own);
    check_closes(shared);
    ht_breaker_free(own);
    ht_breaker_free(shared);
}

TEST(test_seeds)
{
    const ht_sim_config config = {.nodes = NODES, .spared = 1, .start = start};

    sim_test_faults(&config, 6, run);
    CHECK_OVER_SEEDS(answered > 0 && streamed > 0 && failed > 0);
    CHECK_OVER_SEEDS(refusals > 0 && failed_trials > 0 && closings > 0);
}

CHECK_MAIN(NULL, NULL)

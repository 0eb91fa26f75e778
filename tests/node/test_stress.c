/* SPDX-License-Identifier: Apache-2.0 */
/* test_stress.c - threads and actors of two real nodes use the public functions
 * at random, in every kind of callback, while actors are ended, the link is
 * dropped, and at last the nodes stop.  Answers are right, an actor's callbacks
 * do not overlap, and each drop runs once.  Bystanders, which nobody ends,
 * answer every call.  The sanitizers check the rest.
 *
 * HT_STRESS=N runs N rounds. */
#include "tests/node/fixture.h"

#include <hardtack/layer.h>

#define SERVERS      6
#define THREADS      4
#define STEPS        100 /* of a thread in a round */
#define DEPTH        3   /* of steps that cause further steps */
#define PIECES       8   /* of a stream */

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
/* cmocka's checks are only for the main thread. */
#define MUST(condition)                                                        \
    ((condition) ? (void)0 : (print_error("not so: %s\n", #condition), abort()))

static const char *const names[SERVERS] = {"0", "1", "2", "3", "4", "5"};
static const char *const hosts[] = {"a@localhost", "b@localhost"};
static ht_node *nodes[2];
static atomic_int owed_drops;

struct request {
    uint32_t id, depth;
};

/* The state of an actor.  Nothing in it is atomic. */
struct server {
    bool busy;
    unsigned ticks;
};

static unsigned dice(ht_node *node, size_t count)
{
    return (unsigned)(ht_random(node) % count);
}

static struct request *keep(struct request r)
{
    struct request *kept = malloc(sizeof *kept);

    MUST(kept != NULL);
    *kept = r;
    owed_drops++;
    return kept;
}

static void drop(void *kept)
{
    owed_drops--;
    free(kept);
}

static void step(ht_node *node, uint32_t depth);

/* What each callback does. */
static void act(ht_actor *self, uint32_t depth)
{
    struct server *s = ht_state(self);

    MUST(!s->busy);
    s->busy = true;
    step(ht_actor_node(self), depth + 1);
    MUST(ht_current() == self);
    s->busy = false;
    if (dice(ht_actor_node(self), 100) == 0) {
        (void)ht_actor_fail(self, "at random");
    }
}

/* ---- steps of threads and actors ---------------------------------------- */

static ht_dest any_dest(ht_node *node)
{
    return (ht_dest){.name = names[dice(node, SERVERS)],
                     .node = hosts[dice(node, 2)],
                     .tries = dice(node, 3),
                     .retry = HT_RETRY_LOST,
                     .pause_ms = 1,
                     .timeout_ms = 1 + dice(node, 20),
                     .window = 1 + dice(node, 3)};
}

static ht_ref any_server(ht_node *node)
{
    ht_ref ref = {};

    (void)!ht_group_pick(node, NULL, "all", false, &ref);
    return ref;
}

static void check_reply(const ht_reply *reply, uint32_t want)
{
    MUST(reply->err != HT_EPROTO);
    MUST(reply->err != HT_OK ||
         (reply->len == 4 && memcmp(reply->data, &want, 4) == 0));
}

static void ask(ht_node *node, struct request r)
{
    ht_dest to = any_dest(node);
    ht_reply reply;

    (void)!ht_ask_wait(node, &to, "Q", &r, sizeof r, &reply);
    check_reply(&reply, r.id);
    ht_reply_fini(&reply);
}

static void gather(ht_node *node, struct request r)
{
    ht_dest to = any_dest(node);
    ht_reply reply;

    to.node = NULL;
    to.all = true;
    (void)!ht_ask_wait(node, &to, "Q", &r, sizeof r, &reply);
    for (ht_answer a = {}; ht_answer_next(&reply, &a);) {
        check_reply(&a.reply, r.id);
    }
    ht_reply_fini(&reply);
}

static void read_some(ht_node *node, struct request r)
{
    ht_dest to = any_dest(node);
    ht_stream stream = {};
    ht_reply reply;

    to.timeout_ms *= dice(node, 2);
    (void)!ht_stream_open(node, &to, "Q", &r, sizeof r, &stream);
    for (unsigned i = dice(node, PIECES + 3); i > 0; i--) {
        (void)!ht_stream_next_wait(node, stream, 1, &reply);
        check_reply(&reply, r.id);
        r.id += reply.err == HT_OK;
        ht_reply_fini(&reply);
    }
    ht_stream_close(node, stream);
}

static void flood(ht_node *node, struct request r)
{
    ht_dest to = any_dest(node);

    for (unsigned i = 0; i < 6; i++, r.depth = DEPTH) {
        (void)!ht_cast_name(node, to.node, to.name, "Q", &r, sizeof r);
    }
}

static void on_run(ht_actor *self, void *kept)
{
    act(self, ((struct request *)kept)->depth);
    drop(kept);
}

static void run_in(ht_node *node, struct request r)
{
    struct request *kept = keep(r);

    if (ht_run_in(node, any_server(node), on_run, drop, kept) != HT_OK) {
        drop(kept);
    }
}

static void end_one(ht_node *node, struct request r)
{
    ht_ref ref = r.id % 2 == 0 ? any_server(node)
                               : ht_whereis(node, any_dest(node).name);
    unsigned how = dice(node, 8);

    (void)!(how == 0   ? ht_kill(node, ref)
            : how == 1 ? ht_drain(node, ref)
            : how == 2 ? ht_stop_wait(node, ref, NULL, 5)
                       : HT_OK);
}

static void see(const ht_actor_info *info, void *)
{
    MUST(info->waits_for != NULL);
}

/* Now and then it is so slow that another thread takes its scheduler. */
static void look(ht_node *node, struct request r)
{
    ht_actor_each(node, see, NULL);
    (void)poll(NULL, 0, r.id % 16 == 0 ? 25 : 0);
    ask(node, r);
}

/* ---- steps of actors ---------------------------------------------------- */

static void on_reply(ht_actor *self, const ht_reply *reply, void *kept)
{
    const struct request *r = kept;

    act(self, r->depth);
    check_reply(reply, r->id);
}

static void ask_later(ht_actor *self, struct request r)
{
    ht_dest to = any_dest(ht_actor_node(self));
    struct request *kept = keep(r);
    ht_call_id id;

    if (ht_ask_async(self, &to, "Q", &r, sizeof r, on_reply, kept, &id) !=
        HT_OK) {
        drop(kept);
        return;
    }
    MUST(ht_call_set_drop(self, id, drop) == HT_OK);
    if (r.id % 3 == 0) {
        (void)!ht_sleep(self, r.id % 2);
        MUST(ht_call_cancel(self, id) == HT_OK);
    }
}

static void start_timer(ht_actor *self, struct request r)
{
    ht_timer_id timer;

    if (r.depth < DEPTH - 1) {
        MUST(ht_timer_start(self, r.id % 2, 1, NULL, &timer) == HT_OK);
    }
}

static void relate(ht_actor *self, struct request r)
{
    ht_ref ref = any_server(ht_actor_node(self));
    ht_monitor_id monitor = {};

    (void)!ht_monitor(self, ref, &monitor);
    (void)!ht_link(self, ref);
    ask(ht_actor_node(self), r);
    (void)ht_unlink(self, ref);
    if (r.id % 2 == 0) {
        (void)ht_demonitor(self, monitor);
    }
}

static void work(void *kept)
{
    ((struct request *)kept)->id++;
}

static void block(ht_actor *self, struct request r)
{
    struct request *kept = keep(r);

    if (ht_block(self, work, on_run, drop, kept) != HT_OK) {
        drop(kept);
    }
}

static ht_err child(ht_actor *self, void *request)
{
    read_some(ht_actor_node(self), *(struct request *)request);
    return dice(ht_actor_node(self), 8) == 0
               ? HT_EFAILED
               : ht_stop(ht_actor_node(self), ht_self(self), NULL);
}

static void spawn(ht_actor *self, struct request r)
{
    static const ht_behavior behavior = {.init = child};
    const ht_actor_spec spec = {
        .behavior = &behavior, .arg = &r, .waits = true, .link = true};

    (void)!ht_spawn(ht_actor_node(self), &spec, NULL);
}

static void step(ht_node *node, uint32_t depth)
{
    static void (*const of_all[])(ht_node *, struct request) = {
        ask, gather, read_some, read_some, flood, run_in, end_one, look};
    static void (*const of_actors[])(ht_actor *, struct request) = {
        ask_later, ask_later, start_timer, relate, block, spawn};
    const struct request r = {dice(node, 1000000), depth};
    ht_span *span = ht_span_begin(node, "step");

    if (depth < DEPTH && ht_current() != NULL && dice(node, 2) == 0) {
        of_actors[dice(node, COUNT(of_actors))](ht_current(), r);
    } else if (depth < DEPTH) {
        of_all[dice(node, COUNT(of_all))](node, r);
    }
    ht_span_end(span, HT_OK);
}

/* ---- servers ------------------------------------------------------------ */

struct writer {
    ht_node *node;
    ht_ref actor;
    uint32_t next, last;
};

static void drop_writer(void *arg)
{
    struct writer *w = arg;

    MUST(!ht_is_alive(w->node, w->actor) ||
         (ht_current() != NULL &&
          ht_ref_equal(ht_self(ht_current()), w->actor)));
    drop(w);
}

static void write_more(ht_actor *self, ht_call call, ht_err state, void *arg)
{
    struct writer *w = arg;

    MUST(!((struct server *)ht_state(self))->busy);
    while (state == HT_OK && w->next < w->last) {
        state = (w->last % 2 == 0 ? ht_reply_more : ht_reply_more_wait)(
            self, call, &w->next, 4);
        w->next += state == HT_OK;
    }
    if (state != HT_EBUSY) {
        (void)ht_reply_ok(self, call, &w->next, 4);
    }
}

static void answer(ht_actor *self, ht_call call, uint32_t id)
{
    struct writer *w = malloc(sizeof *w);

    MUST(w != NULL);
    *w = (struct writer){ht_actor_node(self), ht_self(self), id, id + PIECES};
    owed_drops++;
    if (ht_call_watch(self, call, write_more, drop_writer, w) == HT_OK) {
        write_more(self, call, HT_OK, w);
    } else {
        drop(w);
    }
}

static ht_err serve(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_dest to = any_dest(ht_actor_node(self));
    unsigned what = dice(ht_actor_node(self), 100);
    struct request r;

    memcpy(&r, ht_msg_args(msg).data, sizeof r);
    act(self, what % 2 == 0 ? r.depth : DEPTH);
    if (what < 10 && ht_stash(self, msg, call) == HT_OK) {
        ht_unstash(self);
    } else if (what < 30) {
        to.timeout_ms *= r.id % 2;
        (void)ht_forward(self, call, &to, "Q", &r, sizeof r);
    } else if (ht_call_left_ms(self, call) != 0) {
        answer(self, call, r.id);
    }
    if (what > 90 && ht_receive(self, 1, &msg, &call) == HT_OK) {
        (void)ht_reply_error(self, call, HT_EOVERLOAD, NULL);
    }
    return what == 50 ? HT_EFAILED : HT_OK;
}

static ht_err serve_all(ht_actor *self,
                        const ht_msg *const *msgs,
                        const ht_call *calls,
                        size_t count)
{
    for (size_t i = 0; i < count; i++) {
        (void)serve(self, msgs[i], calls[i]);
    }
    return HT_OK;
}

static ht_err on_event(ht_actor *self, const ht_event *event)
{
    struct server *s = ht_state(self);

    act(self, DEPTH - 2);
    if (event->kind == HT_EVENT_TIMER && s->ticks++ % 3 != 0) {
        MUST(ht_timer_cancel(self, event->u.timer.timer) == HT_OK);
    }
    return HT_OK;
}

static ht_err init(ht_actor *self, void *)
{
    ht_set_state(self, calloc(1, sizeof(struct server)));
    MUST(ht_state(self) != NULL);
    (void)!ht_group_join(ht_actor_node(self), NULL, "all", ht_self(self));
    (void)!ht_sleep(self, 1);
    return HT_OK;
}

static void terminate(ht_actor *self, const ht_exit *)
{
    act(self, DEPTH - 2);
    free(ht_state(self));
}

static const ht_behavior single = {.init = init,
                                   .handle = serve,
                                   .on_event = on_event,
                                   .terminate = terminate};
static const ht_behavior batches = {.init = init,
                                    .handle_batch = serve_all,
                                    .on_event = on_event,
                                    .terminate = terminate};
static ht_pool_spec growing = {.worker = {.behavior = &single, .waits = true},
                               .workers = 1,
                               .workers_max = 4,
                               .idle_ms = 10};
static ht_pool_spec keyed = {
    .worker.behavior = &batches, .by = HT_BY_KEY, .when_busy = HT_POOL_REFUSE};
static const ht_actor_spec servers[SERVERS] = {
    {.behavior = &single},
    {.behavior = &single, .waits = true, .trap_exit = true},
    {.behavior = &single, .waits = true, .when_full = HT_DROP_NEWEST},
    {.behavior = &batches, .waits = true, .when_full = HT_DROP_OLDEST},
    {.behavior = &ht_pool, .arg = &growing},
    {.behavior = &ht_pool, .arg = &keyed},
};

/* ---- bystanders --------------------------------------------------------- */

static ht_err echo(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_bytes args = ht_msg_args(msg);

    MUST(!ht_may_wait(ht_actor_node(self)) || ht_sleep(self, 0) == HT_OK);
    return ht_reply_ok(self, call, args.data, args.len);
}

static const ht_behavior echoing = {.handle = echo};
static ht_pool_spec echoes = {
    .worker.behavior = &echoing, .workers = 1, .workers_max = 2, .idle_ms = 10};
static const ht_actor_spec bystanders[] = {
    {.name = "plain", .behavior = &echoing},
    {.name = "waiting", .behavior = &echoing, .waits = true},
    {.name = "pool", .behavior = &ht_pool, .arg = &echoes},
};

/* The calls stay on their node, because the link is dropped now and then. */
static void ask_bystanders(ht_node *node, uint32_t id)
{
    for (size_t i = 0; i < COUNT(bystanders); i++) {
        ht_reply reply;

        MUST(ht_call_name_wait(node, NULL, bystanders[i].name, "Q", &id,
                               sizeof id, PATIENCE_MS, &reply) == HT_OK);
        check_reply(&reply, id);
        ht_reply_fini(&reply);
    }
}

/* ---- rounds ------------------------------------------------------------- */

static ht_node *start(const char *name, struct log *log)
{
    ht_config config = node_config(name, HT_ENCRYPT_NONE, log);
    ht_child_spec children[SERVERS];
    const ht_supervisor_spec spec = {
        .children = children, .children_count = SERVERS, .period_ms = 5};
    ht_node *node;
    ht_ref ref;

    config.log_level = HT_LOG_ERROR;
    config.slow_call_ms = 10;
    node = node_start(&config);
    for (unsigned i = 0; i < SERVERS; i++) {
        children[i] = (ht_child_spec){.actor = servers[i]};
        children[i].actor.name = names[i];
        children[i].actor.mailbox_messages_max = 4;
    }
    CHECK_OK(ht_supervisor_start(node, &spec, &ref));
    for (size_t i = 0; i < COUNT(bystanders); i++) {
        CHECK_OK(ht_spawn(node, &bystanders[i], NULL));
    }
    return node;
}

static void *run(void *node)
{
    char address[64];

    for (unsigned i = 0; i < STEPS; i++) {
        if (node == nodes[0] && i % (STEPS / 2) == 0) {
            (void)ht_disconnect(node, hosts[1]);
            (void)!ht_connect(node, node_address(nodes[1], address), NULL);
        }
        step(node, 0);
        ask_bystanders(node, i);
    }
    return NULL;
}

static void add_load(const ht_actor_info *info, void *sum)
{
    *(uint64_t *)sum += info->mailbox_messages + (info->waits_for[0] != '\0');
}

static bool is_at_rest(void)
{
    uint64_t load = 0;

    ht_actor_each(nodes[0], add_load, &load);
    ht_actor_each(nodes[1], add_load, &load);
    return load == 0 && owed_drops == 0;
}

static void one_round(bool rests)
{
    struct log log = LOG_INIT;
    pthread_t threads[THREADS];

    nodes[0] = start("a", &log);
    nodes[1] = start("b", &log);
    for (unsigned i = 0; i < THREADS; i++) {
        CHECK(pthread_create(&threads[i], NULL, run, nodes[i % 2]) == 0);
    }
    for (unsigned i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
    WAIT_FOR(!rests || is_at_rest());
    for (unsigned i = 0; i < 2; i++) {
        (void)ht_group_cast(nodes[i], NULL, "all", "Q", &(struct request){},
                            sizeof(struct request));
        ask(nodes[i], (struct request){});
        ht_node_free(nodes[i]);
    }
    assert_int_equal(owed_drops, 0);
    log_fini(&log);
}

TEST(test_rounds)
{
    const char *rounds = getenv("HT_STRESS");

    for (long i = rounds != NULL ? strtol(rounds, NULL, 10) : 2; i > 0; i--) {
        one_round(i % 2 == 0);
    }
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* stops_driver - runs one cell of stops.py, and prints its counts as JSON.
 *
 *   stops_driver FRONT WORKER KIND BACK TRAFFIC STOP [EXTRA]
 *
 * It needs the files `cookie` and `a.conf` in its folder.  The main thread
 * starts and stops the node `a`, and a second thread conducts the test.  The
 * lines that other nodes log begin with "other node". */
#include <hardtack/entity.h>
#include <hardtack/kind.h>
#include <hardtack/kv.h>
#include <hardtack/program.h>
#include <hardtack/subprocess.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "tests/cross/stops.h"

#define JOBS_MAX    4096
#define PENDING_MAX 8
#define PATIENCE_MS 60000
/* Waits count their looks and not the time, so that a pause of the whole
 * machine does not look like a loss. */
#define LOOK_US     10000
#define LOOKS_MAX   10000
#define LOOKS_QUIET 300 /* without news, after which a job counts as lost */
/* The cells "repeat" make at most so many drains of that length. */
#define SHORT_DRAINS   40
#define SHORT_DRAIN_MS 500

#define UNTIL(condition)                                                       \
    for (int looks = 0; !(condition); looks++) {                               \
        stops_must(looks < LOOKS_MAX ? HT_OK : HT_ETIMEDOUT, #condition);      \
        (void)usleep(LOOK_US);                                                 \
    }

struct cell cell;

static char **words;   /* of the command line */
static bool is_inside; /* start_pipeline() has started this process. */
static ht_node *_Atomic a;
static ht_node *boss, *b;
static struct {
    _Atomic bool is_accepted;
    _Atomic int done;
    uint64_t asked_ms;
} jobs[JOBS_MAX];
static _Atomic int asked, pending, accepted, failed;
static _Atomic bool is_calling, is_stopping, has_stopped;
static _Atomic uint64_t slowest_ms;

void stops_must(ht_err err, const char *what)
{
    if (err != HT_OK) {
        (void)fprintf(stderr, "%s: %s %s\n", what, ht_errname(err),
                      ht_start_error());
        _exit(2);
    }
}

uint64_t stops_now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

void stops_accept(uint32_t id)
{
    jobs[id].is_accepted = true;
    accepted++;
}

/* ---- the actors of `boss` ----------------------------------------------- */

static ht_err put(ht_actor *self, const ht_msg *msg, ht_call call)
{
    uint32_t ms;

    memcpy(&ms, ht_msg_args(msg).data, sizeof(ms));
    return ht_timer_start(self, ms, 0, (void *)(uintptr_t)call.id, NULL);
}

static ht_err answer_put(ht_actor *self, const ht_event *event)
{
    (void)ht_reply_ok(self, (ht_call){(uintptr_t)event->u.timer.arg}, NULL, 0);
    return HT_OK;
}

static ht_err enter(ht_actor *, const ht_msg *msg, ht_call)
{
    jobs[job_of(msg).id].done++;
    return HT_OK;
}

static void on_added(ht_actor *, const ht_reply *reply, void *arg)
{
    uint32_t id = (uint32_t)(uintptr_t)arg;
    uint64_t ms = stops_now_ms() - jobs[id].asked_ms;

    if (reply->err == HT_OK && *(const char *)reply->data == 'a') {
        stops_accept(id);
    }
    failed += reply->err != HT_OK;
    if (is_stopping && ms > slowest_ms) {
        slowest_ms = ms;
    }
    pending--;
}

static void ask(ht_actor *self)
{
    const ht_dest to = pipeline_address();
    const struct job job = {.id = (uint32_t)asked++};

    jobs[job.id].asked_ms = stops_now_ms();
    if (IS(extra, "casts")) {
        failed +=
            ht_cast_to(boss, &(ht_dest){.name = to.name, .global = to.global},
                       "Add", &job, sizeof(job)) != HT_OK;
        return;
    }
    pending++;
    if (ht_ask_async(self, &to, "Add", &job, sizeof(job), on_added,
                     (void *)(uintptr_t)job.id, NULL) != HT_OK) {
        failed++;
        pending--;
    }
}

/* Returns the mean pause between two jobs.  An overload begins with a burst. */
static uint32_t pause_ms(void)
{
    int burst = pipeline_backlog() / 2 + (IS(extra, "long") ? 30 : 0);

    if (IS(traffic, "steady")) {
        return JOB_MS * 8 / 5;
    }
    return IS(traffic, "overload") && asked >= burst ? JOB_MS * 4 / 5
                                                     : JOB_MS / 10;
}

static ht_err tick(ht_actor *self, const ht_event *)
{
    static unsigned seed = 1;
    uint32_t ms = pause_ms();

    if (is_calling && pending < PENDING_MAX &&
        asked < (IS(traffic, "none") ? 10 : JOBS_MAX)) {
        ask(self);
    }
    return ht_timer_start(self, ms / 2 + (uint32_t)rand_r(&seed) % ms, 0, NULL,
                          NULL);
}

static void ignore_reply(ht_actor *, const ht_reply *, void *)
{
}

static bool has_bystander(void)
{
    return IS(extra, "poll") || IS(extra, "errand") || IS(extra, "busy");
}

static ht_err begin_calling(ht_actor *self, void *)
{
    ht_dest bystander = {.node = "a@h", .name = "bystander"};

    if (IS(extra, "poll")) {
        bystander.timeout_ms = HT_INFINITE;
        MUST(ht_ask_async(self, &bystander, "Poll", NULL, 0, ignore_reply, NULL,
                          NULL));
    } else if (has_bystander()) {
        MUST(ht_cast_to(boss, &bystander, "Go", NULL, 0));
    }
    return tick(self, NULL);
}

/* ---- the setup ---------------------------------------------------------- */

static void
log_line(ht_log_level level, const char *id, const char *text, void *name)
{
    if (level >= HT_LOG_WARN) {
        (void)fprintf(stderr, "%s%s: %s %s\n",
                      strcmp(name, "a") == 0 ? "" : "other node ",
                      (const char *)name, id, text);
    }
}

static ht_node *start_node(const char *name, uint32_t threads)
{
    const ht_config config = {.name = name,
                              .hostname = "h",
                              .cookie_file = "cookie",
                              .port = HT_PORT_ANY,
                              .threads = threads,
                              .spin_us = HT_INFINITE,
                              .fast_kdf = true,
                              .no_shared_memory = true,
                              .silence_ms = PATIENCE_MS,
                              .log = log_line,
                              .log_arg = (void *)(uintptr_t)name};
    ht_node *node = NULL;

    MUST(ht_node_start(&config, &node));
    return node;
}

static void join(ht_node *node, ht_node *other)
{
    char address[32];

    (void)snprintf(address, sizeof(address), "127.0.0.1:%d",
                   ht_node_port(other));
    MUST(ht_connect_wait(node, address,
                         &(ht_connect_opts){.timeout_ms = PATIENCE_MS}));
}

static void start_boss(void)
{
    static const ht_behavior db = {.handle = put, .on_event = answer_put};
    static const ht_behavior ledger = {.handle = enter};
    ht_kv *store;

    boss = start_node("boss", 1);
    MUST(ht_spawn(boss, &(ht_actor_spec){.name = "db", .behavior = &db}, NULL));
    MUST(ht_spawn(boss, &(ht_actor_spec){.name = "ledger", .behavior = &ledger},
                  NULL));
    if (IS(kind, "store") || IS(front, "singleton") || IS(front, "entity") ||
        IS(worker, "singleton")) {
        MUST(ht_kv_start(boss,
                         &(ht_kv_config){.directory = "kv", .bootstrap = true},
                         &store));
    }
    if (IS(front, "entity")) {
        MUST(ht_entity_start(boss,
                             &(ht_entity_config){.lease_ms = PATIENCE_MS}));
    }
}

/* Starts the pipeline on the node that is the count-th to have it. */
static void start_pipeline(ht_node *node, size_t count)
{
    char args[128];

    (void)snprintf(args, sizeof(args), "%s %s %s %s %s %s %s inside",
                   cell.front, cell.worker, cell.kind, cell.back, cell.traffic,
                   cell.stop,
                   IS(extra, "restless") && node == a ? "busy" : "none");
    if (IS(extra, "subprocess") || IS(extra, "restless")) {
        MUST(ht_subprocess_start(node,
                                 &(ht_subprocess_spec){.name = "pipeline",
                                                       .program = words[0],
                                                       .args = args},
                                 NULL));
    } else {
        pipeline_start(node);
    }
    UNTIL(ht_group_members(boss, HT_SCOPE_KINDS,
                           IS(front, "remote") ? "front" : "worker", NULL,
                           0) == count);
}

static void start_remote_children(void)
{
    static const ht_remote_spec worker = {.kind = "worker", .name = "worker"};
    static const ht_remote_spec front = {.kind = "front", .name = "front"};
    const ht_child_spec children[] = {{.id = "worker", .remote = &worker},
                                      {.id = "front", .remote = &front}};
    bool has_worker =
        IS(worker, "child") || (IS(worker, "sibling") && IS(front, "remote"));
    const ht_supervisor_spec spec = {.children = children + !has_worker,
                                     .children_count = (size_t)has_worker +
                                                       IS(front, "remote")};

    if (spec.children_count > 0) {
        MUST(ht_supervisor_start(boss, &spec, NULL));
    }
    UNTIL(!has_worker || !ht_ref_is_none(ht_find(boss, "worker")));
}

static bool answers_on(char node, ht_dest to)
{
    ht_reply reply;
    bool does = ht_ask_wait(boss, &to, "Where", NULL, 0, &reply) == HT_OK &&
                *(const char *)reply.data == node;

    ht_reply_fini(&reply);
    return does;
}

/* Makes an entity of that node the front. */
static void choose_entity(char node)
{
    unsigned id = 0;

    UNTIL(snprintf(cell.entity, sizeof(cell.entity), "front/%u", id++ % 16) >
              0 &&
          answers_on(node, pipeline_address()));
}

static void join_fronts(ht_node *node, size_t count)
{
    if (IS(front, "member")) {
        MUST(ht_group_join(node, NULL, "fronts", ht_whereis(node, "front")));
        UNTIL(ht_group_members(boss, NULL, "fronts", NULL, 0) == count);
    }
}

static void set_up(void)
{
    UNTIL(a != NULL);
    start_boss();
    join(a, boss);
    start_pipeline(a, 1);
    join_fronts(a, 1);
    start_remote_children();
    UNTIL(!IS(kind, "store") ||
          ht_kv_put(a, NULL, "last", "", 0, NULL, NULL) == HT_OK);
    UNTIL(!IS(worker, "singleton") ||
          answers_on('a', (ht_dest){.global = "worker"}));
    UNTIL(answers_on('a', pipeline_address()));
    b = start_node("b", 3);
    join(b, boss);
    join(b, a);
    start_pipeline(b, 2);
    if (IS(front, "entity")) {
        choose_entity('b'); /* When `b` has its shard, the other one stays. */
        choose_entity('a');
    }
    if (has_bystander()) {
        pipeline_start_bystander(a);
    }
}

/* ---- the test ----------------------------------------------------------- */

static int count_done(void)
{
    int count = 0;

    for (int i = 0; i < asked; i++) {
        count += jobs[i].is_accepted && jobs[i].done > 0;
    }
    return count;
}

static int count_doubled(void)
{
    int count = 0;

    for (int i = 0; i < asked; i++) {
        count += jobs[i].done > 1;
    }
    return count;
}

/* The last jobs of `a` may still be on their way through `b`. */
static void await_ledger(void)
{
    int done = count_done();

    for (int quiet = 0; quiet < LOOKS_QUIET && done < accepted; quiet++) {
        (void)usleep(LOOK_US);
        if (count_done() != done) {
            done = count_done();
            quiet = 0;
        }
    }
}

static int accepted_before_the_stop(void)
{
    if (IS(traffic, "none")) {
        return IS(worker, "self") ? 3 : 10;
    }
    return IS(extra, "long") ? 64 : 8;
}

static void *conduct(void *arg)
{
    static const ht_behavior caller = {.init = begin_calling, .on_event = tick};
    uint64_t began_ms, stop_ms;

    set_up();
    is_calling = true;
    MUST(ht_spawn(boss, &(ht_actor_spec){.behavior = &caller}, NULL));
    UNTIL(accepted >= accepted_before_the_stop());
    join_fronts(b, 2);
    is_calling = !IS(traffic, "none");
    began_ms = stops_now_ms();
    is_stopping = true;
    if (IS(stop, "signal")) {
        (void)kill(getpid(), SIGTERM);
    }
    UNTIL(has_stopped);
    stop_ms = stops_now_ms() - began_ms;
    is_calling = false;
    UNTIL(pending == 0);
    await_ledger();
    /* A job that runs twice may do so on `b`. */
    if (IS(front, "entity")) {
        (void)ht_node_drain(b, 0);
    }
    (void)printf("{\"accepted\": %d, \"done\": %d, \"doubled\": %d, "
                 "\"failed\": %d, \"stop_ms\": %u, \"slowest_ms\": %u}\n",
                 accepted, count_done(), count_doubled(), failed,
                 (unsigned)stop_ms, (unsigned)slowest_ms);
    ht_node_free(b);
    ht_node_free(boss);
    return arg;
}

/* ---- the node that stops ------------------------------------------------ */

static ht_err on_start(ht_node *node, const ht_config_file *, void **)
{
    if (is_inside) {
        pipeline_start(node);
    }
    if (is_inside && IS(extra, "busy")) {
        pipeline_start_bystander(node);
        MUST(ht_cast(node, ht_whereis(node, "bystander"), "Go", NULL, 0));
    }
    a = node;
    return HT_OK;
}

static void run_until_the_signal(void)
{
    static const ht_part part = {.name = "the pipeline", .start = on_start};
    static const ht_part *const parts[] = {&part, NULL};
    const ht_config *config = NULL;
    ht_config_file *file = NULL;

    MUST(ht_config_load("a.conf", parts, &file));
    MUST(ht_config_node(file, &config));
    /* The file has no such setting, and the usual key costs more than the whole
     * cell. */
    ((ht_config *)(uintptr_t)config)->fast_kdf = true;
    MUST(ht_run(file));
    ht_config_free(file);
}

static void run_and_drain(void)
{
    int drains = IS(stop, "repeat") ? SHORT_DRAINS : 1;
    uint32_t ms = IS(stop, "repeat")   ? SHORT_DRAIN_MS
                  : IS(stop, "minute") ? 60000
                                       : 0;
    ht_err err;

    a = start_node("a", 3);
    UNTIL(is_stopping);
    do {
        err = ht_node_drain(a, ms);
    } while (err != HT_OK && --drains > 0);
    (void)fprintf(stderr, "HT-NODE-DRAINED err=%s\n", ht_errname(err));
    ht_node_free(a);
}

int main(int count, char **argv)
{
    pthread_t conductor;

    if (count < 7) {
        return 2;
    }
    words = argv;
    cell = (struct cell){argv[1],
                         argv[2],
                         argv[3],
                         argv[4],
                         argv[5],
                         argv[6],
                         count > 7 ? argv[7] : "",
                         "front/0"};
    is_inside = count > 8;
    if (is_inside) {
        run_until_the_signal();
        return 0;
    }
    if (pthread_create(&conductor, NULL, conduct, NULL) != 0) {
        return 2;
    }
    if (IS(stop, "signal")) {
        run_until_the_signal();
    } else {
        run_and_drain();
    }
    has_stopped = true;
    return pthread_join(conductor, NULL);
}

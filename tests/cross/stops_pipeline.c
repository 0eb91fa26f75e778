/* SPDX-License-Identifier: Apache-2.0 */
/* stops_pipeline.c - the ordinary program whose node stops.  A front accepts
 * jobs, a worker does them, and one of the two tells the ledger. */
#include <hardtack/entity.h>
#include <hardtack/kind.h>
#include <hardtack/kv.h>
#include <hardtack/pool.h>
#include <hardtack/wait.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "tests/cross/stops.h"

/* A call or a blocking job takes this much longer than the work itself. */
#define LATENCY_MS  200
#define PATIENCE_MS 30000
#define ENDLESS_MS  600000

static struct {
    _Atomic int open;         /* jobs that are accepted and not done */
    _Atomic uint64_t free_ms; /* when its device has done all jobs */
} hosts[2];

static uint32_t host_of(const ht_node *node)
{
    return ht_node_name(node)[0] == 'b';
}

int pipeline_backlog(void)
{
    return IS(extra, "long") ? 65 : 12;
}

bool pipeline_moves(void)
{
    return !IS(front, "plain") && !IS(front, "supervised");
}

ht_dest pipeline_address(void)
{
    ht_dest to = {.tries = 200, .pause_max_ms = 100, .timeout_ms = PATIENCE_MS};

    if (IS(front, "member")) {
        to.group = "fronts";
    } else if (IS(front, "singleton")) {
        to.global = "front";
    } else {
        to.name = IS(front, "entity") ? cell.entity : "front";
    }
    if (!pipeline_moves()) {
        to.node = "a@h";
        to.tries = 1;
    }
    return to;
}

/* ---- the worker --------------------------------------------------------- */

static void record(ht_actor *self, const struct job *job)
{
    (void)!ht_cast_to(ht_actor_node(self),
                      &(ht_dest){.node = "boss@h", .name = "ledger"}, "Done",
                      job, sizeof(*job));
}

/* The job is done or has failed. */
static void close_job(ht_actor *self, struct job *job)
{
    hosts[job->host].open--;
    free(job);
    if (IS(worker, "spawned")) {
        (void)ht_stop(ht_actor_node(self), ht_self(self), NULL);
    }
}

static void on_reported(ht_actor *self, const ht_reply *, void *job)
{
    close_job(self, job);
}

static void report(ht_actor *self, struct job *job, ht_err err)
{
    ht_dest to = IS(back, "name") || IS(front, "entity")
                     ? pipeline_address()
                     : (ht_dest){.ref = job->front, .timeout_ms = PATIENCE_MS};

    if (err == HT_OK && IS(back, "no")) {
        record(self, job);
    } else if (err == HT_OK && IS(back, "cast")) {
        (void)!ht_cast_to(ht_actor_node(self),
                          &(ht_dest){.ref = to.ref, .name = to.name}, "Result",
                          job, sizeof(*job));
    } else if (err == HT_OK &&
               ht_ask_async(self, &to, "Result", job, sizeof(*job), on_reported,
                            job, NULL) == HT_OK) {
        return;
    }
    close_job(self, job);
}

/* Returns the time until a device, which does one job after the other, has done
 * one more. */
static uint32_t queue_ms(uint32_t host)
{
    uint64_t now_ms = stops_now_ms(), was_ms = hosts[host].free_ms, next_ms;

    do {
        next_ms = MAX(was_ms, now_ms) + JOB_MS;
    } while (
        !atomic_compare_exchange_weak(&hosts[host].free_ms, &was_ms, next_ms));
    return (uint32_t)(next_ms - now_ms) + LATENCY_MS;
}

static void on_answered(ht_actor *self, const ht_reply *reply, void *job)
{
    report(self, job, reply->err);
}

static void on_stored(ht_actor *self, ht_err err, uint64_t, void *job)
{
    report(self, job, err);
}

static void use_device(void *arg)
{
    const struct job *job = arg;

    (void)usleep(1000 * queue_ms(job->host));
}

static void on_device_done(ht_actor *self, void *job)
{
    report(self, job, HT_OK);
}

/* The database answers "Put" after the milliseconds in its argument. */
static const ht_dest database = {
    .node = "boss@h", .name = "db", .timeout_ms = ENDLESS_MS};

static void work(ht_actor *self, struct job taken)
{
    ht_node *node = ht_actor_node(self);
    struct job *job = malloc(sizeof(*job));
    uint32_t ms =
        IS(worker, "pool") || IS(worker, "spawned") ? 2 * JOB_MS : JOB_MS;
    ht_err err = HT_OK;

    if (job == NULL) {
        abort();
    }
    *job = taken;
    if (IS(kind, "call")) {
        ms = queue_ms(host_of(node));
        err = ht_ask_async(self, &database, "Put", &ms, sizeof(ms), on_answered,
                           job, NULL);
    } else if (IS(kind, "job")) {
        err = ht_block(self, use_device, on_device_done, NULL, job);
    } else if (IS(kind, "wait")) {
        ht_reply reply;

        ms = IS(worker, "spawned") ? queue_ms(host_of(node)) : ms;
        report(self, job,
               ht_ask_wait(node, &database, "Put", &ms, sizeof(ms), &reply));
        ht_reply_fini(&reply);
    } else if (IS(kind, "store")) {
        ht_kv_txn txn = HT_KV_TXN_INIT;

        (void)usleep(1000 * ms);
        ht_kv_txn_put(&txn, "last", &job->id, sizeof(job->id), NULL);
        ht_kv_commit_async(self, NULL, &txn, on_stored, job, NULL);
        ht_kv_txn_fini(&txn);
    } else {
        (void)usleep(1000 * ms);
        report(self, job, HT_OK);
    }
    if (err != HT_OK) {
        close_job(self, job);
    }
}

static ht_err do_job(ht_actor *self, const ht_msg *msg, ht_call call)
{
    if (strcmp(ht_msg_variant(msg), "Do") == 0) {
        work(self, job_of(msg));
    }
    (void)ht_reply_ok(self, call, ht_node_name(ht_actor_node(self)), 1);
    return HT_OK;
}

static ht_actor_spec worker_spec(const char *name, bool link)
{
    static const ht_behavior worker = {.handle = do_job};

    return (ht_actor_spec){.name = name,
                           .behavior = &worker,
                           .waits = IS(kind, "wait"),
                           .link = link};
}

/* ---- the front ---------------------------------------------------------- */

/* The state is the address of the worker. */
static ht_err open_front(ht_actor *self, void *)
{
    ht_node *node = ht_actor_node(self);
    ht_actor_spec spec = worker_spec(NULL, IS(worker, "linked"));
    ht_pool_spec pool = {.worker = spec, .workers = 2};
    ht_dest *to = calloc(1, sizeof(*to));

    if (to == NULL) {
        return HT_ENOMEM;
    }
    ht_set_state(self, to);
    if (IS(worker, "pool")) {
        spec =
            (ht_actor_spec){.behavior = &ht_pool, .arg = &pool, .link = true};
    } else if (IS(worker, "singleton")) {
        to->global = "worker";
    } else if (IS(worker, "sibling") || IS(worker, "child")) {
        to->name = "worker";
        to->node = IS(front, "remote") || IS(worker, "child")
                       ? NULL
                       : ht_node_name(node);
    }
    return IS(worker, "pool") || IS(worker, "linked") || IS(worker, "unlinked")
               ? ht_spawn(node, &spec, &to->ref)
               : HT_OK;
}

static void close_front(ht_actor *self, const ht_exit *)
{
    free(ht_state(self));
}

static bool pass_on(ht_actor *self, const struct job *job)
{
    ht_node *node = ht_actor_node(self);
    ht_actor_spec spec = worker_spec(NULL, true);
    ht_dest *to = ht_state(self);

    return (!IS(worker, "spawned") ||
            ht_spawn(node, &spec, &to->ref) == HT_OK) &&
           ht_cast_to(node, to, "Do", job, sizeof(*job)) == HT_OK;
}

static void add_job(ht_actor *self, struct job job, ht_call call)
{
    ht_node *node = ht_actor_node(self);

    job.host = host_of(node);
    job.front = ht_self(self);
    if (hosts[job.host].open >= pipeline_backlog() ||
        (!IS(worker, "self") && !pass_on(self, &job))) {
        (void)ht_reply_ok(self, call, "-", 1);
        return;
    }
    hosts[job.host].open++;
    if (call.id == 0 && job.host == 0) {
        stops_accept(job.id);
    }
    (void)ht_reply_ok(self, call, ht_node_name(node), 1);
    if (IS(worker, "self")) {
        work(self, job);
    }
}

static ht_err take(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *method = ht_msg_variant(msg);

    if (strcmp(method, "Add") == 0) {
        add_job(self, job_of(msg), call);
        return HT_OK;
    }
    if (strcmp(method, "Result") == 0) {
        struct job job = job_of(msg);

        record(self, &job);
    }
    (void)ht_reply_ok(self, call, ht_node_name(ht_actor_node(self)), 1);
    return HT_OK;
}

/* ---- the start ---------------------------------------------------------- */

static void supervise(ht_node *node, const ht_actor_spec *front)
{
    const ht_child_spec children[] = {
        {.id = "worker", .actor = worker_spec("worker", false)},
        {.id = "front", .actor = *front}};
    bool has_worker = IS(worker, "sibling") && !IS(front, "remote");
    const ht_supervisor_spec spec = {.children = children + !has_worker,
                                     .children_count = (size_t)has_worker +
                                                       IS(front, "supervised")};

    if (spec.children_count > 0) {
        MUST(ht_supervisor_start(node, &spec, NULL));
    }
}

static void offer(ht_node *node, const char *kind, ht_actor_spec actor)
{
    actor.name = NULL;
    MUST(ht_kind_add(node, &(ht_kind_spec){.name = kind, .actor = actor}));
}

static void start_singleton(ht_node *node, ht_actor_spec actor)
{
    MUST(ht_global_start(node, &(ht_global_config){.lease_ms = PATIENCE_MS}));
    MUST(ht_singleton_start(node, &actor));
}

void pipeline_start(ht_node *node)
{
    static const ht_behavior behavior = {
        .init = open_front, .handle = take, .terminate = close_front};
    const ht_actor_spec front = {.name = "front",
                                 .behavior = &behavior,
                                 .waits =
                                     IS(worker, "self") && IS(kind, "wait")};

    supervise(node, &front);
    if (IS(worker, "singleton")) {
        start_singleton(node, worker_spec("worker", false));
    }
    offer(node, "worker", worker_spec(NULL, false));
    if (IS(front, "plain") || IS(front, "member")) {
        MUST(ht_spawn(node, &front, NULL));
    } else if (IS(front, "singleton")) {
        start_singleton(node, front);
    } else if (IS(front, "remote")) {
        offer(node, "front", front);
    } else if (IS(front, "entity")) {
        MUST(ht_entity_start(node,
                             &(ht_entity_config){.lease_ms = PATIENCE_MS}));
        MUST(ht_entity_host(node,
                            &(ht_entity_type){.actor = front, .shards = 2}));
    }
}

static void ignore_reply(ht_actor *, const ht_reply *, void *)
{
}

/* It never answers a call. */
static ht_err stand_by(ht_actor *self, const ht_msg *, ht_call)
{
    const uint32_t ms = ENDLESS_MS;

    if (IS(extra, "errand")) {
        return ht_ask_async(self, &database, "Put", &ms, sizeof(ms),
                            ignore_reply, NULL, NULL);
    }
    if (IS(extra, "busy")) {
        (void)usleep(20000);
        (void)!ht_cast(ht_actor_node(self), ht_self(self), "Again", NULL, 0);
    }
    return HT_OK;
}

void pipeline_start_bystander(ht_node *node)
{
    static const ht_behavior bystander = {.handle = stand_by};

    MUST(ht_spawn(node,
                  &(ht_actor_spec){.name = "bystander", .behavior = &bystander},
                  NULL));
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/calls/world.h"

#include "actor/call/call.h"
#include "tests/lib/quotas.h"

struct pipe_world *world;
struct pipe_node *nodes[NODES];
struct worker workers[NODES];
struct probe client;
static struct pipe_opts options;
static char names[NODES][128];

/* ---- workers ------------------------------------------------------------ */

struct job {
    struct worker *worker;
    uint32_t next;
};

static void write_items(ht_actor *self, ht_call call, struct job *job)
{
    static uint32_t item[50000];
    struct worker *w = job->worker;

    for (; job->next < w->items; job->next++, w->written++) {
        ht_err err;

        item[0] = job->next;
        err = ht_reply_more(self, call, item, w->size != 0 ? w->size : 4);
        if (err != HT_OK) {
            if (err != HT_EBUSY && err != HT_ENOENT) {
                ht_reply_error(self, call, err, NULL);
            }
            return;
        }
    }
    if (w->err != HT_OK) {
        ht_reply_error(self, call, w->err, NULL);
    }
    ht_reply_ok(self, call, NULL, 0);
}

static void on_change(ht_actor *self, ht_call call, ht_err state, void *arg)
{
    struct job *job = arg;

    if (state == HT_OK) {
        write_items(self, call, job);
        return;
    }
    job->worker->cancels++;
    CHECK(ht_call_left_ms(self, call) == 0);
    CHECK_ERR(ht_reply_ok(self, call, NULL, 0), HT_ENOENT);
}

static void job_free(void *arg)
{
    struct job *job = arg;

    job->worker->watched--;
    free(job);
}

static struct job *job_new(ht_actor *self, ht_call call)
{
    struct job *job = calloc(1, sizeof(*job));

    job->worker = ht_state(self);
    job->worker->watched++;
    CHECK_OK(ht_call_watch(self, call, on_change, job_free, job));
    CHECK_ERR(ht_call_watch(self, call, on_change, NULL, NULL), HT_EEXIST);
    return job;
}

static ht_err work(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct worker *w = ht_state(self);

    assert_string_equal(ht_msg_variant(msg), "Do");
    assert_memory_equal(ht_msg_args(msg).data, "this", 4);
    w->at_ms[w->calls++ % 16] = pipe_now_ms(world);
    w->from = ht_msg_from(msg);
    if (w->before != NULL) {
        w->before(self, call);
    }
    w->left_ms = ht_call_left_ms(self, call);
    switch (w->mode) {
    case ANSWER:
        return ht_reply_ok(self, call, &"abc"[w - workers], 1);
    case FAIL:
        return ht_reply_error(self, call, w->err, "no");
    case HOLD:
        (void)job_new(self, call);
        break;
    case FORWARD:
        if (call.id != 0) {
            (void)job_new(self, call);
        }
        return ht_forward(self, call, &w->next, "Do", "this", 4);
    case ASK:
        w->asked.err = ht_ask_async(self, &w->next, "Do", "this", 4,
                                    keep_result, &w->asked, NULL);
        break;
    case COUNT:
        write_items(self, call, job_new(self, call));
        break;
    }
    return HT_OK;
}

/* ---- nodes -------------------------------------------------------------- */

static void start(unsigned i)
{
    static const ht_behavior behavior = {.handle = work};
    const ht_actor_spec spec = {
        .name = "w", .behavior = &behavior, .arg = &workers[i]};

    nodes[i] = pipe_start(world, (char[]){"abc"[i], 0}, &options);
    snprintf(names[i], sizeof(names[i]), "%s", hti_rt_name(nodes[i]->node));
    CHECK_OK(ht_spawn(nodes[i]->node, &spec, &workers[i].ref));
    CHECK_OK(ht_group_join(nodes[i]->node, NULL, "g", workers[i].ref));
    for (unsigned k = 0; k < i; k++) {
        CHECK_OK(
            pipe_connect(nodes[i], nodes[k]->address, NULL, false, NULL, NULL));
    }
}

void world_start(uint64_t seed, const struct pipe_opts *opts)
{
    options = *opts;
    world = pipe_new(seed);
    memset(workers, 0, sizeof(workers));
    for (unsigned i = 0; i < NODES; i++) {
        start(i);
    }
    client = (struct probe){};
    CHECK_OK(probe_spawn(nodes[A], NULL, false, &client));
    pipe_run(world, 1000);
}

void world_restart(unsigned node)
{
    pipe_stop(nodes[node]);
    start(node);
}

int world_setup(void **)
{
    world_start(1, &(struct pipe_opts){});
    return 0;
}

int world_teardown(void **)
{
    pipe_run(world, 30000);
    for (unsigned i = 0; i < NODES; i++) {
        CHECK(hti_flights_pending(nodes[i]->node) == 0);
        CHECK(hti_rt_is_idle(nodes[i]->node));
        CHECK(quotas_are_at_rest(nodes[i]->node));
        CHECK(workers[i].watched == 0);
    }
    pipe_free(world);
    return 0;
}

ht_dest worker_on(unsigned node)
{
    return (ht_dest){.name = "w", .node = names[node]};
}

/* ---- the client --------------------------------------------------------- */

void keep_result(ht_actor *, const ht_reply *reply, void *arg)
{
    struct result *r = arg;
    size_t len = reply->len < sizeof(r->data) ? reply->len : sizeof(r->data);

    r->replies++;
    r->err = reply->err;
    r->at_ms = pipe_now_ms(world);
    r->reply = (ht_reply){reply->err, "", r->data, len, NULL};
    if (len > 0) {
        memcpy(r->data, reply->data, len);
    }
}

void in_client(ht_err (*fn)(ht_actor *self, struct probe *probe, void *arg),
               void *arg)
{
    CHECK_OK(probe_run(nodes[A], &client, fn, arg));
    pipe_settle(world);
}

struct order {
    ht_dest to;
    ht_stream stream;
    struct result *result;
};

/* Frees the message right after the call, so that the test notices if the
 * library fails to copy it. */
static ht_err do_call(ht_actor *self, struct probe *, void *arg)
{
    struct order *o = arg;
    struct result *r = o->result;
    char *text = strdup("thisDo");
    ht_err err;

    *r = (struct result){};
    err = o->stream.id != 0
              ? ht_stream_next_async(self, o->stream, o->to.timeout_ms,
                                     keep_result, r, &r->id)
              : ht_ask_async(self, &o->to, text + 4, text, 4, keep_result, r,
                             &r->id);
    free(text);
    if (err != HT_OK) {
        keep_result(self, &(ht_reply){.err = err}, r);
    }
    return HT_OK;
}

void ask_begin(ht_dest to, struct result *result)
{
    in_client(do_call, &(struct order){to, {0}, result});
}

void next_begin(ht_stream stream, uint32_t timeout_ms, struct result *result)
{
    struct order order = {{.timeout_ms = timeout_ms}, stream, result};

    in_client(do_call, &order);
}

static ht_err do_cancel(ht_actor *self, struct probe *, void *arg)
{
    return ht_call_cancel(self, ((struct result *)arg)->id);
}

void ask_cancel(struct result *result)
{
    in_client(do_cancel, result);
}

static ht_err do_open(ht_actor *, struct probe *probe, void *arg)
{
    struct order *o = arg;

    return ht_stream_open(probe->node, &o->to, "Do", "this", 4, &o->stream);
}

ht_stream stream_open(ht_dest to)
{
    struct order order = {.to = to};

    in_client(do_open, &order);
    return order.stream;
}

static bool has_reply(void *result)
{
    return ((struct result *)result)->replies > 0;
}

ht_err await(struct result *result)
{
    CHECK(pipe_until(world, has_reply, result, 60000));
    CHECK(result->replies == 1);
    return result->err;
}

ht_err ask(ht_dest to, struct result *result)
{
    ask_begin(to, result);
    return await(result);
}

ht_err stream_next(ht_stream stream, uint32_t number)
{
    struct result r;

    next_begin(stream, HT_INFINITE, &r);
    if (await(&r) == HT_OK) {
        assert_memory_equal(r.data, &number, sizeof(number));
    }
    return r.err;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* scene.c - implements the tools of scene.h. */
#include "tests/threads/scene.h"

#include <poll.h>
#include <pthread.h>
#include <stdio.h>

#include <hardtack/pool.h>

#define THREADS_MAX 16

ht_ref target;
atomic_uint echoed;
unsigned blocking_odds;

/* ---- checks ------------------------------------------------------------- */

void scene_fail(const char *file, int line, const char *text)
{
    fprintf(stderr, "%s:%d: the check has failed: %s\n", file, line, text);
    abort();
}

ht_err scene_one_of(ht_err result,
                    const ht_err *accepted,
                    size_t count,
                    const char *file,
                    int line)
{
    for (size_t i = 0; i < count; i++) {
        if (result == accepted[i]) {
            return result;
        }
    }
    scene_fail(file, line, ht_errname(result));
}

/* ---- progress ----------------------------------------------------------- */

static pthread_mutex_t finished_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t finished_changed = PTHREAD_COND_INITIALIZER;
static unsigned finished;

void work(void)
{
    /* A short sleep makes the actor count as slow, and a long one triggers the
     * watchdog. */
    if (blocking_odds != 0 && one_in(blocking_odds)) {
        usleep(one_in(2) ? between(0, 400) : between(9000, 25000));
    }
    shuffle_note_progress();
}

void finish(void)
{
    pthread_mutex_lock(&finished_lock);
    finished++;
    pthread_cond_signal(&finished_changed);
    pthread_mutex_unlock(&finished_lock);
}

void await_finished(unsigned count)
{
    pthread_mutex_lock(&finished_lock);
    while (finished < count) {
        pthread_cond_wait(&finished_changed, &finished_lock);
    }
    finished -= count;
    pthread_mutex_unlock(&finished_lock);
}

/* ---- actors ------------------------------------------------------------- */

ht_ref spawn(ht_node *node, ht_actor_spec spec)
{
    ht_ref ref;

    spec.waits |= spec.behavior != &ht_pool && one_in(3);
    if (ht_current() == NULL && spec.scheduler == 0 && one_in(4)) {
        spec.scheduler = between(1, ht_node_schedulers(node));
    }
    OK(ht_spawn(node, &spec, &ref));
    return ref;
}

ht_ref seen_from_near(ht_ref ref)
{
    char text[300];

    OK(ht_ref_parse(near, ht_ref_format(far, ref, text, sizeof(text)), &ref));
    return ref;
}

void spawn_target(ht_actor_spec spec)
{
    target = seen_from_near(spawn(far, spec));
}

void end_somehow(ht_node *node, ht_ref ref)
{
    if (one_in(3)) {
        ONE_OF(ht_kill(node, ref), HT_OK, HT_ENOPROC);
    } else if (one_in(2)) {
        ONE_OF(ht_stop(node, ref, "a reason"), HT_OK, HT_ENOPROC);
    } else {
        ONE_OF(ht_drain(node, ref), HT_OK, HT_ENOPROC);
    }
}

const ht_event *receive_event(ht_actor *self)
{
    struct pollfd fd = {.fd = ht_attach_fd(self), .events = POLLIN};
    bool polls = fd.fd >= 0 && one_in(2);
    ht_received got = {};

    /* A receive also returns for the answer to a cancelled call. */
    while (got.event == NULL) {
        if (polls) {
            MUST(poll(&fd, 1, -1) == 1);
            ONE_OF(ht_receive_any(self, 0, &got), HT_OK, HT_ETIMEDOUT);
        } else {
            OK(ht_receive_any(self, HT_INFINITE, &got));
        }
    }
    work();
    return got.event;
}

/* ---- tasks -------------------------------------------------------------- */

static pthread_t threads[THREADS_MAX];
static unsigned threads_count;

struct task {
    task_fn *run;
    unsigned index;
};

void start_thread(void *(*run)(void *), void *arg)
{
    MUST(threads_count < THREADS_MAX);
    MUST(pthread_create(&threads[threads_count++], NULL, run, arg) == 0);
}

void join_threads(void)
{
    while (threads_count > 0) {
        MUST(pthread_join(threads[--threads_count], NULL) == 0);
    }
}

static ht_err run_task(ht_actor *self, void *arg)
{
    struct task *task = arg;

    task->run(self, task->index);
    free(task);
    finish();
    return HT_OK;
}

static void *run_task_attached(void *task)
{
    ht_actor *self;

    OK(ht_attach(near, NULL, &self));
    OK(run_task(self, task));
    /* Otherwise the thread's end detaches it. */
    if (one_in(2)) {
        ht_detach(self);
    }
    return NULL;
}

static void *run_task_plainly(void *task)
{
    OK(run_task(NULL, task));
    return NULL;
}

static void start_task(task_fn *run, unsigned index, bool is_plain_thread)
{
    static const ht_behavior behavior = {.init = run_task};
    struct task *task = malloc(sizeof(*task));

    MUST(task != NULL);
    *task = (struct task){run, index};
    if (is_plain_thread) {
        start_thread(run_task_plainly, task);
    } else if (one_in(3)) {
        start_thread(run_task_attached, task);
    } else {
        spawn(near, (ht_actor_spec){
                        .behavior = &behavior, .arg = task, .waits = true});
    }
}

void start_actors(task_fn *task, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        start_task(task, i, false);
    }
}

void start_senders(task_fn *task, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        start_task(task, i, one_in(4));
    }
}

/* ---- messages ----------------------------------------------------------- */

unsigned number_of(const ht_msg *msg)
{
    unsigned number;

    memcpy(&number, ht_msg_args(msg).data, sizeof(number));
    return number;
}

ht_err cast_number(ht_ref to, unsigned number)
{
    return ht_cast(near, to, "Number", &number, sizeof(number));
}

ht_err cast_number_wait(ht_ref to, unsigned number)
{
    const ht_dest dest = {.ref = to, .timeout_ms = HT_INFINITE};

    return ht_cast_wait(near, &dest, "Number", &number, sizeof(number));
}

ht_err call_echo(ht_ref to, uint32_t timeout_ms)
{
    unsigned number = shuffle_random(UINT32_MAX);
    ht_reply reply;
    ht_err err = ht_call_wait(near, to, "Number", &number, sizeof(number),
                              timeout_ms, &reply);

    if (err == HT_OK) {
        MUST(reply.len == sizeof(number));
        MUST(memcmp(reply.data, &number, sizeof(number)) == 0);
    }
    ht_reply_fini(&reply);
    work();
    return err;
}

static ht_err handle_echo(ht_actor *self, const ht_msg *msg, ht_call call)
{
    unsigned number = number_of(msg);

    work();
    count_up(&echoed);
    (void)ht_reply_ok(self, call, &number, sizeof(number));
    return HT_OK;
}

const ht_behavior echo = {.handle = handle_echo};

/* SPDX-License-Identifier: Apache-2.0 */
/* overload.c - offers an actor a multiple of the calls that it can handle, at
 * an even rate, and counts those that are answered in time.  The handler
 * sleeps, and its capacity is measured first.
 *
 *   overload HANDLER_MS FACTOR TIMEOUT_MS
 *
 * It calls for ten timeouts, and prints the answers of the last five over the
 * capacity. */
#include <semaphore.h>

#include "bench/node.h"

static struct {
    uint32_t handler_ms, timeout_ms;
    double factor, capacity; /* calls a nanosecond; 0: not measured yet */
    ht_ref worker;
    uint64_t began_ns, sent, answered;
    sem_t finished;
} run;

static ht_err work(ht_actor *self, const ht_msg *, ht_call call)
{
    usleep(run.handler_ms * 1000);
    return ht_reply_ok(self, call, NULL, 0);
}

static double timeouts_passed(void)
{
    return (double)(now_ns() - run.began_ns) / 1e6 / run.timeout_ms;
}

static void on_answer(ht_actor *, const ht_reply *reply, void *)
{
    run.answered += reply->err == HT_OK && timeouts_passed() >= 5;
}

static ht_err on_tick(ht_actor *self, const ht_event *)
{
    double due = (double)(now_ns() - run.began_ns) * run.capacity * run.factor;

    if (timeouts_passed() >= 10) {
        printf("answered=%.3f\n",
               (double)run.answered / (run.capacity * 5e6 * run.timeout_ms));
        sem_post(&run.finished);
        return ht_stop(ht_actor_node(self), ht_self(self), NULL);
    }
    for (; (double)run.sent < due; run.sent++) {
        ht_err err = ht_call_async(self, run.worker, "Work", NULL, 0,
                                   run.timeout_ms, on_answer, NULL, NULL);

        must(err != HT_EBUSY ? err : HT_OK, "call");
    }
    return HT_OK;
}

static void on_measured(ht_actor *self, const ht_reply *reply, void *)
{
    uint64_t count = 1000 / run.handler_ms + 1;
    ht_timer_id timer;

    must(reply->err, "measure");
    if (++run.answered == count) {
        run.capacity = (double)count / (double)(now_ns() - run.began_ns);
        run.answered = 0;
        run.began_ns = now_ns();
        must(ht_timer_start(self, 2, 2, NULL, &timer), "timer");
    }
}

static ht_err measure(ht_actor *self, void *arg)
{
    ht_err err = HT_OK;

    run.began_ns = now_ns();
    for (uint32_t i = 0; err == HT_OK && i <= 1000 / run.handler_ms; i++) {
        err = ht_call_async(self, run.worker, "Work", NULL, 0, HT_INFINITE,
                            on_measured, arg, NULL);
    }
    return err;
}

int main(int argc, char **argv)
{
    static const ht_behavior worker = {.handle = work};
    static const ht_behavior caller = {.init = measure, .on_event = on_tick};
    ht_node *node;

    if (argc != 4 || atol(argv[1]) <= 0 || atof(argv[2]) <= 0 ||
        atol(argv[3]) <= 0) {
        fprintf(stderr, "usage: overload HANDLER_MS FACTOR TIMEOUT_MS\n");
        return 2;
    }
    run.handler_ms = (uint32_t)atol(argv[1]);
    run.factor = atof(argv[2]);
    run.timeout_ms = (uint32_t)atol(argv[3]);
    sem_init(&run.finished, 0, 0);
    spin_us = 0; /* the default */
    node = start("overload", 0, 0);
    must(ht_spawn(node, &(ht_actor_spec){.behavior = &worker}, &run.worker),
         "spawn");
    must(ht_spawn(node, &(ht_actor_spec){.behavior = &caller}, NULL), "spawn");
    while (sem_wait(&run.finished) != 0) {
    }
    must(ht_kill(node, run.worker), "kill");
    ht_node_free(node);
    return 0;
}

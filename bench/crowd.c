/* SPDX-License-Identifier: Apache-2.0 */
/* crowd.c - many actors on one node with the default settings and two
 * schedulers.  erlang/crowd.erl has the same workloads.
 *
 *   crowd skynet LEAVES    Each actor spawns ten, and adds up their answers.
 *                          LEAVES is a power of ten.  Prints the time in ms.
 *   crowd beside SECONDS   An actor sleeps for 1 ms and then calls an idle one,
 *                          while 16 others always have a job of 100 us.  Prints
 *                          p50 and p99 of both steps together, and the jobs of
 *                          the luckiest actor over those of the unluckiest.
 *                          idle_us is p50 before those actors start. */
#include <hardtack/wait.h>
#include <stdatomic.h>

#include "bench/node.h"

#define CHILDREN 10
#define BUSY     16
#define JOB_NS   100000

static ht_node *node;

static ht_ref spawn(const ht_behavior *behavior, void *state)
{
    ht_ref ref;

    must(ht_spawn(node, &(ht_actor_spec){.behavior = behavior, .arg = state},
                  &ref),
         "spawn");
    return ref;
}

/* ---- Skynet ------------------------------------------------------------- */

struct range {
    uint64_t first, count;
};

struct branch {
    ht_ref parent;
    uint64_t sum;
    unsigned answers;
};

static void grow(struct range range);

static ht_err answer(ht_actor *self, ht_ref parent, uint64_t sum)
{
    must(ht_cast(node, parent, "Sum", &sum, sizeof(sum)), "answer");
    free(ht_state(self));
    return ht_stop(node, ht_self(self), NULL);
}

static ht_err divide(ht_actor *self, const ht_msg *msg)
{
    struct range range;
    struct branch *branch;

    memcpy(&range, ht_msg_args(msg).data, sizeof(range));
    if (range.count == 1) {
        return answer(self, ht_msg_from(msg), range.first);
    }
    branch = malloc(sizeof(*branch));
    if (branch == NULL) {
        return HT_ENOMEM;
    }
    *branch = (struct branch){.parent = ht_msg_from(msg)};
    ht_set_state(self, branch);
    range.count /= CHILDREN;
    for (unsigned i = 0; i < CHILDREN; i++, range.first += range.count) {
        grow(range);
    }
    return HT_OK;
}

static ht_err on_branch(ht_actor *self, const ht_msg *msg, ht_call)
{
    struct branch *branch = ht_state(self);
    uint64_t sum;

    if (branch == NULL) {
        return divide(self, msg);
    }
    memcpy(&sum, ht_msg_args(msg).data, sizeof(sum));
    branch->sum += sum;
    return ++branch->answers < CHILDREN
               ? HT_OK
               : answer(self, branch->parent, branch->sum);
}

static void grow(struct range range)
{
    static const ht_behavior branch = {.handle = on_branch};

    must(ht_cast(node, spawn(&branch, NULL), "Range", &range, sizeof(range)),
         "range");
}

static ht_err skynet(ht_actor *self, void *arg)
{
    uint64_t leaves = (uint64_t)atoll(arg), began_ns = now_ns(), sum;
    const ht_msg *msg;
    ht_call call;

    grow((struct range){0, leaves});
    must(ht_receive(self, 60000, &msg, &call), "sum");
    printf("ms=%.1f\n", (double)(now_ns() - began_ns) / 1e6);
    memcpy(&sum, ht_msg_args(msg).data, sizeof(sum));
    return sum == leaves * (leaves - 1) / 2 ? HT_OK : HT_EFAILED;
}

/* ---- a call beside busy actors ------------------------------------------ */

static ht_err on_job(ht_actor *self, const ht_msg *, ht_call)
{
    for (uint64_t end_ns = now_ns() + JOB_NS; now_ns() < end_ns;) {
    }
    atomic_fetch_add((atomic_uint *)ht_state(self), 1);
    return ht_cast(node, ht_self(self), "Job", NULL, 0);
}

static ht_err on_ping(ht_actor *self, const ht_msg *, ht_call call)
{
    return ht_reply_ok(self, call, NULL, 0);
}

static double unevenness(atomic_uint jobs[BUSY])
{
    unsigned least = UINT32_MAX, most = 0;

    for (unsigned i = 0; i < BUSY; i++) {
        unsigned count = atomic_load(&jobs[i]);

        least = count < least ? count : least;
        most = count > most ? count : most;
    }
    return (double)most / (least > 0 ? least : 1);
}

/* Returns the number of samples. */
static size_t sample(ht_actor *self, double seconds, uint32_t *samples)
{
    static const ht_behavior idle = {.handle = on_ping};
    uint64_t end_ns = now_ns() + (uint64_t)(seconds * 1e9), began_ns;
    ht_ref server = spawn(&idle, NULL);
    size_t count = 0;
    ht_reply reply;

    while ((began_ns = now_ns()) < end_ns && count < SAMPLES_MAX) {
        must(ht_sleep(self, 1), "sleep");
        must(ht_call_wait(node, server, "Ping", NULL, 0, 0, &reply), "call");
        ht_reply_fini(&reply);
        samples[count++] = (uint32_t)(now_ns() - began_ns);
    }
    return count;
}

static ht_err beside(ht_actor *self, void *seconds)
{
    static const ht_behavior busy = {.handle = on_job};
    static uint32_t samples[SAMPLES_MAX];
    static atomic_uint jobs[BUSY];
    size_t count = sample(self, atof(seconds) / 4, samples);

    printf("idle_us=%.0f ", percentile(samples, count, 0.5));
    for (unsigned i = 0; i < BUSY; i++) {
        must(ht_cast(node, spawn(&busy, &jobs[i]), "Job", NULL, 0), "job");
    }
    count = sample(self, atof(seconds), samples);
    printf("unevenness=%.2f ", unevenness(jobs));
    printf("p50_us=%.0f p99_us=%.0f\n", percentile(samples, count, 0.5),
           percentile(samples, count, 0.99));
    return HT_OK;
}

int main(int argc, char **argv)
{
    bool is_skynet = argc == 3 && strcmp(argv[1], "skynet") == 0;

    if (argc != 3 || (!is_skynet && strcmp(argv[1], "beside") != 0)) {
        fprintf(stderr, "usage: crowd skynet LEAVES | beside SECONDS\n");
        return 2;
    }
    spin_us = 0; /* the default */
    node = start("crowd", 0, 2);
    must(ht_act_wait(node, is_skynet ? skynet : beside, argv[2]), argv[1]);
    /* The busy actors of `beside` never finish, so do not wait for them. */
    (void)!ht_node_drain(node, 1);
    ht_node_free(node);
    return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* spawn.c - an actor spawns children on a node in another process, over
 * loopback, and waits for each answer.  A child gets 64 bytes, and ends at
 * once.
 *
 *   spawn COUNT ENC    p50 and p99 in us; ENC is as in link.c */
#include <semaphore.h>

#include "bench/node.h"

#define WARM_UP 1000

static struct {
    uint32_t *samples;
    size_t count, done;
    uint64_t began_ns;
    sem_t finished;
} run;

static ht_err child_init(ht_actor *self, void *)
{
    return ht_spawn_args(self).len == 64
               ? ht_stop(ht_actor_node(self), ht_self(self), NULL)
               : HT_EARGS;
}

static void offer(ht_node *node)
{
    static const ht_behavior child = {.init = child_init};
    const ht_kind_spec kind = {.name = "child", .actor.behavior = &child};

    must(ht_kind_add(node, &kind), "offer");
}

static ht_err spawn_next(ht_actor *self, void *arg);

static void on_spawned(ht_actor *self, const ht_spawned *spawned, void *arg)
{
    must(spawned->err, spawned->reason);
    if (run.done >= WARM_UP) {
        run.samples[run.done - WARM_UP] = (uint32_t)(now_ns() - run.began_ns);
    }
    if (++run.done < WARM_UP + run.count) {
        must(spawn_next(self, arg), "spawn");
    } else {
        sem_post(&run.finished);
    }
}

static ht_err spawn_next(ht_actor *self, void *arg)
{
    static const char args[64];
    static const ht_remote_spec spec = {.kind = "child",
                                        .node = "server@localhost",
                                        .args = args,
                                        .args_len = sizeof(args)};

    run.began_ns = now_ns();
    return ht_spawn_on_async(self, &spec, on_spawned, arg, NULL);
}

int main(int argc, char **argv)
{
    static const ht_behavior spawner = {.init = spawn_next};
    struct server server;
    ht_node *node;

    if (argc != 3 || atol(argv[1]) <= 0 || !set_encryption(argv[2])) {
        fprintf(stderr, "usage: spawn COUNT none|cookie|unix|socket\n");
        return 2;
    }
    schedulers = spin_us = 0; /* the defaults */
    server = server_start(offer, -1);
    node = client_of(&server);
    run.count = (size_t)atol(argv[1]);
    run.samples = calloc(run.count, sizeof(*run.samples));
    must(run.samples != NULL ? HT_OK : HT_ENOMEM, "samples");
    sem_init(&run.finished, 0, 0);
    must(ht_spawn(node, &(ht_actor_spec){.behavior = &spawner}, NULL), "spawn");
    while (sem_wait(&run.finished) != 0) {
    }
    printf("p50_us=%.2f p99_us=%.2f\n", percentile(run.samples, run.count, 0.5),
           percentile(run.samples, run.count, 0.99));
    ht_node_free(node);
    server_stop(&server);
    free(run.samples);
    return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* contestant.c - Hardtack's side of bench/run-jobs, which describes the modes.
 * The mode `host` only hosts the queue, for this program and contestant.py.
 *
 *   contestant CONFIG host
 *   contestant CONFIG MODE COUNT SLOTS */
#include <hardtack/jobs.pb-ht.h>
#include <hardtack/kv.h>
#include <hardtack/postgres.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <string.h>

#include "bench/jobs/idle.pb-ht.h"
#include "bench/measure.h"

#define QUEUE        "bench"
#define CLIENTS      64
#define FILLERS      1000 /* the clients in the mode `fill` */
#define WARM_UP_JOBS 100
#define PAUSE_US     20000 /* between the jobs of the mode `latency` */

static long count;
static bool is_keyed, is_timed;
static atomic_long sent, finished;
static _Atomic uint64_t started_ns; /* when the last handler started */
/* Posted after the last job, or after each one if is_timed is set. */
static sem_t progress;

static void must(ht_err err, const char *what)
{
    if (err != HT_OK) {
        fprintf(stderr, "%s: %s %s\n", what, ht_strerror(err),
                ht_start_error());
        _exit(1);
    }
}

static void count_job(void)
{
    if (is_timed || ++finished == count) {
        sem_post(&progress);
    }
}

static void idle_run(Idle_Service *,
                     const Number *,
                     Hardtack__Empty_Closure reply,
                     void *call)
{
    if (is_timed) {
        started_ns = now_ns();
    }
    reply(&(Hardtack__Empty)HARDTACK__EMPTY__INIT, call);
    count_job();
}

static void serve(ht_node *node, uint32_t slots)
{
    static const Idle_Service service = IDLE__INIT(idle_);
    static const ht_behavior worker = {.handle = ht_serve,
                                       .service = &service.base};

    must(ht_jobs_serve(node, QUEUE, &(ht_actor_spec){.behavior = &worker},
                       slots),
         "serve");
}

static void enqueue(ht_node *node, long n)
{
    Number number = NUMBER__INIT;
    ht_job job = {.queue = QUEUE};
    char key[32];

    number.n = n;
    if (is_keyed) {
        (void)snprintf(key, sizeof(key), "k%ld", n);
        job.key = key;
    }
    must(idle__run__enqueue_wait(node, &job, &number), "enqueue");
}

/* A client enqueues one job, waits until it is stored, and repeats. */
static ht_err run_client(ht_actor *self, void *)
{
    for (long n = ++sent; n <= count; n = ++sent) {
        enqueue(ht_actor_node(self), n);
        count_job();
    }
    return HT_OK;
}

static void start_clients(ht_node *node, unsigned clients)
{
    static const ht_behavior client = {.init = run_client};

    for (unsigned i = 0; i < clients; i++) {
        must(ht_spawn(node,
                      &(ht_actor_spec){.behavior = &client, .waits = true},
                      NULL),
             "spawn");
    }
}

static void await_queue(ht_node *node)
{
    const ht_dest queue = {.name = HT_JOBS_TYPE "/" QUEUE};
    const Hardtack__Empty empty = HARDTACK__EMPTY__INIT;

    while (hardtack__jobs__queue__count__wait(node, &queue, &empty, NULL) !=
           HT_OK) {
        usleep(PAUSE_US);
    }
}

static void await_start(void)
{
    puts("ready");
    fflush(stdout);
    (void)getchar();
}

static void measure_latency(ht_node *node)
{
    for (long n = -WARM_UP_JOBS; n < count; n++) {
        uint64_t began_ns;

        if (n == 0) {
            await_start();
        }
        began_ns = now_ns();
        enqueue(node, n);
        sem_wait(&progress);
        if (n >= 0) {
            printf("%.1f\n", (double)(started_ns - began_ns) / 1000);
        }
        usleep(PAUSE_US);
    }
}

static void compete(ht_node *node, const char *mode, uint32_t slots)
{
    is_keyed = strcmp(mode, "keyed") == 0;
    is_timed = strcmp(mode, "latency") == 0;
    sem_init(&progress, 0, 0);
    await_queue(node);
    if (is_timed) {
        serve(node, slots);
        measure_latency(node);
        return;
    }
    await_start();
    if (strcmp(mode, "drain") == 0) {
        serve(node, slots);
    } else {
        start_clients(node, strcmp(mode, "fill") == 0 ? FILLERS : CLIENTS);
    }
    sem_wait(&progress);
}

int main(int argc, char **argv)
{
    static const ht_part *const parts[] = {&ht_kv_part, &ht_entity_part,
                                           &ht_postgres_part, NULL};
    ht_config_file *file;
    ht_program *program;

    if (argc != 3 && argc != 5) {
        fputs("usage: contestant CONFIG host | CONFIG MODE COUNT SLOTS\n",
              stderr);
        return 2;
    }
    must(ht_config_load(argv[1], parts, &file), argv[1]);
    must(ht_program_start(file, &program), "start");
    if (argc == 3) {
        must(ht_jobs_host(ht_program_node(program)), "host");
    } else {
        count = strtol(argv[3], NULL, 10);
        compete(ht_program_node(program), argv[2],
                (uint32_t)strtoul(argv[4], NULL, 10));
        puts("done");
        fflush(stdout);
    }
    return ht_program_run(program) != HT_OK;
}

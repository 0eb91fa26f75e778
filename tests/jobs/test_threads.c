/* SPDX-License-Identifier: Apache-2.0 */
/* test_threads.c - jobs whose handlers block their threads, on a real node. */
#include <hardtack/jobs.h>
#include <semaphore.h>

#include "tests/jobs/chores.pb-ht.h"
#include "tests/node/fixture.h"

static sem_t release;
static atomic_uint blocked;

static void block(Chores__Worker_Service *,
                  const Chores__Chore *in,
                  Chores__Chore_Closure reply,
                  void *call)
{
    blocked++;
    while (sem_wait(&release) != 0) {
    }
    reply(in, call);
}

static const Chores__Worker_Service service = {
    .base = CHORES__WORKER__BASE_INIT, .run = block, .defer = block};
static const ht_behavior behavior = {.handle = ht_serve,
                                     .service = &service.base};

static void ignore(ht_actor *, ht_err, const Chores__Chore *, void *)
{
}

static ht_err call_plain_actor(ht_actor *self, void *)
{
    return chores__worker__defer__async(
        self, &(ht_dest){.name = "plain", .timeout_ms = HT_INFINITE},
        &(Chores__Chore)CHORES__CHORE__INIT, ignore, NULL, NULL);
}

/* A plain actor blocks after the job has, so by the time that it is logged as
 * slow, the job would have been too. */
TEST(test_a_handler_that_blocks_is_not_logged_as_slow)
{
    static const ht_behavior caller = {.init = call_plain_actor};
    const ht_job job = {.queue = "q", .key = "k", .tries = 1};
    struct log log = LOG_INIT;
    ht_config config = node_config("a", HT_ENCRYPT_NONE, &log);
    ht_node *node = node_start(&config);

    CHECK(sem_init(&release, 0, 0) == 0);
    CHECK_OK(ht_entity_start(node, &(ht_entity_config){.alone = true}));
    CHECK_OK(ht_jobs_host(node));
    CHECK_OK(
        ht_jobs_serve(node, "q", &(ht_actor_spec){.behavior = &behavior}, 2));
    CHECK_OK(chores__worker__run__enqueue_wait(
        node, &job, &(Chores__Chore)CHORES__CHORE__INIT));
    WAIT_FOR(blocked == 1);
    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.name = "plain", .behavior = &behavior}, NULL));
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &caller}, NULL));
    log_expect(&log, "HT-ACTOR-SLOW", "message=\"Defer\"");
    CHECK(sem_post(&release) == 0 && sem_post(&release) == 0);
    CHECK_OK(chores__worker__run__result_wait(node, &job, PATIENCE_MS, NULL));
    ht_node_free(node);
    CHECK(!log_has(&log, "message=\"Run\""));
    log_fini(&log);
}

CHECK_MAIN(NULL, NULL)

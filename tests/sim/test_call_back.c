/* SPDX-License-Identifier: Apache-2.0 */
/* test_call_back.c - a stopping node waits for a service on another node, which
 * calls it back after it has closed. */
#include <hardtack/entity.h>
#include <hardtack/pool.h>
#include <hardtack/test.h>

#include "tests/lib/check.h"

/* A drain closes the node after half of its time. */
enum { SEEDS = 2, DRAIN_MS = 20000, WORK_MS = 12000 };

enum service { POOL, FORWARDER, TIMED_FORWARDER, ENTITY };

struct plan {
    enum service service;
    uint32_t tries;
};

static const struct plan *plan;
static ht_ref settings;
static ht_call job;
static ht_err job_err, called_back_err, cast_back_err, bystander_err;

static void store_error(ht_actor *, const ht_reply *reply, void *ret_err)
{
    *(ht_err *)ret_err = reply->err;
}

static ht_err reply_at_once(ht_actor *self, const ht_msg *, ht_call call)
{
    (void)ht_reply_ok(self, call, NULL, 0);
    return HT_OK;
}

static ht_err order_job(ht_actor *self, const ht_msg *, ht_call)
{
    const ht_dest to = {.name = plan->service == ENTITY ? "job/1" : "service",
                        .timeout_ms = DRAIN_MS};

    return ht_ask_async(self, &to, "Job", NULL, 0, store_error, &job_err, NULL);
}

/* ---- the service -------------------------------------------------------- */

static ht_err start_job(ht_actor *self, const ht_msg *, ht_call call)
{
    job = call;
    return ht_timer_start(self, WORK_MS, 0, NULL, NULL);
}

static void finish_job(ht_actor *self, const ht_reply *reply, void *)
{
    called_back_err = reply->err;
    (void)ht_reply_ok(self, job, NULL, 0);
}

static ht_err call_back(ht_actor *self, const ht_event *)
{
    const ht_dest to = {.ref = settings, .tries = plan->tries};

    cast_back_err = ht_cast(ht_actor_node(self), settings, "Note", NULL, 0);
    return ht_ask_async(self, &to, "Get", NULL, 0, finish_job, NULL, NULL);
}

static ht_err forward(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const ht_dest to = {.name = "worker",
                        .timeout_ms =
                            plan->service == TIMED_FORWARDER ? DRAIN_MS : 0};

    return ht_forward(self, call, &to, ht_msg_variant(msg), NULL, 0);
}

static void start_service(ht_node *node)
{
    static const ht_behavior worker = {.handle = start_job,
                                       .on_event = call_back};
    static const ht_behavior forwarder = {.handle = forward};
    ht_pool_spec pool = {.worker.behavior = &worker, .workers = 1};

    if (plan->service == ENTITY) {
        CHECK_OK(ht_entity_host(
            node,
            &(ht_entity_type){.actor = {.name = "job", .behavior = &worker}}));
    } else if (plan->service == POOL) {
        CHECK_OK(ht_spawn(node,
                          &(ht_actor_spec){.name = "service",
                                           .behavior = &ht_pool,
                                           .arg = &pool},
                          NULL));
    } else {
        CHECK_OK(ht_spawn(
            node, &(ht_actor_spec){.name = "worker", .behavior = &worker},
            NULL));
        CHECK_OK(ht_spawn(
            node, &(ht_actor_spec){.name = "service", .behavior = &forwarder},
            NULL));
    }
}

/* ---- an actor on the same node that owes no reply ----------------------- */

static ht_err start_timer(ht_actor *self, void *arg)
{
    return ht_timer_start(self, WORK_MS - 500, 0, arg, NULL);
}

static ht_err call_too(ht_actor *self, const ht_event *)
{
    const ht_dest to = {.ref = settings, .tries = plan->tries};

    return ht_ask_async(self, &to, "Get", NULL, 0, store_error, &bystander_err,
                        NULL);
}

/* ---- the tests ---------------------------------------------------------- */

static void stop_during_job(ht_sim *sim, void *arg)
{
    static const ht_behavior keeper = {.handle = reply_at_once};
    static const ht_behavior front = {.handle = order_job};
    static const ht_behavior bystander = {.init = start_timer,
                                          .on_event = call_too};
    ht_node *node = ht_sim_node(sim, 0), *other = ht_sim_node(sim, 1);
    ht_ref ref;

    plan = arg;
    job_err = called_back_err = cast_back_err = bystander_err = HT_EINVAL;
    start_service(other);
    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.name = "settings", .behavior = &keeper}, NULL));
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &front}, &ref));
    ht_sim_run(sim, 3000);
    settings = ht_find(other, "settings");
    CHECK_OK(ht_spawn(other, &(ht_actor_spec){.behavior = &bystander}, NULL));
    CHECK_OK(ht_cast(node, ref, "Order", NULL, 0));
    CHECK_OK(ht_node_drain(node, DRAIN_MS));
    CHECK_OK(job_err);
    CHECK_OK(called_back_err);
    CHECK_OK(cast_back_err);
    CHECK_ERR(bystander_err, HT_ENOPROC);
}

static void run(enum service service)
{
    static const ht_part *const parts[] = {&ht_entity_part, NULL};

    for (uint32_t tries = 1; tries <= 2; tries++) {
        ht_sim_test(&(ht_sim_config){.nodes = 2,
                                     .members = 1,
                                     .parts = parts,
                                     .arg = &(struct plan){service, tries}},
                    SEEDS, stop_during_job);
    }
}

TEST(test_the_worker_of_a_pool_calls_back)
{
    run(POOL);
}

TEST(test_the_target_of_a_forward_calls_back)
{
    run(FORWARDER);
}

/* Such a forward goes through a proxy. */
TEST(test_the_target_of_a_forward_with_a_timeout_calls_back)
{
    run(TIMED_FORWARDER);
}

TEST(test_an_entity_calls_back)
{
    run(ENTITY);
}

CHECK_MAIN(NULL, NULL)

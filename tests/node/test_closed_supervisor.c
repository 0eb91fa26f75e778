/* SPDX-License-Identifier: Apache-2.0 */
/* test_closed_supervisor.c - a stopping node ends its remote children only
 * after it has closed.  Until then, their work can still reach their siblings.
 *
 * The node "boss" supervises a collector and, on the node "host", a worker.
 * The worker keeps a call open until its supervisor starts to stop it.  It then
 * sends the collector a result, and replies once it has the receipt. */
#include <hardtack/kind.h>
#include <hardtack/subprocess.h>
#include <hardtack/wait.h>
#include <limits.h>
#include <signal.h>

#include "tests/node/fixture.h"

#define BOSS "boss@localhost"
#define HOST "host@localhost"

/* How the result is sent. */
enum way { CALL, CAST, BY_JOB, BY_HELPER, BY_HELPERS_HELPER, BY_BYSTANDER };

static enum way way;
static struct log lines;
static ht_node *host;
static ht_call job;
static _Atomic bool has_job;

/* ---- the supervisor's side ---------------------------------------------- */

static ht_err collect(ht_actor *self, const ht_msg *, ht_call call)
{
    (void)ht_reply_ok(self, call, NULL, 0);
    return ht_cast_name(ht_actor_node(self), HOST, "worker", "Receipt", NULL,
                        0);
}

static ht_err supervise(ht_node *node)
{
    static const ht_behavior collector = {.handle = collect};
    static const ht_remote_spec worker = {.kind = "worker", .name = "worker"};
    const ht_child_spec children[] = {
        {.actor = {.name = "collector", .behavior = &collector}},
        {.remote = &worker}};

    return ht_supervisor_start(
        node, &(ht_supervisor_spec){.children = children, .children_count = 2},
        NULL);
}

static ht_node *inside;

static void on_sigterm(int)
{
    ht_node_stop(inside); /* NOLINT(bugprone-signal-handler): it is safe */
}

/* The test starts its own program as the subprocess, which runs only this. */
__attribute__((constructor)) static void serve_as_a_subprocess(void)
{
    if (getenv("HARDTACK_PARENT_FD") == NULL) {
        return;
    }
    if (ht_node_start(&(ht_config){.name = "inside"}, &inside) != HT_OK ||
        signal(SIGTERM, on_sigterm) == SIG_ERR || supervise(inside) != HT_OK ||
        ht_node_run(inside) != HT_OK || ht_node_drain(inside, 0) != HT_OK) {
        _exit(1);
    }
    ht_node_free(inside);
    _exit(0);
}

/* ---- the worker's side -------------------------------------------------- */

static void report_if_failed(ht_err err)
{
    if (err != HT_OK) {
        (void)!ht_cast_name(host, NULL, "worker", "Failed", &err, sizeof(err));
    }
}

static void cast_result(void *)
{
    report_if_failed(ht_cast_name(host, BOSS, "collector", "Result", NULL, 0));
}

static void on_result_reply(ht_actor *, const ht_reply *reply, void *)
{
    report_if_failed(reply->err);
}

static void on_job_done(ht_actor *, void *)
{
}

static ht_err delegate(const char *method);

static ht_err help(ht_actor *self, const ht_msg *msg, ht_call)
{
    if (strcmp(ht_msg_variant(msg), "Delegate") == 0) {
        report_if_failed(delegate("Send"));
    } else {
        cast_result(NULL);
    }
    return ht_stop(host, ht_self(self), NULL);
}

static const ht_behavior helping = {.handle = help};

/* Spawns a helper without a link, and casts to it. */
static ht_err delegate(const char *method)
{
    ht_ref helper;
    ht_err err =
        ht_spawn(host, &(ht_actor_spec){.behavior = &helping}, &helper);

    return err == HT_OK ? ht_cast(host, helper, method, NULL, 0) : err;
}

static ht_err send_result(ht_actor *self)
{
    switch (way) {
    case CALL:
        return ht_call_name_async(self, BOSS, "collector", "Result", NULL, 0,
                                  PATIENCE_MS, on_result_reply, NULL, NULL);
    case CAST:
        cast_result(NULL);
        return HT_OK;
    case BY_JOB:
        return ht_block(self, cast_result, on_job_done, NULL, NULL);
    case BY_BYSTANDER:
        return ht_cast_name(host, NULL, "bystander", "Send", NULL, 0);
    case BY_HELPER:
        return delegate("Send");
    case BY_HELPERS_HELPER:
        return delegate("Delegate");
    }
    return HT_EINVAL;
}

/* A supervisor starts to stop a remote child by removing it from its groups. */
static ht_err poll_group(ht_actor *self, const ht_event *)
{
    ht_ref member;

    if (ht_group_members(host, NULL, "workers", &member, 1) > 0) {
        return ht_timer_start(self, 2, 0, NULL, NULL);
    }
    report_if_failed(send_result(self));
    return HT_OK;
}

static ht_err work(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_err err = HT_OK;

    if (strcmp(ht_msg_variant(msg), "Job") == 0) {
        err = ht_group_join(host, NULL, "workers", ht_self(self));
        job = call;
        has_job = true;
        return err == HT_OK ? poll_group(self, NULL) : err;
    }
    if (strcmp(ht_msg_variant(msg), "Failed") == 0) {
        memcpy(&err, ht_msg_args(msg).data, sizeof(err));
    }
    (void)ht_reply_ok(self, job, &err, sizeof(err));
    return HT_OK;
}

/* Stores the error of the result's sender, or of the job if that has failed. */
static void *ask_for_job(void *ret_err)
{
    ht_reply reply;
    ht_err err = ht_call_name_wait(host, NULL, "worker", "Job", NULL, 0,
                                   PATIENCE_MS, &reply);

    memcpy(ret_err, err == HT_OK ? reply.data : &err, sizeof(err));
    ht_reply_fini(&reply);
    return NULL;
}

/* ---- the tests ---------------------------------------------------------- */

static ht_node *start(const char *name)
{
    ht_config config = node_config(name, HT_ENCRYPT_NONE, &lines);

    config.heartbeat_ms = PATIENCE_MS / 4;
    config.silence_ms = PATIENCE_MS;
    config.drain_ms = 2 * PATIENCE_MS;
    return node_start(&config);
}

static ht_node *start_boss(bool has_subprocess)
{
    ht_node *boss = start("boss");
    char address[64], program[PATH_MAX];

    CHECK_OK(ht_connect_wait(boss, node_address(host, address),
                             &(ht_connect_opts){.timeout_ms = PATIENCE_MS}));
    assert_non_null(realpath("/proc/self/exe", program));
    CHECK_OK(has_subprocess ? ht_subprocess_start(
                                  boss,
                                  &(ht_subprocess_spec){.name = "inside",
                                                        .program = program},
                                  NULL)
                            : supervise(boss));
    return boss;
}

/* Stops the supervisor's node, and returns what became of the result. */
static ht_err stop_during_job(enum way wanted, bool has_subprocess)
{
    static const ht_behavior worker = {.handle = work, .on_event = poll_group};
    pthread_t caller;
    ht_node *boss;
    ht_err err;

    way = wanted;
    has_job = false;
    lines = (struct log)LOG_INIT;
    host = start("host");
    CHECK_OK(ht_kind_add(
        host, &(ht_kind_spec){.name = "worker", .actor.behavior = &worker}));
    CHECK_OK(ht_spawn(
        host, &(ht_actor_spec){.name = "bystander", .behavior = &helping},
        NULL));
    boss = start_boss(has_subprocess);
    WAIT_FOR(!ht_ref_is_none(ht_whereis(host, "worker")));
    CHECK(pthread_create(&caller, NULL, ask_for_job, &err) == 0);
    WAIT_FOR(has_job);
    CHECK_OK(ht_node_drain(boss, 0));
    ht_node_free(boss);
    CHECK(pthread_join(caller, NULL) == 0);
    ht_node_free(host);
    log_fini(&lines);
    return err;
}

TEST(test_a_remote_child_reaches_its_sibling)
{
    CHECK_OK(stop_during_job(CALL, false));
    CHECK_OK(stop_during_job(CAST, false));
}

TEST(test_a_remote_child_calls_its_sibling_in_a_subprocess)
{
    CHECK_OK(stop_during_job(CALL, true));
}

TEST(test_a_remote_child_casts_to_its_sibling_in_a_subprocess)
{
    CHECK_OK(stop_during_job(CAST, true));
}

TEST(test_a_job_of_a_remote_child_may_cast)
{
    CHECK_OK(stop_during_job(BY_JOB, false));
}

TEST(test_the_unlinked_helpers_of_a_remote_child_may_cast)
{
    CHECK_OK(stop_during_job(BY_HELPER, false));
    CHECK_OK(stop_during_job(BY_HELPERS_HELPER, false));
    CHECK_OK(stop_during_job(BY_HELPER, true));
}

TEST(test_the_other_actors_of_its_node_may_not_cast)
{
    CHECK_ERR(stop_during_job(BY_BYSTANDER, false), HT_ENOCONN);
}

CHECK_MAIN(NULL, NULL)

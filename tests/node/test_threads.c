/* SPDX-License-Identifier: Apache-2.0 */
/* The threads that run a program's code: which signals they block, and that
 * links go on however many handlers hold them. */
#include <fenv.h>
#include <semaphore.h>
#include <signal.h>

#include "actor/runtime.h"
#include "tests/node/fixture.h"

static ht_ref spawn(ht_node *node, const ht_behavior *behavior, bool waits)
{
    ht_ref ref;

    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = behavior, .waits = waits}, &ref));
    return ref;
}

/* ---- signals ------------------------------------------------------------ */

static sigset_t masks[2]; /* of a handler, and of a job */
static _Atomic bool masks_read;

static void read_mask(void *mask)
{
    (void)pthread_sigmask(SIG_BLOCK, NULL, mask);
}

static void job_done(ht_actor *, void *)
{
    masks_read = true;
}

static ht_err read_masks(ht_actor *self, const ht_msg *, ht_call)
{
    read_mask(&masks[0]);
    return ht_block(self, read_mask, job_done, NULL, &masks[1]);
}

static void check_masks(bool inherit)
{
    static const ht_behavior behavior = {.handle = read_masks};
    struct log log = LOG_INIT;
    ht_config config = node_config("a", HT_ENCRYPT_NONE, &log);
    sigset_t ours, before;
    ht_node *node;

    (void)sigemptyset(&ours);
    (void)sigaddset(&ours, SIGUSR1);
    (void)pthread_sigmask(SIG_SETMASK, &ours, &before);
    config.inherit_signal_mask = inherit;
    node = node_start(&config);
    masks_read = false;
    CHECK_OK(ht_cast(node, spawn(node, &behavior, false), "", NULL, 0));
    WAIT_FOR(masks_read);
    for (int i = 0; i < 2; i++) {
        CHECK(!sigismember(&masks[i], SIGSEGV) &&
              !sigismember(&masks[i], SIGBUS));
        CHECK(!sigismember(&masks[i], SIGPROF));
        CHECK(sigismember(&masks[i], SIGUSR1));
        CHECK(sigismember(&masks[i], SIGTERM) == !inherit);
        CHECK(sigismember(&masks[i], SIGCHLD) == !inherit);
    }
    ht_node_free(node);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    log_fini(&log);
}

TEST(test_only_faults_and_the_profiler_get_through)
{
    check_masks(false);
}

TEST(test_the_mask_can_be_inherited)
{
    check_masks(true);
}

/* ---- the direction of rounding ------------------------------------------ */

static ht_ref neighbour;

static ht_err tell_rounding(ht_actor *self, const ht_msg *, ht_call call)
{
    int mode = fegetround();

    (void)fesetround(FE_DOWNWARD);
    return ht_reply_ok(self, call, &mode, sizeof(mode));
}

/* Answers with the mode that the neighbour saw, and with its own after that. */
static ht_err round_up(ht_actor *self, const ht_msg *, ht_call call)
{
    int modes[2];
    ht_reply reply;

    (void)fesetround(FE_UPWARD);
    CHECK_OK(ht_call_wait(ht_actor_node(self), neighbour, "", NULL, 0,
                          PATIENCE_MS, &reply));
    memcpy(&modes[0], reply.data, sizeof(int));
    modes[1] = fegetround();
    ht_reply_fini(&reply);
    return ht_reply_ok(self, call, modes, sizeof(modes));
}

TEST(test_rounding_stays_with_its_actor)
{
    static const ht_behavior first = {.handle = round_up},
                             second = {.handle = tell_rounding};
    const int expected[2] = {FE_TONEAREST, FE_UPWARD};
    struct log log = LOG_INIT;
    ht_config config = node_config("a", HT_ENCRYPT_NONE, &log);
    ht_node *node;
    ht_reply reply;

    config.threads = 1;
    node = node_start(&config);
    neighbour = spawn(node, &second, true);
    CHECK_OK(ht_call_wait(node, spawn(node, &first, true), "", NULL, 0,
                          PATIENCE_MS, &reply));
    assert_memory_equal(reply.data, expected, sizeof(expected));
    ht_reply_fini(&reply);
    ht_node_free(node);
    log_fini(&log);
}

/* ---- many handlers that block ------------------------------------------- */

#define BLOCKERS (HTI_SPARES_MAX + 10)

static sem_t gate;
static _Atomic unsigned passed;

static ht_err wait_at_gate(ht_actor *, const ht_msg *, ht_call)
{
    while (sem_wait(&gate) != 0) {
    }
    passed++;
    return HT_OK;
}

TEST(test_links_go_on_when_no_thread_is_left_for_actors)
{
    static const ht_behavior blocker = {.handle = wait_at_gate};
    struct log log = LOG_INIT;
    ht_config config = node_config("b", HT_ENCRYPT_NONE, &log);
    struct echo echo = {};
    ht_node *a, *b;
    char buf[64];

    CHECK(sem_init(&gate, 0, 0) == 0);
    config.threads = 2;
    b = node_start(&config);
    (void)echo_spawn(b, &echo);
    for (unsigned i = 0; i < BLOCKERS; i++) {
        CHECK_OK(ht_cast(b, spawn(b, &blocker, false), "", NULL, 0));
    }
    log_expect(&log, "HT-NODE-THREADS", "too many handlers");
    /* A handshake needs several rounds of b's loops. */
    config.name = "a";
    a = node_start(&config);
    CHECK_OK(ht_connect_wait(a, node_address(b, buf),
                             &(ht_connect_opts){.timeout_ms = PATIENCE_MS}));
    for (unsigned i = 0; i < BLOCKERS; i++) {
        CHECK(sem_post(&gate) == 0);
    }
    check_echo(a, "b@localhost", "again", 5);
    WAIT_FOR(passed == BLOCKERS);
    CHECK(!log_has(&log, "HT-NODE-DOWN"));
    ht_node_free(a);
    ht_node_free(b);
    log_fini(&log);
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_crash_threads.c - a request that crashes its host costs that one node.
 *
 * Each test forks a host, which really crashes.  The test's own process has the
 * store and makes the calls.  The host may wait for longer than the test does,
 * so it passes only if it dies because its work is done. */
#include <hardtack/call.h>
#include <hardtack/entity.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "node/subprocess/child/catch.h"
#include "tests/entity/diary.pb-ht.h"
#include "tests/kv/cluster.h"

/* cmocka's checks are only for the main thread of the test's process. */
#define MUST(condition) ((condition) ? (void)0 : _exit(99))

static struct cluster cluster;
static ht_node *node;
static pid_t host;  /* 0 in the host itself */
static int channel; /* a socket between the two processes */
static volatile char *forbidden, *guarded; /* pages that cannot be written */
static struct sigaction previous;
static atomic_uint reruns, arrivals;

static void say(int number)
{
    MUST(write(channel, &number, sizeof(number)) == sizeof(number));
}

/* Returns the next number that the other process says, or -1 if it has died. */
static int hear(void)
{
    struct pollfd input = {.fd = channel, .events = POLLIN};
    int number;

    return poll(&input, 1, PATIENCE_MS) == 1 &&
                   read(channel, &number, sizeof(number)) == sizeof(number)
               ? number
               : -1;
}

/* ---- the entity ---------------------------------------------------------- */

static unsigned recurse(volatile const char *outer)
{
    volatile char room[256] = {*outer};

    return room[0] == 0 ? recurse(room) + (unsigned)room[1] : 0;
}

static void crash(const char *how)
{
    if (strcmp(how, "Abort") == 0) {
        abort();
    } else if (strcmp(how, "Overflow") == 0) {
        say((int)recurse(""));
    } else if (strcmp(how, "Hang") == 0) {
        say((int)syscall(SYS_gettid));
        (void)hear();
    } else if (strcmp(how, "Together") == 0) {
        for (arrivals++; arrivals < 2;) {
            (void)poll(NULL, 0, 1);
        }
    }
    *forbidden = 1;
}

static void ignore_reply(ht_actor *, const ht_reply *, void *)
{
}

/* Passes a call from a to b, and from there to c, which crashes. */
static ht_err relay(ht_actor *self)
{
    const bool is_first = strcmp(ht_entity_id(), "a") == 0;
    const ht_dest to = {.name = is_first ? "bomb/b" : "bomb/c",
                        .tries = is_first ? 3 : 0,
                        .retry = is_first ? HT_RETRY_LOST : 0};

    diary__page__change()->count++;
    return ht_ask_async(self, &to, is_first ? "Relay" : "Write", NULL, 0,
                        ignore_reply, NULL, NULL);
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *method = ht_msg_variant(msg);
    ht_entity_message post = {.method = "Write"};
    uint32_t count = diary__page__state()->count;

    if (strcmp(method, "Guarded") == 0) {
        *guarded = 1;
    } else if (strncmp(method, "Post", 4) == 0) {
        post.to = strcmp(method, "PostToOther") == 0 ? "bomb/other" : NULL;
        MUST(ht_entity_post(&post) == HT_OK);
    } else if (strcmp(method, "Count") != 0 && host != 0) {
        reruns++;
    } else if (strcmp(method, "Relay") == 0) {
        return relay(self);
    } else if (strcmp(method, "Count") != 0) {
        diary__page__change()->count++;
        crash(method);
    }
    (void)ht_reply_ok(self, call, &count, sizeof(count));
    return HT_OK;
}

static const ht_behavior behavior = {.handle = handle};
static const ht_entity_type type = {
    .actor = {.name = "bomb", .behavior = &behavior},
    .state = &diary__page__descriptor,
    .shards = 1};

/* ---- the host ------------------------------------------------------------ */

/* What a test does in the host, before and after ht_entity_host(). */
struct steps {
    void (*before)(void), (*after)(void);
};

[[noreturn]] static void run_host(struct steps steps)
{
    static struct log log = LOG_INIT;
    ht_config config = node_config("host", HT_ENCRYPT_NONE, &log);
    char address[32];

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)prctl(PR_SET_DUMPABLE, 0);
    /* Remove the handlers of cmocka and of the sanitizers. */
    (void)signal(SIGSEGV, SIG_DFL);
    (void)signal(SIGABRT, SIG_DFL);
    hti_crash_wait_ms = 10 * PATIENCE_MS;
    forbidden = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    guarded = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%d", hear());
    MUST(ht_node_start(&config, &node) == HT_OK);
    MUST(ht_connect_wait(node, address, NULL) == HT_OK);
    MUST(ht_entity_start(node, NULL) == HT_OK);
    if (steps.before != NULL) {
        steps.before();
    }
    MUST(ht_entity_host(node, &type) == HT_OK);
    if (steps.after != NULL) {
        steps.after();
    }
    say(0);
    for (;;) {
        (void)pause();
    }
}

static ht_err wait_for_word(ht_actor *, const ht_msg *, ht_call)
{
    (void)hear();
    return HT_OK;
}

/* Keeps a system actor busy, and thus a crashed host alive, until the test says
 * something. */
static void delay_death(void)
{
    static const ht_behavior waits = {.handle = wait_for_word};
    ht_ref ref;

    MUST(ht_spawn(node, &(ht_actor_spec){.behavior = &waits, .system = true},
                  &ref) == HT_OK);
    MUST(ht_cast(node, ref, "Wait", NULL, 0) == HT_OK);
}

/* ---- the caller ---------------------------------------------------------- */

struct call {
    const char *name, *method;
    pthread_t thread;
    ht_err err;
    bool has_crashed;
    uint32_t count;
};

/* Makes a call with every kind of retry. */
static void *make_call(void *arg)
{
    struct call *call = arg;
    const ht_dest to = {.name = call->name,
                        .timeout_ms = PATIENCE_MS,
                        .tries = HT_INFINITE,
                        .retry = HT_RETRY_LOST | HT_RETRY_FAILED};
    ht_reply reply = {};

    call->err = ht_ask_wait(node, &to, call->method, NULL, 0, &reply);
    call->has_crashed =
        reply.reason != NULL && strcmp(reply.reason, HT_LAYER_CRASHED) == 0;
    if (call->err == HT_OK) {
        memcpy(&call->count, reply.data, sizeof(call->count));
    }
    ht_reply_fini(&reply);
    return NULL;
}

static struct call ask(const char *method)
{
    struct call call = {.name = "bomb/a", .method = method};

    (void)make_call(&call);
    return call;
}

static void start(struct steps steps)
{
    int fds[2];

    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, fds) == 0);
    host = fork();
    CHECK(host >= 0);
    channel = fds[host == 0];
    (void)close(fds[host != 0]);
    if (host == 0) {
        run_host(steps);
    }
    reruns = 0;
    cluster = (struct cluster){};
    cluster_start(&cluster, 1);
    node = cluster.members[0].node;
    CHECK_OK(ht_entity_start(node, NULL));
    say(cluster.members[0].port);
    CHECK(hear() == 0);
}

static void expect_death(int number)
{
    int status;

    WAIT_FOR(waitpid(host, &status, WNOHANG) == host);
    CHECK(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), number);
}

static void expect_crash(const char *method, int number)
{
    struct call call = ask(method);

    CHECK_ERR(call.err, HT_EFAILED);
    CHECK(call.has_crashed);
    expect_death(number);
}

static int teardown(void **)
{
    (void)close(channel);
    (void)ht_node_drain(node, 1);
    cluster_stop(&cluster);
    return 0;
}

/* ---- calls and posts ----------------------------------------------------- */

TEST(test_a_crash_fails_its_call_and_changes_nothing)
{
    start((struct steps){});
    expect_crash("Write", SIGSEGV);
    CHECK_OK(ht_entity_host(node, &type));
    CHECK_OK(ask("Count").err);
    CHECK(ask("Count").count == 0 && reruns == 0);
}

TEST(test_a_crash_fails_the_calls_of_the_entities_that_led_to_it)
{
    start((struct steps){});
    expect_crash("Relay", SIGSEGV);
    CHECK_OK(ht_entity_host(node, &type));
    CHECK(ask("Count").count == 0 && reruns == 0);
}

TEST(test_abort_fails_its_call)
{
    start((struct steps){});
    expect_crash("Abort", SIGABRT);
}

TEST(test_a_stack_overflow_fails_its_call)
{
    start((struct steps){});
    expect_crash("Overflow", SIGSEGV);
}

static void expect_set_aside(const char *method)
{
    struct call call = {.name = "bomb/a", .method = method};

    start((struct steps){});
    /* The post can crash the host before this call has been answered. */
    CHECK(pthread_create(&call.thread, NULL, make_call, &call) == 0);
    expect_death(SIGSEGV);
    CHECK_OK(ht_entity_host(node, &type));
    CHECK(pthread_join(call.thread, NULL) == 0);
    log_expect(&cluster.log, "HT-ENTITY-POST-SET-ASIDE", "method=Write");
    CHECK(reruns == 0);
}

TEST(test_a_post_that_crashes_its_sender_is_set_aside)
{
    expect_set_aside("Post");
}

TEST(test_a_post_that_crashes_a_neighbour_is_set_aside)
{
    expect_set_aside("PostToOther");
}

TEST(test_two_threads_that_crash_fail_both_calls)
{
    struct call calls[] = {{.name = "bomb/a", .method = "Together"},
                           {.name = "bomb/b", .method = "Together"}};

    start((struct steps){.after = delay_death});
    for (size_t i = 0; i < 2; i++) {
        CHECK(pthread_create(&calls[i].thread, NULL, make_call, &calls[i]) ==
              0);
    }
    for (size_t i = 0; i < 2; i++) {
        CHECK(pthread_join(calls[i].thread, NULL) == 0);
        CHECK(calls[i].has_crashed);
    }
    say(0);
    expect_death(SIGSEGV);
}

TEST(test_a_signal_from_outside_blames_no_call)
{
    struct call call = {.name = "bomb/a", .method = "Hang"};

    start((struct steps){});
    CHECK(pthread_create(&call.thread, NULL, make_call, &call) == 0);
    CHECK(syscall(SYS_tgkill, host, hear(), SIGABRT) == 0);
    expect_death(SIGABRT);
    CHECK_OK(ht_entity_host(node, &type));
    CHECK(pthread_join(call.thread, NULL) == 0);
    CHECK_OK(call.err);
    CHECK(reruns == 1);
}

/* ---- the end of the process ---------------------------------------------- */

static void crash_while_stuck(void)
{
    hti_crash_wait_ms = 10;
    delay_death();
    say(0);
    (void)ask("Write");
    (void)pause();
}

TEST(test_a_host_that_cannot_finish_dies_at_the_limit)
{
    start((struct steps){.after = crash_while_stuck});
    expect_death(SIGSEGV);
}

static void announce_exit(void)
{
    say(1);
}

static void crash_and_exit(void)
{
    delay_death();
    MUST(atexit(announce_exit) == 0);
    say(0);
    MUST(ask("Write").has_crashed);
    exit(EXIT_FAILURE);
}

TEST(test_a_local_caller_gets_the_error_but_its_exit_keeps_the_signal)
{
    start((struct steps){.after = crash_and_exit});
    CHECK(hear() == 1);
    say(0);
    expect_death(SIGSEGV);
}

/* ---- the program's own handlers ------------------------------------------ */

/* Repairs a write to `guarded`, as a garbage collector would.  For any other
 * fault, calls the previous handler and then writes a report of its own. */
static void repair_or_chain(int number, siginfo_t *info, void *context)
{
    if (info->si_addr == guarded) {
        MUST(mprotect(info->si_addr, 1, PROT_WRITE) == 0);
    } else if ((previous.sa_flags & SA_SIGINFO) != 0) {
        previous.sa_sigaction(number, info, context);
        say(number);
    } else {
        say(number);
        (void)signal(number, SIG_DFL);
    }
}

static void install_repair(void)
{
    const struct sigaction action = {.sa_sigaction = repair_or_chain,
                                     .sa_flags = SA_SIGINFO | SA_ONSTACK};

    MUST(sigaction(SIGSEGV, &action, &previous) == 0);
}

TEST(test_an_earlier_handler_stays_in_charge)
{
    start((struct steps){.before = install_repair});
    CHECK_OK(ask("Guarded").err);
    CHECK_OK(ht_cast_name(node, NULL, "bomb/a", "Write", NULL, 0));
    CHECK(hear() == SIGSEGV);
    expect_death(SIGSEGV);
}

TEST(test_a_later_handler_can_repair_or_call_ours_and_go_on)
{
    start((struct steps){.after = install_repair});
    CHECK_OK(ask("Guarded").err);
    expect_crash("Write", SIGSEGV);
    CHECK(hear() == SIGSEGV);
}

/* Does what Python's faulthandler does. */
static void report_and_raise(int number)
{
    say(number);
    MUST(sigaction(number, &previous, NULL) == 0);
    (void)raise(number);
}

static void install_report(void)
{
    const struct sigaction action = {.sa_handler = report_and_raise,
                                     .sa_flags = SA_NODEFER | SA_ONSTACK};

    MUST(sigaction(SIGSEGV, &action, &previous) == 0);
}

TEST(test_a_later_handler_can_restore_ours_and_raise_again)
{
    start((struct steps){.after = install_report});
    expect_crash("Write", SIGSEGV);
    CHECK(hear() == SIGSEGV);
}

CHECK_MAIN(NULL, teardown)

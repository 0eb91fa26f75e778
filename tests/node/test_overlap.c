/* SPDX-License-Identifier: Apache-2.0 */
/* test_overlap.c - the rules that let the two nodes of a busy link work at the
 * same time.  The linker sends the library's calls of recv() here. */
#include "actor/state/thread.h"
#include "base/os/clock.h"
#include "node/loop/loop.h"
#include "tests/node/fixture.h"

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names */
ssize_t __real_recv(int fd, void *into, size_t len, int flags);
ssize_t __wrap_recv(int fd, void *into, size_t len, int flags);

static atomic_uint batch_reads, full_reads;

ssize_t __wrap_recv(int fd, void *into, size_t len, int flags)
{
    batch_reads += len == HTI_LOOP_BATCH_BYTES;
    full_reads += len == HTI_LOOP_READ_BYTES;
    return __real_recv(fd, into, len, flags);
}
/* NOLINTEND(bugprone-reserved-identifier) */

static struct log node_log;
static struct echo echo;
static ht_node *a, *b;

static int setup(void **)
{
    ht_config of_a = node_config("a", HT_ENCRYPT_NONE, &node_log);
    ht_config of_b = node_config("b", HT_ENCRYPT_NONE, &node_log);
    char address[64];

    node_log = (struct log)LOG_INIT;
    of_b.threads = 1;
    a = node_start(&of_a);
    b = node_start(&of_b);
    (void)echo_spawn(b, &echo);
    CHECK_OK(ht_connect_wait(a, node_address(b, address), NULL));
    return 0;
}

static int teardown(void **)
{
    ht_node_free(a);
    ht_node_free(b);
    log_fini(&node_log);
    return 0;
}

/* ---- reading ------------------------------------------------------------- */

/* Makes one call, and returns whether a read of this kind has been seen. */
static bool has_read(const atomic_uint *reads)
{
    check_echo(a, "b@localhost", "x", 1);
    return *reads > 0;
}

static atomic_bool is_busy;

static ht_err keep_busy(ht_actor *self, const ht_msg *, ht_call)
{
    /* Slower callbacks would get a thread of their own. */
    for (uint64_t end = hti_clock_ns() + 20000; hti_clock_ns() < end;) {
    }
    return is_busy ? ht_cast(b, ht_self(self), "More", NULL, 0) : HT_OK;
}

TEST(test_a_loop_reads_one_batch_unless_its_rounds_are_long)
{
    static const ht_behavior busy = {.handle = keep_busy};
    ht_ref ref;

    batch_reads = 0;
    WAIT_FOR(has_read(&batch_reads));
    is_busy = true;
    CHECK_OK(ht_spawn(b, &(ht_actor_spec){.behavior = &busy}, &ref));
    CHECK_OK(ht_cast(b, ref, "More", NULL, 0));
    full_reads = 0;
    WAIT_FOR(has_read(&full_reads));
    is_busy = false;
}

/* ---- fanning out --------------------------------------------------------- */

/* One more than the scheduler to which the sender's casts would bind it. */
static atomic_uint wanted_sched;

static ht_err fan_out(ht_actor *, const ht_msg *, ht_call)
{
    static const char args[200];
    const ht_ref to[] = {ht_find(a, "echo"), ht_find(a, "other")};

    for (unsigned i = 0; i < 200; i++) {
        (void)!ht_cast(a, to[i % 2], "Cast", args, sizeof(args));
    }
    if (hti_thread.receiver == NULL && hti_thread.sends > 100) {
        wanted_sched = hti_thread.link_sched + 1;
    }
    return HT_OK;
}

TEST(test_casts_that_fan_out_draw_their_sender_to_the_link_s_scheduler)
{
    static const ht_behavior sender = {.handle = fan_out};
    static struct echo other;
    ht_ref ref;

    CHECK_OK(ht_spawn(b,
                      &(ht_actor_spec){.behavior = &echo_behavior,
                                       .name = "other",
                                       .arg = &other},
                      NULL));
    CHECK_OK(ht_spawn(a, &(ht_actor_spec){.behavior = &sender}, &ref));
    WAIT_FOR(ht_cast(a, ref, "Go", NULL, 0) == HT_OK && wanted_sched != 0);
    CHECK(wanted_sched <= 2);
}

CHECK_MAIN(setup, teardown)

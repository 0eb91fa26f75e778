/* SPDX-License-Identifier: Apache-2.0 */
/* test_abandoned.c - calls and streams whose caller has gone or does not read,
 * or whose callee does not get to them.  They must hold nothing for ever. */
#include "tests/lib/check.h"

#include <hardtack/test.h>

#include "actor/ask/private.h"
#include "actor/ask/proxy.h"
#include "actor/trace/spans.h"

static ht_sim *sim;
static bool held; /* "Hold" waits while this is set */
static char block[4000];

/* ---- the program -------------------------------------------------------- */

static bool is(const ht_msg *msg, const char *variant)
{
    return strcmp(ht_msg_variant(msg), variant) == 0;
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const ht_dest soon = {.name = "pool", .timeout_ms = 100};

    if (is(msg, "Forward")) {
        return ht_forward(self, call, &soon, "Echo", NULL, 0);
    }
    if (is(msg, "Echo")) {
        return ht_reply_ok(self, call, NULL, 0);
    }
    while (is(msg, "Write") &&
           ht_reply_more_wait(self, call, block, sizeof block) == HT_OK) {
    }
    while (((is(msg, "Hold") && held) ||
            (is(msg, "Work") && ht_call_left_ms(self, call) != 0)) &&
           ht_sleep(self, 10) == HT_OK) {
    }
    return HT_OK;
}

static ht_err start(ht_node *node, void *)
{
    static const ht_behavior behavior = {.handle = handle};
    ht_pool_spec one = {.worker = {.behavior = &behavior, .waits = true},
                        .workers = 1};
    const ht_actor_spec desk = {.name = "desk", .behavior = &behavior},
                        pool = {
                            .name = "pool", .behavior = &ht_pool, .arg = &one};

    CHECK_OK(ht_spawn(node, &desk, NULL));
    return ht_spawn(node, &pool, NULL);
}

/* ---- callers, of the actors of node 0 ----------------------------------- */

static ht_err call(unsigned from, const char *name, const char *variant)
{
    ht_reply reply;
    ht_err err = ht_call_name_wait(ht_sim_node(sim, from), "n0@sim", name,
                                   variant, NULL, 0, 0, &reply);

    ht_reply_fini(&reply);
    return err;
}

/* Makes calls without a deadline, and ends the caller when they have come. */
static void
abandon(unsigned from, const char *target, const char *variant, unsigned count)
{
    ht_probe *probe = ht_probe_new(sim, from, NULL);
    ht_node *node = ht_sim_node(sim, from);
    ht_ref to = ht_find(node, target);

    for (unsigned i = 0; i < count; i++) {
        CHECK_OK(ht_probe_call(probe, to, variant, NULL, 0, HT_INFINITE));
    }
    ht_sim_run(sim, 100);
    CHECK_OK(ht_kill(node, ht_probe_ref(probe)));
    ht_sim_run(sim, 100);
}

static ht_err open_stream(unsigned from, ht_stream *ret_stream)
{
    const ht_dest to = {.name = "pool", .node = "n0@sim", .window = 2};
    ht_err err = ht_stream_open(ht_sim_node(sim, from), &to, "Write", NULL, 0,
                                ret_stream);

    ht_sim_run(sim, 1000);
    return err;
}

static void hold_pool(void)
{
    held = true;
    CHECK_OK(ht_cast_name(ht_sim_node(sim, 0), NULL, "pool", "Hold", NULL, 0));
}

/* With signals, which may take the last room. */
static void fill_outbox(ht_node *node, const char *neighbour)
{
    const ht_ref nobody = {ht_find(node, neighbour).node, 99};

    while (ht_stop(node, nobody, NULL) == HT_OK) {
    }
}

static void kill_if_waiting(const ht_actor_info *info, void *node)
{
    if (info->waits_for[0] != '\0') {
        CHECK_OK(ht_kill(node, info->ref));
    }
}

static void begin(const char *settings)
{
    const ht_sim_config config = {
        .nodes = 2, .latency_ms = 2, .start = start, .settings = settings};

    CHECK_OK(ht_sim_new(&config, &sim));
    ht_sim_run(sim, 100);
}

/* ---- tests -------------------------------------------------------------- */

TEST(test_a_worker_that_gives_up_is_free)
{
    begin(NULL);
    for (unsigned from = 0; from < 2; from++) {
        abandon(from, "n0@sim:pool", "Work", 1);
        CHECK_OK(call(from, "pool", "Echo"));
    }
    ht_sim_free(sim);
}

TEST(test_cancelled_calls_do_not_fill_an_actor)
{
    begin(NULL);
    for (unsigned from = 0; from < 2; from++) {
        for (unsigned i = 0; i < HTI_ANSWERS_MAX / 1024; i++) {
            abandon(from, "n0@sim:desk", "Never", 1024);
        }
        CHECK_OK(call(from, "desk", "Echo"));
    }
    ht_sim_free(sim);
}

TEST(test_a_stream_ends_though_its_cancel_was_forgotten)
{
    ht_stream stream;

    begin(NULL);
    hold_pool();
    CHECK_OK(open_stream(1, &stream));
    ht_stream_close(ht_sim_node(sim, 1), stream);
    for (unsigned i = 0; i < 48; i++) {
        abandon(1, "n0@sim:desk", "Never", 1024);
    }
    held = false;
    CHECK_OK(call(1, "pool", "Echo"));
    ht_sim_free(sim);
}

TEST(test_a_stream_ends_though_its_cancel_meets_a_full_outbox)
{
    ht_stream stream;

    begin("[limits]\noutbox_bytes = 64KiB\n");
    CHECK_OK(open_stream(1, &stream));
    fill_outbox(ht_sim_node(sim, 1), "n0@sim:desk");
    ht_stream_close(ht_sim_node(sim, 1), stream);
    ht_sim_run(sim, 10000);
    CHECK_OK(call(0, "pool", "Echo"));
    ht_sim_free(sim);
}

TEST(test_a_stream_ends_though_its_end_meets_a_full_outbox)
{
    ht_stream stream;
    ht_reply reply;
    ht_err err;

    begin("[limits]\noutbox_bytes = 64KiB\n");
    CHECK_OK(open_stream(1, &stream));
    fill_outbox(ht_sim_node(sim, 0), "n1@sim:desk");
    ht_actor_each(ht_sim_node(sim, 0), kill_if_waiting, ht_sim_node(sim, 0));
    do {
        err = ht_stream_next_wait(ht_sim_node(sim, 1), stream, 60000, &reply);
        ht_reply_fini(&reply);
    } while (err == HT_OK);
    CHECK(err != HT_ETIMEDOUT);
    ht_sim_free(sim);
}

TEST(test_a_forward_times_out_while_its_callee_is_busy)
{
    begin(NULL);
    hold_pool();
    for (unsigned from = 0; from < 2; from++) {
        uint64_t began_ms = ht_sim_now_ms(sim);

        CHECK(call(from, "desk", "Forward") != HT_OK);
        CHECK(ht_sim_now_ms(sim) - began_ms < 200);
    }
    ht_sim_free(sim);
}

TEST(test_a_slow_reader_is_no_slow_call)
{
    ht_stream stream;

    begin("[trace]\nslow_call = 500ms\n");
    CHECK_OK(open_stream(1, &stream));
    ht_stream_close(ht_sim_node(sim, 1), stream);
    CHECK_OK(call(1, "pool", "Echo"));
    assert_int_equal(ht_sim_node(sim, 0)->spans->slow, 0);
    ht_sim_free(sim);
}

TEST(test_no_stream_begins_at_the_limit_of_unread_bytes)
{
    ht_stream first, second;

    begin(NULL);
    ht_sim_node(sim, 1)->quotas->unread_bytes[HTI_FOR_PROGRAM] =
        HTI_UNREAD_BYTES_MAX - sizeof block;
    CHECK_OK(open_stream(1, &first));
    CHECK_ERR(open_stream(1, &second), HT_EBUSY);
    ht_stream_close(ht_sim_node(sim, 1), first);
    ht_sim_run(sim, 100);
    CHECK_OK(open_stream(1, &second));
    ht_sim_free(sim);
}

CHECK_MAIN(NULL, NULL)

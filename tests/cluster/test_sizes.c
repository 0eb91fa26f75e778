/* SPDX-License-Identifier: Apache-2.0 */
/* test_sizes.c - the limits for messages and for frames. */
#include "cluster/state/state.h"
#include "tests/lib/check.h"
#include "tests/lib/probe.h"

#define LIMIT 100000

static const char bytes[3 * LIMIT];

static ht_err cast(struct pipe_node *from, const char *name, size_t len)
{
    ht_err err =
        ht_cast_name(from->node, "small@test", name, "Take", bytes, len);

    pipe_run(from->world, 1000);
    return err;
}

static void check_limits(uint64_t seed, uint32_t frame_max)
{
    struct pipe_world *w = pipe_new(seed);
    struct pipe_node *usual = pipe_start(w, "usual", NULL);
    struct pipe_node *small = pipe_start(
        w, "small",
        &(struct pipe_opts){.frame_max = frame_max, .message_max = LIMIT});
    struct probe sink = {}, system_sink = {}, source = {}, system_source = {};

    pipe_set_latency(w, seed);
    CHECK_OK(probe_spawn(small, "sink", false, &sink));
    CHECK_OK(probe_spawn(small, "hardtack.sink", false, &system_sink));
    CHECK_OK(probe_spawn(usual, "source", false, &source));
    CHECK_OK(probe_spawn(usual, "hardtack.source", false, &system_source));
    CHECK_OK(probe_watch_nodes(small, &sink));
    CHECK_OK(pipe_connect(usual, "small:1", NULL, true, NULL, NULL));
    pipe_run(w, 1000);

    CHECK_ERR(cast(usual, "sink", LIMIT), HT_ETOOBIG);
    CHECK_OK(cast(usual, "sink", LIMIT - strlen("Take")));
    assert_int_equal(sink.casts, 1);
    CHECK_OK(cast(usual, "hardtack.sink", sizeof bytes));
    assert_int_equal(system_sink.casts, 1);

    CHECK_OK(probe_call_name(small, &sink, usual->name, "source", "large",
                             "300000"));
    pipe_run(w, 1000);
    CHECK_ERR(sink.reply_err, HT_ETOOBIG);
    CHECK_OK(probe_call_name(small, &sink, usual->name, "hardtack.source",
                             "large", "300000"));
    pipe_run(w, 1000);
    CHECK_OK(sink.reply_err);
    assert_int_equal(sink.downs_of_nodes + sink.broken, 0);
    pipe_free(w);
}

TEST(test_the_limit_is_for_the_programs_messages_with_any_size_of_frames)
{
    static const uint32_t frames[] = {0, 4096, 20000, 65536, 65600, 2 * LIMIT};

    for (size_t i = 0; i < sizeof frames / sizeof frames[0]; i++) {
        check_limits(1 + i, frames[i]);
    }
}

TEST(test_an_unset_limit_is_the_larger_of_its_default_and_a_frame)
{
    static const struct {
        uint32_t frame_mib, message_mib, limit_mib;
    } rows[] = {{0, 0, 64}, {32, 0, 64}, {128, 0, 128}, {128, 64, 64}};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct pipe_world *w = pipe_new(1);
        struct pipe_node *sender = pipe_start(w, "sender", NULL);

        (void)pipe_start(
            w, "receiver",
            &(struct pipe_opts){.frame_max = rows[i].frame_mib << 20,
                                .message_max = rows[i].message_mib << 20});
        CHECK_OK(pipe_connect(sender, "receiver:1", NULL, true, NULL, NULL));
        pipe_run(w, 1000);
        assert_int_equal(TAILQ_FIRST(&sender->cluster->links)->message_max,
                         rows[i].limit_mib << 20);
        pipe_free(w);
    }
}

CHECK_MAIN(NULL, NULL)

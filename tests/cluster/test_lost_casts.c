/* SPDX-License-Identifier: Apache-2.0 */
/* test_lost_casts.c - casts between two nodes when the receiver has ended or
 * one of the nodes stops.  Each cast arrives, or its loss is logged. */
#include "actor/runtime.h"
#include "tests/lib/probe.h"
#include "tests/lib/transcript.h"

enum { MAILBOX = 4096, QUEUED = 800 };

static struct pipe_world *w;
static struct pipe_node *a, *b; /* a sends to b. */
static struct probe sink;
static ht_ref to_sink;

static void start(struct pipe_opts b_opts)
{
    w = pipe_new(1);
    a = pipe_start(w, "a", NULL);
    b = pipe_start(w, "b", &b_opts);
    sink = (struct probe){};
    CHECK_OK(probe_spawn(b, "sink", false, &sink));
    CHECK_OK(pipe_connect(b, "a:1", NULL, false, NULL, NULL));
    pipe_settle(w);
    to_sink = ht_find(a->node, "sink");
    transcript_start(a->node);
    transcript_start(b->node);
}
#define USUAL ((struct pipe_opts){})

static int teardown(void **)
{
    pipe_free(w);
    return 0;
}

static void cast(unsigned count)
{
    while (count-- > 0) {
        CHECK_OK(ht_cast(a->node, to_sink, "Save", NULL, 0));
    }
    pipe_settle(w);
}

/* ---- at the receiver ---------------------------------------------------- */

static void cast_to_an_unknown_name(void)
{
    CHECK_OK(ht_cast_name(a->node, "b@test", "nobody", "Save", NULL, 0));
    pipe_settle(w);
}

TEST(test_a_cast_to_an_unknown_name_is_info)
{
    start(USUAL);
    cast_to_an_unknown_name();
    transcript_expect(1, "info HT-CAST-LOST method=\"Save\"",
                      "actor=\"nobody\" pid=0 node=b@test");
    transcript_expect_no_warning();
}

TEST(test_a_cast_warns_once_the_stop_ends_actors)
{
    start(USUAL);
    hti_rt_leave(b->node, 1000);
    cast_to_an_unknown_name();
    transcript_expect_no_warning();
    hti_rt_stop(b->node);
    cast_to_an_unknown_name();
    transcript_expect(1, "warn HT-CAST-LOST", "is stopping");
}

/* The sender is a thread, so the cast carries no ref of an actor on a. */
TEST(test_a_cast_that_the_stop_finds_in_a_mailbox_warns)
{
    start(USUAL);
    pipe_hold(b, true);
    cast(1);
    hti_rt_leave(b->node, 1000);
    hti_rt_stop(b->node);
    pipe_hold(b, false);
    pipe_settle(w);
    assert_int_equal(sink.casts, 0);
    transcript_expect(1, "warn HT-CAST-LOST", "is stopping");
}

/* ---- a full receiver ---------------------------------------------------- */

/* Leaves QUEUED casts on a, which has learnt that the sink is full. */
static void queue_for_a_full_sink(void)
{
    pipe_hold(b, true);
    cast(MAILBOX);
    pipe_stall(b, a, true);
    cast(1);
    pipe_stall(a, b, true);
    cast(QUEUED);
    pipe_stall(b, a, false);
    pipe_settle(w);
    pipe_stall(a, b, false);
    pipe_settle(w);
}

static void flush_and_stop(bool is_behind)
{
    struct hti_flush flush = {
        .silence_ms = 500, .is_last_round = true, .is_behind = is_behind};

    start(USUAL);
    queue_for_a_full_sink();
    CHECK(!hti_cluster_flush(a->cluster, &flush));
    pipe_settle(w);
    CHECK(hti_cluster_flush(a->cluster, &flush));
    pipe_stop(a);
    pipe_hold(b, false);
    pipe_settle(w);
}

TEST(test_the_last_flush_forces_out_the_casts_for_a_full_receiver)
{
    flush_and_stop(true);
    assert_int_equal(sink.casts, MAILBOX + 1 + QUEUED);
    transcript_expect(0, "HT-NODE-CUT", "");
}

/* An ordinary flush overtakes those casts. */
TEST(test_a_stop_warns_of_the_casts_that_still_wait_for_a_full_receiver)
{
    flush_and_stop(false);
    CHECK(sink.casts < MAILBOX + 1 + QUEUED);
    transcript_expect(1, "warn HT-NODE-CUT peer=\"b@test\"", "a full receiver");
}

/* ---- a slow link -------------------------------------------------------- */

static ht_err cast_backlog(ht_actor *, struct probe *probe, void *)
{
    static const char payload[4000];

    for (unsigned i = 0; i < QUEUED; i++) {
        CHECK_OK(
            ht_cast(probe->node, to_sink, "Save", payload, sizeof(payload)));
    }
    return HT_OK;
}

/* The stop may close the link before the backlog has been sent.  A caller that
 * has no refusal by then cannot know that it is safe to retry. */
TEST(test_a_refusal_overtakes_the_backlog_and_the_last_flush)
{
    static struct probe source;
    struct hti_flush flush = {
        .silence_ms = 500, .is_last_round = true, .is_behind = true};

    start(USUAL);
    CHECK_OK(probe_spawn(a, NULL, true, &source));
    pipe_stall(a, b, true);
    CHECK_OK(probe_run(a, &source, cast_backlog, NULL));
    CHECK(!hti_cluster_flush(a->cluster, &flush));
    CHECK_OK(probe_call_name(b, &sink, "a@test", "ended", "echo", ""));
    pipe_settle(w);
    for (unsigned i = 0; i < QUEUED && sink.replies == 0; i++) {
        (void)pipe_trickle(a, b, 4000);
        pipe_settle(w);
    }
    CHECK_ERR(sink.reply_err, HT_ENOPROC);
    CHECK(sink.casts < QUEUED / 2);
    CHECK(!hti_cluster_flush(a->cluster, &flush));
    pipe_stall(a, b, false);
    pipe_settle(w);
    CHECK(hti_cluster_flush(a->cluster, &flush));
    assert_int_equal(sink.casts, QUEUED);
}

/* ---- a broken link ------------------------------------------------------ */

static void break_link(void)
{
    pipe_set_listening(a, false);
    pipe_set_listening(b, false);
    pipe_break(a, b);
}

TEST(test_a_stop_warns_of_the_casts_on_a_broken_link)
{
    start(USUAL);
    break_link();
    cast(3);
    pipe_stop(a);
    transcript_expect(1, "warn HT-NODE-DOWN name=\"b@test\"",
                      "unconfirmed_casts=3");
}

TEST(test_a_stop_warns_of_the_casts_on_a_broken_link_to_a_device)
{
    start((struct pipe_opts){.hidden = true, .resumes_if_hidden = true});
    break_link();
    CHECK_OK(ht_cast_name(a->node, "b@test", "sink", "Save", NULL, 0));
    pipe_stop(a);
    transcript_expect(1, "warn HT-NODE-DOWN name=\"b@test\"",
                      "unconfirmed_casts=1");
}

TEST(test_a_broken_link_without_casts_gets_no_warning)
{
    start(USUAL);
    cast(3);
    pipe_run(w, 3000); /* b confirms them. */
    break_link();
    pipe_stop(a);
    transcript_expect(1, "info HT-NODE-DOWN name=\"b@test\"",
                      "unconfirmed_casts=0");
    transcript_expect(0, "warn HT-", "b@test");
}

TEST(test_unconfirmed_casts_on_a_sound_link_get_no_warning)
{
    start(USUAL);
    pipe_hold(b, true);
    cast(3);
    pipe_stop(a);
    pipe_hold(b, false);
    pipe_settle(w);
    assert_int_equal(sink.casts, 3);
    transcript_expect(1, "name=\"b@test\"", "unconfirmed_casts=3");
    transcript_expect(0, "warn HT-", "b@test");
}

CHECK_MAIN(NULL, teardown)

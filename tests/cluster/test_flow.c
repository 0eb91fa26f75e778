/* SPDX-License-Identifier: Apache-2.0 */
/* Full mailboxes, and what their senders on another node get to know. */
#include <hardtack/metrics.h>
#include <hardtack/wait.h>

#include "cluster/link/link.h"
#include "cluster/route/route.h"
#include "tests/lib/check.h"
#include "tests/lib/probe.h"

#define MAILBOX 4096 /* messages that it takes */

/* An actor of b that expects the numbers from 0, in order. */
struct counter {
    uint32_t next;
    bool ended;
};

static struct pipe_world *w;
static struct pipe_node *a, *b;
static struct probe pa, pb;
static struct counter counter;
static ht_ref to_b, to_counter; /* as a sees them */
static uint32_t sent;

static ht_err count_in(struct counter *c, const ht_msg *msg)
{
    ht_bytes args = ht_msg_args(msg);

    CHECK(args.len >= sizeof c->next &&
          memcmp(args.data, &c->next, sizeof c->next) == 0);
    c->next++;
    return HT_OK;
}

static ht_err count(ht_actor *, const ht_msg *msg, ht_call)
{
    return count_in(&counter, msg);
}

static ht_err count_own(ht_actor *self, const ht_msg *msg, ht_call)
{
    return count_in(ht_state(self), msg);
}

static void start_both(const struct pipe_opts *a_opts,
                       const struct pipe_opts *b_opts)
{
    static const ht_behavior behavior = {.handle = count};
    ht_ref ref;

    w = pipe_new(7);
    a = pipe_start(w, "a", a_opts);
    b = pipe_start(w, "b", b_opts);
    memset(&pa, 0, sizeof pa);
    memset(&pb, 0, sizeof pb);
    memset(&counter, 0, sizeof counter);
    sent = 0;
    CHECK_OK(probe_spawn(a, "pa", false, &pa));
    CHECK_OK(probe_spawn(b, "pb", false, &pb));
    CHECK_OK(ht_spawn(
        b->node, &(ht_actor_spec){.behavior = &behavior, .name = "counter"},
        &ref));
    CHECK_OK(pipe_connect(a, "b:1", NULL, false, NULL, NULL));
    pipe_settle(w);
    to_b = ht_find(a->node, "pb");
    to_counter = ht_find(a->node, "counter");
    CHECK(to_b.pid == pb.ref.pid && to_counter.pid == ref.pid);
}

static void start(const struct pipe_opts *a_opts)
{
    start_both(a_opts, NULL);
}

static ht_err cast_one(size_t len)
{
    char data[2048] = {};
    ht_err err;

    memcpy(data, &sent, sizeof sent);
    err = ht_cast(a->node, to_counter, "n", data, len);
    sent += err == HT_OK;
    return err;
}

static void cast_many(unsigned n)
{
    while (n-- > 0) {
        CHECK_OK(cast_one(sizeof sent));
    }
}

static void note(const ht_peer_info *info, void *arg)
{
    *(ht_peer_info *)arg = *info;
}

static ht_peer_info link_of(struct pipe_node *n)
{
    ht_peer_info info = {};

    ht_peer_each(n->node, note, &info);
    return info;
}

TEST(test_a_full_mailbox_stops_its_senders)
{
    start(NULL);
    pipe_hold(b, true);
    cast_many(MAILBOX);
    pipe_settle(w);
    cast_many(2 * MAILBOX);
    pipe_settle(w);
    assert_int_equal(cast_one(4), HT_EBUSY);
    assert_int_equal(ht_cast_name(a->node, "b@test", "counter", "n", NULL, 0),
                     HT_EBUSY);
    assert_int_equal(probe_call(a, &pa, to_counter, "n", "", 0), HT_EBUSY);
    CHECK_OK(ht_cast(a->node, to_b, "others", NULL, 0));
    CHECK(link_of(a).full_actors == 1 && link_of(a).full_refused == 3);
    CHECK_OK(probe_notify_writable(a, &pa, to_counter));
    pipe_settle(w);
    CHECK(pa.writables == 0 && counter.next == 0);
    pipe_hold(b, false);
    pipe_settle(w);
    CHECK(pa.writables == 1 && counter.next == sent && pb.casts == 1);
    CHECK(link_of(b).dropped == 0 && link_of(a).full_actors == 0);
    cast_many(1);
    pipe_settle(w);
    CHECK(counter.next == sent);
    pipe_free(w);
}

/* The counter is full, which a has yet to hear, and frames for it wait. */
static void fill_outbox(unsigned n, size_t len)
{
    pipe_hold(b, true);
    cast_many(MAILBOX);
    pipe_settle(w);
    pipe_stall(b, a, true);
    cast_many(1);
    pipe_settle(w);
    pipe_stall(a, b, true);
    while (n-- > 0) {
        CHECK_OK(cast_one(len));
    }
}

static void hear(void)
{
    pipe_stall(b, a, false);
    pipe_settle(w);
    pipe_stall(a, b, false);
    pipe_settle(w);
}

TEST(test_casts_for_a_full_mailbox_are_parked)
{
    uint64_t received;

    start(NULL);
    fill_outbox(1000, 4);
    CHECK_OK(probe_call(a, &pa, to_counter, "n", "", 0));
    CHECK_OK(ht_cast(a->node, to_b, "others", NULL, 0));
    received = link_of(b).received_frames;
    hear();
    CHECK(link_of(b).received_frames < received + 100);
    CHECK(pa.replies == 1 && pa.reply_err == HT_EOVERLOAD);
    pipe_hold(b, false);
    pipe_settle(w);
    CHECK(counter.next == sent && pb.casts == 1);
    /* Large ones, too, and when the link is lost. */
    fill_outbox(500, 2000);
    hear();
    pipe_hold(b, false);
    pipe_settle(w);
    CHECK(counter.next == sent);
    fill_outbox(100, 4);
    hear();
    pipe_cut(a, b);
    pipe_run(w, 1000);
    CHECK(link_of(a).full_actors == 0);
    pipe_free(w);
}

/* Each mailbox is sent as much as the outbox takes before a hears that it is
 * full.  Together that is many times the outbox. */
TEST(test_nothing_is_lost_for_many_full_mailboxes)
{
    enum { SLOW = 24, OUTBOX = 400000, BYTES = 2000 };
    static const ht_behavior behavior = {.handle = count_own};
    struct counter counters[SLOW] = {};
    uint32_t accepted[SLOW], total = 0;

    start(&(struct pipe_opts){.outbox_bytes_max = OUTBOX});
    pipe_hold(b, true);
    for (unsigned i = 0; i < SLOW; i++) {
        ht_ref ref;

        CHECK_OK(ht_spawn(b->node,
                          &(ht_actor_spec){.behavior = &behavior,
                                           .arg = &counters[i],
                                           .mailbox_messages_max = 1},
                          &ref));
        to_counter.pid = ref.pid;
        sent = 0;
        pipe_stall(b, a, true);
        cast_many(2);
        pipe_settle(w);
        pipe_stall(a, b, true);
        while (cast_one(BYTES) == HT_OK) {
        }
        accepted[i] = sent;
        total += sent;
        hear();
        pipe_run(w, 1000);
        CHECK(TAILQ_FIRST(&a->cluster->links)->flow.parked_bytes <= 2 * OUTBOX);
        /* The other actors of the peer can still be reached. */
        CHECK_OK(ht_cast(a->node, to_b, "others", NULL, 0));
    }
    CHECK(total * BYTES > 2 * OUTBOX && link_of(a).full_actors == SLOW);
    CHECK_OK(probe_notify_writable(a, &pa, to_b));
    CHECK_OK(probe_call(a, &pa, to_b, "large", "300000", HT_INFINITE));
    pipe_run(w, 1000);
    CHECK(pa.writables == 1);
    pipe_hold(b, false);
    pipe_settle(w);
    for (unsigned i = 0; i < SLOW; i++) {
        assert_int_equal(counters[i].next, accepted[i]);
    }
    CHECK(pb.casts == SLOW && pa.replies == 1 && pa.reply_err == HT_OK);
    CHECK(hti_outbox_cast_limit(TAILQ_FIRST(&a->cluster->links)->outbox) ==
          OUTBOX);
    pipe_free(w);
}

enum { CROWD = 16 };

/* Spawns a crowd of actors on a, and lets each handle one message. */
static void run_crowd(const ht_behavior *behavior)
{
    for (unsigned i = 0; i < CROWD; i++) {
        ht_ref ref;

        CHECK_OK(ht_spawn(a->node,
                          &(ht_actor_spec){.behavior = behavior, .waits = true},
                          &ref));
        CHECK_OK(ht_cast(a->node, ref, "", NULL, 0));
    }
    pipe_settle(w);
}

static ht_err pour(ht_actor *, const ht_msg *, ht_call)
{
    while (cast_one(2000) == HT_OK) {
    }
    return HT_OK;
}

static ht_err get_stuck(ht_actor *self, void *)
{
    return ht_hold(self, true);
}

/* What a crowd borrows must fit among the parked casts.  Otherwise it is sent,
 * and b soon stops reading the link. */
TEST(test_a_crowd_and_stuck_actors_do_not_block_the_link)
{
    enum { STUCK = 24 };
    static const ht_behavior stuck = {.init = get_stuck, .handle = count};
    static const ht_behavior caster = {.handle = pour};
    const struct pipe_opts small = {.outbox_bytes_max = 400000};

    start_both(&small, &small);
    for (unsigned i = 0; i < STUCK; i++) {
        ht_ref ref;

        CHECK_OK(ht_spawn(
            b->node,
            &(ht_actor_spec){.behavior = &stuck, .mailbox_messages_max = 1},
            &ref));
        to_counter.pid = ref.pid;
        pipe_stall(b, a, true);
        cast_many(2);
        pipe_settle(w);
        pipe_stall(a, b, true);
        run_crowd(&caster);
        hear();
        pipe_run(w, 1000);
        CHECK_OK(probe_call(a, &pa, to_b, "echo", "", HT_INFINITE));
        pipe_settle(w);
        assert_int_equal(pa.replies, i + 1);
        CHECK_OK(pa.reply_err);
    }
    pipe_free(w);
}

static ht_err cast_and_wait(ht_actor *, const ht_msg *, ht_call)
{
    static const char data[10000];

    while (ht_cast_wait(a->node, &(ht_dest){.ref = to_b}, "", data,
                        sizeof data) == HT_OK) {
    }
    return HT_OK;
}

/* They wait until the outbox is half empty, and so for all that they have
 * borrowed too.  On a slow line that would exceed their timeout. */
TEST(test_a_crowd_that_waits_for_a_full_outbox_borrows_little)
{
    static const ht_behavior caster = {.handle = cast_and_wait};
    const uint64_t outbox = UINT64_C(8) << 20;

    start(NULL);
    pipe_stall(a, b, true);
    run_crowd(&caster);
    assert_in_range(link_of(a).outbox_bytes, outbox, outbox + outbox / 4);
    pipe_free(w);
}

static ht_err cast_within_a_second(ht_actor *, void *result)
{
    static const char data[10000];

    while (ht_cast(a->node, to_b, "", data, sizeof data) == HT_OK) {
    }
    *(ht_err *)result =
        ht_cast_wait(a->node, &(ht_dest){.ref = to_b, .timeout_ms = 1000}, "",
                     data, sizeof data);
    return HT_OK;
}

/* The outbox is far from half empty, so nothing wakes the sender. */
TEST(test_a_wait_on_a_slow_link_times_out_only_if_the_outbox_stays_full)
{
    static const ht_behavior caster = {.init = cast_within_a_second};

    for (size_t carried = 0; carried <= 2 << 20; carried += 2 << 20) {
        ht_err result = HT_EBUSY;

        start(NULL);
        pipe_stall(a, b, true);
        CHECK_OK(ht_spawn(a->node,
                          &(ht_actor_spec){.behavior = &caster,
                                           .arg = &result,
                                           .waits = true},
                          NULL));
        pipe_settle(w);
        for (size_t len = 0; len < carried; pipe_settle(w)) {
            len += pipe_trickle(a, b, carried - len);
        }
        pipe_run(w, 900);
        CHECK_ERR(result, HT_EBUSY);
        pipe_run(w, 200);
        CHECK_ERR(result, carried != 0 ? HT_OK : HT_ETIMEDOUT);
        pipe_free(w);
    }
}

/* Python and the parent of a subprocess wait for room by trying again.  They
 * must go on at the pace of the line, also while the borrowed frames leave. */
TEST(test_a_sender_that_has_borrowed_goes_on_as_the_line_carries)
{
    static const char data[10000];
    const size_t outbox = 8 << 20, step = outbox / 16;

    start(NULL);
    pipe_stall(a, b, true);
    for (size_t carried = 0; carried < 2 * outbox; carried += step) {
        CHECK_OK(ht_cast(a->node, to_b, "", data, sizeof data));
        while (ht_cast(a->node, to_b, "", data, sizeof data) == HT_OK) {
        }
        CHECK(link_of(a).outbox_bytes < outbox + outbox / 7);
        for (size_t len = 0; len < step; pipe_settle(w)) {
            len += pipe_trickle(a, b, step - len);
        }
    }
    pipe_free(w);
}

/* Keeps a call.  A cast makes it send numbers, and then the answer. */
static ht_err answer_late(ht_actor *self, const ht_msg *msg, ht_call call)
{
    static ht_call kept;

    if (call.id != 0) {
        kept = call;
        to_counter = ht_msg_from(msg);
        return HT_OK;
    }
    cast_many(100);
    return ht_reply_ok(self, kept, NULL, 0);
}

static ht_err call_late(ht_actor *self, void *result)
{
    ht_reply reply;

    CHECK_OK(ht_link(self, ht_find(b->node, "pa")));
    *(ht_err *)result = ht_call_wait(b->node, ht_find(b->node, "late"), "",
                                     NULL, 0, HT_INFINITE, &reply);
    ht_reply_fini(&reply);
    return HT_OK;
}

/* An actor that waits does not empty its mailbox. */
TEST(test_a_wait_ends_although_the_mailbox_is_full)
{
    static const ht_behavior callee = {.handle = answer_late};
    static const ht_behavior caller = {.init = call_late, .handle = count};

    for (unsigned by_exit = 0; by_exit < 2; by_exit++) {
        ht_err result = HT_EBUSY;
        const ht_actor_spec waits = {
            .behavior = &caller, .arg = &result, .waits = true};
        ht_ref late;

        start(NULL);
        CHECK_OK(ht_spawn(a->node,
                          &(ht_actor_spec){.behavior = &callee, .name = "late"},
                          &late));
        pipe_settle(w);
        CHECK_OK(ht_spawn(b->node, &waits, NULL));
        pipe_settle(w);
        fill_outbox(0, 0);
        CHECK_OK(by_exit ? ht_kill(a->node, pa.ref)
                         : ht_cast(a->node, late, "", NULL, 0));
        pipe_settle(w);
        hear();
        pipe_hold(b, false);
        pipe_settle(w);
        CHECK_ERR(result, by_exit ? HT_ECANCELLED : HT_OK);
        CHECK(by_exit || counter.next == sent);
        pipe_free(w);
    }
}

/* The news of an actor's end comes after what it has sent. */
TEST(test_an_end_does_not_overtake)
{
    struct probe sender = {};

    start(NULL);
    CHECK_OK(probe_spawn(a, "sender", false, &sender));
    pipe_settle(w);
    CHECK_OK(probe_monitor(b, &pb, ht_find(b->node, "sender")));
    pipe_settle(w);
    for (unsigned i = 0; i <= MAILBOX; i++) {
        CHECK_OK(ht_cast(a->node, to_b, "x", NULL, 0));
    }
    pipe_hold(b, true);
    pipe_stall(b, a, true);
    pipe_settle(w);
    pipe_stall(a, b, true);
    CHECK_OK(probe_cast(a, &sender, to_b, "last"));
    CHECK_OK(ht_kill(a->node, sender.ref));
    hear();
    pipe_hold(b, false);
    pipe_settle(w);
    CHECK(pb.downs == 1 && pb.casts == MAILBOX + 2);
    assert_string_equal(pb.variant, "last");
    pipe_free(w);
}

static unsigned cast_until_refused(void)
{
    char variant[200] = {};
    unsigned accepted = 0;

    memset(variant, 'v', sizeof variant - 1);
    while (probe_cast(a, &pa, to_b, variant) == HT_OK) {
        accepted++;
    }
    return accepted;
}

TEST(test_a_flood_of_casts_to_one_actor_does_not_fill_the_outbox)
{
    unsigned accepted;

    start(NULL);
    CHECK_OK(probe_notify_writable(a, &pa, to_b));
    pipe_stall(a, b, true);
    accepted = cast_until_refused();
    CHECK(link_of(a).outbox_bytes < 400000);
    cast_many(MAILBOX);
    CHECK_OK(probe_notify_writable(a, &pa, to_b));
    pipe_settle(w);
    assert_int_equal(pa.writables, 1);
    pipe_stall(a, b, false);
    pipe_settle(w);
    CHECK(pa.writables == 2 && pb.casts == accepted && counter.next == sent);
    pipe_free(w);
}

static void join(ht_ref ref)
{
    CHECK_OK(ht_group_join(b->node, NULL, "all", ref));
}

static size_t cast_to_all(void)
{
    size_t accepted =
        ht_group_cast(a->node, NULL, "all", "n", &sent, sizeof sent);

    sent++;
    return accepted;
}

TEST(test_a_group_cast_is_one_frame)
{
    static struct probe members[1000];
    uint64_t frames;

    start(NULL);
    for (unsigned i = 0; i < 1000; i++) {
        CHECK_OK(probe_spawn(b, NULL, false, &members[i]));
        join(members[i].ref);
    }
    pipe_settle(w);
    CHECK(cast_to_all() == 1000); /* the peer learns the lists */
    pipe_settle(w);
    frames = link_of(b).received_frames;
    assert_int_equal(ht_group_cast(a->node, NULL, "all", "news", "text", 5),
                     1000);
    pipe_settle(w);
    assert_int_equal(link_of(b).received_frames, frames + 1);
    for (unsigned i = 0; i < 1000; i++) {
        assert_int_equal(members[i].casts, 2);
        assert_string_equal(members[i].variant, "news");
        assert_string_equal(members[i].args, "text");
    }
    pipe_free(w);
}

/* The counter checks the order: behind a long queue, and when it is full. */
TEST(test_group_casts_keep_their_place)
{
    start(NULL);
    join(ht_find(b->node, "counter"));
    join(pb.ref);
    pipe_settle(w);
    for (unsigned full = 0; full < 2; full++) {
        if (full) {
            fill_outbox(0, 0);
        }
        for (unsigned i = 1; i <= 400; i++) {
            CHECK_OK(cast_one(2000));
            CHECK(i % 40 != 0 || cast_to_all() == 2);
        }
        hear();
    }
    assert_int_equal(ht_group_cast(a->node, NULL, "all", "x", NULL, 0), 1);
    pipe_hold(b, false);
    pipe_settle(w);
    CHECK(counter.next == sent && pb.casts == 21);
    pipe_run(w, 3000);
    CHECK(link_of(a).outbox_bytes < 200);
    pipe_free(w);
}

/* Copies for each member would be more than the outbox takes. */
TEST(test_group_casts_to_many_full_members_are_not_lost)
{
    static struct probe members[8];
    static const char news[16 * 1024];

    start(&(struct pipe_opts){.outbox_bytes_max = 512 * 1024});
    for (unsigned i = 0; i < 8; i++) {
        CHECK_OK(probe_spawn(b, NULL, false, &members[i]));
        join(members[i].ref);
    }
    pipe_settle(w);
    pipe_hold(b, true);
    for (unsigned i = 0; i <= MAILBOX; i++) {
        pipe_stall(b, a, i == MAILBOX);
        CHECK(cast_to_all() == 8);
        pipe_settle(w);
    }
    pipe_stall(a, b, true);
    for (unsigned i = 0; i < 8; i++) {
        CHECK_OK(ht_cast(a->node, (ht_ref){to_b.node, members[i].ref.pid},
                         "own", NULL, 0));
    }
    for (unsigned i = 0; i < 16; i++) {
        CHECK(ht_group_cast(a->node, NULL, "all", "news", news, sizeof news) ==
              8);
    }
    hear();
    CHECK(cast_to_all() == 0);
    pipe_hold(b, false);
    pipe_settle(w);
    for (unsigned i = 0; i < 8; i++) {
        assert_int_equal(members[i].casts, MAILBOX + 18);
        assert_string_equal(members[i].variant, "news");
    }
    pipe_free(w);
}

static void add_sample(const ht_sample *sample, void *text)
{
    static const char prefix[] = "hardtack_remote_casts_";

    if (strncmp(sample->name, prefix, sizeof prefix - 1) == 0) {
        sprintf(strchr(text, '\0'), "%c%.0f ", sample->name[sizeof prefix - 1],
                sample->value);
    }
}

/* expected has the casts that are accepted, ended, handled and lost. */
static void check_tally(const char *expected)
{
    char text[100] = "";

    pipe_run(w, 3000);
    CHECK_OK(ht_metric_each(a->node, add_sample, text));
    assert_string_equal(text, expected);
}

TEST(test_a_sender_knows_what_became_of_its_casts)
{
    start(NULL);
    CHECK_OK(hti_cluster_show_metrics(a->node));
    cast_many(5);
    check_tally("a5 e0 h5 l0 ");
    pipe_hold(b, true);
    cast_many(3);
    check_tally("a8 e0 h5 l0 ");
    CHECK_OK(ht_kill(b->node, ht_find(b->node, "counter")));
    pipe_hold(b, false);
    check_tally("a8 e3 h5 l0 ");
    cast_many(1);
    check_tally("a9 e4 h5 l0 ");
    /* What an earlier link has brought does not count for the next one. */
    pipe_hold(b, true);
    CHECK_OK(ht_cast(a->node, to_b, "x", NULL, 0));
    pipe_settle(w);
    pipe_cut(a, b);
    check_tally("a10 e4 h5 l1 ");
    pipe_hold(b, false);
    cast_many(1);
    check_tally("a11 e5 h5 l1 ");
    pipe_free(w);
}

static void check_dropping(ht_mailbox_full choice, uint32_t first_kept)
{
    static const ht_behavior behavior = {.handle = count};
    const ht_actor_spec spec = {.behavior = &behavior,
                                .name = "dropper",
                                .mailbox_messages_max = 3,
                                .when_full = choice};

    start(NULL);
    CHECK_OK(hti_cluster_show_metrics(a->node));
    CHECK_OK(ht_spawn(b->node, &spec, NULL));
    pipe_settle(w);
    to_counter = ht_find(a->node, "dropper");
    pipe_hold(b, true);
    cast_many(5);
    check_tally("a5 e0 h0 l2 ");
    cast_many(5); /* the sender is not stopped */
    check_tally("a10 e0 h0 l7 ");
    counter.next = first_kept;
    pipe_hold(b, false);
    check_tally("a10 e0 h3 l7 ");
    pipe_cut(a, b);
    check_tally("a10 e0 h3 l7 ");
    pipe_free(w);
}

TEST(test_what_a_mailbox_drops_is_lost_for_the_sender)
{
    check_dropping(HT_DROP_NEWEST, 0);
    check_dropping(HT_DROP_OLDEST, 7);
}

TEST(test_a_cast_may_not_name_an_actor_twice)
{
    ht_ref twice[2];

    start(NULL);
    twice[0] = twice[1] = to_b;
    CHECK_OK(probe_watch_nodes(b, &pb));
    (void)hti_cluster_remote_ops.cast_many(
        a->cluster, &(struct hti_view){.sender = HTI_SENDER_BIT}, twice, 2,
        &(ht_err){HT_OK});
    pipe_settle(w);
    CHECK(pb.casts == 0 && pb.downs_of_nodes > 0);
    pipe_free(w);
}

/* The names and groups of a are many times what its outbox takes. */
TEST(test_a_large_directory_does_not_prevent_the_link)
{
    enum { ACTORS = 2000 };
    static struct probe probes[ACTORS];
    char name[200];

    w = pipe_new(7);
    a = pipe_start(w, "a", &(struct pipe_opts){.outbox_bytes_max = 4096});
    b = pipe_start(w, "b", NULL);
    for (unsigned i = 0; i < ACTORS; i++) {
        snprintf(name, sizeof name, "%0100u", i);
        CHECK_OK(probe_spawn(a, name, false, &probes[i]));
        CHECK_OK(ht_group_join(a->node, NULL, name, probes[i].ref));
    }
    CHECK_OK(pipe_connect(a, "b:1", NULL, true, NULL, NULL));
    pipe_run(w, 3000);
    assert_string_equal(link_of(b).state, "ready");
    CHECK(ht_find(b->node, name).pid == probes[ACTORS - 1].ref.pid);
    assert_int_equal(ht_group_members(b->node, NULL, name, NULL, 0), 1);
    pipe_free(w);
}

/* b does not hear a, and so acknowledges nothing. */
TEST(test_frames_that_go_first_have_a_limit)
{
    struct hti_link *link;

    start(&(struct pipe_opts){.outbox_bytes_max = 4096});
    pipe_stall(a, b, true);
    link = TAILQ_FIRST(&a->cluster->links);
    for (unsigned i = 0; i < 20000; i++) {
        hti_link_acknowledge(link);
    }
    CHECK(link_of(a).outbox_bytes < 200000);
    pipe_free(w);
}

/* At 500 MB/s, a shared link's window is less than half of that for a lone
 * stream of small frames.  No time passes at the end, so no heartbeat helps. */
TEST(test_a_window_that_shrinks_is_still_acknowledged)
{
    struct hti_link *link;

    start(NULL);
    link = TAILQ_FIRST(&a->cluster->links);
    cast_many(1);
    pipe_settle(w);
    pipe_run(w, 10000);
    cast_many(1);
    pipe_settle(w);
    link->stream.window.rtt_ns = 20000;
    link->stream.window.since_ns = 0;
    hti_window_acked(&link->stream.window, 1000000, 0, 500000);
    hti_window_acked(&link->stream.window, 2000000, 500000, 500000);
    hti_link_acknowledge(link);
    pipe_settle(w);
    CHECK_OK(cast_one(2048));
    CHECK_OK(ht_cast(a->node, to_b, "between", NULL, 0));
    pipe_settle(w);
    assert_in_range(hti_window_room(&link->stream.window, 0), 1,
                    link->stream.asked_ack_bytes - 1);
    for (unsigned i = 0; i < 200; i++) {
        CHECK_OK(cast_one(2048));
    }
    pipe_settle(w);
    assert_int_equal(counter.next, sent);
    pipe_free(w);
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_thin.c - runs two simulated nodes on a thin line.  A link must carry
 * only the calls that are still wanted, and its window and its limits of time
 * must follow the line. */
#include "tests/lib/check.h"

#include <string.h>

#include "base/data/overload.h"
#include "cluster/state/state.h"
#include "sim/cluster.h"

#define KIB     ((size_t)1024)
#define SENDERS 4

static ht_sim *sim;
static ht_node *device, *hub;
static uint8_t payload[1024 * KIB];

/* Each message begins with this. */
struct head {
    uint32_t sender, number;
    uint64_t deadline_ms;
};

static struct {
    uint64_t casts, cast_bytes, calls;
    uint64_t
        most_late_ms; /* by which a callee's deadline follows the caller's */
    uint32_t last[SENDERS];
    uint32_t handler_ms;
} served;

static struct {
    uint64_t ok, refused, timed_out, other, slowest_ms;
    uint32_t next[SENDERS];
} asked;

/* ---- the hub ------------------------------------------------------------ */

static ht_err answer_late(ht_actor *self, const ht_event *event)
{
    (void)ht_reply_ok(self, (ht_call){(uintptr_t)event->u.timer.arg}, NULL, 0);
    return HT_OK;
}

static ht_err serve(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct head head;
    uint64_t deadline_ms;
    ht_timer_id timer;

    memcpy(&head, ht_msg_args(msg).data, sizeof(head));
    assert_true(head.number > served.last[head.sender]);
    served.last[head.sender] = head.number;
    if (call.id == 0) {
        served.casts++;
        served.cast_bytes += ht_msg_args(msg).len;
        return HT_OK;
    }
    served.calls++;
    deadline_ms = ht_sim_now_ms(sim) + ht_call_left_ms(self, call);
    if (deadline_ms > head.deadline_ms + served.most_late_ms) {
        served.most_late_ms = deadline_ms - head.deadline_ms;
    }
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): a timer carries the call */
    return ht_timer_start(self, served.handler_ms, 0,
                          (void *)(uintptr_t)call.id, &timer);
}

/* ---- the device --------------------------------------------------------- */

enum what { CAST, CALL, CANCELLED_CALL };

struct order {
    enum what what;
    uint32_t sender, count, timeout_ms;
    size_t size;
    const char *to;
    ht_err err;
};

static ht_probe *senders[SENDERS];

static void answered(ht_actor *, const ht_reply *reply, void *began_ms)
{
    uint64_t ms = ht_sim_now_ms(sim) - (uintptr_t)began_ms;

    if (reply->err == HT_OK) {
        asked.ok++;
        asked.slowest_ms = ms > asked.slowest_ms ? ms : asked.slowest_ms;
    } else if (reply->err == HT_EOVERLOAD) {
        assert_string_equal(reply->reason, HTI_OVERLOAD_TEXT);
        asked.refused++;
    } else if (reply->err == HT_ETIMEDOUT) {
        asked.timed_out++;
    } else {
        asked.other++;
    }
}

static ht_err obey(ht_actor *self, void *arg)
{
    struct order *o = arg;
    const ht_ref to = ht_find(device, o->to != NULL ? o->to : "server");
    const uint32_t ms = o->timeout_ms != 0 ? o->timeout_ms : 5000;
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): the call carries its start */
    void *began_ms = (void *)(uintptr_t)ht_sim_now_ms(sim);
    ht_call_id id;

    for (uint32_t i = 0; i < o->count && o->err == HT_OK; i++) {
        const struct head head = {o->sender, ++asked.next[o->sender],
                                  ht_sim_now_ms(sim) + ms};

        memcpy(payload, &head, sizeof(head));
        o->err = o->what == CAST
                     ? ht_cast(device, to, "Take", payload, o->size)
                     : ht_call_async(self, to, "Work", payload, o->size, ms,
                                     answered, began_ms, &id);
        if (o->what == CANCELLED_CALL && o->err == HT_OK) {
            CHECK_OK(ht_call_cancel(self, id));
        }
    }
    return HT_OK;
}

static ht_err send_now(struct order order)
{
    order.count = order.count != 0 ? order.count : 1;
    order.size = order.size != 0 ? order.size : sizeof(struct head);
    CHECK_OK(ht_probe_run(senders[order.sender], obey, &order));
    return order.err;
}

#define SEND(...) CHECK_OK(send_now((struct order){.what = __VA_ARGS__}))

/* ---- the line ----------------------------------------------------------- */

static void set_rate(unsigned kbit)
{
    sim->sim.byte_ns = 8000000 / kbit;
}

static void begin_with(uint64_t seed, unsigned kbit, unsigned trip_ms)
{
    static const ht_behavior server = {.handle = serve,
                                       .on_event = answer_late};
    static const char *const names[] = {"server", "hardtack.test"};

    CHECK_OK(ht_sim_new(
        &(ht_sim_config){
            .seed = seed, .nodes = 2, .apart = true, .latency_ms = 1},
        &sim));
    memset(&served, 0, sizeof(served));
    memset(&asked, 0, sizeof(asked));
    sim->sim.distance_ms = trip_ms / 2 - 1;
    device = ht_sim_node(sim, 0);
    hub = ht_sim_node(sim, 1);
    for (size_t i = 0; i < 2; i++) {
        CHECK_OK(ht_spawn(hub,
                          &(ht_actor_spec){.name = names[i],
                                           .behavior = &server,
                                           .system = i == 1},
                          NULL));
    }
    for (size_t i = 0; i < SENDERS; i++) {
        senders[i] = ht_probe_new(sim, 0, NULL);
    }
    CHECK_OK(ht_connect_wait(device, "sim:2", NULL));
    ht_sim_run(sim, 2000);
    set_rate(kbit);
}

static void begin(unsigned kbit)
{
    begin_with(1, kbit, 100);
}

static int end(void **)
{
    ht_sim_free(sim);
    sim = NULL;
    return 0;
}

/* Returns the device's link, which must still be its first. */
static struct hti_link *first_link(void)
{
    struct hti_link *link;

    TAILQ_FOREACH (link, &sim->sim.nodes[0].cluster->links, entry) {
        if (link->is_ready) {
            assert_int_equal(link->stream.generation, 1);
            return link;
        }
    }
    fail();
    abort();
}

/* Keeps the line full of large casts, while another sender makes four small
 * calls a second.  Returns how many percent of the line the casts have got. */
static uint64_t flood(unsigned seconds)
{
    uint64_t before = first_link()->stream.peer_has;

    for (unsigned i = 0; i < 4 * seconds; i++) {
        (void)send_now(
            (struct order){.what = CAST, .count = 8, .size = 64 * KIB});
        SEND(CALL, .sender = 1);
        ht_sim_run(sim, 250);
    }
    return (first_link()->stream.peer_has - before) * sim->sim.byte_ns /
           seconds / 10000000;
}

/* ---- calls that are not wanted ------------------------------------------ */

TEST(test_a_cancelled_call_is_not_sent)
{
    begin(1000);
    SEND(CAST, .size = 100 * KIB);
    SEND(CANCELLED_CALL, .count = 100, .size = 10 * KIB);
    SEND(CALL);
    ht_sim_run(sim, 2000);
    assert_int_equal(asked.ok, 1);
    assert_int_equal(served.calls, 1);
    assert_in_range(first_link()->stream.out.end, 100 * KIB, 110 * KIB);
}

TEST(test_a_call_without_a_deadline_ends_with_its_caller)
{
    begin(1000);
    SEND(CAST, .size = 100 * KIB);
    SEND(CALL, .count = 100, .size = 10 * KIB, .timeout_ms = HT_INFINITE);
    CHECK_OK(ht_kill(device, ht_probe_ref(senders[0])));
    ht_sim_run(sim, 20000);
    assert_int_equal(served.casts, 1);
    assert_in_range(first_link()->stream.out.end, 100 * KIB, 110 * KIB);
}

TEST(test_expired_calls_release_their_budget)
{
    struct hti_outbox_stats stats;

    begin(1000);
    SEND(CAST, .size = 1000 * KIB);
    SEND(CALL, .count = 600, .size = 10 * KIB);
    ht_sim_run(sim, 11000);
    assert_int_equal(asked.timed_out, 600);
    assert_int_equal(served.calls, 0);
    hti_outbox_stats(first_link()->outbox, &stats);
    assert_in_range(stats.queued_bytes, 0, KIB);
}

/* The longer timeout has three bytes on the wire, and its rest would need only
 * two. */
TEST(test_a_call_carries_the_time_that_it_has_left)
{
    begin(1000);
    SEND(CAST, .size = 400 * KIB);
    SEND(CALL);
    SEND(CALL, .timeout_ms = 17000);
    ht_sim_run(sim, 5000);
    assert_int_equal(asked.ok, 2);
    assert_in_range(asked.slowest_ms, 3000, 4000);
    assert_in_range(served.most_late_ms, 1, 700);
}

/* Offers three times the line's rate in calls for 30 s.  Returns how many
 * percent of what the line can carry were answered in the last 20 s. */
static uint64_t overload(unsigned kbit, unsigned callers, const char *to)
{
    const unsigned call_ms = 10 * KIB * 8 / kbit;

    for (unsigned i = 0; i < 3 * 30000 / call_ms; i++) {
        asked.ok = i == 3 * 10000 / call_ms ? 0 : asked.ok;
        SEND(CALL, .sender = i % callers, .size = 10 * KIB, .to = to);
        ht_sim_run(sim, call_ms / 3);
    }
    return asked.ok * call_ms / 200;
}

TEST(test_an_overloaded_link_answers_in_time)
{
    static const unsigned rates[] = {128, 1000, 3000};

    for (unsigned i = 0; i < 6; i++) {
        begin(rates[i / 2]);
        served.handler_ms = 500;
        assert_in_range(overload(rates[i / 2], i % 2 * 3 + 1, NULL), 85, 105);
        CHECK(asked.refused > asked.ok);
        assert_int_equal(asked.other, 0);
        end(NULL);
    }
}

TEST(test_calls_to_system_actors_are_not_refused)
{
    begin(1000);
    (void)overload(1000, 1, "hardtack.test");
    CHECK(asked.timed_out > 100);
    assert_int_equal(asked.refused, 0);
}

/* The last answer comes after 4.7 of 5 s. */
TEST(test_a_burst_that_fits_loses_nothing)
{
    begin(1000);
    SEND(CALL, .count = 56, .size = 10 * KIB);
    for (unsigned i = 0; i < 50; i++) {
        SEND(CALL, .sender = 1, .timeout_ms = 1);
        ht_sim_run(sim, 100);
    }
    assert_int_equal(asked.ok, 56);
    CHECK(asked.slowest_ms > 4500);
}

/* The few bytes of a quiet link say nothing about the rate of its line. */
TEST(test_an_outage_is_no_overload)
{
    begin(1000);
    ht_sim_partition(sim, 0, 1, true);
    SEND(CALL, .count = 10, .size = 10 * KIB);
    ht_sim_run(sim, 2500);
    ht_sim_partition(sim, 0, 1, false);
    ht_sim_run(sim, 2500);
    assert_int_equal(asked.ok, 10);
}

/* Each burst fills the window, but the line is idle nearly all the time. */
TEST(test_pauses_do_not_make_a_fast_link_count_as_slow)
{
    begin_with(1, 1000000, 2);
    for (unsigned i = 0; i < 20; i++) {
        for (unsigned burst = 0; burst < 3; burst++) {
            SEND(CALL, .size = (300 + 7 * i) * KIB);
            ht_sim_run(sim, 600 + i % 4 * 200);
        }
        /* The second call waits for the first. */
        SEND(CALL, .count = 2, .size = 1000 * KIB, .timeout_ms = 200);
        ht_sim_run(sim, 1000);
    }
    assert_int_equal(asked.refused, 0);
    assert_int_equal(asked.ok, 100);
}

/* The line becomes fast when the last bytes of an upload are under way. */
TEST(test_a_call_that_has_not_waited_is_sent)
{
    begin(256);
    SEND(CAST, .size = 200 * KIB);
    while (first_link()->stream.out.end < 200 * KIB ||
           first_link()->stream.window.slow_link.held_bytes != 0) {
        ht_sim_run(sim, 1);
    }
    set_rate(1000000);
    SEND(CALL, .size = 1000 * KIB);
    ht_sim_run(sim, 5000);
    assert_int_equal(asked.ok, 1);
}

/* ---- the window --------------------------------------------------------- */

TEST(test_small_calls_pass_a_flood)
{
    static const unsigned rates[] = {64, 128, 256, 1000, 10000};

    for (size_t i = 0; i < sizeof(rates) / sizeof(rates[0]); i++) {
        begin(rates[i]);
        (void)flood(10);
        asked.slowest_ms = 0;
        assert_in_range(flood(10), 93, 104);
        assert_int_equal(asked.timed_out + asked.refused + asked.other, 0);
        assert_in_range(asked.slowest_ms, 100, 1600);
        end(NULL);
    }
}

TEST(test_the_window_follows_a_line_that_falls_and_rises)
{
    begin(10000);
    (void)flood(3);
    set_rate(256);
    (void)flood(20);
    asked.slowest_ms = 0;
    CHECK(flood(5) >= 90);
    assert_in_range(asked.slowest_ms, 100, 1000);
    set_rate(10000);
    (void)flood(2);
    CHECK(flood(2) >= 95);
}

static bool has_all_casts(void *count)
{
    return served.casts == *(uint64_t *)count;
}

/* Returns the round trips of 100 ms until a burst of casts has arrived. */
static uint64_t trips_of_burst(uint32_t count)
{
    uint64_t began_ms = ht_sim_now_ms(sim), all = served.casts + count;

    SEND(CAST, .count = count, .size = 16 * KIB);
    CHECK(ht_sim_until(sim, has_all_casts, &all, 60000));
    return (ht_sim_now_ms(sim) - began_ms + 50) / 100;
}

TEST(test_a_fast_link_gets_its_window_soon_and_keeps_it)
{
    begin(1000000);
    assert_in_range(trips_of_burst(32), 2, 5);
    for (unsigned i = 0; i < 20; i++) {
        ht_sim_run(sim, 30000);
        assert_int_equal(trips_of_burst(8), 1);
    }
}

/* Such a peer is a program that polls its node only twice a second. */
TEST(test_a_peer_that_seldom_reads_is_not_taken_for_a_slow_link)
{
    begin_with(1, 1000000, 2);
    for (unsigned i = 0; i < 40; i++) {
        served.cast_bytes = i == 20 ? 0 : served.cast_bytes;
        (void)send_now(
            (struct order){.what = CAST, .count = 20, .size = 16 * KIB});
        ht_sim_pause(sim, 1, 499);
        ht_sim_run(sim, 500);
    }
    CHECK(served.cast_bytes >= 19 * (100 * KIB));
}

/* ---- limits of time ----------------------------------------------------- */

TEST(test_a_distant_link_resumes)
{
    for (unsigned trip_ms = 200; trip_ms <= 1000; trip_ms += 400) {
        begin_with(1, 1000, trip_ms);
        SEND(CALL, .timeout_ms = 20000);
        ht_sim_cut(sim, 0, 1);
        ht_sim_run(sim, 20000);
        assert_int_equal(asked.ok, 1);
        CHECK(!first_link()->is_broken);
        end(NULL);
    }
}

/* ---- everything at once ------------------------------------------------- */

/* serve() checks the order of each sender. */
TEST(test_order_and_delivery_hold_on_any_line)
{
    for (uint64_t seed = 1; seed <= 12; seed++) {
        uint64_t casts = 0, calls = 0;

        begin_with(seed, 64, 20 + (unsigned)seed * 30);
        for (unsigned i = 0; i < 150; i++) {
            const struct order order = {
                .what = ht_sim_random(sim, 3),
                .sender = ht_sim_random(sim, SENDERS),
                .size = sizeof(struct head) +
                        ht_sim_random(sim, 1u << ht_sim_random(sim, 18)),
                .timeout_ms = 100 + ht_sim_random(sim, 8000)};

            CHECK_OK(send_now(order));
            casts += order.what == CAST;
            calls += order.what == CALL;
            if (i % 30 == 15) {
                set_rate(128u << ht_sim_random(sim, 6));
            }
            ht_sim_run(sim, ht_sim_random(sim, 300));
        }
        set_rate(1000);
        ht_sim_run(sim, 10000);
        ht_sim_cut(sim, 0, 1);
        CHECK(ht_sim_until(sim, has_all_casts, &casts, 60000));
        assert_int_equal(asked.ok + asked.refused + asked.timed_out, calls);
        CHECK(served.calls <= calls - asked.refused);
        (void)first_link();
        end(NULL);
    }
}

CHECK_MAIN(NULL, end)

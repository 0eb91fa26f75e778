/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/outbox/window.h"
#include "tests/lib/check.h"

/* A path on which bytes take some time, and a peer that takes so many in a
 * second and acknowledges every 64 KiB. */
struct path {
    uint64_t rtt_ns;
    double rate;
};

#define STEP (UINT64_C(16) * 1024)
#define ACK  (UINT64_C(64) * 1024)

/* tests/sim/test_thin.c has new links and thin lines. */
static const struct hti_window not_thin = {.slow_link.bound = 1 << 20};

enum { STEPS_MAX = 1 << 20 };

struct sent {
    uint64_t taken_ns[STEPS_MAX]; /* when the peer had taken each step */
};

/* Sends as fast as the window allows for that time.  Returns the rate in its
 * last quarter; *ret_most: the most bytes that were on their way then. */
static double run(struct hti_window *w,
                  const struct path *path,
                  uint64_t ms,
                  uint64_t *ret_most)
{
    struct sent *sent = malloc(sizeof(*sent));
    uint64_t end_ns = ms * 1000000, now_ns = 1, written = 0, acked = 0;
    uint64_t quarter = 0;
    uint64_t half_ns = path->rtt_ns / 2;
    double busy_ns = 0;

    assert_non_null(sent);
    w->rtt_ns = path->rtt_ns;
    *ret_most = 0;
    while (now_ns < end_ns) {
        uint64_t ack_ns;

        while (hti_window_room(w, written - acked) > 0) {
            double from = (double)(now_ns + half_ns);

            busy_ns = (busy_ns > from ? busy_ns : from) +
                      (double)STEP * 1e9 / path->rate;
            assert_true(written / STEP < STEPS_MAX);
            sent->taken_ns[written / STEP] = (uint64_t)busy_ns;
            written += STEP;
        }
        if (now_ns > end_ns / 4 * 3) {
            quarter = quarter == 0 ? acked : quarter;
            *ret_most =
                written - acked > *ret_most ? written - acked : *ret_most;
        }
        ack_ns = sent->taken_ns[(acked + ACK) / STEP - 1] + half_ns + 5000;
        now_ns = ack_ns > now_ns ? ack_ns : now_ns;
        acked += ACK;
        hti_window_acked(w, now_ns, acked, written);
    }
    free(sent);
    return (double)(acked - quarter) / ((double)ms / 4 / 1000);
}

TEST(test_full_rate_with_little_on_its_way)
{
    static const struct path paths[] = {
        {20000, 3e9},
        {20000, 1e8},
        {1000000, 1e9},
        {100000000, 5e7},
    };

    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        struct hti_window w = not_thin;
        uint64_t trip_ns = paths[i].rtt_ns + 100000, most;
        double rate = run(&w, &paths[i], 100 + trip_ns / 1000000 * 40, &most);

        CHECK(rate > 0.97 * paths[i].rate);
        CHECK((double)most < (double)(HTI_WINDOW_BYTES_MIN + STEP) +
                                 2.1 * paths[i].rate * (double)trip_ns / 1e9);
    }
}

/* The peer becomes slower: soon less is on its way. */
TEST(test_follows_the_peer)
{
    const struct path fast = {20000, 2e9}, slow = {20000, 1e7};
    struct hti_window w = not_thin;
    uint64_t most;

    CHECK(run(&w, &fast, 100, &most) > 0.97 * fast.rate);
    CHECK(most > HTI_WINDOW_BYTES_MIN + 2 * ACK);
    w.since_ns = 0;
    CHECK(run(&w, &slow, 1000, &most) > 0.97 * slow.rate);
    CHECK(most < HTI_WINDOW_BYTES_MIN + ACK);
}

/* A few bytes now and then say nothing of what the peer could take. */
TEST(test_pauses_do_not_count)
{
    const struct path path = {20000, 2e9};
    struct hti_window w = not_thin;
    uint64_t most, more, at = UINT64_C(1) << 40;

    (void)run(&w, &path, 100, &most);
    more = w.more;
    w.since_ns = 0;
    w.was_full = false;
    for (uint64_t i = 1; i <= 100; i++) {
        hti_window_acked(&w, i * 1000000000, at + i, at + i);
    }
    assert_int_equal(w.more, more);
}

/* The peer reads twice a second, and acknowledges all that it finds at once. */
TEST(test_a_window_that_is_emptied_at_once_grows)
{
    struct hti_window w = {};
    uint64_t written = 0;

    for (uint64_t i = 1; i <= 20; i++) {
        uint64_t room = hti_window_room(&w, 0);

        CHECK(room >=
              (i < 4 ? HTI_SLOW_LINK_BYTES_FIRST : HTI_WINDOW_BYTES_MIN));
        written += room;
        assert_int_equal(hti_window_room(&w, room), 0);
        hti_window_acked(&w, i * 500000000, written, written);
    }
}

/* Such a line is thin, although some acknowledgements come together. */
TEST(test_bursts_of_acknowledgements_do_not_hide_a_slow_link)
{
    struct hti_window w = {};
    uint64_t acked = 0;

    for (uint64_t i = 1; i <= 100; i++) {
        assert_int_equal(hti_window_room(&w, 1 << 20), 0);
        acked += 2048;
        hti_window_acked(&w, i / 2 * 250000000 + i % 2 * 300000, acked,
                         acked + (1 << 20));
        CHECK(hti_window_room(&w, 0) <= HTI_SLOW_LINK_BYTES_FIRST);
    }
}

static void note(struct hti_window *w, uint64_t pair, uint32_t len, uint64_t ms)
{
    struct hti_frame *frame = hti_frame_new(len, pair);

    hti_window_note(w, frame, ms);
    hti_frame_free(frame);
}

TEST(test_batches_are_smaller_while_the_link_is_shared)
{
    const struct path path = {10000, 1e9};
    struct hti_window w = not_thin;
    uint64_t whole = hti_window_batch_bytes(&w), most, alone;

    (void)run(&w, &path, 100, &alone);
    note(&w, 2, 64, 50);
    CHECK(hti_window_room(&w, alone) == 0);
    note(&w, 2, 64, 100); /* before a large one */
    CHECK(hti_window_room(&w, alone) > 2 * ACK);
    note(&w, 1, 4096, 100);
    note(&w, 1, 64, 100); /* of the same pair */
    note(&w, 2, 64, 200); /* long after it */
    assert_int_equal(hti_window_batch_bytes(&w), whole);

    note(&w, 1, 4096, 200);
    note(&w, 2, 64, 200);
    w.since_ns = 0;
    CHECK(run(&w, &path, 1000, &most) > 0.97 * path.rate);
    CHECK(most + ACK <= alone && hti_window_batch_bytes(&w) <= ACK);

    w.since_ns = 0;
    (void)run(&w, &path, 1300, &most);
    assert_int_equal(hti_window_batch_bytes(&w), whole);
}

TEST(test_a_flood_of_small_casts_shrinks_the_window)
{
    const struct hti_frame run = {.pair = 1, .len = 4000, .joined = 50};
    struct hti_window w = not_thin;

    hti_window_note(&w, &run, 100);
    note(&w, 2, 64, 100); /* after a few casts */
    assert_int_equal(hti_window_room(&w, 0), HTI_WINDOW_BYTES_MIN);
    for (int i = 0; i < 3; i++) {
        hti_window_note(&w, &run, 100);
    }
    assert_int_equal(hti_window_pace_bytes(&w), 0);
    note(&w, 2, 64, 100);
    CHECK(hti_window_room(&w, 0) < HTI_WINDOW_BYTES_MIN / 2);
    CHECK(hti_window_ack_bytes(&w) <= hti_window_batch_bytes(&w));
    assert_int_equal(hti_window_pace_bytes(&w), hti_window_room(&w, 0));
    hti_window_acked(&w, UINT64_C(2000000000), 0, 0);
    assert_int_equal(hti_window_room(&w, 0), HTI_WINDOW_BYTES_MIN);
}

CHECK_MAIN(NULL, NULL)

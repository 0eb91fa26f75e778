/* SPDX-License-Identifier: Apache-2.0 */
/* One thread plays several schedulers, whose packers fill one outbox. */
#include "cluster/outbox/outbox.h"
#include "cluster/outbox/window.h"
#include "tests/lib/check.h"
#include "tests/lib/splitmix.h"

#define SCHEDS        3
#define SENDERS       5
#define CASTS         1000
#define LARGE_OUTBOX  ((size_t)8 << 20)
#define BACKLOG_BYTES (2 * HTI_OUTBOX_BATCH_BYTES + 1)

/* A cast's number is its index here, and its target is one more than that. */
static struct cast {
    unsigned sender;
    uint64_t callback;
    unsigned callback_began; /* the number of the next cast at that time */
    bool is_packed, has_left;
} casts[CASTS];

static struct hti_outbox *outbox;
static struct hti_packer *packers;
static _Atomic uint64_t counted;
static unsigned sent, oldest, added, passes;

static void on_busy(void *)
{
}

static void start(size_t bytes_max)
{
    packers = hti_packers_new(SCHEDS);
    CHECK_OK(hti_outbox_new(bytes_max, on_busy, NULL, &outbox));
    hti_outbox_set_packers(
        outbox, &(struct hti_packing){packers, SCHEDS, NULL, &counted});
    counted = sent = oldest = added = passes = 0;
}

static uint64_t queued_bytes(void)
{
    struct hti_outbox_stats stats;

    hti_outbox_stats(outbox, &stats);
    return stats.queued_bytes;
}

static struct hti_wire_cast wire_of(unsigned number)
{
    return (struct hti_wire_cast){
        .to = number + 1,
        .from = casts[number].sender,
        .what = {"some arguments", number % 15},
        .variant = {"Item", 4},
        .metadata = {number % 3 == 0 ? "m" : NULL, number % 6 == 0},
        .to_name = {number % 7 == 0 ? "n" : NULL, number % 7 == 0},
        .restriction = number % 2};
}

static uint64_t mailbox_of(const struct hti_wire_cast *wire)
{
    return wire->to_name.data != NULL ? HTI_TO_NAME : wire->to;
}

/* Takes the router's steps. */
static ht_err send_cast(unsigned sched, struct cast cast)
{
    struct hti_packer *packer = &packers[sched];
    uint64_t pair = (uint64_t)(sent + 1) << 32 | cast.sender;
    struct hti_wire_cast wire;
    ht_err err = HT_OK;
    bool is_added;
    size_t len;

    CHECK(sent < CASTS);
    casts[sent] = cast;
    wire = wire_of(sent);
    hti_spin_lock(&packer->lock);
    is_added = cast.is_packed && hti_packer_frame(packer) != NULL &&
               hti_packer_add(packer, &wire, pair, cast.callback);
    hti_spin_unlock(&packer->lock);
    if (!is_added) {
        hti_outbox_enter(outbox);
        err = cast.is_packed
                  ? hti_outbox_bundle_inside(outbox, packer, &wire, pair,
                                             mailbox_of(&wire), cast.callback,
                                             &len)
                  : hti_outbox_cast_inside(outbox, &wire, pair,
                                           mailbox_of(&wire), NULL, &len);
        hti_outbox_leave(outbox);
    }
    added += is_added;
    sent += err == HT_OK;
    return err;
}

static ht_err pack(void)
{
    return send_cast(0, (struct cast){.sender = 1, .is_packed = true});
}

static void pack_many(unsigned count)
{
    while (count-- > 0) {
        CHECK_OK(pack());
    }
}

/* A cast may pass only what other senders have packed during its callback. */
static void check_order(unsigned number)
{
    struct cast *cast = &casts[number];

    for (unsigned i = oldest; i < number; i++) {
        if (!casts[i].has_left) {
            CHECK(casts[i].is_packed && casts[i].sender != cast->sender);
            CHECK(cast->callback != 0 && i >= cast->callback_began);
            passes++;
        }
    }
    CHECK(!cast->has_left);
    cast->has_left = true;
    while (oldest < sent && casts[oldest].has_left) {
        oldest++;
    }
}

/* The frame must have the bytes that its cast has alone.  Returns its length.
 */
static size_t check_frame(const uint8_t *bytes)
{
    size_t len = (size_t)hti_get_be(bytes, HTI_FRAME_HEAD);
    struct hti_wire_cast wire;
    struct hti_frame *alone;
    struct hti_envelope e;

    CHECK_OK(hti_envelope_decode(bytes + HTI_FRAME_HEAD, len, &e));
    check_order((unsigned)e.u.cast.to - 1);
    wire = wire_of((unsigned)e.u.cast.to - 1);
    alone = hti_frame_cast(&wire, 0);
    assert_memory_equal(bytes, alone->bytes, alone->len);
    hti_frame_free(alone);
    return HTI_FRAME_HEAD + len;
}

/* Returns the length of the next block, or 0. */
static size_t pop(void)
{
    struct hti_window window = {};
    struct hti_slice slice;

    if (!hti_outbox_pop(outbox, &slice)) {
        return 0;
    }
    for (size_t at = 0; at < slice.len;) {
        at += check_frame(slice.data + at);
    }
    /* For the window, no number of bundles is large or a flood. */
    for (unsigned i = 0; i < 4; i++) {
        hti_window_note(&window, slice.frame, 1);
    }
    CHECK(window.large_pair == 0);
    hti_outbox_release_bytes(outbox, slice.len);
    hti_frame_free(slice.frame);
    return slice.len;
}

/* The outbox outlives its packers.  Returns the length of its longest block. */
static size_t finish(void)
{
    size_t longest = 0;

    hti_outbox_close(outbox);
    assert_int_equal(counted, added);
    CHECK(sent == CASTS || pack() == HT_ENOCONN);
    free(packers);
    for (size_t len; (len = pop()) != 0;) {
        longest = MAX(longest, len);
    }
    assert_int_equal(oldest, sent);
    assert_int_equal(queued_bytes(), 0);
    hti_outbox_close(outbox);
    hti_outbox_unref(outbox);
    return longest;
}

/* ---- order -------------------------------------------------------------- */

static bool is_running(const struct cast running[SCHEDS], unsigned sender)
{
    for (unsigned i = 0; i < SCHEDS; i++) {
        if (running[i].sender == sender) {
            return true;
        }
    }
    return false;
}

/* Actors move between the schedulers, and some casts borrow another's id.  The
 * backlog is unacknowledged, so the frames leave in the order of their queue.
 */
static void play(uint64_t seed, size_t backlog)
{
    struct cast running[SCHEDS] = {{.sender = 1}, {.sender = 2}, {.sender = 3}};
    uint64_t random = seed << 32, callbacks = 0;

    start(LARGE_OUTBOX);
    hti_outbox_pass(outbox, backlog);
    while (sent < CASTS) {
        unsigned sched = (unsigned)(splitmix(random++) % SCHEDS);
        unsigned sender = 1 + (unsigned)(splitmix(random++) % SENDERS);
        uint64_t choice = splitmix(random++) % (10 + seed);
        struct cast cast = running[sched];

        if (choice < 3) {
            sender = is_running(running, sender) ? cast.sender : sender;
            running[sched] =
                (struct cast){sender, ++callbacks, .callback_began = sent};
        } else if (choice < 6) {
            (void)pop();
        } else {
            cast = choice == 6 ? (struct cast){.sender = sender} : cast;
            cast.is_packed = choice != 7;
            CHECK_OK(send_cast(sched, cast));
        }
    }
    hti_outbox_release_bytes(outbox, backlog);
    (void)finish();
    CHECK(added > 0);
}

TEST(test_behind_a_backlog_casts_pass_only_unrelated_bundles)
{
    for (uint64_t seed = 1; seed <= 50; seed++) {
        play(seed, BACKLOG_BYTES);
        CHECK(passes > 0);
    }
}

TEST(test_while_little_waits_no_cast_passes_another)
{
    for (uint64_t seed = 1; seed <= 50; seed++) {
        play(seed, 0);
        assert_int_equal(passes, 0);
    }
}

/* ---- room --------------------------------------------------------------- */

TEST(test_bundles_grow_to_the_length_of_a_run)
{
    start(LARGE_OUTBOX);
    pack_many(CASTS - 1);
    assert_in_range(finish(), HTI_RUN_BYTES_MAX - 60, HTI_RUN_BYTES_MAX);
}

TEST(test_a_bundle_takes_only_its_share_of_the_free_budget)
{
    const size_t max = 4096;
    uint64_t last_added;

    start(max);
    while (queued_bytes() <= max) {
        CHECK_OK(pack());
    }
    /* One frame has borrowed, and the further ones that do so stay single. */
    CHECK(queued_bytes() < max + 60);
    last_added = added;
    while (pack() == HT_OK) {
    }
    assert_int_equal(added, last_added);
    assert_in_range(finish(), max / SCHEDS - 60, max / SCHEDS);
}

TEST(test_a_bundle_without_memory_refuses_only_its_first_cast)
{
    ht_err err;

    start(LARGE_OUTBOX);
    pack_many(20);
    hti_alloc_fail_after(1);
    while ((err = pack()) == HT_OK) {
    }
    hti_alloc_fail_after(0);
    CHECK_ERR(err, HT_ENOMEM);
    pack_many(20);
    (void)finish();
}

/* ---- full mailboxes ----------------------------------------------------- */

static bool check_mailbox(void *, struct hti_frame *frame)
{
    const struct hti_wire_cast wire = wire_of(oldest);

    CHECK(!hti_is_bundle(frame) && frame->to == mailbox_of(&wire));
    return false;
}

/* These senders have read their route before the mailbox was full. */
TEST(test_beside_a_full_mailbox_bundles_stop_growing_and_leave_in_parts)
{
    start(LARGE_OUTBOX);
    pack_many(20);
    hti_outbox_divert(outbox, check_mailbox);
    CHECK(added > 0 && counted == added);
    counted = added = 0;
    pack_many(20);
    assert_int_equal(added, 0);
    for (unsigned i = 0; i < 40; i++) {
        CHECK(pop() != 0);
    }
    hti_outbox_divert(outbox, NULL);
    pack_many(20);
    CHECK(added > 0);
    (void)finish();
}

CHECK_MAIN(NULL, NULL)

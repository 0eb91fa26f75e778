/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/outbox/queues.h"
#include "tests/lib/check.h"

#define PAIR(n) (HTI_PAIR_NAMES + 1 + (n))

static void push(struct hti_queues *q, uint64_t pair, uint32_t number, size_t n)
{
    struct hti_frame *frame = hti_frame_new(n, pair);

    assert_non_null(frame);
    memcpy(hti_frame_payload(frame), &number, sizeof(number));
    hti_queues_push(q, frame);
}

struct popped {
    uint64_t pair;
    uint32_t number;
    size_t len;  /* bytes of the wire */
    bool is_end; /* of its frame */
};

static bool pop(struct hti_queues *q, struct popped *ret)
{
    struct hti_slice slice;

    if (!hti_queues_pop(q, &slice)) {
        return false;
    }
    ret->pair = slice.frame->pair;
    memcpy(&ret->number, hti_frame_payload(slice.frame), sizeof(ret->number));
    ret->len = slice.head_len + slice.len;
    ret->is_end =
        slice.data + slice.len == slice.frame->bytes + slice.frame->len;
    if (ret->is_end) {
        hti_frame_free(slice.frame);
    }
    return true;
}

/* Pops what is left, and frees the queues, whose sums must then be at rest. */
static void finish(struct hti_queues *q)
{
    struct popped p;

    while (pop(q, &p)) {
    }
    assert_int_equal(q->unfinished, 0);
    assert_int_equal(q->pieces, 0);
    assert_null(q->senders);
    hti_queues_fini(q);
}

/* How many bytes leave before the frame of that pair does. */
static size_t bytes_before(struct hti_queues *q, uint64_t pair)
{
    struct popped p;
    size_t bytes = 0;

    for (;;) {
        CHECK(pop(q, &p));
        if (p.pair == pair) {
            return bytes;
        }
        bytes += p.len;
    }
}

TEST(test_a_new_pair_goes_first)
{
    struct hti_queues q;

    hti_queues_init(&q);
    for (uint32_t i = 0; i < 5000; i++) {
        push(&q, PAIR(i % 5), i, 1000);
    }
    (void)bytes_before(&q, PAIR(4)); /* each has had its first turn */
    push(&q, PAIR(9), 1, 100);
    assert_true(bytes_before(&q, PAIR(9)) <= HTI_TURN_BYTES + 1100);
    push(&q, HTI_PAIR_CONTROL, 1, 10);
    assert_int_equal(bytes_before(&q, HTI_PAIR_CONTROL), 0);
    finish(&q);
}

/* Each pair has a queue of its own, so no pair's second large frame is before
 * the first of another. */
TEST(test_any_number_of_pairs_take_turns)
{
    enum { PAIRS = 1000 };
    struct hti_queues q;
    struct popped p;

    hti_queues_init(&q);
    for (uint32_t i = 0; i < 3 * PAIRS; i++) {
        push(&q, PAIR(i / 3), i % 3, HTI_TURN_BYTES);
    }
    for (uint32_t i = 0; i < 2 * PAIRS; i++) {
        CHECK(pop(&q, &p));
        assert_int_equal(p.number, i / PAIRS);
    }
    push(&q, PAIR(PAIRS), 0, 10);
    assert_int_equal(bytes_before(&q, PAIR(PAIRS)), 0);
    finish(&q);
}

TEST(test_a_flood_of_new_pairs_starves_nobody)
{
    struct hti_queues q;
    struct popped p;
    unsigned old = 0;

    hti_queues_init(&q);
    for (uint32_t i = 0; i < 10; i++) {
        push(&q, PAIR(0), i, HTI_TURN_BYTES);
    }
    for (uint32_t i = 1; i < 5000; i++) {
        push(&q, PAIR(i), 0, 10);
        CHECK(pop(&q, &p));
        old += p.pair == PAIR(0);
    }
    assert_int_equal(old, 10);
    finish(&q);
}

/* Somebody who always sends one message more, as soon as the last one is gone,
 * gets a share and not everything. */
TEST(test_a_pair_is_new_only_once)
{
    struct hti_queues q;
    size_t bulk = 0, calls = 0;
    struct popped p;

    hti_queues_init(&q);
    for (uint32_t i = 0; i < 1000; i++) {
        push(&q, PAIR(1), i, 1000);
    }
    push(&q, PAIR(2), 0, 1000);
    for (unsigned i = 0; i < 500; i++) {
        CHECK(pop(&q, &p));
        if (p.pair == PAIR(2)) {
            calls += p.len;
            push(&q, PAIR(2), 0, 1000);
        } else {
            bulk += p.len;
        }
    }
    assert_true(bulk > 200 * 1000 && calls > 200 * 1000);
    finish(&q);
}

/* Whatever comes, of however many pairs: each pair's frames leave in order, all
 * of them, and no more is unfinished than the peer stores. */
TEST(test_order_and_limits)
{
    enum { PAIRS = 600, ROUNDS = 30000 };
    static uint32_t sent[PAIRS], got[PAIRS];
    const uint64_t unfinished_max = 1024 * 1024;
    struct hti_queues q;
    uint64_t seed = 7;
    struct popped p;

    hti_queues_init(&q);
    q.whole_max = 100000;
    q.unfinished_max = unfinished_max;
    for (unsigned round = 0; round < ROUNDS || q.waiting > 0; round++) {
        uint64_t r = seed = seed * 6364136223846793005u + 1442695040888963407u;
        bool fills = round / 3000 % 2 == 0 && round < ROUNDS;
        uint32_t pair = (uint32_t)(r >> 33) % PAIRS;
        size_t len = r >> 60 == 0 ? 300000 : 4 + (r >> 50) % 200;

        if (fills || (r >> 40) % 4 == 0) {
            push(&q, PAIR(pair), sent[pair]++, len);
        }
        if ((!fills || (r >> 41) % 4 == 0) && pop(&q, &p) && p.is_end) {
            assert_int_equal(p.number, got[p.pair - PAIR(0)]++);
        }
        assert_true(q.unfinished <= unfinished_max);
        assert_true(__builtin_popcount(q.pieces) <= 15);
    }
    while (pop(&q, &p)) {
        if (p.is_end) {
            assert_int_equal(p.number, got[p.pair - PAIR(0)]++);
        }
    }
    assert_memory_equal(sent, got, sizeof(sent));
    assert_null(q.senders);
    finish(&q);
}

/* Without memory for their queues, the pairs share one until it is empty. */
TEST(test_without_memory)
{
    struct hti_queues q;
    struct popped p;

    hti_queues_init(&q);
    for (uint32_t i = 0; i < 10; i++) {
        struct hti_frame *frame = hti_frame_new(4, PAIR(i % 3));

        memcpy(hti_frame_payload(frame), &i, sizeof(i));
        hti_alloc_fail_after(i == 0 ? 1 : 0);
        hti_queues_push(&q, frame);
        hti_alloc_fail_after(0);
    }
    for (uint32_t i = 0; i < 10; i++) {
        CHECK(pop(&q, &p));
        assert_int_equal(p.number, i);
    }
    CHECK(!pop(&q, &p));
}

TEST(test_pairs_stay_in_order_whichever_allocation_fails)
{
    enum { PAIRS = 70 }; /* the table grows once */

    for (unsigned fails = 1; fails < PAIRS + 5; fails++) {
        struct hti_frame *frames[2 * PAIRS];
        uint32_t got[PAIRS] = {};
        struct hti_queues q;
        struct popped p;

        hti_queues_init(&q);
        for (uint32_t i = 0; i < 2 * PAIRS; i++) {
            frames[i] = hti_frame_new(4, PAIR(i % PAIRS));
            memcpy(hti_frame_payload(frames[i]), &(uint32_t){i / PAIRS}, 4);
        }
        hti_alloc_fail_after(fails);
        for (uint32_t i = 0; i < 2 * PAIRS; i++) {
            hti_queues_push(&q, frames[i]);
        }
        hti_alloc_fail_after(0);
        for (uint32_t i = 0; i < 2 * PAIRS; i++) {
            CHECK(pop(&q, &p));
            assert_int_equal(p.number, got[p.pair - PAIR(0)]++);
        }
        assert_null(q.senders);
    }
}

CHECK_MAIN(NULL, NULL)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_budgets.c - how full an outbox may be for each kind of frame. */
#include "tests/lib/check.h"

#include "cluster/outbox/budgets.h"

#define MAX_BYTES UINT64_C(80000)

TEST(test_the_size_of_each_budget)
{
    static const struct {
        enum hti_budget budget;
        uint64_t largest, widened, size;
    } rows[] = {
        {HTI_BUDGET_CAST, 0, 0, MAX_BYTES},
        {HTI_BUDGET_CAST, 100000, 500, MAX_BYTES},
        {HTI_BUDGET_LARGE, 100000, 500, MAX_BYTES},
        {HTI_BUDGET_CALL, 100000, 500, MAX_BYTES},
        {HTI_BUDGET_FORWARD, 0, 0, 6 * MAX_BYTES},
        {HTI_BUDGET_FORWARD, 100000, 500, 6 * MAX_BYTES + 100000},
        {HTI_BUDGET_REPLY, 0, 0, 7 * MAX_BYTES},
        {HTI_BUDGET_REPLY, 100000, 500, 7 * MAX_BYTES + 200500},
        {HTI_BUDGET_URGENT, 0, 0, 8 * MAX_BYTES},
        {HTI_BUDGET_URGENT, 100000, 500, 8 * MAX_BYTES + 200500},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct hti_budgets budgets;

        hti_budgets_init(&budgets, MAX_BYTES);
        budgets.largest = rows[i].largest;
        budgets.widened = rows[i].widened;
        assert_int_equal(hti_budget_size(&budgets, rows[i].budget),
                         rows[i].size);
        hti_budgets_fini(&budgets);
    }
}

TEST(test_what_fits_into_a_budget)
{
    static const struct {
        uint64_t len, queued;
        bool fits;
    } rows[] = {
        {100, MAX_BYTES - 100, true},
        {101, MAX_BYTES - 100, false},
        /* Up to half, a frame of any size fits. */
        {MAX_BYTES - 1000, MAX_BYTES / 2, true},
        {MAX_BYTES - 1000, MAX_BYTES / 2 + 1, false},
        {10 * MAX_BYTES, MAX_BYTES / 2, true},
        {10 * MAX_BYTES, MAX_BYTES / 2 + 1, false},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(hti_budget_fits(&(struct hti_budgets){}, rows[i].len,
                                         rows[i].queued, MAX_BYTES),
                         rows[i].fits);
    }
}

TEST(test_what_a_frame_counts_for)
{
    static const struct {
        uint16_t targets;
        uint8_t joined;
        bool is_listed;
        uint64_t credit;
    } rows[] = {
        {0, 0, false, 100},
        {0, 10, false, 100 + 10 * 24},
        {1000, 0, false, 100 + 1000 * 24},
        {100, 0, true, 100 + 100 * 32},
        {1000, 0, true, 100 + 512 * 32},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct hti_frame frame = {.len = 100,
                                        .targets = rows[i].targets,
                                        .joined = rows[i].joined,
                                        .is_listed = rows[i].is_listed};

        assert_int_equal(hti_credit(&frame), rows[i].credit);
    }
}

/* Lets the sender borrow for frames of that length, and returns their number.
 */
static unsigned borrow_all(struct hti_budgets *budgets,
                           enum hti_budget budget,
                           uint64_t pair,
                           uint32_t len)
{
    for (unsigned count = 0;; count++) {
        struct hti_frame frame = {.pair = pair, .len = len};
        bool would = hti_budgets_would_lend(budgets, budget, pair, len);

        assert_int_equal(hti_budgets_lend(budgets, budget, &frame), would);
        assert_int_equal(hti_budgets_borrowed_from(budgets, &frame) != NULL,
                         would);
        if (!would) {
            return count;
        }
    }
}

TEST(test_what_one_sender_can_borrow)
{
    static const struct {
        uint64_t bytes_max;
        enum hti_budget budget;
        uint32_t len;
        unsigned frames;
    } rows[] = {
        /* It gets an eighth, and the frame that crosses that line. */
        {MAX_BYTES, HTI_BUDGET_CAST, 100, 101},
        {MAX_BYTES, HTI_BUDGET_LARGE, 5000, 3},
        {MAX_BYTES, HTI_BUDGET_RESERVE, 5000, 3},
        {MAX_BYTES, HTI_BUDGET_FORWARD, 100, 101},
        {MAX_BYTES, HTI_BUDGET_REPLY, 100, 101},
        {MAX_BYTES, HTI_BUDGET_URGENT, 100, 0},
        /* No frame above a seventh borrows. */
        {MAX_BYTES, HTI_BUDGET_CAST, MAX_BYTES / 7, 1},
        {MAX_BYTES, HTI_BUDGET_CAST, MAX_BYTES / 7 + 1, 0},
        /* Only small calls borrow for more than 256 frames. */
        {MAX_BYTES, HTI_BUDGET_CAST, 10, 256},
        {MAX_BYTES, HTI_BUDGET_CALL, 10, 1001},
        /* The largest small call can borrow in a tiny outbox too. */
        {1000, HTI_BUDGET_CALL, 4200, 2},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct hti_budgets budgets;

        hti_budgets_init(&budgets, rows[i].bytes_max);
        assert_int_equal(borrow_all(&budgets, rows[i].budget, 1, rows[i].len),
                         rows[i].frames);
        hti_budgets_fini(&budgets);
    }
}

TEST(test_a_sender_has_one_debt_for_all_its_targets)
{
    const uint64_t to_another = UINT64_C(5) << 32;
    struct hti_budgets budgets;

    hti_budgets_init(&budgets, MAX_BYTES);
    CHECK(borrow_all(&budgets, HTI_BUDGET_CAST, 1, 100) > 0);
    CHECK(!hti_budgets_would_lend(&budgets, HTI_BUDGET_CAST, to_another | 1,
                                  100));
    CHECK(hti_budgets_would_lend(&budgets, HTI_BUDGET_CALL, 1, 100));
    for (uint64_t sender = 2; sender < 10000; sender++) {
        CHECK(hti_budgets_would_lend(&budgets, HTI_BUDGET_CAST, sender, 100));
    }
    hti_budgets_fini(&budgets);
}

TEST(test_only_a_sender_that_waits_after_its_whole_share_is_held_back)
{
    const uint64_t max = UINT64_C(8) << 20, same_place = 1 + HTI_WAITERS;
    struct hti_frame frame = {.pair = 1, .len = 40000};
    struct hti_frame other = {.pair = same_place, .len = 40000};
    struct hti_budgets budgets;
    unsigned frames;

    hti_budgets_init(&budgets, max);
    /* This wait has another reason, such as one large cast. */
    CHECK(hti_budgets_lend(&budgets, HTI_BUDGET_CAST, &frame));
    CHECK(hti_budgets_lend(&budgets, HTI_BUDGET_CAST, &other));
    hti_budgets_note_wait(&budgets, 1, 0);
    CHECK(!hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, 1, 0, false));

    frames = borrow_all(&budgets, HTI_BUDGET_CAST, 1, frame.len);
    hti_budgets_note_wait(&budgets, 1, 0);
    while (frames-- > 0) {
        hti_overflow_pool_repay(&budgets.overflow, 1, frame.len);
    }
    /* It has used up the small share too, so this wait prolongs it. */
    hti_budgets_note_wait(&budgets, 1, max);
    CHECK(hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, 1, 9 * max - 1,
                                false));
    CHECK(!hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, 1, 9 * max, false));
    CHECK(!hti_budgets_hold_back(&budgets, HTI_BUDGET_LARGE, 1, 0, false));
    CHECK(!hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, same_place, 0,
                                 false));

    /* A few small casts still pass. */
    hti_overflow_pool_repay(&budgets.overflow, 1, frame.len);
    frame.len = 1000;
    CHECK(hti_budgets_lend(&budgets, HTI_BUDGET_CAST, &frame));
    CHECK(!hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, 1, 0, false));
    hti_budgets_note_wait(&budgets, 1, 2 * max);
    CHECK(borrow_all(&budgets, HTI_BUDGET_CAST, 1, 40000) > 0);
    CHECK(!hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, 1, 9 * max, false));
    hti_budgets_fini(&budgets);
}

TEST(test_senders_that_will_wait_are_held_back_once_one_sender_waits)
{
    const uint64_t max = UINT64_C(8) << 20;
    struct hti_frame frame = {.pair = 2, .len = 40000};
    struct hti_budgets budgets;

    hti_budgets_init(&budgets, max);
    CHECK(hti_budgets_lend(&budgets, HTI_BUDGET_CAST, &frame));
    CHECK(borrow_all(&budgets, HTI_BUDGET_CAST, 1, 40000) > 0);
    /* Beside a flood that never waits, their wait might never end. */
    CHECK(!hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, 2, 0, true));

    hti_budgets_note_wait(&budgets, 1, 0);
    CHECK(
        hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, 2, 8 * max - 1, true));
    CHECK(!hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, 2, 8 * max, true));
    CHECK(!hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, 3, 0, true));
    /* A cast of that sender which cannot wait still has its whole share. */
    hti_budgets_note_wait(&budgets, 2, 0);
    CHECK(!hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, 2, 0, false));
    hti_budgets_fini(&budgets);
}

TEST(test_a_crowd_that_is_held_back_borrows_a_quarter_and_one_cast_each)
{
    const uint64_t max = UINT64_C(8) << 20, crowd = 1000;
    struct hti_budgets budgets;

    hti_budgets_init(&budgets, max);
    CHECK(borrow_all(&budgets, HTI_BUDGET_CAST, 1, 40000) > 0);
    hti_budgets_note_wait(&budgets, 1, 0);
    for (uint64_t pair = 2; pair < 2 + crowd; pair++) {
        struct hti_frame frame = {.pair = pair, .len = 1000};

        do {
            CHECK(hti_budgets_lend(&budgets, HTI_BUDGET_CAST, &frame));
        } while (
            !hti_budgets_hold_back(&budgets, HTI_BUDGET_CAST, pair, 0, true));
    }
    CHECK(hti_budgets_lent(&budgets) < max / 7 + max / 4 + crowd * 1000);
    hti_budgets_fini(&budgets);
}

TEST(test_only_the_overflow_pool_of_casts_shrinks_with_their_budget)
{
    struct hti_budgets budgets;

    hti_budgets_init(&budgets, MAX_BYTES);
    budgets.cast_bytes_max = MAX_BYTES / 10;
    assert_int_equal(borrow_all(&budgets, HTI_BUDGET_CAST, 1, 100), 11);
    assert_int_equal(borrow_all(&budgets, HTI_BUDGET_LARGE, 2, 10000), 1);
    /* More is lent now than casts may have. */
    assert_int_equal(borrow_all(&budgets, HTI_BUDGET_CAST, 3, 100), 0);
    hti_budgets_fini(&budgets);
}

TEST(test_loans_count_only_in_their_overflow_pools)
{
    struct hti_budgets budgets;
    uint64_t lent;

    hti_budgets_init(&budgets, MAX_BYTES);
    lent = UINT64_C(100) * (borrow_all(&budgets, HTI_BUDGET_CAST, 1, 100) +
                            borrow_all(&budgets, HTI_BUDGET_CALL, 1, 100));
    CHECK(lent > 0);
    CHECK(hti_budget_fits(&budgets, 100, MAX_BYTES + lent - 100, MAX_BYTES));
    CHECK(!hti_budget_fits(&budgets, 101, MAX_BYTES + lent - 100, MAX_BYTES));
    hti_budgets_fini(&budgets);
}

CHECK_MAIN(NULL, NULL)

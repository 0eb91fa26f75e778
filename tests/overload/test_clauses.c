/* SPDX-License-Identifier: Apache-2.0 */
/* test_clauses.c - each test fails without one clause of base/data/overload.c.
 * tests/base/test_overload.c has the promises of the rule as a whole. */
#include "base/data/overload.h"
#include "tests/lib/check.h"
#include "tests/overload/model.h"

/* ---- loads that need a clause ------------------------------------------- */

/* A load runs with several seeds, so that a gain is no accident.  `least` is
 * halfway between the class's answers with and without the clause. */
static void expect_answers(struct load load, int class_index, int least)
{
    int answered = 0;

    for (uint64_t seed = 1; seed <= 8; seed++) {
        answered += model_run(&load, seed, true).answered[class_index];
    }
    assert_in_range(answered, least, INT32_MAX);
}

TEST(test_delayed_calls_count_as_their_neighbours)
{
    expect_answers(model_mix(189), 1, 1440);
}

TEST(test_a_cancel_just_before_the_deadline_is_a_timeout)
{
    expect_answers(model_mix(652), 2, 860);
}

TEST(test_a_few_siblings_do_not_decide_for_all_siblings)
{
    expect_answers(model_mix(364), 0, 5740);
}

TEST(test_long_handlers_begin_with_a_lower_limit)
{
    expect_answers(model_mix(562), 1, 1750);
}

TEST(test_further_losses_lower_the_limit)
{
    expect_answers(model_mix(565), 0, 11560);
}

TEST(test_losses_of_short_calls_narrow_the_scope)
{
    expect_answers(model_mix(626), 4, 16690);
}

TEST(test_losses_of_slightly_longer_calls_widen_the_scope)
{
    expect_answers(model_mix(593), 3, 3660);
}

TEST(test_a_hang_up_shows_the_callers_patience)
{
    expect_answers(model_mix(697), 0, 17290);
}

TEST(test_a_call_above_the_limit_is_no_evidence_against_it)
{
    expect_answers(model_mix(248), 0, 3930);
}

TEST(test_one_burst_is_no_overload)
{
    expect_answers(model_mix(265), 0, 13820);
}

TEST(test_answers_outweigh_losses)
{
    expect_answers(model_mix(117), 3, 1760);
}

TEST(test_answers_weigh_little_if_calls_expire)
{
    expect_answers(model_mix(447), 3, 1160);
}

TEST(test_a_fresh_call_exempts_its_actor)
{
    expect_answers(model_mix(77), 3, 280);
}

TEST(test_a_loss_ends_the_exemption)
{
    expect_answers(model_mix(610), 0, 9830);
}

TEST(test_siblings_recover_when_few_of_them_refuse)
{
    expect_answers(model_mix(424), 4, 5300);
}

TEST(test_siblings_recover_after_a_pause)
{
    expect_answers(model_mix(175), 2, 4700);
}

TEST(test_a_short_wait_ends_the_refusals)
{
    expect_answers(model_mix(649), 0, 18390);
}

TEST(test_a_short_wait_clears_the_losses)
{
    expect_answers(model_mix(427), 2, 1010);
}

TEST(test_a_loss_makes_an_own_wait_count)
{
    expect_answers(model_mix(360), 0, 5400);
}

TEST(test_a_fresh_call_makes_an_own_wait_private_again)
{
    expect_answers(model_mix(520), 1, 5660);
}

TEST(test_two_hasty_callers_do_not_displace_each_other)
{
    const struct traffic hasty = {
        .timeout = 1000, .rate = 300, .cpu = 10, .patience = 400, .callers = 1};
    struct load load = {.groups = {{1, 1, 1}}, .classes = {hasty, hasty}};

    load.classes[1].from = 5000;
    expect_answers(load, 1, 5530);
}

/* ---- single steps, with a timeout of a second --------------------------- */

#define MS UINT64_C(1000000)

static struct hti_overload *own, *shared;
static struct hti_queued_call call;
static uint64_t now_ms;

/* Judges a call that has waited so long. */
static enum hti_verdict judge(unsigned waited_ms)
{
    call.deadline_ns = (now_ms - waited_ms + 1000) * MS;
    call.timeout_ms = 1000;
    return hti_overload_judge(&own, shared, &call, now_ms * MS);
}

/* Ends so many calls at their deadline.  They had started after that wait. */
static void lose(unsigned count, unsigned waited_ms)
{
    while (count-- > 0) {
        now_ms += 10;
        call.deadline_ns = now_ms * MS;
        call.timeout_ms = 1000;
        call.waited_us = waited_ms * 1000;
        call.queue++;
        hti_overload_ended(&own, shared, &call, now_ms * MS);
    }
}

static void forget_queue(void)
{
    free(own);
    own = NULL;
}

static int reset(void **)
{
    forget_queue();
    shared = NULL;
    call = (struct hti_queued_call){};
    now_ms = 1000000;
    return 0;
}

TEST(test_long_polls_are_no_losses)
{
    lose(100, 100);
    CHECK(judge(900) == HTI_VERDICT_START);
}

TEST(test_a_queue_that_shrinks_needs_no_refusals)
{
    for (unsigned waited_ms = 990; waited_ms > 900; waited_ms--) {
        lose(1, waited_ms);
    }
    CHECK(judge(900) == HTI_VERDICT_START);
}

TEST(test_rare_losses_do_not_add_up)
{
    for (unsigned i = 0; i < 20; i++) {
        lose(1, 900);
        CHECK(judge(900) == HTI_VERDICT_START);
        now_ms += 3000;
        CHECK(judge(900) == HTI_VERDICT_START);
    }
}

TEST(test_a_timeout_without_refusals_ends_the_overload)
{
    lose(8, 900);
    CHECK(judge(600) == HTI_VERDICT_REFUSE);
    now_ms += 1000;
    CHECK(judge(600) == HTI_VERDICT_START);
}

TEST(test_refusals_that_let_no_call_start_do_not_last)
{
    lose(8, 900);
    for (unsigned i = 0; i < 10; i++, now_ms += 100) {
        CHECK(judge(600) == HTI_VERDICT_REFUSE);
    }
    CHECK(judge(600) == HTI_VERDICT_START);
}

static void lower_the_limit(void)
{
    lose(8, 900);
    lose(8, 400);
    CHECK(judge(200) == HTI_VERDICT_REFUSE);
}

TEST(test_a_call_after_a_pause_ends_a_low_limit)
{
    lower_the_limit();
    now_ms += 700;
    CHECK(judge(200) == HTI_VERDICT_START);
}

TEST(test_time_for_the_refused_calls_ends_a_low_limit)
{
    lower_the_limit();
    for (unsigned i = 0; i < 10; i++, now_ms += 10) {
        CHECK(judge(100) == HTI_VERDICT_START);
    }
    CHECK(judge(200) == HTI_VERDICT_REFUSE);
    now_ms += 400;
    CHECK(judge(200) == HTI_VERDICT_START);
}

/* Each sibling loses one call, and they answer as many. */
TEST(test_a_call_that_expires_behind_its_actor_counts_for_the_siblings)
{
    static struct hti_overload siblings;

    shared = &siblings;
    call.was_behind = true;
    for (unsigned i = 0; i < 20; i++) {
        lose(1, 900);
        forget_queue();
        CHECK(judge(1000) == HTI_VERDICT_SKIP);
        CHECK(judge(100) == HTI_VERDICT_START);
        hti_overload_ended(&own, shared, &call, now_ms * MS);
    }
    call.was_behind = false;
    CHECK(judge(900) == HTI_VERDICT_REFUSE);
}

CHECK_MAIN(reset, reset)

/* SPDX-License-Identifier: Apache-2.0 */
/* test_immediate.c - a post without a delay is due by every clock. */
#include "tests/calls/bank.h"

#define AHEAD_MS 600000

static uint64_t delay_ms;

static void post(void)
{
    CHECK_OK(bank__account__transfer__post(
        &(ht_entity_message){.to = ANN, .after_ms = delay_ms}, ORDER(1)));
}

/* Makes the host's clock fast.  From then on, posts stay in flight. */
static void go_ahead(void)
{
    ht_sim_shift_clock(sim, 0, AHEAD_MS);
    ht_sim_run(sim, 70000);
    bank.is_deaf = true;
}

static void post_after(uint64_t ms)
{
    delay_ms = ms;
    in_clerk(post);
    ht_sim_run(sim, 500);
}

/* Replaces the host with one whose clock is right.  Returns how many posts that
 * has delivered after a minute, without anybody waking their sender. */
static int64_t fail_over(void)
{
    ht_sim_kill(sim, 0);
    ht_sim_shift_clock(sim, 0, -AHEAD_MS);
    bank.is_deaf = false;
    ht_sim_heal(sim);
    ht_sim_run(sim, 60000);
    return debit_of(ANN);
}

TEST(test_a_post_without_a_delay_does_not_wait_for_a_fast_clock)
{
    go_ahead();
    post_after(0);
    assert_int_equal(fail_over(), 1);
}

TEST(test_an_overdue_post_does_not_hold_it_up)
{
    go_ahead();
    post_after(100);
    post_after(0);
    assert_int_equal(fail_over(), 1);
}

TEST(test_a_post_with_a_delay_keeps_it)
{
    go_ahead();
    post_after(120000);
    assert_int_equal(fail_over(), 0);
    ht_sim_run(sim, AHEAD_MS + 120000);
    assert_int_equal(debit_of(ANN), 1);
}

CHECK_MAIN(bank_setup, bank_teardown)

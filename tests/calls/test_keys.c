/* SPDX-License-Identifier: Apache-2.0 */
/* test_keys.c - a retried call changes an entity once, whether Hardtack repeats
 * it or the program does. */
#include <stdio.h>

#include "base/access/policy_internal.h"
#include "base/text/user_mark.h"
#include "sim/cluster.h"
#include "tests/calls/bank.h"

#define TRY_MS 200

static ht_err transfer(const ht_dest *to, int64_t amount)
{
    return bank__account__transfer__wait(CLIENT, to, ORDER(amount), NULL);
}

/* ---- Hardtack's retries -------------------------------------------------- */

/* The first attempts time out while their change is being stored. */
static void check_debited_once(const char *via)
{
    const uint64_t began_ms = ht_sim_now_ms(sim);
    const int64_t before = debit_at(HOST, ANN);

    ht_sim_slow_disk(sim, 0, 2 * TRY_MS + TRY_MS / 2);
    CHECK_OK(transfer(TO(.name = ANN, .node = via, .tries = 20,
                         .try_ms = TRY_MS, .retry = HT_RETRY_LOST),
                      10));
    CHECK(ht_sim_now_ms(sim) - began_ms > 2 * TRY_MS);
    ht_sim_slow_disk(sim, 0, 0);
    assert_int_equal(debit_at(HOST, ANN), before + 10);
}

TEST(test_a_retried_call_debits_once)
{
    check_debited_once(NULL);
    check_debited_once("n0@sim");
    CHECK_OK(ht_send_for_user("ann"));
    check_debited_once("n0@sim");
    CHECK_OK(ht_send_for_user(NULL));
}

/* A node ignores the vouching of a peer that its access rules restrict. */
TEST(test_a_restricted_node_that_vouches_keeps_its_key)
{
    static const struct hti_rule rule = {.peer = "n1@sim",
                                         .target = "send account/*"};
    struct hti_policy *policy;
    char why[600];

    ht_sim_kill(sim, 1);
    sim->sim.mode = HTI_MODE_TLS;
    CHECK_OK(hti_policy_new(&rule, 1, &policy, why, sizeof(why)));
    hti_rt_set_policy(HOST, policy);
    ht_sim_heal(sim);
    ht_send_vouched(true);
    check_debited_once("n0@sim");
    ht_send_vouched(false);
}

TEST(test_a_failed_call_runs_again_although_init_has_made_a_change)
{
    bank.counts_wakes = true;
    bank.failures = 2;
    CHECK_OK(
        transfer(TO(.name = ANN, .tries = 3, .retry = HT_RETRY_FAILED), 7));
    CHECK(bank.transfers == 3 && debit_of(ANN) == 7);
}

static ht_err late_result;

static void note_result(ht_actor *, ht_err err, const Bank__Book *, void *)
{
    late_result = err;
}

static ht_err begin_patient_call(ht_actor *self, void *)
{
    return bank__account__transfer__async(
        self,
        TO(.name = ANN, .tries = 2, .retry = HT_RETRY_FAILED, .pause_ms = 40000,
           .pause_max_ms = 40000),
        ORDER(1000), note_result, NULL, NULL);
}

/* The entity keeps only the digests of the older keys.  They still show that
 * the first attempt has changed nothing. */
TEST(test_a_retry_runs_at_a_busy_entity)
{
    char key[16];

    late_result = HT_EBUSY;
    bank.failures = 1;
    CHECK_OK(
        ht_probe_run(ht_probe_new(sim, 1, NULL), begin_patient_call, NULL));
    ht_sim_run(sim, 100);
    for (int i = 0; i < 600; i++) {
        (void)snprintf(key, sizeof(key), "%d", i);
        CHECK_OK(transfer(TO(.name = ANN, .idempotency_key = key), 1));
    }
    CHECK_ERR(late_result, HT_EBUSY);
    ht_sim_run(sim, 60000);
    CHECK_OK(late_result);
    assert_int_equal(debit_of(ANN), 1600);
}

/* The caller cannot know that this name on another node is no entity's.  A pool
 * would route by the metadata. */
TEST(test_an_ordinary_actor_does_not_see_the_key)
{
    CHECK_OK(ht_spawn(
        HOST, &(ht_actor_spec){.name = "till/2", .behavior = &account}, NULL));
    CHECK_OK(transfer(TO(.name = "till/2", .node = "n0@sim", .tries = 2,
                         .retry = HT_RETRY_LOST),
                      7));
    CHECK(bank.till.debit == 7 && !bank.has_metadata);
}

/* ---- the program's keys -------------------------------------------------- */

TEST(test_a_key_outlasts_a_restart_and_belongs_to_one_request)
{
    const ht_dest *to = TO(.name = ANN, .idempotency_key = "pay order 17");
    Bank__Book *book;

    CHECK_OK(transfer(to, 7));
    CHECK_OK(transfer(TO(.name = ANN, .idempotency_key = "pay order 18"), 7));
    restart_host();
    CHECK_OK(bank__account__transfer__wait(HOST, to, ORDER(7), &book));
    assert_int_equal(book->debit, 7);
    ht_message_free(book);
    CHECK_ERR(transfer(to, 8), HT_EARGS);
    CHECK(bank.transfers == 2 && debit_of(ANN) == 14);
}

TEST(test_a_key_that_would_be_ignored_is_refused)
{
    const ht_dest *ann = TO(.name = ANN, .idempotency_key = "k");
    bank__account__watch__stream stream;

    CHECK_OK(ht_spawn(
        HOST, &(ht_actor_spec){.name = "till/2", .behavior = &account}, NULL));
    ht_sim_run(sim, 100);
    CHECK_ERR(transfer(TO(.name = "till", .idempotency_key = "k"), 1),
              HT_EINVAL);
    CHECK_ERR(transfer(TO(.name = "till/2", .idempotency_key = "k"), 1),
              HT_EINVAL);
    CHECK_ERR(
        transfer(TO(.name = ANN, .node = "n0@sim", .idempotency_key = "k"), 1),
        HT_EINVAL);
    CHECK_ERR(bank__account__note__cast(CLIENT, ann, ORDER(1)), HT_EINVAL);
    CHECK_ERR(bank__account__note__cast_wait(CLIENT, ann, ORDER(1)), HT_EINVAL);
    CHECK_ERR(bank__account__watch__open(CLIENT, ann, ORDER(1), &stream),
              HT_EINVAL);
    ht_sim_run(sim, 100);
    assert_int_equal(bank.transfers, 0);
}

TEST(test_a_key_is_text_of_up_to_255_bytes)
{
    char key[257] = "";
    const ht_dest *to = TO(.name = ANN, .idempotency_key = key);

    CHECK_ERR(transfer(to, 1), HT_EINVAL);
    key[0] = '\xff';
    CHECK_ERR(transfer(to, 1), HT_EINVAL);
    memset(key, 'k', 256);
    CHECK_ERR(transfer(to, 1), HT_EINVAL);
    key[255] = '\0';
    CHECK_OK(transfer(to, 1));
    CHECK_OK(transfer(to, 1));
    key[254] = 'x';
    CHECK_OK(transfer(to, 1));
    assert_int_equal(debit_of(ANN), 2);
}

/* A routing key may come from a web client. */
TEST(test_metadata_cannot_pose_as_a_key)
{
    static const char mark[] = HTI_KEY_MARK "\0p0 k";
    ht_msg *msg;

    CHECK_OK(ht_msg_new("Note", NULL, 0, &msg));
    CHECK_ERR(ht_msg_set_metadata(msg, mark, sizeof(mark)), HT_EINVAL);
    ht_msg_free(msg);
}

CHECK_MAIN(bank_setup, bank_teardown)

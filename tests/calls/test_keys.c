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

/* The entity cannot tell whether so old a call has been executed, and it never
 * will. */
TEST(test_retries_end_once_their_key_may_be_forgotten)
{
    const uint64_t began_ms = ht_sim_now_ms(sim);
    const ht_dest to = {.name = ANN,
                        .timeout_ms = 15 * 60000,
                        .tries = HT_INFINITE,
                        .retry = HT_RETRY_FAILED,
                        .pause_ms = 30000,
                        .pause_max_ms = 30000};

    CHECK_ERR(transfer(&to, -1), HT_EFAILED);
    CHECK(strstr(ht_reason(), "too long ago") != NULL);
    CHECK(ht_sim_now_ms(sim) - began_ms < 12 * 60000);
}

/* ---- Hardtack's retries, with `interleave` ------------------------------- */

#define LOBBY "lobby/main"

static struct lobby {
    ht_call waiter; /* the latest Wait or Poll */
    unsigned begun, cancels;
    ht_call_id id;
    ht_err result;
} lobby;

static void count_cancel(ht_actor *, ht_call, ht_err, void *)
{
    lobby.cancels++;
}

/* Wait and Poll stay open until Wake answers them, and Poll watches for its
 * cancellation.  Debit only makes a change. */
static ht_err lobby_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *method = ht_msg_variant(msg);

    if (strcmp(method, "Wait") == 0 || strcmp(method, "Poll") == 0) {
        lobby.waiter = call;
        lobby.begun++;
        return method[0] == 'P'
                   ? ht_call_watch(self, call, count_cancel, NULL, NULL)
                   : HT_OK;
    }
    (void)debit_by(1);
    if (strcmp(method, "Wake") == 0) {
        (void)ht_reply_ok(self, lobby.waiter, NULL, 0);
    }
    return ht_reply_ok(self, call, NULL, 0);
}

static void note_reply(ht_actor *, const ht_reply *reply, void *)
{
    lobby.result = reply->err;
}

static void tell_lobby(const char *method)
{
    ht_reply reply = {};

    CHECK_OK(ht_ask_wait(HOST, &(ht_dest){.name = LOBBY, .timeout_ms = 2000},
                         method, NULL, 0, &reply));
    ht_reply_fini(&reply);
}

struct visit {
    const char *method;
    uint32_t try_ms;
};

static ht_err begin_visit(ht_actor *self, void *arg)
{
    const struct visit *visit = arg;

    return ht_ask_async(self,
                        TO(.name = LOBBY, .tries = HT_INFINITE,
                           .try_ms = visit->try_ms, .retry = HT_RETRY_LOST),
                        visit->method, NULL, 0, note_reply, NULL, &lobby.id);
}

static ht_err cancel_visit(ht_actor *self, void *)
{
    return ht_call_cancel(self, lobby.id);
}

/* Starts a call with retries to an interleaved entity, and returns its
 * caller. */
static ht_probe *visit_lobby(const char *method, uint32_t try_ms)
{
    static const ht_behavior behavior = {.handle = lobby_handle};
    ht_probe *probe = ht_probe_new(sim, 1, NULL);

    lobby = (struct lobby){.result = HT_EBUSY};
    CHECK_OK(ht_entity_host(
        HOST,
        &(ht_entity_type){.actor = {.name = "lobby", .behavior = &behavior},
                          .state = &bank__book__descriptor,
                          .shards = 1,
                          .interleave = true}));
    ht_sim_run(sim, 5000);
    tell_lobby("Debit");
    CHECK_OK(ht_probe_run(probe, begin_visit, &(struct visit){method, try_ms}));
    ht_sim_run(sim, 500);
    assert_int_equal(lobby.begun, 1);
    return probe;
}

TEST(test_an_interleaved_call_with_retries_can_be_cancelled)
{
    CHECK_OK(ht_probe_run(visit_lobby("Poll", 0), cancel_visit, NULL));
    ht_sim_run(sim, 100);
    assert_int_equal(lobby.cancels, 1);
}

TEST(test_a_retry_that_awaits_its_first_attempt_holds_up_no_other_call)
{
    (void)visit_lobby("Wait", 1000);
    ht_sim_run(sim, 1000);
    tell_lobby("Wake");
    ht_sim_run(sim, 100);
    CHECK_OK(lobby.result);
    assert_int_equal(lobby.begun, 1);
}

/* The other call's change may have been made for this call, so the entity
 * remembers the timeout.  Further retries would only get that again. */
TEST(test_retries_end_once_a_timeout_is_remembered)
{
    (void)visit_lobby("Wait", 7000);
    tell_lobby("Debit");
    ht_sim_run(sim, 8000);
    CHECK_ERR(lobby.result, HT_ECANCELLED);
    assert_int_equal(lobby.begun, 1);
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
    static const char mark[] = HTI_KEY_MARK "\0"
                                            "0 k";
    ht_msg *msg;

    CHECK_OK(ht_msg_new("Note", NULL, 0, &msg));
    CHECK_ERR(ht_msg_set_metadata(msg, mark, sizeof(mark)), HT_EINVAL);
    ht_msg_free(msg);
}

CHECK_MAIN(bank_setup, bank_teardown)

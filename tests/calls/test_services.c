/* SPDX-License-Identifier: Apache-2.0 */
/* test_services.c - a typed request names its service, and a receiver of
 * another service refuses it. */
#include "tests/calls/bank.h"

#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "typed/serves.h"

#define BYTES(literal) ((ht_bytes){(literal), sizeof(literal) - 1})
#define REFUSAL                                                                \
    "the request is for the service Stock, but the receiver serves "           \
    "bank.Account"

/* Calls Transfer as a program of release 0.13.0 does, without a name. */
static ht_err transfer_unnamed(const ht_dest *to, int64_t amount)
{
    ht_args args = HT_ARGS_INIT;
    ht_reply reply;
    ht_err err;

    ht_args_message(&args, &ORDER(amount)->base);
    err = ht_ask_wait(CLIENT, to, "Transfer", args.data, args.len, &reply);
    ht_reply_fini(&reply);
    ht_args_fini(&args);
    return err;
}

/* ---- the format ---------------------------------------------------------- */

#define NAMED "\0\0\0\0\0\0\0\x0c\x02\x10\x07\xe2\xe1\x09\x05Stock"

/* Posts store these bytes, so never update them. */
TEST(test_the_name_follows_the_message)
{
    ht_probe *probe = ht_probe_new(sim, 1, "probe");
    ht_bytes got;

    CHECK_OK(bank__stock__note__cast(CLIENT, TO(.name = "probe"), MOVE(7)));
    got = ht_probe_expect(probe, "Note", 1000)->data;
    CHECK(hti_bytes_equal(got, BYTES(NAMED)));
}

TEST(test_only_a_whole_name_is_found)
{
    uint8_t block[sizeof(NAMED)] = NAMED;

    /* The last round has a byte behind the name. */
    for (size_t len = 0; len <= sizeof(block); len++) {
        block[7] = (uint8_t)(len - 8);
        CHECK(hti_bytes_equal(hti_service_named((ht_bytes){block, len}),
                              len >= sizeof(NAMED) - 1 ? BYTES("Stock")
                                                       : BYTES("")));
    }
}

static bool serves(const char *also_serves, const char *name)
{
    return hti_serves(&(ht_behavior){.service = &account_service.base,
                                     .also_serves = also_serves},
                      hti_service_name(name));
}

TEST(test_names_match_as_whole_words_without_their_packages)
{
    CHECK(serves(NULL, "Account") && serves(NULL, NULL));
    CHECK(!serves(NULL, "count") && !serves(NULL, "Acc"));
    CHECK(!serves(NULL, "bank") && !serves(NULL, "Accounts"));
    CHECK(serves(NULL, "Stock Account") && !serves(NULL, "Stock Wallet"));
    CHECK(serves("Purse  v1.Wallet", "Stock Wallet"));
    CHECK(!serves("Purse v1.Wallet", "v1") && !serves("Wallets", "Wallet"));
}

/* ---- calls --------------------------------------------------------------- */

static void check_refused(ht_err err)
{
    CHECK_ERR(err, HT_EARGS);
    CHECK(hti_begins(ht_reason(), REFUSAL));
    CHECK(strstr(ht_reason(), "also_serves (C, C++)") != NULL);
    CHECK(strstr(ht_reason(), "base class with the method (Python)") != NULL);
}

TEST(test_a_call_for_another_service_stores_no_debit)
{
    for (int i = 0; i < 2; i++) {
        const char *name = i == 0 ? ANN : "till";
        const ht_dest *to = TO(.name = name);

        check_refused(bank__stock__transfer__wait(CLIENT, to, MOVE(500), NULL));
        check_refused(bank__stock__transfer__wait(HOST, to, MOVE(500), NULL));
        CHECK_ERR(bank__stock__audit__wait(CLIENT, to, MOVE(500), NULL),
                  HT_ENOVARIANT);
        CHECK_OK(bank__account__transfer__wait(CLIENT, to, ORDER(7), NULL));
        CHECK_OK(transfer_unnamed(to, 1));
        assert_int_equal(debit_of(name), 8);
    }
    assert_int_equal(bank.transfers, 4);
}

TEST(test_a_stream_for_another_service_is_refused)
{
    bank__stock__watch__stream stream;
    Bank__Book *item;

    CHECK_OK(
        bank__stock__watch__open(CLIENT, TO(.name = "till"), MOVE(5), &stream));
    check_refused(bank__stock__watch__next_wait(CLIENT, stream, 1000, &item));
    ht_stream_close(CLIENT, stream.base);
    assert_int_equal(bank.transfers, 0);
}

static ht_err route(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const ht_bytes args = ht_msg_args(msg);

    return ht_forward(self, call, &(ht_dest){.name = ANN}, ht_msg_variant(msg),
                      args.data, args.len);
}

TEST(test_a_forwarded_call_keeps_its_name)
{
    static const ht_behavior router = {.handle = route};
    ht_ref ref;

    CHECK_OK(ht_spawn(CLIENT, &(ht_actor_spec){.behavior = &router}, &ref));
    check_refused(
        bank__stock__transfer__wait(CLIENT, TO(.ref = ref), MOVE(500), NULL));
    CHECK_OK(
        bank__account__transfer__wait(CLIENT, TO(.ref = ref), ORDER(7), NULL));
}

TEST(test_also_serves_admits_calls_and_casts)
{
    bank.also_serves = "Wallet Stock";
    restart_host();
    CHECK_OK(
        bank__stock__transfer__wait(CLIENT, TO(.name = ANN), MOVE(1), NULL));
    CHECK_OK(bank__stock__note__cast(CLIENT, TO(.name = ANN), MOVE(2)));
    CHECK_OK(bank__stock__note__cast(CLIENT, TO(.name = "till"), MOVE(4)));
    CHECK(debit_of(ANN) == 3 && debit_of("till") == 4);
}

/* A client may be upgraded between an attempt and its retry. */
TEST(test_a_retry_may_omit_the_name)
{
    const ht_dest *to = TO(.name = ANN, .idempotency_key = "k");

    CHECK_OK(bank__account__transfer__wait(CLIENT, to, ORDER(7), NULL));
    CHECK_OK(transfer_unnamed(to, 7));
    CHECK_ERR(transfer_unnamed(to, 8), HT_EARGS);
    assert_int_equal(debit_of(ANN), 7);
}

static ht_ref last_worker;

static ht_err note_worker(ht_actor *self, const ht_msg *msg, ht_call call)
{
    last_worker = ht_self(self);
    return ht_serve(self, msg, call);
}

TEST(test_a_pool_routes_by_the_request_without_its_name)
{
    static const ht_behavior worker = {.handle = note_worker,
                                       .service = &account_service.base};
    ht_pool_spec spec = {
        .worker.behavior = &worker, .workers = 8, .by = HT_BY_KEY};
    ht_ref pool, first;
    unsigned changes = 0;

    CHECK_OK(ht_spawn(
        CLIENT, &(ht_actor_spec){.behavior = &ht_pool, .arg = &spec}, &pool));
    for (int amount = 1; amount <= 16; amount++) {
        first = last_worker;
        CHECK_OK(transfer_unnamed(TO(.ref = pool), amount));
        changes += !ht_ref_equal(first, last_worker);
        first = last_worker;
        CHECK_OK(bank__account__transfer__wait(CLIENT, TO(.ref = pool),
                                               ORDER(amount), NULL));
        CHECK(ht_ref_equal(first, last_worker));
    }
    CHECK(changes > 1);
}

/* The queue gives a job to a worker of another service only if no worker has
 * the job's service. */
TEST(test_a_worker_gets_the_jobs_of_the_services_that_it_lists)
{
    bank.also_serves = "Wallet depot.v1.Stock";
    restart_host();
    CHECK_OK(ht_jobs_host(HOST));
    CHECK_OK(ht_jobs_serve(HOST, "q", &(ht_actor_spec){.behavior = &clerk}, 4));
    CHECK_OK(
        ht_jobs_serve(CLIENT, "q", &(ht_actor_spec){.behavior = &account}, 1));
    ht_sim_run(sim, 20000);
    for (int i = 0; i < 8; i++) {
        CHECK_OK(bank__stock__transfer__enqueue_wait(
            CLIENT, &(ht_job){.queue = "q", .tries = 1}, MOVE(1)));
    }
    ht_sim_run(sim, 5000);
    assert_int_equal(bank.till.debit, 8);
}

/* ---- casts --------------------------------------------------------------- */

/* Checks that the casts fail the simulation, which aborts a child process. */
static void check_simulation_fails(void (*cast)(void))
{
    char said[2048] = "";
    FILE *out = tmpfile();
    int status;
    pid_t child;

    CHECK(out != NULL && fflush(NULL) == 0);
    child = fork();
    if (child == 0) {
        (void)setrlimit(RLIMIT_CORE, &(struct rlimit){});
        (void)signal(SIGABRT, SIG_DFL);
        (void)dup2(fileno(out), STDOUT_FILENO);
        (void)dup2(fileno(out), STDERR_FILENO);
        cast();
        ht_sim_run(sim, 1000);
        _exit(0);
    }
    CHECK(waitpid(child, &status, 0) == child);
    CHECK(pread(fileno(out), said, sizeof(said) - 1, 0) >= 0);
    CHECK(fclose(out) == 0);
    CHECK(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    CHECK(strstr(said, "has lost a cast") && strstr(said, REFUSAL));
}

static void cast_to_an_actor(void)
{
    (void)!bank__stock__note__cast(CLIENT, TO(.name = "till"), MOVE(500));
}

static void cast_to_an_entity(void)
{
    (void)!bank__stock__note__cast(CLIENT, TO(.name = ANN), MOVE(500));
}

/* The first cast uses up the node's warnings about entities for a while. */
static void cast_after_another_failure(void)
{
    (void)!ht_cast_name(CLIENT, NULL, ANN, "Unknown", NULL, 0);
    cast_to_an_entity();
}

TEST(test_a_cast_for_another_service_fails_a_simulation)
{
    check_simulation_fails(cast_to_an_actor);
    check_simulation_fails(cast_to_an_entity);
    check_simulation_fails(cast_after_another_failure);
}

/* ---- posts --------------------------------------------------------------- */

static size_t posts_of_clerk(void)
{
    Hardtack__Entity__WhereRequest request =
        HARDTACK__ENTITY__WHERE_REQUEST__INIT;
    Hardtack__Entity__WhereReply *where;
    size_t count;

    request.name = (char *)"clerk/c";
    CHECK_OK(hardtack__entity__entities__where__wait(
        CLIENT, TO(.name = HT_ENTITIES), &request, &where));
    count = where->n_posts;
    ht_message_free(where);
    return count;
}

static void post_moves(void)
{
    const ht_entity_message post = {.to = ANN};

    CHECK_OK(bank__stock__transfer__post(&post, MOVE(500)));
    CHECK_OK(bank__stock__note__post(&post, MOVE(20)));
}

/* Nothing is lost, so the simulation does not fail. */
TEST(test_a_post_for_another_service_waits_until_it_is_listed)
{
    in_clerk(post_moves);
    ht_sim_run(sim, 10000);
    CHECK(bank.transfers == 0 && posts_of_clerk() == 2);
    bank.also_serves = "Stock";
    restart_host();
    ht_sim_run(sim, 60000);
    CHECK(debit_of(ANN) == 520 && posts_of_clerk() == 0);
}

static void post_to_self(void)
{
    ht_entity_message post = {
        .method = "Refund", .args = &ORDER(3)->base, .service = "Stock"};

    CHECK_ERR(ht_entity_post(&post), HT_EINVAL);
    post.to = "clerk/c";
    CHECK_ERR(ht_entity_post(&post), HT_EINVAL);
    CHECK_OK(bank__clerk__refund__post(&post, ORDER(4)));
}

TEST(test_a_post_to_the_entity_itself_is_checked_immediately)
{
    in_clerk(post_to_self);
    ht_sim_run(sim, 1000);
    assert_int_equal(bank.refunded, 4);
}

static void post_what_fails(void)
{
    const ht_entity_limits limits = {.tries = 1, .otherwise = "Refund"};

    CHECK_OK(bank__account__transfer__post(
        &(ht_entity_message){.to = ANN, .limits = &limits}, ORDER(-9)));
}

/* The post names Account, but `otherwise` is a method of Clerk. */
TEST(test_a_post_that_gives_up_reaches_its_sender)
{
    in_clerk(post_what_fails);
    ht_sim_run(sim, 10000);
    CHECK(bank.refunded == -9 && posts_of_clerk() == 0);
}

static const char *hourly_service;

static void post_hourly(void)
{
    CHECK_OK(ht_entity_post(&(ht_entity_message){.to = ANN,
                                                 .method = "Transfer",
                                                 .args = &ORDER(1)->base,
                                                 .after_ms = 3600000,
                                                 .every_ms = 3600000,
                                                 .service = hourly_service}));
}

static void do_nothing(void)
{
}

/* Release 0.13.0 gives the post no service. */
TEST(test_an_upgrade_does_not_double_a_repeating_post)
{
    bank.at_wake = post_hourly;
    for (unsigned round = 0; round < 3; round++) {
        hourly_service = round == 1 ? "Account" : NULL;
        in_clerk(do_nothing);
        assert_int_equal(posts_of_clerk(), 1);
        restart_host();
    }
}

/* The request has 64 KiB with its two lengths and its fields' keys. */
static void post_the_largest(void)
{
    static char text[(64 << 10) - 8 - 3 - 4 - 2 + 1];
    Bank__Order *order = ORDER(7);

    order->text = memset(text, 'x', sizeof(text) - 1);
    CHECK_OK(
        bank__account__transfer__post(&(ht_entity_message){.to = ANN}, order));
    order->amount = 128; /* one more byte */
    CHECK_ERR(
        bank__account__transfer__post(&(ht_entity_message){.to = ANN}, order),
        HT_ETOOBIG);
}

TEST(test_the_name_does_not_lower_the_size_limit_of_a_post)
{
    in_clerk(post_the_largest);
    ht_sim_run(sim, 1000);
    assert_int_equal(debit_of(ANN), 7);
}

CHECK_MAIN(bank_setup, bank_teardown)

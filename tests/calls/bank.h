/* SPDX-License-Identifier: Apache-2.0 */
/* bank.h - a fixture of two simulated nodes.  The host has the store, the
 * entity types "account" and "clerk", and the ordinary actor "till", which is
 * an Account too.  The client only sends. */
#ifndef TESTS_CALLS_BANK_H
#define TESTS_CALLS_BANK_H

#include "tests/lib/check.h"

#include <hardtack/entity.pb-ht.h>
#include <hardtack/test.h>
#include <string.h>

#include "bank.pb-ht.h"

#define HOST    ht_sim_node(sim, 0)
#define CLIENT  ht_sim_node(sim, 1)
#define ANN     "account/ann"

#define TO(...) (&(ht_dest){.timeout_ms = 60000, __VA_ARGS__})
#define ORDER(n)                                                               \
    (&(Bank__Order){PROTOBUF_C_MESSAGE_INIT(&bank__order__descriptor),         \
                    (char *)"", (n)})
#define MOVE(n)                                                                \
    (&(Bank__Move){PROTOBUF_C_MESSAGE_INIT(&bank__move__descriptor),           \
                   (char *)"", (n)})

static ht_sim *sim;
static struct bank {
    const char *also_serves; /* of the accounts, from the host's next start */
    unsigned transfers;      /* how often Transfer or Note has started */
    unsigned failures;       /* the number of Transfers that are yet to fail */
    bool is_deaf;            /* Transfer does nothing, and never replies */
    bool counts_wakes;       /* an account's init changes its state */
    bool has_metadata;       /* an account has seen metadata in a message */
    int64_t refunded;        /* the sum of the orders that Refund has had */
    void (*in_clerk)(void);  /* what Run runs */
    void (*at_wake)(void);   /* what a clerk's init runs, or NULL */
    Bank__Book till;
} bank;

static inline Bank__Book *debit_by(int64_t amount)
{
    Bank__Book *book =
        ht_entity_id() != NULL ? bank__book__change() : &bank.till;

    book->debit += amount;
    return book;
}

static inline void account_transfer(Bank__Account_Service *,
                                    const Bank__Order *in,
                                    Bank__Book_Closure reply,
                                    void *call)
{
    bank.transfers++;
    if (in->amount < 0 || bank.failures > 0) {
        bank.failures -= bank.failures > 0;
        ht_fail(call, HT_EFAILED, "as planned");
    } else if (!bank.is_deaf) {
        reply(debit_by(in->amount), call);
    }
}

static inline void account_note(Bank__Account_Service *,
                                const Bank__Order *in,
                                Hardtack__None_Closure,
                                void *)
{
    bank.transfers++;
    (void)debit_by(in->amount);
}

#define account_watch account_transfer

static inline void account_look(Bank__Account_Service *,
                                const Hardtack__Empty *,
                                Bank__Book_Closure reply,
                                void *call)
{
    reply(ht_entity_id() != NULL ? bank__book__state() : &bank.till, call);
}

static inline ht_err account_init(ht_actor *, void *)
{
    if (bank.counts_wakes) {
        bank__book__change()->wakes++;
    }
    return HT_OK;
}

static inline ht_err
account_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    bank.has_metadata |= ht_msg_metadata(msg).len > 0;
    return ht_serve(self, msg, call);
}

static const Bank__Account_Service account_service =
    BANK__ACCOUNT__INIT(account_);
static ht_behavior account = {.init = account_init,
                              .handle = account_handle,
                              .service = &account_service.base};

static inline void clerk_run(Bank__Clerk_Service *,
                             const Hardtack__Empty *in,
                             Hardtack__Empty_Closure reply,
                             void *call)
{
    bank.in_clerk();
    reply(in, call);
}

static inline void clerk_refund(Bank__Clerk_Service *,
                                const Bank__Order *in,
                                Hardtack__None_Closure,
                                void *)
{
    bank.refunded += in->amount;
}

static inline ht_err clerk_init(ht_actor *, void *)
{
    if (bank.at_wake != NULL) {
        bank.at_wake();
    }
    return HT_OK;
}

static const Bank__Clerk_Service clerk_service = BANK__CLERK__INIT(clerk_);
static const ht_behavior clerk = {
    .init = clerk_init, .handle = ht_serve, .service = &clerk_service.base};

static inline void
host_type(ht_node *node, const char *name, const ht_behavior *behavior)
{
    CHECK_OK(ht_entity_host(
        node, &(ht_entity_type){.actor = {.name = name, .behavior = behavior},
                                .state = &bank__book__descriptor,
                                .shards = 1}));
}

static inline ht_err bank_start(ht_node *node, void *)
{
    CHECK_OK(ht_entity_start(node, NULL));
    if (ht_sim_number(node) == 0) {
        account.also_serves = bank.also_serves;
        host_type(node, "account", &account);
        host_type(node, "clerk", &clerk);
        CHECK_OK(ht_spawn(
            node, &(ht_actor_spec){.name = "till", .behavior = &account},
            NULL));
    }
    return HT_OK;
}

static inline void restart_host(void)
{
    ht_sim_kill(sim, 0);
    ht_sim_heal(sim);
    ht_sim_run(sim, 100);
}

static inline int64_t debit_at(ht_node *node, const char *name)
{
    Bank__Book *book;
    int64_t debit;

    CHECK_OK(bank__account__look__wait(node, TO(.name = name), NULL, &book));
    debit = book->debit;
    ht_message_free(book);
    return debit;
}

static inline int64_t debit_of(const char *name)
{
    return debit_at(CLIENT, name);
}

/* Runs a function as a call to the entity "clerk/c". */
static inline void in_clerk(void (*function)(void))
{
    bank.in_clerk = function;
    CHECK_OK(bank__clerk__run__wait(CLIENT, TO(.name = "clerk/c"), NULL, NULL));
}

static inline int bank_setup(void **)
{
    bank = (struct bank){.till = BANK__BOOK__INIT};
    CHECK_OK(ht_sim_new(
        &(ht_sim_config){
            .nodes = 2, .members = 1, .latency_ms = 1, .start = bank_start},
        &sim));
    (void)debit_of("account/first"); /* waits for the shard to open */
    return 0;
}

static inline int bank_teardown(void **)
{
    ht_sim_free(sim);
    return 0;
}

#endif /* TESTS_CALLS_BANK_H */
